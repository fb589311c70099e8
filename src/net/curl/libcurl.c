/* Loads and initializes libcurl once per process. */
#include "chorad/libcurl.h"

#include <pthread.h>

struct libcurl libcurl;

static int load_err;
static struct errmsg load_msg;

static void load_libcurl_once(void)
{
    static const char *const names[] = {LIBCURL_FUNCTIONS(LIBRARY_NAME) NULL};
    struct library library = {"libcurl.so.4", "libcurl4", names, NULL};

    load_err = library_load(&library, &libcurl, &load_msg);
    if (load_err == 0 &&
        libcurl.curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        load_err = err_set(&load_msg, ERR_IO, "cannot initialize libcurl");
}

int libcurl_load(struct errmsg *msg)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, load_libcurl_once);
    return load_err < 0 ? err_set(msg, load_err, "%s", load_msg.text) : 0;
}

/* Loads and initializes libcurl once per process. */
#include "chorad/libcurl.h"

#include <openssl/opensslv.h>
#include <pthread.h>
#include <string.h>

struct libcurl libcurl;

static int load_err;
static struct errmsg load_msg;

static void read_tls_properties(void)
{
    static const char ours[] =
        "OpenSSL/" OPENSSL_MSTR(OPENSSL_VERSION_MAJOR) ".";
    const char *tls = libcurl.curl_version_info(CURLVERSION_NOW)->ssl_version;
    CURL *easy = libcurl.curl_easy_init();

    libcurl.has_same_openssl =
        tls != NULL && strncmp(tls, ours, strlen(ours)) == 0;
    if (easy == NULL)
        return;
    /* Both results are constants of the library. */
    (void)libcurl.curl_easy_getinfo(easy, CURLINFO_CAINFO,
                                    &libcurl.default_ca_file);
    (void)libcurl.curl_easy_getinfo(easy, CURLINFO_CAPATH,
                                    &libcurl.default_ca_dir);
    libcurl.curl_easy_cleanup(easy);
}

static void load_libcurl_once(void)
{
    static const char *const names[] = {LIBCURL_FUNCTIONS(LIBRARY_NAME) NULL};
    struct library library = {"libcurl.so.4", "libcurl4", names, NULL};

    load_err = library_load(&library, &libcurl, &load_msg);
    if (load_err == 0 &&
        libcurl.curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        load_err = err_set(&load_msg, ERR_IO, "cannot initialize libcurl");
    if (load_err == 0)
        read_tls_properties();
}

int libcurl_load(struct errmsg *msg)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, load_libcurl_once);
    return load_err < 0 ? err_set(msg, load_err, "%s", load_msg.text) : 0;
}

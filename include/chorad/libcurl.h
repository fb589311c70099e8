/* Declares the functions of libcurl, which is loaded on first use because it has
 * about thirty dependencies. */
#ifndef CHORAD_LIBCURL_H
#define CHORAD_LIBCURL_H

#include "chorad/base/library.h"

/* The type-checking macros cannot be applied to function pointers. */
#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <stdbool.h>

#define LIBCURL_FUNCTIONS(X)                                                   \
    X(curl_easy_cleanup)                                                       \
    X(curl_easy_getinfo)                                                       \
    X(curl_easy_header)                                                        \
    X(curl_easy_init)                                                          \
    X(curl_easy_perform)                                                       \
    X(curl_easy_reset)                                                         \
    X(curl_easy_setopt)                                                        \
    X(curl_easy_strerror)                                                      \
    X(curl_getdate)                                                            \
    X(curl_global_init)                                                        \
    X(curl_multi_add_handle)                                                   \
    X(curl_multi_cleanup)                                                      \
    X(curl_multi_info_read)                                                    \
    X(curl_multi_init)                                                         \
    X(curl_multi_perform)                                                      \
    X(curl_multi_poll)                                                         \
    X(curl_multi_remove_handle)                                                \
    X(curl_slist_append)                                                       \
    X(curl_slist_free_all)                                                     \
    X(curl_version_info)

struct libcurl {
    LIBCURL_FUNCTIONS(LIBRARY_POINTER)
    /* It uses this program's major version of OpenSSL, so the two can share objects. */
    bool has_same_openssl;
    /* Its built-in locations of CAs; each may be NULL. */
    const char *default_ca_file;
    const char *default_ca_dir;
};

extern struct libcurl libcurl;

/* Safe to call repeatedly and from any thread. ERR_IO if libcurl is not installed. */
int libcurl_load(struct errmsg *msg);

/* Makes a transfer trust the CAs in `ca_file`. It trusts the system's CAs (ca_set.h) if
 * `ca_file` is NULL or "", or with `keeps_system_cas`. Returns false if libcurl refuses an
 * option. */
bool libcurl_set_cas(CURL *easy, const char *ca_file, bool keeps_system_cas);

#endif

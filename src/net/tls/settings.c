/* Validates the TLS settings that need no file, such as versions and cipher
 * suites. */
#include "internal.h"

#include "chorad/base/quote.h"

#include <stdlib.h>
#include <string.h>

/* The suites in the server's order of preference. For TLS 1.2 it is Go's order
 * on CPUs with AES instructions, except that Go ranks 3DES above CBC_SHA256. */
static const struct suite {
    const char *name; /* Go's */
    const char *alias;
    const char *openssl;
    bool is_usual; /* enabled by default */
} suites[] = {
    {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", NULL,
     "ECDHE-ECDSA-AES128-GCM-SHA256", true},
    {"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", NULL,
     "ECDHE-RSA-AES128-GCM-SHA256", true},
    {"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", NULL,
     "ECDHE-ECDSA-AES256-GCM-SHA384", true},
    {"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", NULL,
     "ECDHE-RSA-AES256-GCM-SHA384", true},
    {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
     "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "ECDHE-ECDSA-CHACHA20-POLY1305",
     true},
    {"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
     "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", "ECDHE-RSA-CHACHA20-POLY1305",
     true},
    {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA", NULL, "ECDHE-ECDSA-AES128-SHA",
     true},
    {"TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA", NULL, "ECDHE-RSA-AES128-SHA", true},
    {"TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA", NULL, "ECDHE-ECDSA-AES256-SHA",
     true},
    {"TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA", NULL, "ECDHE-RSA-AES256-SHA", true},
    {"TLS_RSA_WITH_AES_128_GCM_SHA256", NULL, "AES128-GCM-SHA256", false},
    {"TLS_RSA_WITH_AES_256_GCM_SHA384", NULL, "AES256-GCM-SHA384", false},
    {"TLS_RSA_WITH_AES_128_CBC_SHA", NULL, "AES128-SHA", false},
    {"TLS_RSA_WITH_AES_256_CBC_SHA", NULL, "AES256-SHA", false},
    {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256", NULL,
     "ECDHE-ECDSA-AES128-SHA256", false},
    {"TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256", NULL, "ECDHE-RSA-AES128-SHA256",
     false},
    {"TLS_RSA_WITH_AES_128_CBC_SHA256", NULL, "AES128-SHA256", false},
    /* Debian's OpenSSL is built without the 3DES and RC4 suites. */
    {"TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA", NULL, "ECDHE-RSA-DES-CBC3-SHA",
     false},
    {"TLS_RSA_WITH_3DES_EDE_CBC_SHA", NULL, "DES-CBC3-SHA", false},
    {"TLS_ECDHE_ECDSA_WITH_RC4_128_SHA", NULL, "ECDHE-ECDSA-RC4-SHA", false},
    {"TLS_ECDHE_RSA_WITH_RC4_128_SHA", NULL, "ECDHE-RSA-RC4-SHA", false},
    {"TLS_RSA_WITH_RC4_128_SHA", NULL, "RC4-SHA", false},
    /* The TLS 1.3 suites are always enabled, so choosing them has no effect. */
    {"TLS_AES_128_GCM_SHA256", NULL, NULL, false},
    {"TLS_AES_256_GCM_SHA384", NULL, NULL, false},
    {"TLS_CHACHA20_POLY1305_SHA256", NULL, NULL, false},
};
#define SUITES_N (sizeof(suites) / sizeof(suites[0]))

static bool is_set_text(const char *text)
{
    return text != NULL && text[0] != '\0';
}

static const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

/* ---- copying --------------------------------------------------------- */

static char *copy_text(const char *text, struct arena *arena)
{
    return arena_strdup(arena, or_empty(text));
}

static struct tls_list copy_list(const struct tls_list *from,
                                 struct arena *arena)
{
    struct tls_list to = {
        arena_alloc(arena, (from->n + 1) * sizeof(to.items[0])), from->n};

    for (size_t i = 0; i < from->n; i++)
        to.items[i] = copy_text(from->items[i], arena);
    return to;
}

void settings_copy(struct tls_settings *to, const struct tls_settings *from,
                   struct arena *arena)
{
    *to = *from;
    to->cert_file = copy_text(from->cert_file, arena);
    to->key_file = copy_text(from->key_file, arena);
    to->client_cert_file = copy_text(from->client_cert_file, arena);
    to->client_key_file = copy_text(from->client_key_file, arena);
    to->trusted_ca_file = copy_text(from->trusted_ca_file, arena);
    to->crl_file = copy_text(from->crl_file, arena);
    to->min_version = copy_text(from->min_version, arena);
    to->max_version = copy_text(from->max_version, arena);
    to->allowed_cns = copy_list(&from->allowed_cns, arena);
    to->allowed_hostnames = copy_list(&from->allowed_hostnames, arena);
    to->cipher_suites = copy_list(&from->cipher_suites, arena);
}

char *tls_settings_text(const struct tls_settings *settings)
{
    return mem_printf("cert = %s, key = %s, client-cert=%s, client-key=%s, "
                      "trusted-ca = %s, client-cert-auth = %s, crl-file = %s",
                      or_empty(settings->cert_file),
                      or_empty(settings->key_file),
                      or_empty(settings->client_cert_file),
                      or_empty(settings->client_key_file),
                      or_empty(settings->trusted_ca_file),
                      settings->client_cert_auth ? "true" : "false",
                      or_empty(settings->crl_file));
}

/* As in etcd, setting a CA file also makes client certificates mandatory. */
bool settings_demand_cert(const struct tls_settings *settings)
{
    return settings->client_cert_auth || is_set_text(settings->trusted_ca_file);
}

/* ---- versions and cipher suites ------------------------------------------ */

int settings_version(const char *text)
{
    if (!is_set_text(text))
        return 0;
    return strcmp(text, "TLS1.3") == 0 ? TLS1_3_VERSION : TLS1_2_VERSION;
}

static int check_tls_version(const char *text, struct errmsg *msg)
{
    if (!is_set_text(text) || strcmp(text, "TLS1.2") == 0 ||
        strcmp(text, "TLS1.3") == 0)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "unexpected TLS version \"%s\" (must be one of: TLS1.2, "
                   "TLS1.3)",
                   text);
}

static bool is_suite(const struct suite *suite, const char *name)
{
    return strcmp(suite->name, name) == 0 ||
           (suite->alias != NULL && strcmp(suite->alias, name) == 0);
}

static bool is_chosen(const struct suite *suite, const struct tls_list *names)
{
    for (size_t i = 0; i < names->n; i++)
        if (is_suite(suite, names->items[i]))
            return true;
    return false;
}

static int check_suite(const char *name, struct errmsg *msg)
{
    for (size_t i = 0; i < SUITES_N; i++)
        if (is_suite(&suites[i], name))
            return 0;
    return err_set(msg, ERR_INVALID, "unexpected TLS cipher suite \"%s\"",
                   name);
}

/* Requires an ECDHE suite with AES_128_GCM_SHA256, which HTTP/2 needs over TLS
 * 1.2 (RFC 9113, 9.2.2). */
static int check_http2(const struct tls_list *names, struct errmsg *msg)
{
    for (size_t i = 0; i < SUITES_N; i++)
        if (suites[i].is_usual &&
            strstr(suites[i].name, "AES_128_GCM") != NULL &&
            is_chosen(&suites[i], names))
            return 0;
    return err_set(
        msg, ERR_INVALID,
        "http2: TLSConfig.CipherSuites is missing an HTTP/2-required "
        "AES_128_GCM_SHA256 cipher (need at least one of "
        "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 or "
        "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)");
}

int tls_check_settings(const struct tls_settings *settings, struct errmsg *msg)
{
    int min = settings_version(settings->min_version);
    int max = settings_version(settings->max_version);
    int err = check_tls_version(settings->min_version, msg);

    if (err == 0)
        err = check_tls_version(settings->max_version, msg);
    if (err < 0)
        return err;
    if (max != 0 && min > max)
        return err_set(msg, ERR_INVALID,
                       "min version (%s) is greater than max version (%s)",
                       settings->min_version, settings->max_version);
    /* As in etcd, this is an error, because the TLS 1.3 suites are not
     * configurable. */
    if (min == TLS1_3_VERSION && settings->cipher_suites.n > 0)
        return err_set(
            msg, ERR_INVALID,
            "cipher suites cannot be configured when only TLS1.3 is enabled");
    for (size_t i = 0; i < settings->cipher_suites.n; i++) {
        err = check_suite(settings->cipher_suites.items[i], msg);
        if (err < 0)
            return err;
    }
    return 0;
}

char *settings_ciphers(const struct tls_settings *settings)
{
    const struct tls_list *names = &settings->cipher_suites;
    struct buf out = {0};

    /* As in Go, the order in which the user lists the suites is ignored. The
     * order of `suites` applies. */
    for (size_t i = 0; i < SUITES_N; i++) {
        const struct suite *suite = &suites[i];

        if (suite->openssl != NULL &&
            (names->n == 0 ? suite->is_usual : is_chosen(suite, names)))
            buf_printf(&out, "%s%s", out.len > 0 ? ":" : "", suite->openssl);
    }
    buf_append(&out, "", 1);
    return (char *)out.data;
}

/* ---- combinations of settings -------------------------------------------- */

static int refuse_both(const struct tls_settings *settings, struct errmsg *msg)
{
    char *cns = list_quote(&settings->allowed_cns);
    char *hostnames = list_quote(&settings->allowed_hostnames);
    int err = err_set(msg, ERR_INVALID,
                      "AllowedCNs and AllowedHostnames are mutually exclusive "
                      "(cns=%s, hostnames=%s)",
                      cns, hostnames);

    free(cns);
    free(hostnames);
    return err;
}

int settings_check_files(const struct tls_settings *settings,
                         struct errmsg *msg)
{
    bool cert = is_set_text(settings->cert_file);
    bool key = is_set_text(settings->key_file);
    bool none_needed = settings->client_only && !cert && !key;

    if ((!cert || !key) && !none_needed)
        return err_set(
            msg, ERR_INVALID,
            "KeyFile and CertFile must both be present[key: %s, cert: %s]",
            or_empty(settings->key_file), or_empty(settings->cert_file));
    if (is_set_text(settings->client_cert_file) !=
        is_set_text(settings->client_key_file))
        return err_set(msg, ERR_INVALID,
                       "ClientKeyFile and ClientCertFile must both be present "
                       "or both absent: key: %s, cert: %s]",
                       or_empty(settings->client_key_file),
                       or_empty(settings->client_cert_file));
    if (settings->allowed_cns.n > 0 && settings->allowed_hostnames.n > 0)
        return refuse_both(settings, msg);
    /* The default suites include those that HTTP/2 requires. */
    if (settings->serves_http && settings->cipher_suites.n > 0)
        return check_http2(&settings->cipher_suites, msg);
    return 0;
}

int tls_check_listener(const struct tls_settings *settings,
                       enum tls_listener kind, const char *url,
                       struct errmsg *msg)
{
    /* If only the certificate or only the key is set, settings_check_files
     * reports it. */
    if (is_set_text(settings->cert_file) || is_set_text(settings->key_file))
        return 0;
    switch (kind) {
    case TLS_CLIENTS:
        return err_set(msg, ERR_INVALID,
                       "TLS key/cert (--cert-file, --key-file) must be "
                       "provided for client url %s with HTTPS scheme",
                       url);
    case TLS_PEERS:
        return err_set(msg, ERR_INVALID,
                       "cannot listen on TLS for %s: KeyFile and CertFile are "
                       "not presented",
                       url);
    case TLS_METRICS:
        break;
    }
    return err_set(msg, ERR_INVALID,
                   "client TLS key/cert (--cert-file, --key-file) must be "
                   "provided for metrics secure url");
}

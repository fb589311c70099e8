/* Gives the TLS server an OpenSSL library context with only the algorithms that it uses.
 *
 * To decode the public key of a client's certificate, OpenSSL before 3.2 searches all of its
 * algorithms several times, which takes a quarter of a handshake's CPU time. The provider
 * below forwards to OpenSSL's default provider, and shortens its three longest lists. It
 * implements no cryptography. */
#include "internal.h"

#include "chorad/base/check.h"

#include <openssl/core_dispatch.h>
#include <openssl/provider.h>
#include <pthread.h>
#include <string.h>

#define PROVIDER_NAME "chorad-tls"
#define OPENSSL_3_2 0x30200000L
#define KEPT_MAX 16

/* The algorithms to keep of one operation. */
struct selection {
    int operation;
    const char *const *names; /* the first name of each; ends with NULL */
    const char *property;     /* a part of the property definition */
    OSSL_ALGORITHM kept[KEPT_MAX + 1];
};

/* The ciphers of settings.c and of TLS 1.3. AES-256-CBC also encrypts session tickets. */
static const char *const cipher_names[] = {"AES-128-GCM",       "AES-256-GCM",
                                           "ChaCha20-Poly1305", "AES-128-CBC",
                                           "AES-256-CBC",       NULL};
/* The keys of certificates, of the groups in groups.c, and of the MAC of a CBC suite. */
static const char *const key_names[] = {"RSA",   "RSA-PSS", "EC",   "ED25519",
                                        "ED448", "X25519",  "HMAC", NULL};

static struct selection selections[] = {
    {.operation = OSSL_OP_CIPHER, .names = cipher_names, .property = ""},
    {.operation = OSSL_OP_KEYMGMT, .names = key_names, .property = ""},
    {.operation = OSSL_OP_DECODER,
     .names = key_names,
     .property = "input=der,structure=SubjectPublicKeyInfo"},
};
#define SELECTIONS (sizeof(selections) / sizeof(selections[0]))

static OSSL_PROVIDER *default_provider;
static OSSL_LIB_CTX *server_library;

static bool is_selected(const struct selection *selection,
                        const OSSL_ALGORITHM *algorithm)
{
    size_t len = strcspn(algorithm->algorithm_names, ":");

    for (const char *const *name = selection->names; *name != NULL; name++)
        if (strlen(*name) == len &&
            memcmp(*name, algorithm->algorithm_names, len) == 0)
            return strstr(algorithm->property_definition,
                          selection->property) != NULL;
    return false;
}

static void select_algorithms(struct selection *selection)
{
    int no_store;
    const OSSL_ALGORITHM *at = OSSL_PROVIDER_query_operation(
        default_provider, selection->operation, &no_store);
    size_t n = 0;

    for (; at != NULL && at->algorithm_names != NULL; at++)
        if (is_selected(selection, at)) {
            CHECK(n < KEPT_MAX);
            selection->kept[n++] = *at;
        }
}

/* ---- the provider; see provider-base(7) ---- */

static const OSSL_ALGORITHM *query_operation(void *context, int operation,
                                             int *no_store)
{
    (void)context;
    *no_store = 0;
    for (size_t i = 0; i < SELECTIONS; i++)
        if (selections[i].operation == operation)
            return selections[i].kept;
    return OSSL_PROVIDER_query_operation(default_provider, operation, no_store);
}

static int get_capabilities(void *context, const char *capability,
                            OSSL_CALLBACK *add, void *arg)
{
    (void)context;
    return OSSL_PROVIDER_get_capabilities(default_provider, capability, add,
                                          arg);
}

static int init_provider(const OSSL_CORE_HANDLE *handle,
                         const OSSL_DISPATCH *in, const OSSL_DISPATCH **out,
                         void **context)
{
    static const OSSL_DISPATCH functions[] = {
        {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))query_operation},
        {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, (void (*)(void))get_capabilities},
        {0, NULL}};

    (void)handle;
    (void)in;
    *out = functions;
    *context = OSSL_PROVIDER_get0_provider_ctx(default_provider);
    return 1;
}

/* ---- the library context ---- */

/* Stops at the first provider that is not the default one. */
static int note_default_provider(OSSL_PROVIDER *provider, void *arg)
{
    (void)arg;
    default_provider = provider;
    return strcmp(OSSL_PROVIDER_get0_name(provider), "default") == 0;
}

/* If openssl.cnf chooses providers, as for FIPS, that choice must apply unchanged. */
static void open_server_library(void)
{
    if (OpenSSL_version_num() >= OPENSSL_3_2 ||
        OSSL_PROVIDER_do_all(NULL, note_default_provider, NULL) != 1 ||
        default_provider == NULL ||
        EVP_default_properties_is_fips_enabled(NULL))
        return;
    for (size_t i = 0; i < SELECTIONS; i++)
        select_algorithms(&selections[i]);
    server_library = OSSL_LIB_CTX_new();
    CHECK(server_library != NULL);
    CHECK(OSSL_PROVIDER_add_builtin(server_library, PROVIDER_NAME,
                                    init_provider) == 1);
    CHECK(OSSL_PROVIDER_load(server_library, PROVIDER_NAME) != NULL);
}

OSSL_LIB_CTX *algorithms_for_server(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, open_server_library);
    return server_library;
}

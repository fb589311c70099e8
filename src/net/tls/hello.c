/* Checks the TLS versions that a ClientHello offers, and selects the
 * application protocol. Unlike OpenSSL's error messages, this file's messages
 * list what the client offered. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

/* ---- versions ------------------------------------------------------------ */

static bool is_served(const struct context *context, unsigned version)
{
    int min = settings_version(context->settings.min_version);
    int max = settings_version(context->settings.max_version);

    return (int)version >= (min != 0 ? min : TLS1_2_VERSION) &&
           (int)version <= (max != 0 ? max : TLS1_3_VERSION);
}

/* Lists the versions from `newest`, at most TLS 1.2, down to TLS 1.0. Without
 * the supported_versions extension, a client states only its newest version. */
static size_t offered_before(unsigned newest, unsigned *out)
{
    size_t n = 0;

    for (unsigned v = TLS1_2_VERSION; v >= TLS1_VERSION; v--)
        if (v <= newest)
            out[n++] = v;
    return n;
}

/* The supported_versions list has a one-byte length, and two bytes per
 * version. */
#define VERSIONS_MAX 127

static size_t offered_versions(SSL *ssl, unsigned out[VERSIONS_MAX])
{
    const uint8_t *data;
    size_t len;
    size_t n = 0;

    if (SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_supported_versions, &data,
                                  &len) != 1 ||
        len < 3)
        return offered_before(SSL_client_hello_get0_legacy_version(ssl), out);
    /* Skip the list's one-byte length. */
    for (size_t i = 1; i + 1 < len && n < VERSIONS_MAX; i += 2)
        out[n++] = (unsigned)data[i] << 8 | data[i + 1];
    return n;
}

/* A client without this extension cannot use a TLS 1.3 ticket (RFC 8446, 4.2.9). Making one
 * is expensive, because OpenSSL parses the client's certificate again. */
static void omit_useless_ticket(SSL *ssl)
{
    const uint8_t *data;
    size_t len;

    if (SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_psk_kex_modes, &data,
                                  &len) != 1)
        (void)SSL_set_num_tickets(ssl, 0);
}

int hello_check(SSL *ssl, int *alert, void *arg)
{
    struct tls_session *session = session_of(ssl);
    unsigned versions[VERSIONS_MAX];
    size_t n = offered_versions(ssl, versions);
    struct buf text = {0};

    (void)arg;
    omit_useless_ticket(ssl);
    /* One common version suffices: OpenSSL selects the newest. */
    for (size_t i = 0; i < n; i++)
        if (is_served(session->context, versions[i]))
            return SSL_CLIENT_HELLO_SUCCESS;
    buf_printf(&text, "tls: client offered only unsupported versions: [");
    for (size_t i = 0; i < n; i++)
        buf_printf(&text, "%s%x", i > 0 ? " " : "", versions[i]);
    buf_append(&text, "]", 2);
    session_set_reason(session, (const char *)text.data);
    buf_close(&text);
    *alert = SSL_AD_PROTOCOL_VERSION;
    return SSL_CLIENT_HELLO_ERROR;
}

/* ---- protocols ----------------------------------------------------------- */

/* Each name follows its length in one byte. OpenSSL has checked the lengths. */
static struct tls_list offered_protocols(const uint8_t *in, unsigned len)
{
    struct tls_list list = {0};

    for (unsigned i = 0; i < len; i += 1 + in[i])
        list_add(&list, (const char *)in + i + 1, in[i]);
    return list;
}

static const char *find_protocol(const struct tls_list *list, const char *name)
{
    for (size_t i = 0; i < list->n; i++)
        if (strcmp(list->items[i], name) == 0)
            return list->items[i];
    return NULL;
}

/* A client that offers HTTP/1.1 but not HTTP/2 is served as if it had offered
 * nothing. If HTTP/2 is disabled, no protocol is ever selected. */
int hello_choose(SSL *ssl, const uint8_t **out, uint8_t *out_len,
                 const uint8_t *in, unsigned in_len, void *arg)
{
    static const uint8_t http2[] = {'h', '2'};
    struct tls_session *session = session_of(ssl);
    struct tls_list offered;
    int result = SSL_TLSEXT_ERR_NOACK;

    (void)arg;
    if (!session->context->settings.http2)
        return result;
    offered = offered_protocols(in, in_len);
    if (find_protocol(&offered, "h2") != NULL) {
        *out = http2;
        *out_len = sizeof(http2);
        result = SSL_TLSEXT_ERR_OK;
    } else if (find_protocol(&offered, "http/1.1") == NULL) {
        char *names = list_quote(&offered);
        char *text = mem_printf("tls: client requested unsupported application "
                                "protocols (%s)",
                                names);

        session_set_reason(session, text);
        free(text);
        free(names);
        result = SSL_TLSEXT_ERR_ALERT_FATAL;
    }
    list_close(&offered);
    return result;
}

/* Extracts the names and the validity from a certificate. */
#include "internal.h"

#include "chorad/base/address.h"
#include "chorad/base/quote.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

/* ---- lists --------------------------------------------------------------- */

void list_add(struct tls_list *list, const char *text, size_t len)
{
    char *copy = mem_alloc(len + 1);

    memcpy(copy, text, len);
    copy[len] = '\0';
    list->items =
        mem_realloc(list->items, (list->n + 1) * sizeof(list->items[0]));
    list->items[list->n++] = copy;
}

void list_close(struct tls_list *list)
{
    for (size_t i = 0; i < list->n; i++)
        free(list->items[i]);
    free(list->items);
    *list = (struct tls_list){0};
}

char *list_quote(const struct tls_list *list)
{
    struct buf out = {0};

    for (size_t i = 0; i < list->n; i++) {
        char *quoted = quote_text(list->items[i]);

        buf_printf(&out, "%s%s", i > 0 ? " " : "[", quoted);
        free(quoted);
    }
    buf_append(&out, list->n > 0 ? "]" : "[]", list->n > 0 ? 2 : 3);
    return (char *)out.data;
}

/* ---- names --------------------------------------------------------------- */

/* As C strings, "root" and "root\0.example.org" are equal, so a certificate for
 * the second name would pass for the first (CVE-2009-2408). */
static bool has_zero_byte(const uint8_t *text, size_t len)
{
    return memchr(text, '\0', len) != NULL;
}

/* As in Go, the last common name is used if there are several. */
static bool read_common_name(struct tls_identity *identity, X509 *cert)
{
    const X509_NAME *subject = X509_get_subject_name(cert);
    uint8_t *text = NULL;
    int at = -1;
    int last = -1;
    int len;
    bool good;

    while ((at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0)
        last = at;
    if (last < 0) {
        identity->common_name = mem_strdup("");
        return true;
    }
    len = ASN1_STRING_to_UTF8(
        &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
    good = len >= 0 && !has_zero_byte(text, (size_t)len);
    if (good) {
        identity->common_name = mem_alloc((size_t)len + 1);
        memcpy(identity->common_name, text, (size_t)len);
        identity->common_name[len] = '\0';
    }
    if (len >= 0)
        OPENSSL_free(text);
    return good;
}

/* Skips values that are no text. */
static void read_subject_values(struct tls_list *list, X509 *cert, int nid)
{
    const X509_NAME *subject = X509_get_subject_name(cert);

    for (int at = -1;
         (at = X509_NAME_get_index_by_NID(subject, nid, at)) >= 0;) {
        uint8_t *text = NULL;
        int len = ASN1_STRING_to_UTF8(
            &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));

        if (len > 0 && !has_zero_byte(text, (size_t)len))
            list_add(list, (const char *)text, (size_t)len);
        if (len >= 0)
            OPENSSL_free(text);
    }
}

static void add_address(struct tls_list *list, const uint8_t *data, size_t len)
{
    char text[INET6_ADDRSTRLEN];
    char normal[INET6_ADDRSTRLEN];
    int family = len == 4 ? AF_INET : AF_INET6;

    /* Other lengths are malformed, and match nothing. */
    if ((len == 4 || len == 16) &&
        inet_ntop(family, data, text, sizeof(text)) != NULL &&
        address_normal(text, normal, sizeof(normal)))
        list_add(list, normal, strlen(normal));
}

static bool read_alternatives(struct tls_identity *identity, X509 *cert)
{
    GENERAL_NAMES *names =
        X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    bool good = true;

    for (int i = 0; good && i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        const uint8_t *data;
        size_t len;

        if (name->type != GEN_DNS && name->type != GEN_IPADD)
            continue;
        /* OpenSSL uses one type for all ASN.1 strings, so `ia5` also reads an
         * IP address. */
        data = ASN1_STRING_get0_data(name->d.ia5);
        len = (size_t)ASN1_STRING_length(name->d.ia5);
        if (name->type == GEN_IPADD) {
            add_address(&identity->ip_addresses, data, len);
            continue;
        }
        good = !has_zero_byte(data, len);
        if (good)
            list_add(&identity->dns_names, (const char *)data, len);
    }
    GENERAL_NAMES_free(names);
    return good;
}

struct tls_identity *identity_new(X509 *cert)
{
    struct tls_identity *identity = mem_zalloc(sizeof(*identity));
    bool good =
        read_common_name(identity, cert) && read_alternatives(identity, cert);

    read_subject_values(&identity->organizations, cert, NID_organizationName);
    read_subject_values(&identity->units, cert, NID_organizationalUnitName);
    identity->validity =
        (struct tls_validity){time_from_asn1(X509_get0_notBefore(cert)),
                              time_from_asn1(X509_get0_notAfter(cert))};
    identity->ca_id = bundle_issuer_id(cert);
    ERR_clear_error();
    if (good)
        return identity;
    identity_free(identity);
    return NULL;
}

void identity_free(struct tls_identity *identity)
{
    if (identity == NULL)
        return;
    free(identity->common_name);
    list_close(&identity->organizations);
    list_close(&identity->units);
    list_close(&identity->dns_names);
    list_close(&identity->ip_addresses);
    free(identity);
}

/* Builds the canonical form of an S3 request and computes its signature. */
#include "s3_sign.h"

#include "chorad/base/check.h"

#include <ctype.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define ALGORITHM "AWS4-HMAC-SHA256"

struct hex_digest {
    char text[2 * SHA256_DIGEST_LENGTH + 1];
};

void s3_message_add(struct s3_message *message, const char *format, ...)
{
    va_list args;
    int len;

    CHECK(message->n_headers < S3_HEADERS_MAX);
    va_start(args, format);
    len = vasprintf(&message->headers[message->n_headers++], format, args);
    va_end(args);
    CHECK(len >= 0);
}

void s3_message_close(struct s3_message *message)
{
    while (message->n_headers > 0)
        free(message->headers[--message->n_headers]);
}

static struct hex_digest digest_in_hex(const uint8_t *digest)
{
    struct hex_digest hex;

    for (size_t i = 0; i < SHA256_DIGEST_LENGTH; i++)
        (void)snprintf(hex.text + 2 * i, 3, "%02x", digest[i]);
    return hex;
}

static struct hex_digest sha256_in_hex(struct bytes data)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];

    CHECK(SHA256(data.data, data.len, digest) != NULL);
    return digest_in_hex(digest);
}

/* Omits the scheme's default port. A proxy that removed it from the signed
 * header would invalidate the signature. */
static void add_host_header(struct s3_message *message, const char *host,
                            size_t len)
{
    const char *port = message->url[strlen("http")] == 's' ? ":443" : ":80";

    if (len > strlen(port) &&
        memcmp(host + len - strlen(port), port, strlen(port)) == 0)
        len -= strlen(port);
    s3_message_add(message, "Host: %.*s", (int)len, host);
}

/* No header's name is a prefix of another's, so whole lines can be compared. */
static int compare_header_lines(const void *a, const void *b)
{
    return strcasecmp(*(char *const *)a, *(char *const *)b);
}

/* Appends "name:value\n" to `canonical`, and joins the names with ";" in `names`. */
static void append_canonical_headers(struct s3_message *message,
                                     struct buf *canonical, struct buf *names)
{
    qsort(message->headers, message->n_headers, sizeof(message->headers[0]),
          compare_header_lines);
    for (size_t i = 0; i < message->n_headers; i++) {
        const char *c = message->headers[i];

        if (i > 0)
            buf_printf(names, ";");
        for (; *c != ':'; c++) {
            buf_printf(names, "%c", tolower((unsigned char)*c));
            buf_printf(canonical, "%c", tolower((unsigned char)*c));
        }
        buf_printf(canonical, ":%s\n", c + strlen(": "));
    }
}

/* Computes a chain of HMACs over the parts of the credential scope and then
 * over `text`. Each result is the key of the next HMAC. */
static struct hex_digest compute_signature(const char *secret, const char *day,
                                           const char *region, const char *text)
{
    const char *const steps[] = {day, region, "s3", "aws4_request", text};
    uint8_t digests[5][SHA256_DIGEST_LENGTH];
    char *first_key = mem_printf("AWS4%s", secret);
    struct bytes key = bytes_of_string(first_key);

    for (size_t i = 0; i < 5; i++) {
        CHECK(HMAC(EVP_sha256(), key.data, (int)key.len,
                   (const uint8_t *)steps[i], strlen(steps[i]), digests[i],
                   NULL) != NULL);
        key = bytes_of(digests[i], sizeof(digests[i]));
    }
    free(first_key);
    return digest_in_hex(digests[4]);
}

void s3_sign(struct s3_message *message,
             const struct s3_credentials *credentials, const char *region,
             time_t now)
{
    const char *host = strstr(message->url, "://") + strlen("://");
    const char *path = host + strcspn(host, "/");
    size_t path_len = strcspn(path, "?");
    struct hex_digest body_hash = sha256_in_hex(message->body);
    struct buf canonical = {0};
    struct buf names = {0};
    struct tm utc = {0};
    char stamp[32] = "";
    char day[16] = "";
    char *scope;
    char *text;

    (void)gmtime_r(&now, &utc);
    (void)strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%SZ", &utc);
    (void)strftime(day, sizeof(day), "%Y%m%d", &utc);
    add_host_header(message, host, (size_t)(path - host));
    s3_message_add(message, "x-amz-date: %s", stamp);
    s3_message_add(message, "x-amz-content-sha256: %s", body_hash.text);
    if (credentials->token != NULL)
        s3_message_add(message, "x-amz-security-token: %s", credentials->token);

    buf_printf(&canonical, "%s\n%.*s\n%s\n", message->method, (int)path_len,
               path, path[path_len] == '?' ? path + path_len + 1 : "");
    append_canonical_headers(message, &canonical, &names);
    buf_printf(&canonical, "\n%s\n%s", (char *)names.data, body_hash.text);
    scope = mem_printf("%s/%s/s3/aws4_request", day, region);
    text =
        mem_printf(ALGORITHM "\n%s\n%s\n%s", stamp, scope,
                   sha256_in_hex(bytes_of(canonical.data, canonical.len)).text);
    s3_message_add(
        message,
        "Authorization: " ALGORITHM
        " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
        credentials->key_id, scope, (char *)names.data,
        compute_signature(credentials->secret, day, region, text).text);
    free(text);
    free(scope);
    buf_close(&names);
    buf_close(&canonical);
}

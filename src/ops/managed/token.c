/* Validates member names and addresses, and formats and parses join tokens. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/trim.h"
#include "chorad/base/url.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#define TOKEN_PREFIX "chorad1"
#define TOKEN_FIELDS 6
#define TOKEN_SIZE 512
#define DIGEST_LEN ((MANAGED_HEX_SIZE - 1) / 2)

static bool is_dns_name(const char *text, size_t size)
{
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789"
                              "ABCDEFGHIJKLMNOPQRSTUVWXYZ._-");

    return isalnum((unsigned char)text[0]) && text[len] == '\0' && len < size;
}

int managed_check_name(const char *name, struct errmsg *msg)
{
    if (is_dns_name(name, MANAGED_NAME_SIZE))
        return 0;
    return err_set(msg, ERR_INVALID,
                   "\"%.40s\" is not a valid member name: use at most %d "
                   "letters, digits, dots, underscores and hyphens, and start "
                   "with a letter or a digit",
                   name, MANAGED_NAME_SIZE - 1);
}

int managed_check_address(const char *address, struct errmsg *msg)
{
    struct in6_addr ip;

    if (inet_pton(AF_INET6, address, &ip) == 1
            ? !IN6_IS_ADDR_UNSPECIFIED(&ip)
            : is_dns_name(address, MANAGED_ADDRESS_SIZE) &&
                  strcmp(address, "0.0.0.0") != 0)
        return 0;
    return err_set(
        msg, ERR_INVALID,
        "\"%.60s\" is not an address that other hosts can reach: use "
        "a DNS name or an IP address, without a scheme, a port or "
        "brackets",
        address);
}

bool managed_port_is_valid(int64_t port)
{
    return port > 0 && port <= UINT16_MAX - MANAGED_JOIN_PORT;
}

char *managed_url(const char *address, int port)
{
    return strchr(address, ':') != NULL
               ? mem_printf("https://[%s]:%d", address, port)
               : mem_printf("https://%s:%d", address, port);
}

bool managed_is_loopback(const char *address)
{
    return (strncmp(address, "127.", 4) == 0 &&
            address[strspn(address, "0123456789.")] == '\0') ||
           strcmp(address, "::1") == 0 || strcmp(address, "localhost") == 0;
}

const char *managed_listen_address(const struct managed_host *host)
{
    return managed_is_loopback(host->address) ? host->address : "0.0.0.0";
}

bool managed_is_hex(const char *text)
{
    size_t len = strspn(text, "0123456789abcdef");

    return len == MANAGED_HEX_SIZE - 1 && text[len] == '\0';
}

static void format_hex(const uint8_t bytes[DIGEST_LEN],
                       char out[MANAGED_HEX_SIZE])
{
    for (size_t i = 0; i < DIGEST_LEN; i++)
        (void)snprintf(out + 2 * i, 3, "%02x", bytes[i]);
}

void managed_digest(struct bytes data, char out[MANAGED_HEX_SIZE])
{
    uint8_t digest[DIGEST_LEN];

    CHECK(EVP_Digest(data.data, data.len, digest, NULL, EVP_sha256(), NULL) ==
          1);
    format_hex(digest, out);
}

void managed_random(char out[MANAGED_HEX_SIZE])
{
    uint8_t bytes[DIGEST_LEN];

    random_bytes(bytes, sizeof(bytes));
    format_hex(bytes, out);
}

char *managed_token_format(const struct managed_token *token)
{
    return mem_printf(TOKEN_PREFIX ",%s,%s,%d,%s,%s", token->name,
                      token->address, token->port, token->fingerprint,
                      token->secret);
}

/* Copies the token without white space and without a byte order mark. Mail
 * programs and terminals wrap long lines, and editors add a byte order mark. */
static bool strip_token(struct bytes text, char out[TOKEN_SIZE])
{
    size_t len = 0;

    text = trim_text(text);
    for (size_t at = 0; at < text.len; at++) {
        if (text.data[at] == '\0' || len == TOKEN_SIZE - 1)
            return false;
        if (!isspace(text.data[at]))
            out[len++] = (char)text.data[at];
    }
    out[len] = '\0';
    return true;
}

int managed_token_parse(struct bytes text, struct managed_token *out,
                        struct errmsg *msg)
{
    char line[TOKEN_SIZE];
    char *rest = strip_token(text, line) ? line : NULL;
    const char *fields[TOKEN_FIELDS];
    char *port_end;
    long port;

    for (size_t i = 0; i < TOKEN_FIELDS; i++)
        fields[i] = rest != NULL ? strsep(&rest, ",") : "";
    port = strtol(fields[3], &port_end, 10);
    if (rest != NULL || strcmp(fields[0], TOKEN_PREFIX) != 0 ||
        managed_check_name(fields[1], NULL) < 0 ||
        managed_check_address(fields[2], NULL) < 0 || *port_end != '\0' ||
        !managed_port_is_valid(port) || !managed_is_hex(fields[4]) ||
        !managed_is_hex(fields[5]))
        return err_set(msg, ERR_INVALID,
                       "the token is incomplete or damaged. Copy the whole "
                       "line that \"chorad cluster invite\" printed, which "
                       "starts with \"" TOKEN_PREFIX ",\"; a file must be "
                       "ASCII or UTF-8, not UTF-16");
    *out = (struct managed_token){.port = (int)port};
    memcpy(out->name, fields[1], strlen(fields[1]));
    memcpy(out->address, fields[2], strlen(fields[2]));
    memcpy(out->fingerprint, fields[4], MANAGED_HEX_SIZE);
    memcpy(out->secret, fields[5], MANAGED_HEX_SIZE);
    return 0;
}

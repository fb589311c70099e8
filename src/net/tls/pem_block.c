/* Splits a PEM file (RFC 7468) into blocks and decodes them.
 *
 * OpenSSL's reader rejects forms that Go's accepts, such as blank lines, and
 * both can skip a damaged block silently. A skipped CRL admits revoked
 * certificates, so here a damaged block is an error. White space and line
 * endings are ignored. Between blocks, text and UTF-8 byte order marks are
 * skipped, but the first line that may hide a block sets `suspect_line`. */
#include "internal.h"

#include "chorad/base/base64.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define BEGIN "-----BEGIN "
#define END "-----END "
#define DASHES "-----"
#define UTF8_BOM "\xef\xbb\xbf"

static bool starts_with(struct bytes in, const char *text)
{
    return in.len >= strlen(text) && memcmp(in.data, text, strlen(text)) == 0;
}

/* Returns the offset of `text`, or in.len if it is absent. */
static size_t offset_of(struct bytes in, const char *text)
{
    const uint8_t *at =
        in.len > 0 ? memmem(in.data, in.len, text, strlen(text)) : NULL;

    return at != NULL ? (size_t)(at - in.data) : in.len;
}

static struct bytes first_line(struct bytes in)
{
    size_t len = 0;

    while (len < in.len && in.data[len] != '\n' && in.data[len] != '\r')
        len++;
    return bytes_of(in.data, len);
}

static void advance(struct pem_reader *reader, size_t len)
{
    for (size_t i = 0; i < len; i++)
        reader->newlines_n += reader->rest.data[i] == '\n';
    reader->rest = bytes_of(reader->rest.data + len, reader->rest.len - len);
}

/* ---- between blocks ------------------------------------------------------ */

static bool may_hide_block(struct bytes line)
{
    if (starts_with(line, "#"))
        return false;
    for (size_t i = 0; i < line.len; i++)
        if (line.data[i] < ' ' && isspace(line.data[i]) == 0)
            return true;
    return offset_of(line, "--B") < line.len ||
           offset_of(line, "--E") < line.len;
}

/* Stops at a BEGIN or END line, or at the end of the file. */
static void skip_text(struct pem_reader *reader)
{
    while (reader->rest.len > 0 && !starts_with(reader->rest, BEGIN) &&
           !starts_with(reader->rest, END)) {
        size_t len = 1;

        if (starts_with(reader->rest, UTF8_BOM)) {
            len = strlen(UTF8_BOM);
        } else if (reader->rest.data[0] != '\0' &&
                   isspace(reader->rest.data[0]) == 0) {
            struct bytes line = first_line(reader->rest);

            if (reader->suspect_line == 0 && may_hide_block(line))
                reader->suspect_line = reader->newlines_n + 1;
            len = line.len;
        }
        advance(reader, len);
    }
}

/* ---- a block ------------------------------------------------------------- */

static void wipe(struct buf *buf)
{
    if (buf->data != NULL)
        OPENSSL_cleanse(buf->data, buf->cap);
    buf_close(buf);
}

static bool read_type(struct pem_reader *reader)
{
    size_t len;

    advance(reader, strlen(BEGIN));
    len = offset_of(reader->rest, DASHES);
    if (len >= first_line(reader->rest).len || len >= sizeof(reader->type))
        return false;
    for (size_t i = 0; i < len; i++)
        if (isprint(reader->rest.data[i]) == 0)
            return false;
    memcpy(reader->type, reader->rest.data, len);
    reader->type[len] = '\0';
    advance(reader, len + strlen(DASHES));
    return true;
}

/* "Name: value" header lines (RFC 1421) may precede the base64 text. */
static int decode_body(struct pem_reader *reader, struct bytes body)
{
    struct buf text = {0};
    /* One allocation, so that no copy of a key is left behind. */
    uint8_t *to = buf_reserve(&text, body.len + 1);
    int err;

    for (size_t at = 0; at < body.len;) {
        struct bytes line = first_line(bytes_of(body.data + at, body.len - at));

        at += line.len + 1;
        if (text.len == 0 && offset_of(line, ":") < line.len) {
            reader->encrypted |= offset_of(line, "4,ENCRYPTED") < line.len;
            continue;
        }
        for (size_t i = 0; i < line.len; i++)
            if (isspace(line.data[i]) == 0)
                to[text.len++] = line.data[i];
    }
    err = base64_decode(&reader->der, BASE64_PADDED, bytes_of(to, text.len));
    wipe(&text);
    return err;
}

/* Returns what is wrong with the block, or NULL. */
static const char *read_block(struct pem_reader *reader)
{
    char end[sizeof(END) + sizeof(reader->type) + sizeof(DASHES)];
    struct bytes body;

    if (starts_with(reader->rest, END))
        return "the BEGIN line is missing or damaged";
    if (!read_type(reader))
        return "the BEGIN line is damaged";
    body = bytes_of(reader->rest.data, offset_of(reader->rest, END));
    if (body.len == reader->rest.len || offset_of(body, BEGIN) < body.len)
        return "the END line is missing, so the block is probably truncated";
    advance(reader, body.len);
    (void)snprintf(end, sizeof(end), END "%s" DASHES, reader->type);
    if (!starts_with(reader->rest, end))
        return "the END line does not match the BEGIN line";
    advance(reader, strlen(end));
    reader->encrypted = strcmp(reader->type, "ENCRYPTED PRIVATE KEY") == 0;
    if (decode_body(reader, body) < 0)
        return "the content is not valid base64";
    return NULL;
}

int pem_next(struct pem_reader *reader, bool *found, struct errmsg *msg)
{
    const char *problem;

    wipe(&reader->der);
    skip_text(reader);
    *found = reader->rest.len > 0;
    if (!*found)
        return 0;
    reader->blocks_n++;
    reader->block_line = reader->newlines_n + 1;
    problem = read_block(reader);
    if (problem == NULL)
        return 0;
    return pem_wrap_error(
        reader,
        err_set(msg, ERR_INVALID, "%s; replace or remove the block", problem),
        msg);
}

int pem_wrap_error(const struct pem_reader *reader, int err, struct errmsg *msg)
{
    return err_wrap(msg, err, "PEM block %zu at line %zu", reader->blocks_n,
                    reader->block_line);
}

void pem_close(struct pem_reader *reader)
{
    wipe(&reader->der);
}

/* ---- files without blocks ------------------------------------------------ */

const char *pem_format_hint(struct bytes in)
{
    if (in.len == 0)
        return " (the file is empty)";
    if (starts_with(in, "\xff\xfe") || starts_with(in, "\xfe\xff") ||
        memmem(in.data, in.len, "B\0E\0G\0I\0N", 9) != NULL)
        return " (the file is UTF-16; save it as ASCII or UTF-8)";
    /* DER starts with a SEQUENCE, whose length is in long form or spans the
     * whole file. */
    if (in.len > 2 && in.data[0] == 0x30 &&
        ((in.data[1] >= 0x80 && in.data[1] <= 0x84) ||
         in.data[1] == in.len - 2))
        return " (the file is binary DER or PKCS #12; convert it to PEM with "
               "`openssl x509 -inform DER`, `openssl pkey -inform DER` or "
               "`openssl pkcs12 -nodes`)";
    if (starts_with(in, "LS0tLS1CRUdJTi"))
        return " (the file is base64-encoded PEM; decode it with `base64 -d`)";
    return "";
}

/* Feeds one input to the decoders between a backup and its storage: S3's XML and
 * Content-Range, AWS's credentials and config files, the responses of the role endpoints,
 * and the zstd filter. */
#include "chorad/filter.h"
#include "ops/backup/objstore/s3_role.h"
#include "ops/backup/objstore/s3_xml.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool condition)
{
    if (!condition)
        abort();
}

static void decode_response(struct bytes input)
{
    char *text = mem_printf("%.*s", (int)input.len, (const char *)input.data);
    struct s3_document document;
    uint64_t first;
    uint64_t total;

    (void)s3_document_parse(&document, input);
    require(strlen(document.message) <= S3_XML_TEXT_MAX);
    require(document.n_items <= S3_XML_ITEMS_MAX);
    for (size_t i = 0; i < document.n_items; i++) {
        require(strlen(document.items[i].key) <= S3_XML_TEXT_MAX);
        (void)s3_parse_size(document.items[i].size, &total);
    }
    s3_document_close(&document);
    require(!s3_parse_range(text, &first, &total) || first < total);
    free(text);
}

static void check_and_close(int err, struct s3_credentials *credentials)
{
    if (err == 0)
        require(strpbrk(credentials->key_id, "\r\n") == NULL &&
                credentials->secret[0] != '\0' &&
                (credentials->token == NULL ||
                 strpbrk(credentials->token, "\r\n") == NULL));
    s3_credentials_close(credentials);
}

static void decode_credentials(struct bytes input)
{
    struct s3_credentials got;
    int64_t expiry_ms;

    for (int i = 0; i < 2; i++) {
        const struct s3_ini ini = {input, i == 1};
        enum s3_role_kind kind =
            i == 0 ? S3_ROLE_WEB_IDENTITY : S3_ROLE_CONTAINER;

        check_and_close(s3_credentials_parse(&got, ini, "default", NULL), &got);
        check_and_close(s3_role_decode(kind, input, &got, &expiry_ms, NULL),
                        &got);
        free(s3_ini_get(ini, "services", "s",
                        i == 0 ? NULL : "s3.endpoint_url"));
    }
    require(s3_is_printable(s3_role_decode_error(input).code));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct byte_source *source = byte_source_from_bytes(input);
    uint8_t output[4096];
    size_t len;

    decode_response(input);
    decode_credentials(input);
    if (filter_decompress(&source, NULL) == 0)
        (void)byte_source_read(source, output, sizeof(output), &len, NULL);
    byte_source_close(source);
    return 0;
}

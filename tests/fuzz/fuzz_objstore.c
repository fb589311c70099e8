/* Feeds one input to the decoders between a backup and its storage: S3's XML and
 * Content-Range, the credentials file, and the zstd filter. */
#include "chorad/filter.h"
#include "ops/backup/objstore/s3_credentials.h"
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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct byte_source *source = byte_source_from_bytes(input);
    struct s3_credentials credentials;
    uint8_t output[4096];
    size_t len;

    decode_response(input);
    if (s3_credentials_parse(&credentials,
                             (struct s3_ini){input, size % 2 == 0}, "default",
                             NULL) == 0)
        require(strpbrk(credentials.key_id, "\r\n") == NULL &&
                credentials.secret[0] != '\0');
    s3_credentials_close(&credentials);
    if (filter_decompress(&source, NULL) == 0)
        (void)byte_source_read(source, output, sizeof(output), &len, NULL);
    byte_source_close(source);
    return 0;
}

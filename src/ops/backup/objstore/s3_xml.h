/* Decodes the XML responses of S3 and STS. Pure. */
#ifndef CHORAD_OBJSTORE_S3_XML_H
#define CHORAD_OBJSTORE_S3_XML_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

/* S3 returns at most 1,000 items per page, and keys of at most 1,024 bytes. A session
 * token has no fixed limit, but usually has less than 4,096 bytes. */
#define S3_XML_ITEMS_MAX 1000
#define S3_XML_TEXT_MAX 16384

/* A <Contents> or <Upload> element. */
struct s3_item {
    const char *key;
    const char *size;
    const char *upload_id;
    const char *initiated;
};

/* The <Credentials> element of an STS response. */
struct s3_role_keys {
    const char *key_id;
    const char *secret;
    const char *token;
    const char *expiration;
};

/* A missing element is "". Zeroed memory can be closed. */
struct s3_document {
    const char *root;
    const char *code;
    const char *message;
    const char *upload_id;
    const char *is_truncated;
    const char *next_token;
    const char *next_key;
    const char *next_upload_id;
    struct s3_role_keys keys;
    struct s3_item *items;
    size_t n_items;
    struct arena arena;
};

/* ERR_MALFORMED if `xml` is not well-formed, has a DOCTYPE or exceeds a limit. The
 * strings are valid, and the document must be closed, in either case. */
int s3_document_parse(struct s3_document *document, struct bytes xml);
void s3_document_close(struct s3_document *document);

/* Parses a whole string as a decimal number of at most 18 digits. */
bool s3_parse_size(const char *text, uint64_t *size);

/* Parses a Content-Range header, "bytes FIRST-LAST/TOTAL". */
bool s3_parse_range(const char *text, uint64_t *first, uint64_t *total);

#endif

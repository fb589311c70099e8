/* Extracts the elements that the S3 backend needs from a response, with libexpat. */
#include "s3_xml.h"

#include <expat.h>
#include <stdlib.h>

#define DEPTH_MAX 16

struct xml_reader {
    XML_Parser parser;
    struct s3_document *document;
    struct s3_item *item; /* the open item, or NULL */
    int depth;
    size_t text_len;
    char text[S3_XML_TEXT_MAX + 1]; /* since the last tag */
};

struct xml_field {
    int depth;
    const char *name;
    const char **value;
};

static const char **find_field(struct xml_reader *reader, const char *name)
{
    struct s3_document *document = reader->document;
    struct s3_item *item = reader->item;
    const struct xml_field fields[] = {
        {2, "Code", &document->code},
        {2, "Message", &document->message},
        {2, "UploadId", &document->upload_id},
        {2, "IsTruncated", &document->is_truncated},
        {2, "NextContinuationToken", &document->next_token},
        {2, "NextKeyMarker", &document->next_key},
        {2, "NextUploadIdMarker", &document->next_upload_id},
        /* The remaining fields are in STS responses. */
        {3, "Code", &document->code},
        {4, "AccessKeyId", &document->keys.key_id},
        {4, "SecretAccessKey", &document->keys.secret},
        {4, "SessionToken", &document->keys.token},
        {4, "Expiration", &document->keys.expiration},
    };

    if (reader->depth == 3 && item != NULL)
        return strcmp(name, "Key") == 0         ? &item->key
               : strcmp(name, "Size") == 0      ? &item->size
               : strcmp(name, "UploadId") == 0  ? &item->upload_id
               : strcmp(name, "Initiated") == 0 ? &item->initiated
                                                : NULL;
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
        if (reader->depth == fields[i].depth &&
            strcmp(name, fields[i].name) == 0)
            return fields[i].value;
    return NULL;
}

static void on_xml_start(void *arg, const char *name, const char **attributes)
{
    struct xml_reader *reader = arg;
    struct s3_document *document = reader->document;
    bool is_item = ++reader->depth == 2 && (strcmp(name, "Contents") == 0 ||
                                            strcmp(name, "Upload") == 0);

    (void)attributes;
    reader->text_len = 0;
    if (reader->depth > DEPTH_MAX ||
        (is_item && document->n_items == S3_XML_ITEMS_MAX)) {
        (void)XML_StopParser(reader->parser, XML_FALSE);
    } else if (reader->depth == 1) {
        document->root = arena_strdup(&document->arena, name);
    } else if (is_item) {
        if (document->items == NULL)
            document->items = arena_alloc(
                &document->arena, S3_XML_ITEMS_MAX * sizeof(struct s3_item));
        reader->item = &document->items[document->n_items++];
        *reader->item = (struct s3_item){"", "", "", ""};
    }
}

static void on_xml_text(void *arg, const char *text, int len)
{
    struct xml_reader *reader = arg;

    /* The root element has no text of its own, but S3 may pad it with
     * whitespace during a slow request. */
    if (reader->depth < 2)
        return;
    if ((size_t)len > S3_XML_TEXT_MAX - reader->text_len) {
        (void)XML_StopParser(reader->parser, XML_FALSE);
        return;
    }
    memcpy(reader->text + reader->text_len, text, (size_t)len);
    reader->text_len += (size_t)len;
}

static void on_xml_end(void *arg, const char *name)
{
    struct xml_reader *reader = arg;
    const char **field = find_field(reader, name);

    reader->text[reader->text_len] = '\0';
    if (field != NULL)
        *field = arena_dup(&reader->document->arena, reader->text,
                           reader->text_len + 1);
    reader->text_len = 0;
    if (--reader->depth == 1)
        reader->item = NULL;
}

/* Rejects a DOCTYPE, so that a response cannot define entities to expand. */
static void on_xml_doctype(void *arg, const char *name, const char *system_id,
                           const char *public_id, int has_internal_subset)
{
    (void)name;
    (void)system_id;
    (void)public_id;
    (void)has_internal_subset;
    (void)XML_StopParser(((struct xml_reader *)arg)->parser, XML_FALSE);
}

int s3_document_parse(struct s3_document *document, struct bytes xml)
{
    struct xml_reader reader = {.document = document};
    enum XML_Status status;

    *document = (struct s3_document){
        "", "", "", "", "", "", "", "", .keys = {"", "", "", ""}};
    /* S3 sends whitespace to keep a slow request's connection alive. It is
     * skipped, because nothing may precede an XML declaration. */
    while (xml.len > 0 && xml.data[0] <= ' ')
        xml = bytes_of(xml.data + 1, xml.len - 1);
    if (xml.len == 0 || xml.len > INT32_MAX)
        return ERR_MALFORMED;
    reader.parser = XML_ParserCreate(NULL);
    if (reader.parser == NULL)
        return ERR_NOMEM;
    XML_SetUserData(reader.parser, &reader);
    XML_SetElementHandler(reader.parser, on_xml_start, on_xml_end);
    XML_SetCharacterDataHandler(reader.parser, on_xml_text);
    XML_SetStartDoctypeDeclHandler(reader.parser, on_xml_doctype);
    status = XML_Parse(reader.parser, (const char *)xml.data, (int)xml.len,
                       XML_TRUE);
    XML_ParserFree(reader.parser);
    return status == XML_STATUS_OK ? 0 : ERR_MALFORMED;
}

void s3_document_close(struct s3_document *document)
{
    arena_close(&document->arena);
    *document = (struct s3_document){0};
}

/* Reads a number that is followed by `end`, and advances past both. */
static bool take_decimal(const char **text, char end, uint64_t *value)
{
    size_t digits = strspn(*text, "0123456789");

    if (digits == 0 || digits > 18 || (*text)[digits] != end)
        return false;
    *value = strtoull(*text, NULL, 10);
    *text += digits + 1;
    return true;
}

bool s3_parse_size(const char *text, uint64_t *size)
{
    return take_decimal(&text, '\0', size);
}

bool s3_parse_range(const char *text, uint64_t *first, uint64_t *total)
{
    uint64_t last = 0;

    if (strncmp(text, "bytes ", 6) != 0)
        return false;
    text += 6;
    return take_decimal(&text, '-', first) && take_decimal(&text, '/', &last) &&
           take_decimal(&text, '\0', total) && *first <= last && last < *total;
}

/* Serves the embedded web files. Any other path is a client-side route, and
 * gets index.html if the request accepts HTML. */
#include "internal.h"

#include "files.h"

#include <string.h>
#include <zlib.h>

#define INDEX "/index.html"

static const struct console_file *find_file(const char *path)
{
    for (size_t i = 0; i < console_files_n; i++)
        if (strcmp(console_files[i].path, path) == 0)
            return &console_files[i];
    return NULL;
}

/* All browsers accept gzip, so only other clients need a decompressed file. */
static bool takes_gzip(struct http_exchange *x)
{
    return strstr(http_value(x, "accept-encoding"), "gzip") != NULL;
}

static struct shared *unpack_file(const struct console_file *file)
{
    struct shared *out = shared_new(file->len);
    z_stream z = {
        /* zlib's next_in is not const. */
        .next_in = (Bytef *)(uintptr_t)file->data,
        .avail_in = (uInt)(file->end - file->data),
        .next_out = out->data,
        .avail_out = (uInt)file->len,
    };

    /* Errors are ignored, because the build produced this data. */
    if (inflateInit2(&z, MAX_WBITS + 16) == Z_OK) {
        (void)inflate(&z, Z_FINISH);
        (void)inflateEnd(&z);
    }
    return out;
}

/* Asset names change with their content, so they can be cached indefinitely.
 * The name of index.html does not change. */
static const char *cache_of(const struct console_file *file)
{
    return strcmp(file->path, INDEX) == 0
               ? "no-cache"
               : "public, max-age=31536000, immutable";
}

static void respond_file(struct http_exchange *x,
                         const struct console_file *file)
{
    bool packed = takes_gzip(x);
    struct http_field fields[] = {
        {"etag", file->etag},         {"cache-control", cache_of(file)},
        {"vary", "accept-encoding"},  {"content-type", file->type},
        {"content-encoding", "gzip"},
    };
    struct http_response response = {
        .status = 200,
        .fields = fields,
        .fields_n = packed ? 5 : 4,
        .body = bytes_of(file->data, (size_t)(file->end - file->data)),
    };

    if (strstr(http_value(x, "if-none-match"), file->etag) != NULL) {
        response = (struct http_response){
            .status = 304, .fields = fields, .fields_n = 3};
    } else if (!packed) {
        response.shared = unpack_file(file);
        response.body = bytes_of(response.shared->data, response.shared->len);
    }
    http_respond(x, &response);
    shared_unref(response.shared);
}

void page_respond(struct http_exchange *x)
{
    const struct console_file *file = find_file(http_path(x));

    /* An unknown path other than "/" gets index.html only if the request
     * accepts HTML. A request for a script that an upgrade removed must get a
     * 404. */
    if (file == NULL && strstr(http_value(x, "accept"), "text/html") != NULL)
        file = find_file(INDEX);
    if (file == NULL && strcmp(http_path(x), "/") == 0)
        file = find_file(INDEX);
    if (file != NULL)
        respond_file(x, file);
    else
        respond_error(x, 404, GRPC_NOT_FOUND, "Not Found");
}

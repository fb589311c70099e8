/* Encodes gRPC errors as JSON. */
#include "status.h"

#include "chorad/base/json_string.h"

#include "chorad/grpc.h"
#include "chorad/protojson.h"

#include <string.h>

int status_print(struct buf *json, int grpc_code, struct bytes text)
{
    static const char fallback[] =
        "{\"code\": 13, \"message\": \"failed to marshal error message\"}";
    size_t begin = json->len;

    buf_printf(json, "{\"code\":%d", grpc_code);
    if (text.len > 0) {
        buf_append(json, ",\"message\":", 11);
        if (protojson_text(text, json) < 0) {
            json->len = begin;
            buf_append(json, fallback, sizeof(fallback) - 1);
            return ERR_MALFORMED;
        }
    }
    buf_append(json, "}", 1);
    return 0;
}

void status_print_item(struct buf *json, int grpc_code, struct bytes text)
{
    size_t begin = json->len;

    buf_append(json, "{\"error\":", 9);
    (void)status_print(json, grpc_code, text);
    buf_append(json, "}", 1);
    json_escape_html(json, begin);
}

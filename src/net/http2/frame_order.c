/* Rejects invalid frames that nghttp2 ignores: frames for closed streams (RFC
 * 9113, 5.1 and 5.1.1), and PRIORITY frames that make a stream depend on itself
 * (RFC 7540, 5.3.1).
 *
 * A DATA or HEADERS frame is an error if the client has already closed or
 * skipped its stream. If the server reset the stream, the frame may have been
 * in flight, and is tolerated. Only the last ORDER_RESETS such resets are
 * remembered, so frames for older streams are tolerated too.
 *
 * nghttp2 does not report these frames, so this file parses the frame headers
 * before nghttp2 sees them. */
#include "internal.h"

#include <string.h>

#define HEAD_BYTES 9
#define PREFACE_BYTES 24

void order_open(struct order *order)
{
    order->skip = PREFACE_BYTES;
}

/* ---- streams --------------------------------------------------------- */

static bool is_ours(const struct order *order, int32_t id)
{
    for (unsigned i = 0; i < ORDER_RESETS; i++)
        if (order->resets[i] == id)
            return true;
    return false;
}

void order_reset(struct order *order, int32_t id)
{
    int32_t *oldest = &order->resets[order->next++ % ORDER_RESETS];

    /* `forgotten` is the highest ID that has been overwritten in `resets`. Any
     * stream up to that ID is assumed to have been reset by the server. */
    if (*oldest > order->forgotten)
        order->forgotten = *oldest;
    *oldest = id;
}

void order_drain(struct order *order)
{
    order->forgotten = INT32_MAX;
}

static void note_opened(struct order *order, int32_t id)
{
    if (id > order->newest + 2) {
        order->gap_from = order->newest + 2;
        order->gap_to = id - 2;
    }
    order->newest = id;
}

/* Returns the connection error for a frame whose stream nghttp2 does not know,
 * or NGHTTP2_NO_ERROR to pass the frame on. nghttp2 itself handles IDs that are
 * even or newer than any that it has seen. */
static uint32_t judge_gone_stream(const struct order *order, int32_t id)
{
    if (id % 2 == 0)
        return NGHTTP2_NO_ERROR;
    if (id >= order->gap_from && id <= order->gap_to)
        return NGHTTP2_PROTOCOL_ERROR;
    return id > order->newest_read || id <= order->forgotten ||
                   is_ours(order, id)
               ? NGHTTP2_NO_ERROR
               : NGHTTP2_STREAM_CLOSED;
}

/* ---- frame headers --------------------------------------------------- */

static uint32_t read_be(const uint8_t *p, size_t n)
{
    uint32_t value = 0;

    for (size_t i = 0; i < n; i++)
        value = value << 8 | p[i];
    return value;
}

static int32_t head_id(const struct order *order)
{
    return (int32_t)(read_be(order->head + 5, 4) & INT32_MAX);
}

static bool stream_exists(nghttp2_session *ng, int32_t id)
{
    return nghttp2_session_find_stream(ng, id) != NULL;
}

/* Returns how many bytes of the frame are inspected: the header and, for
 * PRIORITY, the stream dependency. */
static size_t head_bytes_wanted(const struct order *order)
{
    bool priority = order->head_n >= 4 && order->head[3] == NGHTTP2_PRIORITY &&
                    read_be(order->head, 3) >= 4;

    return priority ? HEAD_BYTES + 4 : HEAD_BYTES;
}

static size_t take_frame_head(struct order *order, const uint8_t *data,
                              size_t len)
{
    size_t used = 0;

    while (used < len && order->head_n < head_bytes_wanted(order))
        order->head[order->head_n++] = data[used++];
    return used;
}

static uint32_t judge_head(struct order *order, nghttp2_session *ng)
{
    uint8_t type = order->head[3];
    int32_t id = head_id(order);

    if (type == NGHTTP2_HEADERS && id % 2 == 1 && id > order->newest)
        note_opened(order, id);
    if (type == NGHTTP2_RST_STREAM)
        order->unread_reset = true;
    if (type == NGHTTP2_PRIORITY && order->head_n > HEAD_BYTES &&
        (read_be(order->head + HEAD_BYTES, 4) & INT32_MAX) == (uint32_t)id)
        return NGHTTP2_PROTOCOL_ERROR;
    if ((type != NGHTTP2_DATA && type != NGHTTP2_HEADERS) ||
        stream_exists(ng, id))
        return NGHTTP2_NO_ERROR;
    return judge_gone_stream(order, id);
}

/* True if nghttp2 must first process an earlier RST_STREAM. Only then is it
 * known whether this frame's stream exists. */
static bool has_to_wait(const struct order *order)
{
    uint8_t type = order->head[3];

    return order->unread_reset && head_id(order) <= order->newest &&
           (type == NGHTTP2_DATA || type == NGHTTP2_HEADERS);
}

size_t frame_order_check(struct order *order, nghttp2_session *ng,
                         const uint8_t *data, size_t len, uint32_t *error)
{
    size_t at = 0;

    *error = NGHTTP2_NO_ERROR;
    while (at < len && *error == NGHTTP2_NO_ERROR) {
        size_t skip = order->skip < len - at ? order->skip : len - at;

        at += skip;
        order->skip -= skip;
        if (at == len)
            break;
        at += take_frame_head(order, data + at, len - at);
        if (order->head_n < head_bytes_wanted(order))
            break;
        if (has_to_wait(order) && at > order->head_n) {
            at -= order->head_n;
            order->head_n = 0;
            break;
        }
        *error = judge_head(order, ng);
        /* Skip the payload, less the bytes of a PRIORITY frame that were
         * already read. */
        order->skip = read_be(order->head, 3) - (order->head_n - HEAD_BYTES);
        order->head_n = 0;
    }
    return at;
}

void order_read(struct order *order)
{
    order->unread_reset = false;
    order->newest_read = order->newest;
}

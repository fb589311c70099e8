/* Encodes and decodes the request that a damaged member sends to a source. */
#include "internal.h"

#include "chorad/base/be.h"

#include <inttypes.h>

#define HEAD_BYTES 40
#define SPARE_BYTES ((uint64_t)16 << 20)

void repair_request_put(const struct repair_request *request, struct buf *out)
{
    uint8_t head[HEAD_BYTES];

    be_put_u64(head, request->action);
    be_put_u64(head + 8, request->cluster_id);
    be_put_u64(head + 16, request->member_id);
    be_put_u64(head + 24, request->wal_start);
    be_put_u64(head + 32, request->free_bytes);
    buf_append(out, head, sizeof(head));
    identity_format(&request->identity, out);
}

int repair_request_get(struct bytes body, struct repair_request *out)
{
    if (body.len < HEAD_BYTES || be_get_u64(body.data) >= REPAIR_ACTIONS)
        return ERR_MALFORMED;
    out->action = (enum repair_action)be_get_u64(body.data);
    out->cluster_id = be_get_u64(body.data + 8);
    out->member_id = be_get_u64(body.data + 16);
    out->wal_start = be_get_u64(body.data + 24);
    out->free_bytes = be_get_u64(body.data + 32);
    return identity_parse(
        bytes_of(body.data + HEAD_BYTES, body.len - HEAD_BYTES),
        &out->identity);
}

bool repair_reaches_wal(uint64_t image_index, uint64_t wal_start)
{
    return image_index >= wal_start;
}

bool repair_fits(uint64_t free_bytes, uint64_t store_bytes)
{
    return free_bytes >= 2 * store_bytes + SPARE_BYTES;
}

void repair_describe_refusal(struct errmsg *msg, uint64_t member, int err,
                             unsigned status, struct bytes body)
{
    if (err < 0)
        (void)err_set(msg, err, "member %" PRIx64 " is unreachable", member);
    else if (status == REPAIR_REFUSED && body.len > 0)
        (void)err_set(msg, ERR_AGAIN, "member %" PRIx64 " refused: %.*s",
                      member, (int)body.len, (const char *)body.data);
    else
        (void)err_set(msg, ERR_AGAIN,
                      "member %" PRIx64 " responded with status %u", member,
                      status);
}

/* Converts requests to and from their form in the Raft log: an
 * InternalRaftRequest (proto/raft_internal.proto) around the request's own
 * bytes. */
#include "chorad/request.h"

#include "chorad/base/pb.h"
#include "chorad/cluster.h"
#include <string.h>

/* etcdserverpb.InternalRaftRequest and RequestHeader. */
enum { REQUEST_ID = 1, REQUEST_HEADER = 100 };
enum { HEADER_ID = 1, HEADER_USER = 2, HEADER_AUTH_REVISION = 3 };
/* membershippb.ClusterMemberAttrSetRequest. */
enum { PUBLISHER_ID = 1, PUBLISHER_RECORD = 1000 };

static size_t header_size(const struct request_stamp *stamp)
{
    return pb_u64_size(HEADER_ID, stamp->id) +
           pb_bytes_size(HEADER_USER, stamp->user) +
           pb_u64_size(HEADER_AUTH_REVISION, stamp->auth_rev);
}

size_t request_wrapped_size(const struct request_stamp *stamp,
                            enum request_kind kind, size_t len)
{
    size_t header = header_size(stamp);

    return pb_len_size(REQUEST_HEADER, header) + header +
           pb_len_size((uint32_t)kind, len) + len;
}

struct shared *request_wrap(const struct request_stamp *stamp,
                            enum request_kind kind, struct bytes request)
{
    struct shared *out =
        shared_new(request_wrapped_size(stamp, kind, request.len));
    /* The header goes first, despite its field number, so that the id can be
     * found without reading the request. */
    uint8_t *at = pb_put_len(out->data, REQUEST_HEADER, header_size(stamp));

    at = pb_put_u64(at, HEADER_ID, stamp->id);
    at = pb_put_bytes(at, HEADER_USER, stamp->user);
    at = pb_put_u64(at, HEADER_AUTH_REVISION, stamp->auth_rev);
    at = pb_put_len(at, (uint32_t)kind, request.len);
    if (request.len > 0)
        memcpy(at, request.data, request.len);
    return out;
}

static uint64_t header_id(struct bytes header)
{
    struct pb_reader r = {header.data, header.data + header.len};
    struct pb_field field;

    while (pb_next(&r, &field) > 0)
        if (field.number == HEADER_ID && field.wire == PB_VARINT)
            return field.value;
    return 0;
}

/* Before the header existed, etcd kept the id in field 1 of
 * InternalRaftRequest. etcd still checks that field first. */
uint64_t request_id_of(const struct raft_entry *entry)
{
    struct pb_reader r = {entry->data, entry->data + entry->len};
    struct pb_field field;
    uint64_t id = 0;

    while (pb_next(&r, &field) > 0) {
        if (field.number == REQUEST_ID && field.wire == PB_VARINT)
            return field.value;
        if (field.number == REQUEST_HEADER && field.wire == PB_LEN)
            id = header_id(field.bytes);
        if (id != 0)
            break;
    }
    return id;
}

int request_find(const struct raft_entry *entry, struct pb_field *found)
{
    struct pb_reader r = {entry->data, entry->data + entry->len};
    struct pb_field field;
    int err;

    found->number = 0;
    while ((err = pb_next(&r, &field)) > 0)
        /* If there are several request fields, the last one is used. But field
         * 2 indicates a v2 request, whose later fields have other meanings. */
        if (field.wire == PB_LEN && field.number != REQUEST_HEADER &&
            found->number != REQUEST_V2)
            *found = field;
    return err;
}

static void read_header(struct bytes header, struct auth_who *who)
{
    struct pb_reader r = {header.data, header.data + header.len};
    struct pb_field field;

    while (pb_next(&r, &field) > 0) {
        if (field.number == HEADER_AUTH_REVISION && field.wire == PB_VARINT) {
            who->rev = field.value;
        } else if (field.number == HEADER_USER && field.wire == PB_LEN) {
            /* A name that is too long cannot belong to a user, so it is treated
             * as empty. */
            who->len = field.bytes.len <= AUTH_NAME_MAX ? field.bytes.len : 0;
            if (who->len > 0)
                memcpy(who->name, field.bytes.data, who->len);
        }
    }
}

void request_find_who(const struct raft_entry *entry, struct auth_who *who)
{
    struct pb_reader r = {entry->data, entry->data + entry->len};
    struct pb_field field;

    /* Reset the name's length but not its bytes. The array is large, and this
     * runs for every write while auth is enabled. */
    who->rev = 0;
    who->len = 0;
    while (pb_next(&r, &field) > 0)
        if (field.number == REQUEST_HEADER && field.wire == PB_LEN)
            read_header(field.bytes, who);
}

struct request_publisher request_publisher_of(const struct raft_entry *entry)
{
    struct request_publisher publisher = {0};
    struct pb_field field;
    struct pb_reader r;

    if (entry->type != RAFT_ENTRY_NORMAL || entry->len == 0 ||
        request_find(entry, &field) < 0)
        return publisher;
    if (field.number == REQUEST_V2) {
        struct cluster_v2 v2 =
            cluster_v2_read(bytes_of(entry->data, entry->len));

        publisher.id = v2.kind == CLUSTER_V2_ATTRIBUTES ? v2.id : 0;
    }
    if (field.number != REQUEST_MEMBER_ATTR)
        return publisher;
    r = pb_over(field.bytes);
    while (pb_next(&r, &field) == PB_FIELD) {
        if (field.number == PUBLISHER_ID && field.wire == PB_VARINT)
            publisher.id = field.value;
        if (field.number == PUBLISHER_RECORD && field.wire == PB_LEN)
            publisher.record = field.bytes;
    }
    return publisher;
}

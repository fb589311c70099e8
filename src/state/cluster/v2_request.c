/* Decodes the v2 API requests (etcdserverpb.Request) that etcd up to 3.5 writes
 * to the Raft log. Only the fields Method, Path and Val are read. */
#include "chorad/cluster.h"

#include "chorad/base/pb.h"

enum { REQUEST_METHOD = 2, REQUEST_PATH = 3, REQUEST_VALUE = 4 };

#define MEMBERS "/0/members/"
#define ATTRIBUTES "/attributes"
#define VERSION "/0/version"
#define KEYS "/1"

static bool is_text_at(struct bytes b, const char *text)
{
    return b.len == strlen(text) && memcmp(b.data, text, b.len) == 0;
}

/* Distinguishes a bare v2 request from an InternalRaftRequest. In the latter,
 * field 2 is a nested v2 request, and none of these words is a valid encoding
 * of one. */
static bool is_method(struct bytes b)
{
    return is_text_at(b, "PUT") || is_text_at(b, "POST") ||
           is_text_at(b, "DELETE") || is_text_at(b, "QGET") ||
           is_text_at(b, "SYNC");
}

static bool read_hex(struct bytes text, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (c >= '0' && c <= '9')
            *out = *out << 4 | (uint64_t)(c - '0');
        else if (c >= 'a' && c <= 'f')
            *out = *out << 4 | (uint64_t)(c - 'a' + 10);
        else
            return false;
    }
    return text.len > 0 && text.len <= 16;
}

/* Parses the id from a path of the form "/0/members/<id>/attributes". */
static bool read_member_path(struct bytes path, uint64_t *id)
{
    const size_t before = strlen(MEMBERS);
    const size_t after = strlen(ATTRIBUTES);

    if (path.len < before + after || memcmp(path.data, MEMBERS, before) != 0 ||
        memcmp(path.data + path.len - after, ATTRIBUTES, after) != 0)
        return false;
    return read_hex(bytes_of(path.data + before, path.len - before - after),
                    id);
}

struct cluster_v2 cluster_v2_read(struct bytes payload)
{
    struct pb_reader r = {payload.data, payload.data + payload.len};
    struct cluster_v2 v2 = {CLUSTER_V2_NONE};
    struct bytes fields[REQUEST_VALUE + 1] = {{0}};
    struct pb_field f;
    int err;

    while ((err = pb_next(&r, &f)) > 0)
        if (f.wire == PB_LEN && f.number <= REQUEST_VALUE)
            fields[f.number] = f.bytes;
    if (err < 0 || !is_method(fields[REQUEST_METHOD]))
        return v2;
    v2.kind = CLUSTER_V2_OTHER;
    v2.value = fields[REQUEST_VALUE];
    v2.writes_key =
        (is_text_at(fields[REQUEST_METHOD], "PUT") ||
         is_text_at(fields[REQUEST_METHOD], "POST")) &&
        bytes_has_prefix(fields[REQUEST_PATH], bytes_of_string(KEYS));
    /* etcd sets member attributes and the cluster version only with PUT. */
    if (!is_text_at(fields[REQUEST_METHOD], "PUT"))
        return v2;
    if (read_member_path(fields[REQUEST_PATH], &v2.id))
        v2.kind = CLUSTER_V2_ATTRIBUTES;
    else if (is_text_at(fields[REQUEST_PATH], VERSION))
        v2.kind = CLUSTER_V2_VERSION;
    return v2;
}

/* Collects the keys of a record in bounded memory, and compares them with a query. */
#include "internal.h"

#include "chorad/base/pb.h"

/* A record lists at most this many keys, with at most this many bytes in total. */
#define LISTED_KEYS_MAX 128
#define LISTED_BYTES_MAX 8192
/* A longer key is replaced by the range of the keys that begin with the same bytes. */
#define LISTED_KEY_LEN_MAX 1024
#define REQUEST_DEPTH_MAX 16

const char *audit_op_name(Chorad__AuditKey__Op op)
{
    static const char *const names[AUDIT_OPS] = {"put", "delete", "read",
                                                 "change"};

    return (unsigned)op < AUDIT_OPS ? names[op] : "change";
}

/* As in etcd, a single zero byte ends a range that has no end. */
static bool is_open_end(struct bytes end)
{
    return end.len == 1 && end.data[0] == 0;
}

static bool range_reaches(struct bytes key, struct bytes end, struct bytes to)
{
    return end.len == 0 ? bytes_cmp(key, to) >= 0
                        : is_open_end(end) || bytes_cmp(end, to) > 0;
}

bool audit_keys_overlap(const Chorad__AuditKey *a, const Chorad__AuditKey *b)
{
    return range_reaches(codec_bytes(a->key), codec_bytes(a->range_end),
                         codec_bytes(b->key)) &&
           range_reaches(codec_bytes(b->key), codec_bytes(b->range_end),
                         codec_bytes(a->key));
}

bool audit_key_matches(const Chorad__AuditKey *key,
                       const Chorad__AuditQuery *query)
{
    const Chorad__AuditKey asked = {.key = query->key,
                                    .range_end = query->range_end};

    return query->key.len == 0 || audit_keys_overlap(key, &asked);
}

bool audit_has_deleted_key(const Chorad__AuditRecord *record)
{
    for (size_t i = 0; i < record->n_keys; i++)
        if (record->keys[i]->op != AUDIT_OP_PUT)
            return true;
    return false;
}

/* ---- collecting ---- */

static Chorad__AuditKey *new_key_item(struct audit_keys *keys,
                                      Chorad__AuditKey__Op op)
{
    Chorad__AuditKey *item = arena_alloc(keys->arena, sizeof(*item));

    /* The capacity is the next power of two. */
    if ((keys->n & (keys->n - 1)) == 0) {
        Chorad__AuditKey **items = (void *)arena_alloc(
            keys->arena, (2 * keys->n + 1) * sizeof(void *));

        for (size_t i = 0; i < keys->n; i++)
            items[i] = keys->items[i];
        keys->items = items;
    }
    chorad__audit_key__init(item);
    item->op = op;
    keys->items[keys->n++] = item;
    return item;
}

/* Writes the exclusive end of a key or range, rounded up to a bounded length. */
static struct bytes bounded_end(uint8_t out[LISTED_KEY_LEN_MAX + 1],
                                struct bytes key, struct bytes end)
{
    struct bytes last = end.len > 0 ? end : key;
    size_t len = last.len < LISTED_KEY_LEN_MAX ? last.len : LISTED_KEY_LEN_MAX;

    if (len > 0)
        memcpy(out, last.data, len);
    if (len == last.len) {
        out[len] = 0;
        return bytes_of(out, end.len > 0 ? len : len + 1);
    }
    while (len > 0 && out[len - 1] == 0xff)
        len--;
    if (len == 0)
        return bytes_of("", 1);
    out[len - 1]++;
    return bytes_of(out, len);
}

static void set_bound(ProtobufCBinaryData *bound, struct bytes to)
{
    if (to.len > 0)
        memcpy(bound->data, to.data, to.len);
    bound->len = to.len;
}

static void widen_rest(struct audit_keys *keys, Chorad__AuditKey__Op op,
                       struct bytes key, struct bytes end)
{
    Chorad__AuditKey *rest = keys->rest[op];
    uint8_t space[LISTED_KEY_LEN_MAX + 1];
    bool is_new = rest == NULL;

    end = bounded_end(space, key, end);
    if (key.len > LISTED_KEY_LEN_MAX)
        key.len = LISTED_KEY_LEN_MAX;
    if (is_new) {
        rest = keys->rest[op] = new_key_item(keys, op);
        rest->key.data = arena_alloc(keys->arena, sizeof(space));
        rest->range_end.data = arena_alloc(keys->arena, sizeof(space));
    }
    if (is_new || bytes_cmp(key, codec_bytes(rest->key)) < 0)
        set_bound(&rest->key, key);
    if (is_new || is_open_end(end) ||
        !range_reaches(key, codec_bytes(rest->range_end), end))
        set_bound(&rest->range_end, end);
}

static ProtobufCBinaryData copy_of_key(struct arena *arena, struct bytes key)
{
    return (ProtobufCBinaryData){
        key.len, key.len > 0 ? arena_dup(arena, key.data, key.len) : NULL};
}

void audit_keys_add(struct audit_keys *keys, Chorad__AuditKey__Op op,
                    struct bytes key, struct bytes end, uint64_t count)
{
    Chorad__AuditKey *item;

    if (keys->n >= LISTED_KEYS_MAX || key.len > LISTED_KEY_LEN_MAX ||
        end.len > LISTED_KEY_LEN_MAX ||
        keys->bytes + key.len + end.len > LISTED_BYTES_MAX) {
        widen_rest(keys, op, key, end);
        keys->rest[op]->count += count;
        return;
    }
    item = new_key_item(keys, op);
    item->key = copy_of_key(keys->arena, key);
    item->range_end = copy_of_key(keys->arena, end);
    item->count = end.len > 0 ? count : 0;
    keys->bytes += key.len + end.len;
}

void audit_keys_add_change(struct audit_keys *keys,
                           const struct mvcc_change *change)
{
    size_t bytes = keys->bytes;

    audit_keys_add(keys, change->tombstone ? AUDIT_OP_DELETE : AUDIT_OP_PUT,
                   change->key, bytes_of("", 0), 1);
    /* The key may have become part of a range. */
    if (keys->bytes > bytes && !change->tombstone &&
        change->previous_version > 0)
        keys->items[keys->n - 1]->version = change->previous_version + 1;
}

static Chorad__AuditKey__Op op_of_message(
    const ProtobufCMessageDescriptor *type)
{
    static const struct {
        const char *message;
        Chorad__AuditKey__Op op;
    } ops[] = {
        {"PutRequest", AUDIT_OP_PUT},
        {"DeleteRangeRequest", AUDIT_OP_DELETE},
        {"UnlockRequest", AUDIT_OP_DELETE},
        {"LeaderKey", AUDIT_OP_CHANGE},
    };

    for (size_t i = 0; i < sizeof(ops) / sizeof(ops[0]); i++)
        if (strcmp(type->short_name, ops[i].message) == 0)
            return ops[i].op;
    return AUDIT_OP_READ;
}

static void add_message_keys(struct audit_keys *keys,
                             const ProtobufCMessageDescriptor *type,
                             struct bytes message, unsigned depth)
{
    struct pb_reader reader = pb_over(message);
    struct bytes key = {0};
    struct bytes end = {0};
    struct pb_field found;

    while (pb_next(&reader, &found) == PB_FIELD) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(type, found.number);

        if (field == NULL || found.wire != PB_LEN)
            continue;
        if (field->type == PROTOBUF_C_TYPE_MESSAGE && depth < REQUEST_DEPTH_MAX)
            add_message_keys(keys, field->descriptor, found.bytes, depth + 1);
        else if (strcmp(field->name, "key") == 0)
            key = found.bytes;
        else if (strcmp(field->name, "range_end") == 0)
            end = found.bytes;
    }
    if (key.len > 0)
        audit_keys_add(keys, op_of_message(type), key, end, 0);
}

void audit_keys_add_request(struct audit_keys *keys,
                            const ProtobufCMessageDescriptor *type,
                            struct bytes request)
{
    add_message_keys(keys, type, request, 0);
}

void audit_keys_finish(const struct audit_keys *keys,
                       Chorad__AuditRecord *record)
{
    record->keys = keys->items;
    record->n_keys = keys->n;
    record->kind = AUDIT_PUTS;
    for (size_t i = 0; i < keys->n; i++)
        if (keys->items[i]->op == AUDIT_OP_DELETE ||
            keys->items[i]->op == AUDIT_OP_CHANGE)
            record->kind = AUDIT_DELETES;
}

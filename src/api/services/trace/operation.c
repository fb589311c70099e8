/* Reads span attributes from an encoded request, without unpacking it.
 * Unpacking would copy the values, and would be unsafe for a transaction that
 * was refused for its size or depth. */
#include "operation.h"

#include "chorad/base/pb.h"

/* Field numbers of rpc_kv.proto. */
enum { TXN_COMPARE = 1, TXN_SUCCESS, TXN_FAILURE };
enum { OP_RANGE = 1, OP_PUT, OP_DELETE_RANGE, OP_TXN };
enum { OP_KEY = 1, COMPARE_KEY = 3, PUT_LEASE = 3 };

struct attribute_field {
    const char *key;
    enum trace_type type;
    uint32_t number;
};

static const struct attribute_field range_fields[] = {
    {"range_begin", TRACE_TEXT, 1}, {"range_end", TRACE_TEXT, 2},
    {"rev", TRACE_INT, 4},          {"limit", TRACE_INT, 3},
    {"count_only", TRACE_BOOL, 9},  {"keys_only", TRACE_BOOL, 8},
};
static const struct attribute_field put_fields[] = {{"key", TRACE_TEXT, 1}};
static const struct attribute_field compact_fields[] = {
    {"is_physical", TRACE_BOOL, 2}, {"rev", TRACE_INT, 1}};
static const struct attribute_field grant_fields[] = {{"id", TRACE_INT, 2},
                                                      {"ttl", TRACE_INT, 1}};
static const struct attribute_field revoke_fields[] = {{"id", TRACE_INT, 1}};

static const struct {
    const char *method;
    const char *name;
    const struct attribute_field *fields;
    size_t n; /* number of leading fields that are used */
} flat_operations[] = {
    {"etcdserverpb.KV/Range", "range", range_fields, 6},
    {"etcdserverpb.KV/RangeStream", "range_streaming", range_fields, 5},
    {"etcdserverpb.KV/Put", "put", put_fields, 1},
    {"etcdserverpb.KV/DeleteRange", "delete_range", range_fields, 2},
    {"etcdserverpb.KV/Compact", "compact", compact_fields, 2},
    {"etcdserverpb.Lease/LeaseGrant", "lease_grant", grant_fields, 2},
    {"etcdserverpb.Lease/LeaseRevoke", "lease_revoke", revoke_fields, 1},
};

/* Returns the field's last occurrence, or a zeroed field if it is absent. */
static struct pb_field last_field(struct bytes message, uint32_t number,
                                  enum pb_wire wire)
{
    struct pb_reader reader = pb_over(message);
    struct pb_field found = {0};
    struct pb_field field;

    while (pb_next(&reader, &field) == PB_FIELD)
        if (field.number == number && field.wire == wire)
            found = field;
    return found;
}

static struct trace_attribute attribute_of(struct bytes request,
                                           const struct attribute_field *field)
{
    struct trace_attribute attribute = {.key = field->key, .type = field->type};

    if (field->type == TRACE_TEXT)
        attribute.text = last_field(request, field->number, PB_LEN).bytes;
    else
        attribute.number =
            (int64_t)last_field(request, field->number, PB_VARINT).value;
    return attribute;
}

struct txn_summary {
    struct bytes compare_key;
    struct bytes success_key;
    const char *success_type;
    bool has_put;
    int64_t success_lease;
    int64_t lengths[TXN_FAILURE + 1];
    bool read_only;
};

static void summarize_txn_op(struct txn_summary *txn, struct bytes encoded,
                             bool success)
{
    static const char *const types[] = {[OP_RANGE] = "range",
                                        [OP_PUT] = "put",
                                        [OP_DELETE_RANGE] = "delete_range",
                                        [OP_TXN] = "txn"};
    struct pb_reader reader = pb_over(encoded);
    struct pb_field op;

    if (pb_next(&reader, &op) != PB_FIELD || op.wire != PB_LEN ||
        op.number < OP_RANGE || op.number > OP_TXN)
        return;
    txn->read_only = txn->read_only && op.number == OP_RANGE;
    if (!success)
        return;
    if (txn->success_type[0] == '\0')
        txn->success_type = types[op.number];
    if (txn->success_key.len == 0 && op.number != OP_TXN)
        txn->success_key = last_field(op.bytes, OP_KEY, PB_LEN).bytes;
    if (!txn->has_put && op.number == OP_PUT) {
        txn->has_put = true;
        txn->success_lease =
            (int64_t)last_field(op.bytes, PUT_LEASE, PB_VARINT).value;
    }
}

static struct operation describe_txn(struct bytes request)
{
    struct txn_summary txn = {
        .success_type = "", .success_lease = -1, .read_only = true};
    struct pb_reader reader = pb_over(request);
    struct pb_field field;

    while (pb_next(&reader, &field) == PB_FIELD) {
        if (field.wire != PB_LEN || field.number > TXN_FAILURE)
            continue;
        txn.lengths[field.number]++;
        if (field.number != TXN_COMPARE)
            summarize_txn_op(&txn, field.bytes, field.number == TXN_SUCCESS);
        else if (txn.compare_key.len == 0)
            txn.compare_key =
                last_field(field.bytes, COMPARE_KEY, PB_LEN).bytes;
    }
    return (struct operation){
        "txn",
        {{"compare_first_key", TRACE_TEXT, .text = txn.compare_key},
         {"success_first_key", TRACE_TEXT, .text = txn.success_key},
         {"success_first_type", TRACE_TEXT,
          .text = bytes_of_string(txn.success_type)},
         {"success_first_lease", TRACE_INT, .number = txn.success_lease},
         {"compare_len", TRACE_INT, .number = txn.lengths[TXN_COMPARE]},
         {"success_len", TRACE_INT, .number = txn.lengths[TXN_SUCCESS]},
         {"failure_len", TRACE_INT, .number = txn.lengths[TXN_FAILURE]},
         {"read_only", TRACE_BOOL, .number = txn.read_only}},
        OPERATION_ATTRIBUTES_MAX};
}

bool operation_describe(const char *method, struct bytes request,
                        struct operation *out)
{
    if (strcmp(method, "etcdserverpb.KV/Txn") == 0) {
        *out = describe_txn(request);
        return true;
    }
    for (size_t i = 0; i < sizeof(flat_operations) / sizeof(flat_operations[0]);
         i++) {
        if (strcmp(method, flat_operations[i].method) != 0)
            continue;
        out->name = flat_operations[i].name;
        for (out->n = 0; out->n < flat_operations[i].n; out->n++)
            out->attributes[out->n] =
                attribute_of(request, &flat_operations[i].fields[out->n]);
        return true;
    }
    return false;
}

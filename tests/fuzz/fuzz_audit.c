/* Fuzzes the lines of the audit log, the description of requests, and the merge of the results
 * that peers send. */
#include "ops/audit/internal.h"

#include "chorad/base/check.h"
#include "chorad/base/quote.h"
#include "chorad/codec.h"
#include "rpc.pb-c.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_line(struct bytes line)
{
    Chorad__AuditQuery query = CHORAD__AUDIT_QUERY__INIT;
    struct audit_matcher matcher;

    query.since = 1700000000000;
    query.stored_until = 100;
    audit_matcher_init(&matcher, &query, 1, 1, query.since);
    (void)audit_period_take(&matcher, AUDIT_PUTS, line);
    (void)audit_period_skips(&matcher, AUDIT_PUTS, line);
    audit_matcher_close(&matcher);
}

/* Any request gives a printable line, from which its keys can be read again. */
static void check_request(struct bytes request, struct arena *arena)
{
    const ProtobufCMessageDescriptor *type =
        &etcdserverpb__txn_request__descriptor;
    Chorad__AuditRecord record = CHORAD__AUDIT_RECORD__INIT;
    struct audit_keys keys = {.arena = arena};
    const Chorad__AuditRecord *parsed;
    struct buf line = {0};

    record.time = 1800000000000;
    record.revision = 2;
    record.request = codec_describe(type, request, arena);
    audit_keys_add_request(&keys, type, request);
    audit_keys_finish(&keys, &record);
    audit_format(&line, &record);
    CHECK(quote_is_printable(bytes_of(line.data, line.len)));
    parsed = audit_parse(bytes_of(line.data, line.len), arena);
    CHECK(parsed != NULL);
    CHECK(parsed->n_keys == record.n_keys);
    for (size_t i = 0; i < record.n_keys; i++)
        CHECK(bytes_cmp(codec_bytes(parsed->keys[i]->key),
                        codec_bytes(record.keys[i]->key)) == 0);
    buf_close(&line);
}

static void check_peer_result(struct bytes result, struct arena *arena)
{
    const Chorad__AuditQuery query = CHORAD__AUDIT_QUERY__INIT;
    const Chorad__AuditMember stored = CHORAD__AUDIT_MEMBER__INIT;
    Chorad__AuditResponse response = CHORAD__AUDIT_RESPONSE__INIT;
    Chorad__AuditMember *member =
        (void *)codec_unpack(&chorad__audit_member__descriptor, arena, result);

    if (member == NULL)
        return;
    response.members = &member;
    response.n_members = 1;
    audit_merge(&query, &stored, &response, arena);
    CHECK(response.n_records <= (size_t)AUDIT_KINDS * AUDIT_LIMIT_DEFAULT);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};

    check_line(bytes_of(data, size));
    check_request(bytes_of(data, size), &arena);
    check_peer_result(bytes_of(data, size), &arena);
    arena_close(&arena);
    return 0;
}

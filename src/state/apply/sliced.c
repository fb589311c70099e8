/* Applies entries that may touch many keys in slices, so that the main loop can serve
 * heartbeats in between. Such an entry runs in a fiber; the loops over keys in mvcc and
 * in the lessor suspend it. */
#include "internal.h"

#include "chorad/base/check.h"

/* Field numbers in TxnRequest, Compare and RequestOp. RANGE_END is the same in
 * RangeRequest and DeleteRangeRequest. */
enum {
    TXN_COMPARE = 1,
    COMPARE_RANGE_END = 64,
    REQUEST_OP_PUT = 2,
    REQUEST_OP_TXN = 4,
    RANGE_END = 2
};
#define SHORT_TXN_FIELDS 16

/* Returns whether the message has a field with this number, or is malformed. */
static bool has_field(struct bytes message, uint32_t number)
{
    struct pb_reader r = pb_over(message);
    struct pb_field field;
    enum pb_found found;

    do
        found = pb_next(&r, &field);
    while (found == PB_FIELD && field.number != number);
    return found != PB_END;
}

static bool is_single_key_op(struct bytes op)
{
    struct pb_reader r = pb_over(op);
    struct pb_field request;

    return pb_next(&r, &request) == PB_FIELD && r.at == r.end &&
           request.wire == PB_LEN && request.number != REQUEST_OP_TXN &&
           (request.number == REQUEST_OP_PUT ||
            !has_field(request.bytes, RANGE_END));
}

/* Returns whether the transaction touches only a few single keys, as
 * Kubernetes' writes do. Unless auth is enabled, such a transaction runs
 * without a fiber, which saves two system calls. */
static bool is_short_txn(struct bytes txn)
{
    struct pb_reader r = pb_over(txn);
    struct pb_field field;

    for (int i = 0; i < SHORT_TXN_FIELDS && r.at != r.end; i++)
        if (pb_next(&r, &field) != PB_FIELD || field.wire != PB_LEN ||
            (field.number == TXN_COMPARE
                 ? has_field(field.bytes, COMPARE_RANGE_END)
                 : !is_single_key_op(field.bytes)))
            return false;
    return r.at == r.end;
}

static bool may_take_long(const struct apply *apply,
                          const struct raft_entry *entry)
{
    struct pb_field found;

    if (entry->len == 0 || request_find(entry, &found) < 0)
        return false;
    /* With auth enabled, a put may have to check the permission for every key
     * of its lease. */
    if (found.number == REQUEST_PUT ||
        (found.number == REQUEST_TXN && is_short_txn(found.bytes)))
        return auth_enabled(apply->config.auth);
    return found.number == REQUEST_DELETE_RANGE ||
           found.number == REQUEST_TXN || found.number == REQUEST_LEASE_REVOKE;
}

static void run_sliced(void *arg)
{
    struct apply *apply = arg;
    struct sliced_entry *sliced = &apply->sliced;

    sliced->err = apply_whole_entry(apply, &sliced->job, &sliced->result);
}

static bool is_half_applied(const struct apply *apply)
{
    return apply->sliced.fiber != NULL &&
           fiber_is_suspended(apply->sliced.fiber);
}

int apply_entry(struct apply *apply, const struct apply_job *job,
                struct apply_result *result)
{
    struct sliced_entry *sliced = &apply->sliced;

    if (is_half_applied(apply)) {
        CHECK(job->entry->index == sliced->entry.index); /* invariant 1 */
    } else if (job->slice == 0 || !may_take_long(apply, job->entry)) {
        return apply_whole_entry(apply, job, result);
    } else {
        if (sliced->fiber == NULL)
            sliced->fiber = fiber_new(run_sliced, apply);
        sliced->entry = *job->entry;
        sliced->job = *job;
        sliced->job.entry = &sliced->entry;
        sliced->result = (struct apply_result){0};
        sliced->revision = mvcc_revision(apply->config.mvcc);
    }
    if (!fiber_step(sliced->fiber, job->slice > 0 ? job->slice : SIZE_MAX)) {
        /* Readers run between slices, so the entry's revision must not be
         * published yet (invariant 3 in apply.h). */
        CHECK(mvcc_revision(apply->config.mvcc) == sliced->revision);
        return ERR_AGAIN;
    }
    *result = sliced->result;
    return sliced->err;
}

void apply_finish(struct apply *apply)
{
    if (!is_half_applied(apply))
        return;
    CHECK(fiber_step(apply->sliced.fiber, SIZE_MAX));
    buf_close(&apply->sliced.result.body);
    query_remainder_close(&apply->sliced.result.rest);
}

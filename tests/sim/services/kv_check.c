/* Compares KV responses and the changelog with the model; see kv_check.h. */
#include "kv_check.h"

#include "../known.h"
#include "kv_request.h"
#include "model.h"

KNOWN_FAULT(
    range_compacted, "range-compacted",
    "a compaction ends a range response that is in progress (issue 40)");
KNOWN_FAULT(write_fails_applied, "write-fails-applied",
            "a write is applied, but fails because its response is too long "
            "(issue 40)");

struct kv_attempt {
    const Etcdserverpb__RequestOp *request;
    int64_t first_rev; /* the newest revision when it began */
    enum { UNKNOWN, NO_EFFECT, APPLIED } outcome;
    int64_t rev; /* if APPLIED */
    struct kv_attempt *next;
};

static struct kv_attempt *attempts;

struct kv_attempt *kv_check_begin(const Etcdserverpb__RequestOp *request)
{
    struct kv_attempt *attempt = mem_alloc(sizeof(*attempt));

    *attempt = (struct kv_attempt){.request = request,
                                   .first_rev = changelog_revision(),
                                   .next = attempts};
    attempts = attempt;
    return attempt;
}

static bool has_same_events(const struct revision_record *a,
                            const struct revision_record *b)
{
    for (size_t i = 0; a->n_events == b->n_events && i < a->n_events; i++)
        if (!message_equal(a->events[i], b->events[i]))
            return false;
    return a->n_events == b->n_events;
}

/* Returns the model's response if executing the request produces this revision. */
static const Etcdserverpb__ResponseOp *response_as_writer(
    const Etcdserverpb__RequestOp *request, int64_t rev)
{
    struct model_result result = model_execute(request, rev - 1);

    return rev > 1 && has_same_events(&result.changes, changelog_at(rev))
               ? result.response
               : NULL;
}

/* Returns the model's response if the request changes nothing at this revision. */
static const Etcdserverpb__ResponseOp *response_as_reader(
    const Etcdserverpb__RequestOp *request, int64_t rev)
{
    struct model_result result = model_execute(request, rev);

    return result.changes.n_events == 0 ? result.response : NULL;
}

/* Returns the revision of the outermost header. Every response begins with its header. */
static int64_t remove_headers(Etcdserverpb__ResponseOp *op)
{
    Etcdserverpb__ResponseHeader **header =
        (void *)((ProtobufCMessage *)op->response_range + 1);
    int64_t rev = *header != NULL ? (*header)->revision : 0;

    *header = NULL;
    if (op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN)
        for (size_t i = 0; i < op->response_txn->n_responses; i++)
            (void)remove_headers(op->response_txn->responses[i]);
    return rev;
}

static bool may_be_stale(const Etcdserverpb__RequestOp *request)
{
    return request->request_case ==
               ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE &&
           request->request_range->serializable;
}

static void check_response(struct kv_attempt *attempt,
                           const struct api_call *call, void *response)
{
    const Etcdserverpb__RequestOp *request = attempt->request;
    Etcdserverpb__ResponseOp op = ETCDSERVERPB__RESPONSE_OP__INIT;
    unsigned slot = call->server->life->slot;
    int64_t rev;
    bool wrote;

    op.response_case =
        (Etcdserverpb__ResponseOp__ResponseCase)request->request_case;
    op.response_range = response; /* all members of the union are pointers */
    rev = remove_headers(&op);
    wrote = !message_equal(&op, response_as_reader(request, rev));
    SIM_RULE(!wrote || message_equal(&op, response_as_writer(request, rev)),
             "%s at %u differs from the model at revision %" PRId64, call->path,
             slot, rev);
    SIM_RULE(rev - wrote >= call->first_rev || may_be_stale(request),
             "%s at %u is ordered before revision %" PRId64
             ", which existed when it began",
             call->path, slot, call->first_rev);
    attempt->outcome = wrote ? APPLIED : NO_EFFECT;
    attempt->rev = rev;
}

static void check_compacted(const struct kv_attempt *attempt,
                            const struct api_call *call)
{
    if (kv_request_oldest_revision(attempt->request) < call->compacted_rev)
        return;
    /* It may have begun to read a revision that was compacted during the call. */
    SIM_RULE(call->first_rev < call->compacted_rev,
             "%s at %u reports a compaction, but needs no compacted revision",
             call->path, call->server->life->slot);
    known_seen(&range_compacted);
}

static void check_error(struct kv_attempt *attempt, const struct api_call *call)
{
    switch (call->err) {
    case ERR_RESPONSE_TOO_LONG:
        known_seen(&write_fails_applied);
        return;
    case ERR_COMPACTED:
        check_compacted(attempt, call);
        break;
    case ERR_FUTURE_REV:
        SIM_RULE(may_be_stale(attempt->request),
                 "%s at %u takes a past revision for a future one", call->path,
                 call->server->life->slot);
        break;
    case ERR_DUPLICATE_KEY:
    case ERR_KEY_NOT_FOUND:
    case ERR_LEASE_NOT_FOUND:
    case ERR_REQUEST_TOO_LARGE:
    case ERR_TOO_MANY_OPS:
    case ERR_TOO_MANY_REQUESTS:
    case ERR_USER_EMPTY:
    case ERR_AUTH_TOKEN:
    case ERR_AUTH_OLD_REVISION:
    case ERR_PERMISSION_DENIED:
        break;
    default:
        return;
    }
    attempt->outcome = NO_EFFECT;
}

void kv_check_end(struct kv_attempt *attempt, const struct api_call *call,
                  void *response)
{
    if (response != NULL)
        check_response(attempt, call, response);
    else
        check_error(attempt, call);
}

/* ---- the origin of each revision ---------------------------------------- */

static bool changes_kv_keys(const struct revision_record *record)
{
    for (size_t i = 0; i < record->n_events; i++)
        if (kv_request_owns(record->events[i]->kv->key))
            return true;
    return false;
}

/* Returns whether the revision deletes all keys of one lease, and nothing else. */
static bool ends_lease(int64_t rev)
{
    const struct revision_record *record = changelog_at(rev);
    struct keyspace before = changelog_at(rev - 1)->keys;
    const Mvccpb__KeyValue *first =
        keyspace_find(before, record->events[0]->kv->key);
    size_t attached = 0;

    if (first == NULL || first->lease == 0)
        return false;
    for (size_t i = 0; i < before.n; i++) {
        if (before.kvs[i]->lease != first->lease)
            continue;
        if (keyspace_find(record->keys, before.kvs[i]->key) != NULL)
            return false;
        attached++;
    }
    return attached == record->n_events;
}

/* Only a new value identifies its request. Several requests may match other changes. */
static bool puts_new_value(int64_t rev)
{
    const struct revision_record *record = changelog_at(rev);

    for (size_t i = 0; i < record->n_events; i++) {
        const Mvccpb__KeyValue *kv = record->events[i]->kv;
        const Mvccpb__KeyValue *prev =
            keyspace_find(changelog_at(rev - 1)->keys, kv->key);

        if (kv->value.len > 0 &&
            (prev == NULL || message_compare(prev->value, kv->value) != 0))
            return true;
    }
    return false;
}

static unsigned count_acknowledged(int64_t rev)
{
    unsigned n = 0;

    for (const struct kv_attempt *a = attempts; a != NULL; a = a->next)
        n += a->outcome == APPLIED && a->rev == rev;
    return n;
}

static bool assign_to_unknown(int64_t rev)
{
    for (struct kv_attempt *a = attempts; a != NULL; a = a->next) {
        if (a->outcome != UNKNOWN || a->first_rev >= rev ||
            response_as_writer(a->request, rev) == NULL)
            continue;
        if (puts_new_value(rev)) {
            a->outcome = APPLIED;
            a->rev = rev;
        }
        return true;
    }
    return false;
}

void kv_check_origins(void)
{
    for (int64_t rev = 2; rev <= changelog_revision(); rev++) {
        unsigned acknowledged;

        if (!changes_kv_keys(changelog_at(rev)))
            continue;
        acknowledged = count_acknowledged(rev);
        SIM_RULE(acknowledged <= 1,
                 "%u requests were acknowledged with revision %" PRId64,
                 acknowledged, rev);
        SIM_RULE(acknowledged == 1 || ends_lease(rev) || assign_to_unknown(rev),
                 "no request explains revision %" PRId64, rev);
    }
}

/* Compares KV responses and the changelog with the model; see kv_check.h. */
#include "kv_check.h"

#include "chorad/grpc.h"
#include "kv_request.h"
#include "model.h"
#include "small_limits.h"

/* More than the header that a member adds to a request before it checks the size. */
#define REQUEST_HEADER_BYTES 64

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
    SIM_RULE(model_execute(request, rev - wrote).oldest_rev >=
                 call->opened_compacted_rev,
             "%s at %u reads a compacted revision", call->path, slot);
    SIM_RULE(
        !model_has_too_many_ops(request, server_settings.services.max_txn_ops),
        "%s at %u accepts too many operations", call->path, slot);
    attempt->outcome = wrote ? APPLIED : NO_EFFECT;
    attempt->rev = rev;
}

/* Returns whether the request, executed at `rev`, can end with the call's error. */
static bool fails_at(const Etcdserverpb__RequestOp *request,
                     const struct api_call *call, int64_t rev)
{
    struct model_result result = model_execute(request, rev);

    switch (call->err) {
    case ERR_COMPACTED:
        return result.oldest_rev < call->compacted_rev;
    case ERR_FUTURE_REV:
        return result.reads_future;
    case ERR_KEY_NOT_FOUND:
        return result.lacks_key;
    default:
        return result.lacks_lease;
    }
}

static bool fails_in_model(const Etcdserverpb__RequestOp *request,
                           const struct api_call *call)
{
    int64_t rev = call->opened_rev;

    if (rev < call->first_rev && !may_be_stale(request))
        rev = call->first_rev;
    while (rev <= call->member_rev && !fails_at(request, call, rev))
        rev++;
    return rev <= call->member_rev;
}

/* As in etcd, a RangeStream ends if its revision is compacted. It reports that revision
 * only in the last chunk, so the oldest that it can have read takes its place. */
static bool stream_was_overtaken(const struct api_call *call)
{
    return call->method->output ==
               &etcdserverpb__range_stream_response__descriptor &&
           call->first_rev < call->compacted_rev &&
           call->opened_rev < call->compacted_rev;
}

static void check_error(struct kv_attempt *attempt, const struct api_call *call)
{
    const Etcdserverpb__RequestOp *request = attempt->request;
    const struct services_config *config = &server_settings.services;
    bool has_no_effect = true;
    bool is_valid;

    switch (call->err) {
    case ERR_COMPACTED:
        has_no_effect = call->cut_rev == 0;
        is_valid = call->cut_rev > 0 ? limits_may_break_pins(call->server->life)
                                     : fails_in_model(request, call) ||
                                           stream_was_overtaken(call);
        break;
    case ERR_FUTURE_REV:
    case ERR_KEY_NOT_FOUND:
    case ERR_LEASE_NOT_FOUND:
        is_valid = fails_in_model(request, call);
        break;
    case ERR_DUPLICATE_KEY:
        is_valid = model_writes_twice(request);
        break;
    case ERR_TOO_MANY_OPS:
        is_valid = model_has_too_many_ops(request, config->max_txn_ops);
        break;
    case ERR_REQUEST_TOO_LARGE:
        is_valid =
            protobuf_c_message_get_packed_size(&request->request_range->base) +
                REQUEST_HEADER_BYTES >
            config->max_request_bytes;
        break;
    case ERR_NO_SPACE:
        /* As in etcd, the write that crosses the quota is applied. */
        has_no_effect = false;
        is_valid = model_puts(request);
        break;
    case ERR_USER_EMPTY:
    case ERR_AUTH_TOKEN:
    case ERR_AUTH_OLD_REVISION:
    case ERR_TOO_MANY_REQUESTS:
        is_valid = true;
        break;
    case ERR_RETRY_ELSEWHERE:
        is_valid = call->options.is_go_client &&
                   (!may_be_stale(request) || call->opened_in_startup);
        break;
    default:
        /* The requests are well formed, and their user may access all of their keys. */
        has_no_effect = false;
        is_valid = err_grpc_status(call->err) != GRPC_INVALID_ARGUMENT &&
                   call->err != ERR_PERMISSION_DENIED;
    }
    SIM_RULE(is_valid, "%s at %u fails without a reason in the model: %s",
             call->path, call->server->life->slot, err_text(call->err));
    if (has_no_effect)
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

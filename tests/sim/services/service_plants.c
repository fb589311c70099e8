/* The plants in the services, and in the parts of the state machine that only their
 * clients exercise. */
#include "api/services/admin/snapshot_rpc.h"
#include "api/services/call/proposal_queue.h"
#include "api/services/lock/key_order.h"
#include "api/services/watch/internal.h"
#include "net/grpc/local.h"
#include "plants/plant.h"
#include "sim.h"
#include "state/apply/internal.h"
#include "state/apply/txn.h"
#include "storage/mvcc/item.h"

/* ---- Watch -------------------------------------------------------------- */

PLANT(watch_gap_left, "watch-gap",
      "a watcher that falls behind skips a revision", "does not get event",
      FOCUS_SERVICES);
PLANT(watch_repeats, "watch-repeats",
      "a watcher that falls behind repeats a revision",
      "does not get event|repeated or unwanted event", FOCUS_SERVICES);
PLANT(watch_split, "watch-split",
      "each fragment of a large revision claims to be the last",
      "does not get event", FOCUS_SERVICES);
PLANT(watch_no_prev, "watch-no-prev", "watchers get no previous values",
      "prev_kv at revision", FOCUS_SERVICES);
PLANT(watch_stuck, "watch-stuck", "watchers that fall behind are never served",
      "still waits for revision", FOCUS_SERVICES);
PLANT(progress_early, "progress-early",
      "a progress response ignores lagging watchers", "is notified of progress",
      FOCUS_SERVICES);
PLANT(compacted_wrongly, "compacted-wrongly",
      "a watch cancellation reports a compact revision that is too high",
      "is canceled for a compaction", FOCUS_SERVICES);

SIM_WRAP(void, watch_fall_behind, struct watcher *watcher, int64_t next_rev)
{
    __real_watch_fall_behind(watcher, next_rev + watch_gap_left.on -
                                          (watch_repeats.on && next_rev > 1));
}

SIM_WRAP(void, watch_response_with, const struct watcher *watcher,
         const struct watch_response *response, struct http2_source *source)
{
    struct watch_response changed = *response;

    changed.fragment &= !watch_split.on;
    __real_watch_response_with(watcher, &changed, source);
}

SIM_WRAP(int64_t, watch_send_deliveries, struct watcher *watcher,
         struct watch_round *round, int64_t revision)
{
    watcher->prev_kv &= !watch_no_prev.on;
    return __real_watch_send_deliveries(watcher, round, revision);
}

SIM_WRAP(void, watch_schedule, struct watch_shard *shard)
{
    if (!watch_stuck.on)
        __real_watch_schedule(shard);
}

SIM_WRAP(void, watch_response, struct watch_stream *stream,
         const struct watch_response *response)
{
    struct watch_response changed = *response;

    changed.compact_rev += compacted_wrongly.on && changed.compact_rev > 0;
    __real_watch_response(stream, &changed);
}

SIM_WRAP(void, watch_respond_progress, struct watch_stream *stream)
{
    if (progress_early.on)
        watch_response(stream,
                       &(struct watch_response){
                           .id = -1, .revision = stream->shard->changes->seen});
    __real_watch_respond_progress(stream);
}

/* ---- KV ----------------------------------------------------------------- */

PLANT(proposed_redirected, "proposed-redirected",
      "a write that may still commit is refused as safe to retry",
      "no request explains revision", FOCUS_SERVICES);

SIM_WRAP(void, rpc_fail, struct rpc_call *call, int err)
{
    bool redirects = proposed_redirected.on && call->api_version.len > 0 &&
                     (err == ERR_TIMEOUT || err == ERR_STOPPED) &&
                     strcmp(call->method->name, "Range") != 0 &&
                     call->method->kind == RPC_UNARY;

    __real_rpc_fail(call, redirects ? ERR_RETRY_ELSEWHERE : err);
}

PLANT(compare_first_key, "compare-first-key",
      "a compare of a range checks only its first key",
      "differs from the model", FOCUS_SERVICES);
PLANT(range_no_barrier, "range-no-barrier",
      "the KV service reads without a barrier", "is ordered before revision",
      FOCUS_SERVICES);
PLANT(stream_unpinned, "stream-unpinned",
      "each chunk of a RangeStream reads the newest revision",
      "differs from the model", FOCUS_SMALL_LIMITS | FOCUS_SLOW_CLIENTS);
PLANT(applied_refused, "applied-refused",
      "some applied writes are reported as refused",
      "no request explains revision", FOCUS_SERVICES);
PLANT(put_lease_lost, "put-lease-lost",
      "a put in a transaction does not find its lease",
      "fails without a reason in the model", FOCUS_SERVICES);
PLANT(put_key_lost, "put-key-lost",
      "a put with ignore_lease in a transaction does not find its key",
      "fails without a reason in the model", FOCUS_SERVICES);
PLANT(txn_ops_short, "txn-ops-short",
      "a transaction with exactly --max-txn-ops is refused",
      "fails without a reason in the model", FOCUS_SERVICES);
PLANT(stream_compacted_early, "stream-compacted-early",
      "a RangeStream cannot read the revision of the latest compaction",
      "fails without a reason in the model",
      FOCUS_SMALL_LIMITS | FOCUS_SLOW_CLIENTS | FOCUS_COMPACTIONS);
PLANT(window_byte_leaks, "window-byte-leaks",
      "a proposal that fails as compacted keeps one byte of the window",
      "queue->proposed_cost == 0", FOCUS_SERVICES);
PLANT(unread_leaks, "unread-leaks",
      "the unread responses of a canceled call stay in the memory budget",
      "of its memory budget", FOCUS_SERVICES);
PLANT(window_leaks, "window-leaks",
      "a completed proposal keeps its share of the window",
      "queue->proposed_cost == 0", FOCUS_SERVICES);

SIM_WRAP(void, proposal_queue_done, struct call_proposal *done)
{
    size_t kept = window_byte_leaks.on && done->request.err == ERR_COMPACTED;

    if (applied_refused.on && done->request.kind == REQUEST_TXN &&
        sim_chance(50))
        done->request.err = ERR_TOO_MANY_REQUESTS;
    done->request.payload.len -= kept;
    if (window_leaks.on)
        list_detach(&done->in_window);
    __real_proposal_queue_done(done);
    done->request.payload.len += kept;
}

/* The plant also keeps the account, whose last reference would assert that it is empty. */
SIM_WRAP(void, local_drop, struct rpc_local *local)
{
    if (unread_leaks.on && local->charged > 0) {
        (void)budget_account_ref(local->account);
        return;
    }
    __real_local_drop(local);
}

SIM_WRAP(int, txn_decide, struct txn_run *run,
         const Etcdserverpb__TxnRequest *req)
{
    for (size_t i = 0; compare_first_key.on && i < req->n_compare; i++)
        req->compare[i]->range_end.len = 0;
    return __real_txn_decide(run, req);
}

SIM_WRAP(int, put_check, const struct lessor *lessor, const struct view *view,
         const Etcdserverpb__PutRequest *req, struct arena *arena,
         struct bytes *prev)
{
    if (put_lease_lost.on && req->lease != 0)
        return ERR_LEASE_NOT_FOUND;
    if (put_key_lost.on && req->ignore_lease)
        return ERR_KEY_NOT_FOUND;
    return __real_put_check(lessor, view, req, arena, prev);
}

SIM_WRAP(int, request_check_txn, const Etcdserverpb__TxnRequest *req,
         uint32_t max_ops, struct arena *arena)
{
    return __real_request_check_txn(req, max_ops - txn_ops_short.on, arena);
}

SIM_WRAP(bool, node_reads_free, const struct node *node)
{
    return range_no_barrier.on || __real_node_reads_free(node);
}

SIM_WRAP(int, query_range_chunk, struct mvcc_reader *reader,
         const Etcdserverpb__RangeRequest *req, struct bytes from,
         struct arena *arena, struct query_chunk *chunk, struct buf *out)
{
    if (stream_unpinned.on && req->revision == 0)
        chunk->rev = 0;
    if (stream_compacted_early.on && chunk->rev > 0 &&
        chunk->rev == mvcc_compacted(node_mvcc(sim.life->node)))
        return ERR_COMPACTED;
    return __real_query_range_chunk(reader, req, from, arena, chunk, out);
}

/* ---- pins --------------------------------------------------------------- */

PLANT(response_unpinned, "response-unpinned",
      "a KV response in progress does not delay a compaction",
      "fails without a reason in the model",
      FOCUS_SMALL_LIMITS | FOCUS_SLOW_CLIENTS | FOCUS_COMPACTIONS);
PLANT(watcher_unpinned, "watcher-unpinned",
      "a lagging watcher does not delay a compaction",
      "is canceled for a compaction",
      FOCUS_SMALL_LIMITS | FOCUS_SLOW_CLIENTS | FOCUS_COMPACTIONS);
PLANT(remainder_sees_all, "remainder-sees-all",
      "the remainder of a read in a transaction sees its later writes",
      "Txn fails at|differs from the model", FOCUS_SERVICES);

SIM_WRAP(int, query_remainder_pin, struct mvcc *mvcc,
         struct query_remainder *rest)
{
    int err = __real_query_remainder_pin(mvcc, rest);

    if (response_unpinned.on && rest != NULL && rest->pin != NULL)
        mvcc_pin_move(rest->pin, INT64_MAX);
    return err;
}

SIM_WRAP(void, watch_pin_watcher, const struct watcher *watcher)
{
    if (!watcher_unpinned.on)
        __real_watch_pin_watcher(watcher);
}

SIM_WRAP(void, watch_pin_advance, const struct watch_stream *stream)
{
    if (!watcher_unpinned.on)
        __real_watch_pin_advance(stream);
}

SIM_WRAP(bool, item_live_within, const struct item *item, int64_t rev,
         uint32_t changes, struct item_rev *out)
{
    return __real_item_live_within(
        item, rev, remainder_sees_all.on && changes > 0 ? UINT32_MAX : changes,
        out);
}

/* ---- the other services ------------------------------------------------- */

PLANT(lock_newest_first, "lock-newest-first",
      "a lock's queue puts the newest key first", "which was not the owner",
      FOCUS_SERVICES);
PLANT(lease_unlisted, "lease-unlisted", "LeaseTimeToLive omits a key",
      "does not know lease", FOCUS_SERVICES);
PLANT(put_unchecked, "put-unchecked", "any user may put any key",
      "is wrongly permitted", FOCUS_AUTH);
PLANT(tokens_rejected, "tokens-rejected", "no token is accepted",
      "no KV request has succeeded", FOCUS_AUTH);
PLANT(hash_local, "hash-local", "HashKV depends on the member",
      "HashKV differs", FOCUS_SERVICES);
PLANT(alarm_ignored, "alarm-ignored", "writes succeed during a NOSPACE alarm",
      "during NOSPACE", FOCUS_QUOTA);
PLANT(quota_ignored, "quota-ignored", "the store may grow beyond its quota",
      "exceed the quota", FOCUS_QUOTA);
PLANT(txn_always_costs, "txn-always-costs",
      "NOSPACE refuses transactions that only delete",
      "fails without a reason in the model", FOCUS_QUOTA);
PLANT(defrag_skipped, "defrag-skipped",
      "a defragmentation leaves the file as it is", "do not free the space",
      FOCUS_QUOTA);
PLANT(snapshot_garbled, "snapshot-garbled",
      "a snapshot's chunk changes after it was summed",
      "does not end with its checksum", FOCUS_SERVICES);

SIM_WRAP(struct key_place *, key_order_add, struct key_order *order,
         struct bytes key, int64_t rev)
{
    struct key_place *place =
        __real_key_order_add(order, key, lock_newest_first.on ? 0 : rev);

    place->rev = rev;
    return place;
}

SIM_WRAP(int, lessor_keys, const struct lessor *lessor, int64_t id,
         struct arena *arena, struct bytes **keys, size_t *n)
{
    int err = __real_lessor_keys(lessor, id, arena, keys, n);

    if (lease_unlisted.on && err == 0 && *n > 0)
        --*n;
    return err;
}

SIM_WRAP(int, request_permit, struct auth *auth, const struct lessor *lessor,
         const struct auth_who *who, uint32_t kind, const void *req)
{
    int err = __real_request_permit(auth, lessor, who, kind, req);
    bool is_unchecked = put_unchecked.on && kind == REQUEST_PUT;

    return is_unchecked && err == ERR_PERMISSION_DENIED ? 0 : err;
}

SIM_WRAP(int, auth_identify, struct auth *auth, struct bytes token,
         uint64_t now_ns, uint64_t wall_ns, struct auth_who *who)
{
    return tokens_rejected.on
               ? ERR_AUTH_TOKEN
               : __real_auth_identify(auth, token, now_ns, wall_ns, who);
}

SIM_WRAP(int, access_hash_kv, const struct access *access, int64_t rev,
         struct mvcc_hash *hash)
{
    int err = __real_access_hash_kv(access, rev, hash);

    if (hash_local.on && err == 0)
        hash->hash += sim.life->slot;
    return err;
}

SIM_WRAP(bool, alarms_active, const struct alarms *alarms, enum alarm_type type)
{
    return !(alarm_ignored.on && type == ALARM_NOSPACE) &&
           __real_alarms_active(alarms, type);
}

SIM_WRAP(bool, node_within_quota, const struct node *node, uint64_t cost)
{
    return quota_ignored.on || __real_node_within_quota(node, cost);
}

SIM_WRAP(bool, apply_within_quota, const struct apply *apply, uint64_t cost)
{
    return quota_ignored.on || __real_apply_within_quota(apply, cost);
}

SIM_WRAP(uint64_t, request_txn_cost, const Etcdserverpb__TxnRequest *req)
{
    return __real_request_txn_cost(req) + txn_always_costs.on;
}

SIM_WRAP(int, store_defrag, struct store *store, struct errmsg *msg)
{
    return defrag_skipped.on ? 0 : __real_store_defrag(store, msg);
}

SIM_WRAP(int, snapshot_stream_give, struct snapshot_stream *s,
         struct shared *blob, uint64_t remaining)
{
    blob->data[0] ^= snapshot_garbled.on;
    return __real_snapshot_stream_give(s, blob, remaining);
}

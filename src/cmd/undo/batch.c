/* Applies changes in transactions. Each write has a guard: a comparison that
 * fails if the key's mod_revision has changed.
 *
 * The gRPC API reports neither the server's limits nor the key that made a
 * transaction fail. So a transaction that fails on a guard, a lease or a limit
 * is halved until it succeeds or holds a single key. */
#include "later.h"

/* The size limit of a transaction, far below the default of --max-request-bytes. A
 * larger change is sent alone. */
#define TXN_BYTES ((size_t)256 * 1024)
/* The server searches its history once for each batch, with one watcher for each range of
 * missing keys (see later.h). A batch therefore holds many transactions. */
#define BATCH_BYTES ((size_t)16 * 1024 * 1024)
#define BATCH_RANGES 2048

static void record_revision(struct undo_result *result, int64_t revision)
{
    if (result->last_revision == 0 || revision <= result->before_revision)
        result->before_revision = revision - 1;
    if (revision > result->last_revision)
        result->last_revision = revision;
}

/* Reads the key after its guard has failed. The client repeats a request whose
 * response was lost, so a guard can fail because of this run's own write. A key
 * that already has the wanted content therefore counts as written. */
static int resolve_conflict(struct undo_batch *batch,
                            struct undo_change *change, struct errmsg *msg)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response;
    struct undo_key key = {
        .target = change->action == UNDO_DELETE ? NULL : &change->kv};
    struct undo_kv current;
    int err;

    request.key = undo_binary(change->kv.key);
    err = undo_send_range(batch->run->cluster, &request, &batch->arena,
                          &response, msg);
    if (err < 0)
        return err;
    if (response->n_kvs > 0) {
        current = undo_kv_of(response->kvs[0]);
        key.current = &current;
    }
    if (undo_plan(&key, 0) != UNDO_UNCHANGED)
        change->action = UNDO_CHANGED_SINCE;
    else if (key.current != NULL)
        record_revision(batch->result, current.mod_revision);
    return 0;
}

static bool fewer_keys_may_succeed(int err)
{
    return err == ERR_AGAIN || err == ERR_LEASE_NOT_FOUND ||
           err == ERR_REQUEST_TOO_LARGE || err == ERR_TOOBIG ||
           err == ERR_TOO_MANY_OPS;
}

static int resolve_failure(struct undo_batch *batch, struct undo_change *change,
                           int err, struct errmsg *msg)
{
    if (err == ERR_AGAIN)
        return resolve_conflict(batch, change, msg);
    if (err == ERR_LEASE_NOT_FOUND)
        change->action = UNDO_LEASE_GONE;
    else if (err == ERR_REQUEST_TOO_LARGE || err == ERR_TOOBIG)
        change->action = UNDO_TOO_LARGE;
    else
        return err;
    return 0;
}

/* Advances *done past each write whose outcome is known. */
static int apply_writes(struct undo_batch *batch,
                        struct undo_change *const *writes, size_t count,
                        size_t *done, struct errmsg *msg)
{
    size_t size = batch->max_ops;

    while (*done < count) {
        int64_t revision;
        int err;

        if (size > count - *done)
            size = count - *done;
        err = undo_send_txn(batch->run->cluster, writes + *done, size,
                            &revision, msg);
        if (size > 1 && fewer_keys_may_succeed(err)) {
            size /= 2;
            if (err == ERR_TOO_MANY_OPS)
                batch->max_ops = size;
            continue;
        }
        if (err == 0)
            record_revision(batch->result, revision);
        else
            err = resolve_failure(batch, writes[*done], err, msg);
        if (err < 0)
            return err_wrap(msg, err, "cannot write the keys");
        *done += size;
        size = 2 * size < batch->max_ops ? 2 * size : batch->max_ops;
    }
    return 0;
}

/* Applies and reports the changes from `first` up to, but excluding, `end`. */
static int apply_changes(struct undo_batch *batch, struct undo_change *first,
                         struct undo_change *end, struct errmsg *msg)
{
    const struct undo_run *run = batch->run;
    struct undo_change *writes[UNDO_TXN_KEYS + 1];
    size_t count = 0;
    size_t done = 0;
    int err;

    for (struct undo_change *change = first; change < end; change++)
        if (run->apply && undo_writes(change->action))
            writes[count++] = change;
    writes[count] = end;
    err = apply_writes(batch, writes, count, &done, msg);
    for (const struct undo_change *change = first; change < writes[done];
         change++) {
        batch->result->counts[change->action]++;
        if (run->report != NULL)
            run->report(run->arg, change->action, change->kv.key,
                        change->kv.lease);
    }
    return err;
}

/* Returns how many of the changes fit into one transaction, which is at least 1. */
static size_t count_for_txn(const struct undo_change *changes, size_t count)
{
    size_t bytes = 0;
    size_t n = 0;

    for (; n < count && n < UNDO_TXN_KEYS; n++) {
        /* The key is in both the guard and the write. */
        bytes += 2 * changes[n].kv.key.len + changes[n].kv.value.len;
        if (n > 0 && bytes > TXN_BYTES)
            break;
    }
    return n;
}

int undo_batch_flush(struct undo_batch *batch, struct errmsg *msg)
{
    struct undo_later *later = batch->run->later;
    struct undo_watch watch = {
        .cluster = batch->run->cluster,
        .changes = (struct undo_change *)(void *)batch->changes.data,
        .count = batch->changes.len / sizeof(struct undo_change)};
    int err = undo_check_leases(watch.cluster, watch.changes, watch.count, msg);

    while (err == 0 && watch.count > 0) {
        size_t n = count_for_txn(watch.changes, watch.count);

        if (later != NULL)
            err = undo_later_check(later, &watch, n, msg);
        if (err == 0)
            err = apply_changes(batch, watch.changes, watch.changes + n, msg);
        watch.changes += n;
        watch.count -= n;
    }
    undo_watch_close(&watch);
    batch->changes.len = 0;
    batch->bytes = 0;
    batch->ranges = 0;
    arena_reset(&batch->arena);
    return err;
}

static struct bytes copy_to_batch(struct undo_batch *batch, struct bytes bytes)
{
    return bytes_of(arena_dup(&batch->arena, bytes.data, bytes.len), bytes.len);
}

int undo_batch_add(struct undo_batch *batch, const struct undo_change *change,
                   struct errmsg *msg)
{
    struct undo_change copy = *change;

    copy.kv.key = copy_to_batch(batch, change->kv.key);
    copy.kv.value = copy_to_batch(batch, change->kv.value);
    buf_append(&batch->changes, &copy, sizeof(copy));
    batch->bytes += sizeof(copy) + copy.kv.key.len + copy.kv.value.len;
    batch->ranges += copy.follows_live_key;
    return batch->bytes >= BATCH_BYTES || batch->ranges == BATCH_RANGES
               ? undo_batch_flush(batch, msg)
               : 0;
}

void undo_batch_close(struct undo_batch *batch)
{
    buf_close(&batch->changes);
    arena_close(&batch->arena);
}

/* Applies changes in transactions. Each write has a guard: a comparison that
 * fails if the key's mod_revision has changed.
 *
 * The gRPC API reports neither the server's limits nor the key that made a
 * transaction fail. So a transaction that fails on a guard, a lease or a limit
 * is halved until it succeeds or holds a single key. */
#include "internal.h"

/* The size limit of a batch, far below the default of --max-request-bytes. A
 * larger change is sent alone. */
#define BATCH_BYTES ((size_t)256 * 1024)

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

int undo_batch_flush(struct undo_batch *batch, struct errmsg *msg)
{
    const struct undo_run *run = batch->run;
    struct undo_change *writes[UNDO_BATCH_KEYS + 1];
    size_t count = 0;
    size_t done = 0;
    int err;

    for (size_t i = 0; i < batch->count && run->apply; i++)
        if (undo_writes(batch->changes[i].action))
            writes[count++] = &batch->changes[i];
    writes[count] = batch->changes + batch->count;
    err = apply_writes(batch, writes, count, &done, msg);
    for (const struct undo_change *change = batch->changes;
         change < writes[done]; change++) {
        batch->result->counts[change->action]++;
        if (run->report != NULL)
            run->report(run->arg, change->action, change->kv.key,
                        change->kv.lease);
    }
    batch->count = 0;
    batch->bytes = 0;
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
    /* The key is in both the guard and the write. */
    size_t bytes = 2 * change->kv.key.len + change->kv.value.len;
    struct undo_change *copy;

    if (batch->count == UNDO_BATCH_KEYS || batch->bytes + bytes > BATCH_BYTES) {
        int err = undo_batch_flush(batch, msg);

        if (err < 0)
            return err;
    }
    copy = &batch->changes[batch->count++];
    *copy = *change;
    copy->kv.key = copy_to_batch(batch, change->kv.key);
    copy->kv.value = copy_to_batch(batch, change->kv.value);
    batch->bytes += bytes;
    return 0;
}

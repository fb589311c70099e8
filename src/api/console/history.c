/* Implements the `history` endpoint: lists the versions of a key, newest
 * first, back to the last compaction. */
#include "internal.h"

#define HISTORY_LIMIT_MAX 100
#define HISTORY_LIMIT_UNSET 20
/* A value above VALUE_MAX is omitted. The response ends once its values total
 * HISTORY_BYTES_MAX. */
#define VALUE_MAX ((size_t)64 * 1024)
#define HISTORY_BYTES_MAX ((size_t)1024 * 1024)

struct history {
    struct bytes key;
    int64_t before;
    int64_t left;
    size_t bytes;
    struct json_object *items;
};

static int json_out_stored(void *arg, const struct mvcc_kv *kv)
{
    struct job *job = arg;
    struct history *history = job->state;
    struct json_object *row = json_object_array_get_idx(
        history->items, json_object_array_length(history->items) - 1);
    struct mvcc_fields fields;
    int err = mvcc_decode(kv->record, &fields);

    if (err < 0)
        return err;
    json_out_version(row, kv);
    if (fields.value.len <= VALUE_MAX) {
        json_out_bytes(row, "v", "v64", fields.value);
        history->bytes += fields.value.len;
    }
    return 0;
}

static int json_out_put(struct job *job, const struct mvcc_kv *kv,
                        int64_t compacted)
{
    /* A version older than the last compaction cannot be read at its own
     * revision, so read it at the compaction's revision. */
    struct mvcc_range range = {.key = kv->key,
                               .rev = kv->mod_rev > compacted ? kv->mod_rev
                                                              : compacted,
                               .want = MVCC_RECORDS};
    struct mvcc_range_result result;

    return mvcc_range(job->reader, &range, json_out_stored, job, &result);
}

/* Adds the next older change of the key. Returns false if no older one remains,
 * or on an error. */
static bool json_out_change(struct job *job, struct history *history)
{
    int64_t compacted = view_compacted(job);
    struct mvcc_kv kv;
    struct json_object *row;

    if (mvcc_last_change(job->reader, history->key, history->before - 1, &kv) <
        0)
        return false;
    /* Omit a tombstone that is older than the last compaction, because the
     * compaction is about to remove it. */
    if (kv.version == 0 && kv.mod_rev < compacted)
        return false;
    row = json_out_item(history->items);
    json_out_time(job, row, kv.mod_rev);
    if (kv.version == 0) {
        json_out_int(row, "mod", kv.mod_rev);
        json_out_true(row, "deleted", true);
    } else {
        job->err = json_out_put(job, &kv, compacted);
    }
    history->before = kv.mod_rev;
    history->left--;
    return job->err == 0 && kv.mod_rev > compacted;
}

static int begin_history(struct job *job)
{
    static const struct ask_limits limits = {1, HISTORY_LIMIT_MAX,
                                             HISTORY_LIMIT_UNSET};
    static const struct ask_limits before = {0, INT64_MAX, 0};
    struct history *history = arena_zalloc(&job->arena, sizeof(*history));
    int64_t current = mvcc_revision(job->console->mvcc);

    history->key = ask_bytes(job, "key");
    history->before = ask_number(job, "before", before);
    history->left = ask_number(job, "limit", limits);
    if (history->before == 0 || history->before > current)
        history->before = current + 1;
    if (job->err < 0)
        return job->err;
    job->state = history;
    json_out_int(job->response, "rev", current);
    json_out_int(job->response, "compacted", view_compacted(job));
    history->items = json_out_list(job->response, "items");
    return 0;
}

int history_run(struct job *job)
{
    struct history *history;
    int err = job->state == NULL ? begin_history(job) : 0;
    bool more = true;

    if (err < 0)
        return err;
    history = job->state;
    /* Check in every time slice, because the permission may have been
     * revoked. */
    if (!view_has(job, history->key))
        return ERR_PERMISSION_DENIED;
    while (more && history->left > 0 && history->bytes < HISTORY_BYTES_MAX &&
           !job_is_due(job))
        more = json_out_change(job, history);
    if (job->err < 0 || !more)
        return job->err;
    job->goes_on = history->left > 0 && history->bytes < HISTORY_BYTES_MAX;
    if (!job->goes_on)
        json_out_int(job->response, "next", history->before);
    return 0;
}

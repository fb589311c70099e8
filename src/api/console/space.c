/* Implements the `space` endpoint, which reports storage use by folder. It
 * counts the keys under a prefix until its time budget ends, and estimates
 * their size from a sample. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ROWS_MAX 100
/* Records are sampled in runs of RUN_KEYS consecutive keys. The first key of
 * each folder is always sampled. The sampling interval aims at about READ_MAX
 * records in total. */
#define RUN_KEYS 32
#define READ_MAX 50000
#define SPACE_COUNTED_MAX 10000000
/* The most older versions that are counted for a key. */
#define PAST_MAX 100

struct folder {
    char *key; /* malloc'ed; a folder's name ends with the separator */
    size_t len;
    int64_t keys;
    int64_t read;
    int64_t bytes; /* of the sampled keys, until end_folder scales it to all */
    int64_t past_bytes;
};

struct space {
    struct bytes prefix;
    struct bytes sep;
    struct span span; /* the range left to scan */
    struct buf begin; /* storage for span.begin */
    uint64_t end_ns;
    int64_t every; /* one run in this many is sampled */
    int64_t run_left;
    bool reading;
    bool paused;
    int64_t keys;
    int64_t read;
    struct folder now;
    struct folder rows[ROWS_MAX];
    size_t n;
};

/* ---- folders ------------------------------------------------------------- */

static int compare_folders(const void *a, const void *b)
{
    const struct folder *x = a;
    const struct folder *y = b;
    int64_t of_x = x->bytes + x->past_bytes;
    int64_t of_y = y->bytes + y->past_bytes;

    return (of_x < of_y) - (of_x > of_y);
}

/* Scales the current folder's sample to all of its keys, and keeps the folder
 * if it is among the ROWS_MAX largest. */
static void end_folder(struct space *space)
{
    struct folder *now = &space->now;
    struct folder *least = &space->rows[0];

    if (now->keys == 0)
        return;
    if (now->read > 0) {
        now->bytes = now->bytes * now->keys / now->read;
        now->past_bytes = now->past_bytes * now->keys / now->read;
    }
    for (size_t i = 1; i < space->n; i++)
        if (compare_folders(&space->rows[i], least) > 0)
            least = &space->rows[i];
    if (space->n < ROWS_MAX) {
        space->rows[space->n++] = *now;
    } else if (compare_folders(now, least) < 0) {
        free(least->key);
        *least = *now;
    } else {
        free(now->key);
    }
    *now = (struct folder){0};
}

/* Returns the name of the key's row: its folder, or else the key itself. */
static struct bytes row_of(const struct space *space, struct bytes key)
{
    struct bytes folder = view_folder(space->prefix, space->sep, key);

    return folder.data == NULL ? key : folder;
}

static void begin_folder(struct space *space, struct bytes name)
{
    end_folder(space);
    space->now.key = mem_alloc(name.len + 1);
    memcpy(space->now.key, name.data, name.len);
    space->now.len = name.len;
}

/* ---- keys ---------------------------------------------------------------- */

/* Stops the scan. It resumes at `key`, or after it if `behind` is set. */
static int pause_at(struct space *space, struct bytes key, bool behind)
{
    space->begin.len = 0;
    buf_append(&space->begin, key.data, key.len);
    if (behind)
        buf_append(&space->begin, "", 1);
    space->span.begin = bytes_of(space->begin.data, space->begin.len);
    space->paused = true;
    return MVCC_ENOUGH;
}

static void begin_run(struct space *space, bool reading)
{
    space->reading = reading;
    space->run_left = reading ? RUN_KEYS : RUN_KEYS * (space->every - 1);
}

static int read_key(struct job *job, struct space *space,
                    const struct mvcc_kv *kv)
{
    struct mvcc_kv older = *kv;
    struct mvcc_fields fields;
    int64_t bytes;
    int n = 0; /* older versions, excluding tombstones, which are small */
    int err = mvcc_decode(kv->record, &fields);

    if (err < 0)
        return err;
    for (int i = 0; i < PAST_MAX; i++) {
        if (mvcc_last_change(job->reader, kv->key, older.mod_rev - 1, &older) <
            0)
            break;
        n += older.version > 0;
    }
    bytes = (int64_t)(kv->key.len + fields.value.len);
    space->now.bytes += bytes;
    space->now.past_bytes += bytes * n;
    space->now.read++;
    space->read++;
    return 0;
}

static int count_key(void *arg, const struct mvcc_kv *kv)
{
    struct job *job = arg;
    struct space *space = job->state;
    struct bytes name = row_of(space, kv->key);
    int err = 0;

    if (space->now.keys == 0 ||
        bytes_cmp(name, bytes_of(space->now.key, space->now.len)) != 0) {
        /* A new folder needs a sample, so resume at this key with a run that
         * reads records. */
        if (!space->reading) {
            begin_run(space, true);
            return pause_at(space, kv->key, false);
        }
        begin_folder(space, name);
    }
    space->now.keys++;
    space->keys++;
    if (space->reading)
        err = read_key(job, space, kv);
    if (err < 0)
        return err;
    if (--space->run_left <= 0 && (space->every > 1 || !space->reading)) {
        begin_run(space, !space->reading);
        return pause_at(space, kv->key, true);
    }
    if ((space->reading || space->keys % 64 == 0) && job_is_due(job))
        return pause_at(space, kv->key, true);
    return 0;
}

/* ---- the request --------------------------------------------------------- */

static int begin_space(struct job *job)
{
    static const struct ask_limits budget = {1, BUDGET_MAX_MS, BUDGET_UNSET_MS};
    struct space *space = arena_zalloc(&job->arena, sizeof(*space));
    int64_t keys;

    job->state = space;
    job->rev = ask_rev(job, "rev");
    space->prefix = ask_bytes(job, "prefix");
    space->sep = ask_text(job, "sep", "/");
    space->end_ns = clock_mono_ns() +
                    (uint64_t)ask_number(job, "budget_ms", budget) * NS_PER_MS;
    if (job->err < 0)
        return job->err;
    space->span = span_of_prefix(&job->arena, space->prefix);
    job->err = view_count(job, space->span, SPACE_COUNTED_MAX, &keys);
    space->every = keys / READ_MAX + 1;
    begin_run(space, true);
    return job->err;
}

static void json_out_share(struct json_object *response,
                           const struct space *space)
{
    char text[16];
    double share =
        space->keys > 0 ? (double)space->read / (double)space->keys : 1;

    (void)snprintf(text, sizeof(text), "%.3f", share);
    json_object_object_add(response, "sampled",
                           json_object_new_double_s(share, text));
}

static void json_out_space(struct job *job, struct space *space)
{
    struct node *node = job->console->config.node;
    struct store_size size = store_size(node_store(node));
    struct json_object *list;
    size_t bytes = 0;

    end_folder(space);
    qsort(space->rows, space->n, sizeof(space->rows[0]), compare_folders);
    json_out_int(job->response, "rev", job->rev);
    json_out_int(job->response, "db_size", (int64_t)size.total);
    json_out_int(job->response, "db_in_use", (int64_t)size.in_use);
    json_out_int(job->response, "quota",
                 (int64_t)node_status(node).quota_bytes);
    json_out_share(job->response, space);
    if (space->paused)
        json_out_true(job->response, "at_least", true);
    list = json_out_list(job->response, "items");
    for (size_t i = 0; i < space->n && bytes <= RESPONSE_KEY_BYTES; i++) {
        const struct folder *folder = &space->rows[i];
        struct json_object *row = json_out_item(list);

        bytes += folder->len;
        json_out_bytes(row, "k", "k64", bytes_of(folder->key, folder->len));
        json_out_int(row, "keys", folder->keys);
        json_out_int(row, "bytes", folder->bytes);
        json_out_int(row, "past_bytes", folder->past_bytes);
    }
}

int space_run(struct job *job)
{
    struct space *space;
    int err = job->state == NULL ? begin_space(job) : 0;

    if (err < 0)
        return err;
    space = job->state;
    do {
        space->paused = false;
        err = view_range(job, space->span,
                         space->reading ? MVCC_RECORDS : MVCC_KEYS, count_key,
                         job);
        if (err < 0)
            return err;
    } while (space->paused && !job_is_due(job));
    job->goes_on = space->paused && clock_mono_ns() < space->end_ns;
    if (!job->goes_on)
        json_out_space(job, space);
    return 0;
}

void space_end(struct job *job)
{
    struct space *space = job->state;

    free(space->now.key);
    for (size_t i = 0; i < space->n; i++)
        free(space->rows[i].key);
    buf_close(&space->begin);
}

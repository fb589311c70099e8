/* Implements the `space` endpoint, which reports the largest folders under a prefix, as
 * "chorad space" does. It scans the index until its time budget ends. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/space.h"

#define ROWS_MAX 100
#define KEYS_PER_CLOCK_READ 256

struct space {
    struct space_folders folders;
    struct span span; /* the range left to scan */
    struct buf begin; /* storage for span.begin */
    int64_t rev;      /* as requested; 0: the latest */
    uint64_t end_ns;
    uint64_t keys;
    size_t leases;
    bool paused;
};

static int add_key_to_space(void *arg, struct bytes key,
                            struct mvcc_usage usage)
{
    struct job *job = arg;
    struct space *space = job->state;

    space_folders_add(&space->folders, key, usage);
    if (++space->keys % KEYS_PER_CLOCK_READ != 0 || !job_is_due(job))
        return 0;
    space->begin.len = 0;
    buf_append(&space->begin, key.data, key.len);
    buf_append(&space->begin, "", 1);
    space->span.begin = bytes_of(space->begin.data, space->begin.len);
    space->paused = true;
    return MVCC_ENOUGH;
}

/* Runs on the main loop. */
static void count_leases(struct job *job)
{
    struct space *space = job->state;

    space->leases = lessor_count(node_lessor(job->console->config.node));
    job_resume(job);
}

static int begin_space(struct job *job)
{
    static const struct ask_limits budget = {1, BUDGET_MAX_MS, BUDGET_UNSET_MS};
    struct space *space = arena_zalloc(&job->arena, sizeof(*space));

    job->state = space;
    job->rev = ask_rev(job, "rev");
    if (job->rev < mvcc_revision(job->console->mvcc))
        space->rev = job->rev;
    space->folders.prefix = ask_bytes(job, "prefix");
    space->folders.separator = ask_text(job, "sep", "/");
    space->folders.rows_max = ROWS_MAX;
    space->end_ns = clock_mono_ns() +
                    (uint64_t)ask_number(job, "budget_ms", budget) * NS_PER_MS;
    space->span = span_of_prefix(&job->arena, space->folders.prefix);
    job->on_loop = count_leases;
    return job->err;
}

static void json_out_usage(struct json_object *row, struct mvcc_usage usage)
{
    json_out_int(row, "keys", (int64_t)usage.keys);
    json_out_int(row, "bytes", (int64_t)usage.live_bytes);
    json_out_int(row, "past_bytes", (int64_t)usage.history_bytes);
}

static void json_out_folders(struct json_object *response,
                             const struct space_folders *folders)
{
    struct json_object *list = json_out_list(response, "items");
    struct json_object *smaller = json_out_object(response, "smaller");

    for (size_t i = 0; i < folders->n; i++) {
        const struct buf *name = &folders->rows[i].name;
        struct json_object *row = json_out_item(list);

        json_out_bytes(row, "k", "k64", bytes_of(name->data, name->len));
        json_out_usage(row, folders->rows[i].usage);
    }
    json_out_int(smaller, "rows", (int64_t)folders->smaller_rows);
    json_out_usage(smaller, folders->smaller);
}

static void json_out_space(struct job *job, struct space *space)
{
    struct node *node = job->console->config.node;
    struct json_object *response = job->response;
    struct space_remainder rest;

    space_folders_end(&space->folders);
    rest = space_remainder(node_mvcc(node), node_store(node), &space->folders,
                           space->leases);
    json_out_int(response, "rev", job->rev);
    json_out_int(response, "db_size", (int64_t)rest.size.total);
    json_out_int(response, "db_in_use", (int64_t)rest.size.in_use);
    json_out_int(response, "quota", (int64_t)node_status(node).quota_bytes);
    /* No figure is sampled, but programs may read the field. */
    json_object_object_add(response, "sampled",
                           json_object_new_double_s(1, "1.000"));
    json_out_folders(response, &space->folders);
    /* Keys that were not scanned or may not be read would count as overhead. */
    if (space->paused) {
        json_out_true(response, "at_least", true);
    } else if (view_has_all(job)) {
        json_out_usage(json_out_object(response, "outside"), rest.outside);
        json_out_int(response, "overhead_bytes", (int64_t)rest.overhead_bytes);
        json_out_int(response, "leases", (int64_t)space->leases);
        json_out_int(response, "lease_bytes", (int64_t)rest.lease_bytes);
    }
    json_out_limits(job, space->folders.prefix);
}

int space_run(struct job *job)
{
    struct space *space = job->state;
    int err;

    if (space == NULL)
        return begin_space(job);
    space->paused = false;
    err = view_usage(job, space->span, space->rev, add_key_to_space, job);
    if (err < 0)
        return err;
    job->goes_on = space->paused && clock_mono_ns() < space->end_ns;
    if (!job->goes_on)
        json_out_space(job, space);
    return 0;
}

void space_end(struct job *job)
{
    struct space *space = job->state;

    space_folders_close(&space->folders);
    buf_close(&space->begin);
}

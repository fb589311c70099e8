/* Implements the `changes` endpoint: scans a prefix at two revisions in key
 * order and reports the keys that differ. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <string.h>

#define CHANGES_LIMIT_MAX 2000
#define CHANGES_LIMIT_UNSET 200
/* The most keys that are read at a time from one of the two revisions. */
#define PAGE_KEYS 512

struct side_key {
    size_t at; /* offset in side.keys */
    size_t len;
    int64_t mod;
};

/* The keys at one of the two revisions, read a page at a time. */
struct side {
    int64_t rev;
    struct span span; /* the range after the current page */
    struct buf begin; /* what span.begin points to */
    struct side_key page[PAGE_KEYS];
    struct buf keys;
    size_t n;
    size_t i; /* index of the next key in `page` */
    bool ended;
};

struct changes {
    uint64_t auth_rev; /* the caller's auth revision; 0: auth is off */
    struct span span;  /* the whole range to compare */
    struct side was;
    struct side is;
    uint64_t end_ns;
    int64_t left;
    size_t bytes; /* total size of the reported keys */
    int64_t scanned;
    struct buf last; /* the last key that was compared */
    struct json_object *items;
};

/* ---- reading one side ---- */

static int add_side_key(void *arg, const struct mvcc_kv *kv)
{
    struct side *side = arg;

    side->page[side->n++] =
        (struct side_key){side->keys.len, kv->key.len, kv->mod_rev};
    buf_append(&side->keys, kv->key.data, kv->key.len);
    return side->n == PAGE_KEYS || side->keys.len > RESPONSE_KEY_BYTES
               ? MVCC_ENOUGH
               : 0;
}

static struct bytes side_key(const struct side *side)
{
    const struct side_key *key = &side->page[side->i];

    return bytes_of(side->keys.data + key->at, key->len);
}

/* Makes the side's next page start after `key`. */
static void begin_behind(struct side *side, struct bytes key)
{
    side->begin.len = 0;
    buf_append(&side->begin, key.data, key.len);
    buf_append(&side->begin, "", 1);
    side->span.begin = bytes_of(side->begin.data, side->begin.len);
}

static int fill_side(struct job *job, struct side *side)
{
    int err;

    if (side->i < side->n || side->ended)
        return 0;
    side->i = side->n = side->keys.len = 0;
    job->rev = side->rev;
    err = view_range(job, side->span, MVCC_KEYS, add_side_key, side);
    if (err < 0)
        return err;
    side->ended = err == 0;
    if (side->n > 0) {
        side->i = side->n - 1;
        begin_behind(side, side_key(side));
        side->i = 0;
    }
    return 0;
}

/* ---- comparing the sides ---- */

struct stored {
    struct json_object *row;
    struct buf *value;
    int64_t lease;
};

static int json_out_moment(void *arg, const struct mvcc_kv *kv)
{
    struct stored *stored = arg;
    struct mvcc_fields fields;
    int err = mvcc_decode(kv->record, &fields);

    if (err < 0)
        return err;
    json_out_version(stored->row, kv);
    stored->lease = fields.lease;
    buf_append(stored->value, fields.value.data, fields.value.len);
    return 0;
}

static int read_moment(struct job *job, struct bytes key, int64_t rev,
                       struct stored *stored)
{
    struct mvcc_range range = {.key = key, .rev = rev, .want = MVCC_RECORDS};
    struct mvcc_range_result result;

    return mvcc_range(job->reader, &range, json_out_moment, stored, &result);
}

/* Reports a changed key. `was` and `is` specify at which of the two revisions
 * it exists. */
static int json_out_difference(struct job *job, struct changes *changes,
                               struct bytes key, bool was, bool is)
{
    struct json_object *row = json_out_item(changes->items);
    struct buf values[2] = {{0}};
    struct stored before = {.value = &values[0]};
    struct stored after = {.value = &values[1]};
    struct mvcc_kv last;
    int err = 0;

    json_out_bytes(row, "k", "k64", key);
    /* `from` may be the later revision. */
    if (mvcc_last_change(job->reader, key,
                         changes->is.rev > changes->was.rev ? changes->is.rev
                                                            : changes->was.rev,
                         &last) == 0) {
        json_out_int(row, "mod", last.mod_rev);
        json_out_time(job, row, last.mod_rev);
    }
    if (was) {
        before.row = json_out_object(row, "was");
        err = read_moment(job, key, changes->was.rev, &before);
    }
    if (is && err == 0) {
        after.row = json_out_object(row, "is");
        err = read_moment(job, key, changes->is.rev, &after);
    }
    if (was && is && before.lease == after.lease &&
        bytes_cmp(bytes_of(values[0].data, values[0].len),
                  bytes_of(values[1].data, values[1].len)) == 0)
        json_out_true(row, "same", true);
    buf_close(&values[0]);
    buf_close(&values[1]);
    changes->left--;
    changes->bytes += key.len;
    return err;
}

/* Consumes the lower of the two sides' next keys, and reports it if it
 * differs. */
static int compare_next(struct job *job, struct changes *changes)
{
    struct side *was = &changes->was;
    struct side *is = &changes->is;
    int order = was->i == was->n ? 1
                : is->i == is->n ? -1
                                 : bytes_cmp(side_key(was), side_key(is));
    struct bytes key = side_key(order <= 0 ? was : is);
    int err = 0;

    if (order != 0 || was->page[was->i].mod != is->page[is->i].mod)
        err = json_out_difference(job, changes, key, order <= 0, order >= 0);
    changes->last.len = 0;
    buf_append(&changes->last, key.data, key.len);
    was->i += order <= 0;
    is->i += order >= 0;
    changes->scanned++;
    return err;
}

/* Handles a change of permissions between time slices. Both sides are read
 * again after the last compared key. Otherwise a key that was readable on only
 * one side would be reported as created or deleted. */
static void reread_sides(const struct job *job, struct changes *changes)
{
    struct side *sides[] = {&changes->was, &changes->is};

    changes->auth_rev = job->caller.who.rev;
    for (size_t i = 0; i < 2; i++) {
        sides[i]->i = sides[i]->n = 0;
        sides[i]->ended = false;
        sides[i]->span = changes->span;
        if (changes->last.len > 0)
            begin_behind(sides[i],
                         bytes_of(changes->last.data, changes->last.len));
    }
}

/* ---- the request --------------------------------------------------------- */

static int begin_changes(struct job *job)
{
    static const struct ask_limits limits = {1, CHANGES_LIMIT_MAX,
                                             CHANGES_LIMIT_UNSET};
    static const struct ask_limits budget = {1, BUDGET_MAX_MS, BUDGET_UNSET_MS};
    struct changes *changes = arena_zalloc(&job->arena, sizeof(*changes));
    struct bytes after = ask_bytes(job, "after");
    struct span span = span_of_prefix(&job->arena, ask_bytes(job, "prefix"));

    job->state = changes;
    if (after.len > 0)
        span.begin = span_of_key(&job->arena, after).end;
    changes->span = changes->was.span = changes->is.span = span;
    changes->auth_rev = job->caller.who.rev;
    changes->was.rev = ask_rev(job, "from");
    changes->is.rev = ask_rev(job, "to");
    changes->left = ask_number(job, "limit", limits);
    changes->end_ns =
        clock_mono_ns() +
        (uint64_t)ask_number(job, "budget_ms", budget) * NS_PER_MS;
    if (job->err < 0)
        return job->err;
    json_out_int(job->response, "from", changes->was.rev);
    json_out_int(job->response, "to", changes->is.rev);
    changes->items = json_out_list(job->response, "items");
    return 0;
}

static bool has_room(const struct changes *changes)
{
    return changes->left > 0 && changes->bytes <= RESPONSE_KEY_BYTES;
}

int changes_run(struct job *job)
{
    struct changes *changes;
    int err = job->state == NULL ? begin_changes(job) : 0;
    bool ended = false;

    if (err < 0)
        return err;
    changes = job->state;
    if (changes->auth_rev != job->caller.who.rev)
        reread_sides(job, changes);
    for (unsigned n = 0; err == 0 && has_room(changes); n++) {
        if (n % 64 == 63 && job_is_due(job))
            break;
        err = fill_side(job, &changes->was);
        if (err == 0)
            err = fill_side(job, &changes->is);
        ended = err == 0 && changes->was.i == changes->was.n &&
                changes->is.i == changes->is.n;
        if (ended || err < 0)
            break;
        err = compare_next(job, changes);
    }
    job->goes_on =
        !ended && has_room(changes) && clock_mono_ns() < changes->end_ns;
    if (err < 0 || job->goes_on)
        return err;
    json_out_int(job->response, "scanned", changes->scanned);
    if (!ended)
        json_out_bytes(job->response, "next", "next64",
                       bytes_of(changes->last.data, changes->last.len));
    return 0;
}

void changes_end(struct job *job)
{
    struct changes *changes = job->state;

    buf_close(&changes->was.begin);
    buf_close(&changes->was.keys);
    buf_close(&changes->is.begin);
    buf_close(&changes->is.keys);
    buf_close(&changes->last);
}

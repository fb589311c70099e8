/* Implements the `search` endpoint. Each request scans keys and values until
 * its time budget ends, and returns the position at which to continue. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "pattern.h"

#include <string.h>

#define SEARCH_LIMIT_MAX 2000
#define SEARCH_LIMIT_UNSET 200
/* The length of the excerpt around a hit, and how much of it precedes the
 * hit. */
#define AROUND_BYTES 160
#define BEFORE_BYTES 40
/* If mvcc must count the total key by key, it stops at about this many, which
 * takes about 50 ms. */
#define SEARCH_COUNTED_MAX 1500000

/* A result row of a key-only search. Its record is read after the scan. */
struct bare_row {
    struct bytes key;
    struct json_object *row;
};

struct search {
    struct pattern *key; /* NULL: keys are not searched */
    struct pattern *value;
    bool either;
    bool is_cheap;    /* only keys are searched, and for a literal */
    struct span span; /* the range left to scan */
    struct buf begin; /* the key after the last one scanned */
    uint64_t end_ns;
    int64_t limit;
    int64_t hits;
    size_t bytes; /* total size of the hits' keys */
    int64_t scanned;
    int64_t skipped;
    struct json_object *items;
    struct bare_row *bare; /* `limit` entries; NULL if values are searched */
    int64_t n_bare;
    bool paused; /* the time slice has expired, or the result is full */
};

/* ---- matching one key ---- */

struct hit {
    bool there;
    bool in_value;
    struct pattern_place place;
};

static bool search_in(struct search *search, struct pattern *pattern,
                      struct bytes in, struct pattern_place *place)
{
    enum pattern_found found =
        pattern == NULL ? PATTERN_ABSENT : pattern_find(pattern, in, place);

    search->skipped += found == PATTERN_TOO_HARD;
    return found == PATTERN_THERE;
}

/* If there are two patterns, both must match unless `either` is set. The value
 * costs more to search, so it is searched only if it can change the result. */
static struct hit find_hit(struct search *search, struct bytes key,
                           struct bytes value)
{
    bool both = search->key != NULL && search->value != NULL && !search->either;
    struct hit hit = {false};

    hit.there = search_in(search, search->key, key, &hit.place);
    if (both ? hit.there : !hit.there) {
        hit.there = search_in(search, search->value, value, &hit.place);
        hit.in_value = hit.there;
    }
    return hit;
}

/* Returns the first UTF-8 character boundary at or after `at`, or `at` if there
 * is none nearby. */
static size_t character_at(struct bytes in, size_t at)
{
    for (size_t i = at; i < in.len && i < at + 4; i++)
        if ((in.data[i] & 0xc0) != 0x80)
            return i;
    return at;
}

static void json_out_place(struct json_object *row, const struct hit *hit,
                           struct bytes in)
{
    size_t from = hit->place.at > BEFORE_BYTES
                      ? character_at(in, hit->place.at - BEFORE_BYTES)
                      : 0;
    size_t to = in.len - from > AROUND_BYTES
                    ? character_at(in, from + AROUND_BYTES)
                    : in.len;

    json_out_text(row, "in", hit->in_value ? "value" : "key");
    json_out_int(row, "at", (int64_t)hit->place.at);
    json_out_int(row, "len", (int64_t)hit->place.len);
    json_out_int(row, "text_at", (int64_t)from);
    json_out_bytes(row, "text", "text64", bytes_of(in.data + from, to - from));
}

static bool is_full(const struct search *search)
{
    return search->hits == search->limit || search->bytes > RESPONSE_KEY_BYTES;
}

static int search_key(void *arg, const struct mvcc_kv *kv)
{
    struct job *job = arg;
    struct search *search = job->state;
    struct mvcc_fields fields = {.value = bytes_of("", 0)};
    struct hit hit;
    int err = kv->record.data != NULL ? mvcc_decode(kv->record, &fields) : 0;

    if (err < 0)
        return err;
    hit = find_hit(search, kv->key, fields.value);
    search->scanned++;
    if (hit.there) {
        struct json_object *row = json_out_item(search->items);

        json_out_bytes(row, "k", "k64", kv->key);
        json_out_place(row, &hit, hit.in_value ? fields.value : kv->key);
        if (search->bare == NULL)
            json_out_version(row, kv);
        else
            search->bare[search->n_bare++] = (struct bare_row){
                bytes_of(arena_dup(&job->arena, kv->key.data, kv->key.len),
                         kv->key.len),
                row};
        search->hits++;
        search->bytes += kv->key.len;
    }
    /* Reading the clock for every key would slow down a cheap search. */
    search->paused =
        is_full(search) ||
        ((!search->is_cheap || search->scanned % 64 == 0) && job_is_due(job));
    if (!search->paused)
        return 0;
    search->begin.len = 0;
    buf_append(&search->begin, kv->key.data, kv->key.len);
    buf_append(&search->begin, "", 1);
    return MVCC_ENOUGH;
}

/* ---- the request --------------------------------------------------------- */

static struct pattern *ask_pattern(struct job *job, const char *name)
{
    static const char *const kinds[] = {"text", "glob", "regex"};
    struct bytes text = ask_bytes(job, name);
    struct bytes how = ask_text(job, "how", "text");
    struct pattern *pattern = NULL;
    size_t kind = 0;

    while (kind < 3 &&
           bytes_cmp(how, bytes_of(kinds[kind], strlen(kinds[kind]))) != 0)
        kind++;
    if (kind == 3)
        ask_refuse(job, "how", "text, glob or regex");
    else if (text.len > 0 && job->err == 0)
        job->err = pattern_open(text, (enum pattern_kind)kind,
                                ask_bool(job, "nocase"), &pattern, &job->msg);
    return pattern;
}

static int begin_search(struct job *job)
{
    static const struct ask_limits limits = {1, SEARCH_LIMIT_MAX,
                                             SEARCH_LIMIT_UNSET};
    static const struct ask_limits budget = {1, BUDGET_MAX_MS, BUDGET_UNSET_MS};
    struct search *search = arena_zalloc(&job->arena, sizeof(*search));
    struct bytes after = ask_bytes(job, "after");
    struct bytes prefix = ask_bytes(job, "prefix");
    int64_t total;

    job->state = search;
    job->rev = ask_rev(job, "rev");
    search->limit = ask_number(job, "limit", limits);
    search->end_ns = clock_mono_ns() +
                     (uint64_t)ask_number(job, "budget_ms", budget) * NS_PER_MS;
    search->either = ask_bool(job, "either");
    search->key = ask_pattern(job, "key");
    search->value = ask_pattern(job, "value");
    if (search->key == NULL && search->value == NULL)
        ask_refuse(job, "key\" or \"value", "a non-empty pattern");
    if (job->err < 0)
        return job->err;
    search->is_cheap = search->value == NULL && pattern_is_literal(search->key);
    if (search->value == NULL)
        search->bare = arena_alloc(&job->arena, (size_t)search->limit *
                                                    sizeof(*search->bare));
    search->span = span_of_prefix(&job->arena, prefix);
    json_out_int(job->response, "rev", job->rev);
    search->items = json_out_list(job->response, "items");
    if (after.len > 0) {
        search->span.begin = span_of_key(&job->arena, after).end;
        return 0;
    }
    job->err = view_count(job, search->span, SEARCH_COUNTED_MAX, &total);
    json_out_int(job->response, "total", total);
    if (total >= SEARCH_COUNTED_MAX)
        json_out_true(job->response, "at_least", true);
    return job->err;
}

static int fill_bare_rows(struct job *job, struct search *search)
{
    int err = 0;

    for (; search->n_bare > 0 && err == 0; search->n_bare--) {
        const struct bare_row *bare = &search->bare[search->n_bare - 1];

        err = view_row(job, bare->key, bare->row, 0);
    }
    return err;
}

int search_run(struct job *job)
{
    struct search *search;
    int err = job->state == NULL ? begin_search(job) : 0;

    if (err < 0)
        return err;
    search = job->state;
    search->paused = false;
    err = view_range(job, search->span,
                     search->value != NULL ? MVCC_RECORDS : MVCC_KEYS,
                     search_key, job);
    if (err >= 0)
        err = fill_bare_rows(job, search);
    if (err < 0)
        return err;
    if (search->paused) {
        job->goes_on = !is_full(search) && clock_mono_ns() < search->end_ns;
        if (job->goes_on)
            search->span.begin =
                bytes_of(search->begin.data, search->begin.len);
        else
            json_out_bytes(job->response, "next", "next64",
                           bytes_of(search->begin.data, search->begin.len - 1));
    }
    if (job->goes_on)
        return 0;
    json_out_int(job->response, "scanned", search->scanned);
    if (search->skipped > 0)
        json_out_int(job->response, "skipped", search->skipped);
    return 0;
}

void search_end(struct job *job)
{
    struct search *search = job->state;

    pattern_close(search->key);
    pattern_close(search->value);
    buf_close(&search->begin);
}

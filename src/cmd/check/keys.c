/* Checks that each key's versions increase by one within a generation, and that
 * the index built from the key bucket matches its records. */
#include "cmd/check.h"

#include "chorad/mvcc.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The scan keeps all lease IDs. For each key, it keeps only the state after the
 * key's latest record. */
struct scan {
    struct check *check;
    struct keys keys;
    uint64_t total_records; /* of the key bucket, for the progress meter */
    int64_t *leases;        /* sorted */
    size_t n_leases;
};

static void found_at(struct scan *s, const struct mvcc_rev *rev,
                     const char *what)
{
    check_found(s->check, "bucket key, revision {%" PRId64 " %" PRId64 "}: %s",
                rev->main, rev->sub, what);
}

static void found_harmless_at(struct scan *s, const struct mvcc_rev *rev,
                              const char *what)
{
    if (!s->check->lenient)
        found_at(s, rev, what);
    else if (s->check->warnings++ < CHECK_REPORTED_MAX)
        (void)fprintf(stderr, "Warning: revision %" PRId64 ": %s\n", rev->main,
                      what);
}

/* ---- record by record ---- */

static void check_tombstone(struct scan *s, struct key_state *key,
                            const struct mvcc_rev *rev)
{
    if (!key->live && key->main != 0)
        found_harmless_at(s, rev,
                          "the tombstone deletes a key that does not exist");
    s->keys.live -= key->live;
    key->live = false;
}

/* A key's first record may have any positive version, because earlier records
 * may have been compacted. */
static void check_put(struct scan *s, struct key_state *key,
                      const struct mvcc_rev *rev, const struct mvcc_fields *f)
{
    bool first = key->main == 0;

    if (f->mod_rev != rev->main)
        found_at(s, rev, "the record has a different mod_revision");
    if (first && (f->create_rev > rev->main || f->version < 1))
        found_at(s, rev,
                 "the record has an invalid create_revision or version");
    /* A gap between two records of a live key means that a revision was
     * lost. */
    if (key->live &&
        (f->create_rev != key->created || f->version != key->version + 1))
        found_at(s, rev,
                 "the version or create_revision does not follow the key's "
                 "previous record");
    if (!first && !key->live && (f->create_rev != rev->main || f->version != 1))
        found_at(s, rev, "a recreated key does not start at version 1");
    s->keys.live += !key->live;
    key->live = true;
    key->created = f->create_rev;
    key->version = f->version;
    key->lease = f->lease;
}

static int check_key_record(void *arg, struct bytes key, struct bytes value)
{
    struct scan *s = arg;
    struct check *c = s->check;
    struct mvcc_fields fields;
    struct mvcc_rev rev;
    struct key_state *state;
    bool tombstone;

    /* The meter is updated rarely, because each update can read the clock. */
    if (++c->records % 1024 == 0)
        progress_meter_at(&c->meter, c->records, s->total_records, c->records);
    if (mvcc_decode_rev(key, &rev, &tombstone) < 0) {
        check_found(c,
                    "bucket key, after revision %" PRId64
                    ": a record's key is not a valid revision",
                    c->revision);
        return 0;
    }
    c->revision = rev.main;
    /* A restore that increases the revision writes an empty record. */
    if (value.len == 0)
        return 0;
    if (mvcc_decode(value, &fields) < 0) {
        found_at(s, &rev, "the record is not a valid KeyValue");
        return 0;
    }
    state = keys_at(&s->keys, fields.key);
    if (tombstone)
        check_tombstone(s, state, &rev);
    else
        check_put(s, state, &rev, &fields);
    state->main = rev.main;
    state->sub = (uint32_t)rev.sub;
    return 0;
}

static int scan_key_records(struct scan *s)
{
    struct store_reader *reader;
    int err = store_reader_open(s->check->place.store, &reader);

    if (err < 0)
        return err;
    err = store_read_begin(reader);
    if (err == 0) {
        s->total_records = store_count(reader, STORE_KEY);
        err = store_scan_once(reader, STORE_KEY, bytes_of("", 0),
                              check_key_record, s);
        store_read_end(reader);
    }
    store_reader_close(reader);
    return err;
}

/* ---- leases ---- */

static int compare_lease_ids(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a;
    int64_t y = *(const int64_t *)b;

    return x < y ? -1 : x > y;
}

static int collect_lease(void *arg, struct bytes key, struct bytes value)
{
    struct scan *s = arg;
    uint64_t id = 0;

    (void)value;
    for (size_t i = 0; i < key.len; i++)
        /* The record's key is the lease ID in big-endian order. */
        id = id << 8 | key.data[i];
    s->leases =
        mem_realloc(s->leases, (s->n_leases + 1) * sizeof(s->leases[0]));
    s->leases[s->n_leases++] = (int64_t)id;
    return 0;
}

/* Checks that the lease of each live key exists. A deleted key has no lease. */
static void check_attached(struct scan *s)
{
    if (s->n_leases > 1)
        qsort(s->leases, s->n_leases, sizeof(s->leases[0]), compare_lease_ids);
    for (size_t i = 0; i < s->keys.cap; i++) {
        const struct key_state *key = &s->keys.slots[i];
        /* The key's latest put is the record that names the lease. */
        struct mvcc_rev rev = {key->main, key->sub};

        if (key->hash[0] == 0 || !key->live || key->lease == 0)
            continue;
        if (s->n_leases == 0 ||
            bsearch(&key->lease, s->leases, s->n_leases, sizeof(s->leases[0]),
                    compare_lease_ids) == NULL)
            found_harmless_at(
                s, &rev, "the key is attached to a lease that does not exist");
    }
}

/* ---- the index ---- */

static int visit_entry(void *arg, const struct mvcc_kv *kv)
{
    struct scan *s = arg;
    struct key_state *key = keys_at(&s->keys, kv->key);
    struct mvcc_rev rev = {kv->mod_rev, key->sub};
    struct mvcc_fields fields;

    /* A restore that increases the revision writes an empty record. */
    if (kv->record.len == 0)
        return 0;
    if (mvcc_decode(kv->record, &fields) < 0 ||
        bytes_cmp(fields.key, kv->key) != 0)
        found_at(s, &rev, "the index points to another key's record");
    else if (!key->live || key->main != kv->mod_rev ||
             key->created != kv->create_rev || key->version != kv->version ||
             fields.version != kv->version)
        found_at(
            s, &rev,
            "the index and the record have different revisions or versions");
    s->check->keys++;
    return 0;
}

/* Compares what a Range over all keys returns with the scanned records. */
static void check_index(struct scan *s, struct mvcc *mvcc)
{
    static const struct mvcc_range all = {
        .key = {(const uint8_t *)"", 0},
        .end = {(const uint8_t *)"", 1},
        .want = MVCC_RECORDS,
    };
    struct mvcc_range_result result;
    struct mvcc_reader *reader;
    int err = mvcc_reader_open(mvcc, &reader);

    if (err == 0) {
        err = mvcc_range(reader, &all, visit_entry, s, &result);
        mvcc_reader_close(reader);
    }
    if (err < 0)
        check_found(s->check, "failed to build the index: %s", err_text(err));
    /* The index and the scan count the live keys independently. */
    else if (s->check->keys != s->keys.live)
        check_found(s->check,
                    "the index has %" PRIu64
                    " keys, but the records have %" PRIu64,
                    s->check->keys, s->keys.live);
    s->check->revision = mvcc_revision(mvcc);
}

static void check_with_index(struct scan *s)
{
    /* The check must not modify the store, so an interrupted compaction is not
     * resumed. */
    struct mvcc_config config = {.only_reads = true};
    struct store *store = s->check->place.store;
    struct errmsg msg = {""};
    struct mvcc *mvcc;

    if (mvcc_open(store, &config, NULL, NULL, &mvcc, &msg) < 0) {
        check_found(s->check, "%s", msg.text);
        return;
    }
    check_index(s, mvcc);
    store_stop(store);
    mvcc_close(mvcc);
}

void check_keys(struct check *c)
{
    struct scan s = {.check = c};
    int err;

    keys_open(&s.keys);
    tool_progress_meter(&c->meter, c->progress, "checking keys");
    err = scan_key_records(&s);
    if (err == 0)
        err = store_load(c->place.store, STORE_LEASE, collect_lease, &s);
    progress_meter_end(&c->meter);
    if (err < 0)
        check_found(c, "%s: reading: %s", c->place.kv_dir, err_text(err));
    check_attached(&s);
    check_with_index(&s);
    keys_close(&s.keys);
    free(s.leases);
}

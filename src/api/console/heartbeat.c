/* Decides whether a change is a heartbeat, which the Changes page hides. */
#include "heartbeat.h"

#define HOUR_MS INT64_C(3600000)
/* The age that is assumed for a key whose creation has no time. It needs 1,000 puts. */
#define UNKNOWN_AGE_HOURS 200
/* These changes of a revision show whether it has deleted the keys of several leases. */
#define SAMPLED_CHANGES 8

/* The hour before a change. */
struct heartbeat_hour {
    int64_t end_ms; /* 0: the change has no time */
    int64_t after;  /* it has the revisions after this one */
    bool is_whole;  /* the times reach back to its start */
};

/* Returns the revision after which the times show when a change was made. */
static int64_t last_untimed_rev(struct times *times)
{
    int64_t installed = atomic_load(&times->installed_rev);
    int64_t oldest;
    int64_t ms;

    times_oldest(times, &ms, &oldest);
    return oldest > installed ? oldest : installed;
}

/* A revision after the last recorded one is from the current second. Returns 0 if unknown. */
static int64_t heartbeat_time(struct times *times, int64_t rev)
{
    int64_t ms = 0;

    if (rev > last_untimed_rev(times))
        (void)times_of_rev(times, rev, &ms);
    return ms;
}

static struct heartbeat_hour hour_before(struct times *times, int64_t rev)
{
    struct heartbeat_hour hour = {.end_ms = heartbeat_time(times, rev)};
    int64_t untimed = last_untimed_rev(times);

    hour.is_whole = hour.end_ms > 0 &&
                    times_rev_at(times, hour.end_ms - HOUR_MS, &hour.after) &&
                    hour.after >= untimed;
    if (!hour.is_whole)
        hour.after = untimed;
    return hour;
}

static bool is_frequent_on_average(struct times *times,
                                   const struct mvcc_kv *put, int64_t put_ms)
{
    int64_t created_ms = heartbeat_time(times, put->create_rev);
    int64_t hours = created_ms > 0 ? (put_ms - created_ms) / HOUR_MS + 1
                                   : UNKNOWN_AGE_HOURS;

    return put->version > HEARTBEAT_CHANGES * hours;
}

/* Finds the last put before `rev`, also across a delete. */
static bool find_put_before(struct mvcc_reader *reader, struct bytes key,
                            int64_t rev, struct mvcc_kv *put)
{
    if (mvcc_last_change(reader, key, rev - 1, put) < 0)
        return false;
    return put->version > 0 ||
           (mvcc_last_change(reader, key, put->mod_rev - 1, put) == 0 &&
            put->version > 0);
}

bool heartbeat_put_repeats(struct mvcc_reader *reader, struct times *times,
                           const struct mvcc_kv *put)
{
    struct heartbeat_hour hour = hour_before(times, put->mod_rev);
    struct mvcc_kv older = *put;

    for (int n = 0; n < HEARTBEAT_CHANGES; n++) {
        if (!find_put_before(reader, put->key, older.mod_rev, &older))
            return is_frequent_on_average(times, put, hour.end_ms);
        if (older.mod_rev <= hour.after)
            return !hour.is_whole &&
                   is_frequent_on_average(times, put, hour.end_ms);
    }
    return true;
}

int64_t heartbeat_previous_delete(struct mvcc_reader *reader, struct bytes key,
                                  int64_t rev)
{
    struct mvcc_kv kv;

    if (mvcc_last_change(reader, key, rev - 1, &kv) < 0)
        return 0;
    if (kv.version > 0 &&
        mvcc_last_change(reader, key, kv.create_rev - 1, &kv) < 0)
        return 0;
    return kv.version == 0 ? kv.mod_rev : 0;
}

bool heartbeat_delete_repeats(struct mvcc_reader *reader, struct times *times,
                              struct bytes key, int64_t rev)
{
    int64_t older = rev;

    for (int n = 0; n < HEARTBEAT_CHANGES && older > 0; n++)
        older = heartbeat_previous_delete(reader, key, older);
    return older > 0 && older > hour_before(times, rev).after;
}

static int note_heartbeat_lease(void *arg, const struct mvcc_kv *kv)
{
    *(int64_t *)arg = kv->lease;
    return 0;
}

static int64_t heartbeat_lease_at(struct mvcc_reader *reader, struct bytes key,
                                  int64_t rev)
{
    /* A put that has outlasted a compaction can be read only from that revision on. */
    int64_t compacted = mvcc_compacted(mvcc_of_reader(reader));
    struct mvcc_range range = {.key = key,
                               .rev = rev > compacted ? rev : compacted,
                               .want = MVCC_LEASES};
    struct mvcc_range_result result;
    int64_t lease = 0;
    int err = mvcc_range(reader, &range, note_heartbeat_lease, &lease, &result);

    return err == 0 ? lease : 0;
}

bool heartbeat_had_lease(struct mvcc_reader *reader, struct bytes key,
                         int64_t rev)
{
    return heartbeat_lease_at(reader, key, rev) != 0;
}

/* The first keys that a revision has deleted. */
struct deleted_sample {
    struct buf keys[SAMPLED_CHANGES];
    size_t n;
};

static int sample_deleted_key(void *arg, const struct mvcc_change *change)
{
    struct deleted_sample *sample = arg;

    if (change->tombstone)
        buf_append(&sample->keys[sample->n++], change->key.data,
                   change->key.len);
    return change->rev.sub + 1 < SAMPLED_CHANGES ? 0 : MVCC_ENOUGH;
}

bool heartbeat_is_release(struct mvcc_reader *reader, struct bytes key,
                          int64_t rev)
{
    const struct mvcc_past past = {.from = rev, .to = rev, .max_revs = 1};
    int64_t lease = heartbeat_lease_at(reader, key, rev - 1);
    struct deleted_sample sample = {0};
    bool is_release = lease != 0;
    int64_t next;

    /* After a failure, the key's own lease decides. */
    if (is_release)
        (void)mvcc_changes(reader, &past, sample_deleted_key, &sample, &next);
    for (size_t i = 0; i < sample.n; i++) {
        struct bytes other = bytes_of(sample.keys[i].data, sample.keys[i].len);

        if (is_release && bytes_cmp(other, key) != 0)
            is_release = heartbeat_lease_at(reader, other, rev - 1) == lease;
        buf_close(&sample.keys[i]);
    }
    return is_release;
}

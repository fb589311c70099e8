/* Writes the store as a bbolt snapshot. It reads all buckets twice: once to count
 * the pages and once to write them. */
#include "internal.h"

#include <string.h>

struct write {
    struct store_reader *reader;
    const struct snapshot_sink *sink;
    struct bbolt_writer *writer;
    struct snapshot_info info;
    bool begun;
    bool ended; /* a callback has failed */
    struct pace pace;
};

static int from_callback(struct write *w, int err)
{
    w->ended = w->ended || err < 0;
    return err;
}

static int write_record(void *arg, struct bytes key, struct bytes value)
{
    struct write *w = arg;
    int err = bbolt_writer_put(w->writer, key, value);

    w->pace.at.done++;
    if (err < 0)
        return err;
    return from_callback(w, pace_record(&w->pace, key.len + value.len));
}

/* Sets the message, unless the error came from a callback. */
static int fail_write(const struct write *w, int err, const char *what,
                      struct errmsg *msg)
{
    return w->ended ? err : err_set(msg, err, "%s: %s", what, err_text(err));
}

/* Runs one pass over all buckets. The image needs them sorted by name, which is
 * the order of the enum. */
static int put_buckets(struct write *w, struct errmsg *msg)
{
    for (int b = 0; b < STORE_BUCKETS; b++) {
        const char *name = store_bucket_name((enum store_bucket)b);
        int err = bbolt_writer_bucket(w->writer, bytes_of(name, strlen(name)));

        if (err == 0)
            err = store_scan_once(w->reader, (enum store_bucket)b,
                                  (struct bytes){0}, write_record, w);
        if (err < 0)
            return fail_write(w, err, name, msg);
    }
    return 0;
}

/* A missing record leaves its field 0, as in the store of a member that has
 * applied nothing. */
static void read_meta_of_store(struct write *w)
{
    static const char *const keys[] = {"consistent_index", "term",
                                       "storageVersion"};

    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        struct bytes key = bytes_of(keys[i], strlen(keys[i]));
        struct bytes value;

        if (store_get(w->reader, STORE_META, key, &value) == 0)
            info_take(&w->info, key, value);
    }
}

/* Passes the image's bytes to the sink. The first call also calls sink->begin,
 * because the image's size is known only after the counting pass. */
static int give_bytes(void *arg, struct bytes bytes)
{
    struct write *w = arg;
    int err = 0;

    if (!w->begun) {
        w->begun = true;
        w->info.bytes = bbolt_writer_size(w->writer);
        if (w->sink->begin != NULL)
            err = w->sink->begin(w->sink->arg, &w->info);
    }
    if (err == 0)
        err = w->sink->write(w->sink->arg, bytes);
    return from_callback(w, err);
}

static int write_in_two_passes(struct write *w, struct errmsg *msg)
{
    /* The image's bbolt transaction ID grows with the applied index. It is
     * even, so that bbolt's next commit does not overwrite the newest meta
     * page. */
    uint64_t txid = (w->info.index + 2) & ~UINT64_C(1);
    int err = put_buckets(w, msg);

    if (err < 0)
        return err;
    err = bbolt_writer_plan(w->writer, txid, give_bytes, w);
    if (err < 0)
        return fail_write(w, err, "write the snapshot's header", msg);
    /* The second pass uses the same read transaction, so it sees the same
     * records. */
    w->pace.at.records = 0;
    w->pace.next_records = 0;
    err = put_buckets(w, msg);
    if (err < 0)
        return err;
    err = bbolt_writer_finish(w->writer);
    if (err == 0)
        err = from_callback(w, pace_end(&w->pace));
    return err < 0 ? fail_write(w, err, "finish the snapshot", msg) : 0;
}

int snapshot_write(struct store_reader *reader,
                   const struct snapshot_sink *sink, struct errmsg *msg)
{
    struct write w = {
        .reader = reader,
        .sink = sink,
        .pace = {.progress = sink->progress, .arg = sink->arg},
    };
    int err;

    /* Progress counts each record twice, because the counting pass takes time
     * too. */
    for (int b = 0; b < STORE_BUCKETS; b++)
        w.pace.at.total += 2 * store_count(reader, (enum store_bucket)b);
    read_meta_of_store(&w);
    w.writer = bbolt_writer_open();
    err = write_in_two_passes(&w, msg);
    bbolt_writer_close(w.writer);
    return err;
}

/* Ships the next entries of the WAL as one segment. Runs on the log job's thread. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/filter.h"

#include <openssl/sha.h>

/* A segment takes no further entries once its entries have this size. */
#define SEGMENT_BYTES ((size_t)4 << 20)

static void close_wal_cursor(struct log_job *job)
{
    wal_cursor_close(job->cursor);
    job->cursor = NULL;
}

/* Sets the segment's last index and term. ERR_AGAIN: the WAL has no new entry yet. */
static int read_segment_entries(struct log_job *job,
                                struct backup_envelope *segment,
                                struct buf *entries, struct errmsg *msg)
{
    struct raft_entry entry;
    int err = 0;

    if (job->cursor != NULL &&
        wal_cursor_index(job->cursor) != job->shipped + 1)
        close_wal_cursor(job);
    if (job->cursor == NULL)
        job->cursor = wal_cursor_open(job->settings->wal_dir, job->shipped + 1);
    while (entries->len < SEGMENT_BYTES &&
           wal_cursor_index(job->cursor) <= job->commit.index &&
           (err = wal_cursor_next(job->cursor, job->commit, &entry, msg)) ==
               0) {
        backup_put_entry(entries, &entry);
        segment->object.last = entry.index;
        segment->term = entry.term;
    }
    if (err < 0 && err != ERR_AGAIN)
        close_wal_cursor(job);
    /* Ship the entries that were read before an error. The next step gets the
     * error again. */
    return entries->len > 0 ? 0 : err;
}

/* Appends the time marks that cover the object's entries to `out`. The object
 * gets the revision and time of the first mark at or after its end. */
static void take_object_marks(const struct log_job *job,
                              struct backup_object *object, struct buf *out)
{
    const struct backup_mark *marks = (const void *)job->marks.data;

    for (size_t i = 0; i < job->marks.len / sizeof(*marks); i++) {
        struct backup_mark mark = marks[i];

        if (mark.index < object->first)
            continue;
        /* The previous leader's clock may have been ahead. */
        if (mark.time_ms < job->time_ms)
            mark.time_ms = job->time_ms;
        backup_put_mark(out, mark);
        object->revision = mark.revision;
        object->time_ms = mark.time_ms;
        if (mark.index >= object->last)
            return;
    }
}

static int pack_entries(const struct log_job *job, const struct buf *entries,
                        struct buf *body, struct errmsg *msg)
{
    struct byte_sink *sink = byte_sink_to_buf(body);
    const char *recipients = job->settings->recipients;
    int err = recipients != NULL ? filter_encrypt(&sink, recipients, msg) : 0;

    if (err == 0)
        err = filter_compress(&sink, msg);
    if (err == 0)
        err = byte_sink_write(sink, entries->data, entries->len, msg);
    if (err == 0)
        err = byte_sink_finish(sink, msg);
    byte_sink_close(sink);
    return err;
}

/* Uploads a segment or a gap. Its name may exist already, with the same range,
 * revision and millisecond: from an attempt whose response was lost, a previous
 * leader with the same mark, or a clone. Such an object does not count as this
 * member's, so the next check treats it as another writer's. */
static int put_log_object(struct log_job *job, struct backup_envelope *envelope,
                          struct errmsg *msg)
{
    struct buf marks = {0};
    int err;

    take_object_marks(job, &envelope->object, &marks);
    if (envelope->object.kind == BACKUP_SEGMENT)
        envelope->marks = bytes_of(marks.data, marks.len);
    if (envelope->object.kind == BACKUP_SEGMENT &&
        envelope->object.last == job->commit.index)
        envelope->hash = job->hash;
    job->encoded.len = 0;
    err = backup_encode(envelope, &job->encoded, msg);
    if (err == 0)
        err =
            objstore_put(job->objstore, backup_name_of(&envelope->object).text,
                         bytes_of(job->encoded.data, job->encoded.len), msg);
    buf_close(&marks);
    if (err < 0 && err != ERR_EXISTS)
        return err;
    objstore_require_directory(job->objstore);
    metric_add(job->settings->bytes,
               (double)(envelope->marks.len + envelope->body.len));
    if (envelope->hash.revision != 0)
        job->hash = (struct backup_hash){0};
    if (err == 0 && envelope->object.last > job->audit.base.first)
        job->audit.bytes += job->encoded.len;
    if (err == 0)
        job->unchecked[job->unchecked_count++] = envelope->object;
    job->shipped = envelope->object.last;
    job->shipped_term = envelope->term;
    job->time_ms = envelope->object.time_ms;
    return 0;
}

/* Records a gap for all applied entries that are not shipped yet. The base that
 * follows covers them. */
static int record_gap(struct log_job *job, struct errmsg *msg)
{
    struct backup_envelope gap = {.object = {.kind = BACKUP_GAP,
                                             .history = job->history,
                                             .first = job->shipped + 1,
                                             .last = job->commit.index}};

    log_warn("cannot read the entries for the next backup segment",
             LOG_U64("first-index", gap.object.first),
             LOG_STR("error", msg->text));
    job->gap = true;
    job->must_audit = true;
    return put_log_object(job, &gap, msg);
}

static int ship_segment(struct log_job *job, struct errmsg *msg)
{
    struct backup_envelope segment = {
        .object = {.kind = BACKUP_SEGMENT,
                   .encrypted = job->settings->recipients != NULL,
                   .history = job->history,
                   .first = job->shipped + 1},
        .keys = job->settings->keys,
        .previous_term = job->shipped_term};
    int err;

    job->entries.len = 0;
    job->body.len = 0;
    err = read_segment_entries(job, &segment, &job->entries, msg);
    if (err == ERR_NOTFOUND || err == ERR_CORRUPT)
        return record_gap(job, msg);
    if (err < 0)
        return err == ERR_AGAIN ? 0 : err;
    SHA256(job->entries.data, job->entries.len, segment.sha256);
    segment.plain_size = job->entries.len;
    err = pack_entries(job, &job->entries, &job->body, msg);
    segment.body = bytes_of(job->body.data, job->body.len);
    if (err == 0)
        err = put_log_object(job, &segment, msg);
    if (err == 0) {
        job->result.log_bytes += segment.plain_size;
        job->result.has_backlog = job->shipped < job->commit.index;
    }
    return err;
}

void log_job_free_buffers(struct log_job *job)
{
    buf_close(&job->entries);
    buf_close(&job->body);
    buf_close(&job->encoded);
}

/* A step with `checks` lists the log before and after its upload. If two
 * writers both find no other segment before their uploads, at least one finds
 * the other's afterwards. */
static int check_and_ship(struct log_job *job, struct errmsg *msg)
{
    bool checks =
        job->step != PLANNER_LOG_SHIP || job->unchecked_count == UNCHECKED_MAX;
    int err = log_job_refuse_plaintext(job, msg);

    if (err == 0 && job->step == PLANNER_LOG_JOIN)
        err = log_job_join(job, msg);
    else if (err == 0 && checks)
        err = log_job_check(job, msg);
    /* A check cannot detect that a successor encrypts for other recipients once
     * the successor's segments are pruned. A leader that may be stale therefore
     * also audits, which reads the newest base's manifest. */
    if (err == 0 && (job->must_audit || log_job_is_stale(job)))
        err = log_job_audit(job, msg);
    if (err == 0)
        err = log_job_yield_to_other_keys(job, job->audit.has_other_keys, msg);
    if (err == 0 && job->shipped < job->commit.index)
        err = ship_segment(job, msg);
    if (err == 0 && checks && job->checked < job->shipped)
        err = log_job_check(job, msg);
    return err;
}

int log_job_run(struct log_job *job, struct errmsg *msg)
{
    int err = 0;

    /* job->result keeps `failed`, which start_log_job has set, so that the
     * planner starts no base in a history that a clone writes to. */
    if (job->confirmed_from != 0)
        return log_job_mark_conflict(job, msg);
    if (job->step == PLANNER_LOG_AUDIT)
        job->must_audit = true;
    else
        err = check_and_ship(job, msg);
    if (err == 0 && job->must_audit)
        err = log_job_audit(job, msg);
    job->result.shipped = job->shipped;
    job->result.failed = err < 0;
    /* A join counts only if the whole step has succeeded, because a backup
     * location that refuses writes may also have returned an incomplete
     * listing. */
    job->result.joined = job->step == PLANNER_LOG_JOIN && err == 0;
    return err;
}

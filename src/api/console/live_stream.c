/* Formats the lines of a change stream. A quiet watch reports every change;
 * a busy one reports a summary twice a second. */
#include "live_stream.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "heartbeat.h"

#include <stdlib.h>
#include <string.h>

#define LIVE_VALUE_BYTES_MAX 4096
/* A token bucket limits the changes that a watch reports individually. A watch
 * starts with CREDIT_MAX, and gains CREDIT_PER_TICK in each 100 ms tick while
 * it has less. */
#define CREDIT_MAX 50
#define CREDIT_PER_TICK 5
#define SUM_NS (500 * NS_PER_MS)
/* After a summary of at most this many changes, the watch reports changes
 * individually again. FEW changes per SUM_NS is about half the rate that the
 * token bucket allows. */
#define FEW (CREDIT_MAX / 4)
#define ALIVE_NS (5 * NS_PER_S)
#define IDENTIFY_NS NS_PER_S
/* The output size and the time after which a stream yields to the others. */
#define LINES_MAX ((size_t)64 * 1024)
#define WRITE_NS (5 * NS_PER_MS)
#define REVS_AT_ONCE 64
/* Later deletes of a revision are not checked for a lease, because a stream cannot yield within
 * a revision. They are reported. */
#define CHECKED_DELETES_MAX 1024

/* ---- lines --------------------------------------------------------------- */

static struct json_object *begin_line(const char *type)
{
    struct json_object *line = json_object_new_object();

    json_out_text(line, "type", type);
    return line;
}

static void end_line(struct live_stream *stream, struct json_object *line)
{
    json_out_json(&stream->lines, line);
    buf_append(&stream->lines, "\n", 1);
    json_object_put(line);
    stream->written_ns = clock_mono_ns();
}

static void write_rev(struct live_stream *stream, const char *type, int64_t rev)
{
    struct json_object *line = begin_line(type);

    json_out_int(line, "rev", rev);
    end_line(stream, line);
}

static void write_change(struct live_stream *stream, size_t watch,
                         const struct mvcc_change *change)
{
    struct json_object *line = begin_line(change->tombstone ? "delete" : "put");
    struct mvcc_fields fields;

    json_out_int(line, "watch", (int64_t)watch);
    json_out_bytes(line, "k", "k64", change->key);
    if (change->rev.sub > 0)
        json_out_int(line, "sub", change->rev.sub);
    if (change->tombstone || mvcc_decode(change->record, &fields) < 0) {
        json_out_int(line, "mod", change->rev.main);
    } else {
        struct mvcc_kv kv = {.mod_rev = fields.mod_rev,
                             .create_rev = fields.create_rev,
                             .version = fields.version,
                             .record = change->record};

        json_out_version(line, &kv);
        if (stream->values > 0)
            json_out_piece(line, fields.value, stream->values);
    }
    end_line(stream, line);
}

static void write_sum(struct live_stream *stream, size_t i, uint64_t now_ns)
{
    struct live_watch *watch = &stream->watches[i];
    int64_t n = watch->sum->puts + watch->sum->deletes;
    struct json_object *line;

    if (n > 0) {
        line = begin_line("sum");
        json_out_int(line, "watch", (int64_t)i);
        sum_json_out(watch->sum, line);
        end_line(stream, line);
    }
    watch->logged_at_ns = now_ns;
    if (n > FEW)
        return;
    free(watch->sum);
    watch->sum = NULL;
    watch->credit = FEW;
}

void live_stream_end(struct live_stream *stream, int err)
{
    struct json_object *line = begin_line("end");

    json_out_int(line, "code", err_grpc_status(err));
    json_out_text(line, "message", err_text(err));
    end_line(stream, line);
    stream->over = true;
}

/* ---- changes ------------------------------------------------------------- */

static bool is_watched(const struct live_watch *watch,
                       const struct mvcc_change *change)
{
    if (change->rev.main == watch->from && change->rev.sub < watch->from_sub)
        return false;
    return change->rev.main >= watch->from &&
           span_has(watch->span, change->key);
}

/* A long key, or any change once the output has reached LINES_MAX, goes into
 * the summary. This bounds the output: 16 watches may match one key, which may
 * be as long as a request. */
static bool is_sent_singly(const struct live_stream *stream,
                           const struct live_watch *watch, struct bytes key)
{
    return watch->sum == NULL && watch->credit > 0 && key.len <= SUM_KEY_MAX &&
           stream->lines.len < LINES_MAX;
}

static void report_change(struct live_stream *stream,
                          const struct mvcc_change *change)
{
    for (size_t i = 0; i < stream->n; i++) {
        struct live_watch *watch = &stream->watches[i];

        if (!is_watched(watch, change))
            continue;
        if (is_sent_singly(stream, watch, change->key)) {
            watch->credit--;
            write_change(stream, i, change);
            continue;
        }
        if (watch->sum == NULL)
            watch->sum = mem_zalloc(sizeof(*watch->sum));
        sum_add(watch->sum, change->key, change->rev.main, change->tombstone);
    }
}

struct live_scan {
    struct live_stream *stream;
    struct mvcc_reader *reader;
    /* The delete at which the scan has stopped, so that the reader can look up its lease. */
    struct mvcc_rev rev;
    struct buf key;
};

static bool is_wanted_change(const struct live_stream *stream,
                             const struct mvcc_change *change)
{
    for (size_t i = 0; i < stream->n; i++)
        if (is_watched(&stream->watches[i], change))
            return spans_have(&stream->caller.readable, change->key);
    return false;
}

static bool is_heartbeat_put(const struct live_scan *scan,
                             const struct mvcc_change *change)
{
    struct mvcc_fields fields;

    if (change->tombstone || mvcc_decode(change->record, &fields) < 0)
        return false;
    return fields.lease != 0 ||
           heartbeat_put_repeats(
               scan->reader, scan->stream->times,
               &(struct mvcc_kv){.key = change->key,
                                 .create_rev = fields.create_rev,
                                 .mod_rev = fields.mod_rev,
                                 .version = fields.version});
}

static int inspect_change(void *arg, const struct mvcc_change *change)
{
    struct live_scan *scan = arg;
    bool hides = scan->stream->times != NULL;

    if (!is_wanted_change(scan->stream, change) ||
        (hides && is_heartbeat_put(scan, change)))
        return 0;
    if (hides && change->tombstone && change->rev.sub < CHECKED_DELETES_MAX) {
        scan->rev = change->rev;
        scan->key.len = 0;
        buf_append(&scan->key, change->key.data, change->key.len);
        return MVCC_ENOUGH;
    }
    report_change(scan->stream, change);
    return 0;
}

static void inspect_delete(const struct live_scan *scan)
{
    struct mvcc_change change = {.rev = scan->rev,
                                 .tombstone = true,
                                 .key =
                                     bytes_of(scan->key.data, scan->key.len)};

    if (!heartbeat_is_release(scan->reader, change.key, change.rev.main) &&
        !heartbeat_delete_repeats(scan->reader, scan->stream->times, change.key,
                                  change.rev.main))
        report_change(scan->stream, &change);
}

/* Scans a few whole revisions, and advances stream->next. */
static int scan_revisions(struct live_stream *stream,
                          struct mvcc_reader *reader, int64_t last_rev)
{
    struct live_scan scan = {.stream = stream, .reader = reader};
    struct mvcc_past past = {
        .from = stream->next, .to = last_rev, .max_revs = REVS_AT_ONCE};
    int err;

    while ((err = mvcc_changes(reader, &past, inspect_change, &scan,
                               &stream->next)) == MVCC_ENOUGH) {
        inspect_delete(&scan);
        past.from = past.to = scan.rev.main;
        past.from_sub = scan.rev.sub + 1;
    }
    buf_close(&scan.key);
    return err;
}

/* Compacted changes cannot be reported. A "compacted" line makes the page
 * reload the keys. */
static void skip_compacted(struct live_stream *stream)
{
    int64_t compacted = mvcc_compacted(stream->mvcc);

    for (size_t i = 0; i < stream->n; i++) {
        struct json_object *line;

        if (stream->watches[i].from > compacted)
            continue;
        line = begin_line("compacted");
        json_out_int(line, "watch", (int64_t)i);
        json_out_int(line, "rev", compacted);
        end_line(stream, line);
    }
    stream->next = compacted + 1;
}

static void write_changes(struct live_stream *stream,
                          struct mvcc_reader *reader, int64_t last_rev,
                          uint64_t now_ns)
{
    int err = 0;

    while (err == 0 && stream->next <= last_rev &&
           stream->lines.len < LINES_MAX && clock_mono_ns() - now_ns < WRITE_NS)
        err = scan_revisions(stream, reader, last_rev);
    if (err == ERR_COMPACTED)
        skip_compacted(stream);
    else if (err < 0)
        live_stream_end(stream, err);
}

/* Refreshes the caller's permissions. If the auth revision has changed, it
 * sends a "rights" line, because the page may show keys that the user may no
 * longer read. */
static int identify_caller(struct live_stream *stream, uint64_t now_ns)
{
    uint64_t auth_rev = auth_revision(stream->caller.auth);
    bool changed = stream->identified_ns != 0 && auth_rev != stream->auth_rev;

    stream->auth_rev = auth_rev;
    stream->identified_ns = now_ns;
    if (changed)
        end_line(stream, begin_line("rights"));
    return caller_identify(&stream->caller);
}

/* An "alive" line must not overtake a summary, because the client resumes after its revision. */
static bool has_unsent_sum(const struct live_stream *stream)
{
    for (size_t i = 0; i < stream->n; i++)
        if (stream->watches[i].sum != NULL && stream->watches[i].sum->from != 0)
            return true;
    return false;
}

void live_stream_write(struct live_stream *stream, struct mvcc_reader *reader)
{
    uint64_t now_ns = clock_mono_ns();
    /* The revision is read first, so the permissions are at least as new as the changes. */
    int64_t last_rev = mvcc_revision(stream->mvcc);
    uint64_t withdrawals = atomic_load(auth_withdrawals(stream->caller.auth));
    int err = 0;

    if (now_ns - stream->identified_ns >= IDENTIFY_NS ||
        withdrawals != stream->withdrawals)
        err = identify_caller(stream, now_ns);
    stream->withdrawals = withdrawals;
    if (err < 0) {
        live_stream_end(stream, err);
        return;
    }
    if (stream->written_ns == 0)
        write_rev(stream, "open", stream->next - 1);
    for (size_t i = 0; i < stream->n; i++)
        if (stream->watches[i].credit < CREDIT_MAX)
            stream->watches[i].credit += CREDIT_PER_TICK;
    write_changes(stream, reader, last_rev, now_ns);
    for (size_t i = 0; i < stream->n; i++)
        if (stream->watches[i].sum != NULL &&
            now_ns - stream->watches[i].logged_at_ns >= SUM_NS)
            write_sum(stream, i, now_ns);
    if (!stream->over && now_ns - stream->written_ns >= ALIVE_NS &&
        now_ns > stream->written_ns && !has_unsent_sum(stream))
        write_rev(stream, "alive", stream->next - 1);
}

/* ---- the request --------------------------------------------------------- */

/* Copies the span, because the job is freed when the stream's response
 * begins. */
static struct span keep_span(struct arena *arena, struct span span)
{
    span.begin.data = arena_dup(arena, span.begin.data, span.begin.len);
    span.end.data = arena_dup(arena, span.end.data, span.end.len);
    return span;
}

static void ask_watch(struct job *job, struct live_stream *stream)
{
    static const struct ask_limits from = {.max = INT64_MAX - 1};
    struct live_watch *watch = &stream->watches[stream->n++];
    struct bytes key = ask_bytes(job, "key");
    struct bytes prefix = ask_bytes(job, "prefix");

    watch->span = keep_span(&stream->arena,
                            key.len > 0 ? span_of_key(&job->arena, key)
                                        : span_of_prefix(&job->arena, prefix));
    watch->credit = CREDIT_MAX;
    watch->from = ask_number(job, "from", from);
    if (watch->from == 0)
        watch->from = mvcc_revision(stream->mvcc) + 1;
    else
        watch->from_sub = ask_number(job, "from_sub", from);
    if (stream->n == 1 || watch->from < stream->next)
        stream->next = watch->from;
}

static void ask_watches(struct job *job, struct live_stream *stream)
{
    struct json_object *list =
        json_member(job->request, "watches", json_type_array);
    size_t n = list != NULL ? json_object_array_length(list) : 0;

    if (n == 0 || n > WATCHES_MAX) {
        ask_refuse(job, "watches", "an array of 1 to 16 objects");
        return;
    }
    for (size_t i = 0; i < n; i++) {
        job->asked = json_object_array_get_idx(list, i);
        if (json_object_is_type(job->asked, json_type_object))
            ask_watch(job, stream);
        else
            ask_refuse(job, "watches", "an array of objects");
    }
    job->asked = job->request;
}

int live_run(struct job *job)
{
    static const struct ask_limits values = {0, LIVE_VALUE_BYTES_MAX, 0};
    struct live_stream *stream = mem_zalloc(sizeof(*stream));

    job->state = stream;
    stream->mvcc = job->console->mvcc;
    stream->caller.auth = job->console->auth;
    if (job->caller.token.data != NULL)
        stream->caller.token =
            bytes_of(arena_dup(&stream->arena, job->caller.token.data,
                               job->caller.token.len),
                     job->caller.token.len);
    stream->owner =
        bytes_of(arena_dup(&stream->arena, job->owner.data, job->owner.len),
                 job->owner.len);
    stream->values = (size_t)ask_number(job, "values", values);
    if (ask_bool(job, "hide_heartbeats"))
        stream->times = job->console->times;
    ask_watches(job, stream);
    return job->err;
}

void live_stream_free(struct live_stream *stream)
{
    for (size_t i = 0; i < stream->n; i++)
        if (stream->watches[i].sum != NULL) {
            sum_clear(stream->watches[i].sum);
            free(stream->watches[i].sum);
        }
    caller_close(&stream->caller);
    buf_close(&stream->lines);
    arena_close(&stream->arena);
    free(stream);
}

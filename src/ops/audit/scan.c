/* Reads the files of the audit log from the newest line to the oldest, for a search. The kinds
 * take turns, so a search that runs out of time has the newest lines of each. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"
#include "chorad/logrotate.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Longer than any line that the log writes. */
#define SCAN_CHUNK_BYTES ((size_t)512 << 10)
/* The start of a chunk, whose first whole line shows whether the rest is needed. */
#define SCAN_PROBE_BYTES ((size_t)4 << 10)
/* More than any kind has. */
#define SCAN_FILES_MAX 8

/* The files of one kind, newest first. Rotation does not affect them once they are open. */
struct scanned_files {
    int fds[SCAN_FILES_MAX];
    uint64_t unread[SCAN_FILES_MAX]; /* the bytes at the start of each */
    size_t n;
    size_t at; /* the file that is being read, or `n` at the end */
};

struct file_scanner {
    const struct audit_scan *scan;
    struct audit_matcher matcher;
    struct scanned_files files[AUDIT_KINDS];
    uint8_t *chunk;
    struct errmsg msg; /* of the last failure */
};

static int add_scanned_file(struct scanned_files *files, const char *path,
                            struct errmsg *msg)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat st;

    if (fd < 0)
        return errno == ENOENT ? 0 : err_errno(msg, errno, "%s", path);
    files->fds[files->n] = fd;
    files->unread[files->n++] = fstat(fd, &st) == 0 ? (uint64_t)st.st_size : 0;
    return 0;
}

static void open_scanned_kind(struct file_scanner *s, Chorad__AuditKind kind)
{
    const struct audit_file *file = &s->scan->files->of[kind];
    struct scanned_files *files = &s->files[kind];
    struct log_backup *backups;
    size_t n;
    int err = log_backups_list(file->path, false, &backups, &n);

    if (file->gap.since_ms != 0) {
        const Chorad__AuditRecord gap =
            audit_files_gap_record(s->scan->files, kind);

        audit_matcher_add_gap(&s->matcher, &gap);
    }
    if (err < 0)
        (void)err_set(&s->msg, err, "%s: %s", file->path, err_text(err));
    else
        err = add_scanned_file(files, file->path, &s->msg);
    for (size_t i = 0; i < n && files->n < SCAN_FILES_MAX && err == 0; i++)
        if (!backups[i].compressed)
            err = add_scanned_file(files, backups[i].path, &s->msg);
    log_backups_free(backups, n);
}

/* Passes over the chunk before `*end`, if its first whole line allows that. */
static bool skip_scanned_chunk(struct file_scanner *s, Chorad__AuditKind kind,
                               int fd, uint64_t *end)
{
    struct bytes probe = bytes_of(s->chunk, SCAN_PROBE_BYTES);
    struct bytes line;

    if (*end <= SCAN_CHUNK_BYTES || !audit_period_may_skip(&s->matcher, kind) ||
        file_read_at(fd, *end - SCAN_CHUNK_BYTES, s->chunk, probe.len, NULL) <
            0)
        return false;
    (void)audit_take_first_line(&probe);
    line = audit_take_first_line(&probe);
    if (probe.len == 0 || !audit_period_skips(&s->matcher, kind, line))
        return false;
    *end -= SCAN_CHUNK_BYTES - (size_t)(probe.data - s->chunk);
    return true;
}

/* Passes the whole lines of the chunk before `*end` to the matcher. Returns false if the kind's
 * search is over. */
static bool read_scanned_chunk(struct file_scanner *s, Chorad__AuditKind kind,
                               int fd, uint64_t *end)
{
    size_t len = *end < SCAN_CHUNK_BYTES ? (size_t)*end : SCAN_CHUNK_BYTES;
    struct bytes lines = bytes_of(s->chunk, len);

    if (file_read_at(fd, *end - len, s->chunk, len, &s->msg) < 0)
        return false;
    if (len < *end)
        (void)audit_take_first_line(&lines);
    /* A line that fills the chunk is passed in parts, which count as damaged. */
    if (lines.len == 0)
        lines = bytes_of(s->chunk, len);
    *end -= lines.len;
    return audit_period_take(&s->matcher, kind, lines);
}

static void scan_next_chunk(struct file_scanner *s, Chorad__AuditKind kind)
{
    struct scanned_files *files = &s->files[kind];
    uint64_t *end = &files->unread[files->at];
    int fd = files->fds[files->at];

    if (*end > 0 && !skip_scanned_chunk(s, kind, fd, end) &&
        !read_scanned_chunk(s, kind, fd, end))
        files->at = files->n;
    else if (*end == 0)
        files->at++;
}

static bool has_unread_chunk(const struct file_scanner *s,
                             Chorad__AuditKind kind)
{
    return s->files[kind].at < s->files[kind].n;
}

/* Returns false if the search has ended early. It reads one chunk of each kind in any case. */
static bool scan_all_kinds(struct file_scanner *s)
{
    /* The steps of the clock move the start of the period for the other kinds. */
    while (s->scan->query->since > 0 && has_unread_chunk(s, AUDIT_ADMIN) &&
           clock_mono_ns() <= s->scan->deadline_ns &&
           s->scan->between(s->scan->arg))
        scan_next_chunk(s, AUDIT_ADMIN);
    for (bool is_first = true, has_more = true; has_more; is_first = false) {
        has_more = false;
        for (Chorad__AuditKind kind = 0; kind < AUDIT_KINDS; kind++) {
            if (!has_unread_chunk(s, kind))
                continue;
            if (!s->scan->between(s->scan->arg) ||
                (!is_first && clock_mono_ns() > s->scan->deadline_ns))
                return false;
            scan_next_chunk(s, kind);
            has_more = true;
        }
    }
    return true;
}

static void note_unread_lines(struct file_scanner *s, struct buf *error)
{
    Chorad__AuditMember *result = &s->matcher.result;

    for (Chorad__AuditKind kind = 0; kind < AUDIT_KINDS; kind++) {
        const Chorad__AuditCoverage *coverage = result->coverage[kind];

        if (!has_unread_chunk(s, kind))
            continue;
        if (coverage->begins > result->unread_time)
            result->unread_time = coverage->begins;
        if (coverage->begins_revision > result->unread_revision)
            result->unread_revision = coverage->begins_revision;
    }
    buf_printf(error, "its search ran out of time before the oldest records");
}

void audit_scan_run(const struct audit_scan *scan, struct buf *out)
{
    struct file_scanner s = {.scan = scan,
                             .chunk = mem_alloc(SCAN_CHUNK_BYTES)};
    struct buf error = {0};
    bool is_finished;

    audit_matcher_init(&s.matcher, scan->query, scan->timeline,
                       scan->files->directory, clock_wall_ns() / NS_PER_MS);
    for (Chorad__AuditKind kind = 0; kind < AUDIT_KINDS; kind++)
        open_scanned_kind(&s, kind);
    is_finished = scan_all_kinds(&s);
    if (s.msg.text[0] != '\0') {
        buf_printf(&error, "its audit log cannot be read: ");
        quote_escape(&error, bytes_of_string(s.msg.text));
    } else if (!is_finished) {
        note_unread_lines(&s, &error);
    }
    buf_append(&error, "", 1);
    s.matcher.result.error = (char *)error.data;
    codec_pack(out, &s.matcher.result.base);
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++)
        for (size_t i = 0; i < s.files[kind].n; i++)
            (void)close(s.files[kind].fds[i]);
    audit_matcher_close(&s.matcher);
    buf_close(&error);
    free(s.chunk);
}

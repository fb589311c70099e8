/* Reads the files of the audit log from the newest line to the oldest, for a search. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/quote.h"
#include "chorad/codec.h"
#include "chorad/logrotate.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Longer than any line that the log writes. */
#define SCAN_CHUNK_BYTES ((size_t)512 << 10)
#define SCAN_FILES_MAX (AUDIT_BACKUPS + 1)

struct file_scanner {
    const struct audit_scan *scan;
    struct audit_matcher matcher;
    Chorad__AuditKind kind;
    uint8_t *chunk;
    struct errmsg msg;
};

/* The files of one kind, newest first. Rotation does not affect them once they are open. */
struct scanned_files {
    int fds[SCAN_FILES_MAX];
    uint64_t sizes[SCAN_FILES_MAX];
    size_t n;
};

static int add_scanned_file(struct scanned_files *files, const char *path,
                            struct errmsg *msg)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat st;

    if (fd < 0)
        return errno == ENOENT ? 0 : err_errno(msg, errno, "%s", path);
    files->fds[files->n] = fd;
    files->sizes[files->n++] = fstat(fd, &st) == 0 ? (uint64_t)st.st_size : 0;
    return 0;
}

static int open_scanned_files(struct scanned_files *files, const char *path,
                              struct errmsg *msg)
{
    struct log_backup *backups;
    size_t n;
    int err = log_backups_list(path, false, &backups, &n);

    if (err < 0)
        return err_set(msg, err, "%s: %s", path, err_text(err));
    err = add_scanned_file(files, path, msg);
    for (size_t i = 0; i < n && files->n < SCAN_FILES_MAX && err == 0; i++)
        if (!backups[i].compressed)
            err = add_scanned_file(files, backups[i].path, msg);
    log_backups_free(backups, n);
    return err;
}

static void note_oldest_line(struct file_scanner *s, struct bytes line)
{
    const Chorad__AuditRecord *record = audit_parse(line, &s->matcher.scratch);

    if (record != NULL)
        s->matcher.coverage[s->kind].begins = record->time;
}

/* Passes the chunk's whole lines to the matcher. Returns the bytes before them, which the
 * next chunk includes, or ERR_TOOBIG at the limit. */
static int scan_chunk_lines(struct file_scanner *s, size_t len, bool is_first)
{
    const size_t whole = len;

    while (len > 0) {
        size_t end = len - (s->chunk[len - 1] == '\n');
        const uint8_t *newline = memrchr(s->chunk, '\n', end);
        size_t begin = newline != NULL ? (size_t)(newline + 1 - s->chunk) : 0;
        struct bytes line = bytes_of(s->chunk + begin, end - begin);

        /* A line that fills the chunk is passed in parts, which count as damaged. */
        if (newline == NULL && !is_first && len < whole)
            break;
        if (line.len > 0 && !audit_matcher_take(&s->matcher, s->kind, line))
            return ERR_TOOBIG;
        if (newline == NULL && is_first)
            note_oldest_line(s, line);
        len = begin;
    }
    return (int)len;
}

static int scan_audit_file(struct file_scanner *s, int fd, uint64_t end)
{
    while (end > 0) {
        size_t len = end < SCAN_CHUNK_BYTES ? (size_t)end : SCAN_CHUNK_BYTES;
        int left = file_read_at(fd, end - len, s->chunk, len, &s->msg);

        if (left == 0)
            left = scan_chunk_lines(s, len, end == len);
        if (left < 0)
            return left;
        end -= len - (size_t)left;
        if (!s->scan->between(s->scan->arg))
            return ERR_CANCELED;
    }
    return 0;
}

static int scan_audit_kind(struct file_scanner *s)
{
    const struct audit_file *file = &s->scan->files->of[s->kind];
    struct scanned_files files = {0};
    int err = open_scanned_files(&files, file->path, &s->msg);

    if (file->gap.since_ms != 0) {
        const Chorad__AuditRecord gap =
            audit_files_gap_record(s->scan->files, s->kind);

        audit_matcher_add_gap(&s->matcher, &gap);
    }
    for (size_t i = 0; i < files.n; i++) {
        if (err == 0)
            err = scan_audit_file(s, files.fds[i], files.sizes[i]);
        (void)close(files.fds[i]);
    }
    if (err < 0)
        s->matcher.coverage[s->kind].begins = 0;
    return err == ERR_TOOBIG ? 0 : err;
}

void audit_scan_run(const struct audit_scan *scan, struct buf *out)
{
    struct file_scanner s = {.scan = scan,
                             .chunk = mem_alloc(SCAN_CHUNK_BYTES)};
    struct buf error = {0};

    audit_matcher_init(&s.matcher, scan->query, scan->timeline,
                       scan->files->directory);
    for (s.kind = 0; s.kind < AUDIT_KINDS; s.kind++) {
        int err = scan_audit_kind(&s);

        if (err == ERR_CANCELED)
            break;
        if (err < 0 && error.len == 0) {
            buf_printf(&error, "its audit log cannot be read: ");
            quote_escape(&error, bytes_of_string(s.msg.text));
            buf_append(&error, "", 1);
            s.matcher.result.error = (char *)error.data;
        }
    }
    codec_pack(out, &s.matcher.result.base);
    audit_matcher_close(&s.matcher);
    buf_close(&error);
    free(s.chunk);
}

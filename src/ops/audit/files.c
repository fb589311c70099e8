/* Appends lines to the files of the audit log, and records each start, stop and gap there. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Enough for the line "stop". */
#define FILE_TAIL_BYTES 256
/* A smaller step of the clock gets no line. */
#define CLOCK_STEP_MS 2000
/* The kernel writes a line to the disk within this time. */
#define WRITEBACK_MS 60000

/* The files add up to 128 parts, which are 1 MiB each by default. The copies have another
 * extension, so that a collector of *.log gets each line once. */
static const struct {
    const char *name;
    const char *extension;
    unsigned files;
    uint64_t parts; /* of one file */
} audit_kinds[AUDIT_KINDS] = {
    [AUDIT_PUTS] = {"puts", "log", 2, 16},
    [AUDIT_DELETES] = {"deletes", "log", 3, 8},
    [AUDIT_ADMIN] = {"admin", "log", 4, 4},
    [AUDIT_REFUSALS] = {"refusals", "log", 4, 4},
    [AUDIT_RARE_PUTS] = {"rare_puts", "jsonl", 7, 4},
    [AUDIT_RARE_DELETES] = {"rare_deletes", "jsonl", 6, 2},
};

void audit_files_init(struct audit_files *files,
                      const struct audit_config *config)
{
    files->dir = mem_strdup(config->dir);
    files->data_dir = mem_strdup(config->data_dir);
    files->wal_dir = mem_strdup(config->wal_dir);
    files->member_id = config->member_id;
    files->directory = config->directory;
    files->timeline = config->timeline;
    files->revision = config->revision;
    files->clock_offset_ms = (int64_t)(clock_wall_ns() / NS_PER_MS) -
                             (int64_t)(clock_mono_ns() / NS_PER_MS);
    files->has_removed_members = config->has_removed_members;
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++) {
        const struct metric_label label = {"kind", audit_kinds[kind].name};
        struct audit_file *file = &files->of[kind];

        file->path = mem_printf("%s/%s.%s", config->dir, label.value,
                                audit_kinds[kind].extension);
        file->max_bytes = config->max_bytes / 128 * audit_kinds[kind].parts;
        file->max_backups = audit_kinds[kind].files - 1;
        file->dropped = metric_counter(
            "chorad_audit_dropped_lines_total",
            "Lines that could not be written to the audit log.", &label, 1);
    }
}

void audit_files_close(struct audit_files *files)
{
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++)
        free(files->of[kind].path);
    free(files->dir);
    free(files->data_dir);
    free(files->wal_dir);
}

static int write_audit_record(struct audit_files *files,
                              struct audit_file *file,
                              const Chorad__AuditRecord *record,
                              struct errmsg *msg)
{
    struct buf line = {0};
    int err;

    audit_format(&line, record);
    buf_append(&line, "\n", 1);
    err = audit_disk_write(files, file, bytes_of(line.data, line.len), msg);
    buf_close(&line);
    return err;
}

static Chorad__AuditRecord event_record(const struct audit_files *files,
                                        const char *event)
{
    Chorad__AuditRecord record = CHORAD__AUDIT_RECORD__INIT;

    record.time = clock_wall_ns() / NS_PER_MS;
    record.member = files->member_id;
    record.timeline = files->timeline;
    record.directory = files->directory;
    record.after_revision = files->revision;
    record.event = audit_text(event);
    return record;
}

Chorad__AuditRecord audit_files_gap_record(const struct audit_files *files,
                                           Chorad__AuditKind kind)
{
    const struct audit_gap *gap = &files->of[kind].gap;
    Chorad__AuditRecord record = event_record(files, "gap");

    record.kind = kind;
    record.count = gap->lines;
    record.since = gap->since_ms;
    record.error = audit_text(gap->cause.text);
    return record;
}

void audit_files_add_gap(struct audit_files *files, Chorad__AuditKind kind,
                         const struct audit_gap *gap)
{
    struct audit_gap *own = &files->of[kind].gap;

    if (own->since_ms == 0)
        own->since_ms = gap->since_ms;
    if (own->lines == 0)
        own->cause = gap->cause;
    own->lines += gap->lines;
    /* The cause may have a path with any bytes. */
    if (!quote_is_printable(bytes_of_string(own->cause.text)))
        (void)err_set(&own->cause, 0, "the file cannot be written");
}

static void lose_audit_lines(struct audit_files *files, Chorad__AuditKind kind,
                             struct bytes lines, const struct errmsg *cause)
{
    struct audit_gap gap = {0, clock_wall_ns() / NS_PER_MS, *cause};
    uint64_t others;

    for (size_t i = 0; i < lines.len; i++)
        gap.lines += lines.data[i] == '\n';
    metric_add(files->of[kind].dropped, (double)gap.lines);
    if (files->of[kind].gap.lines == 0 &&
        log_rate_allows(&files->warnings, clock_mono_ns(), &others))
        log_warn("the audit log is losing lines; free disk space, or check "
                 "--audit-log",
                 LOG_STR("path", files->of[kind].path),
                 LOG_STR("error", cause->text));
    audit_files_add_gap(files, kind, &gap);
}

/* Returns the first lines, which fill at most a quarter of a file, or else the first line. */
static struct bytes first_audit_lines(const struct audit_file *file,
                                      struct bytes lines)
{
    const uint8_t *end;

    if (lines.len <= file->max_bytes / 4)
        return lines;
    end = memrchr(lines.data, '\n', file->max_bytes / 4);
    if (end == NULL)
        end = memchr(lines.data, '\n', lines.len);
    return bytes_of(lines.data, (size_t)(end + 1 - lines.data));
}

static void check_for_removal(struct audit_files *files, Chorad__AuditKind kind)
{
    struct audit_file *file = &files->of[kind];
    struct stat st;

    if (file->bytes == 0 ||
        (stat(file->path, &st) == 0 && (uint64_t)st.st_size >= file->bytes))
        return;
    file->bytes = 0;
    audit_files_add_gap(
        files, kind,
        &(struct audit_gap){0,
                            file->begun_ms,
                            {"another program has moved, deleted or truncated "
                             "a file of the log"}});
}

void audit_files_append(struct audit_files *files, Chorad__AuditKind kind,
                        struct bytes lines)
{
    struct audit_file *file = &files->of[kind];
    struct errmsg msg = {""};
    int err = 0;

    check_for_removal(files, kind);
    if (file->gap.since_ms != 0) {
        const Chorad__AuditRecord gap = audit_files_gap_record(files, kind);

        err = write_audit_record(files, file, &gap, &msg);
        if (err == 0)
            file->gap = (struct audit_gap){0};
    }
    if (lines.len == 0)
        audit_disk_check(files, file);
    while (err == 0 && lines.len > 0) {
        struct bytes first = first_audit_lines(file, lines);

        err = audit_disk_write(files, file, first, &msg);
        if (err == 0)
            lines = bytes_of(lines.data + first.len, lines.len - first.len);
    }
    if (lines.len > 0)
        lose_audit_lines(files, kind, lines, &msg);
}

/* ---- events ---- */

static void append_audit_event(struct audit_files *files,
                               Chorad__AuditKind kind,
                               Chorad__AuditRecord record)
{
    struct buf line = {0};

    audit_format(&line, &record);
    buf_append(&line, "\n", 1);
    audit_files_append(files, kind, bytes_of(line.data, line.len));
    buf_close(&line);
}

void audit_files_check_clock(struct audit_files *files)
{
    Chorad__AuditRecord step = event_record(files, AUDIT_CLOCK_EVENT);
    int64_t offset_ms =
        (int64_t)step.time - (int64_t)(clock_mono_ns() / NS_PER_MS);
    int64_t step_ms = offset_ms - files->clock_offset_ms;

    files->clock_offset_ms = offset_ms;
    step.since = step.time - (uint64_t)step_ms;
    if (step_ms > CLOCK_STEP_MS)
        append_audit_event(files, AUDIT_ADMIN, step);
}

/* ---- startup and shutdown ---- */

/* The queued lines are lost if the process is killed, and the unsynced ones if the host
 * fails. A member that has run without the log has a higher revision than at its last stop. */
static void check_last_line(struct audit_files *files, Chorad__AuditKind kind,
                            struct bytes line, uint64_t written_ms)
{
    struct arena arena = {0};
    const Chorad__AuditRecord *last = audit_parse(line, &arena);

    if (last == NULL || strcmp(last->event, "stop") != 0)
        audit_files_add_gap(
            files, kind,
            &(struct audit_gap){
                0, written_ms, {"the member did not stop cleanly"}});
    else if (last->after_revision < files->revision &&
             (last->timeline == 0 || last->timeline == files->timeline))
        audit_files_add_gap(
            files, kind,
            &(struct audit_gap){
                0,
                last->time,
                {"the member's data changed while it kept no audit log"}});
    arena_close(&arena);
}

/* Returns a time up to which the last run's lines have reached the disk, even those of a file
 * that was quiet long before. */
static uint64_t last_run_written_ms(const struct audit_files *files)
{
    uint64_t newest_ms = 0;
    struct stat st;

    for (size_t kind = 0; kind < AUDIT_KINDS; kind++)
        if (stat(files->of[kind].path, &st) == 0 &&
            (uint64_t)st.st_mtim.tv_sec * 1000 > newest_ms)
            newest_ms = (uint64_t)st.st_mtim.tv_sec * 1000;
    return newest_ms > WRITEBACK_MS ? newest_ms - WRITEBACK_MS : 0;
}

static void check_previous_run(struct audit_files *files,
                               Chorad__AuditKind kind, uint64_t written_ms)
{
    int fd = audit_disk_open(files, &files->of[kind], NULL);
    char tail[FILE_TAIL_BYTES];
    struct stat st;
    size_t len = 0;

    if (fd < 0)
        return;
    if (fstat(fd, &st) == 0)
        len = (size_t)st.st_size < sizeof(tail) ? (size_t)st.st_size
                                                : sizeof(tail);
    if (len > 0 &&
        file_read_at(fd, (uint64_t)st.st_size - len, tail, len, NULL) == 0) {
        const char *last = memrchr(tail, '\n', len - 1);

        last = last != NULL ? last + 1 : tail;
        if (written_ms < (uint64_t)st.st_mtim.tv_sec * 1000)
            written_ms = (uint64_t)st.st_mtim.tv_sec * 1000;
        check_last_line(files, kind,
                        bytes_of(last, len - (size_t)(last - tail)),
                        written_ms);
        if (tail[len - 1] != '\n')
            (void)file_write_all(fd, "\n", 1, NULL);
    }
    (void)close(fd);
}

/* The rare changes never yield to other lines, so they would fill a disk that is too small. */
static void fit_files_to_disk(struct audit_files *files)
{
    uint64_t usable;
    uint64_t total = 0;
    struct statvfs disk;

    if (statvfs(files->dir, &disk) != 0)
        return;
    usable = (uint64_t)disk.f_blocks * disk.f_frsize / 10 * 9;
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++)
        total += files->of[kind].max_bytes * audit_kinds[kind].files;
    if (usable == 0 || usable >= total)
        return;
    log_warn("the audit log's disk is too small for --audit-log-size, so the "
             "log keeps fewer lines; lower that size, or use a larger disk",
             LOG_STR("path", files->dir));
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++)
        files->of[kind].max_bytes = usable / 128 * audit_kinds[kind].parts;
}

void audit_files_start(struct audit_files *files)
{
    /* A log without these files is new or from 0.4.0, and has no line about earlier removals. */
    bool lacks_removals = files->has_removed_members &&
                          access(files->of[AUDIT_RARE_DELETES].path, F_OK) != 0;
    uint64_t written_ms = last_run_written_ms(files);

    /* After a failure, the first line reports the error. */
    (void)file_make_dirs(files->dir, NULL);
    fit_files_to_disk(files);
    for (Chorad__AuditKind kind = 0; kind < AUDIT_KINDS; kind++) {
        check_previous_run(files, kind, written_ms);
        append_audit_event(files, kind, event_record(files, "start"));
    }
    if (lacks_removals)
        append_audit_event(files, AUDIT_ADMIN,
                           event_record(files, AUDIT_REMOVAL_EVENT));
}

void audit_files_stop(struct audit_files *files)
{
    for (Chorad__AuditKind kind = 0; kind < AUDIT_KINDS; kind++)
        append_audit_event(files, kind, event_record(files, "stop"));
}

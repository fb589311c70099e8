/* Declares what the files of the audit log share. */
#ifndef CHORAD_AUDIT_INTERNAL_H
#define CHORAD_AUDIT_INTERNAL_H

#include "chorad/audit.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/metrics.h"

#include <stdatomic.h>

/* ---- keys.c ---- */

/* Returns whether the key or range overlaps the query's. */
bool audit_key_matches(const Chorad__AuditKey *key,
                       const Chorad__AuditQuery *query);

/* ---- line.c ---- */

#define AUDIT_TIME_LEN 24
#define AUDIT_CLOCK_EVENT "clock"
/* Appends a key as the content of a JSON string. */
void audit_format_key(struct buf *out, struct bytes key);

/* ---- summary.c: pure ---- */

#define SUMMARY_SIGNATURES 32

/* The refusals of one user, host, method and error in the current window. */
struct refusal_group {
    uint64_t hash;
    uint64_t seen;
    struct buf first_omitted; /* an encoded AuditRecord */
};

/* Zeroed memory is an empty summary. */
struct refusal_summary {
    uint64_t began_ns;
    size_t n;
    struct refusal_group groups[SUMMARY_SIGNATURES];
    struct refusal_group others;
};

/* Returns whether the refusal gets its own line. If not, the summary counts it. */
bool summary_admits(struct refusal_summary *summary,
                    const Chorad__AuditRecord *record, uint64_t now_ns);
/* Returns whether the summary has a window that has ended. */
bool summary_is_due(const struct refusal_summary *summary, uint64_t now_ns);
/* Appends one line for each group that has omitted refusals, and empties the summary. */
void summary_flush(struct refusal_summary *summary, uint64_t time_ms,
                   struct buf *out);

/* ---- files.c: the audit thread only ---- */

/* Zeroed memory is no gap. */
struct audit_gap {
    uint64_t lines; /* 0 if their number is unknown */
    uint64_t since_ms;
    struct errmsg cause;
};

struct audit_file {
    char *path;
    uint64_t max_bytes;
    size_t max_backups;
    /* The size of the current file, and when it was begun, unless another program interferes. */
    uint64_t bytes;
    uint64_t begun_ms;
    struct audit_gap gap; /* that is not in the file yet */
    struct metric *dropped;
    _Atomic uint64_t reserve_bytes; /* set by any thread */
};

struct audit_files {
    char *dir;
    char *data_dir;
    char *wal_dir;
    uint64_t member_id;
    uint32_t directory;
    _Atomic uint64_t timeline; /* these two are set by any thread */
    _Atomic int64_t revision;
    struct audit_file of[AUDIT_KINDS];
    struct log_rate warnings;
    bool has_removed_members; /* at startup */
    int64_t clock_offset_ms;  /* of the wall clock from the monotonic one */
};

/* Does no I/O. */
void audit_files_init(struct audit_files *files,
                      const struct audit_config *config);
void audit_files_close(struct audit_files *files);
/* Write the lines "start" and "stop". A file that does not end with "stop" gets a gap. */
void audit_files_start(struct audit_files *files);
void audit_files_stop(struct audit_files *files);
/* Writes the line "clock" to the administration if the wall clock was set forward since the last call. */
void audit_files_check_clock(struct audit_files *files);
/* Appends whole lines, after the line for an earlier gap. Lines that cannot be written
 * extend the gap. Without lines, it only records that gap and yields disk space. */
void audit_files_append(struct audit_files *files, Chorad__AuditKind kind,
                        struct bytes lines);
/* Extends the gap of a kind. */
void audit_files_add_gap(struct audit_files *files, Chorad__AuditKind kind,
                         const struct audit_gap *gap);
/* Returns the record for the gap of a kind. It borrows from `files`. */
Chorad__AuditRecord audit_files_gap_record(const struct audit_files *files,
                                           Chorad__AuditKind kind);

/* ---- disk.c: the audit thread only ---- */

/* Creates the file if necessary. Returns its descriptor, or an error. */
int audit_disk_open(const struct audit_files *files,
                    const struct audit_file *file, struct errmsg *msg);
/* Writes all of the lines, or none. An empty file takes lines of any length. ERR_BUSY: the
 * member needs the space. */
int audit_disk_write(struct audit_files *files, struct audit_file *file,
                     struct bytes lines, struct errmsg *msg);
/* Deletes the file's backups if the member needs the space. */
void audit_disk_check(const struct audit_files *files,
                      const struct audit_file *file);

/* ---- head.c: pure ---- */

/* The start of a line, which can be read without a parser. */
struct line_head {
    const uint8_t *time; /* AUDIT_TIME_LEN bytes, which sort as the times do */
    int64_t position;
    bool has_revision;
    bool is_event;
};

/* Returns false if the line is damaged. */
bool audit_read_head(struct bytes line, struct line_head *head);
/* These remove a line from the text, and return it without its newline. */
struct bytes audit_take_first_line(struct bytes *lines);
struct bytes audit_take_last_line(struct bytes *lines);

/* ---- match.c: pure ---- */

/* How far a search has come in one kind. */
struct kind_cursor {
    size_t found;
    size_t found_bytes;
    /* Of the oldest line so far. It is INT64_MAX unless that line is of the current timeline. */
    int64_t position;
    int64_t revision; /* of the oldest line that has its own, or 0 */
    Chorad__AuditRecord *open_gap; /* the next line bounds its revisions */
};

/* The state of a search, which gets each kind's lines from the newest to the oldest. */
struct audit_matcher {
    const Chorad__AuditQuery *query;
    uint64_t timeline;
    uint32_t directory;
    /* Text that a line must contain. They save parsing the other lines. */
    struct buf key_needle;
    struct buf user_needle;
    struct buf timeline_suffix;
    /* The earliest time that a line of the period may have, and a time at which the period has
     * surely begun. The texts are as in a line, and empty without a `since`. */
    uint64_t since_ms;
    struct buf since;
    struct buf within;
    Chorad__AuditMember result;
    Chorad__AuditCoverage coverage[AUDIT_KINDS];
    Chorad__AuditCoverage *coverages[AUDIT_KINDS];
    struct kind_cursor cursors[AUDIT_KINDS];
    struct arena arena;   /* of the result */
    struct arena scratch; /* of one line */
};

/* Borrows `query`. `now_ms` is the member's clock. The matcher must not move afterwards. */
void audit_matcher_init(struct audit_matcher *m,
                        const Chorad__AuditQuery *query, uint64_t timeline,
                        uint32_t directory, uint64_t now_ms);
void audit_matcher_close(struct audit_matcher *m);
/* Takes a line without its newline. Returns false once the kind has reached the limit. */
bool audit_matcher_take(struct audit_matcher *m, Chorad__AuditKind kind,
                        struct bytes line);
/* Returns the line's record, which is valid until the next call, or NULL if it is damaged. */
Chorad__AuditRecord *audit_matcher_parse(struct audit_matcher *m,
                                         Chorad__AuditKind kind,
                                         struct bytes line);
/* Copies a gap to the result. If that has many of the kind, it extends their oldest. */
void audit_matcher_add_gap(struct audit_matcher *m,
                           const Chorad__AuditRecord *gap);
/* Returns whether the line has the current timeline's ID, without parsing it. */
bool audit_matcher_is_current(const struct audit_matcher *m, struct bytes line);

/* ---- period.c: pure ---- */

/* Takes the whole lines that precede those of the last call, and matches those in the query's
 * period. Returns false if no older line of the kind is needed. */
bool audit_period_take(struct audit_matcher *m, Chorad__AuditKind kind,
                       struct bytes lines);
/* Returns whether audit_period_skips can succeed for the query. */
bool audit_period_may_skip(const struct audit_matcher *m,
                           Chorad__AuditKind kind);
/* Returns whether the lines between `line` and those taken so far need not be read. If so,
 * they count as taken. */
bool audit_period_skips(struct audit_matcher *m, Chorad__AuditKind kind,
                        struct bytes line);

/* ---- scan.c: the audit thread only ---- */

/* Searches the files, and appends the encoded AuditMember. It calls `between` after each
 * read, which may append to the files, and returns false to abandon the search. */
struct audit_scan {
    struct audit_files *files;
    const Chorad__AuditQuery *query;
    uint64_t timeline;
    uint64_t deadline_ns; /* then it returns what it has found */
    bool (*between)(void *arg);
    void *arg;
};
void audit_scan_run(const struct audit_scan *scan, struct buf *out);

#endif

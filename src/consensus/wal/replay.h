/* Replays a WAL directory: finds the starting point, then reads every record
 * from there. */
#ifndef CHORAD_WAL_REPLAY_H
#define CHORAD_WAL_REPLAY_H

#include "dir.h"
#include "reader.h"

struct wal_segment {
    struct wal_name name;
    int fd; /* -1: not opened */
    /* Where its records end. For the segment being written, see wal->synced. */
    uint64_t synced;
};

/* Before wal_replay, the caller sets the first four fields and zeroes the rest. */
struct wal_replay {
    const char *dir;
    /* Open for writing, with locks. */
    bool write;
    struct wal_options options;
    /* Replay from the first segment. If a leader's snapshot replaced the log, the
     * contents restart after that snapshot. */
    bool whole;

    struct wal_segment *segments;
    size_t count;
    /* The segment at which replay starts. Older ones stay closed. */
    size_t start;
    /* The snapshot records found while searching for the start. */
    struct wal_snapshot *candidates;
    size_t candidate_count;

    /* The state at the end of the last segment. The next record belongs at
     * `offset`. */
    uint64_t offset;
    uint64_t size;
    uint32_t crc;
    uint32_t salt;
    bool torn;
    /* The index of the last entry written, or of a later snapshot record. */
    uint64_t last_index;
    /* The encoded metadata record, which every new segment repeats. */
    struct buf metadata;
};

/* Fills `contents`; on error it is closed and zeroed. */
int wal_replay(struct wal_replay *replay, struct wal_contents *contents,
               struct errmsg *msg);

/* Frees the replay and closes its segments. To keep one open, first set its fd to
 * -1. */
void wal_replay_close(struct wal_replay *replay);

/* "<dir>/<name>", malloc'ed. */
char *wal_segment_path(const char *dir, struct wal_name name);

/* ERR_CORRUPT if the record's data does not fit its type, which no checksum covers. */
int wal_check_record_type(const struct wal_reader *r,
                          const struct wal_record *record, struct errmsg *msg);

/* Replays records from sources that need not be files. The caller passes each segment
 * in order to wal_replay_run_segment. Replay starts at contents->snapshot, and fills
 * `contents` and the end state in `replay`. */
struct wal_replay_run {
    struct wal_replay *replay;
    struct wal_contents *contents;
    struct wal_reader reader;
    bool has_metadata;
    bool segment_has_metadata;
    size_t entry_cap;

    /* For `tail_only`. The caller sets the name of each segment, and the WAL's final commit
     * index if it knows it. */
    struct wal_name name;
    uint64_t commit;
    size_t freed; /* leading entries that are yet to be skipped */
    uint64_t kept_bytes;
};

void wal_replay_run_init(struct wal_replay_run *run, struct wal_replay *replay,
                         struct wal_contents *contents);
int wal_replay_run_segment(struct wal_replay_run *run,
                           const struct wal_source *source, bool last,
                           struct errmsg *msg);
void wal_replay_run_close(struct wal_replay_run *run);

/* ---- contents.c ---- */

/* Appends the entry that the reader has just returned, with its payload in the reader's
 * window. `crc` is the running checksum before its record. */
void wal_run_add_entry(struct wal_replay_run *run, struct raft_entry entry,
                       uint32_t crc);
/* Drops the entries after `index`, which is at least the snapshot's. */
void wal_run_truncate(struct wal_replay_run *run, uint64_t index);
/* Moves the freed entries from `entries` to `skipped`. */
void wal_run_skip_freed(struct wal_replay_run *run);

#endif

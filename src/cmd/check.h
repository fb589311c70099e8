/* Declares the state and functions that the parts of "chorad check" share. */
#ifndef CHORAD_CMD_CHECK_H
#define CHORAD_CMD_CHECK_H

#include "cmd/offline.h"

/* Problems beyond this number are counted but not printed. */
#define CHECK_REPORTED_MAX 100

struct check {
    bool progress; /* as for tool_progress_meter */
    bool quiet;    /* collect problems without printing them */
    /* Only warn of inconsistencies that etcd's data can have, and that a member accepts. */
    bool lenient;
    /* A lost store is no problem if the WAL can rebuild it. */
    bool accepts_lost_store;
    struct place place;
    char **problems; /* the first CHECK_REPORTED_MAX */
    uint64_t n;
    uint64_t warnings;
    bool is_store_sound;
    bool is_store_lost;
    struct progress_meter meter;

    /* What was found, for the result. */
    uint64_t records;
    uint64_t keys;
    int64_t revision;
    size_t segments;
    uint64_t first_entry;
    uint64_t last_entry;
    uint64_t commit;
    uint64_t applied;
};

/* Runs all checks on a member's directories. An error means that
 * they could not run. Call check_close in any case. */
int check_directory(struct check *check, const struct data_dirs *dirs,
                    struct errmsg *msg);
/* Opens the store in place.kv_dir, whose pages are verified, and checks its contents. */
void check_store(struct check *check);
void check_close(struct check *check);

/* Records a problem, and prints it unless `quiet` is set. */
void check_found(struct check *check, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* check/keys.c: checks the records of the "key" bucket against each other, and
 * against an index built from them. */
void check_keys(struct check *check);
/* check/buckets.c: checks the store's other buckets. */
void check_buckets(struct check *check);
/* check/log.c: checks the WAL, and that the store is consistent with it. */
void check_wal(struct check *check);

extern const struct command check_command;

#endif

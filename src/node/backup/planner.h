/* Decides when a member ships a segment, uploads a base or prunes, from the results of
 * its earlier jobs. Pure. node/backup.h defines the terms. */
#ifndef CHORAD_NODE_BACKUP_PLANNER_H
#define CHORAD_NODE_BACKUP_PLANNER_H

#include <stdbool.h>
#include <stdint.h>

/* The member's state at one moment. */
struct planner_view {
    uint64_t now_ns; /* monotonic */
    uint64_t now_ms; /* since 1970 */
    /* It leads, has applied an entry of its term, has a history and is not stopping. */
    bool leads;
    uint64_t term;
    uint64_t history;
    uint64_t applied;
    uint64_t db_bytes;
};

/* The known contents of the backup. A follower learns them from the leader. */
struct planner_progress {
    uint64_t shipped; /* 0: unknown */
    uint64_t base_index;
    uint64_t base_ms;
    uint64_t verified_ms;
    /* The log is useless without a base at or after this; or 0. */
    uint64_t base_needed;
};

enum planner_log_step {
    PLANNER_LOG_WAIT,
    PLANNER_LOG_JOIN,  /* join, ship a segment, check */
    PLANNER_LOG_CHECK, /* check, ship a segment, check again */
    PLANNER_LOG_SHIP,
};

enum planner_base_step {
    PLANNER_BASE_WAIT,
    PLANNER_BASE_UPLOAD,   /* upload a base, then prune */
    PLANNER_BASE_MAINTAIN, /* take a HashKV for the next segment, then prune */
    PLANNER_BASE_INSPECT, /* nothing was applied: only list the verification markers */
};

struct planner_log_result {
    bool failed;
    bool joined;
    bool has_backlog; /* it stopped before the last entry that it was given */
    /* Unless it joined, only `shipped` and `base_needed` are set. */
    struct planner_progress progress;
    uint64_t damaged;   /* the last index of a damaged segment; or 0 */
    uint64_t log_bytes; /* by which the log after the newest base is longer */
};

/* Set the intervals; zero the rest. */
struct planner {
    uint64_t segment_interval_ns;
    uint64_t base_interval_ns;
    struct planner_progress progress;

    /* The term and history that the remaining fields refer to. */
    uint64_t term;
    uint64_t history;
    /* Entries up to here are shipped even after a loss of leadership. */
    uint64_t owed;
    bool led; /* at the latest call of planner_next_log_step */
    bool joined;
    /* Outlasts a failed join, because the next one may read a later segment. */
    uint64_t damaged;

    bool log_running;
    bool unchecked; /* the latest log step had no check */
    uint64_t log_started_ns;
    uint64_t shipped_ns; /* when `shipped` last changed */
    uint64_t log_due_ns;
    unsigned log_failures; /* in a row */

    uint64_t log_bytes;
    uint64_t base_requested; /* by an operator: its lowest index */
    bool base_running;
    uint64_t base_due_ns;
    unsigned base_failures;
    uint64_t maintained_ns;
    uint64_t maintained_index;
};

/* Returns whether the shipped entries cannot be restored without another base. */
bool planner_needs_base(const struct planner *planner);

/* Call these two only while no step of their kind is running. */
enum planner_log_step planner_next_log_step(struct planner *planner,
                                            const struct planner_view *view);
enum planner_base_step planner_next_base_step(struct planner *planner,
                                              const struct planner_view *view);

void planner_log_done(struct planner *planner,
                      const struct planner_log_result *result, uint64_t now_ns);
/* Cancels the pause after a failed log step. */
void planner_retry_log_now(struct planner *planner);
void planner_request_base(struct planner *planner, uint64_t index);
/* `index` is 0 if the base failed. */
void planner_base_done(struct planner *planner, uint64_t index,
                       uint64_t time_ms, uint64_t now_ns);

#endif

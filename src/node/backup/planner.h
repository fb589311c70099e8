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
    bool restorable;     /* up to `shipped`, according to the latest audit */
    uint64_t audited_ns; /* when that audit began */
};

struct planner_audit {
    bool done; /* false: the rest is zero */
    bool needs_base;
    bool
        is_outdated; /* the newest base records other settings than this member's */
    uint64_t base_index; /* of the newest base; 0: none */
    uint64_t base_ms;
    uint64_t verified_ms;
    uint64_t objects; /* that were listed */
};

enum planner_log_step {
    PLANNER_LOG_WAIT,
    PLANNER_LOG_JOIN,  /* join, audit, ship a segment, check */
    PLANNER_LOG_CHECK, /* check, ship a segment, check again */
    PLANNER_LOG_SHIP,
    PLANNER_LOG_AUDIT, /* only that */
};

enum planner_base_step {
    PLANNER_BASE_WAIT,
    PLANNER_BASE_UPLOAD,   /* upload a base, then prune */
    PLANNER_BASE_MAINTAIN, /* take a HashKV for the next segment, then prune */
};

struct planner_log_result {
    bool failed;
    bool joined;
    bool has_backlog; /* it stopped before the last entry that it was given */
    uint64_t shipped;
    struct planner_audit
        audit; /* the last one of the step, also if that failed later */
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

    enum planner_log_step log_step; /* the one that is running */
    bool unchecked;                 /* the latest segment had no check */
    uint64_t log_started_ns;
    uint64_t audit_due_ns;
    uint64_t audit_ended_ns;
    uint64_t shipped_ns; /* when `shipped` last changed */
    uint64_t log_due_ns;
    unsigned log_failures; /* in a row */

    uint64_t log_bytes;
    uint64_t base_requested; /* by an operator: its lowest index */
    uint64_t
        replaced_ms; /* the time of a base that an operator wants replaced */
    bool base_is_outdated;
    bool base_running;
    /* A base that has been uploaded and awaits an audit; its index is 0 if there is none. */
    struct {
        uint64_t index;
        uint64_t time_ms;
        bool is_audited; /* the running log step began after the upload */
    } uploaded;
    bool
        base_is_unlisted; /* the audit after the latest upload did not find it */
    uint64_t base_due_ns;
    unsigned base_failures;
    uint64_t maintained_ns;
    uint64_t maintained_index;
};

/* Returns whether this leader has joined, and its latest audit has found the log restorable. */
bool planner_is_restorable(const struct planner *planner,
                           const struct planner_view *view);

/* Call these two only while no step of their kind is running. */
enum planner_log_step planner_next_log_step(struct planner *planner,
                                            const struct planner_view *view);
enum planner_base_step planner_next_base_step(struct planner *planner,
                                              const struct planner_view *view);

void planner_log_done(struct planner *planner,
                      const struct planner_log_result *result, uint64_t now_ns);
/* Cancels the pause after a failed log step. */
void planner_retry_log_now(struct planner *planner);
/* Called after a failed base job, so that an idle cluster prunes again too. */
void planner_repeat_maintenance(struct planner *planner);
/* Also brings the next audit forward once that base exists. */
void planner_request_base(struct planner *planner, uint64_t index,
                          uint64_t replaced_ms);
/* `index` is 0 if the base failed. */
void planner_base_done(struct planner *planner, uint64_t index,
                       uint64_t time_ms, uint64_t now_ns);

#endif

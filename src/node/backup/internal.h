/* Declares the types and functions that the uploader's files share. */
#ifndef CHORAD_NODE_BACKUP_INTERNAL_H
#define CHORAD_NODE_BACKUP_INTERNAL_H

#include "node/backup.h"

#include "chorad/backup_io.h"
#include "marks.h"
#include "planner.h"

/* A check is due after this many segments at the latest. */
#define UNCHECKED_MAX 64

/* The settings of the jobs; constant while they run. */
struct upload_settings {
    const struct node_backup_config *config;
    char *recipients; /* comma-separated; NULL: no encryption */
    uint32_t keys;    /* their fingerprint */
    const char *wal_dir;
    struct metric *bytes;
    uint64_t url_sum;
};

/* The newest chain at the latest audit, and the segments that were shipped since. */
struct audited_log {
    struct backup_object base; /* zeroed: none */
    uint64_t
        from; /* no segment that the chain needs starts before this index */
    uint64_t bytes;      /* of the segments that end after the base */
    bool has_other_keys; /* the base is not for this member's recipients */
    bool is_truncated;   /* one of them is too small for a segment */
};

/* Ships segments. It belongs to its thread while that runs. */
struct log_job {
    struct engine_thread thread;
    const struct upload_settings *settings;
    struct objstore *objstore;

    /* Input. */
    enum planner_log_step step;
    bool leads;
    uint64_t history;
    struct wal_position commit; /* the last applied entry */
    struct buf marks; /* of struct backup_mark; the last one is at `commit` */
    struct backup_hash hash;       /* cleared once a segment has it */
    struct backup_settings wanted; /* what a base should record */
    /* When this member last knew that it leads. The loop also updates it during a step. */
    _Atomic uint64_t led_ns;

    /* Kept from one step to the next. */
    uint64_t shipped;
    uint64_t shipped_term; /* 0: unknown */
    uint64_t time_ms;      /* the latest in the history's log */
    struct wal_cursor *cursor;
    uint64_t checked; /* `shipped` at the latest check */
    struct backup_object unchecked[UNCHECKED_MAX]; /* own objects since then */
    size_t unchecked_count;
    struct audited_log audit;
    unsigned unread_manifests; /* in a row */
    bool is_encrypted; /* the history is known to be; input and output */
    bool must_audit;   /* no step succeeds until an audit has */
    /* `conflict_from`, once the loop has confirmed it. The next step then only uploads
     * the conflict marker. */
    uint64_t confirmed_from;
    /* The stages of the latest segment. Under load they are reused, because new memory
     * costs a page fault for every 4 KiB. */
    struct buf entries;
    struct buf body;
    struct buf encoded;

    /* Output. */
    struct planner_log_result result;
    uint64_t conflict_from; /* the first index from a suspected clone, or 0 */
    /* The suspicion ends if this index turns out to be committed. */
    uint64_t conflict_ahead;
    bool gap;
    struct errmsg loss; /* what an audit has missed in the location, or "" */
};

/* This cluster's objects that overlap a clone's, in the history that it has left. */
struct withdrawal {
    struct backup_object objects[UNCHECKED_MAX]; /* oldest first */
    size_t count;
};

/* Uploads a base or takes a hash, then prunes. */
struct base_job {
    struct engine_thread thread;
    const struct upload_settings *settings;
    struct domain *domain;
    /* Opened by the thread and closed by the loop, because a cancellation is final. */
    struct objstore *_Atomic objstore;
    atomic_bool canceled;
    atomic_bool reading; /* a read transaction is open */

    /* Input. */
    enum planner_base_step step;
    uint64_t history;
    int64_t revision;            /* applied before the job began */
    struct store_long_read read; /* valid while `reading` is set */
    struct backup_settings recorded;
    struct backup_mark previous; /* the index and time of the newest base */
    /* To delete, after the base if there is one. */
    struct withdrawal withdrawal;

    /* Output. */
    struct backup_hash hash;
    struct backup_object base; /* zeroed unless one was completed */

    /* Used only by the loop. */
    uint64_t deadline_ns; /* of the read transaction */
    /* Empty unless the cancellation is a failure. */
    struct errmsg cancel_reason;
};

struct upload_metrics {
    struct metric *ok;
    struct metric *lag_seconds;
    struct metric *lag_entries;
    struct metric *last_base;
    struct metric *last_verification;
    struct metric *gaps;
    struct metric *conflicts;
    struct metric *failures;
};

struct uploader {
    struct members *members;
    const struct identity *identity; /* the standing's */
    struct engine *engine;
    struct upload_settings settings;
    struct upload_metrics metrics;
    struct planner planner;
    struct log_job log;
    struct base_job base_job;
    struct backup_hash hash; /* for the next segment */
    struct withdrawal withdrawal;

    bool in_gap;             /* it has been counted, and is not recorded yet */
    struct errmsg log_error; /* each is empty after a success */
    struct errmsg store_error;
    uint64_t error_logged_ns;

    struct node_barrier confirmation; /* of the leadership */
    bool confirming;
    struct errmsg conflict; /* the evidence for the confirmed conflict */
    uv_timer_t stop_timer;
    bool flushing; /* that timer is open */

    /* follow.c */
    bool polling;
    uint64_t polled_ns;
    uint64_t
        awaited_since_ns; /* of the first poll since the last response, or 0 */
    uint64_t polled_leader;
    uint64_t polled_history; /* that the adopted progress belongs to */
    /* The leader runs etcd or an older chorad, or has no backup URL. */
    bool leader_takes_none;
    bool leader_fails;

    struct marks marks;
};

/* ---- uploader.c ---- */

int uploader_open_target(const struct node_backup_config *config,
                         struct objstore **out, struct errmsg *msg);
/* Records in the identity that this member's URL has held a base of its history. */
void uploader_note_backup_exists(struct uploader *uploader, bool encrypted);
bool uploader_has_seen_backup(const struct uploader *uploader,
                              uint64_t history);
bool uploader_wal_lacks_entries(const struct uploader *uploader);
/* Lets the shutdown continue. */
void uploader_end_flush(struct uploader *uploader);

/* ---- jobs.c ---- */

struct planner_view uploader_view(const struct uploader *uploader,
                                  uint64_t now_ns);
/* Starts the jobs that are due, and cancels a base that must not continue. */
void uploader_run_jobs(struct uploader *uploader, uint64_t now_ns);
/* Counts a gap once, although it may be found several times. */
void uploader_count_gap(struct uploader *uploader, const char *reason);
/* Stores `why` in `error`, which is one of the uploader's two, and counts and logs it. */
void uploader_report_failure(struct uploader *uploader, struct errmsg *error,
                             const struct errmsg *why, uint64_t now_ns);
struct backup_settings uploader_settings_to_record(
    const struct uploader *uploader);

/* ---- base_job.c ---- */

void uploader_run_base_job(struct uploader *uploader,
                           const struct planner_view *view);

/* ---- status.c ---- */

/* Registers the metrics, even if backups are off. Returns the byte counter. */
struct metric *uploader_register_metrics(struct upload_metrics *metrics,
                                         bool enabled);
void uploader_update_metrics(struct uploader *uploader);
/* Implements the `backup_status` callback of struct members. */
struct backup_status uploader_status(const void *arg);

/* ---- follow.c ---- */

/* Called on every tick of a member that does not lead. */
void uploader_follow(struct uploader *uploader, uint64_t now_ns);

/* ---- join.c: the log job's thread ---- */

/* Both return ERR_EXISTS and set `conflict_from` if they suspect a clone. */
int log_job_join(struct log_job *job, struct errmsg *msg);
int log_job_check(struct log_job *job, struct errmsg *msg);
int log_job_mark_conflict(struct log_job *job, struct errmsg *msg);

/* ---- audit.c: the log job's thread ---- */

/* Lists the bases, and the log around and after the newest one, without relying on an earlier audit. */
int log_job_list_recent(struct log_job *job, struct backup_catalog *catalog,
                        struct errmsg *msg);
/* Both set the audit in the job's result, and `loss`. `history` may be NULL. */
int log_job_audit(struct log_job *job, struct errmsg *msg);
int log_job_audit_listed(struct log_job *job,
                         const struct backup_history *history,
                         struct errmsg *msg);
/* ERR_INVALID if the history is encrypted and this member has no recipients. */
int log_job_refuse_plaintext(const struct log_job *job, struct errmsg *msg);
/* Returns whether a successor has had time to take a base and to prune its segments. */
bool log_job_is_stale(const struct log_job *job);
/* ERR_STOPPED if the keys differ, and this member no longer leads or the job is stale. */
int log_job_yield_to_other_keys(const struct log_job *job, bool keys_differ,
                                struct errmsg *msg);
/* Calls log_job_yield_to_other_keys with the object's keys. Then notes whether
 * the object is encrypted, and calls log_job_refuse_plaintext. */
int log_job_check_keys(struct log_job *job,
                       const struct backup_envelope *envelope,
                       struct errmsg *msg);

/* ---- segment.c: the log job's thread ---- */

int log_job_run(struct log_job *job, struct errmsg *msg);
/* Called by the loop, while the job is not running. */
void log_job_free_buffers(struct log_job *job);

/* ---- listing.c ---- */

/* Adds to the catalogue the history's segments and gaps whose first index is in the
 * range, limits included. */
int uploader_list_log(struct objstore *objstore, uint64_t history,
                      const uint64_t range[2], struct backup_catalog *catalog,
                      struct errmsg *msg);
/* The same for all its bases, manifests and verification markers. */
int uploader_list_bases(struct objstore *objstore, uint64_t history,
                        struct backup_catalog *catalog, struct errmsg *msg);
/* Finds some other history at the location; *other is 0 if there is none. */
int uploader_find_other_history(struct objstore *objstore, uint64_t history,
                                uint64_t *other, struct errmsg *msg);

/* ---- base.c, maintain.c: the base job's thread ---- */

int base_job_upload_base(struct base_job *job, struct errmsg *msg);
int base_job_run(struct base_job *job, struct errmsg *msg);

#endif

/* Simulates continuous backup in a third of the runs. The members and the commands run
 * the real code down to the system calls of a directory, or down to libcurl.
 *
 *   setup.c             the settings, and the steps of a run
 *   faults.c            failed and delayed requests, outages, steps of wall clocks
 *   share.c             the system calls of a directory on a network share
 *   curl.c, s3.c        libcurl and an S3 server
 *   age.c               the age program
 *   operator.c          restores, verifies and prunes; loses and damages objects
 *   claims.c            checks that whatever the status `ok` claims can be restored
 *   restore.c, judge.c  replays a backup; compares the result with the cluster's past
 *   clone.c             a second cluster that writes to the same history
 *   timeline.c          relates wall times to Raft indexes
 *
 * Two processes run on the machine SIM_OUTSIDE. The operator's requests meet the same
 * faults as the members'. The auditor's requests never fail and take no time, so its
 * listings are atomic.
 *
 * Findings are recorded during the run, and fail it only in the step `verify`: they mean
 * nothing in a run whose history forks. */
#ifndef SIM_BACKUP_H
#define SIM_BACKUP_H

#include "chorad/node_config.h"
#include "chorad/replay.h"
#include "history.h"
#include "sim.h"

/* ---- setup.c ---- */

#define OUTSIDE_DIR "/sim/8"
#define IDENTITY_FILE OUTSIDE_DIR "/identity"

/* The same for all members. The URL is NULL in a run without backups. */
extern struct node_backup_config backup_config;
extern struct life *auditor;

/* Opens the backup location for a process of the outside machine. */
struct objstore *location_open(void);

/* ---- faults.c ---- */

enum request_outcome {
    REQUEST_SERVED,
    REQUEST_REJECTED,
    REQUEST_UNREACHABLE,
    REQUEST_RESPONSE_LOST, /* it took effect */
};

struct request_fate {
    enum request_outcome outcome;
    uint64_t delay_ns; /* before it reaches the location */
};

void faults_start(void);
void faults_end(void);
bool faults_are_active(void);
/* Decides what happens to the running process's next request. */
struct request_fate faults_draw(void);

/* ---- share.c ---- */

/* Loses what was not synced. Does nothing while a member may be uploading. */
void share_lose_power(void);

/* ---- timeline.c ---- */

void timeline_start(void);
/* Must be called before and after a wall clock steps. */
void timeline_record(void);
/* The latest time that any machine's clock has shown. */
uint64_t timeline_latest_ms(void);
/* The bounds of the index that a restore to this time may reach. The lower one holds only
 * once the backup has all entries. */
uint64_t timeline_index_min(uint64_t time_ms);
uint64_t timeline_index_max(uint64_t time_ms);

/* ---- claims.c ---- */

struct backup_status;

/* Sets *status, and returns whether the member's backup status is `ok`. */
bool claims_ok(const struct life *life, struct backup_status *status);
/* Records the members' claims and checks all claims so far. Runs in the auditor. */
void claims_audit(void);
/* Must be called before an object is removed by a fault. */
void claims_note_loss(const struct backup_object *object);
/* Returns whether retention allowed pruning this index, as of the latest audit. */
bool claims_expired(uint64_t history, uint64_t index);
void claims_judge(void);

/* ---- restore.c ---- */

struct restore {
    struct backup_target target;
    struct backup_object base;
    uint64_t end_index; /* of the base's range */
    bool may_meet_faults;
    bool has_all_entries; /* the backup had, when the restore began */

    int err;
    struct errmsg msg;
    struct backup_mark reached;
    struct history_event
        keys[HISTORY_KEYS]; /* zeroed if absent; without `rev` */
    struct mvcc_hash hash;
};

/* Restores the target, unless the listing shows that this is impossible. Returns the
 * result of backup_plan. */
int restore_target(struct objstore *store, const struct backup_history *history,
                   struct backup_target target);
/* Verifies a chain and stores its marker, as `chorad backup verify` does. */
void restore_verify(struct objstore *store,
                    const struct backup_history *history,
                    const struct backup_chain *chain);

/* ---- judge.c ---- */

void judge_add(const struct restore *restore);
void judge_note_damage(const struct backup_object *object);
void judge_restores(void);

/* ---- clone.c ---- */

/* Must follow all other checks, which expect a single writer. */
void clone_run(void);

/* ---- operator.c ---- */

/* Acts at random until the faults end. */
void operator_start(void);
bool operator_is_busy(void);
/* Restores each kind of target, verifies and prunes. Runs in the auditor, once the
 * backup has all entries. */
void operator_final_drill(uint64_t history);

#endif

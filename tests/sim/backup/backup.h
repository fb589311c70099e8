/* Simulates continuous backup in a third of the runs. The members and the commands run
 * the real code down to the system calls of a directory, or down to libcurl.
 *
 *   setup.c             the settings, and the steps of a run
 *   faults.c            failed and delayed requests, outages, steps of wall clocks
 *   share.c             the system calls of a directory on a network share
 *   curl.c, s3.c        libcurl and an S3 server
 *   age.c               the age program
 *   operator.c          restores, verifies and prunes
 *   losses.c            loses and damages objects
 *   claims.c            checks that whatever the status `ok` claims can be restored
 *   restore.c, judge.c  replays a backup; compares the result with the cluster's past
 *   state.c             reads and compares whole key spaces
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
#include "services/changelog.h"
#include "sim.h"

/* ---- setup.c ---- */

#define OUTSIDE_DIR "/sim/8"
#define IDENTITY_FILE OUTSIDE_DIR "/identity"

/* The URL is NULL in a run without backups. */
extern struct node_backup_config backup_config;
extern struct life *auditor;

/* Opens the backup location for a process of the outside machine. */
struct objstore *backup_store_open(void);

/* Returns whether the members encrypt to different recipients. */
bool backup_keys_differ(void);

/* For disaster.c. These run in the scheduler, after the step `verify`. */

/* Returns whether the location has one history, whose end must be restorable. */
bool backup_is_restorable(void);
/* Returns the index up to which a leader has last reported the backup ok. */
uint64_t backup_promised_index(void);
/* Members that start after rules_end then take backups too. */
void backup_keep_settings(void);
/* Checks that a restored cluster backs up to a new history, and restores its end. */
void backup_verify_new_history(uint64_t old_history);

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
/* Returns whether a request of this member's process has been made to fail. */
bool faults_have_failed(const struct life *life);
/* The requests of this process meet no faults until the next call. Accepts NULL. */
void faults_spare(const struct life *life);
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

/* ---- losses.c ---- */

/* Only one task may call these two. They leave an object alone that is damaged. */
void losses_remove(struct objstore *store, const struct backup_object *object);
void losses_damage(struct objstore *store, const struct backup_object *object);
bool losses_is_damaged(const struct backup_object *object);
/* Adds the objects that were lost at or after this time. */
void losses_add_since(struct backup_catalog *catalog, uint64_t since_ns);
/* Must be called once the damage to this object has a marker. */
void losses_note_evident(const struct backup_object *object);
/* Returns whether an audit that began at this time must have noticed the object's damage. */
bool losses_is_evident(const struct backup_object *object, uint64_t audited_ns);
/* Returns the time of the latest loss or evident damage, or 0. */
uint64_t losses_latest_ns(void);

/* ---- claims.c ---- */

struct backup_status;

/* Sets *status, and returns whether the member's backup status is `ok`. */
bool claims_ok(const struct life *life, struct backup_status *status);
/* Returns a time at or before the start of the audit that the status names. */
uint64_t claims_audited_ns(const struct backup_status *status);
/* Records the members' claims and checks all claims so far. Runs in the auditor. */
void claims_audit(void);
/* Returns the index of the latest claim that an audit has seen a leader make, or 0 if damage
 * or a recent loss has made that claim false. */
uint64_t claims_restorable_index(void);
/* Returns whether retention allowed pruning this index, as of the latest audit. */
bool claims_expired(uint64_t history, uint64_t index);
/* Must be called when a leader counts a loss. */
void claims_note_loss(const char *loss);
/* Called when the running process has stored a needs-base marker. */
void claims_note_marker(void);
/* Sets whether the marker of that base is being uploaded, or arrived after its chain began
 * to expire on some clock. With the simulation's retention of seconds, a slow upload or a clock
 * that is ahead can exceed the margin. Clearing undoes the latest call. */
void claims_set_late_verification(const struct backup_object *base,
                                  bool is_late);
void claims_judge(void);

/* ---- state.c ---- */

/* Revision 0 is the current one. The result is in message_arena. */
struct keyspace state_read(struct mvcc *mvcc, uint64_t revision);
/* Returns the keys that the cluster had at a revision before rules_end. */
struct keyspace state_recorded(uint64_t revision);
/* Fails the run if the keys of a restore to this revision are not the expected ones. */
void state_compare(struct keyspace got, struct keyspace want,
                   uint64_t revision);

/* ---- restore.c ---- */

struct restore {
    struct backup_target target;
    struct backup_object base;
    struct backup_object next_base; /* whose manifest a verification compares */
    uint64_t end_index;             /* of the base's range */
    bool may_meet_faults;
    bool has_all_entries; /* the backup had, when the restore began */

    int err;
    struct errmsg msg;
    struct backup_mark reached;
    bool needs_damaged; /* an object that it needed up to there is damaged */
    bool names_damaged; /* `msg` has the name of such an object */
    struct keyspace keys;
    struct mvcc_hash hash;
};

/* Returns whether a restore from this base to this index must read the object. That
 * includes every segment that overlaps an applied entry, because it is compared. */
bool restore_needs(const struct backup_object *base, uint64_t index,
                   const struct backup_object *object);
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
/* Judges the restores that were added since the last call. */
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
/* The last step of that drill. */
void operator_restore_end(uint64_t history);

#endif

/* Declarations shared within src/node/startup. */
#ifndef CHORAD_NODE_STARTUP_INTERNAL_H
#define CHORAD_NODE_STARTUP_INTERNAL_H

#include "chorad/base/units.h"
#include "decide.h"
#include "node/startup.h"

#define STARTUP_ASK_TIMEOUT_MS 2000
#define STARTUP_WAIT_LOG_NS (10 * NS_PER_S)

/* ---- report.c: the peers' records of this member ---- */

struct peer_report {
    enum startup_fact peers; /* PEERS_* */
    bool quorum;
    uint64_t cluster_id;
    struct cluster_list members; /* owned */
};

/* For `own_id`: this member takes the id that the peers list, or cannot use any. */
#define REPORT_ANY_ID 0
#define REPORT_NO_ID UINT64_MAX

/* Pure. The PEERS_* fact for the status of an offer (chorad/cluster.h) and the peer's
 * member list. `own_id` is the id under which this member could still start. */
enum startup_fact report_classify(unsigned status,
                                  const struct cluster_list *members,
                                  const char *const *own_urls, uint64_t own_id);

/* What a running member knows about itself. */
struct report_self {
    uint64_t id;
    const char *const *urls;
    bool is_removed;
    bool has_valid_id;
    bool has_unused_wal;
};

/* Pure. The same as report_classify, for a member that is already in Raft. */
enum startup_fact report_classify_running(unsigned status,
                                          const struct cluster_list *list,
                                          const struct report_self *self);
/* Pure. Corrects the response's fact for a member with RESIZE_ON. `wal_id` is the member id
 * in its WAL, or 0. */
enum startup_fact report_classify_resized(const struct peer_report *response,
                                          unsigned status,
                                          const char *const *own_urls,
                                          uint64_t wal_id);
/* Returns the member with that id, or NULL. */
const struct cluster_member *report_listed_as(const struct cluster_list *list,
                                              uint64_t id);
/* Returns the member that has one of the peer URLs, or NULL. */
const struct cluster_member *report_listed_at(const struct cluster_list *list,
                                              const char *const *urls);
/* Keeps the more significant of the two in `report`, and closes the other. */
void report_merge(struct peer_report *report, struct peer_report *response);
void report_to_facts(const struct peer_report *report,
                     struct startup_facts *facts);
/* Describes a join under the id that the report lists. Moves the member list to `start`. */
void report_to_join(struct peer_report *report,
                    const struct node_config *config,
                    struct cluster_start *start);
/* Describes a rejoin of the reported cluster under a new random id. */
int report_to_rejoin(const struct peer_report *report,
                     const struct node_config *config,
                     struct cluster_start *start, struct errmsg *msg);

/* ---- inspect.c ---- */

/* The state of one startup. */
struct boot {
    struct startup *startup;
    struct startup_facts facts;
    struct errmsg cause; /* the damage that was found, or "" */

    struct wal_contents log;
    uint64_t wal_modified_ms; /* before this startup */
    uint64_t applied;         /* by the store */
    uint64_t applied_term;
    bool lacked_store; /* its file was missing or empty before this startup */
    bool lacked_store_dir; /* and so was member/kv */
    bool empty_store;      /* it has opened, and has applied nothing */
    bool new_store;        /* it is empty, because the previous one is gone */
    bool store_has_no_keys;
    bool is_snap_removed; /* by someone else; see snap_dir_find */
    bool has_store_copy;
    struct identity store_copy; /* zeroed if the store has none */
    struct identity identity;   /* the WAL's, or else that copy */
    struct cluster_start saved; /* the content of rejoin.pending */
    bool moving; /* an interrupted rejoin was moving data aside */

    /* From the settings; zeroed until it is needed. */
    struct cluster_start *start;
    struct peer_report report;
    uint64_t fingerprint; /* of the directories that were inspected */
    uint64_t wait_log_ns;
    /* NULL unless a restored store is opening. */
    struct restore_announcer *announcer;
};

/* Opens the store and the WAL as far as they are usable, and sets the local facts. Damage
 * is a fact, not an error. */
int boot_inspect(struct boot *boot, struct errmsg *msg);
/* After a failed startup, removes the empty store that it has created. That store would
 * later look like the member's data. */
void boot_remove_new_store(const struct boot *boot);
/* Adds the remedy for damaged data to boot->cause, or to `msg` if boot_inspect has
 * failed with `err`. */
void boot_advise(struct boot *boot, int err, struct errmsg *msg);
/* Whether the member's data directory may hold anything of value. */
bool boot_has_data(const struct boot *boot);
bool boot_log_is_empty(const struct boot *boot);

/* ---- restored.c ---- */

bool boot_store_may_be_restored(const struct boot *boot);
bool boot_is_first_after_restore(const struct boot *boot);
/* Whether a restore has written the WAL, and no leader has added to it. */
bool boot_wal_is_restored(const struct boot *boot);
/* Sets WAL_FOREIGN if --wal-dir or the WAL's identity file does not belong to a restored data
 * directory. `marked` means that chorad has marked the store as restored. */
int boot_inspect_restore(struct boot *boot, bool marked, struct errmsg *msg);

/* ---- follow_restore.c ---- */

/* Finds and records the time of the WAL's last entry. Call it once the identity is loaded. */
int boot_note_idle(const struct boot *boot, struct errmsg *msg);
/* Returns the body of GET COMPARE_PATH. The caller frees it. */
char *boot_describe_member(const struct boot *boot);
/* Whether the member had joined a cluster, but stopped before it received an entry. */
bool boot_is_interrupted_join(const struct boot *boot);
/* Moves the data to before-restore-TIME. The store and the WAL must be closed. */
int boot_yield_to_restore(const struct boot *boot, struct errmsg *msg);

/* ---- first_term.c ---- */

/* Returns the lowest term for the first election after a restore, a recovery or
 * --force-new-cluster, and 0 for any other startup. */
uint64_t boot_first_term(const struct boot *boot, enum startup_action action);

/* ---- ask.c ---- */

/* Queries every member that the settings or the data directory name, and sets
 * the report and its facts. Blocks. */
void boot_ask_peers(struct boot *boot);

/* ---- find_backup.c ---- */

/* Sets the BACKUP_* fact, and the cause for BACKUP_FOUND. Blocks. */
int boot_list_backup(struct boot *boot, struct errmsg *msg);

/* ---- open_raft.c ---- */

/* Creates the WAL if there is none, loads the identity and opens Raft. */
int boot_open_raft(struct boot *boot, enum startup_action action,
                   struct errmsg *msg);

/* ---- monitor.c ---- */

/* The REPAIR_* fact for an unusable store. Logs why no repair is possible. */
enum startup_fact startup_repair_fact(const struct damage *damage);
void startup_log_wait(uint64_t *logged_ns, const struct startup_row *row,
                      const char *cause);

/* ---- recover.c ---- */

int startup_find_recovery(const struct startup *startup, bool *is_pending,
                          struct errmsg *msg);
/* Returns the error with which the startup fails. If an interrupted attempt has changed the
 * WAL, marks it as lost, so that the member cannot run with it once the plan is deleted. */
int boot_refuse_recovery(const struct boot *boot, const char *reason,
                         struct errmsg *msg);
/* Carries out the pending plan, before Raft is opened. */
int startup_recover(struct startup *startup, struct wal_contents *log,
                    uint64_t applied, struct errmsg *msg);

/* ---- recover_bump.c ---- */

/* All of `log` must be committed, and Raft not open. Durable on return. The member must
 * restart afterwards, because its index and `log` are out of date. */
int startup_bump_revision(struct startup *startup,
                          const struct wal_contents *log, uint64_t applied,
                          int64_t revision, struct errmsg *msg);

/* ---- force_new_cluster.c ---- */

/* Marks the WAL as lost, and appends the removal of all other members to it and to `log`.
 * If a crash follows and the instruction is then withdrawn, the mark keeps the member from
 * running with those removals. standing_end_forcing removes it. Raft must not be open yet. */
int startup_force_alone(struct startup *startup, struct wal_contents *log,
                        uint64_t applied, struct errmsg *msg);
/* Appends a committed entry without data. Call it after startup_force_alone. */
int startup_append_empty(struct startup *startup, struct wal_contents *log,
                         struct errmsg *msg);

#endif

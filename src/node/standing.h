/* Decides whether this process may exchange Raft messages, vote and serve
 * clients, and which peers it accepts.
 *
 * Raft assumes that one process has a member id, and that it remembers all that
 * it has acknowledged. A data directory that was emptied, rolled back or copied
 * breaks that assumption. This module collects the evidence of such cases.
 *
 * Terms
 *
 *   identity  The ids that tie a WAL to its cluster, and the facts that must
 *             outlast a restart (chorad/identity.h).
 *   event     A call that reports evidence, mostly named standing_note_*. The
 *             state is private, so nothing else changes it.
 *   verdict   The result of standing_decide for the current facts.
 *   excluded  A member that was removed, has lost entries or is a copy.
 *
 * Algorithm
 *
 *   events --> state --> facts --> standing_decide --> verdict
 *
 * The transport asks for the verdict for each message. The health state has its
 * refusal (chorad/node_health.h). The startup table decides what happens to a
 * member that cannot continue: a repair, a rejoin or an exit (node/startup.h).
 *
 * Invariants
 *
 * 1. An excluded member refuses clients, and neither votes nor acknowledges.
 * 2. The refusal that other threads read is that of the current verdict.
 * 3. A removal and a loss of entries last until the process exits.
 * 4. A process that a peer has dialed is not a copy.
 * 5. This member's directory id is on disk before Raft opens, and never changes.
 * 6. A peer's directory id, once recorded, is on disk before the peer is accepted.
 * 7. At most one write of the identity file is in progress.
 * 8. A new cluster is forced only before Raft opens. Until that is complete, the
 *    file marks the WAL as lost.
 *
 * Only the loop calls these functions, unless they are marked otherwise. */
#ifndef CHORAD_NODE_STANDING_H
#define CHORAD_NODE_STANDING_H

#include "chorad/identity.h"
#include "node/remote.h"
#include "node/standing/vote_and_serve.h"

struct standing;

/* ---- standing.c ---- */

/* Borrows both arguments, and the engine and the domain of `remote`. */
struct standing *standing_new(const struct node_config *config,
                              struct remote *remote);
/* Call it after the transport has closed. */
void standing_free(struct standing *standing);
/* Call it on every tick. `published`: this startup's attributes have been applied. */
void standing_check(struct standing *standing, bool published);

/* ---- facts.c ---- */

struct standing_facts standing_facts(const struct standing *standing);
struct standing_verdict standing_verdict(const struct standing *standing);
/* Returns whether a Raft message of that type may be sent or received now. */
bool standing_may_exchange(const struct standing *standing,
                           enum raft_message_type type);
/* Returns why clients are refused, or NULL. Any thread. */
const char *standing_refusal(const struct standing *standing);
/* The startup table refuses clients for `reason`, a literal, or ends that with NULL. */
void standing_note_data_refusal(struct standing *standing, const char *reason);

/* The member has caught up at least once with this data directory. Any thread may ask. */
void standing_note_caught_up(struct standing *standing);
bool standing_has_caught_up(const struct standing *standing);

/* ---- removal.c ---- */

/* This member was removed. `verified` is false if the report may come from another
 * history with the same ids. Such a removal is not recorded, so a restart ends it, as in
 * etcd. */
void standing_note_removed(struct standing *standing, bool verified);
/* For a removed member: calls the config's `removed` after a delay in which the response
 * to the removal can be sent. */
void standing_stop_when_due(struct standing *standing, uint64_t now_ns);

/* ---- lost_entries.c ---- */

/* Call it for each received message, with the result of engine_receive. */
void standing_note_message(struct standing *standing,
                           const struct raft_message *message,
                           const char *refusal);

/* ---- no_history.c, which compares these ---- */

/* Returns whether the WAL has entries, but only those that name the founders. */
bool standing_wal_names_only_founders(const struct wal_contents *log);
/* Returns whether the member has no keys, no entries but those, and no restored data. */
bool standing_knows_no_cluster(const struct standing *standing);
/* Returns whether it has no keys, no entries but those, and no history id. */
bool standing_has_no_data(const struct standing *standing);

/* ---- identity_file.c ---- */

/* The pointer is valid until standing_free. */
const struct identity *standing_identity(const struct standing *standing);
/* Returns what the file is known to contain. */
const struct identity *standing_saved_identity(const struct standing *standing);
/* Reads the identity, or creates one. `term` is that of the WAL's hard state. */
int standing_load_identity(struct standing *standing, const char *wal_dir,
                           const struct cluster_start *start, uint64_t term,
                           struct errmsg *msg);
/* Records lost entries and a removal, which the next startup could not detect. Returns
 * false until they are on disk; the member must not restart or exit for them before. */
bool standing_record_findings(struct standing *standing);
/* The backup location with that checksum has a backup of the current history. */
void standing_note_backup(struct standing *standing, uint64_t url_sum,
                          bool encrypted);

/* ---- identity_edit.c: changes to the file before it is loaded ---- */

/* Removes the file. A new WAL must not inherit the identity of a lost one. */
int standing_drop_identity(const char *dir, struct errmsg *msg);
/* Copies the file that identity_locate finds into the WAL directory, if it is elsewhere. */
int standing_restore_identity(const struct node_config *config,
                              uint64_t member_id, struct errmsg *msg);
int standing_mark_wal_lost(const struct node_config *config, uint64_t member_id,
                           struct errmsg *msg);
/* Has no effect on a member that knows no peer's directory. */
int standing_mark_wal_unchecked(const char *wal_dir, uint64_t member_id,
                                struct errmsg *msg);

/* ---- history_id.c ---- */

/* Starts a history with a random id. Members adopt the id with the highest term. */
void standing_choose_history(struct standing *standing, uint64_t term);
/* The leader has reported its history id, which was chosen in `term`. */
void standing_note_leader_history(struct standing *standing, uint64_t id,
                                  uint64_t term);

/* ---- forcing.c: --force-new-cluster and recoveries ---- */

/* Records durably whether this startup ignores --force-new-cluster although it is set.
 * `restarts` is true if the member continues with its data and its peers. */
int standing_note_force_flag(struct standing *standing, bool is_ignored,
                             bool restarts, struct errmsg *msg);
/* The history that is about to begin replaces this one, which ends at `last_index`. */
void standing_note_history_ends(struct standing *standing, uint64_t last_index);
/* Durably marks the WAL as lost, before the other members' removals are appended. */
int standing_begin_forcing(struct standing *standing, struct errmsg *msg);
/* Durably clears all findings, and begins a history in `term`. `by_flag` is false for a
 * recovery. */
int standing_end_forcing(struct standing *standing, bool by_flag, uint64_t term,
                         struct errmsg *msg);

/* ---- restore.c: restores that the other members follow (node/other_clusters.h) ---- */

void standing_note_awaits_peers(struct standing *standing, bool awaits);
/* Records `idle` and the time of this startup durably. Call it before Raft opens. */
int standing_note_idle(struct standing *standing, struct identity_idle idle,
                       struct errmsg *msg);
/* The member no longer votes, so that the restored data does not replace newer writes. */
void standing_abandon_restore(struct standing *standing);
/* This member no longer asks its peers to join its restored cluster. */
void standing_end_restore(struct standing *standing);

/* ---- directory_check.c: peers whose data directory was replaced ---- */

/* Gives the current identity to the transport. */
void standing_publish_identity(struct standing *standing);
/* Returns whether the text of an identity has this member's directory id, which only members
 * know. It authorizes a request whose sender has checked its client's permission. */
bool standing_is_members_identity(const struct standing *standing,
                                  struct bytes text);
/* Implements the transport's `admit` callback: decides whether to accept
 * messages from a peer with that identity. */
enum peers_verdict standing_admit_peer(struct standing *standing, uint64_t from,
                                       const char *text);

/* A rejoin is in progress at startup, or has ended. */
void standing_note_rejoin(struct standing *standing, bool is_active);
/* The leader has sent its identity to this rejoining member. Returns true if that ends the
 * wait: it does not conflict, has a history id, and is on disk. */
bool standing_note_admission(struct standing *standing, uint64_t from,
                             struct bytes text);
/* A rejoin has found only peers with another cluster id. */
void standing_note_other_cluster(struct standing *standing);

/* ---- new_peers.c ---- */

/* This member joins without data. `listed` is a peer's member list, or empty. */
void standing_note_join(struct standing *standing,
                        const struct cluster_list *listed);

/* ---- peer_copies.c: two processes with the id of another member ---- */

#define STANDING_PROCESS_PATH "/chorad/process"

/* Chooses and returns the id of this process. Call it once. */
uint64_t standing_choose_process_id(struct standing *standing);
/* Appends the body of GET STANDING_PROCESS_PATH. */
void standing_put_process(const struct standing *standing, struct buf *out);
/* Implements the transport's `judge_process` callback. */
enum peers_verdict standing_judge_process(struct standing *standing,
                                          uint64_t id, uint64_t process_id,
                                          bool at_url);

/* ---- own_url.c: two processes with this member's id ---- */

/* POST, from a peer that opens no streams. The recipient's id follows in hexadecimal. */
#define STANDING_DIALED_PATH "/chorad/dialed/"

/* Starts the check for a member with data, once the transport knows its peers. */
void standing_await_own_url(struct standing *standing);
/* Member `by`, which may be this one, has found another process at this member's
 * registered URL. Has no effect if a peer has dialed this process. */
void standing_note_copy(struct standing *standing, uint64_t by);
/* A peer has dialed this process, which is therefore at its registered URL. */
void standing_note_dialed(struct standing *standing);
bool standing_was_dialed(const struct standing *standing);

#endif

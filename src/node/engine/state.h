/* Reports Raft's state and the progress of applying. The role, the leader and the term are
 * those of the last update that the pump has carried out, so Raft itself may be ahead.
 * Only the main loop calls these functions. status.h is for other threads. */
#ifndef CHORAD_NODE_ENGINE_STATE_H
#define CHORAD_NODE_ENGINE_STATE_H

#include "chorad/raft.h"

struct engine;

/* ---- Raft ---- */

/* Returns whether Raft exists, which it does from engine_open_raft until engine_shut. */
bool engine_has_raft(const struct engine *engine);
/* Returns Raft, which the engine owns, or NULL. An update that the caller causes is
 * carried out by the next pump. Messages must go through engine_receive, and changes of
 * the configuration through engine_apply_conf_change. */
struct raft *engine_raft(const struct engine *engine);
/* Returns the index of the last entry in Raft's log. Raft must exist. */
uint64_t engine_last_index(const struct engine *engine);
/* Returns when engine_start was called (monotonic ns), or 0 before that. */
uint64_t engine_started_ns(const struct engine *engine);

/* ---- leadership ---- */

uint64_t engine_term(const struct engine *engine);
enum raft_role engine_role(const struct engine *engine);
bool engine_is_leader(const struct engine *engine);
/* Returns whether this member leads and has applied an entry of its own term, and
 * therefore every acknowledged write. */
bool engine_is_caught_up_leader(const struct engine *engine);
/* Returns whether this member leads a cluster that has no other member, not even a
 * learner. After the removal of the last other member, the result becomes true only when
 * all committed entries are applied. */
bool engine_leads_alone(const struct engine *engine);
/* Returns whether a leader is known. It may be this member. */
bool engine_has_leader(const struct engine *engine);
/* Returns the leader's id, or RAFT_NONE. */
uint64_t engine_leader(const struct engine *engine);
/* Returns when this member last became leader (monotonic ns), or 0. */
uint64_t engine_leader_since_ns(const struct engine *engine);

/* ---- the configuration at the applied index ---- */

/* These two results are valid until the next change or snapshot is applied. */
const struct raft_conf_state *engine_conf(const struct engine *engine);
const struct raft_ids *engine_voters(const struct engine *engine);
size_t engine_voter_count(const struct engine *engine);
bool engine_has_voter(const struct engine *engine, uint64_t id);
uint64_t engine_member_id(const struct engine *engine);
/* Returns whether this member is the only voter. */
bool engine_is_sole_voter(const struct engine *engine);
/* For the `apply` hook: applies a committed change to Raft and to engine_conf. After an
 * error, which is that of raft_apply_conf_change, engine_conf is unchanged. */
int engine_apply_conf_change(struct engine *engine,
                             const struct raft_conf_change *change);

/* ---- applying ---- */

/* Return the index and the term of the last entry that is completely applied. */
uint64_t engine_applied(const struct engine *engine);
uint64_t engine_applied_term(const struct engine *engine);
/* Returns whether the entry after engine_applied is half applied. */
bool engine_is_mid_entry(const struct engine *engine);
/* Returns whether the `may_apply` hook is holding back that entry. */
bool engine_apply_waits(const struct engine *engine);
/* Returns whether entries that were committed before startup are still being applied. */
bool engine_is_replaying(const struct engine *engine);
/* Returns whether a snapshot from the leader is replacing the state. Nothing is applied
 * from its append until it is installed. */
bool engine_is_installing(const struct engine *engine);

#endif

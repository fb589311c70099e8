/* Declares the engine's callbacks into the rest of the member. All must be set, and all
 * except `fatal` are called on the main loop. None may call engine_pump or step Raft,
 * unless its comment allows it. */
#ifndef CHORAD_NODE_ENGINE_HOOKS_H
#define CHORAD_NODE_ENGINE_HOOKS_H

#include "chorad/node_request.h"
#include "chorad/raft.h"

struct engine_hooks {
    /* Sends Raft messages to other members, and takes ownership of them. */
    void (*send)(void *arg, struct raft_message *messages, size_t n);
    /* Called before each entry is applied. False: the entry waits, and every pump asks
     * again. The wait must end without further entries. */
    bool (*may_apply)(void *arg, const struct raft_entry *entry);
    /* Applies a committed entry. engine_waiting finds its pending request, and
     * engine_respond completes it. False: only a part is applied, and the engine calls
     * again with the same entry after the loop has served its other work. */
    bool (*apply)(void *arg, const struct raft_entry *entry, uint64_t now_ns);
    /* Called after the committed entries of one Raft update have been applied. */
    void (*applied)(void *arg);
    /* Called at the end of each pump, unless the engine is halted. */
    void (*idle)(void *arg);
    /* Called once a snapshot from the leader is recorded in the WAL. Must
     * replace the state with it and then call engine_installed. */
    void (*install)(void *arg, const struct raft_snapshot *snapshot);
    /* Called when this member gains or loses leadership. */
    void (*leads)(void *arg, bool leads);
    /* Called when this member, as leader, has applied an entry of its own term and
     * therefore every acknowledged write. May be called several times in a term. */
    void (*caught_up)(void *arg);
    /* Returns false if this member is unfit to take over for its priority. */
    bool (*may_lead)(void *arg);
    /* Runs the member's periodic tasks. Called on every tick; may propose. */
    void (*tick)(void *arg, uint64_t now_ns);
    /* Returns since when (monotonic ns) that member has been reachable, or 0. */
    uint64_t (*active_since)(void *arg, uint64_t id);
    /* Returns whether the member is known to run chorad. */
    bool (*runs_chorad)(void *arg, uint64_t id);
    /* Returns whether the member was removed, or is leaving (remote.h). */
    bool (*is_removed)(void *arg, uint64_t id);
    /* Returns the store's backlog, for chorad/write_limits.h. */
    uint64_t (*unflushed_bytes)(void *arg);
    /* Starts to flush that backlog. Must call engine_flushed afterwards, also on failure. */
    void (*flush)(void *arg);
    /* Gives an internal request root's permissions. */
    void (*authorize)(void *arg, struct node_request *request);
    /* Before each attempt to propose the request: may replace its entry with one that
     * older members can apply. An error fails the request. */
    int (*adapt)(void *arg, struct node_request *request);
    /* Called once, on any thread, after an unrecoverable error. */
    void (*fatal)(void *arg, const char *why);
};

#endif

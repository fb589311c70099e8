/* Manages snapshots, which are log positions that the store has reached. A
 * snapshot record lets older WAL entries be released, a lagging member is sent
 * the newest snapshot, and a snapshot from the leader replaces this member's
 * whole state. */
#ifndef CHORAD_NODE_SNAPSHOT_H
#define CHORAD_NODE_SNAPSHOT_H

#include "node/members.h"

struct snapshotter {
    const struct node_config *config;
    struct engine *engine;
    struct domain *domain;
    struct members *members;

    char *dir;      /* where images from the leader lie */
    uint64_t index; /* of the newest record in the log */
    bool under_way; /* the next one is */
    struct snapshot_send *sends;
    uint64_t hold_until_ns;  /* entries behind one that was sent */
    struct install *install; /* from its coming to its cleaning up */
};

/* ---- log_release.c ---- */

/* After a pump: a record where one is due, and memory given back. */
void snapshotter_check(struct snapshotter *snapshotter);
/* The log before the index is in the store, and a record of that in the log. */
void snapshotter_release_log(struct snapshotter *snapshotter, uint64_t index);

/* ---- send.c ---- */

/* A SNAP message of Raft's: sends the newest there is. Takes it over. */
void snapshotter_send(struct snapshotter *snapshotter,
                      struct raft_message *message);
/* Sends the store to a member that is repairing its own; this member need not lead. The
 * SNAP message has term 0, so that Raft can never take it for a leader's. Its log_term is
 * this member's term, and its index is the image's size in bytes. */
void snapshotter_send_for_repair(struct snapshotter *snapshotter, uint64_t to);
static inline bool snapshotter_is_for_repair(const struct raft_message *message)
{
    return message->term == 0;
}
bool snapshotter_is_sending(const struct snapshotter *snapshotter, uint64_t to);
/* The peers are done with what was sent to that member. */
void snapshotter_sent(struct snapshotter *snapshotter, uint64_t id, bool ok);
/* The peers are gone: they have nothing of it any more. */
void snapshotter_forget_sends(struct snapshotter *snapshotter);

/* ---- install.c ---- */

/* Where the store is built that takes the place of the one in `kv_dir`;
 * malloc'ed. */
char *snapshotter_install_dir(const char *kv_dir);
/* A SNAP message has come with its image, which is taken over: looks whether it
 * is one, and gives it to Raft then. The request is answered. */
void snapshotter_take(struct snapshotter *snapshotter,
                      struct peers_request *request,
                      const struct raft_message *message, const char *path);
/* Its record is in the log. */
void snapshotter_install(struct snapshotter *snapshotter,
                         const struct raft_snapshot *snapshot);
/* The member is closed: what was prepared comes to nothing, or is done again at
 * the next start. */
void snapshotter_shut(struct snapshotter *snapshotter);

#endif

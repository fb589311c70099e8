/* Compares the descriptions of two members, which may belong to different clusters. Pure.
 *
 * A restore that replaces a cluster lists all members, but gives data to one. Its identity has
 * the restore's time until all of them have started. A caller must join only if its WAL
 * has received no entry since that time, so it gives up no write that the restore was not meant
 * to discard. Each side measures its own duration, so their clocks need not agree. A step
 * of one clock distorts its duration. */
#ifndef CHORAD_NODE_OTHER_CLUSTERS_COMPARE_H
#define CHORAD_NODE_OTHER_CLUSTERS_COMPARE_H

#include "chorad/identity.h"

/* A GET on the peer port, whose body is the result of member_view_format. */
#define COMPARE_PATH "/chorad/compare"
#define COMPARE_TIMEOUT_MS 2000

/* The values are the statuses of the response. */
enum comparison {
    /* The caller must join the restored cluster. The body is the member list. */
    COMPARE_RESTORED = 200,
    /* The responder would still follow a restore. */
    COMPARE_IDLE = 202,
    COMPARE_UNREMARKABLE = 204,
    /* Each of the two has a leader of its own. */
    COMPARE_SEPARATE = 409,
    /* The caller has run since the responder's restore, which is therefore abandoned. */
    COMPARE_OUTDATED = 410,
    /* The same with the two members exchanged. */
    COMPARE_CALLER_OUTDATED = 412,
    /* COMPARE_RESTORED must wait, because the responder is still asking its own peers, or
     * because only the leader can know that the caller has not joined before. */
    COMPARE_TOO_EARLY = 425,
    /* The request's delay may hide that the caller precedes the restore. It must ask again. */
    COMPARE_TOO_CLOSE = 503,
};

struct member_view {
    struct identity identity;
    uint64_t member_id; /* 0 until Raft is open */
    uint64_t cluster_id;
    uint64_t pending_id; /* the member id in its rejoin.pending, or 0 */
    uint64_t term;       /* Raft's current one; 0 until the WAL is read */
    uint64_t idle_ms;    /* since it last had a leader; 0 while it has one */
    bool has_leader;
    bool has_empty_log;
    bool follows_restores;
    bool is_opening; /* see announce.c */
    /* Its membership has the URL to which it sends this view. */
    bool lists_recipient;
};

/* What the responder knows besides the two views. */
struct compare_facts {
    /* Its settings or its membership have the caller's URL. */
    bool names_caller;
    /* The voter at that URL if it has never been seen in this cluster, or 0. */
    uint64_t unstarted_id;
    bool is_leader;
    bool awaits_peers; /* see other_clusters.h */
    /* The longest pause of its event loop, during which a request may have waited. */
    uint64_t longest_pause_ms;
    uint64_t now_ms; /* on its wall clock */
};

enum comparison compare_members(const struct member_view *own,
                                const struct member_view *caller,
                                const struct compare_facts *facts);

/* Returns whether the caller is opening a store that was restored after this member's last entry. */
bool compare_announces_restore(const struct member_view *own,
                               const struct member_view *caller);

/* Returns the time since `then_ms`, which is 0 if the clock was set back before it. */
uint64_t compare_age_ms(uint64_t then_ms, uint64_t now_ms);

/* Returns a member's JSON (chorad/cluster.h) with the view's fields. The caller frees it. */
char *member_view_format(const struct member_view *view,
                         const char *const *peer_urls);
/* Reads the view's fields. ERR_INVALID. */
int member_view_parse(struct bytes text, struct member_view *view);

#endif

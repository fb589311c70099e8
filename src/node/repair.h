/* The running member's part in a repair (chorad/repair.h): it searches for a source
 * when its own store is damaged, and serves as a source for other members. */
#ifndef CHORAD_NODE_REPAIR_H
#define CHORAD_NODE_REPAIR_H

#include "chorad/repair.h"
#include "node/snapshot.h"

#include <pthread.h>

#define REPAIR_PATH "/chorad/repair"

/* The result of the latest search for a source. A search that has failed is repeated. */
enum repair_search {
    SEARCH_NONE,
    SEARCH_FOUND,
    SEARCH_DELAYED, /* no member is reachable, or disk space is lacking */
    SEARCH_FAILED,
};

struct damage {
    const struct node_config *config;
    struct engine *engine;
    struct domain *domain;
    struct members *members;
    struct snapshotter *snapshotter;

    /* Any thread. */
    atomic_bool possible;     /* damage would start a search */
    atomic_bool damaged;      /* a record is damaged, or the hash differs */
    atomic_bool unalarmed;    /* damage for which no alarm has been raised */
    atomic_bool store_failed; /* nothing more can be applied */
    struct metric *found;

    enum repair_search search;
    uint64_t search_until_ns; /* 0: no search is in progress */
    uint64_t retry_ns;        /* no repair is attempted before this */
    uint64_t peers_key; /* detects that member/repair/peers needs an update */
    bool has_peers;
    bool saving_peers;
    bool peers_warned;
    bool disarms; /* an alarm from before the repair may be active */

    struct ask_all ask;
    struct buf request;
    bool asking;
    bool any_responded;
    struct errmsg refusal; /* the latest */
};

/* ---- detect.c ---- */

/* Called before the store is opened. */
void damage_init(struct damage *damage);
/* Called once the node has opened. */
void damage_open(struct damage *damage);

/* Reports a damaged record or, with `failed`, a store that damage has made
 * unusable. Returns false if the member is stopping and will not act on it. Any
 * thread. */
bool damage_report(struct damage *damage, bool failed);

/* Whether damage has been reported since startup. Any thread. */
bool damage_is_found(const struct damage *damage);

/* Returns 0 if a repair is possible. ERR_AGAIN: a repair has just failed. Other
 * errors: the settings, the limit or the lack of other members rule a repair
 * out. */
int damage_may_repair(const struct damage *damage, struct errmsg *why);
void repair_log_failure(const char *why);

/* Writes the marker; the caller then restarts the process. False if that has failed. */
bool damage_request_repair(struct damage *damage, const char *reason);

/* Called on every tick. Searches for a source while a record is damaged. */
void damage_check(struct damage *damage, uint64_t now_ns);

/* ---- files.c ---- */

/* Returns the members that can be sources. The list is empty if the file is missing or
 * damaged. */
struct cluster_list repair_read_peers(const struct node_config *config);

/* Before the store is opened: puts the damaged store back if a crash came between a
 * repair's two renames. */
int repair_undo_rename(const struct node_config *config, struct errmsg *msg);

/* ---- replace.c ---- */

/* Whether the damaged store, which must be closed, still shows the last entry that the WAL
 * must have. True after an I/O error, which the repair reports. */
bool repair_can_check_wal(const struct node_config *config);

/* ---- disarm.c ---- */

/* Whether a CORRUPT alarm names this member although it has found no damage, and a repair
 * would be possible. */
bool damage_is_suspected(const struct damage *damage);

/* Called on every tick once the member has caught up with the log. True: its
 * CORRUPT alarm is from before the repair, so the caller disarms it. */
bool damage_alarm_is_stale(struct damage *damage);

/* ---- serve.c ---- */

/* Handles POST REPAIR_PATH. */
void damage_serve_repair(struct damage *damage, struct peers_request *request,
                         struct bytes body);

/* ---- scrub.c ---- */

struct scrub {
    /* Set by the owner. */
    struct engine *engine;
    struct domain *domain;
    uint64_t interval_ns; /* 0: never */

    uint64_t due_ns;
    uint64_t completed_ns;
    struct engine_thread thread;
    struct metric *age;
    struct metric *passes;
    struct metric *bytes;
    struct metric *store_findings;
    struct metric *wal_findings;
    /* The latest pass found that a needed WAL segment has lost synced records. */
    atomic_bool wal_damaged;

    /* Owned by the scrub thread while it runs. */
    uint64_t snapshot_index;
    uint64_t since_ns; /* see pacing_pause */
    bool completed;
};

void scrub_open(struct scrub *scrub, bool repair_failed, uint64_t now_ns);
/* Called on every tick. `snapshot_index` is that of the WAL's newest snapshot record. */
void scrub_check(struct scrub *scrub, uint64_t snapshot_index, uint64_t now_ns);

#endif

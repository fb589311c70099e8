/* The running member's part in a repair (chorad/repair.h): it decides what to do about
 * damage in its own store, and serves as a source for other members. */
#ifndef CHORAD_NODE_REPAIR_H
#define CHORAD_NODE_REPAIR_H

#include "chorad/repair.h"
#include "node/snapshot.h"

#include <pthread.h>

#define REPAIR_PATH "/chorad/repair"

/*   SOUND --damage--> SEARCHING --a source responds--> RESTARTING
 *                       |   ^
 *             no source v   | after a pause
 *                      DAMAGED                                     */
enum repair_state {
    REPAIR_SOUND,
    REPAIR_SEARCHING,
    REPAIR_RESTARTING,
    REPAIR_DAMAGED,
};

struct repairs {
    const struct node_config *config;
    struct engine *engine;
    struct domain *domain;
    struct members *members;
    struct snapshots *snapshots;

    /* Any thread. */
    atomic_bool possible; /* damage would start a search */
    atomic_bool reported; /* damage that the loop has not dealt with yet */
    atomic_bool store_failed;
    struct metric *found;

    enum repair_state state;
    uint64_t search_until_ns;
    uint64_t retry_ns;  /* no repair is attempted before this */
    uint64_t peers_key; /* changes when member/repair/peers may have to */
    bool has_peers;
    bool peers_warned;
    bool disarms; /* an alarm from before the repair may be active */

    struct node_transfer hand_over;

    struct ask_all ask;
    struct buf request;
    bool asking;
    bool has_source;
    struct errmsg refusal; /* the latest */
};

/* ---- detect.c ---- */

/* Called before the store is opened. */
void repairs_init(struct repairs *repairs);
/* Called once the node has opened. */
void repairs_open(struct repairs *repairs);

/* Any thread: a record is damaged, or the store has `failed` because of damage. False:
 * no repair will be attempted, and the caller raises the alarm or stops the member. */
bool repairs_report(struct repairs *repairs, bool failed);

/* The loop: the member cannot continue with this store. Writes the marker and calls the
 * config's `restart_to_repair`. False if no repair is possible. */
bool repairs_restart_now(struct repairs *repairs, const char *reason);

/* The loop: like repairs_restart_now, but a leader first hands over leadership. It halts
 * the engine meanwhile, for at most one election timeout. */
bool repairs_halt(struct repairs *repairs, const char *reason);

/* Called on every tick. True: reported damage cannot be repaired, so the caller raises
 * the CORRUPT alarm. */
bool repairs_check(struct repairs *repairs, uint64_t now_ns);

/* ---- disarm.c ---- */

/* Whether a CORRUPT alarm names this member although it has found no damage, and a repair
 * would be possible. */
bool repairs_is_suspected(const struct repairs *repairs);

/* Called on every tick once the member has caught up with the log. True: its
 * CORRUPT alarm is from before the repair, so the caller disarms it. */
bool repairs_alarm_is_stale(struct repairs *repairs);

/* ---- serve.c ---- */

/* Handles POST REPAIR_PATH. */
void repairs_serve(struct repairs *repairs, struct peers_request *request,
                   struct bytes body);

/* ---- scrub.c ---- */

struct scrub {
    /* Set by the owner. */
    struct engine *engine;
    struct domain *domain;
    const char *wal_dir;
    uint64_t interval_ns; /* 0: never */

    uint64_t due_ns;
    uint64_t completed_ns;
    bool running;
    pthread_t thread;
    struct node_task ended;
    struct metric *age;
    struct metric *passes;
    struct metric *bytes;
    struct metric *store_findings;
    struct metric *wal_findings;
    /* Set by the thread, and never cleared: the WAL has lost synced records. */
    atomic_bool wal_damaged;

    /* The thread's while it runs. */
    uint64_t snapshot_index;
    uint64_t since_ns; /* see pacing_pause */
    bool completed;
};

void scrub_open(struct scrub *scrub, uint64_t now_ns);
/* Called on every tick. `snapshot_index` is that of the WAL's newest snapshot record. */
void scrub_check(struct scrub *scrub, uint64_t snapshot_index, uint64_t now_ns);

#endif

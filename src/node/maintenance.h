/* Runs a member's background tasks: publishing its name, raising alarms,
 * compacting, and comparing its data with other members. */
#ifndef CHORAD_NODE_MAINTENANCE_H
#define CHORAD_NODE_MAINTENANCE_H

#include "node/members.h"
#include "node/quota.h"

struct auto_defrag;
struct compactor;
struct corrupt_check;

struct maintenance {
    const struct node_config *config;
    struct engine *engine;
    struct domain *domain;
    struct members *members;
    struct quota *quota;

    atomic_bool published;     /* the member is ready for clients */
    bool publish_due;          /* retry the publication at the next tick */
    atomic_uint alarm_raising; /* bit mask of pending alarm proposals */
    struct compactor *compactor;
    struct auto_defrag *auto_defrag; /* allocated at its first check */
    uint64_t last_tokens_ns;

    struct corrupt_check *corrupt_check; /* in progress, or NULL */
    struct corrupt_check *compact_check;
    struct corrupt_check *own_check;
    bool outvoted; /* the result of own_check */
    struct metric *mismatches;
    uint64_t own_due_ns;
    uint64_t corrupt_due_ns;
    uint64_t compact_due_ns;
    int64_t compact_checked_rev;
};

/* ---- maintenance.c ---- */

void maintenance_open(struct maintenance *maintenance, uint64_t now_ns);
void maintenance_close(struct maintenance *maintenance);
/* Runs the maintenance tasks that are due. Called on every tick. */
void maintenance_check(struct maintenance *maintenance, uint64_t now_ns);

/* ---- auto_defrag.c ---- */

/* Called on every tick. */
void maintenance_auto_defrag(struct maintenance *maintenance, uint64_t now_ns);

/* ---- publish.c ---- */

/* Proposes this member's name and client URLs, and retries until they are
 * applied. Then calls the config's `ready`. */
void maintenance_publish(struct maintenance *maintenance);

/* ---- raise_alarm.c ---- */

/* Proposes an alarm for this member, unless one is active or already proposed. `type`
 * must be ALARM_CORRUPT, because only quota/nospace.c raises NOSPACE. Any thread. */
void maintenance_raise_alarm(struct maintenance *maintenance,
                             enum alarm_type type);

/* Logs `message` and proposes to disarm the alarm, unless there is no leader or an
 * earlier proposal is pending. The caller repeats the call until the alarm is gone. */
void maintenance_disarm(struct maintenance *maintenance, struct alarm alarm,
                        const char *message);

/* On the leader: disarms one alarm of a member that was removed. */
void maintenance_disarm_removed(struct maintenance *maintenance);

/* ---- corrupt.c ---- */

/* Called on every tick. While this member is `suspected`, it compares its hashes with
 * those of the others from time to time. Returns true, once, if a majority agrees on
 * another hash. */
bool maintenance_check_own_hash(struct maintenance *maintenance, bool suspected,
                                uint64_t now_ns);

/* ---- corrupt_initial.c ---- */

/* Compares this member's hash `own` with those of the others at startup. Blocks.
 * ERR_CORRUPT if another member's hash differs. */
int maintenance_check_initially(struct maintenance *maintenance,
                                const struct mvcc_hash *own,
                                struct errmsg *msg);

#endif

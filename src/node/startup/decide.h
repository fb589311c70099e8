/* Decides what a member does at startup, and when it finds damage or learns of its
 * removal. Pure. docs/internals/startup.md has the rules and prints the table.
 *
 * The facts are in groups, and one value of each group holds at a time. A row of the
 * table matches if, in each group that it names, one of the named values holds. The
 * first matching row is the decision. */
#ifndef CHORAD_NODE_STARTUP_DECIDE_H
#define CHORAD_NODE_STARTUP_DECIDE_H

#include <stdbool.h>
#include <stddef.h>

#define STARTUP_GROUPS 14
#define STARTUP_GROUP_SIZE 16
#define STARTUP_GROUP(n) ((n)*STARTUP_GROUP_SIZE + 1)

enum startup_fact {
    PHASE_STARTUP = STARTUP_GROUP(0),
    PHASE_RUNNING,

    WAL_NONE = STARTUP_GROUP(1), /* no Raft state, and the store is empty */
    WAL_UNUSED, /* the member has no data and has never had a leader */
    WAL_SOUND,
    WAL_UNCHECKED, /* readable, but no store shows how far it must reach */
    WAL_BEHIND,    /* readable, but known to lack acknowledged entries */
    WAL_DAMAGED,   /* unreadable, missing or older than the store */
    WAL_FOREIGN,   /* --wal-dir is from before the data directory's restore */

    STORE_SOUND = STARTUP_GROUP(2),
    STORE_BAD_RECORD, /* entries can still be applied */
    STORE_UNUSABLE,

    REPAIR_POSSIBLE = STARTUP_GROUP(3),
    REPAIR_DELAYED, /* it waits for disk space or for a reachable source */
    REPAIR_FAILED,
    REPAIR_IMPOSSIBLE,

    ID_VALID = STARTUP_GROUP(4),
    ID_REPLACED, /* the peers know this id with another directory */
    ID_REMOVED,
    ID_DIVERGED, /* the leader's log contradicts entries that are committed here */

    REJOIN_NONE = STARTUP_GROUP(5),
    REJOIN_PENDING, /* requested, and not yet announced to any peer */

    INSTRUCTION_NONE = STARTUP_GROUP(6),
    INSTRUCTION_FORCE, /* --force-new-cluster, unless identity.forced is set */
    INSTRUCTION_RECOVER,

    AUTO_OFF = STARTUP_GROUP(7), /* --auto-rejoin */
    AUTO_ON,

    INITIAL_NEW = STARTUP_GROUP(8), /* --initial-cluster-state */
    INITIAL_EXISTING,

    SIZE_SEVERAL = STARTUP_GROUP(9),
    SIZE_ONE,

    /* The peers' record of this member's peer URL. Of two different responses, the
     * later value counts. */
    PEERS_UNASKED = STARTUP_GROUP(10),
    PEERS_SILENT,
    PEERS_UNLISTED,
    PEERS_EXPECTING, /* listed as a member that has yet to start, as this one */
    /* Listed under another id by a cluster that the settings do not describe. Only for
     * a founder without data and without --auto-rejoin. */
    PEERS_OTHER_CLUSTER,
    PEERS_ADDED, /* with RESIZE_ON: listed as a new learner that has no WAL here */
    PEERS_UNDECIDED, /* listed by a peer that has not caught up itself */
    PEERS_REFUSING,  /* listed by a peer without --auto-rejoin */
    PEERS_OTHER_HISTORY,
    PEERS_OFFERING,
    PEERS_RESTORED, /* listed by a peer that was restored after this member's last entry */

    /* Whether the others serve without this member. */
    QUORUM_NO = STARTUP_GROUP(11),
    QUORUM_YES,

    RESIZE_OFF = STARTUP_GROUP(12),
    RESIZE_ON, /* the member runs under `chorad cluster start` */

    BACKUP_UNLISTED = STARTUP_GROUP(13),
    BACKUP_NONE, /* also if --start-empty-after names its newest history */
    BACKUP_FOUND,
};

/* Zeroed facts have the first value of each group. */
struct startup_facts {
    unsigned char offsets[STARTUP_GROUPS];
};

void startup_set(struct startup_facts *facts, enum startup_fact fact);
bool startup_is(const struct startup_facts *facts, enum startup_fact fact);

enum startup_action {
    /* After these five, the facts have changed and the decision is made again. */
    ACTION_ASK,
    ACTION_LIST_BACKUP,
    ACTION_WAIT,
    ACTION_IGNORE_FORCE,
    ACTION_CANCEL_REJOIN,

    ACTION_RUN,
    ACTION_FOUND,
    ACTION_JOIN,
    ACTION_FORCE,
    ACTION_RECOVER,
    ACTION_REPAIR,
    ACTION_REJOIN,
    ACTION_FOLLOW_RESTORE, /* give up the data, and restart to join */
    ACTION_REFUSE_CLIENTS, /* but continue in Raft */
    ACTION_ALARM,
    ACTION_LEAVE, /* shut down as a removed member */
    ACTION_EXIT,
};

#define STARTUP_CONDITIONS_MAX 10

struct startup_row {
    enum startup_fact when[STARTUP_CONDITIONS_MAX]; /* ends at the first 0 */
    enum startup_action action;
    const char *reason; /* for the server log */
};

extern const struct startup_row startup_table[];
extern const size_t startup_table_rows;

bool startup_matches(const struct startup_row *row,
                     const struct startup_facts *facts);

/* Never NULL: the last row matches all facts. */
const struct startup_row *startup_decide(const struct startup_facts *facts);

#endif

/* Chooses the term of the first election after a restore or a recovery.
 *
 * Both can keep the cluster ID, and clients such as Patroni reject a response whose term is
 * below one that they have seen under that ID. The data does not show which terms the
 * cluster reached later, or which an earlier restore has used. The term therefore comes
 * from the clock, which advances faster than a cluster holds elections.
 *
 * Only a campaign uses this term. The WAL of a restore stays at term 1, so the logs of all
 * members match, and a member that starts late follows the leader without an election. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "chorad/data_dir.h"

/* A member refuses a term that is 2^40 above its own (raft/refuse.c), and a new member
 * starts at 0. Unix time in milliseconds would exceed that; this unit lasts until 2286. */
#define NS_PER_TERM (10 * NS_PER_MS)
#define FIRST_TERM_MAX UINT64_C(1000000000000)
/* The elections that may have followed the source, if the clock is of no use. */
#define LATER_ELECTIONS 1000

/* Returns the highest term that the data is known to have had. */
static uint64_t known_term(const struct boot *boot)
{
    uint64_t own = boot->log.hard_state.term;
    uint64_t source = data_read_number(
        data_path(boot->startup->config->data_dir, DATA_SOURCE_TERM).text);

    /* No member could join a cluster with a higher term. */
    return source > own && source < FIRST_TERM_MAX ? source : own;
}

/* A recovery begins a history in the next term. The files still show that after a restart before
 * the first election, which an increase of the revision always causes. */
static bool recovery_lacks_election(const struct boot *boot)
{
    const struct startup *startup = boot->startup;

    return standing_identity(startup->standing)->history_term >
               boot->log.hard_state.term &&
           file_exists(
               data_path(startup->config->data_dir, DATA_RECOVERY_DONE).text);
}

uint64_t boot_first_term(const struct boot *boot, enum startup_action action)
{
    uint64_t now = clock_wall_ns() / NS_PER_TERM;
    uint64_t known;

    if (action != ACTION_FORCE && !recovery_lacks_election(boot) &&
        !boot_wal_is_restored(boot))
        return 0;
    known = known_term(boot);
    /* A term from a clock that is centuries ahead would not be valid. */
    if (now > known)
        return now < FIRST_TERM_MAX ? now : known + LATER_ELECTIONS;
    log_warn(
        "the clock is behind the time of an earlier restore or recovery, "
        "so the new Raft term may be lower than one that clients have seen",
        LOG_U64("known-term", known), LOG_U64("clock-term", now),
        LOG_STR("remedy", "check the clock, and restart any client that "
                          "rejects the cluster's responses as stale"));
    return known + LATER_ELECTIONS;
}

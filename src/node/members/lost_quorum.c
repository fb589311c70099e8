/* Reports a lasting loss of the quorum. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"

#define QUIET_ELECTION_TIMEOUTS 10
#define QUORUM_LOG_EVERY_NS (60 * NS_PER_S)

void members_check_quorum(struct members *members, uint64_t now_ns)
{
    const struct engine *engine = members->engine;
    uint64_t quiet_ns = QUIET_ELECTION_TIMEOUTS * engine_election_ns(engine);
    const char *mismatch;

    /* The first leader's term is at least 2. Before term 2, there is nothing to
     * recover. A member does not campaign during a replay. */
    if (engine_has_leader(engine) || engine_term(engine) < 2 ||
        standing_facts(members->standing).is_copy ||
        engine_is_replaying(engine) || members->leader_seen_ns == 0)
        members->leader_seen_ns = now_ns;
    if (now_ns - members->leader_seen_ns < quiet_ns ||
        !log_rate_is_due(&members->quorum_log_ns, now_ns, QUORUM_LOG_EVERY_NS))
        return;
    mismatch = members_listener_mismatch(members);
    /* Members with TLS settings reach a URL that is about to become https. */
    if (mismatch != NULL && !members_tls_url_is_pending(members)) {
        log_error("this member has no leader, and its peer listener does not "
                  "match its registered peer URL",
                  LOG_STR("remedy", mismatch));
        return;
    }
    log_warn(
        "this member has no leader; the cluster may have lost its quorum",
        LOG_NS("duration", now_ns - members->leader_seen_ns),
        LOG_U64("voters", engine_voter_count(engine)),
        LOG_U64("reachable-voters",
                engine_connected_since(engine, now_ns, true)),
        LOG_STR("remedy",
                "start the other members or repair the network; if a majority "
                "is permanently lost, stop the remaining members and use "
                "`chorad recover` (see `chorad recover --help`)"));
}

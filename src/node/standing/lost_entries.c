/* Detects that this member's WAL has lost entries or has diverged, and that an
 * unchecked WAL is complete. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"

#include <string.h>

/* Two kinds of refused message are evidence about this member's own data: a
 * heartbeat that commits entries which it lacks, and entries that contradict
 * its committed ones. A single invalid message must not stop a member, so each
 * is recorded only as a claim. The claim is accepted if no valid heartbeat from
 * the leader refutes it within an election timeout. */
static void note_refusal_as_claim(struct standing *standing, uint64_t term,
                                  const char *refusal)
{
    struct claim *claim = strcmp(refusal, RAFT_COMMIT_BEYOND_LOG) == 0
                              ? &standing->loss_claim
                          : strcmp(refusal, RAFT_CONTRADICTS_COMMITTED) == 0
                              ? &standing->divergence_claim
                              : NULL;

    if (claim != NULL && claim->term == 0 &&
        !engine_is_leader(standing->engine))
        *claim = (struct claim){.term = term};
}

/* A leader of a later term has seen no acknowledgement from this member, so its
 * heartbeat does not refute a loss. A nonzero commit index refutes a
 * divergence, because it shows that the two logs have matched. */
static void refute_claims(struct standing *standing,
                          const struct raft_message *heartbeat)
{
    if (heartbeat->term < engine_term(standing->engine))
        return;
    if (heartbeat->term <= standing->loss_claim.term)
        standing->loss_claim.term = 0;
    if (heartbeat->commit > 0)
        standing->divergence_claim.term = 0;
}

void standing_note_message(struct standing *standing,
                           const struct raft_message *message,
                           const char *refusal)
{
    CHECK(!standing->lost_entries);
    standing_note_process_heard(standing, message->from);
    if (refusal != NULL)
        note_refusal_as_claim(standing, message->term, refusal);
    else if (message->type == RAFT_MSG_HEARTBEAT)
        refute_claims(standing, message);
}

static bool claim_stands(const struct standing *standing, struct claim *claim)
{
    return claim->term != 0 &&
           ++claim->ticks >= engine_election_ticks(standing->engine);
}

void standing_check_claims(struct standing *standing)
{
    if (standing_verdict(standing).is_excluded)
        return;
    standing->diverged = claim_stands(standing, &standing->divergence_claim);
    if (!claim_stands(standing, &standing->loss_claim))
        return;
    standing->lost_entries = true;
    standing_enforce(standing);
    log_error(
        "the leader has seen this member acknowledge entries that its WAL "
        "lacks; its directory may have been put back from an older copy",
        LOG_U64("term", standing->loss_claim.term),
        LOG_U64("last-index", engine_last_index(standing->engine)));
}

/* The entry that publishes this startup's attributes follows every entry that
 * the member can have acknowledged in an earlier run. The WAL is therefore
 * complete once it holds that entry. */
void standing_check_wal_is_complete(struct standing *standing)
{
    const struct engine *engine = standing->engine;

    if (!standing->identity.wal_unchecked || !engine_has_raft(engine))
        return;
    if (standing->complete_index == 0)
        standing->complete_index = engine_applied(engine);
    if (raft_synced_index(engine_raft(engine)) < standing->complete_index)
        return;
    standing->identity.wal_unchecked = false;
    standing->identity_changed = true;
    log_info(
        "the leader has brought this member up to date, so it votes again");
}

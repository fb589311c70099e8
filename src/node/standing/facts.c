/* Collects the facts for standing_decide, and puts its verdict into effect. */
#include "internal.h"

#include "chorad/base/log.h"

struct standing_facts standing_facts(const struct standing *standing)
{
    const struct engine *engine = standing->engine;

    return (struct standing_facts){
        .awaits_founders = identity_awaited(&standing->identity) != 0,
        .awaits_admission = standing->awaits_admission,
        .awaits_own_url = standing->own_url.awaited,
        .awaits_peers =
            standing->awaits_peers ||
            standing->identity.restored_ms == IDENTITY_RESTORE_ABANDONED,
        .wal_unchecked = standing->identity.wal_unchecked,
        .loss_suspected = standing->loss_claim.term != 0,
        .lost_entries = standing->lost_entries,
        .diverged = standing->diverged,
        .is_removed = standing->removal != OWN_REMOVAL_NONE,
        .is_copy = standing->is_copy,
        .refused_as_replaced = standing->refused_as_replaced,
        .has_no_history =
            engine_has_raft(engine) && standing_has_no_history(standing),
        .founded_alone =
            standing->founded_beside && engine_is_sole_voter(engine),
        .data_refusal = standing->data_refusal,
    };
}

struct standing_verdict standing_verdict(const struct standing *standing)
{
    struct standing_facts facts = standing_facts(standing);

    return standing_decide(&facts);
}

bool standing_may_exchange(const struct standing *standing,
                           enum raft_message_type type)
{
    return standing_allows(standing_verdict(standing).messages, type);
}

void standing_enforce(struct standing *standing)
{
    struct standing_verdict verdict = standing_verdict(standing);

    atomic_store(&standing->refusal, verdict.refusal);
    /* An exclusion is logged where it is found, together with its evidence. */
    if (verdict.refusal != NULL && !verdict.is_excluded)
        log_error("refusing clients", LOG_STR("reason", verdict.refusal));
    if (verdict.is_excluded && engine_has_raft(standing->engine))
        raft_step_down(engine_raft(standing->engine));
}

const char *standing_refusal(const struct standing *standing)
{
    return atomic_load_explicit(&standing->refusal, memory_order_relaxed);
}

void standing_note_data_refusal(struct standing *standing, const char *reason)
{
    if (standing->data_refusal == reason)
        return;
    standing->data_refusal = reason;
    standing_enforce(standing);
}

void standing_note_caught_up(struct standing *standing)
{
    atomic_store(&standing->caught_up, true);
}

bool standing_has_caught_up(const struct standing *standing)
{
    return atomic_load_explicit(&standing->caught_up, memory_order_acquire);
}

/* Reports Raft's state and the progress of applying to the main loop. */
#include "internal.h"

bool engine_has_raft(const struct engine *engine)
{
    return engine->raft != NULL;
}

struct raft *engine_raft(const struct engine *engine)
{
    return engine->raft;
}

uint64_t engine_last_index(const struct engine *engine)
{
    return raft_last_index(engine->raft);
}

uint64_t engine_started_ns(const struct engine *engine)
{
    return engine->leadership.opened_ns;
}

uint64_t engine_term(const struct engine *engine)
{
    return engine->term;
}

enum raft_role engine_role(const struct engine *engine)
{
    return engine->role;
}

bool engine_is_leader(const struct engine *engine)
{
    return engine->role == RAFT_LEADER;
}

bool engine_is_caught_up_leader(const struct engine *engine)
{
    return engine->role == RAFT_LEADER && engine->applied_term == engine->term;
}

bool engine_leads_alone(const struct engine *engine)
{
    return engine->reads.alone;
}

bool engine_has_leader(const struct engine *engine)
{
    return engine->leader != RAFT_NONE;
}

uint64_t engine_leader(const struct engine *engine)
{
    return engine->leader;
}

uint64_t engine_leader_since_ns(const struct engine *engine)
{
    return engine->leadership.since_ns;
}

const struct raft_conf_state *engine_conf(const struct engine *engine)
{
    return &engine->conf;
}

const struct raft_ids *engine_voters(const struct engine *engine)
{
    return &engine->conf.voters;
}

size_t engine_voter_count(const struct engine *engine)
{
    return engine->conf.voters.count;
}

bool engine_has_voter(const struct engine *engine, uint64_t id)
{
    return raft_ids_has(&engine->conf.voters, id);
}

uint64_t engine_member_id(const struct engine *engine)
{
    return engine->member_id;
}

bool engine_is_sole_voter(const struct engine *engine)
{
    const struct raft_ids *voters = &engine->conf.voters;

    return voters->count == 1 && voters->ids[0] == engine->member_id;
}

int engine_apply_conf_change(struct engine *engine,
                             const struct raft_conf_change *change)
{
    struct raft_conf_state conf = {0};
    int err = raft_apply_conf_change(engine->raft, change, &conf);

    if (err < 0)
        return err;
    raft_conf_state_close(&engine->conf);
    engine->conf = conf;
    return 0;
}

uint64_t engine_applied(const struct engine *engine)
{
    return engine->applied;
}

uint64_t engine_applied_term(const struct engine *engine)
{
    return engine->applied_term;
}

bool engine_is_mid_entry(const struct engine *engine)
{
    return engine->applying;
}

bool engine_apply_waits(const struct engine *engine)
{
    return engine->apply_waits;
}

bool engine_is_replaying(const struct engine *engine)
{
    return engine->replay.active;
}

bool engine_is_installing(const struct engine *engine)
{
    return engine->replacing;
}

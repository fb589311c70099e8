/* Gives each client connection a place, or keeps it as a newcomer until holder_rules.h decides. */
#include "internal.h"

#include "chorad/base/units.h"

/* For how long after a refusal more clients are expected from the same holder. */
#define REFUSAL_MEMORY_NS (5 * NS_PER_S)

bool shards_refuse_largest_holder(struct shards *shards)
{
    const struct place_counts counts = holders_count(&shards->holders);

    return counts.all >= shards->holders.places_max &&
           holder_rank_of(&counts, 0) != HOLDER_EVEN;
}

static void note_refusal(struct connection *c)
{
    c->holding.address->refusing_until_ns =
        c->shard->now_ns + REFUSAL_MEMORY_NS;
}

/* An overdue arrival is not identified first, or every client in the backlog would wait longer
 * and longer. It replaces an idle connection, or is closed if its address has just been refused.
 * A gRPC client whose connection is closed before the server's first frame backs off, whereas
 * it reconnects at once after any later close. Returns false if the arrival is a newcomer. */
static bool settle_overdue(struct connection *c)
{
    if (evict_idle_for(c))
        return true;
    if (c->shard->now_ns >= c->holding.address->refusing_until_ns)
        return false;
    note_refusal(c);
    metric_inc(c->shard->shards->evicted[EVICTION_REFUSED]);
    connection_abort(c);
    return true;
}

void newcomer_arrive(struct connection *c)
{
    struct place_counts counts;

    holding_open(c);
    if (holding_take_free_place(c))
        return;
    counts = holders_count(&c->shard->shards->holders);
    if (holder_rank_of(&counts, 0) == HOLDER_EVEN) {
        if (!evict_idle_for(c))
            holding_take_place(c);
        return;
    }
    c->newcomer.accepted_ns = c->shard->now_ns;
    c->newcomer.queued_ns = time_without_output_ns(c->fd);
    if (!newcomer_is_overdue(c->newcomer.queued_ns) || !settle_overdue(c))
        list_add(&c->shard->newcomers, &c->newcomer.link);
}

static struct newcomer_facts facts_of_newcomer(
    const struct connection *c, const struct place_counts *counts)
{
    return (struct newcomer_facts){
        .rank = holder_rank_of(counts, holder_of(c)->places),
        .is_identified = c->holding.is_identified,
        .has_stream = c->holding.has_stream,
        .is_idle = connection_has_no_request(c) && !backlog_has_unread_input(c),
        .queued_ns = c->newcomer.queued_ns,
        .served_ns = c->shard->now_ns - c->newcomer.accepted_ns};
}

/* A client that reconnects without making a call shows no user, so the connections of its
 * address are counted as well. */
static void refuse_newcomer(struct connection *c, enum holder_rank rank,
                            const struct place_counts *counts)
{
    if (holder_is_large(rank))
        eviction_warn_of_holder(c);
    if (holder_is_large(rank) || holder_is_large(holder_rank_of(
                                     counts, c->holding.address->connections)))
        note_refusal(c);
    connection_evict(c, EVICTION_REFUSED);
}

/* A large holder's newcomer can replace only an idle connection, and only after its first call.
 * Otherwise idle clients that reconnect at once would evict each other without end.
 * *may_find_idle saves further searches after one has failed. */
static void review_newcomer(struct connection *c, bool *may_find_idle)
{
    const struct place_counts counts =
        holders_count(&c->shard->shards->holders);
    const struct newcomer_facts facts = facts_of_newcomer(c, &counts);
    enum newcomer_step step = newcomer_next_step(&facts);

    if (step != NEWCOMER_PLACED && facts.is_identified && *may_find_idle) {
        *may_find_idle = evict_idle_for(c);
        if (*may_find_idle)
            return;
    }
    if (step == NEWCOMER_PLACED)
        holding_take_place(c);
    else if (step == NEWCOMER_REFUSED || connection_is_evictable(c))
        refuse_newcomer(c, facts.rank, &counts);
}

void newcomers_review(struct shard *shard)
{
    bool may_find_idle = true;

    LIST_FOR_EACH (link, &shard->newcomers) {
        struct connection *c =
            container_of(link, struct connection, newcomer.link);

        if (!c->aborted && !holding_take_free_place(c))
            review_newcomer(c, &may_find_idle);
        if (c->aborted || c->holding.has_place)
            list_detach(link);
    }
}

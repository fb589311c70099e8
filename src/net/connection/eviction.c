/* Finds and closes the connection of a shard whose loss harms least: an idle one, or else the
 * quietest one of the largest holder (holder_rules.h). */
#include "internal.h"

#include "chorad/base/units.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

/* Bounds the time of one search. */
#define EVICT_CANDIDATES 256
/* A connection is not evicted as idle during its grace period, so that its client has time for
 * the next request. Progress restarts the period: a step of the TLS handshake, the end of a
 * request, or PROGRESS_BYTES of input. Less input does not, or a client could keep its descriptor
 * by sending a byte now and then. */
#define PROGRESS_BYTES (16u << 10)

/* ---- idle connections ---- */

/* A health check's period is not restarted, so that a few busy connections cannot keep all the
 * descriptors from a liveness probe. */
void connection_note_progress(struct connection *c)
{
    if (c->kind == CONNECTION_CLIENT)
        c->grace_from_ns = c->shard->now_ns;
}

void eviction_note_input(struct connection *c, size_t len)
{
    if (c->read_bytes % PROGRESS_BYTES + len >= PROGRESS_BYTES)
        connection_note_progress(c);
    holding_check_agent(c);
}

uint64_t time_without_output_ns(int fd)
{
    struct tcp_info info;
    socklen_t len = sizeof(info);

    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0
               ? info.tcpi_last_data_sent * NS_PER_MS
               : 0;
}

/* A client that has made no progress yet may have used up its grace period in the backlog. */
static bool is_past_grace(const struct connection *c)
{
    uint64_t grace_ns = c->shard->shards->limits[c->kind].grace_ns;

    return c->grace_from_ns + grace_ns <= c->shard->now_ns ||
           (connection_written(c) == 0 && !c->dirty &&
            (c->kind != CONNECTION_CLIENT || c->read_bytes < PROGRESS_BYTES) &&
            time_without_output_ns(c->fd) >= grace_ns);
}

bool connection_has_no_request(const struct connection *c)
{
    return c->finishing
               ? c->lingering
               : c->protocol->is_idle != NULL && c->protocol->is_idle(c->state);
}

bool connection_is_evictable(const struct connection *c)
{
    return !c->aborted && connection_has_no_request(c) && is_past_grace(c) &&
           !backlog_has_unread_input(c);
}

/* ---- closing ---- */

void connection_evict(struct connection *c, enum eviction_reason reason)
{
    metric_inc(c->shard->shards->evicted[reason]);
    if (c->protocol->drain != NULL && !c->finishing)
        c->protocol->drain(c->state);
    (void)connection_flush(c);
    connection_abort(c);
}

/* Only HTTP/2 has pings. A gRPC client connects to every member, even before it has a call for it. */
static bool is_established(const struct connection *c)
{
    return c->holding.calls.last_ns != 0 || c->protocol->ping != NULL;
}

static bool may_lose_if_idle(const struct place_counts *counts,
                             const struct connection *c)
{
    return c->kind != CONNECTION_CLIENT ||
           holder_loses_idle(
               counts, &(struct idle_facts){.places = holder_of(c)->places,
                                            .renewing = holder_of(c)->renewing,
                                            .is_established = is_established(c),
                                            .idle_ns = c->shard->now_ns -
                                                       c->grace_from_ns});
}

static bool harms_less(const struct connection *a, const struct connection *b)
{
    bool a_renews = a->holding.calls.first_renewal_ns != 0;
    bool b_renews = b->holding.calls.first_renewal_ns != 0;

    return a_renews != b_renews ? b_renews : a->input_ns < b->input_ns;
}

/* Returns the idle connection with the oldest input, or NULL. *quietest is then the largest
 * holder's connection to displace, if there is one. The connections that the search passes over go
 * to the front, so that the next one examines others. */
static struct connection *find_idle(struct shard *shard,
                                    enum connection_kind kind,
                                    struct connection **quietest)
{
    const struct place_counts counts = holders_count(&shard->shards->holders);
    struct list *connections = &shard->by_input[kind];
    const struct list *newest = list_first(connections);
    struct list *link = NULL;

    for (unsigned i = 0; i < EVICT_CANDIDATES && link != newest; i++) {
        struct connection *c;

        link = connections->prev;
        list_remove(link);
        list_add_first(connections, link);
        c = container_of(link, struct connection, by_input);
        if (c->aborted || (kind == CONNECTION_CLIENT && !c->holding.has_place))
            continue;
        holding_check_agent(c);
        if (may_lose_if_idle(&counts, c) && connection_is_evictable(c))
            return c;
        if (kind == CONNECTION_CLIENT &&
            holder_rank_of(&counts, holder_of(c)->places) == HOLDER_LARGEST &&
            (*quietest == NULL || harms_less(c, *quietest)))
            *quietest = c;
    }
    return NULL;
}

bool evict_health_check(struct shard *shard)
{
    struct connection *quietest = NULL;
    struct connection *c = find_idle(shard, CONNECTION_HEALTH_CHECK, &quietest);

    if (c != NULL)
        connection_evict(c, EVICTION_IDLE);
    return c != NULL;
}

bool evict_idle_for(struct connection *newcomer)
{
    struct connection *quietest = NULL;
    struct connection *c =
        find_idle(newcomer->shard, CONNECTION_CLIENT, &quietest);

    if (c == NULL)
        return false;
    holding_pass_place(c, newcomer);
    connection_evict(c, EVICTION_IDLE);
    return true;
}

bool evict_excess_connection(struct shard *shard)
{
    struct connection *quietest = NULL;
    struct connection *idle = find_idle(shard, CONNECTION_CLIENT, &quietest);
    struct connection *c = idle != NULL ? idle : quietest;

    if (c == NULL || !holding_free_excess_place(c))
        return false;
    if (idle == NULL)
        eviction_warn_of_holder(c);
    connection_evict(c, idle != NULL ? EVICTION_IDLE : EVICTION_DISPLACED);
    return true;
}

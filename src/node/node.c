/* Opens and closes the parts of a member in dependency order. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include <stdlib.h>

/* Each folder is told of those below it that it uses. */
static void tie_parts(struct node *node)
{
    const struct node_config *config = &node->config;
    struct engine *engine = &node->engine;
    struct domain *domain = &node->domain;
    struct members *members = &node->members;

    *members =
        (struct members){.config = config, .engine = engine, .domain = domain};
    node->rejoin.members = members;
    node->leases =
        (struct leases){.engine = engine, .domain = domain, .members = members};
    node->snapshots = (struct snapshots){.config = config,
                                         .engine = engine,
                                         .domain = domain,
                                         .members = members};
    node->maintenance = (struct maintenance){.config = config,
                                             .engine = engine,
                                             .domain = domain,
                                             .members = members};
    node->repairs = (struct repairs){.config = config,
                                     .engine = engine,
                                     .domain = domain,
                                     .members = members,
                                     .snapshots = &node->snapshots};
    node->scrub = (struct scrub){.engine = engine,
                                 .domain = domain,
                                 .interval_ns = config->scrub_interval_ns};
    node->peer_api = (struct peer_api){.engine = engine,
                                       .domain = domain,
                                       .members = members,
                                       .rejoin = &node->rejoin,
                                       .leases = &node->leases,
                                       .repairs = &node->repairs,
                                       .snapshots = &node->snapshots};
}

static void set_engine_config(struct node *node)
{
    const struct node_config *config = &node->config;

    node->engine.config = (struct engine_config){
        .heartbeat_ms = config->heartbeat_ms,
        .election_ms = config->election_ms,
        .pre_vote = config->pre_vote,
        .election_tick_advance = config->election_tick_advance,
        .priority_requests = config->priority_requests,
    };
}

static void free_node(struct node *node)
{
    maintenance_close(&node->maintenance);
    engine_free(&node->engine);
    free(node);
}

int node_open(uv_loop_t *loop, const struct node_config *config,
              struct node **out, struct errmsg *msg)
{
    struct node *node = mem_zalloc(sizeof(*node));
    int err;

    node->config = *config;
    tie_parts(node);
    set_engine_config(node);
    repairs_init(&node->repairs);
    /* Takes the tokens at once: a start that fails closes them as well. */
    domain_init(&node->domain, &node->config, &node_domain_hooks, node);
    err = engine_init(&node->engine, loop, &node_engine_hooks, node, msg);
    if (err == 0)
        err = node_boot(node, msg);
    if (err < 0) {
        node_shut(node);
        free_node(node);
        return err;
    }
    maintenance_open(&node->maintenance, clock_mono_ns());
    repairs_open(&node->repairs);
    node->scrub.wal_dir = node->wal_dir;
    scrub_open(&node->scrub, clock_mono_ns());
    members_metrics_open(&node->members);
    rejoin_open(&node->rejoin);
    leases_open(&node->leases);
    engine_start(&node->engine);
    members_changed(&node->members);
    /* Its answer says that the member has caught up: `ready` waits for it. */
    maintenance_publish(&node->maintenance);
    *out = node;
    return 0;
}

void node_stop(struct node *node)
{
    engine_stop(&node->engine);
    uploader_stop(node->uploader);
    /* Renewals that wait for the lessor end with it. */
    lessor_demote(node->domain.lessor);
    members_fail_forwards(&node->members, ERR_STOPPED);
}

/* ---- the end: transport, work under way, store and log, handles ---- */

static void on_handles_closed(void *arg)
{
    struct node *node = arg;
    void (*closed)(void *arg) = node->closed;
    void *closed_arg = node->closed_arg;

    free_node(node);
    closed(closed_arg);
}

static void on_works_ended(void *arg)
{
    struct node *node = arg;

    node_shut(node);
    engine_close_handles(&node->engine, on_handles_closed);
}

static void on_peers_closed(void *arg)
{
    struct node *node = arg;

    node->members.peers = NULL;
    snapshots_forget_sends(&node->snapshots);
    /* Workers that wait for a flush need the entry's mark. */
    apply_finish(node->domain.apply);
    engine_detach(&node->engine, on_works_ended);
}

void node_close(struct node *node, void (*closed)(void *arg), void *arg)
{
    CHECK(node->engine.stopping);
    node->closed = closed;
    node->closed_arg = arg;
    peers_close(node->members.peers, on_peers_closed, node);
}

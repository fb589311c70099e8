/* Collects the facts of chorad/node_health.h from the node's parts, and exports the
 * health state as a metric. */
#include "internal.h"

void node_check_listener(struct node *node)
{
    atomic_store(&node->listener_mismatch,
                 members_listener_mismatch(&node->members));
}

/* The facts are read for each call and not once per tick, because a refusal must take
 * effect at once. */
struct node_health node_health(const struct node *node)
{
    /* The stage is read first, so that the other facts are at least as recent
     * as the stage. */
    enum node_stage stage = node_startup_stage(node);
    struct health_facts facts = {
        .refusal = node_refusal(node),
        .listener_mismatch = atomic_load(&node->listener_mismatch),
        .stage = stage,
        .has_caught_up = node_has_caught_up(node),
        .is_published = atomic_load(&node->maintenance.published),
        .has_leader = node_has_leader(node),
        .redirects_clients = node->config.flags.redirect_clients,
    };

    engine_add_health_facts(node->engine, &facts);
    return health_decide(&facts);
}

static double read_redirecting(void *arg)
{
    return node_health(arg).is_redirecting;
}

void node_health_metrics_open(struct node *node)
{
    metric_read(
        METRIC_GAUGE, "chorad_redirecting_clients",
        "1 while this member is cut off or stalled and redirects clients.",
        NULL, 0, (struct metric_source){read_redirecting, node});
}

void node_health_metrics_close(struct node *node)
{
    metric_forget(node);
}

/* Registers all services, and opens and closes their state. */
#include "chorad/services.h"

#include "audit_status.h"
#include "services/access.h"
#include "services/access_guard.h"
#include "services/admin.h"
#include "services/auth.h"
#include "services/changes.h"
#include "services/kv.h"
#include "services/lease.h"
#include "services/lock.h"
#include "services/recent_use.h"
#include "services/redirection.h"
#include "services/refusals.h"
#include "services/report.h"
#include "services/spans.h"
#include "services/watch.h"

#include <stdlib.h>

const struct rpc_service *const services_all[] = {
    &service_kv,      &service_watch,       &service_lease,
    &service_cluster, &service_maintenance, &service_auth,
    &service_health,  &service_lock,        &service_election,
    &service_backup,  &service_space,       &service_members,
    &service_audit,   &service_clients,     NULL,
};

struct services *services_open(const struct services_config *config)
{
    struct services *services = mem_zalloc(sizeof(*services));

    services->config = *config;
    services->node = config->node;
    services->mvcc = node_mvcc(config->node);
    services->auth = node_auth(config->node);
    services->auth_on = auth_switch(services->auth);
    services->space_limits = node_space_limits(config->node);
    services->passwords = password_pool_open();
    services->admin = admin_service_open();
    services->recent_use = recent_use_open();
    list_init(&services->listings.waiting);
    list_init(&services->sorts.waiting);
    call_metrics_open(services);
    watches_open();
    return services;
}

void services_stop(struct services *services)
{
    pool_stop(services->passwords);
}

/* Each shard's Watch and change-feed state is freed here and not with the
 * shard, because it is linked into lists that only grow. */
void services_close(struct services *services)
{
    if (services == NULL)
        return;
    watches_close(services);
    changes_close_all(services);
    admin_service_close(services->admin);
    recent_use_close(services->recent_use);
    pool_close(services->passwords);
    free(services);
}

void *services_open_local(void *ctx, unsigned shard)
{
    struct service_local *local = mem_zalloc(sizeof(*local));

    local->services = ctx;
    local->index = shard;
    local->source = access_source_open(ctx);
    local->guards = access_guards_open(ctx);
    local->proposals = proposal_queue_open(ctx);
    return local;
}

void services_close_local(void *ctx, void *arg)
{
    struct service_local *local = arg;

    (void)ctx;
    wait_queues_close(local->queues);
    proposal_queue_close(local->proposals);
    access_guards_close(local->guards);
    access_source_close(local->source);
    free(local);
}

/* ---- hooks for the gRPC server and the main loop ---- */

/* A member that has just restarted may not know its leader yet, or that it has
 * been promoted. Its calls therefore pass the gRPC server's leader and learner
 * checks, and redirection/new_calls.c repeats these checks while the calls wait. */
static bool has_just_restarted(const struct node *node)
{
    return node_startup_stage(node) == NODE_STARTING &&
           node_has_caught_up(node) && !node_is_rejoining(node) &&
           !node_health(node).is_redirecting;
}

/* A client whose stream has ended for want of a leader must not open another. */
static bool expects_leader(const struct node *node)
{
    struct node_health health;

    if (!node_is_failing_over(node))
        return false;
    health = node_health(node);
    return !health.leader_loss_ends_streams &&
           !health.outage_ends_leader_watches;
}

bool services_has_leader(void *ctx)
{
    const struct services *services = ctx;

    return has_just_restarted(services->node) ||
           node_has_leader(services->node) || expects_leader(services->node);
}

bool services_is_learner(void *ctx)
{
    const struct services *services = ctx;

    return !has_just_restarted(services->node) &&
           node_is_learner(services->node);
}

bool services_repairs_damage(void *ctx)
{
    const struct services *services = ctx;

    return node_repairs_damage(services->node);
}

const char *services_refusal(void *ctx)
{
    const struct services *services = ctx;

    return node_refusal(services->node);
}

bool services_admit(void *ctx, struct rpc_call *call)
{
    return redirection_admit_call(ctx, call);
}

void services_check_availability(struct services *services,
                                 struct rpc_server *server)
{
    struct node_health health = node_health(services->node);

    call_renew_tokens(services, server);
    health_notify_watches(services->admin);
    redirection_check_streams(&health, server);
}

uint64_t services_take_login_wait_ns(struct services *services)
{
    return atomic_exchange(&services->login_wait_ns, 0);
}

void services_on_status(struct rpc_call *call, enum grpc_code code,
                        const char *text)
{
    const struct services *services = services_of(call);

    if (services->config.tracer != NULL)
        call_trace(call, code, text);
    if (call->method->kind == RPC_UNARY)
        call_report(call, text);
    if (node_has_audit_log(services->node))
        call_audit_status(call, code, text);
    if (code != GRPC_OK && text != NULL)
        call_note_failure(call, text);
}

void services_tick(struct services *services)
{
    watches_tick(services);
}

void services_set_tls(struct services *services, struct tls *tls)
{
    services->config.tls = tls;
}

void services_set_serving(struct services *services, bool serving)
{
    health_set_serving(services->admin, serving);
}

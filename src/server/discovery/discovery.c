/* Joins a new cluster through the discovery service. The member checks for a
 * free slot, registers, checks again because others may have registered
 * meanwhile, and then watches until all members have registered. */
#include "chorad/discovery.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "internal.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

/* As in etcd, the pause between attempts doubles from 2 to 256 seconds. */
#define BACKOFF_MAX_S 256

struct join {
    const struct discovery *discovery;
    struct discovery_service service;
    time_t backoff_s; /* the previous pause; 0 after a success */
    bool checked;     /* the check before the registration is done */
};

/* ---- retries ---- */

/* Returns whether a retry cannot fix the error. Other errors can come from the
 * network, or from a service that is still being set up. */
static bool is_final(int err)
{
    return err == ERR_NOTFOUND || err == ERR_INVALID || err == ERR_EXISTS ||
           err == ERR_AUTH_FAILED;
}

static void back_off(struct join *join, const char *reason,
                     const struct errmsg *why)
{
    struct timespec pause = {
        .tv_sec = join->backoff_s == 0 ? 2 : join->backoff_s * 2};

    if (pause.tv_sec > BACKOFF_MAX_S)
        pause.tv_sec = BACKOFF_MAX_S;
    join->backoff_s = pause.tv_sec;
    log_warn("retry connecting to discovery service", LOG_STR("reason", reason),
             LOG_NS("backoff", (uint64_t)pause.tv_sec * NS_PER_S),
             LOG_STR("error", why->text), SERVICE_FIELDS(&join->service));
    (void)nanosleep(&pause, NULL);
}

typedef int (*step_cb)(struct discovery_service *service, struct errmsg *msg);

static int insist(struct join *join, step_cb step, const char *reason,
                  struct errmsg *msg)
{
    int err;

    while ((err = step(&join->service, msg)) < 0 && !is_final(err))
        back_off(join, reason, msg);
    join->backoff_s = 0;
    return err;
}

/* ---- the steps ---- */

static int poll_members(struct join *join, struct errmsg *msg)
{
    const struct discovery_service *service = &join->service;
    bool registered = false;
    int err = insist(join, discovery_read, "cluster status check", msg);

    if (err == 0)
        err = registry_check(&service->registry, &service->self, &registered,
                             msg);
    if (err < 0)
        return err;
    if (registered && !join->checked)
        log_warn("this member is already registered but has no data; either it "
                 "was stopped during discovery or its data directory was lost",
                 LOG_STR("memberKey", service->self.key),
                 SERVICE_FIELDS(service));
    join->checked = true;
    return 0;
}

static void log_waiting(void *arg)
{
    const struct join *join = arg;
    const struct discovery_service *service = &join->service;
    char *status = mem_printf(
        "waiting for members of the new cluster: %zu of %zu registered",
        service->registry.n, service->registry.size);

    log_info("waiting for peers from discovery service",
             LOG_U64("clusterSize", service->registry.size),
             LOG_U64("found-peers", service->registry.n),
             SERVICE_FIELDS(service));
    join->discovery->waiting(status);
    free(status);
}

/* After a failed watch, the members are read again to catch missed
 * registrations. Known members are kept even if their keys are gone, because
 * the other members count them. */
static int wait_for_all(struct join *join, struct errmsg *msg)
{
    struct discovery_service *service = &join->service;
    int err = 0;

    while (err == 0 && service->registry.n < service->registry.size) {
        if (discovery_watch(service, log_waiting, join, msg) == 0)
            break;
        back_off(join, "waiting for peers", msg);
        err = insist(join, discovery_read_members, "waiting for peers", msg);
    }
    if (err == 0)
        log_info("found all needed peers from discovery service",
                 LOG_U64("clusterSize", service->registry.size),
                 LOG_U64("found-peers", service->registry.n),
                 SERVICE_FIELDS(service));
    return err;
}

static void log_failure(const struct join *join, int err, const char *cluster,
                        const struct errmsg *why)
{
    log_error("discovery failed to join cluster",
              LOG_STR("cluster", cluster == NULL ? "" : cluster),
              LOG_STR("error", why->text), SERVICE_FIELDS(&join->service));
    /* etcd logs these warnings after every failure, but chorad only after
     * ERR_EXISTS. */
    if (err == ERR_EXISTS) {
        log_warn("failed to bootstrap; discovery token was already used",
                 LOG_STR("error", why->text), SERVICE_FIELDS(&join->service));
        log_warn("do not reuse discovery token; generate a new one to "
                 "bootstrap a cluster");
    }
}

static int take_part(struct join *join, char **cluster, struct errmsg *msg)
{
    int err = poll_members(join, msg);

    if (err == 0)
        err = insist(join, discovery_register, "register member itself", msg);
    if (err == 0)
        err = poll_members(join, msg);
    if (err == 0)
        err = wait_for_all(join, msg);
    if (err == 0)
        err = registry_cluster(&join->service.registry, cluster, msg);
    return err;
}

/* The token becomes part of the registry's keys. etcd builds those with
 * path.Join, which removes empty, "." and ".." components, so a token with such
 * a component would name other keys in etcd. */
static int check_settings(const struct config *config, struct errmsg *msg)
{
    char *path = mem_printf("/%s/", config->discovery.token);
    bool leads_away = strstr(path, "//") != NULL ||
                      strstr(path, "/./") != NULL ||
                      strstr(path, "/../") != NULL;

    free(path);
    if (leads_away)
        return err_set(msg, ERR_INVALID, "bad --discovery-token \"%s\"",
                       config->discovery.token);
    if (strcmp(config->initial_cluster_state, "existing") == 0)
        return err_set(msg, ERR_INVALID,
                       "discovery URL should not be set when joining existing "
                       "initial cluster");
    return 0;
}

int discovery_join(const struct discovery *discovery, char **cluster,
                   struct errmsg *msg)
{
    struct join join = {.discovery = discovery};
    int err = check_settings(discovery->config, msg);

    *cluster = NULL;
    if (err < 0)
        return err;
    log_info("Bootstrapping cluster using v3 discovery.");
    err = discovery_open(&join.service, discovery, msg);
    if (err == 0)
        err = take_part(&join, cluster, msg);
    if (err == 0) {
        log_info("discovery joined cluster successfully",
                 LOG_STR("cluster", *cluster), SERVICE_FIELDS(&join.service));
    } else {
        log_failure(&join, err, *cluster, msg);
        free(*cluster);
        *cluster = NULL;
        err_set(msg, err, "failed to join discovery cluster (%s)", msg->text);
    }
    discovery_close(&join.service);
    return err;
}

/* Runs a life's shards, gRPC server and services, as src/server/run does. It has no
 * sockets: clients reach it through api_call.h. */
#ifndef SIM_SERVICES_SERVER_H
#define SIM_SERVICES_SERVER_H

#include "chorad/base/list.h"
#include "chorad/services.h"
#include "sim.h"

struct server_settings {
    unsigned shards;
    size_t memory_budget;
    bool has_senders;                /* see senders.h */
    struct services_config services; /* without the node */
};
extern struct server_settings server_settings;

struct server {
    struct life *life;
    struct shards *shards;
    struct rpc_server *rpc;
    struct services *services;
    struct senders *senders; /* may be NULL */
    struct list calls;       /* of struct api_call, until they end */
    enum {
        SERVER_SERVING,
        SERVER_DRAINING, /* opens no more calls */
        SERVER_QUIET,    /* nothing may be posted to its shards */
        SERVER_SHARDS_CLOSED,
    } state;
    uint64_t drain_end_ns;
    uv_timer_t watch_tick;
    uv_timer_t leader_tick;
    /* At the last `leader_tick`. */
    bool ends_watches;
    int64_t revision;
    uint64_t revision_ns; /* when `revision` last changed */
    uv_work_t stopping;
};

/* The steps of a life; see part.h. The last three accept a life without a server. */
void server_open(struct life *life);
bool server_drain(struct life *life);
void server_close(struct life *life);
void server_ended(struct life *life);

/* Returns NULL if the member is down, or if the run has no services. */
struct server *server_at(unsigned slot);
/* Returns any server that accepts calls, or NULL. Its member may be paused, harmed,
 * emptied or removed. */
struct server *server_random(void);
/* Returns NULL, or describes a server whose memory budget is in use. */
const char *server_holding_memory(void);
/* Returns whether the cluster continues without this member, which may never notice.
 * A client uses this only to leave a member that does not respond. */
bool server_is_stranded(const struct server *server);

#endif

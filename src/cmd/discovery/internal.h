/* Declares the types and functions that the discovery files share. */
#ifndef CHORAD_DISCOVERY_INTERNAL_H
#define CHORAD_DISCOVERY_INTERNAL_H

#include "chorad/client.h"
#include "chorad/discovery.h"

/* ---- who has registered: pure ---- */

struct registration {
    char *key;
    char *info; /* "name=url,name=url2" */
};

/* In the order of registration, `size` of them at most: who comes later doesn't
 * belong to the cluster. */
struct registry {
    size_t size;
    size_t n;
    struct registration *items;
};

/* The text of the size's key; ERR_INVALID with etcd's text. */
int registry_read_size(struct bytes value, size_t *size, struct errmsg *msg);
/* NULL: it has been added, was there already, or there is no place left; else
 * why it doesn't count. */
const char *registry_add(struct registry *registry, struct bytes key,
                         struct bytes value);
void registry_close(struct registry *registry);

/* Whether the member `self` belongs to the cluster, or still can: ERR_EXISTS
 * with a text if it is full, or another one has the member's name, or its URLs.
 * *registered: its key is there. */
int registry_check(const struct registry *registry,
                   const struct registration *self, bool *registered,
                   struct errmsg *msg);
/* All that have registered, as the text of an --initial-cluster in fresh
 * memory; ERR_INVALID. */
int registry_cluster(const struct registry *registry, char **cluster,
                     struct errmsg *msg);

/* ---- the service ---- */

struct discovery_service {
    const struct config *config;
    struct client_config client_config;
    struct client *client;
    char *size_key;
    char *members_key;        /* of all of them, as a prefix */
    struct registration self; /* this member's */
    struct registry registry;
    int64_t revision; /* at which the registry was read */
};

/* Each line of the log says which cluster and whom it is about. */
#define SERVICE_FIELDS(service)                                                \
    LOG_STR("discovery-token", (service)->config->discovery.token),            \
        LOG_STRS(                                                              \
            "discovery-endpoints",                                             \
            (const char *const *)(service)->config->discovery.endpoints.items, \
            (service)->config->discovery.endpoints.n)

int discovery_open(struct discovery_service *service,
                   const struct discovery *discovery, struct errmsg *msg);
void discovery_close(struct discovery_service *service);

/* Reads size and members afresh. */
int discovery_read(struct discovery_service *service, struct errmsg *msg);
/* Adds the members that have come since. */
int discovery_read_members(struct discovery_service *service,
                           struct errmsg *msg);
int discovery_register(struct discovery_service *service, struct errmsg *msg);

/* Adds members as they come, from `revision` on, until all are there; calls
 * `idle` at the begin, and after each minute in which none has come. An error:
 * some may have been missed. */
int discovery_watch(struct discovery_service *service, void (*idle)(void *arg),
                    void *arg, struct errmsg *msg);

#endif

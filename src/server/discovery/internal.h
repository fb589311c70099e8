/* Declares the types and functions that the discovery files share. */
#ifndef CHORAD_DISCOVERY_INTERNAL_H
#define CHORAD_DISCOVERY_INTERNAL_H

#include "chorad/client.h"
#include "chorad/discovery.h"

/* ---- the registered members; pure ---- */

struct registration {
    char *key;
    char *info; /* "name=url,name=url2" */
};

/* The first `size` members, in order of registration. Later ones are not part of the
 * cluster. */
struct registry {
    size_t size;
    size_t n;
    struct registration *items;
};

/* Parses the value of the size key. ERR_INVALID with etcd's message. */
int registry_read_size(struct bytes value, size_t *size, struct errmsg *msg);
/* Adds a member, unless it is already present or the registry is full. Returns NULL,
 * or the reason if the registration is invalid. */
const char *registry_add(struct registry *registry, struct bytes key,
                         struct bytes value);
void registry_close(struct registry *registry);

/* Checks that `self` is in the cluster or can still join it, and sets *registered if
 * its key is present. ERR_EXISTS with a message if the cluster is full, or another
 * member has the same name or URLs. */
int registry_check(const struct registry *registry,
                   const struct registration *self, bool *registered,
                   struct errmsg *msg);
/* Sets *cluster to the registered members as a value for --initial-cluster. The
 * caller frees it, even after ERR_INVALID. */
int registry_cluster(const struct registry *registry, char **cluster,
                     struct errmsg *msg);

/* ---- the service ---- */

struct discovery_service {
    const struct config *config;
    struct client_config client_config;
    struct client *client;
    char *size_key;
    char *members_key;        /* the prefix of all member keys */
    struct registration self; /* this member's */
    struct registry registry;
    int64_t revision; /* at which the registry was read */
};

/* The fields of every discovery log line: the token and the endpoints. */
#define SERVICE_FIELDS(service)                                                \
    LOG_STR("discovery-token", (service)->config->discovery.token),            \
        LOG_STRS(                                                              \
            "discovery-endpoints",                                             \
            (const char *const *)(service)->config->discovery.endpoints.items, \
            (service)->config->discovery.endpoints.n)

int discovery_open(struct discovery_service *service,
                   const struct discovery *discovery, struct errmsg *msg);
void discovery_close(struct discovery_service *service);

/* Reads the size and the members, and replaces the registry. */
int discovery_read(struct discovery_service *service, struct errmsg *msg);
/* Adds the members that have registered since the last read. */
int discovery_read_members(struct discovery_service *service,
                           struct errmsg *msg);
int discovery_register(struct discovery_service *service, struct errmsg *msg);

/* Watches for registrations after `revision` until the registry is full. Calls
 * `idle` at the start, and after each minute without a registration. After an error,
 * some registrations may have been missed. */
int discovery_watch(struct discovery_service *service, void (*idle)(void *arg),
                    void *arg, struct errmsg *msg);

#endif

/* Resolves an endpoint's host name with the system's resolver, on a thread of its own.
 *
 * Neither of gRPC's resolvers will do. c-ares waits for DNS even if /etc/hosts has the
 * name. The native one queues lookups behind each other, so a name without a response
 * makes calls to other servers time out. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/pool.h"
#include "chorad/base/queue.h"
#include "chorad/base/units.h"

#include <netdb.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

/* gRPC's port for an endpoint that names none. */
#define DEFAULT_PORT "443"

struct name_lookup {
    struct pool *pool;
    struct pool_job job;
    char *host;
    const char *port;

    /* The lookup's thread writes these, and then sets `has_ended`. */
    int code; /* of getaddrinfo */
    struct buf target;

    pthread_mutex_t lock;
    pthread_cond_t ended;
    bool has_ended;
};

static struct name_lookup *lookup_of(struct pool_job *job)
{
    return container_of(job, struct name_lookup, job);
}

/* A target has one address family. If there is an IPv6 address, the IPv4 addresses are
 * written in their mapped form, which gRPC can dial also on a host without IPv6. */
static void write_target(struct buf *target, const struct addrinfo *addresses)
{
    bool has_ipv6 = false;

    for (const struct addrinfo *at = addresses; at != NULL; at = at->ai_next)
        has_ipv6 |= at->ai_family == AF_INET6;
    buf_printf(target, "%s:", has_ipv6 ? "ipv6" : "ipv4");
    for (const struct addrinfo *at = addresses; at != NULL; at = at->ai_next) {
        char host[NI_MAXHOST] = "";
        char port[NI_MAXSERV] = "";
        char *zone = host;

        (void)getnameinfo(at->ai_addr, at->ai_addrlen, host, sizeof(host), port,
                          sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV);
        (void)strsep(&zone, "%");
        /* The target is a URI, in which the % before a zone is escaped. */
        if (has_ipv6)
            buf_printf(target, "[%s%s%s%s]",
                       at->ai_family == AF_INET ? "::ffff:" : "", host,
                       zone != NULL ? "%25" : "", zone != NULL ? zone : "");
        else
            buf_printf(target, "%s", host);
        buf_printf(target, ":%s%s", port, at->ai_next != NULL ? "," : "");
    }
    buf_append(target, "", 1);
}

static void run_name_lookup(struct pool_job *job)
{
    static const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct name_lookup *lookup = lookup_of(job);
    struct addrinfo *addresses;

    lookup->code = getaddrinfo(lookup->host, lookup->port, &hints, &addresses);
    /* These mean the loopback addresses, even if /etc/hosts lacks them. */
    if (lookup->code != 0 &&
        (lookup->host[0] == '\0' || strcmp(lookup->host, "localhost") == 0))
        lookup->code = getaddrinfo(NULL, lookup->port, &hints, &addresses);
    if (lookup->code != 0)
        return;
    write_target(&lookup->target, addresses);
    freeaddrinfo(addresses);
}

static void end_name_lookup(struct pool_job *job, int err)
{
    struct name_lookup *lookup = lookup_of(job);

    (void)err; /* nonzero only within name_lookup_close */
    CHECK(pthread_mutex_lock(&lookup->lock) == 0);
    lookup->has_ended = true;
    CHECK(pthread_cond_signal(&lookup->ended) == 0);
    CHECK(pthread_mutex_unlock(&lookup->lock) == 0);
}

static void free_name_lookup(struct pool_job *job)
{
    struct name_lookup *lookup = lookup_of(job);

    CHECK(pthread_cond_destroy(&lookup->ended) == 0);
    CHECK(pthread_mutex_destroy(&lookup->lock) == 0);
    buf_close(&lookup->target);
    free(lookup->host);
    free(lookup);
}

struct name_lookup *name_lookup_start(const char *authority)
{
    struct name_lookup *lookup = mem_zalloc(sizeof(*lookup));
    pthread_condattr_t attr;
    char *port = mem_strdup(authority);

    lookup->host = strsep(&port, ":");
    lookup->port = port != NULL && port[0] != '\0' ? port : DEFAULT_PORT;
    lookup->job = (struct pool_job){.run = run_name_lookup,
                                    .done = end_name_lookup,
                                    .discard = free_name_lookup};
    CHECK(pthread_mutex_init(&lookup->lock, NULL) == 0);
    CHECK(pthread_condattr_init(&attr) == 0);
    CHECK(pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0);
    CHECK(pthread_cond_init(&lookup->ended, &attr) == 0);
    CHECK(pthread_condattr_destroy(&attr) == 0);
    lookup->pool =
        pool_open(&(struct pool_config){.name = "lookup", .threads_max = 1});
    if (pool_submit(lookup->pool, &lookup->job) < 0) {
        lookup->code = EAI_MEMORY;
        lookup->has_ended = true;
    }
    return lookup;
}

int name_lookup_wait(struct name_lookup *lookup, uint64_t deadline_ns,
                     const char **target, struct errmsg *msg)
{
    const struct timespec until = {.tv_sec = (time_t)(deadline_ns / NS_PER_S),
                                   .tv_nsec = (long)(deadline_ns % NS_PER_S)};
    bool has_ended;

    CHECK(pthread_mutex_lock(&lookup->lock) == 0);
    while (!lookup->has_ended &&
           pthread_cond_timedwait(&lookup->ended, &lookup->lock, &until) == 0)
        ;
    has_ended = lookup->has_ended;
    CHECK(pthread_mutex_unlock(&lookup->lock) == 0);
    if (!has_ended)
        return err_set(msg, ERR_DEADLINE, "lookup %s: i/o timeout",
                       lookup->host);
    if (lookup->code != 0)
        return err_set(msg, ERR_BUSY, "lookup %s: %s", lookup->host,
                       gai_strerror(lookup->code));
    *target = (const char *)lookup->target.data;
    return 0;
}

void name_lookup_close(struct name_lookup *lookup)
{
    if (lookup == NULL)
        return;
    pool_close(lookup->pool);
    pool_job_release(&lookup->job);
}

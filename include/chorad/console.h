/* The console: a page that shows the keys and looks after the cluster, and what
 * that page asks this member for (docs/reference/console-api.md).
 * It has a port of its own,
 * and works for whoever may use it: with their rights, on threads that nobody
 * else waits for. */
#ifndef CHORAD_CONSOLE_H
#define CHORAD_CONSOLE_H

#include "chorad/base/url.h"
#include "chorad/http.h"
#include "chorad/node.h"

#include <stdbool.h>
#include <stddef.h>

struct console;
struct rpc_server;

#define CONSOLE_URL_LISTS 5

/* All of it outlives the console. */
struct console_config {
    struct node *node;
    /* Instead of `node`: why there is none. Only the page's files are served. */
    const char *unavailable;
    struct rpc_server *rpc;             /* for what etcd's own calls answer */
    const struct http_service *gateway; /* what serves /v3/; NULL: nothing */
    const char *name;                   /* the member's */
    const char *etcd_version;           /* whose API it has */
    /* URLs whose hosts are this member's, ended by NULL, and further names
     * under which browsers reach it. */
    const struct url_list *urls[CONSOLE_URL_LISTS + 1];
    const char *const *hosts;
    size_t n_hosts;
    bool read_only; /* no change is made for it, whoever asks */
    uint64_t max_txn_ops;
    uint64_t max_request_bytes;
};

/* The loop. Never fails but for lack of memory, which ends the process. */
struct console *console_open(const struct console_config *config);

/* For the connections of its port; lives with the console. */
struct http_service *console_service(struct console *console);

/* Ends what is under way, and waits for the threads: what is asked later is
 * refused. Neither the loop nor a shard: both have to be running. NULL is
 * fine. */
void console_stop(struct console *console);

/* The loop, after console_stop and shards_close. NULL is fine. */
void console_close(struct console *console);

#endif

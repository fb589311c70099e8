/* Serves the console: a web page for browsing keys and administering the cluster,
 * and its API (docs/reference/console-api.md). The console has its own port.
 * Requests run with the permissions of their user, on dedicated threads that no
 * other work depends on. */
#ifndef CHORAD_CONSOLE_H
#define CHORAD_CONSOLE_H

#include "chorad/base/url.h"
#include "chorad/http.h"
#include "chorad/module_flags.h"
#include "chorad/node.h"

#include <stdbool.h>
#include <stddef.h>

struct console;
struct rpc_server;
struct tls;

#define CONSOLE_URL_LISTS 5

/* Everything that this points to must outlive the console. */
struct console_config {
    struct module_flags flags;
    struct node *node;
    /* If `node` is NULL, the reason. Only the page's static files are served then. */
    const char *unavailable;
    struct rpc_server *rpc;             /* for in-process etcd API calls */
    const struct http_service *gateway; /* serves /v3/; may be NULL */
    struct tls *tls;                    /* of the client ports; may be NULL */
    const char *name;                   /* of this member */
    const char *etcd_version;           /* of the API that is served */
    /* The host names that browsers may use for this member: those of `urls`, which
     * is NULL-terminated, and `flags.console_hosts`. */
    const struct url_list *urls[CONSOLE_URL_LISTS + 1];
    uint64_t max_txn_ops;
    uint64_t max_request_bytes;
};

/* Creates the console and starts its threads. Main loop only. Cannot fail, except
 * that running out of memory terminates the process. */
struct console *console_open(const struct console_config *config);

/* Returns the HTTP service for the console port. The console owns it. */
struct http_service *console_service(struct console *console);

/* Aborts the requests in progress and joins the threads. Later requests are refused.
 * The main loop and the shards must keep running, so call it on another thread.
 * Accepts NULL. */
void console_stop(struct console *console);

/* Frees the console. Main loop only, after console_stop and shards_close. Accepts
 * NULL. */
void console_close(struct console *console);

#endif

/* Serves POST /chorad/defragment and /chorad/lead/<id>, which other members
 * forward for their clients (struct node_admin_request). The response is empty,
 * or has an error's number and text. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void respond_admin(struct peers_request *request, int err,
                          const char *text)
{
    char *line;

    if (err == 0) {
        peers_respond(request, 200, "text/plain", bytes_of("", 0));
        return;
    }
    line = mem_printf("%d %s", err, text[0] != '\0' ? text : err_text(err));
    route_error(request, 500, line);
    free(line);
}

struct early_admin_request {
    struct node_barrier barrier;
    void *api;
    struct peers_request *request;
    struct peers_query query; /* owns its path and authorization */
    peers_route_cb route;
};

static void free_early(struct early_admin_request *early)
{
    free((char *)(uintptr_t)early->query.path);
    free((char *)(uintptr_t)early->query.authorization);
    free(early);
}

static void token_applied(struct node_barrier *barrier)
{
    struct early_admin_request *early =
        container_of(barrier, struct early_admin_request, barrier);

    if (barrier->err < 0)
        respond_admin(early->request, barrier->err, "");
    else
        early->route(early->api, early->request, &early->query);
    free_early(early);
}

/* The sender has applied the entry that issued the request's token, but this
 * member may lag. Returns true if the request waits for that entry. `route` is
 * then called again, unless the wait fails. */
static bool awaits_token(void *arg, struct peers_request *request,
                         const struct peers_query *query, peers_route_cb route)
{
    const struct peer_api *api = arg;
    const char *token = query->authorization;
    struct early_admin_request *early;
    uint64_t index;

    if (!auth_enabled(api->domain->auth) ||
        !auth_token_pending(
            api->domain->auth, auth_bare_token(bytes_of(token, strlen(token))),
            engine_applied(api->engine), clock_mono_ns(), &index))
        return false;
    early = mem_zalloc(sizeof(*early));
    *early = (struct early_admin_request){
        .barrier.done = token_applied,
        .api = arg,
        .request = request,
        .query = {.method = "POST",
                  .path = mem_strdup(query->path),
                  .authorization = mem_strdup(token),
                  .cluster_id = ""},
        .route = route};
    engine_await_index(api->engine, &early->barrier, index);
    return true;
}

/* Checks the method and the permissions. Returns false if the request has been
 * refused, or if it waits for its token. */
static bool may_ask(void *arg, struct peers_request *request,
                    const struct peers_query *query, peers_route_cb route)
{
    int err;

    if (!route_method(request, query, "POST") ||
        awaits_token(arg, request, query, route))
        return false;
    err = route_may_manage(arg, query->authorization);
    if (err < 0)
        respond_admin(request, err, "");
    return err == 0;
}

/* ---- defragmenting ---- */

struct defragmenting {
    struct node_work work;
    struct store *store;
    struct peers_request *request;
    struct errmsg msg;
    int err;
};

static void defragment(struct node_work *work)
{
    struct defragmenting *d = container_of(work, struct defragmenting, work);

    d->err = store_defrag(d->store, &d->msg);
}

static void defragmented(struct node_work *work)
{
    struct defragmenting *d = container_of(work, struct defragmenting, work);

    if (d->err < 0)
        log_warn("failed to defragment", LOG_STR("error", d->msg.text));
    else
        log_info("finished defragment");
    respond_admin(d->request, d->err, d->msg.text);
    free(d);
}

void route_defragment(void *arg, struct peers_request *request,
                      const struct peers_query *query)
{
    const struct peer_api *api = arg;
    struct defragmenting *d;

    if (!may_ask(arg, request, query, route_defragment))
        return;
    log_info("starting defragment");
    d = mem_zalloc(sizeof(*d));
    d->store = api->domain->store;
    d->request = request;
    d->work.run = defragment;
    d->work.done = defragmented;
    d->work.queue = NODE_QUEUE_STORE;
    engine_work(api->engine, &d->work);
}

/* ---- transferring leadership ---- */

struct handing_over {
    struct node_transfer transfer;
    struct peers_request *request;
};

static void handed_over(struct node_transfer *transfer)
{
    struct handing_over *h =
        container_of(transfer, struct handing_over, transfer);

    respond_admin(h->request, transfer->err, "");
    free(h);
}

void route_lead(void *arg, struct peers_request *request,
                const struct peers_query *query)
{
    const struct peer_api *api = arg;
    struct handing_over *h;

    if (!may_ask(arg, request, query, route_lead))
        return;
    h = mem_zalloc(sizeof(*h));
    h->request = request;
    h->transfer.done = handed_over;
    /* strtoull returns 0 if it finds no number, and no member has id 0. */
    h->transfer.to = strtoull(query->path + strlen("/chorad/lead/"), NULL, 10);
    engine_move_leader(api->engine, &h->transfer);
}

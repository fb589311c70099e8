/* Routes requests on the peer port other than Raft's. etcd members call the
 * paths outside /chorad/ too, and match on some of their statuses and error
 * texts. */
#include "internal.h"

#include "chorad/auth.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "node/backup_request.h"
#include "node/tokens.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define JSON "application/json"
#define TEXT "text/plain; charset=utf-8"

void route_error(struct peers_request *request, unsigned status,
                 const char *text)
{
    char *line = mem_printf("%s\n", text);

    peers_respond(request, status, TEXT, bytes_of(line, strlen(line)));
    free(line);
}

bool route_method(struct peers_request *request,
                  const struct peers_query *query, const char *method)
{
    if (strcmp(query->method, method) == 0)
        return true;
    route_error(request, 405, "Method Not Allowed");
    return false;
}

bool route_cluster(const struct peer_api *api, struct peers_request *request,
                   const struct peers_query *query)
{
    char own[17];

    (void)snprintf(own, sizeof(own), "%" PRIx64, api->domain->cluster_id);
    if (strcmp(query->cluster_id, own) == 0)
        return true;
    route_error(request, 412, "cluster ID mismatch");
    return false;
}

static void respond_owned_text(struct peers_request *request, const char *type,
                               char *text)
{
    peers_respond(request, 200, type, bytes_of(text, strlen(text)));
    free(text);
}

static void on_members(void *arg, struct peers_request *request,
                       const struct peers_query *query)
{
    const struct peer_api *api = arg;
    size_t n;
    const struct cluster_member *m = cluster_members(api->domain->cluster, &n);

    if (route_method(request, query, "GET"))
        respond_owned_text(request, JSON, cluster_list_json(m, n));
}

static void on_version(void *arg, struct peers_request *request,
                       const struct peers_query *query)
{
    const struct peer_api *api = arg;
    struct buf out = {0};

    if (!route_method(request, query, "GET"))
        return;
    members_put_version(api->members, &out);
    peers_respond(request, 200, JSON, bytes_of(out.data, out.len));
    buf_close(&out);
}

static void on_status(void *arg, struct peers_request *request,
                      const struct peers_query *query)
{
    const struct peer_api *api = arg;
    struct buf out = {0};

    if (!route_method(request, query, "GET"))
        return;
    members_put_status(api->members, &out);
    peers_respond(request, 200, JSON, bytes_of(out.data, out.len));
    buf_close(&out);
}

static void on_process(void *arg, struct peers_request *request,
                       const struct peers_query *query)
{
    const struct peer_api *api = arg;
    struct buf out = {0};

    if (!route_method(request, query, "GET"))
        return;
    standing_put_process(api->standing, &out);
    peers_respond(request, 200, "text/plain", bytes_of(out.data, out.len));
    buf_close(&out);
}

static void on_dialed_by_peer(void *arg, struct peers_request *request,
                              const struct peers_query *query)
{
    const struct peer_api *api = arg;
    char own[sizeof(STANDING_DIALED_PATH) + 16];

    if (!route_method(request, query, "POST"))
        return;
    (void)snprintf(own, sizeof(own), STANDING_DIALED_PATH "%" PRIx64,
                   api->domain->member_id);
    if (strcmp(query->path, own) != 0) {
        route_error(request, 404, "this is another member");
        return;
    }
    standing_note_dialed(api->standing);
    peers_respond(request, 204, TEXT, (struct bytes){0});
}

static void on_rejoin(void *arg, struct peers_request *request,
                      const struct peers_query *query)
{
    const struct peer_api *api = arg;

    rejoin_serve(api->rejoin, request, query);
}

static void on_compare(void *arg, struct peers_request *request,
                       const struct peers_query *query)
{
    const struct peer_api *api = arg;

    if (route_method(request, query, "GET"))
        other_clusters_serve(api->other_clusters, request, query->body);
}

static void on_repair(void *arg, struct peers_request *request,
                      const struct peers_query *query)
{
    const struct peer_api *api = arg;

    if (route_method(request, query, "POST"))
        damage_serve_repair(api->damage, request, query->body);
}

static void on_backup(void *arg, struct peers_request *request,
                      const struct peers_query *query)
{
    const struct peer_api *api = arg;

    if (route_method(request, query, "POST"))
        backup_request_serve(api->members, api->uploader, request, query->body);
}

static void on_audit(void *arg, struct peers_request *request,
                     const struct peers_query *query)
{
    const struct peer_api *api = arg;

    if (route_method(request, query, "POST"))
        auditor_serve_search(api->auditor, request, query->body);
}

/* ---- /members/promote/<id> ---- */

struct promotion {
    struct node_change change;
    struct peers_request *request;
    char *authorization;
};

static void respond_promotion(const struct promotion *p)
{
    static const char failed[] = "{\"message\":\"Internal Server Error\"}";
    int err = p->change.err;

    if (err == 0)
        respond_owned_text(
            p->request, JSON,
            cluster_list_json(p->change.members.members, p->change.members.n));
    else if (err == ERR_MEMBER_NOT_FOUND)
        route_error(p->request, 404, "membership: ID not found");
    else if (err == ERR_NOT_LEARNER)
        route_error(p->request, 412,
                    "membership: can only promote a learner member");
    else if (err == ERR_LEARNER_NOT_READY)
        route_error(p->request, 412, err_text(err));
    else
        peers_respond(p->request, 500, JSON,
                      bytes_of(failed, sizeof(failed) - 1));
}

static void promotion_done(struct node_change *change)
{
    struct promotion *p = container_of(change, struct promotion, change);

    if (change->err < 0)
        log_warn("failed to promote a member", LOG_HEX("member-id", change->id),
                 LOG_STR("error", err_text(change->err)));
    respond_promotion(p);
    cluster_list_close(&change->members);
    free(p->authorization);
    free(p);
}

int route_may_manage(const struct peer_api *api, const char *authorization)
{
    struct auth_who who = {.rev = 0};
    struct bytes token = bytes_of(authorization, strlen(authorization));
    int err = 0;

    if (!auth_enabled(api->domain->auth))
        return 0;
    if (token.len > 0)
        err = auth_identify(api->domain->auth, auth_bare_token(token),
                            clock_mono_ns(), clock_wall_ns(), &who);
    return err < 0 ? err : auth_may_manage(api->domain->auth, &who);
}

static void on_promote(void *arg, struct peers_request *request,
                       const struct peers_query *query)
{
    const struct peer_api *api = arg;
    const char *text = query->path + strlen("/members/promote/");
    struct promotion *p;
    char *end;
    uint64_t id;

    if (!route_method(request, query, "POST"))
        return;
    errno = 0;
    id = strtoull(text, &end, 10);
    if (*text < '0' || *text > '9' || *end != '\0' || errno != 0) {
        char *why = mem_printf("member %s not found in cluster", text);
        route_error(request, 404, why);
        free(why);
        return;
    }
    p = mem_zalloc(sizeof(*p));
    p->request = request;
    p->change.kind = NODE_PROMOTE_MEMBER;
    p->change.id = id;
    if (query->authorization[0] != '\0')
        p->authorization = mem_strdup(query->authorization);
    p->change.authorization = p->authorization;
    p->change.done = promotion_done;
    p->change.err = route_may_manage(api, query->authorization);
    if (p->change.err < 0)
        promotion_done(&p->change);
    else
        members_change(api->members, &p->change);
}

/* ---- /downgrade/enabled ---- */

struct inquiry {
    struct node_barrier barrier;
    const struct peer_api *api;
    struct peers_request *request;
};

static void respond_downgrade(struct node_barrier *barrier)
{
    struct inquiry *inquiry = container_of(barrier, struct inquiry, barrier);
    const char *enabled =
        cluster_downgrade(inquiry->api->domain->cluster) != NULL ? "true"
                                                                 : "false";

    if (barrier->err < 0) {
        char *why =
            mem_printf("failed linearized read: %s", err_text(barrier->err));
        route_error(inquiry->request, 500, why);
        free(why);
    } else {
        peers_respond(inquiry->request, 200, "text/plain",
                      bytes_of(enabled, strlen(enabled)));
    }
    free(inquiry);
}

static void on_downgrade(void *arg, struct peers_request *request,
                         const struct peers_query *query)
{
    struct inquiry *inquiry;

    if (!route_method(request, query, "GET"))
        return;
    inquiry = mem_zalloc(sizeof(*inquiry));
    inquiry->api = arg;
    inquiry->request = request;
    inquiry->barrier.done = respond_downgrade;
    engine_barrier(inquiry->api->engine, &inquiry->barrier);
}

const struct peers_route peer_api_routes[] = {
    {"/members", on_members},
    {"/version", on_version},
    {MEMBER_STATUS_PATH, on_status},
    {STANDING_PROCESS_PATH, on_process},
    {STANDING_DIALED_PATH, on_dialed_by_peer},
    {COMPARE_PATH, on_compare},
    {REPAIR_PATH, on_repair},
    {BACKUP_REQUEST_PATH, on_backup},
    {AUDIT_SEARCH_PATH, on_audit},
    {TOKENS_PATH, route_tokens},
    {"/chorad/defragment", route_defragment},
    {"/chorad/lead/", route_lead},
    {"/chorad/rejoin/", on_rejoin},
    {"/members/promote/", on_promote},
    {"/members/hashkv", route_hash_kv},
    {"/leases", route_renew},
    {"/chorad/leases", route_renew_many},
    {"/leases/internal", route_lease_info},
    {"/downgrade/enabled", on_downgrade},
    {NULL, NULL},
};

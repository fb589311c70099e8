/* Sends one request to all other members concurrently. */
#include "node/remote.h"

#include "chorad/base/units.h"
#include <stdlib.h>

struct asked_member {
    struct peers_call call;
    struct ask_all *ask;
};

static void all_have_responded(struct ask_all *ask)
{
    free(ask->asked);
    ask->asked = NULL;
    ask->ended(ask);
}

static void on_response(struct peers_call *call, int err, unsigned status,
                        struct bytes body)
{
    const struct asked_member *asked =
        container_of(call, struct asked_member, call);
    struct ask_all *ask = asked->ask;

    ask->responded(ask, call->to, err, status, body);
    if (--ask->waiting == 0)
        all_have_responded(ask);
}

void remote_ask_all(struct remote *remote, struct ask_all *ask)
{
    uint64_t self = remote->domain->member_id;
    size_t n_members;
    size_t n = 0;
    uint64_t timeout_ms = ask->timeout_ms > 0
                              ? ask->timeout_ms
                              : engine_timeout_ns(remote->engine) / NS_PER_MS;
    const struct cluster_member *m =
        cluster_members(remote->domain->cluster, &n_members);

    if (ask->ids != NULL)
        n_members = ask->ids->count;
    ask->asked = mem_zalloc((n_members + 1) * sizeof(*ask->asked));
    for (size_t i = 0; i < n_members; i++) {
        uint64_t id = ask->ids != NULL ? ask->ids->ids[i] : m[i].id;

        if (id != self)
            ask->asked[n++] = (struct asked_member){
                .ask = ask,
                .call = {.to = id,
                         .method = ask->method,
                         .path = ask->path,
                         .content_type = ask->content_type,
                         .body = ask->body,
                         .response_max = ask->response_max,
                         .timeout_ms = timeout_ms,
                         .done = on_response}};
    }
    ask->waiting = n;
    for (size_t i = 0; i < n; i++)
        peers_call(remote->peers, &ask->asked[i].call);
    if (n == 0)
        all_have_responded(ask);
}

/* Forwards requests to the leader.
 *
 *   WAITING -- a leader is known --> CALLING -- final response --> completed
 *      ^  \                             |
 *      |   '- this member leads: local  | no response, or one to retry
 *      '--------- at the next tick -----'
 */
#include "node/remote.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include <stdio.h>
#include <stdlib.h>

struct forward *forward_new(struct remote *remote, const char *method,
                            const char *path)
{
    struct forward *forward = mem_zalloc(sizeof(*forward));

    forward->remote = remote;
    forward->method = method;
    CHECK((size_t)snprintf(forward->path, sizeof(forward->path), "%s", path) <
          sizeof(forward->path));
    forward->timeout_ns = clock_mono_ns() + engine_timeout_ns(remote->engine);
    return forward;
}

/* The forward is unlinked during its `responded` callback, which may free
 * it. */
static void on_called(struct peers_call *call, int err, unsigned status,
                      struct bytes body)
{
    struct forward *forward = container_of(call, struct forward, call);

    forward->calling = false;
    if (forward->canceled || err < 0)
        return;
    list_remove(&forward->link);
    if (!forward->responded(forward, status, body))
        list_add_first(&forward->remote->forwards, &forward->link);
}

static void call_leader(struct forward *forward, uint64_t now_ns)
{
    struct remote *remote = forward->remote;

    forward->calling = true;
    forward->call = (struct peers_call){
        .to = engine_leader(remote->engine),
        .method = forward->method,
        .path = forward->path,
        .content_type = forward->content_type,
        .authorization = forward->authorization,
        .body = bytes_of(forward->body.data, forward->body.len),
        .response_max = forward->response_max,
        /* The call gets only the remaining time, because all attempts share one
         * deadline. */
        .timeout_ms = (forward->timeout_ns - now_ns) / NS_PER_MS + 1,
        .done = on_called,
    };
    peers_call(remote->peers, &forward->call);
}

/* Sends, completes or expires the forward. Its callbacks may free it. */
static void advance_forward(struct forward *forward, uint64_t now_ns)
{
    struct remote *remote = forward->remote;

    /* Cancel a call to a former leader, which may be down and never respond. */
    if (forward->calling && engine_has_leader(remote->engine) &&
        forward->call.to != engine_leader(remote->engine))
        peers_call_cancel(remote->peers, &forward->call);
    if (forward->calling)
        return;
    if (forward->timeout_ns <= now_ns) {
        list_remove(&forward->link);
        forward->failed(forward, !engine_has_leader(remote->engine)
                                     ? ERR_NO_LEADER
                                     : ERR_TIMEOUT);
    } else if (engine_is_leader(remote->engine)) {
        list_remove(&forward->link);
        if (!forward->local(forward))
            list_add_first(&forward->remote->forwards, &forward->link);
    } else if (engine_has_leader(remote->engine) &&
               raft_ids_has(&remote->peer_ids, engine_leader(remote->engine))) {
        call_leader(forward, now_ns);
    }
}

void forward_start(struct forward *forward)
{
    struct remote *remote = forward->remote;

    list_add_first(&forward->remote->forwards, &forward->link);
    if (engine_ends(remote->engine)) {
        list_remove(&forward->link);
        forward->failed(forward, ERR_STOPPED);
        return;
    }
    advance_forward(forward, clock_mono_ns());
}

void forward_cancel(struct forward *forward)
{
    list_remove(&forward->link);
    forward->canceled = true;
    if (forward->calling)
        peers_call_cancel(forward->remote->peers, &forward->call);
}

void forward_free(struct forward *forward)
{
    buf_close(&forward->body);
    free(forward);
}

void remote_check_forwards(struct remote *remote, uint64_t now_ns)
{
    /* advance_forward may free the forward that it is given. */
    LIST_FOR_EACH (link, &remote->forwards)
        advance_forward(container_of(link, struct forward, link), now_ns);
}

void remote_fail_forwards(struct remote *remote, int err)
{
    while (!list_is_empty(&remote->forwards)) {
        struct forward *forward =
            container_of(list_first(&remote->forwards), struct forward, link);

        forward_cancel(forward);
        forward->failed(forward, err);
    }
}

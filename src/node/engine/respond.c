/* Completes requests, with the result of their entry or with an error. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"

int node_client_error(const struct node_client *client, uint64_t now_ns)
{
    if (client->deadline_ns != 0 && now_ns >= client->deadline_ns)
        return ERR_DEADLINE;
    return client->canceled != NULL && atomic_load(client->canceled)
               ? ERR_CANCELED
               : 0;
}

static void drop_entry(struct node_request *request)
{
    if (request->entry != NULL)
        shared_unref(request->entry);
    request->entry = NULL;
}

void engine_finish_request(struct node_request *request, int err)
{
    drop_entry(request);
    request->err = err;
    request->done(request);
}

struct node_request *engine_waiting_for(const struct engine *engine,
                                        uint64_t id)
{
    return id != 0 ? waiting_find(&engine->proposals.waiting, id) : NULL;
}

struct node_request *engine_waiting(const struct engine *engine,
                                    const struct raft_entry *entry)
{
    /* Skip decoding the entry if no request is waiting. */
    return engine->proposals.waiting.count > 0
               ? engine_waiting_for(engine, request_id_of(entry))
               : NULL;
}

void engine_respond_later(struct engine *engine, struct node_request *request,
                          struct buf *body)
{
    /* Invariant 1 of engine.h: a request may succeed only once the pump has
     * applied its entry. */
    CHECK(engine->pumping);
    waiting_remove(&engine->proposals.waiting, request);
    drop_entry(request);
    request->committed_ns = engine->apply_since_ns;
    request->applied_ns = clock_mono_ns();
    request->body = *body;
    *body = (struct buf){0};
}

void engine_respond(struct engine *engine, struct node_request *request,
                    int err, struct buf *body)
{
    engine_respond_later(engine, request, body);
    engine_finish_request(request, err);
}

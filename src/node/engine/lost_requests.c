/* Proposes again the requests that were lost with a leader (invariant 4 of engine.h). */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/rare.h"

/* Returns whether the request can safely be proposed again.
 *
 * A request that was proposed in a term can enter the log only through that
 * term's leader, and terms never decrease along a log. So once an entry of a
 * later term is applied and the request is not, it can never commit. The
 * exception is a snapshot installed in between, which may contain it
 * (engine_forget_terms).
 *
 * Two kinds are never proposed again: a request with `only_term` is valid only
 * in that term, and a configuration change was checked against an earlier
 * state. */
static bool is_lost(const struct engine *engine,
                    const struct node_request *request)
{
    return request->term < engine->proposals.lost_before &&
           request->only_term == 0 && !request->conf_change;
}

static struct node_request *submit_lost_batch(struct engine *engine,
                                              struct node_request *first)
{
    struct node_request *batch[BATCH_MAX];
    struct node_request *end = first;
    size_t bytes = 0;
    size_t n = 0;

    for (; end != NULL && n < BATCH_MAX && bytes < BATCH_BYTES; end = end->next)
        if (is_lost(engine, end)) {
            CHECK(end->term < engine->applied_term); /* invariant 4 */
            MARK_RARE("engine: lost request is proposed again");
            bytes += end->entry->len;
            batch[n++] = end;
        }
    /* The requests keep their timeouts, and so their positions in the list. */
    if (n > 0 && engine_submit(engine, batch, n) < 0)
        return first;
    return end;
}

/* Fails the lost requests whose clients have given up. */
static void drop_unwanted_lost(struct engine *engine)
{
    uint64_t now_ns = clock_mono_ns();
    struct node_request *next;

    for (struct node_request *r = engine->proposals.waiting.first; r != NULL;
         r = next) {
        int err =
            is_lost(engine, r) ? node_client_error(&r->client, now_ns) : 0;

        next = r->next;
        if (err == 0)
            continue;
        waiting_remove(&engine->proposals.waiting, r);
        engine_finish_request(r, err);
    }
}

void engine_propose_lost(struct engine *engine)
{
    struct node_request *request;

    drop_unwanted_lost(engine);
    request = engine->proposals.waiting.first;
    while (request != NULL) {
        struct node_request *next = submit_lost_batch(engine, request);
        /* Raft refused the batch; retry later. */
        if (next == request)
            return;
        request = next;
    }
    engine->proposals.lost_before = 0;
}

void engine_lose_before(struct engine *engine, uint64_t term)
{
    engine->proposals.lost_before = term;
}

void engine_forget_terms(struct engine *engine)
{
    for (struct node_request *r = engine->proposals.waiting.first; r != NULL;
         r = r->next)
        r->term = UINT64_MAX;
}

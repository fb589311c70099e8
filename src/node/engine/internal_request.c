/* Proposes requests that originate in the member itself. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/codec.h"
#include <stdlib.h>

void engine_propose_awaited(struct engine *engine,
                            struct internal_request *internal,
                            enum request_kind kind,
                            const ProtobufCMessage *message,
                            void (*done)(struct node_request *request))
{
    codec_pack(&internal->payload, message);
    internal->request.kind = kind;
    internal->request.payload =
        bytes_of(internal->payload.data, internal->payload.len);
    internal->request.done = done;
    engine_propose_in_term(engine, &internal->request, internal->only_term);
}

struct internal_request *internal_request_done(struct node_request *request)
{
    struct internal_request *internal =
        container_of(request, struct internal_request, request);

    buf_close(&request->body);
    buf_close(&internal->payload);
    return internal;
}

static void log_failure(struct node_request *request)
{
    struct internal_request *internal = internal_request_done(request);
    int err = request->err;

    if (err < 0 && err != ERR_STOPPED && err != ERR_NOT_LEADER)
        log_warn("internal request failed",
                 LOG_I64("kind", (int64_t)request->kind),
                 LOG_STR("error", err_text(err)));
    free(internal);
}

void engine_propose_internal(struct engine *engine, enum request_kind kind,
                             const ProtobufCMessage *message,
                             uint64_t only_term)
{
    struct internal_request *internal = mem_zalloc(sizeof(*internal));

    internal->only_term = only_term;
    /* The member's own actions, such as revoking an expired lease, are not
     * subject to any user's permissions. */
    engine->hooks->authorize(engine->arg, &internal->request);
    engine_propose_awaited(engine, internal, kind, message, log_failure);
}

struct successor_request {
    struct internal_request own;
    struct engine *engine;
};

static void on_successor_result(struct node_request *request)
{
    struct successor_request *sent = container_of(
        internal_request_done(request), struct successor_request, own);

    sent->engine->leadership.to_successor--;
    free(sent);
}

void engine_propose_to_successor(struct engine *engine, enum request_kind kind,
                                 const ProtobufCMessage *message)
{
    struct successor_request *sent = mem_zalloc(sizeof(*sent));

    sent->engine = engine;
    engine->leadership.to_successor++;
    engine_propose_awaited(engine, &sent->own, kind, message,
                           on_successor_result);
}

void engine_authorize(struct engine *engine, struct internal_request *internal)
{
    engine->hooks->authorize(engine->arg, &internal->request);
}

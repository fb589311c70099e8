/* Proposes requests, which are operations that go through the Raft log, and completes
 * them when their entries are applied. A request that times out may still be applied.
 * Only the main loop calls these functions, unless they are marked otherwise. */
#ifndef CHORAD_NODE_ENGINE_REQUESTS_H
#define CHORAD_NODE_ENGINE_REQUESTS_H

#include "chorad/node_request.h"
#include "chorad/raft.h"
#include <protobuf-c/protobuf-c.h>

struct engine;

/* ---- propose.c ---- */

/* Encodes the request and queues it for the loop. Any thread. */
void engine_propose(struct engine *engine, struct node_request *request);
/* Like engine_propose, but fails with ERR_NOT_LEADER unless this member is the
 * leader of `term` when the request reaches Raft. A leader's decision must not
 * enter the log through its successor. */
void engine_propose_in_term(struct engine *engine, struct node_request *request,
                            uint64_t term);
/* Proposes a request without the queue, but after any held requests. Its `id`,
 * `entry`, `conf_change` and `only_term` must be set. */
void engine_propose_now(struct engine *engine, struct node_request *request);

/* ---- respond.c ---- */

/* Return this member's pending request for a normal entry, or for the
 * configuration change with that id. NULL if there is none. */
struct node_request *engine_waiting(const struct engine *engine,
                                    const struct raft_entry *entry);
struct node_request *engine_waiting_for(const struct engine *engine,
                                        uint64_t id);
/* Completes an applied request and calls its `done`. Takes the contents of `body`. */
void engine_respond(struct engine *engine, struct node_request *request,
                    int err, struct buf *body);
/* Like engine_respond, but the caller sets `err` and calls `done` later. */
void engine_respond_later(struct engine *engine, struct node_request *request,
                          struct buf *body);

/* ---- internal_request.c: the member's own proposals ---- */

/* Proposes the message with root's permissions; a failure is only logged.
 * `only_term` is as for engine_propose_in_term, or 0 for any term. */
void engine_propose_internal(struct engine *engine, enum request_kind kind,
                             const ProtobufCMessage *message,
                             uint64_t only_term);

/* Proposes a former leader's message. Its transfer completes only after the result, or an
 * election timeout after the new leader is known, so that a shutdown does not drop it. */
void engine_propose_to_successor(struct engine *engine, enum request_kind kind,
                                 const ProtobufCMessage *message);

/* An internal request whose result the caller needs. Embed it in the callback's
 * context. */
struct internal_request {
    struct node_request request;
    struct buf payload;
    uint64_t only_term; /* as for engine_propose_internal */
};
/* Gives the request root's permissions. Call it before engine_propose_awaited. */
void engine_authorize(struct engine *engine, struct internal_request *internal);
void engine_propose_awaited(struct engine *engine,
                            struct internal_request *internal,
                            enum request_kind kind,
                            const ProtobufCMessage *message,
                            void (*done)(struct node_request *request));
/* Frees the payload and the response, and returns the enclosing struct. Call it
 * in the `done` of engine_propose_awaited. */
struct internal_request *internal_request_done(struct node_request *request);

#endif

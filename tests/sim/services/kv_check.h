/* Checks that KV requests are strictly serializable. Revisions give the serial order, so
 * there is nothing to search for:
 *
 *   1. Each response, and the changes of its revision, equal those of the model when it
 *      executes the request at that place in the order.
 *   2. That place is after everything that any member had applied when the call began,
 *      unless the request is a serializable read.
 *   3. Each revision that changes the keys is the effect of one request, or of the end
 *      of a lease. A request that was refused has no effect.
 *   4. A refusal has its reason in the request, or in the model at some revision that the
 *      member had during the call. */
#ifndef SIM_SERVICES_KV_CHECK_H
#define SIM_SERVICES_KV_CHECK_H

#include "api_call.h"

/* Records a request before it is sent. Until it is checked, it may or may not have an
 * effect. */
struct kv_attempt *kv_check_begin(const Etcdserverpb__RequestOp *request);
/* Checks rules 1, 2 and 4 for a call that has ended. `response` is the request's response
 * message, or NULL after an error; its headers are removed. May block. */
void kv_check_end(struct kv_attempt *attempt, const struct api_call *call,
                  void *response);
/* Checks rule 3, at the end of the run. */
void kv_check_origins(void);

#endif

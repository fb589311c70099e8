/* Declares how proposals enter and leave their shard's queue. */
#ifndef CHORAD_SERVICES_PROPOSAL_QUEUE_H
#define CHORAD_SERVICES_PROPOSAL_QUEUE_H

#include "services/call.h"

/* Proposes `p->request` now, or queues it. A queued proposal may be refused when it
 * reaches the head of the queue. */
void proposal_queue_add(struct call_proposal *p);
/* Records that the node has completed a proposal, and starts queued ones. */
void proposal_queue_done(struct call_proposal *done);

/* Completes a proposal with `err` before the node has seen it. In propose.c. */
void call_proposal_refuse(struct call_proposal *p, int err);

#endif

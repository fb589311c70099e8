/* Declares how proposals enter and leave their shard's queue. */
#ifndef CHORAD_SERVICES_PROPOSAL_QUEUE_H
#define CHORAD_SERVICES_PROPOSAL_QUEUE_H

#include "services/call.h"

/* Proposes `p->request` now or in its turn, or refuses it in its turn. */
void proposal_queue_add(struct call_proposal *p);
/* A proposal has come back from the node. Starts the next ones. */
void proposal_queue_done(struct call_proposal *done);

/* Ends a proposal that the node has not seen. In propose.c. */
void call_proposal_refuse(struct call_proposal *p, int err);

#endif

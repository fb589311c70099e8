/* Declares what the files of src/node/leases share. */
#ifndef CHORAD_NODE_LEASES_INTERNAL_H
#define CHORAD_NODE_LEASES_INTERNAL_H

#include "node/leases.h"

/* ---- renew.c ---- */

/* By this member's lessor, those that aren't renewed yet: it leads, as far as it
 * knows. */
void leases_renew_here(struct node_renewal *renewal);
void leases_end_renewal(struct node_renewal *renewal, int err);

/* ---- forward_renewals.c ---- */

/* By the member that leads, those that aren't renewed yet. */
void leases_pass_on(struct node_renewal *renewal);
/* Takes it back, wherever it is on its way there. */
void leases_call_back(struct node_renewal *renewal);

#endif

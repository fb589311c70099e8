/* Declares the functions that the files of src/node/leases share. */
#ifndef CHORAD_NODE_LEASES_INTERNAL_H
#define CHORAD_NODE_LEASES_INTERNAL_H

#include "node/leases.h"

/* ---- renew.c ---- */

/* Renews the remaining leases with the local lessor, after a read barrier has
 * confirmed that this member is still the leader. */
void leases_renew_here(struct node_renewal *renewal);
void leases_end_renewal(struct node_renewal *renewal, int err);
/* Continues a renewal after its barrier or its clearing. */
void leases_continue_renewal(struct node_renewal *renewal, int err);

/* ---- clearing.c ---- */

/* Returns whether the lease has a checkpoint or a binding countdown. */
bool leases_need_clearing(const struct leases *leases, int64_t id);
/* Returns false if no lease of the renewal needs a clearing. Otherwise it proposes one, and
 * calls leases_continue_renewal later. */
bool leases_start_clearing(struct node_renewal *renewal);

/* Passes the renewals that wait for a clearing on to the next leader. The clearing may be
 * lost, and a lease could expire before it times out. */
void leases_abandon_clearings(struct leases *leases);

/* ---- countdowns.c ---- */

/* Proposes the countdowns of idle leases, if they are due. */
void leases_check_countdowns(struct leases *leases, uint64_t now_ns);

/* ---- forward_renewals.c ---- */

/* Forwards the remaining leases of the renewal to the leader. */
void leases_pass_on(struct node_renewal *renewal);
/* Cancels the forwarding, whether queued or in flight. Does not call `done`. */
void leases_call_back(struct node_renewal *renewal);

#endif

/* Stands in for --initial-cluster-state=existing, with which a member without data asks
 * the others in --initial-cluster for the ids (server/run/bootstrap.c). */
#ifndef SIM_EXISTING_H
#define SIM_EXISTING_H

/* Gives the setting to all later lives in this slot, which must be a founder's. */
void existing_set(unsigned slot);

#endif

/* Handicaps keep a member running but unable to do its share, until they are lifted. */
#ifndef SIM_HANDICAP_H
#define SIM_HANDICAP_H

#include <stdbool.h>

/* Gives the member in `slot` a random handicap: slow syncs; a stalled WAL, store or both;
 * or a network that is cut in one or both directions. */
void handicap_impose(unsigned slot);
bool handicap_stalls_store(unsigned slot);
/* Ends the stall of the store, and keeps that of the WAL. */
void handicap_resume_store(unsigned slot);
/* Returns whether the member is stalled or cut off, and not only slow. */
bool handicap_stops_member(unsigned slot);
void handicap_lift_all(void);

#endif

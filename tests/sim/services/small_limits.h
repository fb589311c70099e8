/* Shrinks the member's byte and count limits, so that a small run reaches them. */
#ifndef SIM_SERVICES_SMALL_LIMITS_H
#define SIM_SERVICES_SMALL_LIMITS_H

/* Draws this run's limits. Without this call, all have their production values. */
void limits_shrink(void);

#endif

/* Declares the rules for a member's health. */
#ifndef CHORAD_NODE_HEALTH_RULES_H
#define CHORAD_NODE_HEALTH_RULES_H

#include "chorad/node_health.h"

/* ---- redirection.c ---- */

/* Returns why a member in that state redirects writes, as a literal, or NULL if it does
 * not. Assumes --redirect-clients. */
const char *health_redirection_reason(enum node_availability availability);
/* The part of health_decide that applies only with --redirect-clients. */
void health_decide_redirection(const struct health_facts *facts,
                               struct node_health *health);

#endif

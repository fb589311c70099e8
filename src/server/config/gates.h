/* Parses feature gates of the form "name=true,name=false". */
#ifndef CHORAD_CONFIG_GATES_H
#define CHORAD_CONFIG_GATES_H

#include "chorad/config.h"

void gates_default(struct config_gates *gates);

/* Applies the list on top of the current gates. AllAlpha and AllBeta set the gates
 * of their stage that are not named explicitly. On ERR_INVALID, which has etcd's
 * message, the gates are unchanged. */
int gates_set(struct config_gates *gates, const char *text, struct errmsg *msg);

/* "AllAlpha=true|false (ALPHA - default=false)", NULL past the last. */
const char *gates_help(size_t i);
const char *gates_name(size_t i);
/* Returns the index of the gate, or -1. */
int gates_find(const char *name);
/* False for a gate that switches a feature that chorad does not have. */
bool gates_has_effect(size_t gate);

#endif

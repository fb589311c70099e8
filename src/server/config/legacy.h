/* Supports the flags and values of etcd 3.4 to 3.6 (see legacy.def). */
#ifndef CHORAD_CONFIG_LEGACY_H
#define CHORAD_CONFIG_LEGACY_H

#include "chorad/config.h"

/* Moves each old setting to its successor and queues a warning. Call it once,
 * after all sources are read. ERR_INVALID if a setting cannot be ignored
 * safely. */
int legacy_apply(struct config *config, struct errmsg *msg);

/* For a member without data: ERR_INVALID if it relies on v2 discovery. */
int legacy_check_bootstrap(const struct config *config, struct errmsg *msg);

#endif

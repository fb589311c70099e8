/* Detects likely typing mistakes in the values of settings. */
#ifndef CHORAD_CONFIG_MISTAKES_H
#define CHORAD_CONFIG_MISTAKES_H

#include "chorad/config.h"

/* Queues a warning if `value` has quotes, blanks, a line break or a comment
 * that the user probably did not intend. The warning has the field `kind` with
 * the value `name`. It never includes `value`, which may be a secret. */
void mistake_check_value(struct config *config, const char *kind,
                         const char *name, const char *value);

#endif

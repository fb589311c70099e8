/* Detects likely typing mistakes in the names and values of settings. */
#ifndef CHORAD_CONFIG_MISTAKES_H
#define CHORAD_CONFIG_MISTAKES_H

#include "chorad/config.h"

#include <stddef.h>
#include <stdint.h>

#define MISTAKE_UNRELATED SIZE_MAX

/* Returns the edit distance between `typed` and the first `len` bytes of
 * `name`, or MISTAKE_UNRELATED if they differ too much for a suggestion. Case
 * is ignored, and '_' equals '-'. */
size_t mistake_distance(const char *typed, const char *name, size_t len);

/* Queues a warning if `value` has quotes, blanks, a line break or a comment
 * that the user probably did not intend. The warning has the field `kind` with
 * the value `name`. It never includes `value`, which may be a secret. */
void mistake_check_value(struct config *config, const char *kind,
                         const char *name, const char *value);

#endif

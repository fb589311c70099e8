/* Groups keys by their prefixes. */
#ifndef CHORAD_BASE_KEY_PREFIX_H
#define CHORAD_BASE_KEY_PREFIX_H

#include "chorad/base/mem.h"

/* Returns the start of the key, by the first rule that applies within its first
 * `max` bytes. The first byte is always kept and is never a separator.
 *
 *   up to the second slash       /registry/pods/ns/name   /registry/pods/
 *   up to the only slash         jobs/17                  jobs/
 *   up to the first of : . _ -   session:4f2a             session:
 *     or before an earlier digit key0042_a                key
 *   the whole key                leader                   leader
 *
 * In the last case the result can be longer than `max`. */
struct bytes key_prefix(struct bytes key, size_t max);

/* Appends the end of the range of keys with this prefix. A single zero byte means that the
 * range has no end. */
void key_prefix_end(struct buf *out, struct bytes prefix);

#endif

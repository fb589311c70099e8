/* Encodes the state of a rejoin for its file. Pure.
 *
 *   version=1 cluster=<id> member=<new id> keep=<0|1>
 *   <the other members, as the JSON of GET /members>
 *   crc=<see chorad/base/checked_text.h>
 *
 * Ids are hexadecimal. `keep` is 1 while old data is being moved aside. */
#ifndef CHORAD_NODE_REJOIN_STATE_H
#define CHORAD_NODE_REJOIN_STATE_H

#include "chorad/cluster.h"

void rejoin_state_format(const struct cluster_start *start, bool keep,
                         struct buf *out);
/* ERR_CORRUPT, or ERR_UNSUPPORTED for another version. On success, the caller closes
 * *start. */
int rejoin_state_parse(struct bytes text, struct cluster_start *start,
                       bool *keep);

#endif

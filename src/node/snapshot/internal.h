/* Declares what the files of src/node/snapshot share. */
#ifndef CHORAD_NODE_SNAPSHOT_INTERNAL_H
#define CHORAD_NODE_SNAPSHOT_INTERNAL_H

#include "node/snapshot.h"

/* send.c: entries behind a snapshot under way have to stay in memory. */
bool snapshotter_hold(const struct snapshotter *snapshotter);

#endif

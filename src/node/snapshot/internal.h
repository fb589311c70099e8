/* Declares the functions that the files of src/node/snapshot share. */
#ifndef CHORAD_NODE_SNAPSHOT_INTERNAL_H
#define CHORAD_NODE_SNAPSHOT_INTERNAL_H

#include "node/snapshot.h"

/* send.c: returns whether entries must stay in memory for the receiver of a
 * current or recent snapshot. */
bool snapshotter_hold(const struct snapshotter *snapshotter);

#endif

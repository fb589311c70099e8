/* Declares the functions that the files of src/node/snapshot share. */
#ifndef CHORAD_NODE_SNAPSHOT_INTERNAL_H
#define CHORAD_NODE_SNAPSHOT_INTERNAL_H

#include "node/snapshot.h"

/* send.c: lowers `first`, the first entry to keep in memory, for the recipient of a current
 * or recent snapshot. */
uint64_t snapshotter_hold(struct snapshotter *snapshotter, uint64_t first);

#endif

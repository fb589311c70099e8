/* Records where the entries of a replayed WAL are stored, so that skipped ones can be read
 * again. An index and a term do not identify a record: --force-new-cluster can overwrite an
 * entry with another of the same term. */
#ifndef CHORAD_WAL_MAP_H
#define CHORAD_WAL_MAP_H

#include "replay.h"

/* Consecutive entries of one term that are in one segment, with no overwritten entry between
 * them. All or none of them are configuration changes. */
struct wal_extent {
    uint64_t first;
    uint64_t last;
    uint64_t term;
    bool changes;
    uint32_t crc; /* the running checksum at `offset` */
    struct wal_name name;
    uint64_t offset;
    uint64_t end;
    bool truncated; /* overwritten entries follow it */
};

struct wal_map {
    char *dir;
    struct wal_extent *extents; /* ascending, without gaps */
    size_t count;
    size_t cap;
};

struct wal_map *wal_map_new(const char *dir);
/* Accepts NULL. */
void wal_map_free(struct wal_map *map);
/* Appends the extent of the one entry that follows the map's last. */
void wal_map_add(struct wal_map *map, const struct wal_extent *entry);
/* Removes the entries after `index`. */
void wal_map_truncate(struct wal_map *map, uint64_t index);
/* The map must have the entry. */
const struct wal_extent *wal_map_find(const struct wal_map *map,
                                      uint64_t index);

#endif

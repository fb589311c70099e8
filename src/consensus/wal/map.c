/* Maintains the map from entries to their records, and reads entries through it. */
#include "map.h"

#include "chorad/base/check.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Approximate maximum size of an extent, which bounds the bytes that are read
 * to reach an entry. Extents of this size take about 20 kB of memory for each
 * GB of WAL. */
#define EXTENT_BYTES ((uint64_t)4 << 20)

struct wal_map *wal_map_new(const char *dir)
{
    struct wal_map *map = mem_zalloc(sizeof(*map));

    map->dir = mem_strdup(dir);
    return map;
}

void wal_map_free(struct wal_map *map)
{
    if (map == NULL)
        return;
    free(map->dir);
    free(map->extents);
    free(map);
}

static bool continues_extent(const struct wal_extent *extent,
                             const struct wal_extent *entry)
{
    return !extent->truncated && extent->term == entry->term &&
           extent->changes == entry->changes &&
           extent->name.seq == entry->name.seq &&
           entry->offset - extent->offset < EXTENT_BYTES;
}

void wal_map_add(struct wal_map *map, const struct wal_extent *entry)
{
    if (map->count > 0 &&
        continues_extent(&map->extents[map->count - 1], entry)) {
        map->extents[map->count - 1].last = entry->last;
        map->extents[map->count - 1].end = entry->end;
        return;
    }
    map->extents =
        mem_grow(map->extents, &map->cap, map->count + 1, sizeof(*entry));
    map->extents[map->count++] = *entry;
}

void wal_map_truncate(struct wal_map *map, uint64_t index)
{
    while (map->count > 0 && map->extents[map->count - 1].first > index)
        map->count--;
    if (map->count == 0)
        return;
    map->extents[map->count - 1].last = index;
    map->extents[map->count - 1].truncated = true;
}

const struct wal_extent *wal_map_find(const struct wal_map *map, uint64_t index)
{
    size_t low = 0;
    size_t high = map->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (map->extents[middle].last < index)
            low = middle + 1;
        else
            high = middle;
    }
    CHECK(low < map->count && map->extents[low].first <= index);
    return &map->extents[low];
}

/* ---- reading ---- */

struct wal_reread {
    struct wal_map *map;
    const struct wal_extent *extent; /* being read; NULL before the first */
    char *path;
    struct wal_source source;
    struct wal_reader reader;
    struct raft_entry
        entry; /* the last one read; borrows the reader's window */
};

struct wal_reread *wal_reread_open(const struct wal_contents *contents)
{
    struct wal_reread *r = mem_zalloc(sizeof(*r));
    size_t bytes = contents->map->count * sizeof(struct wal_extent);

    r->map = wal_map_new(contents->map->dir);
    r->map->count = contents->map->count;
    r->map->extents = memcpy(mem_alloc(bytes), contents->map->extents, bytes);
    r->source.fd = -1;
    return r;
}

static void leave_extent(struct wal_reread *r)
{
    wal_reader_close(&r->reader);
    if (r->source.fd >= 0)
        (void)close(r->source.fd);
    free(r->path);
}

void wal_reread_close(struct wal_reread *r)
{
    if (r == NULL)
        return;
    leave_extent(r);
    wal_map_free(r->map);
    free(r);
}

static int enter_extent(struct wal_reread *r, const struct wal_extent *extent,
                        struct errmsg *msg)
{
    int err;

    leave_extent(r);
    r->extent = extent;
    r->entry = (struct raft_entry){.index = extent->first - 1};
    r->path = wal_segment_path(r->map->dir, extent->name);
    r->source.fd = open(r->path, O_RDONLY | O_CLOEXEC);
    if (r->source.fd < 0)
        return err_errno(msg, errno, "%s", r->path);
    err = wal_source_file(&r->source, r->path, r->source.fd, msg);
    /* Reading stops at the extent's end. The writer may append to the segment
     * or truncate it, but only after that offset. */
    r->source.size = extent->end;
    wal_reader_init(&r->reader, &r->source, false);
    r->reader.offset = extent->offset;
    r->reader.crc = extent->crc;
    r->reader.seeded = true;
    return err;
}

static int reread_next(struct wal_reread *r, struct errmsg *msg)
{
    uint64_t index = r->entry.index + 1;
    struct wal_record record;
    int err;

    do
        err = wal_reader_next(&r->reader, &record, msg);
    while (err == 0 && !r->reader.ended && record.type != WAL_ENTRY);
    if (err < 0)
        return err;
    if (r->reader.ended || raftpb_entry_get(&r->entry, record.data, NULL) < 0 ||
        r->entry.index != index || r->entry.term != r->extent->term)
        return wal_reader_damaged(
            &r->reader, msg,
            "entry %" PRIu64 " has changed since it was verified", index);
    if (r->entry.len > 0)
        r->entry.owner = r->reader.window;
    return 0;
}

int wal_reread_entry(struct wal_reread *r, uint64_t index,
                     const struct raft_entry **out, struct errmsg *msg)
{
    int err = 0;

    if (r->extent == NULL || index < r->entry.index || index > r->extent->last)
        err = enter_extent(r, wal_map_find(r->map, index), msg);
    while (err == 0 && r->entry.index < index)
        err = reread_next(r, msg);
    *out = &r->entry;
    return err;
}

/* Converts between the store and a database image, the bbolt file that is exchanged
 * with backups, other members and etcd's tools.
 *
 *   store (LMDB) -- snapshot_write --> image (bbolt) -- snapshot_build --> store
 *
 * Buckets and records are byte for byte the same on both sides. All functions block, so
 * never call them on the loop thread. */
#ifndef CHORAD_SNAPSHOT_H
#define CHORAD_SNAPSHOT_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/store.h"
#include <stdbool.h>
#include <stdint.h>

#define SNAPSHOT_VERSION_MAX 32

struct snapshot_info {
    /* The index of the last Raft entry that the image includes; 0: none. */
    uint64_t index;
    uint64_t term; /* of that entry; 0 before etcd 3.5 */
    char version[SNAPSHOT_VERSION_MAX + 1]; /* storageVersion, or "" */
    uint64_t bytes;                         /* of the image */
    /* The id of bbolt's last transaction; set only by snapshot_info_read. */
    uint64_t txid;
    /* clusterVersion, or "", and whether a downgrade is enabled; likewise. */
    char cluster_version[SNAPSHOT_VERSION_MAX + 1];
    bool is_downgrading;
    uint64_t
        used_bytes; /* about those of its used pages; set only by snapshot_build */
    bool by_chorad; /* snapshot_write made it; set only by snapshot_build */
};

/* The progress of a conversion. Only the ratio of `done` to `total` has a meaning. */
struct snapshot_progress {
    uint64_t done;
    uint64_t total;
    uint64_t records; /* copied so far */
};

/* Called after every thousand records or megabyte and at the end, so it must be fast.
 * An error ends the conversion and becomes its result; `msg` is left unchanged. */
typedef int (*snapshot_progress_cb)(void *arg,
                                    const struct snapshot_progress *progress);

/* ---- store to image ---- */

/* The destination of an image. An error from a callback ends the conversion and becomes
 * its result; `msg` is left unchanged. */
struct snapshot_sink {
    /* Called once, before the first bytes, with the image's description. Optional. */
    int (*begin)(void *arg, const struct snapshot_info *info);
    /* Receives the next bytes, which are valid only during the call. */
    int (*write)(void *arg, struct bytes bytes);
    snapshot_progress_cb progress; /* optional */
    void *arg;
};

/* Writes the state of the reader's open transaction as an image. One pass counts the
 * pages, and a second writes them sequentially; both need only a few pages of memory.
 * ERR_CORRUPT: a record in the store is damaged. */
int snapshot_write(struct store_reader *reader,
                   const struct snapshot_sink *sink, struct errmsg *msg);

/* ---- image to store ---- */

/* An image in a regular file that is open for reading. The caller must keep the file
 * from changing. Bytes after the image's pages are ignored. */
struct snapshot_file {
    int fd;
    const char *name; /* for messages */
};

#define SNAPSHOT_SUM_BYTES 32

/* Whether a file of that size has a SHA-256 after its image. The page size is a multiple
 * of 512, so the remainder is the checksum (source: etcd). */
static inline bool snapshot_has_sum(uint64_t file_bytes)
{
    return file_bytes % 512 == SNAPSHOT_SUM_BYTES;
}

/* Reads the image's index, term, version and size from a few of its pages. ERR_CORRUPT:
 * the file is not an image, or these pages are damaged. */
int snapshot_info_read(const struct snapshot_file *file,
                       struct snapshot_info *info, struct errmsg *msg);

/* Sets *empty if the image has index 0 and no records outside the meta bucket, like the
 * database of a server that failed its first startup. Reads only up to the first
 * record. Errors as for snapshot_info_read. */
int snapshot_is_empty(const struct snapshot_file *file, bool *empty,
                      struct errmsg *msg);

struct snapshot_build {
    struct snapshot_file file;
    /* The new store's directory; existing contents are deleted. */
    const char *dir;
    snapshot_progress_cb progress; /* optional */
    void *arg;
};

/* Builds a store from the image, validating every page. On success the directory holds
 * a complete, durable store; the caller renames it into place and syncs the parent
 * directory. On an error the directory is removed. ERR_CORRUPT, ERR_UNSUPPORTED: `msg`
 * names the location; ERR_NOSPC, ERR_IO. */
int snapshot_build(const struct snapshot_build *build,
                   struct snapshot_info *info, struct errmsg *msg);

#endif

/* Encodes and decodes database images: the bbolt files that etcd uses for its
 * data and its snapshots. The codec does no I/O. The writer passes its bytes to
 * a callback sequentially, and the reader takes them from memory or from a
 * callback.
 *
 * An image (bbolt format version 2, little endian) is a sequence of pages. Pages 0
 * and 1 are meta pages; the valid one with the larger txid applies. An empty image
 * with 4096-byte pages, as the writer creates it with txid 2:
 *
 *   0000  00 00 00 00 00 00 00 00  page id          0
 *   0008  04 00 00 00 00 00 00 00  flags 4 (meta), count 0, overflow 0
 *   0010  ed da 0c ed 02 00 00 00  magic 0xED0CDAED, version 2
 *   0018  00 10 00 00 00 00 00 00  page size 4096, flags 0
 *   0020  02 00 00 00 00 00 00 00  root bucket: its page
 *   0028  00 00 00 00 00 00 00 00               its sequence
 *   0030  ff ff ff ff ff ff ff ff  page of the list of free pages, or none
 *   0038  03 00 00 00 00 00 00 00  high water: number of pages
 *   0040  02 00 00 00 00 00 00 00  txid
 *   0048  40 67 af 04 a0 b1 68 e3  FNV-1a-64 of the 56 bytes from 0010 on
 *
 * Page header, 16 bytes:
 *
 *   id u64 | flags u16 | count u16 | overflow u32   (number of extra pages)
 *
 * flags: 1 branch, 2 leaf, 4 meta, 16 free list. After a leaf's header:
 * `count` elements, then their keys and values; pos is relative to the element:
 *
 *   flags u32 (1: the value is a bucket) | pos u32 | ksize u32 | vsize u32
 *
 * A branch's elements; the key is the smallest one below the child:
 *
 *   pos u32 | ksize u32 | child's page id u64
 *
 * A bucket's value is {root page u64, sequence u64}; root 0 means that a leaf
 * page follows directly ("inline"). Buckets are stored in the root bucket under
 * their names. A list of free pages: `count` page ids, or count 0xffff and
 * the real count before them. */
#ifndef CHORAD_BBOLT_H
#define CHORAD_BBOLT_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include <stdbool.h>
#include <stdint.h>

#define BBOLT_PAGE_BYTES 4096u
/* The writer rejects longer keys. LMDB's limit is 511. */
#define BBOLT_KEY_MAX 1000u

/* ---- writing ---------------------------------------------------------- */

/* The caller supplies the same buckets and records twice, in byte order: the first pass
 * counts pages, and the second writes them. Each page is written when it is full, a
 * branch after its last child, so the writer needs only one or two pages of memory per
 * tree level.
 *
 *   open  { bucket { put } }  plan  { bucket { put } }  finish  close */
struct bbolt_writer;

/* Receives the image's next bytes, which are valid only during the call. An error ends
 * the pass and becomes the result of the writer call. */
typedef int (*bbolt_write_cb)(void *arg, struct bytes bytes);

/* Begins the first pass. */
struct bbolt_writer *bbolt_writer_open(void);
void bbolt_writer_close(struct bbolt_writer *writer);

/* Begins a bucket, which may stay empty, and copies its name. ERR_INVALID: the name is
 * not greater than the previous one; ERR_TOOBIG: it exceeds BBOLT_KEY_MAX. */
int bbolt_writer_bucket(struct bbolt_writer *writer, struct bytes name);

/* Adds a record to the current bucket; key and value need to be valid only during the
 * call. ERR_INVALID: the key is empty or not greater than the previous one. ERR_TOOBIG:
 * the key exceeds BBOLT_KEY_MAX, or the value 2 GiB. */
int bbolt_writer_put(struct bbolt_writer *writer, struct bytes key,
                     struct bytes value);

/* Ends the first pass and begins the second by writing the meta pages. `txid` must be
 * at least 1. If it is even, bbolt's next commit does not overwrite the newest meta
 * page. */
int bbolt_writer_plan(struct bbolt_writer *writer, uint64_t txid,
                      bbolt_write_cb write, void *arg);

/* Returns the size of the image in bytes. Valid after the first pass. */
uint64_t bbolt_writer_size(const struct bbolt_writer *writer);

/* Ends the second pass and writes the remaining pages. ERR_INVALID: the two passes
 * differed. */
int bbolt_writer_finish(struct bbolt_writer *writer);

/* ---- reading ---------------------------------------------------------- */

/* The input of a reader. */
struct bbolt_source {
    uint64_t size;
    /* The whole image in memory. If NULL, `read_at` must read exactly `len` bytes and
     * return 0, or return an error. */
    const uint8_t *map;
    int (*read_at)(void *arg, uint64_t offset, void *data, size_t len);
    void *arg;
};

struct bbolt_info {
    uint32_t page_bytes;
    uint64_t txid;
    uint64_t pages;     /* high water; a file may be longer */
    uint64_t root;      /* page of the root bucket */
    uint64_t free_list; /* page of the free list, or UINT64_MAX */
};

/* Reads the newest valid meta page. Supports page sizes from 4 to 64 KiB. ERR_CORRUPT:
 * neither meta page is valid, or the file is truncated; ERR_IO, or the error of
 * `read_at`. */
int bbolt_info_read(const struct bbolt_source *source, struct bbolt_info *info,
                    struct errmsg *msg);

#define BBOLT_SKIP 1

/* The callbacks of bbolt_walk. The bytes are valid only during the call. A nonzero
 * result ends the walk and becomes its result. */
struct bbolt_visitor {
    /* Called before each bucket's records. If it returns BBOLT_SKIP, the walk continues
     * without reading the bucket's pages. Optional. */
    int (*bucket)(void *arg, struct bytes name);
    int (*record)(void *arg, struct bytes key, struct bytes value);
    void *arg;
};

/* Visits all buckets and records in byte order. Validates each page before use: its
 * position, type and number, each element's bounds, the key order within the bounds set
 * by its parents, and that it is not used twice or both used and free. ERR_CORRUPT:
 * `msg` names the page and the reason; ERR_UNSUPPORTED: a nested bucket, which etcd
 * never creates; ERR_NOMEM: a page is too large. Needs one bit of memory per page, and
 * without `map` one page per tree level. */
int bbolt_walk(const struct bbolt_source *source,
               const struct bbolt_visitor *visitor, struct errmsg *msg);

/* The same, and sets *is_packed if the walk has visited every page. That holds for the
 * writer's images, but not after a commit by bbolt, which frees the previous root page. */
int bbolt_walk_packed(const struct bbolt_source *source,
                      const struct bbolt_visitor *visitor, bool *is_packed,
                      struct errmsg *msg);

#endif

/* Implements Maintenance.Snapshot, which streams a snapshot: the whole store as a
 * database image, in chunks.
 *
 *   shard      open ----- pump, drained ... ----- finish --> done
 *                |          ^ chunks  | free slot    ^         |
 *   producer   flush --> count --> write --> sum ----'    stops early
 *
 * The producer ("maker" in the code) is a dedicated thread. It reads all buckets
 * twice within one read transaction, and blocks while the chunk queue is full. It
 * aborts if it blocks for too long, because an open read transaction prevents the
 * store from reusing freed pages. */
#ifndef CHORAD_SERVICES_ADMIN_SNAPSHOT_RPC_H
#define CHORAD_SERVICES_ADMIN_SNAPSHOT_RPC_H

#include "internal.h"
#include "services/access_guard.h"

#include "chorad/base/units.h"
#include "chorad/snapshot.h"

/* The size of a chunk (source: etcd's snapshotSendBufferSize), and the capacity of
 * the chunk queue. */
#define STREAM_PIECE ((size_t)32 * 1024)
#define STREAM_WAITING 4
/* The stream fails if its client reads nothing for this long. */
#define STREAM_STALL_NS (120 * NS_PER_S)
/* How often a blocked producer checks the growth of the store file. */
#define STREAM_POLL_NS (20 * NS_PER_MS)
/* The limit on concurrent snapshots. Each has a thread and a read transaction. */
#define STREAMS_MAX 64

struct snapshot_stream_piece {
    struct shared *blob;
    uint64_t remaining;
};

struct snapshot_stream {
    struct services *services;
    struct rpc_shard *shard;
    struct access access;

    /* Set by the producer. The shard may read them once it has received a chunk. */
    uint64_t total;
    char version[SNAPSHOT_VERSION_MAX + 1];
    uint64_t began_ns;

    /* Producer only. */
    struct store_long_read read;
    struct errmsg msg; /* why it failed, if that is known */

    /* The call has finished. Set under `lock`, read on any thread. */
    atomic_bool over;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    unsigned refs;         /* shard, producer, posted `turn` */
    struct rpc_call *call; /* NULL once `over` */
    struct snapshot_stream_piece pieces[STREAM_WAITING];
    unsigned first;
    unsigned n;
    bool posted; /* `turn` is queued on the shard */
    bool made;   /* the producer has finished */
    int err;     /* the producer's result */
    struct loop_task turn;

    /* Shard only. */
    struct access_guard guard;
    bool finished;
};

/* ---- snapshot_rpc.c: the stream ---- */

/* Queues a chunk, and blocks while the queue is full. Takes ownership of `blob`.
 * Producer only. ERR_CANCELED: the call has finished. ERR_TIMEOUT: the client
 * stalled. Also fails as store_check_long_read does. */
int snapshot_stream_give(struct snapshot_stream *s, struct shared *blob,
                         uint64_t remaining);

/* ---- snapshot_rpc_make.c ---- */

/* Reads the store and queues all chunks of the snapshot, then its checksum. */
int snapshot_stream_make(struct snapshot_stream *s);

#endif

/* Implements Maintenance.Snapshot, which sends a backup: the whole store as a
 * database image, in chunks.
 *
 *   shard   open ----- pump, drained ... ----- finish --> done
 *             |          ^ pieces  | room         ^          |
 *   maker   flush --> count --> write --> sum ----'     stops early
 *
 * The maker is a thread of its own: it reads all buckets twice within one
 * read transaction and waits whenever a few pieces wait to be sent. One that
 * waits too long gives up, because an open read transaction keeps the store
 * from using freed pages again. */
#ifndef CHORAD_SERVICES_ADMIN_SNAPSHOT_RPC_H
#define CHORAD_SERVICES_ADMIN_SNAPSHOT_RPC_H

#include "internal.h"

#include "chorad/base/units.h"
#include "chorad/snapshot.h"

/* Pieces, and how many of them wait at most (source: etcd's
 * snapshotSendBufferSize). */
#define STREAM_PIECE ((size_t)32 * 1024)
#define STREAM_WAITING 4
/* A client that takes nothing for so long is given up. */
#define STREAM_STALL_NS (120 * NS_PER_S)
/* How often a maker that waits for its client checks the file's growth. */
#define STREAM_POLL_NS (20 * NS_PER_MS)
/* At once; each has a thread and a read transaction. */
#define STREAMS_MAX 64

struct snapshot_stream_piece {
    struct shared *blob;
    uint64_t remaining;
};

struct snapshot_stream {
    struct services *services;
    struct rpc_shard *shard;
    struct access access;

    /* The maker's; it is there for the shard once a piece has come. */
    uint64_t total;
    char version[SNAPSHOT_VERSION_MAX + 1];
    uint64_t began_ns;

    /* The maker's alone. */
    struct store_long_read read;
    struct errmsg msg; /* why it failed, if that is known */

    /* Set under `lock`, read anywhere: nobody wants it any more. */
    atomic_bool over;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    unsigned refs;         /* shard, maker, turn */
    struct rpc_call *call; /* NULL once `over` */
    struct snapshot_stream_piece pieces[STREAM_WAITING];
    unsigned first;
    unsigned n;
    bool posted; /* `turn` is under way */
    bool made;   /* no piece follows */
    int err;     /* why not all were made */
    struct rpc_task turn;

    bool finished; /* the shard's */
};

/* ---- snapshot_rpc.c: the stream ---- */

/* Hands a piece over, and waits while there is no room. ERR_CANCELED: nobody
 * wants it any more; ERR_TIMEOUT. Takes over the blob. The maker. */
int snapshot_stream_give(struct snapshot_stream *s, struct shared *blob,
                         uint64_t remaining);

/* ---- snapshot_rpc_make.c ---- */

/* Reads the store and gives all pieces. */
int snapshot_stream_make(struct snapshot_stream *s);

#endif

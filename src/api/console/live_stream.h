/* Defines one stream of the `live` endpoint: its watches and its pending
 * output. */
#ifndef CHORAD_CONSOLE_LIVE_STREAM_H
#define CHORAD_CONSOLE_LIVE_STREAM_H

#include "caller.h"
#include "internal.h"
#include "sum.h"

#define WATCHES_MAX 16

struct live_watch {
    struct span span;
    int64_t from;          /* the first revision that is wanted */
    int64_t from_sub;      /* the first change of it that is wanted */
    unsigned credit;       /* changes that may still be sent singly */
    uint64_t logged_at_ns; /* time of the last summary */
    struct sum *sum;       /* NULL: changes are sent singly */
};

struct live_stream {
    struct responder responder;
    struct list link;
    struct bytes owner; /* the user name, or else the client address */
    atomic_uint refs;
    atomic_bool gone;       /* the client has hung up */
    atomic_bool with_shard; /* the shard owns `lines` */
    bool over;              /* the stream ends after `lines` */
    struct buf lines;

    /* Ticker thread only. */
    struct mvcc *mvcc;
    struct arena arena;
    struct caller caller;
    uint64_t identified_ns;
    uint64_t auth_rev;    /* at identified_ns */
    uint64_t withdrawals; /* likewise */
    uint64_t written_ns;
    int64_t next; /* the next revision to scan */
    size_t values;
    struct times *times; /* NULL: heartbeats are reported too */
    size_t n;
    struct live_watch watches[WATCHES_MAX];

    /* Shard only. */
    struct http_exchange *x; /* NULL: it has closed */
    struct shard *shard;
    struct loop_task task;
};

/* Appends new changes to `lines`. Takes at most a few milliseconds. */
void live_stream_write(struct live_stream *stream, struct mvcc_reader *reader);
/* Appends the final "end" line, which reports `err`. */
void live_stream_end(struct live_stream *stream, int err);
void live_stream_free(struct live_stream *stream);

#endif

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
    unsigned credit;       /* changes that may still be told one by one */
    uint64_t logged_at_ns; /* when the last sum was */
    struct sum *sum;       /* NULL: they are told one by one */
};

struct live_stream {
    struct responder responder;
    struct list link;
    struct bytes owner; /* the user, or the address where there are none */
    atomic_uint refs;
    atomic_bool gone;       /* the client has hung up */
    atomic_bool with_shard; /* `lines` are */
    bool over;              /* the stream ends behind them */
    struct buf lines;

    /* The pulse's. */
    struct mvcc *mvcc;
    struct arena arena;
    struct caller caller;
    uint64_t identified_ns;
    uint64_t auth_rev; /* as of then */
    uint64_t written_ns;
    int64_t next; /* the first revision that wasn't looked at */
    size_t values;
    size_t n;
    struct live_watch watches[WATCHES_MAX];

    /* The shard's. */
    struct http_exchange *x; /* NULL: it has closed */
    struct shard *shard;
    struct shard_task task;
};

/* Appends what has changed to the lines; some milliseconds at most. */
void live_stream_write(struct live_stream *stream, struct mvcc_reader *reader);
/* Says why, and that nothing follows. */
void live_stream_end(struct live_stream *stream, int err);
void live_stream_free(struct live_stream *stream);

#endif

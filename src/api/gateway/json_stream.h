/* Calls a method with a stream of JSON values and returns its responses item by
 * item, independently of the transport.
 *
 *     json_stream_open -> json_stream_input* -> json_stream_input_end ->.
 *          \________ item* _____________________________\-> end
 *
 * Everything happens on the thread of one shard. */
#ifndef CHORAD_GATEWAY_JSON_STREAM_H
#define CHORAD_GATEWAY_JSON_STREAM_H

#include "internal.h"

struct json_stream;

struct json_output {
    /* {"result":...}, or, with a code of gRPC, {"error":...}. */
    void (*item)(struct json_stream *stream, int code, struct bytes json);
    /* Sends the first or next bytes of a long item, which `item` completes. */
    void (*part)(struct json_stream *stream, struct bytes json);
    /* Cuts the output off within such an item. */
    void (*abort)(struct json_stream *stream);
    /* Instead of any item, and of `end`: the call has come to nothing. */
    void (*refuse)(struct json_stream *stream, int code, struct bytes text);
    void (*end)(struct json_stream *stream);
    /* No json_stream_input until it is let go on; it may come all the same. */
    void (*hold)(struct json_stream *stream, bool hold);
    /* Bytes that the client has yet to take, of this and other requests. */
    size_t (*backlog)(const struct json_stream *stream);
};

/* Embedded by those. What isn't said to be theirs is the stream's own. */
struct json_stream {
    /* Set before json_stream_open; metadata lives until json_stream_close. */
    const struct json_output *output;
    const struct gateway_path *path;
    const struct gateway *gateway;
    struct shard *shard;
    struct rpc_metadata metadata;

    struct rpc_local *call; /* NULL: not yet, or it has ended */
    struct protojson_scan scan;
    struct buf in;  /* what the method hasn't been given yet */
    size_t charged; /* to the memory budget, for `in` */
    size_t begin;   /* of its first value; what is before it is over */
    size_t scanned; /* so far it has been looked at */
    struct protojson_writer writer; /* of an item that is sent in parts */
    bool in_item;                   /* some of its parts have been sent */
    bool ended;                     /* the client sends no more */
    bool shut;                      /* nothing more is read */
    bool full;                      /* the service isn't reading */
    bool over;                      /* so is the output */
};

/* Zeroed but for what is set. */
void json_stream_open(struct json_stream *stream);
void json_stream_input(struct json_stream *stream, struct bytes part);
void json_stream_input_end(struct json_stream *stream);
/* What takes the items is full, or takes them again. */
void json_stream_pause(struct json_stream *stream);
void json_stream_resume(struct json_stream *stream);
/* Ends the call where it hasn't ended; calls nobody back. */
void json_stream_close(struct json_stream *stream);

#endif

/* A server with a service that does as it is told, and callers inside it that
 * note what they hear. */
#ifndef CHORAD_TESTS_RPC_LOCAL_FIXTURE_H
#define CHORAD_TESTS_RPC_LOCAL_FIXTURE_H

#include "chorad/connection.h"
#include "chorad/grpc.h"
#include "chorad/grpc_local.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define MAX_RECV 1000
/* Of a flood, which keeps to the marks of on_drained. */
#define FLOOD_MESSAGES 400
#define FLOOD_BYTES 1000
/* Of a long answer, which has one field that no slice could hold. */
#define LONG_FIELDS 1500

/* What the service has seen, and whether there is a leader. */
struct local_seen {
    unsigned opened;
    unsigned cancelled;
    unsigned done;
    unsigned half_closed;
    unsigned flooded; /* messages sent */
    unsigned released;
    size_t backlog;        /* as "Echo" was told */
    struct rpc_call *call; /* the last one opened */
    bool leaderless;
};
extern struct local_seen local_seen;

/* What a caller does in its next callback. */
enum local_deed { DO_NOTHING, DO_PAUSE, DO_CANCEL };

struct local_client {
    struct rpc_local *local;
    struct buf heard; /* messages and parts */
    unsigned messages;
    unsigned parts;
    unsigned ready;
    unsigned ended;
    int code;
    char text[128];
    enum local_deed deed;
    size_t backlog; /* of the client that it would have */
    bool sent;      /* what the last send has returned */
};

struct local_server {
    struct shards *shards;
    struct rpc_server *server;
};

void local_start(struct local_server *s);
void local_stop(struct local_server *s, uint64_t timeout_ms);

/* Runs it on the shard, and waits for that. */
void local_run(struct local_server *s, void (*run)(void *arg), void *arg);
/* Until so many have been counted, or the test fails. */
void local_wait(const unsigned *count, unsigned want);

/* Each of these runs on the shard. No callback comes from inside them. */
void local_open(struct local_server *s, struct local_client *c,
                const char *method, const struct rpc_metadata *metadata);
/* Without on_part and on_ready. */
void local_open_plain(struct local_server *s, struct local_client *c,
                      const char *method);
bool local_send(struct local_server *s, struct local_client *c,
                const char *text);
void local_half_close(struct local_server *s, struct local_client *c);
void local_pause(struct local_server *s, struct local_client *c);
void local_resume(struct local_server *s, struct local_client *c);
void local_cancel(struct local_server *s, struct local_client *c);

/* Answers the call that "Wait" has kept. */
void local_answer(struct local_server *s);

/* Waits for its end, which has to be that one, and forgets the client. */
void local_assert_end(struct local_client *c, int code, const char *text);
void local_forget(struct local_client *c);

#endif

/* A server of HTTP on a shard that the test runs by hand, and one client of
 * either version, over a socketpair. What the handler hears is kept as text, so
 * that both versions can be asked for the same. */
#ifndef CHORAD_TEST_HTTP_FIXTURE_H
#define CHORAD_TEST_HTTP_FIXTURE_H

#include "http2_client.h"

#include "net/connection/internal.h"

#include "chorad/http.h"
#include "chorad/http1.h"

/* Of the service "first"; paths of "second" are handed over to it. What they do:
 *
 *   /plain       answers "hello", wants no body
 *   /echo        answers the body, of ECHO_MAX bytes at most
 *   /stream      sends each part of the body back as it comes and is taken
 *   /big         sends BIG_BYTES, as fast as they are taken
 *   /wait        answers nothing; /wait-body takes the body, too, /wait-stream
 *                has begun a stream besides
 *   /late        is answered on_cut, with the reason
 *   /hand/...    the same for "second", from on_head
 *   /hand-late/  the same, from on_request */
#define ECHO_MAX 1000
#define BIG_BYTES ((size_t)4 << 20)

struct http_fixture {
    struct shards shards;
    struct shard shard;
    struct http2_config config;

    /* The server's side. */
    struct http_exchange *x; /* the one that began last, or NULL */
    struct buf heard;        /* "first: head, abc, request, closed" */
    struct buf kept;         /* /echo's body */
    size_t sent;             /* of /big */
    size_t most_queued;
    bool pauses; /* each exchange pauses its body in on_head */

    /* The client's. */
    unsigned version; /* 1 or 2 */
    int fd;
    struct http1_reader reader;
    struct http2_client client;
    int32_t stream;
    struct http_field field; /* one more of each request; or zeros */
    bool told_to_go_on;      /* by 100; HTTP/2 only */
    struct buf outgoing;     /* what of the request hasn't left yet */
    bool outgoing_ends;
    bool reads;  /* pump takes what comes */
    bool is_raw; /* `answer` is all of it, as it comes: HTTP/1.1 only */
    unsigned status;
    struct buf answer;
    bool whole; /* the answer is */
    bool cut;   /* the connection has ended, or the stream was reset */
};

/* `state` is "1" or "2", the version, and then the fixture. */
int http_setup(void **state);
int http_teardown(void **state);
/* One more connection, in place of the one there is. */
void http_dial(struct http_fixture *f);
void http_hang_up(struct http_fixture *f);

/* Lets both sides work until nothing more comes. */
void http_pump(struct http_fixture *f);
/* Time has passed, as the timers see it, and nothing else has happened. */
void http_wait(struct http_fixture *f, unsigned seconds);
/* Sends bytes as they are: HTTP/1.1 only. */
void http_say(struct http_fixture *f, const char *text);

/* A request without a body, and what comes of it. */
void http_ask(struct http_fixture *f, const char *method, const char *path);
/* One with a body of unknown length. */
void http_post(struct http_fixture *f, const char *path);
void http_post_part(struct http_fixture *f, struct bytes part);
void http_post_end(struct http_fixture *f);

/* The answer, whole; forgets it. */
void http_expect_answer(struct http_fixture *f, unsigned status,
                        const char *body);
/* What the handlers have heard since it was asked last. */
void http_expect_heard(struct http_fixture *f, const char *text);

#endif

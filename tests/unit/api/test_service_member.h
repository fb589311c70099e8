/* A whole member in this process, alone in its cluster, with its services behind
 * the gRPC server, and a client of gRPC's own. The loop is a thread beside. */
#ifndef CHORAD_TEST_SERVICE_MEMBER_H
#define CHORAD_TEST_SERVICE_MEMBER_H

#include "test_rpc_client.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/codec.h"
#include "chorad/node.h"
#include "chorad/services.h"
#include "rpc.pb-c.h"

struct member {
    struct fixture client; /* first: what test_rpc_client.h works with */
    char dir[64];
    uv_loop_t loop;
    pthread_t thread;
    uv_sem_t sem; /* the loop's thread has done it */
    uv_timer_t tick;
    struct node *node;
    struct services *services;
    struct loop_task task;
    struct arena arena; /* of answers */
    char *token;        /* shown with each call, unless NULL */
};

static struct member member;
/* Optional. A test sets it before open_member. */
static void (*member_on_status)(struct rpc_call *call, enum grpc_code code,
                                const char *text);

/* ---- the loop's thread ---- */

static const char *const member_urls[] = {"http://127.0.0.1:1", NULL};

static int member_starts(void *arg, struct cluster_start *start,
                         struct errmsg *msg)
{
    int err = cluster_start_add(start, "m", member_urls, "test", msg);

    (void)arg;
    return err < 0 ? err : cluster_start_finish(start, "m");
}

static void member_ready(void *arg)
{
    uv_sem_post(&((struct member *)arg)->sem);
}

static void member_fatal(void *arg, const char *why)
{
    (void)arg;
    (void)fprintf(stderr, "the member has stopped: %s\n", why);
    abort();
}

static void member_ticks(uv_timer_t *timer)
{
    struct member *m = timer->data;

    services_tick(m->services);
}

static void *run_member(void *arg)
{
    struct member *m = arg;
    struct auth_tokens *tokens;
    struct errmsg msg = {""};

    CHECK(auth_tokens_open("simple", 0, &tokens, &msg) == 0);
    struct node_config config = {.name = "m",
                                 .data_dir = m->dir,
                                 .peer_urls = member_urls,
                                 .client_urls = member_urls,
                                 .start = member_starts,
                                 .flags.heartbeat_ms = 10,
                                 .flags.election_ms = 100,
                                 .flags.snapshot_count = 10000,
                                 .flags.catchup_entries = 5000,
                                 .max_learners = 1,
                                 .flags.unsafe_no_fsync = true,
                                 .flags.warn_apply_ns = 1,
                                 .flush_ops = 10000,
                                 .flags.flush_interval_ns = 100000000,
                                 .compact_batch = 1000,
                                 .auth_tokens = tokens,
                                 .bcrypt_cost = 4,
                                 .ready = member_ready,
                                 .fatal = member_fatal,
                                 .arg = m};
    if (node_open(&m->loop, &config, &m->node, &msg) < 0)
        member_fatal(m, msg.text);
    CHECK(uv_run(&m->loop, UV_RUN_DEFAULT) == 0);
    return NULL;
}

/* Runs it there, and waits until it has. */
static inline void on_member_loop(struct member *m,
                                  void (*run)(struct loop_task *task))
{
    m->task.run = run;
    node_run(m->node, &m->task);
    uv_sem_wait(&m->sem);
}

static void start_ticking(struct loop_task *task)
{
    struct member *m = container_of(task, struct member, task);

    CHECK(uv_timer_init(&m->loop, &m->tick) == 0);
    m->tick.data = m;
    CHECK(uv_timer_start(&m->tick, member_ticks, 10, 10) == 0);
    uv_sem_post(&m->sem);
}

static void stop_serving(struct loop_task *task)
{
    struct member *m = container_of(task, struct member, task);

    uv_close((uv_handle_t *)&m->tick, NULL);
    rpc_drain(m->client.server);
    services_stop(m->services);
    feed_stop(node_feed(m->node));
    uv_sem_post(&m->sem);
}

static void node_closed(void *arg)
{
    (void)arg;
}

static void close_member(struct loop_task *task)
{
    struct member *m = container_of(task, struct member, task);

    node_stop(m->node);
    services_close(m->services);
    node_close(m->node, node_closed, m);
    uv_sem_post(&m->sem);
}

/* ---- its life ---- */

static int open_member(void **state)
{
    struct member *m = &member;
    struct rpc_config rpc = {.services = services_all,
                             .shards = new_shards(2),
                             .max_recv_bytes = 2 << 20,
                             .max_concurrent_streams = UINT32_MAX,
                             .keepalive_min_ms = 5000,
                             .has_leader = services_has_leader,
                             .admit = services_admit,
                             .on_status = member_on_status,
                             .is_learner = services_is_learner,
                             .open_local = services_open_local,
                             .close_local = services_close_local};
    struct services_config services = {.max_request_bytes = 1536 * 1024,
                                       .max_txn_ops = 128,
                                       .flags.warn_unary_ns =
                                           1, /* each is logged */
                                       .flags.warn_apply_ns = 1,
                                       .flags.watch_progress_ns = 50000000,
                                       .bcrypt_cost = 4,
                                       .stop_on_defrag = true};

    log_set_level(LOG_ERROR);
    (void)snprintf(m->dir, sizeof(m->dir), "/tmp/chorad-member-XXXXXX");
    CHECK(mkdtemp(m->dir) != NULL);
    CHECK(uv_loop_init(&m->loop) == 0 && uv_sem_init(&m->sem, 0) == 0);
    CHECK(pthread_create(&m->thread, NULL, run_member, m) == 0);
    uv_sem_wait(&m->sem);
    services.node = m->node;
    m->services = services_open(&services);
    rpc.ctx = m->services;
    connect_to(&m->client, &rpc);
    on_member_loop(m, start_ticking);
    *state = m;
    return 0;
}

static int shut_member(void **state)
{
    struct member *m = *state;

    on_member_loop(m, stop_serving);
    disconnect(&m->client);
    on_member_loop(m, close_member);
    CHECK(pthread_join(m->thread, NULL) == 0);
    CHECK(uv_loop_close(&m->loop) == 0);
    uv_sem_destroy(&m->sem);
    arena_close(&m->arena);
    free(m->token);
    file_remove_tree(m->dir, NULL);
    return 0;
}

/* ---- its clients ---- */

static inline ProtobufCBinaryData bin(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

static inline void assert_bin(ProtobufCBinaryData got, const char *want)
{
    assert_int_equal(got.len, strlen(want));
    assert_memory_equal(got.data, want, got.len);
}

/* Starts a unary call with the message. */
static inline void ask_start(struct member *m, struct client_call *c,
                             const char *method, const ProtobufCMessage *req)
{
    grpc_metadata token = {.key = grpc_slice_from_static_string("token")};
    struct buf out = {0};

    begin(&m->client, c, method);
    codec_pack(&out, req);
    if (m->token != NULL)
        token.value = grpc_slice_from_copied_string(m->token);
    unary_start(c, out.data, out.len, &token, m->token != NULL);
    if (m->token != NULL)
        grpc_slice_unref(token.value);
    buf_close(&out);
}

/* The call's answer; it lives as long as the member. */
static inline void *ask_finish(struct member *m, struct client_call *c,
                               const ProtobufCMessageDescriptor *type)
{
    void *answer;

    unary_finish(c);
    if (c->code != 0)
        fail_msg("%d %s", c->code, c->text);
    answer = codec_unpack(type, &m->arena, bytes_of(c->body.data, c->body.len));
    assert_non_null(answer);
    end(c);
    return answer;
}

static inline void *ask(struct member *m, const char *method,
                        const ProtobufCMessage *req,
                        const ProtobufCMessageDescriptor *type)
{
    struct client_call c;

    ask_start(m, &c, method, req);
    return ask_finish(m, &c, type);
}

static inline void expect_refused(struct client_call *c, int code,
                                  const char *text)
{
    unary_finish(c);
    assert_string_equal(c->text, text);
    assert_int_equal(c->code, code);
    end(c);
}

static inline void refused(struct member *m, const char *method,
                           const ProtobufCMessage *req, int code,
                           const char *text)
{
    struct client_call c;

    ask_start(m, &c, method, req);
    expect_refused(&c, code, text);
}

/* ---- streams ---- */

static inline void send_message(struct client_call *c,
                                const ProtobufCMessage *message)
{
    struct buf out = {0};

    codec_pack(&out, message);
    stream_send(c, out.data, out.len);
    buf_close(&out);
}

/* The next message of the stream; NULL: it has ended. */
static inline void *receive(struct member *m, struct client_call *c,
                            const ProtobufCMessageDescriptor *type)
{
    void *message;

    if (!stream_receive(c))
        return NULL;
    message =
        codec_unpack(type, &m->arena, bytes_of(c->body.data, c->body.len));
    assert_non_null(message);
    return message;
}

/* A stream with one request. */
static inline void open_stream(struct member *m, struct client_call *c,
                               const char *method, const ProtobufCMessage *req)
{
    begin(&m->client, c, method);
    stream_start(c);
    send_message(c, req);
    stream_half_close(c);
}

/* ---- what all tests need ---- */

static inline int64_t put_key(struct member *m, const char *key,
                              const char *value, int64_t lease)
{
    Etcdserverpb__PutRequest req = ETCDSERVERPB__PUT_REQUEST__INIT;
    const Etcdserverpb__PutResponse *answer;

    req.key = bin(key);
    req.value = bin(value);
    req.lease = lease;
    answer = ask(m, "etcdserverpb.KV/Put", &req.base,
                 &etcdserverpb__put_response__descriptor);
    return answer->header->revision;
}

static inline const Etcdserverpb__RangeResponse *get_range(struct member *m,
                                                           const char *key,
                                                           const char *end)
{
    Etcdserverpb__RangeRequest req = ETCDSERVERPB__RANGE_REQUEST__INIT;

    req.key = bin(key);
    req.range_end = bin(end);
    return ask(m, "etcdserverpb.KV/Range", &req.base,
               &etcdserverpb__range_response__descriptor);
}

static inline int64_t grant_lease(struct member *m, int64_t ttl_s)
{
    Etcdserverpb__LeaseGrantRequest req =
        ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    const Etcdserverpb__LeaseGrantResponse *answer;

    req.ttl = ttl_s;
    answer = ask(m, "etcdserverpb.Lease/LeaseGrant", &req.base,
                 &etcdserverpb__lease_grant_response__descriptor);
    assert_true(answer->id > 0);
    return answer->id;
}

static inline void revoke_lease(struct member *m, int64_t id)
{
    Etcdserverpb__LeaseRevokeRequest req =
        ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;

    req.id = id;
    (void)ask(m, "etcdserverpb.Lease/LeaseRevoke", &req.base,
              &etcdserverpb__lease_revoke_response__descriptor);
}

#endif

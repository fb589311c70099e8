/* Members on one loop: opened, asked, waited for. */
#include "node_fixture.h"
#include "chorad/peer.h"

#include "consensus/peer/internal.h"
#include <inttypes.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
/* After the standard ones it needs. */
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/codec.h"
#include <cmocka.h>

/* ---- what a member asks its process ---- */

static void found_cluster(struct nodes *nodes, struct cluster_start *start,
                          const char *self)
{
    struct errmsg msg;

    for (size_t i = 0; i < nodes->founders; i++)
        assert_int_equal(cluster_start_add(start, nodes->list[i].name,
                                           nodes->list[i].urls, "unit", &msg),
                         0);
    assert_int_equal(cluster_start_finish(start, self), 0);
}

/* A member that joins has the id that the cluster has given it. */
static int on_start(void *arg, struct cluster_start *start, struct errmsg *msg)
{
    struct test_node *n = arg;
    struct cluster_start first = {0};

    (void)msg;
    if (n->joins.n == 0) {
        found_cluster(n->all, start, n->name);
        return 0;
    }
    found_cluster(n->all, &first, n->all->list[0].name);
    start->cluster_id = first.cluster_id;
    cluster_start_close(&first);
    start->join = true;
    start->list = n->joins;
    n->joins = (struct cluster_list){0};
    for (size_t i = 0; i < start->list.n; i++)
        if (strcmp(start->list.members[i].peer_urls[0], n->url) == 0)
            start->self = start->list.members[i].id;
    assert_true(start->self != 0);
    return 0;
}

/* The members share one thread, so none could respond while another starts. */
static int fetch_nothing(struct peer_fetch *fetch, struct errmsg *msg)
{
    return err_set(msg, ERR_IO, "%s: no response", fetch->url);
}

static void on_ready(void *arg)
{
    struct test_node *n = arg;

    n->ready++;
}

static void on_removed(void *arg)
{
    struct test_node *n = arg;

    n->removed++;
}

static void on_fatal(void *arg, const char *why)
{
    struct test_node *n = arg;

    (void)snprintf(n->fatal, sizeof(n->fatal), "%s", why);
}

/* ---- opening ---- */

static void on_connection(uv_poll_t *poll, int status, int events)
{
    struct test_node *n = poll->data;
    int fd;

    (void)status;
    (void)events;
    while ((fd = accept4(n->listen_fd, NULL, NULL,
                         SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0) {
        if (n->node != NULL)
            node_add_peer_connection(n->node, fd);
        else
            (void)close(fd);
    }
}

static void open_port(struct test_node *n)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(address);

    n->listen_fd =
        socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    assert_true(n->listen_fd >= 0);
    assert_int_equal(bind(n->listen_fd, (void *)&address, len), 0);
    assert_int_equal(listen(n->listen_fd, 128), 0);
    assert_int_equal(getsockname(n->listen_fd, (void *)&address, &len), 0);
    (void)snprintf(n->url, sizeof(n->url), "http://127.0.0.1:%u",
                   ntohs(address.sin_port));
    n->urls[0] = n->url;
    assert_int_equal(uv_poll_init(&n->all->loop, &n->listen, n->listen_fd), 0);
    n->listen.data = n;
    assert_int_equal(uv_poll_start(&n->listen, UV_READABLE, on_connection), 0);
}

static void init_node(struct nodes *nodes, size_t at)
{
    struct test_node *n = &nodes->list[at];

    n->all = nodes;
    (void)snprintf(n->name, sizeof(n->name), "n%zu", at);
    (void)snprintf(n->dir, sizeof(n->dir), "%.32s/n%zu", nodes->dir, at);
    open_port(n);
    n->config = (struct node_config){
        .name = n->name,
        .data_dir = n->dir,
        .peer_urls = n->urls,
        .client_urls = n->urls,
        .start = on_start,
        .fetch = fetch_nothing,
        .flags.heartbeat_ms = 20,
        .flags.election_ms = 200,
        .flags.pre_vote = true,
        .flags.election_tick_advance = true,
        .max_learners = 1,
        .flags.snapshot_count = 10000,
        .flags.catchup_entries = 5000,
        .max_wals = 2,
        .flags.unsafe_no_fsync = true,
        .bcrypt_cost = 4,
        .ready = on_ready,
        .fatal = on_fatal,
        .removed = on_removed,
        .arg = n,
    };
}

void nodes_open(struct nodes *nodes, size_t founders)
{
    memset(nodes, 0, sizeof(*nodes));
    log_set_level(LOG_FATAL);
    /* As the program does: a member that stops leaves the others writing. */
    (void)signal(SIGPIPE, SIG_IGN);
    (void)snprintf(nodes->dir, sizeof(nodes->dir), "/tmp/chorad-node-XXXXXX");
    assert_non_null(mkdtemp(nodes->dir));
    assert_int_equal(uv_loop_init(&nodes->loop), 0);
    assert_int_equal(uv_timer_init(&nodes->loop, &nodes->limit), 0);
    nodes->limit.data = nodes;
    nodes->founders = founders;
    for (size_t i = 0; i < NODES_MAX; i++)
        init_node(nodes, i);
}

int nodes_try_start(struct test_node *n, struct errmsg *msg)
{
    struct errmsg why;
    int err;

    assert_null(n->node);
    assert_int_equal(auth_tokens_open("", 0, &n->config.auth_tokens, &why), 0);
    n->ready = 0;
    err = node_open(&n->all->loop, &n->config, &n->node, msg);
    if (err < 0) {
        n->node = NULL;
        return err;
    }
    /* Tests don't wait as long as people do. */
    n->node->members.remote.peers->limits.redial_ms = 20;
    n->node->members.remote.peers->limits.linger_ms = 200;
    return 0;
}

void nodes_start(struct test_node *n)
{
    struct errmsg msg = {""};

    if (nodes_try_start(n, &msg) < 0)
        fail_msg("%s doesn't start: %s", n->name, msg.text);
}

static void on_closed(void *arg)
{
    struct test_node *n = arg;

    n->closed = true;
}

void nodes_stop(struct test_node *n)
{
    struct node *node = n->node;

    if (node == NULL)
        return;
    n->closed = false;
    n->node = NULL;
    node_stop(node);
    node_close(node, on_closed, n);
    nodes_until(n->all, n->closed);
}

static bool all_ready(const struct nodes *nodes)
{
    for (size_t i = 0; i < nodes->founders; i++)
        if (nodes->list[i].ready == 0)
            return false;
    return true;
}

void nodes_start_all(struct nodes *nodes)
{
    for (size_t i = 0; i < nodes->founders; i++)
        nodes_start(&nodes->list[i]);
    nodes_until(nodes, all_ready(nodes));
}

void nodes_close(struct nodes *nodes)
{
    struct errmsg msg;

    for (size_t i = 0; i < NODES_MAX; i++) {
        struct test_node *n = &nodes->list[i];
        nodes_stop(n);
        cluster_list_close(&n->joins);
        uv_close((uv_handle_t *)&n->listen, NULL);
        (void)close(n->listen_fd);
    }
    uv_close((uv_handle_t *)&nodes->limit, NULL);
    (void)uv_run(&nodes->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&nodes->loop), 0);
    assert_int_equal(file_remove_tree(nodes->dir, &msg), 0);
}

/* ---- looking ---- */

static struct test_node *find_node(struct nodes *nodes, bool leads)
{
    for (size_t i = 0; i < NODES_MAX; i++) {
        struct test_node *n = &nodes->list[i];
        if (n->node == NULL || node_is_learner(n->node) ||
            !node_has_leader(n->node))
            continue;
        if (node_status(n->node).is_leader == leads)
            return n;
    }
    return NULL;
}

struct test_node *nodes_leader(struct nodes *nodes)
{
    return find_node(nodes, true);
}

struct test_node *nodes_follower(struct nodes *nodes)
{
    return find_node(nodes, false);
}

/* Ends a poll that has nothing to wait for: what is waited for may have been
 * the last that happens. */
static void on_limit(uv_timer_t *timer)
{
    struct nodes *nodes = timer->data;

    nodes->out_of_time = uv_now(&nodes->loop) >= nodes->deadline_ms;
}

void nodes_limit(struct nodes *nodes, uint64_t ms)
{
    nodes->out_of_time = false;
    uv_update_time(&nodes->loop);
    nodes->deadline_ms = uv_now(&nodes->loop) + ms;
    (void)uv_timer_start(&nodes->limit, on_limit, 5, 5);
}

void nodes_fail(struct nodes *nodes, const char *cond, const char *file,
                int line)
{
    for (size_t i = 0; i < NODES_MAX; i++)
        if (nodes->list[i].node != NULL) {
            struct node_status s = node_status(nodes->list[i].node);
            print_error("%s: leader %" PRIx64 ", term %" PRIu64
                        ", committed %" PRIu64 ", applied %" PRIu64 "\n",
                        nodes->list[i].name, s.leader, s.raft_term,
                        s.raft_index, s.applied_index);
        }
    print_error("%s:%d: not so in time: %s\n", file, line, cond);
    _fail(file, line);
}

/* ---- asking ---- */

struct proposal {
    struct node_request request;
    struct buf payload;
    bool done;
};

static void on_proposed(struct node_request *request)
{
    container_of(request, struct proposal, request)->done = true;
}

int nodes_propose(struct test_node *n, enum request_kind kind,
                  const ProtobufCMessage *message, struct buf *body)
{
    struct proposal p = {0};

    codec_pack(&p.payload, message);
    p.request.kind = kind;
    p.request.payload = bytes_of(p.payload.data, p.payload.len);
    p.request.done = on_proposed;
    node_propose(n->node, &p.request);
    nodes_until(n->all, p.done);
    buf_close(&p.payload);
    if (body != NULL)
        *body = p.request.body;
    else
        buf_close(&p.request.body);
    return p.request.err;
}

static ProtobufCBinaryData data_of(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

int nodes_put(struct test_node *n, const char *key, const char *value)
{
    Etcdserverpb__PutRequest req = ETCDSERVERPB__PUT_REQUEST__INIT;

    req.key = data_of(key);
    req.value = data_of(value);
    return nodes_propose(n, REQUEST_PUT, &req.base, NULL);
}

int nodes_put_leased(struct test_node *n, const char *key, int64_t lease)
{
    Etcdserverpb__PutRequest req = ETCDSERVERPB__PUT_REQUEST__INIT;

    req.key = data_of(key);
    req.lease = lease;
    return nodes_propose(n, REQUEST_PUT, &req.base, NULL);
}

int nodes_grant(struct test_node *n, int64_t lease, int64_t ttl_s)
{
    Etcdserverpb__LeaseGrantRequest req =
        ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    req.id = lease;
    req.ttl = ttl_s;
    return nodes_propose(n, REQUEST_LEASE_GRANT, &req.base, NULL);
}

/* One of the calls with a `done` that takes the call itself. */
#define ASK(type)                                                              \
    struct asked_##type {                                                      \
        struct node_##type call;                                               \
        bool done;                                                             \
    };                                                                         \
    static void on_##type(struct node_##type *call)                            \
    {                                                                          \
        container_of(call, struct asked_##type, call)->done = true;            \
    }
ASK(barrier)
ASK(transfer)
ASK(downgrade)
ASK(renewal)
ASK(change)

int nodes_barrier(struct test_node *n)
{
    struct asked_barrier a = {.call.done = on_barrier};

    node_barrier(n->node, &a.call);
    nodes_until(n->all, a.done);
    return a.call.err;
}

int nodes_change(struct test_node *n, struct node_change *change)
{
    struct asked_change a = {.call = *change};

    a.call.done = on_change;
    node_change_members(n->node, &a.call);
    nodes_until(n->all, a.done);
    *change = a.call;
    return a.call.err;
}

int nodes_transfer(struct test_node *n, uint64_t to)
{
    struct asked_transfer a = {.call = {.to = to, .done = on_transfer}};

    node_move_leader(n->node, &a.call);
    nodes_until(n->all, a.done);
    return a.call.err;
}

int nodes_downgrade(struct test_node *n, enum node_downgrade_action action,
                    const char *version)
{
    struct asked_downgrade a = {
        .call = {.action = action, .version = version, .done = on_downgrade}};

    node_downgrade(n->node, &a.call);
    nodes_until(n->all, a.done);
    return a.call.err;
}

int nodes_renew(struct test_node *n, int64_t lease, int64_t *ttl_s)
{
    struct node_kept kept = {.id = lease};
    struct asked_renewal a = {
        .call = {.kept = &kept, .n = 1, .done = on_renewal}};

    node_renew(n->node, &a.call);
    nodes_until(n->all, a.done);
    *ttl_s = kept.ttl_s;
    return a.call.err;
}

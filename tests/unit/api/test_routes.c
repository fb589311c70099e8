/* HTTP/1.1 over socketpairs, on a shard that the test runs by hand, with a node
 * that says what the test wants. The functions of the modules below are defined
 * here, so that those modules aren't linked. */
#include "chorad/routes.h"

#include "net/connection/internal.h"

#include "chorad/auth.h"
#include "chorad/base/check.h"
#include "chorad/base/err.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

/* ---- the node ------------------------------------------------------------ */

static struct {
    struct node_status status;
    struct alarm alarms[4];
    size_t n_alarms;
    bool is_stalled;
    int read_err;
    const char *refusal;
    bool barriers_pass;
    struct node_barrier *barrier; /* the one that waits */
    int readers;
} fake;

static struct node *const node = (struct node *)&fake;

void node_run(struct node *n, struct loop_task *task)
{
    (void)n;
    task->run(task);
}

void node_barrier(struct node *n, struct node_barrier *barrier)
{
    (void)n;
    if (fake.barriers_pass) {
        barrier->err = 0;
        barrier->done(barrier);
        return;
    }
    CHECK(fake.barrier == NULL);
    fake.barrier = barrier;
}

struct node_status node_status(const struct node *n)
{
    (void)n;
    return fake.status;
}

struct mvcc *node_mvcc(struct node *n)
{
    (void)n;
    return NULL;
}

struct alarms *node_alarms(struct node *n)
{
    (void)n;
    return NULL;
}

struct auth *node_auth(struct node *n)
{
    (void)n;
    return NULL;
}

struct node_health node_health(const struct node *n)
{
    (void)n;
    return health_decide(
        &(struct health_facts){.refusal = fake.refusal,
                               .is_published = fake.status.is_ready,
                               .has_leader = fake.status.leader != 0,
                               .writes_are_stalled = fake.is_stalled});
}

bool node_is_voter(const struct node *n)
{
    (void)n;
    return !fake.status.is_learner;
}

bool auth_enabled(const struct auth *auth)
{
    (void)auth;
    return false;
}

void node_put_version(const struct node *n, struct buf *out)
{
    (void)n;
    buf_printf(out, "{\"the node\":\"says so\"}");
}

size_t alarms_list(const struct alarms *alarms, int32_t type, struct alarm *out,
                   size_t max)
{
    (void)alarms;
    assert_int_equal(type, ALARM_NONE);
    for (size_t i = 0; i < fake.n_alarms && i < max; i++)
        out[i] = fake.alarms[i];
    return fake.n_alarms;
}

bool alarms_active(const struct alarms *alarms, enum alarm_type type)
{
    (void)alarms;
    for (size_t i = 0; i < fake.n_alarms; i++) {
        if (fake.alarms[i].type == (int32_t)type)
            return true;
    }
    return false;
}

int mvcc_reader_open(struct mvcc *mvcc, struct mvcc_reader **out)
{
    (void)mvcc;
    *out = (struct mvcc_reader *)(void *)&fake;
    fake.readers++;
    return 0;
}

void mvcc_reader_close(struct mvcc_reader *reader)
{
    (void)reader;
    fake.readers--;
}

int mvcc_range(struct mvcc_reader *reader, const struct mvcc_range *range,
               mvcc_visit_cb visit, void *arg, struct mvcc_range_result *result)
{
    (void)reader;
    (void)range;
    (void)visit;
    (void)arg;
    (void)result;
    assert_int_equal(fake.readers, 1);
    return fake.read_err;
}

/* ---- a client ------------------------------------------------------------ */

struct fixture {
    struct shards shards;
    struct shard shard;
    struct routes *routes;
    bool closed;
    int fd; /* the client's end */
    char answer[1 << 18];
    size_t len;
};

static struct fixture fixture;

static void open_routes(const struct routes_config *config)
{
    struct routes_config c = *config;

    memset(&fake, 0, sizeof(fake));
    memset(&fixture, 0, sizeof(fixture));
    fake.status.leader = 1;
    fake.status.is_ready = true;
    fake.barriers_pass = true;
    fixture.shards = (struct shards){.list = &fixture.shard, .n = 1};
    fixture.shard.shards = &fixture.shards;
    overload_open(&fixture.shards);
    shard_loop_open(&fixture.shard);
    c.shards = &fixture.shards;
    fixture.routes = routes_open(&c);
    fixture.fd = -1;
}

static int setup(void **state)
{
    struct routes_config config = {.node = node};

    (void)state;
    open_routes(&config);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    if (fixture.fd >= 0)
        close(fixture.fd);
    routes_stop(fixture.routes);
    shard_loop_stop(&fixture.shard);
    uv_run(&fixture.shard.loop, UV_RUN_DEFAULT);
    shard_loop_close(&fixture.shard);
    overload_close(&fixture.shards);
    routes_close(fixture.routes);
    assert_int_equal(fake.readers, 0);
    return 0;
}

static void connect_to(enum routes_surface surface)
{
    int fds[2];

    assert_int_equal(
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds),
        0);
    fixture.fd = fds[0];
    connection_open(&fixture.shard, fds[1], CONNECTION_CLIENT, &http1_protocol,
                    routes_service(fixture.routes, surface));
}

static void dial(enum routes_surface surface)
{
    if (fixture.fd >= 0)
        close(fixture.fd);
    connect_to(surface);
}

/* Lets the server work; appends what it has sent. False: it has hung up. */
static bool pump(void)
{
    for (int i = 0; i < 20; i++) {
        uv_run(&fixture.shard.loop, UV_RUN_NOWAIT);
        ssize_t n = recv(fixture.fd, fixture.answer + fixture.len,
                         sizeof(fixture.answer) - 1 - fixture.len, 0);
        if (n == 0 || (n < 0 && errno != EAGAIN))
            return false;
        if (n > 0)
            fixture.len += (size_t)n;
        fixture.answer[fixture.len] = '\0';
    }
    return true;
}

static void send_text(const char *text)
{
    fixture.len = 0;
    fixture.answer[0] = '\0';
    assert_int_equal(send(fixture.fd, text, strlen(text), MSG_NOSIGNAL),
                     strlen(text));
    pump();
}

/* "METHOD /path", with further headers, each ended by \r\n. */
static void ask_with(const char *line, const char *headers)
{
    char *text = mem_printf("%s HTTP/1.1\r\n%s\r\n", line, headers);

    send_text(text);
    free(text);
}

static void ask(const char *line)
{
    ask_with(line, "Host: a\r\n");
}

static int status(void)
{
    return fixture.len > 12 ? atoi(fixture.answer + 9) : 0;
}

static const char *body(void)
{
    const char *end = strstr(fixture.answer, "\r\n\r\n");

    return end != NULL ? end + 4 : "";
}

static void expect(int wanted, const char *text)
{
    assert_int_equal(status(), wanted);
    assert_string_equal(body(), text);
}

static void expect_last(const char *text)
{
    size_t len = strlen(text);

    assert_true(fixture.len > len);
    assert_string_equal(fixture.answer + fixture.len - len, text);
}

static bool has_header(const char *line)
{
    char *wanted = mem_printf("\r\n%s\r\n", line);
    bool there = strstr(fixture.answer, wanted) != NULL;

    free(wanted);
    return there;
}

/* ---- tests --------------------------------------------------------------- */

#define HEALTHY "{\"health\":\"true\",\"reason\":\"\"}"
#define UNHEALTHY(reason) "{\"health\":\"false\",\"reason\":\"" reason "\"}\n"

static void test_health(void **state)
{
    (void)state;
    dial(ROUTES_CLIENT);
    ask("GET /health");
    expect(200, HEALTHY);
    assert_true(has_header("Content-Type: text/plain; charset=utf-8"));
    assert_true(has_header("Access-Control-Allow-Origin: *"));
    fake.read_err = ERR_CORRUPT;
    ask("GET /health");
    expect(503, UNHEALTHY("RANGE ERROR:data is damaged"));
    assert_true(has_header("X-Content-Type-Options: nosniff"));
    fake.read_err = 0;
    fake.status.leader = 0;
    ask("GET /health");
    expect(503, UNHEALTHY("RAFT NO LEADER"));
    ask("GET /health?serializable=true");
    expect(200, HEALTHY);
    ask("GET /health?serializable=false&serializable=true");
    expect(503, UNHEALTHY("RAFT NO LEADER"));
    fake.status.leader = 1;
    fake.is_stalled = true;
    ask("GET /health");
    expect(503, UNHEALTHY("WRITES STALLED"));
    fake.is_stalled = false;
    fake.status.is_ready = false;
    ask("GET /health");
    expect(503, UNHEALTHY("NOT READY"));
    ask("GET /health?serializable=true");
    expect(200, HEALTHY);
    ask("POST /health");
    expect(405, "Method Not Allowed\n");
    assert_true(has_header("Allow: GET"));
}

static void test_alarms(void **state)
{
    (void)state;
    dial(ROUTES_CLIENT);
    fake.alarms[0] = (struct alarm){.member_id = 1, .type = ALARM_NOSPACE};
    fake.n_alarms = 1;
    ask("GET /health");
    expect(503, UNHEALTHY("ALARM NOSPACE"));
    ask("GET /health?exclude=CORRUPT&exclude=NOSPACE");
    expect(200, HEALTHY);
    ask("GET /readyz");
    expect(200, "ok\n");
    fake.alarms[1] = (struct alarm){.member_id = 1, .type = ALARM_CORRUPT};
    fake.n_alarms = 2;
    ask("GET /health?exclude=NOSPACE");
    expect(503, UNHEALTHY("ALARM CORRUPT"));
    ask("GET /readyz/data_corruption");
    expect(503, "[-]data_corruption failed: alarm activated: CORRUPT\n\n");
    ask("GET /livez");
    expect(200, "ok\n");
    fake.alarms[0].type = 77;
    ask("GET /health?exclude=CORRUPT&exclude=77");
    expect(503, UNHEALTHY("ALARM UNKNOWN"));
}

static void finish_barrier(int err)
{
    struct node_barrier *barrier = fake.barrier;

    assert_non_null(barrier);
    fake.barrier = NULL;
    barrier->err = err;
    barrier->done(barrier);
    pump();
}

/* The answer waits for the barrier, what was sent after it waits for the
 * answer, and other connections don't. */
static void test_barrier(void **state)
{
    int waiting;

    (void)state;
    fake.barriers_pass = false;
    dial(ROUTES_CLIENT);
    ask("GET /health");
    assert_int_equal(fixture.len, 0);
    ask("GET /version");
    assert_int_equal(fixture.len, 0);
    waiting = fixture.fd;
    connect_to(ROUTES_METRICS);
    ask("GET /livez");
    expect(200, "ok\n");
    close(fixture.fd);
    fixture.fd = waiting;
    fixture.len = 0;
    finish_barrier(0);
    assert_non_null(strstr(fixture.answer, HEALTHY));
    expect_last("{\"the node\":\"says so\"}");
    fixture.len = 0;
    ask("GET /health");
    finish_barrier(ERR_TIMEOUT);
    expect(503, UNHEALTHY("RANGE ERROR:etcdserver: request timed out"));
    ask("GET /readyz?exclude=non_learner");
    finish_barrier(ERR_TIMEOUT);
    expect(503, "[+]data_corruption ok\n[+]serializable_read ok\n"
                "[-]linearizable_read failed: etcdserver: request timed out\n"
                "\n");
    ask("GET /readyz?verbose&exclude=linearizable_read");
    assert_null(fake.barrier);
    assert_int_equal(status(), 200);
}

/* A new member applies its own addition as a learner while the read waits. */
static void test_readyz_reports_state_after_read(void **state)
{
    (void)state;
    fake.barriers_pass = false;
    dial(ROUTES_CLIENT);
    ask("GET /readyz");
    fake.status.is_learner = true;
    fake.alarms[fake.n_alarms++] = (struct alarm){.type = ALARM_CORRUPT};
    finish_barrier(0);
    expect(503, "[-]data_corruption failed: alarm activated: CORRUPT\n"
                "[+]serializable_read ok\n[+]linearizable_read ok\n"
                "[-]non_learner failed: not supported for learner\n\n");

    fake.status.is_learner = false;
    fake.n_alarms = 0;
    ask("GET /readyz/linearizable_read");
    fake.refusal = "removed";
    finish_barrier(0);
    expect(503, "[-]linearizable_read failed: removed\n\n");
}

/* The barrier comes back when the client is gone. */
static void test_gone_while_waiting(void **state)
{
    (void)state;
    fake.barriers_pass = false;
    dial(ROUTES_CLIENT);
    ask("GET /health");
    assert_non_null(fake.barrier);
    dial(ROUTES_CLIENT);
    pump();
    finish_barrier(0);
    assert_int_equal(fixture.len, 0);
    ask("GET /version");
    assert_int_equal(status(), 200);
}

static void test_surfaces(void **state)
{
    (void)state;
    dial(ROUTES_METRICS);
    ask("GET /version");
    expect(404, "404 page not found\n");
    assert_false(has_header("Access-Control-Allow-Origin: *"));
    ask("OPTIONS /health");
    expect(405, "Method Not Allowed\n");
    ask("GET /readyz/non_learner?verbose");
    expect(200, "[+]non_learner ok\nok\n");
    ask("GET /metrics");
    assert_int_equal(status(), 200);
    assert_non_null(strstr(body(), "\nprocess_open_fds "));
    dial(ROUTES_CLIENT);
    ask("GET /version");
    expect(200, "{\"the node\":\"says so\"}");
    ask("OPTIONS /anything");
    expect(200, "");
    ask("GET /readyz/nothing");
    expect(404, "404 page not found\n");
}

static void test_access(void **state)
{
    static char good[] = "http://good", a[] = "a", b[] = "b";
    static char *cors[] = {good};
    static char *hosts[] = {a, b};
    struct routes_config config = {
        .node = node,
        .flags = {.cors = {cors, 1}, .host_whitelist = {hosts, 2}}};

    (void)state;
    teardown(state);
    open_routes(&config);
    dial(ROUTES_CLIENT);
    ask_with("GET /health", "Host: b:2379\r\nOrigin: http://good\r\n");
    expect(200, HEALTHY);
    assert_true(has_header("Access-Control-Allow-Origin: http://good"));
    ask_with("GET /health", "Host: a\r\nOrigin: http://bad\r\n");
    expect(200, HEALTHY);
    assert_null(strstr(fixture.answer, "Access-Control"));
    ask_with("GET /health", "Host: c\r\nOrigin: http://good\r\n");
    assert_int_equal(status(), 421);
    assert_null(strstr(fixture.answer, "Access-Control"));
}

static void test_limits(void **state)
{
    char *headers = mem_zalloc(100000);
    int size = 1 << 18;

    (void)state;
    dial(ROUTES_CLIENT);
    ask_with("GET /health", "");
    assert_int_equal(status(), 400);
    dial(ROUTES_CLIENT);
    setsockopt(fixture.fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
    memset(headers, 'x', 90000);
    memcpy(headers, "A: ", 3);
    strcpy(headers + 90000, "\r\n");
    ask_with("GET /health", headers);
    assert_int_equal(status(), 431);
    dial(ROUTES_CLIENT);
    setsockopt(fixture.fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
    ask_with("POST /nothing", "Host: a\r\nContent-Length: 5\r\n\r\n12345");
    expect(404, "404 page not found\n");
    /* Nobody waits for a body that nobody wants. */
    dial(ROUTES_CLIENT);
    ask_with("POST /nothing", "Host: a\r\nContent-Length: 300000\r\n");
    expect(404, "404 page not found\n");
    assert_false(pump());
    free(headers);
}

/* What used to hang the server (and the member) for ever. */
static void test_chunk_extension(void **state)
{
    char *text = mem_zalloc(50000);
    int size = 1 << 18;

    (void)state;
    dial(ROUTES_CLIENT);
    setsockopt(fixture.fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
    ask_with("POST /nothing", "Host: a\r\nTransfer-Encoding: chunked\r\n");
    expect(404, "404 page not found\n");
    memset(text, 'x', 40000);
    memcpy(text, "5;", 2);
    memcpy(text + 40000, "\r\n12345\r\n0\r\n\r\n", 15);
    send_text(text);
    assert_int_equal(fixture.len, 0);
    ask("GET /version");
    assert_int_equal(status(), 200);
    free(text);
}

/* Requests that two readers could understand in two ways end the connection. */
static void test_shapes(void **state)
{
    static const char *const bad[] = {
        "GET /health HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n",
        "GET /health HTTP/1.1\r\nHost : a\r\n\r\n",
        "GET /health HTTP/1.1\r\nHost: a\r\nA b: c\r\n\r\n",
        "POST /health HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n"
        "Content-Length: 4\r\n\r\nabcd",
        "POST /health HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n"
        "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        "POST /health HTTP/1.1\r\nHost: a\r\nContent-Length: +3\r\n\r\nabc",
        "POST /health HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: xchunked\r\n"
        "\r\n0\r\n\r\n",
        "GET /heal%zzth HTTP/1.1\r\nHost: a\r\n\r\n",
        "GET /health%00 HTTP/1.1\r\nHost: a\r\n\r\n",
        "GET /health HTTP/3.1\r\nHost: a\r\n\r\n",
        "GET /health HTTP/1.1\r\n\r\n",
    };

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        dial(ROUTES_CLIENT);
        send_text(bad[i]);
        if (status() < 400 || pump())
            fail_msg("not refused: %s: %s", bad[i], fixture.answer);
    }
}

/* One after the other, in order, and the last one closes. */
static void test_pipeline(void **state)
{
    (void)state;
    dial(ROUTES_CLIENT);
    send_text("\r\nGET /version HTTP/1.1\r\nHost: a\r\n\r\n"
              "HEAD /version HTTP/1.1\r\nHost: a\r\n\r\n"
              "GET /nothing HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
              "GET /version HTTP/1.1\r\nHost: a\r\n\r\n");
    assert_int_equal(status(), 200);
    assert_non_null(strstr(fixture.answer, "405 Method Not Allowed"));
    expect_last("404 page not found\n");
    assert_false(pump());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_health, setup, teardown),
        cmocka_unit_test_setup_teardown(test_alarms, setup, teardown),
        cmocka_unit_test_setup_teardown(test_barrier, setup, teardown),
        cmocka_unit_test_setup_teardown(test_readyz_reports_state_after_read,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_gone_while_waiting, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_surfaces, setup, teardown),
        cmocka_unit_test_setup_teardown(test_access, setup, teardown),
        cmocka_unit_test_setup_teardown(test_limits, setup, teardown),
        cmocka_unit_test_setup_teardown(test_chunk_extension, setup, teardown),
        cmocka_unit_test_setup_teardown(test_shapes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pipeline, setup, teardown),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* HTTP from a client, over a socketpair, in pieces: a zero byte in the input
 * ends a piece. The node below the server is a fake; a bit of the first byte puts
 * a handler there instead that does all that an exchange may see. */
#include "chorad/routes.h"

#include "fuzz_http.h"

#include "net/connection/internal.h"

#include "chorad/base/check.h"
#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* ---- the node ------------------------------------------------------------ */

static struct {
    struct shards shards;
    struct shard shard;
    struct node_status status;
    struct alarm alarms[4];
    size_t n_alarms;
    int read_err;
    bool barriers_pass;
    struct node_barrier *barrier; /* the one that waits */
    int readers;
    struct routes *routes[2];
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

/* Asked for those with a certificate alone. */
struct auth *node_auth(struct node *n)
{
    (void)n;
    return NULL;
}

struct node_health node_health(const struct node *n)
{
    (void)n;
    return health_decide(
        &(struct health_facts){.is_published = fake.status.is_ready,
                               .has_leader = fake.status.leader != 0});
}

bool node_is_voter(const struct node *n)
{
    (void)n;
    return true;
}

void node_put_version(const struct node *n, struct buf *out)
{
    (void)n;
    buf_printf(out, "{}");
}

size_t alarms_list(const struct alarms *alarms, int32_t type, struct alarm *out,
                   size_t max)
{
    (void)alarms;
    (void)type;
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
    *out = NULL;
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
    return fake.read_err;
}

/* False once the server has hung up. */
static bool pump(int fd)
{
    char answer[4096];

    for (int i = 0; i < 6; i++) {
        uv_run(&fake.shard.loop, UV_RUN_NOWAIT);
        if (recv(fd, answer, sizeof(answer), 0) == 0)
            return false;
        fuzz_http_go_on();
    }
    return true;
}

static void send_pieces(int fd, const uint8_t *data, size_t size)
{
    while (size > 0) {
        const uint8_t *zero = memchr(data, 0, size);
        size_t len = zero != NULL ? (size_t)(zero - data) : size;

        if (len > 0 && send(fd, data, len, MSG_NOSIGNAL) < 0)
            return;
        if (!pump(fd))
            return;
        len += zero != NULL ? 1 : 0;
        data += len;
        size -= len;
    }
}

/* The shard and the routes, without and with lists of who may ask, live for
 * all inputs. */
static void open_once(void)
{
    static char a[] = "a", b[] = "b";
    static char *hosts[] = {a, b};
    struct routes_config config = {.node = node, .shards = &fake.shards};

    if (fake.routes[0] != NULL)
        return;
    (void)signal(SIGPIPE, SIG_IGN);
    fake.shards = (struct shards){.list = &fake.shard, .n = 1};
    fake.shard.shards = &fake.shards;
    overload_open(&fake.shards);
    shard_loop_open(&fake.shard);
    fake.routes[0] = routes_open(&config);
    config.flags.cors = (struct config_strs){hosts, 2};
    config.flags.host_whitelist = config.flags.cors;
    fake.routes[1] = routes_open(&config);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct http_service *service;
    int fds[2];

    if (size == 0)
        return 0;
    open_once();
    fake.status.leader = data[0] & 1;
    fake.n_alarms = data[0] >> 1 & 1;
    fake.alarms[0] = (struct alarm){7, 1 + (data[0] >> 2 & 1)};
    fake.barriers_pass = true;
    fake.read_err = data[0] & 8 ? ERR_CORRUPT : 0;
    service = routes_service(fake.routes[data[0] >> 4 & 1],
                             data[0] & 32 ? ROUTES_METRICS : ROUTES_CLIENT);
    if (data[0] & 64)
        service = &fuzz_http;
    CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0,
                     fds) == 0);
    connection_open(&fake.shard, fds[1], CONNECTION_CLIENT, &http1_protocol,
                    (void *)service);
    send_pieces(fds[0], data + 1, size - 1);
    close(fds[0]);
    for (int i = 0; i < 4 && !list_is_empty(&fake.shard.all); i++)
        uv_run(&fake.shard.loop, UV_RUN_NOWAIT);
    shard_abort_connections(&fake.shard);
    connection_destroy(&fake.shard, UINT64_MAX);
    CHECK(list_is_empty(&fake.shard.all) && list_is_empty(&fuzz_exchanges));
    uv_run(&fake.shard.loop, UV_RUN_NOWAIT);
    return 0;
}

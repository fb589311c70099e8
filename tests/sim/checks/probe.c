/* Implements the probes with calls to the services. In a run without services, they are
 * proposals, read barriers and feed subscribers. */
#include "probe.h"

#include "chorad/feed.h"
#include "keys.h"
#include "node/internal.h"
#include "rpc.pb-c.h"
#include "run.h"
#include "services/changelog.h"
#include "services/kv_request.h"
#include "services/workloads.h"

#include <stdlib.h>
#include <string.h>

#define RETRY_NS SIM_S
#define POLL_NS (10 * SIM_MS)

/* One try of a probe. It may outlive the probe. */
struct attempt {
    struct internal_request write;
    struct node_barrier read;
    struct node *node;
    uint64_t probe;
    enum request_kind kind;
    const ProtobufCMessage *message; /* NULL for a read */
    /* With the services: makes the call, and returns whether it has succeeded. */
    bool (*call)(struct api_client *client, const struct attempt *attempt);
    int64_t lease;
    int64_t ttl_s;
};

struct watcher {
    struct feed_subscriber subscriber;
    int64_t revision;
};

static uint64_t current_probe;
static bool succeeded; /* an attempt of the current probe */
static unsigned pending;
static bool one_at_a_time;
static int64_t written_revision; /* includes all successful probe_writes */
static struct watcher watchers[SIM_SLOTS];

/* ---- without the services ---- */

static void end_attempt(struct attempt *attempt, bool success)
{
    int64_t revision = mvcc_revision(attempt->node->domain.mvcc);

    if (success && attempt->probe == current_probe) {
        SIM_RULE(revision >= written_revision,
                 "%u responds at revision %" PRId64
                 " after a write at %" PRId64,
                 sim.life->slot, revision, written_revision);
        if (attempt->message != NULL)
            written_revision = revision;
        succeeded = true;
    }
    pending--;
    free(attempt);
}

static void on_written(struct node_request *request)
{
    /* An earlier attempt may have granted the lease. */
    bool success = request->err == 0 || request->err == ERR_LEASE_EXISTS;

    end_attempt(
        container_of(internal_request_done(request), struct attempt, write),
        success);
}

static void on_read(struct node_barrier *barrier)
{
    end_attempt(container_of(barrier, struct attempt, read), barrier->err == 0);
}

static void start_attempt(void *arg)
{
    struct attempt *attempt = arg;
    struct engine *engine = attempt->node->engine;

    /* The message is valid only while its probe runs. */
    if (attempt->probe != current_probe) {
        end_attempt(attempt, false);
    } else if (attempt->message == NULL) {
        attempt->read.done = on_read;
        node_barrier(attempt->node, &attempt->read);
    } else {
        engine_authorize(engine, &attempt->write);
        engine_propose_awaited(engine, &attempt->write, attempt->kind,
                               attempt->message, on_written);
    }
}

/* ---- with the services ---- */

static bool call_put(struct api_client *client, const struct attempt *attempt)
{
    if (kv_client_send(client, kv_request_plain_put(0)) == NULL)
        return false;
    if (attempt->probe == current_probe)
        written_revision = changelog_revision();
    return true;
}

static bool call_range(struct api_client *client, const struct attempt *attempt)
{
    Etcdserverpb__RequestOp *op = kv_request_plain_range();

    (void)attempt;
    op->request_range->revision = 0;
    return kv_client_send(client, op) != NULL;
}

static bool call_grant(struct api_client *client, const struct attempt *attempt)
{
    return api_client_call(client, "Lease/LeaseGrant",
                           &(Etcdserverpb__LeaseGrantRequest){
                               .id = attempt->lease, .ttl = attempt->ttl_s}) !=
               NULL ||
           client->call->err == ERR_LEASE_EXISTS;
}

static bool call_renew(struct api_client *client, const struct attempt *attempt)
{
    struct api_call *call = api_client_open(client, "Lease/LeaseKeepAlive");
    const Etcdserverpb__LeaseKeepAliveResponse *response;

    api_call_send(call,
                  &(Etcdserverpb__LeaseKeepAliveRequest){.id = attempt->lease});
    response = api_client_receive(client);
    api_call_cancel(call);
    if (call->err == ERR_USER_EMPTY || call->err == ERR_AUTH_TOKEN ||
        call->err == ERR_AUTH_OLD_REVISION)
        (void)api_client_log_in(client);
    return response != NULL && response->ttl > 0;
}

static void call_step(struct api_client *client)
{
    struct attempt *attempt = client->state;

    if (attempt->call(client, attempt) && attempt->probe == current_probe)
        succeeded = true;
    client->has_stopped = true;
    pending--;
    free(attempt);
}

/* ---- probes ---- */

static void send_attempt(struct life *life, struct attempt *attempt)
{
    struct api_client *client;

    pending++;
    if (server_at(life->slot) == NULL) {
        sim_at(SIM_US, life, start_attempt, attempt);
        return;
    }
    client = api_client_start(&login_app, call_step);
    client->server = server_at(life->slot);
    client->state = attempt;
}

static bool retry(struct life *life, struct attempt model, uint64_t deadline_ns)
{
    uint64_t retry_ns = sim.now_ns;

    model.node = life->node;
    model.probe = current_probe;
    succeeded = false;
    while (!succeeded && sim.now_ns < deadline_ns) {
        if (sim.now_ns >= retry_ns && (pending == 0 || !one_at_a_time)) {
            struct attempt *attempt = mem_alloc(sizeof(*attempt));

            *attempt = model;
            send_attempt(life, attempt);
            retry_ns = sim.now_ns + RETRY_NS;
        }
        run_until(sim.now_ns + POLL_NS);
    }
    current_probe++;
    return succeeded;
}

bool probe_write(struct life *life, uint64_t deadline_ns)
{
    Etcdserverpb__PutRequest req = ETCDSERVERPB__PUT_REQUEST__INIT;
    char key[KEYS_SIZE];
    uint8_t value = '1';

    req.key.len = strlen(keys_name(key, 0));
    req.key.data = (uint8_t *)key;
    req.value = (ProtobufCBinaryData){1, &value};
    return retry(life,
                 (struct attempt){.kind = REQUEST_PUT,
                                  .message = &req.base,
                                  .call = call_put},
                 deadline_ns);
}

bool probe_grant(struct life *life, int64_t id, int64_t ttl_s,
                 uint64_t deadline_ns)
{
    Etcdserverpb__LeaseGrantRequest req =
        ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    req.id = id;
    req.ttl = ttl_s;
    return retry(life,
                 (struct attempt){.kind = REQUEST_LEASE_GRANT,
                                  .message = &req.base,
                                  .call = call_grant,
                                  .lease = id,
                                  .ttl_s = ttl_s},
                 deadline_ns);
}

bool probe_read(struct life *life, uint64_t deadline_ns)
{
    return retry(life, (struct attempt){.call = call_range}, deadline_ns);
}

bool probe_renew(struct life *life, int64_t id, uint64_t deadline_ns)
{
    return server_at(life->slot) == NULL ||
           retry(life, (struct attempt){.call = call_renew, .lease = id},
                 deadline_ns);
}

void probe_limit_attempts(bool on)
{
    one_at_a_time = on;
}

bool probe_is_pending(void)
{
    return pending > 0;
}

/* ---- watchers ---- */

/* watcher.c checks the contents and the order of the batches. */
static void on_batch(struct feed_subscriber *subscriber,
                     struct feed_batch *batch)
{
    container_of(subscriber, struct watcher, subscriber)->revision =
        batch->last_rev;
    feed_done(subscriber, batch);
}

static void subscribe(void *arg)
{
    const struct life *life = arg;
    struct feed_subscriber *subscriber = &watchers[life->slot].subscriber;

    subscriber->notify = on_batch;
    feed_subscribe(life->node->domain.feed, subscriber);
    atomic_store(&subscriber->wanted, true);
}

void probe_subscribe(struct life *life)
{
    if (server_at(life->slot) != NULL)
        watch_client_pin(server_at(life->slot));
    else
        sim_at(SIM_US, life, subscribe, life);
}

static bool has_seen_writes(const struct life *life)
{
    const struct server *server = server_at(life->slot);

    return server != NULL ? watch_client_has_reached(server, written_revision)
                          : watchers[life->slot].revision >= written_revision;
}

bool probe_watch(struct life *life, uint64_t deadline_ns)
{
    while (!has_seen_writes(life) && sim.now_ns < deadline_ns)
        run_until(sim.now_ns + POLL_NS);
    return has_seen_writes(life);
}

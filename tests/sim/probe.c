/* Implements the probes with proposals, read barriers and feed subscribers. */
#include "probe.h"

#include "chorad/feed.h"
#include "keys.h"
#include "node/internal.h"
#include "rpc.pb-c.h"
#include "run.h"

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
};

struct watcher {
    struct feed_subscriber subscriber;
    int64_t revision;
};

static uint64_t current_probe;
static bool succeeded; /* an attempt of the current probe */
static unsigned pending;
static int64_t written_revision; /* includes all successful probe_writes */
static struct watcher watchers[SIM_SLOTS];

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
    struct engine *engine = &attempt->node->engine;

    /* The message is valid only while its probe runs. */
    if (attempt->probe != current_probe) {
        end_attempt(attempt, false);
    } else if (attempt->message == NULL) {
        attempt->read.done = on_read;
        node_barrier(attempt->node, &attempt->read);
    } else {
        engine->hooks->authorize(engine->arg, &attempt->write.request);
        engine_propose_awaited(engine, &attempt->write, attempt->kind,
                               attempt->message, on_written);
    }
}

static bool retry(struct life *life, struct attempt model, uint64_t deadline_ns)
{
    uint64_t retry_ns = sim.now_ns;

    model.node = life->node;
    model.probe = current_probe;
    succeeded = false;
    while (!succeeded && sim.now_ns < deadline_ns) {
        if (sim.now_ns >= retry_ns) {
            struct attempt *attempt = mem_alloc(sizeof(*attempt));

            *attempt = model;
            pending++;
            sim_at(SIM_US, life, start_attempt, attempt);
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
                 (struct attempt){.kind = REQUEST_PUT, .message = &req.base},
                 deadline_ns);
}

bool probe_grant(struct life *life, int64_t id, int64_t ttl_s,
                 uint64_t deadline_ns)
{
    Etcdserverpb__LeaseGrantRequest req =
        ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    req.id = id;
    req.ttl = ttl_s;
    return retry(
        life,
        (struct attempt){.kind = REQUEST_LEASE_GRANT, .message = &req.base},
        deadline_ns);
}

bool probe_read(struct life *life, uint64_t deadline_ns)
{
    return retry(life, (struct attempt){0}, deadline_ns);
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
    sim_at(SIM_US, life, subscribe, life);
}

bool probe_watch(struct life *life, uint64_t deadline_ns)
{
    const struct watcher *watcher = &watchers[life->slot];

    while (watcher->revision < written_revision && sim.now_ns < deadline_ns)
        run_until(sim.now_ns + POLL_NS);
    return watcher->revision >= written_revision;
}

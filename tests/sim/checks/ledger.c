/* Implements ledger.h. */
#include "ledger.h"

#include "chorad/base/check.h"
#include "chorad/codec.h"
#include "client.h"
#include "node/internal.h"
#include "rpc.pb-c.h"
#include "run.h"
#include "services/message.h"
#include "system/member.h"
#include "watcher.h"

#include <stdio.h>
#include <stdlib.h>

#define WRITES_MAX 1000
#define PREFIX "ledger-"
#define PREFIX_END "ledger."

struct write {
    struct node_request request;
    struct buf payload;
    struct life *life;
    uint64_t history; /* 0: not acknowledged */
    int64_t revision;
    bool found;
};

static struct write writes[WRITES_MAX];
static unsigned write_count;
static unsigned acknowledged;
static bool stopped;

static void on_written(struct node_request *request)
{
    struct write *w = container_of(request, struct write, request);
    Etcdserverpb__PutResponse *response;

    if (request->err < 0)
        return;
    response = etcdserverpb__put_response__unpack(NULL, request->body.len,
                                                  request->body.data);
    w->revision = response->header->revision;
    w->history = standing_identity(w->life->node->standing)->history;
    acknowledged++;
    etcdserverpb__put_response__free_unpacked(response, NULL);
}

static void write_now(void *arg)
{
    struct write *w = arg;
    struct node *node = w->life->node;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;

    if (w->life->stopping || !node_has_caught_up(node) ||
        node_refusal(node) != NULL)
        return;
    put.key = message_text(PREFIX "%td", w - writes);
    codec_pack(&w->payload, &put.base);
    w->request = (struct node_request){
        .kind = REQUEST_PUT,
        .payload = bytes_of(w->payload.data, w->payload.len),
        .done = on_written};
    client_propose(node, &w->request);
}

static void write_next(void *arg)
{
    struct life *life = member_random_life();

    if (stopped || write_count == WRITES_MAX)
        return;
    if (life != NULL) {
        writes[write_count].life = life;
        sim_at(SIM_US, life, write_now, &writes[write_count++]);
    }
    sim_at(sim_between(50, 400) * SIM_MS, NULL, write_next, arg);
}

void ledger_start(void)
{
    write_next(NULL);
}

void ledger_stop(void)
{
    stopped = true;
}

unsigned ledger_acknowledged(void)
{
    return acknowledged;
}

void ledger_await_write(void)
{
    unsigned before = acknowledged;
    uint64_t end_ns = sim.now_ns + 20 * SIM_S;

    while (acknowledged == before) {
        SIM_RULE(sim.now_ns < end_ns, "the cluster serves no write");
        run_until(sim.now_ns + 100 * SIM_MS);
    }
}

bool ledger_has_key(struct bytes key)
{
    return key.len >= strlen(PREFIX) &&
           memcmp(key.data, PREFIX, strlen(PREFIX)) == 0;
}

static void read_keys(void *arg)
{
    const struct life *life = arg;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response;
    struct buf out = {0};

    range.key = message_text(PREFIX);
    range.range_end = message_text(PREFIX_END);
    CHECK(query_range(watcher_reader(life), &range, node_header(life->node),
                      &out) == 0);
    response = etcdserverpb__range_response__unpack(NULL, out.len, out.data);
    for (size_t i = 0; i < response->n_kvs; i++) {
        ProtobufCBinaryData key = response->kvs[i]->key;
        char text[24];

        (void)snprintf(text, sizeof(text), "%.*s", (int)key.len,
                       (const char *)key.data);
        writes[strtoul(text + strlen(PREFIX), NULL, 10)].found = true;
    }
    etcdserverpb__range_response__free_unpacked(response, NULL);
    buf_close(&out);
}

int64_t ledger_verify(struct life *life, uint64_t old_history, int64_t kept)
{
    uint64_t history = standing_identity(life->node->standing)->history;
    int64_t lost = 0;

    for (unsigned i = 0; i < write_count; i++)
        writes[i].found = false;
    CHECK(run_task(life, read_keys, life));
    for (unsigned i = 0; i < write_count; i++) {
        const struct write *w = &writes[i];

        if (w->history == 0 || w->found)
            continue;
        SIM_RULE(w->history == old_history && history != old_history &&
                     w->revision > kept,
                 "%u lacks the write that %u acknowledged at revision %" PRId64,
                 life->slot, w->life->slot, w->revision);
        if (lost < w->revision)
            lost = w->revision;
    }
    return lost;
}

/* Sends KV requests: single ones, transactions, paged and streamed lists, and
 * compactions. kv_check.c checks the responses. */
#include "workloads.h"

#include "changelog.h"
#include "kv_check.h"
#include "kv_request.h"

static uint64_t think_ns;
static unsigned compactions; /* per mille of requests */
static uint64_t served;

uint64_t kv_clients_served(void)
{
    return served;
}

static const char *method_of(const Etcdserverpb__RequestOp *op)
{
    static const char *const methods[] = {
        [ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE] = "KV/Range",
        [ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT] = "KV/Put",
        [ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE] =
            "KV/DeleteRange",
        [ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN] = "KV/Txn",
    };

    return methods[op->request_case];
}

void *kv_client_send(struct api_client *client, Etcdserverpb__RequestOp *op)
{
    struct kv_attempt *attempt = kv_check_begin(op);
    void *response = api_client_call(client, method_of(op), op->request_range);

    kv_check_end(attempt, client->call, response);
    served +=
        response != NULL && api_phase != API_FAULTS && client->server == NULL;
    return response;
}

/* Reads all pages at one revision, as Kubernetes does. */
static void list_in_pages(struct api_client *client)
{
    Etcdserverpb__RequestOp *op = kv_request_plain_range();
    Etcdserverpb__RangeRequest *req = op->request_range;
    const Etcdserverpb__RangeResponse *page;

    req->limit = (int64_t)sim_between(2, 8);
    req->revision = changelog_revision();
    req->serializable = sim_chance(500);
    while ((page = kv_client_send(client, op)) != NULL && page->more) {
        ProtobufCBinaryData last = page->kvs[page->n_kvs - 1]->key;

        req->key =
            message_text("%.*s%c", (int)last.len, (char *)last.data, '\0');
    }
}

/* The chunks together must equal the response to a Range. */
static void list_as_stream(struct api_client *client)
{
    Etcdserverpb__RequestOp *op = kv_request_plain_range();
    struct kv_attempt *attempt = kv_check_begin(op);
    Etcdserverpb__RangeResponse whole = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    const Etcdserverpb__RangeStreamResponse *chunk;

    api_call_send(api_client_open(client, "KV/RangeStream"), op->request_range);
    while ((chunk = api_client_receive(client)) != NULL) {
        const Etcdserverpb__RangeResponse *part = chunk->range_response;

        for (size_t i = 0; i < part->n_kvs; i++)
            MESSAGE_APPEND(&whole, kvs, part->kvs[i]);
        whole.header = part->header;
        whole.more = part->more;
        whole.count = part->count;
    }
    kv_check_end(attempt, client->call, client->call->err == 0 ? &whole : NULL);
}

static void compact(struct api_client *client, bool physical)
{
    Etcdserverpb__CompactionRequest req = {.revision =
                                               kv_request_recent_revision()};

    /* The newest revision is the one that a response in progress needs. */
    if (sim_chance(400))
        req.revision = changelog_revision();
    /* As in etcd, HashKV of a compacted revision depends on what a member has cached, so
     * the last revision of a run must not be one. */
    if (api_phase != API_FAULTS && req.revision > 1)
        req.revision--;
    req.physical = physical;
    client->login = &login_root;
    (void)api_client_call(client, "KV/Compact", &req);
    client->login = &login_app;
    SIM_RULE(client->call->err != ERR_FUTURE_REV &&
                 (client->call->err != ERR_COMPACTED ||
                  req.revision <= client->call->compacted_rev),
             "%u refuses a compaction at revision %" PRId64 ": %s",
             client->call->server->life->slot, req.revision,
             err_text(client->call->err));
}

/* Leaves a response unread while the cluster writes and compacts. */
static void read_across_compaction(struct api_client *client)
{
    Etcdserverpb__RequestOp *op =
        sim_chance(500) ? kv_request_plain_range() : kv_request_any();
    struct kv_attempt *attempt = kv_check_begin(op);
    struct api_call *call = api_client_open(client, method_of(op));
    void *response;

    api_call_pause(call);
    api_call_send(call, op->request_range);
    api_client_think(think_ns);
    /* A physical compaction would wait for this response. */
    compact(client, false);
    client->call = call;
    response = api_client_receive(client);
    kv_check_end(attempt, call, response);
    api_call_cancel(call);
}

static void kv_step(struct api_client *client)
{
    /* Bursts fill the queues that a steady rate would leave empty. */
    if (sim_chance(600))
        api_client_think(think_ns);
    if (sim_chance(compactions))
        compact(client, sim_chance(300));
    else if (sim_chance(20))
        read_across_compaction(client);
    else if (sim_chance(50))
        list_in_pages(client);
    else if (sim_chance(70))
        list_as_stream(client);
    else
        (void)kv_client_send(client, kv_request_any());
}

void kv_clients_start(void)
{
    unsigned clients = (unsigned)sim_between(2, 5);

    kv_settings.keys = (unsigned)sim_between(4, 30);
    kv_settings.large_value_bytes = sim_chance(850) ? 2000 : 40000;
    think_ns = clients * 150 * SIM_MS;
    compactions = sim_chance(500) ? 10 : 80;
    while (clients-- > 0)
        (void)api_client_start(&login_app, kv_step);
}

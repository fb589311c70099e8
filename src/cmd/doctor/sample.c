/* Samples the sizes of an etcd member's records. It lists the keys in pages, and reads the
 * values of evenly spaced ones. All reads are serializable, and their number is bounded. */
#include "probe.h"

#include "chorad/cluster.h"
#include "rpc_kv.pb-c.h"

#include <math.h>

#define SAMPLE_KEYS 256
#define SAMPLE_VALUES_MAX (2 * (int64_t)SAMPLE_KEYS)
#define SAMPLE_PAGES_MAX 1024
/* Before 3.7, etcd reads the values even for a keys_only request. A page
 * therefore lists only as many keys as take about this much of the database. */
#define SAMPLE_PAGE_BYTES 16e6
#define SAMPLE_PAGE_KEYS_MAX 10000

struct sampler {
    struct collector *collector;
    struct probe *probe;
    struct buf from; /* the first key of the next page */
    int64_t page_keys;
    int64_t stride;
    int64_t listed;
    int64_t taken;
    bool more;
};

static struct client_call range_call(const struct sampler *s,
                                     struct arena *arena)
{
    return (struct client_call){
        .method = "/etcdserverpb.KV/Range",
        .response_type = &etcdserverpb__range_response__descriptor,
        .timeout_ns = s->collector->connection->timeout_ns,
        .arena = arena};
}

static int read_keys(struct sampler *s, Etcdserverpb__RangeRequest *request,
                     struct arena *arena, Etcdserverpb__RangeResponse **out)
{
    struct client_call call = range_call(s, arena);
    ProtobufCMessage *response = NULL;
    int err;

    request->serializable = true;
    call.request = &request->base;
    err = client_call(s->probe->client, &call, &response, &s->probe->msg);
    *out = (Etcdserverpb__RangeResponse *)response;
    return err;
}

/* The keys of one page whose values are read. */
struct value_batch {
    struct doctor_sample *sample;
    ProtobufCBinaryData keys[SAMPLE_VALUES_MAX];
    Etcdserverpb__RangeRequest request;
    struct arena arena; /* holds one response */
};

static const ProtobufCMessage *request_value(void *arg, size_t index)
{
    struct value_batch *values = arg;

    values->request.key = values->keys[index];
    return &values->request.base;
}

static int take_value(void *arg, size_t index, ProtobufCMessage *response,
                      struct errmsg *msg)
{
    struct value_batch *values = arg;
    const Etcdserverpb__RangeResponse *range =
        (Etcdserverpb__RangeResponse *)response;

    (void)msg;
    if (range->n_kvs > 0)
        doctor_add_to_sample(values->sample, values->keys[index].len +
                                                 range->kvs[0]->value.len);
    arena_reset(&values->arena);
    return 0;
}

static int sample_values(struct sampler *s,
                         const Etcdserverpb__RangeResponse *page)
{
    struct value_batch values = {.sample = &s->collector->cluster->sample,
                                 .request = ETCDSERVERPB__RANGE_REQUEST__INIT};
    struct client_batch batch = {.call = range_call(s, &values.arena),
                                 .request = request_value,
                                 .take = take_value,
                                 .arg = &values};
    int err;

    values.request.serializable = true;
    for (size_t i = 0; i < page->n_kvs; i++)
        if (s->listed++ % s->stride == 0 && s->taken < SAMPLE_VALUES_MAX) {
            values.keys[batch.count++] = page->kvs[i]->key;
            s->taken++;
        }
    err = client_call_batch(s->probe->client, &batch, &s->probe->msg);
    arena_close(&values.arena);
    return err;
}

/* The first page has one key, and supplies the number of keys. */
static void plan_sample(struct sampler *s, int64_t keys)
{
    double key_bytes =
        fmax(s->probe->member->facts[DOCTOR_DB_IN_USE] / (double)keys, 1);

    s->stride = keys > SAMPLE_KEYS ? keys / SAMPLE_KEYS : 1;
    s->page_keys = (int64_t)fmin(ceil(SAMPLE_PAGE_BYTES / key_bytes),
                                 SAMPLE_PAGE_KEYS_MAX);
}

static int sample_page(struct sampler *s, struct arena *arena)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *page;
    int err;

    request.key = (ProtobufCBinaryData){s->from.len, s->from.data};
    request.range_end = (ProtobufCBinaryData){1, (uint8_t[]){0}};
    request.limit = s->page_keys;
    request.keys_only = true;
    err = read_keys(s, &request, arena, &page);
    s->more = err == 0 && page->more && page->n_kvs > 0;
    if (err < 0 || page->n_kvs == 0)
        return err;
    if (s->listed == 0)
        plan_sample(s, page->count > 0 ? page->count : 1);
    err = sample_values(s, page);
    s->from.len = 0;
    buf_append(&s->from, page->kvs[page->n_kvs - 1]->key.data,
               page->kvs[page->n_kvs - 1]->key.len);
    buf_append(&s->from, "", 1);
    return err;
}

static int sample_all_pages(struct sampler *s)
{
    int err = 0;

    buf_append(&s->from, "", 1);
    for (int i = 0; i < SAMPLE_PAGES_MAX && s->more && err == 0; i++) {
        struct arena arena = {0};

        err = sample_page(s, &arena);
        arena_close(&arena);
    }
    buf_close(&s->from);
    if (err < 0)
        return err_wrap(&s->probe->msg, err, "cannot sample the value sizes");
    if (s->more)
        return err_set(&s->probe->msg, ERR_TOOBIG,
                       "too many keys; only the first ones were sampled");
    if (s->listed == 0)
        return err_set(&s->probe->msg, ERR_NOTFOUND,
                       "there is no key to sample");
    return 0;
}

/* If the member's metrics could not be read, it counts as etcd only if its
 * version differs from the API version that chorad reports. */
static bool runs_etcd(const struct probe *probe)
{
    return probe->member->error.text[0] == '\0'
               ? isnan(probe->member->facts[DOCTOR_CONNECTIONS])
               : strcmp(probe->status->version, CLUSTER_API_VERSION) != 0;
}

/* Behind a proxy, the metrics may be those of the proxy or of another member. */
bool probe_is_certainly_etcd(const struct probe *probe)
{
    return strcmp(probe->status->version, CLUSTER_API_VERSION) != 0 ||
           (doctor_details_are_own(probe->member) && runs_etcd(probe));
}

void probe_sample(struct collector *c)
{
    struct doctor_sample *sample = &c->cluster->sample;
    struct sampler s = {.collector = c, .page_keys = 1, .more = true};

    for (struct probe *p = c->probes; p < c->probes + c->probe_count; p++)
        if (p->member != NULL && runs_etcd(p) &&
            (s.probe == NULL || p->status->dbsize > s.probe->status->dbsize))
            s.probe = p;
    if (s.probe == NULL)
        return;
    sample->member = s.probe->member;
    if (doctor_needs_sample(sample->member) && sample_all_pages(&s) < 0)
        sample->gap = doctor_text_of(s.probe->msg.text);
}

/* Forwards lease renewals to the leader when a client sends them to another
 * member.
 *
 *   leases_pass_on --> waiting -- one message at a time --> asked --> done
 *                        ^                                  |   |
 *                        '-- failed, but time is left ------'   v
 *                                                     one lease per message
 *
 * A message batches the renewals that arrived while the previous one was in
 * flight. etcd's request for a single lease is used if the leader does not
 * support batches. It is also used for a lease that the leader has skipped with
 * NODE_KEPT_LATER, because its renewal must wait for a Raft entry. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/clock.h"
#include "chorad/base/pb.h"

/* etcdserverpb.LeaseKeepAliveRequest and Response (proto/rpc_lease.proto). */
enum { KEEP_ALIVE_ID = 1, ALIVE_ID = 2, ALIVE_TTL = 3 };
#define KEEP_ALIVE_MAX 11
#define ALIVE_RESPONSE_MAX ((size_t)64 << 10)

/* ---- one lease per message ---- */

static void pass_on_next(struct node_renewal *renewal);

static struct node_renewal *end_forward(struct forward *forward)
{
    struct node_renewal *renewal = forward->arg;

    renewal->forward = NULL;
    forward_free(forward);
    return renewal;
}

static bool renew_local(struct forward *forward)
{
    const struct node_renewal *renewal = forward->arg;

    if (!lessor_is_primary(renewal->leases->domain->lessor))
        return false;
    leases_renew_here(end_forward(forward));
    return true;
}

static int read_alive(struct bytes body, struct node_kept *kept)
{
    struct pb_reader r = pb_over(body);
    struct pb_field field;
    int64_t got = 0;
    int err;

    kept->ttl_s = 0;
    while ((err = pb_next(&r, &field)) > 0) {
        if (field.wire == PB_VARINT && field.number == ALIVE_ID)
            got = (int64_t)field.value;
        else if (field.wire == PB_VARINT && field.number == ALIVE_TTL)
            kept->ttl_s = (int64_t)field.value;
    }
    return err == 0 && got == kept->id ? 0 : ERR_MALFORMED;
}

static bool one_responded(struct forward *forward, unsigned status,
                          struct bytes body)
{
    struct node_renewal *renewal = forward->arg;
    struct node_kept *kept = &renewal->kept[renewal->renewed];

    if (status == 404)
        kept->ttl_s = 0;
    else if (status != 200 || read_alive(body, kept) < 0)
        return false;
    renewal->renewed++;
    pass_on_next(end_forward(forward));
    return true;
}

static void one_failed(struct forward *forward, int err)
{
    leases_end_renewal(end_forward(forward), err);
}

static void pass_on_one(struct node_renewal *renewal)
{
    struct forward *forward =
        forward_new(&renewal->leases->members->remote, "POST", "/leases");
    uint8_t *at = buf_reserve(&forward->body, KEEP_ALIVE_MAX);
    uint8_t *end = pb_put_u64(at, KEEP_ALIVE_ID,
                              (uint64_t)renewal->kept[renewal->renewed].id);

    forward->body.len = (size_t)(end - at);
    forward->content_type = "application/protobuf";
    forward->response_max = ALIVE_RESPONSE_MAX;
    forward->arg = renewal;
    forward->local = renew_local;
    forward->responded = one_responded;
    forward->failed = one_failed;
    renewal->forward = forward;
    forward_start(forward);
}

/* Forwards the next lease that has no result yet, or ends the renewal if there
 * is none. */
static void pass_on_next(struct node_renewal *renewal)
{
    while (renewal->renewed < renewal->n &&
           renewal->kept[renewal->renewed].ttl_s != NODE_KEPT_LATER)
        renewal->renewed++;
    if (renewal->renewed < renewal->n)
        pass_on_one(renewal);
    else
        leases_end_renewal(renewal, 0);
}

/* ---- batched messages ---- */

/* Forwards each remaining lease separately, for a leader that does not support
 * batches, such as etcd. */
static void take_one_by_one(struct node_renewal *renewal)
{
    for (size_t i = renewal->renewed; i < renewal->n; i++)
        renewal->kept[i].ttl_s = NODE_KEPT_LATER;
    pass_on_next(renewal);
}

static struct node_renewal *take_first(struct list *list)
{
    struct node_renewal *renewal =
        container_of(list_first(list), struct node_renewal, link);

    list_remove(&renewal->link);
    renewal->queued = false;
    return renewal;
}

static void put_renewal(struct list *list, struct node_renewal *renewal)
{
    list_add(list, &renewal->link);
    renewal->queued = true;
}

static void send_message(struct leases *leases);

/* Frees the message. The caller handles the renewals in `asked`, and then sends
 * the next message. */
static struct leases *end_message(struct forward *forward)
{
    struct leases *leases = forward->arg;

    forward_free(forward);
    return leases;
}

static bool many_local(struct forward *forward)
{
    struct leases *leases = forward->arg;

    if (!lessor_is_primary(leases->domain->lessor))
        return false;
    end_message(forward);
    while (!list_is_empty(&leases->asked))
        leases_renew_here(take_first(&leases->asked));
    leases->asking = false;
    send_message(leases);
    return true;
}

static void read_responses(struct node_renewal *renewal, struct bytes body)
{
    const uint8_t *at = body.data + renewal->place;

    for (size_t i = renewal->renewed; i < renewal->n; i++, at += 8)
        renewal->kept[i].ttl_s = (int64_t)be_get_u64(at);
    pass_on_next(renewal);
}

static bool many_responded(struct forward *forward, unsigned status,
                           struct bytes body)
{
    struct leases *leases = forward->arg;

    if (status == 404)
        leases->one_by_one = engine_term(leases->engine);
    else if (status != 200 || body.len != forward->body.len)
        return false;
    end_message(forward);
    while (!list_is_empty(&leases->asked)) {
        struct node_renewal *renewal = take_first(&leases->asked);

        if (status == 404)
            take_one_by_one(renewal);
        else
            read_responses(renewal, body);
    }
    leases->asking = false;
    send_message(leases);
    return true;
}

/* A message times out with its oldest renewal. The renewals that have time left
 * are queued again. */
static void many_failed(struct forward *forward, int err)
{
    struct leases *leases = end_message(forward);
    uint64_t now_ns = clock_mono_ns();

    while (!list_is_empty(&leases->asked)) {
        struct node_renewal *renewal = take_first(&leases->asked);

        if (err == ERR_STOPPED || renewal->timeout_ns <= now_ns)
            leases_end_renewal(renewal, err);
        else
            put_renewal(&leases->waiting, renewal);
    }
    leases->asking = false;
    send_message(leases);
}

/* Moves as many waiting renewals into the message as its size limit allows. */
static void fill_message(struct leases *leases, struct forward *forward)
{
    struct buf *body = &forward->body;

    while (!list_is_empty(&leases->waiting) &&
           body->len + 8 * NODE_KEPT_MAX <= LEASES_MESSAGE_MAX) {
        struct node_renewal *renewal = take_first(&leases->waiting);
        uint8_t *at = buf_reserve(body, 8 * (renewal->n - renewal->renewed));

        renewal->place = body->len;
        for (size_t i = renewal->renewed; i < renewal->n; i++, at += 8)
            be_put_u64(at, (uint64_t)renewal->kept[i].id);
        body->len += 8 * (renewal->n - renewal->renewed);
        if (renewal->timeout_ns < forward->timeout_ns)
            forward->timeout_ns = renewal->timeout_ns;
        put_renewal(&leases->asked, renewal);
    }
}

static void send_message(struct leases *leases)
{
    struct forward *forward;

    if (leases->asking || list_is_empty(&leases->waiting))
        return;
    leases->asking = true;
    forward = forward_new(&leases->members->remote, "POST", "/chorad/leases");
    fill_message(leases, forward);
    forward->content_type = "application/octet-stream";
    forward->response_max = LEASES_MESSAGE_MAX;
    forward->arg = leases;
    forward->local = many_local;
    forward->responded = many_responded;
    forward->failed = many_failed;
    forward_start(forward);
}

void leases_pass_on(struct node_renewal *renewal)
{
    struct leases *leases = renewal->leases;

    if (leases->one_by_one != 0 &&
        leases->one_by_one == engine_term(leases->engine)) {
        take_one_by_one(renewal);
        return;
    }
    renewal->timeout_ns = clock_mono_ns() + engine_timeout_ns(leases->engine);
    put_renewal(&leases->waiting, renewal);
    send_message(leases);
}

void leases_call_back(struct node_renewal *renewal)
{
    if (renewal->queued)
        list_remove(&renewal->link);
    renewal->queued = false;
    if (renewal->forward == NULL)
        return;
    forward_cancel(renewal->forward);
    forward_free(renewal->forward);
    renewal->forward = NULL;
}

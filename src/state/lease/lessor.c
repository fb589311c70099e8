/* Manages leases. They are granted and revoked through the Raft log, and
 * renewed and expired by the leader. chorad/lease.h lists the invariants. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/pb.h"
#include "chorad/base/units.h"
#include <stdlib.h>
#include <string.h>

/* leasepb.Lease (proto/lease.proto). */
enum { LEASE_ID = 1, LEASE_TTL = 2, LEASE_REMAINING_TTL = 3 };

/* Every member stores the lease, because any of them may become the leader. */
static void persist_lease(struct lessor *lessor, const struct lease *lease)
{
    uint8_t key[8];
    uint8_t value[3 * 11];
    uint8_t *end = value;

    be_put_u64(key, (uint64_t)lease->id);
    end = pb_put_u64(end, LEASE_ID, (uint64_t)lease->id);
    end = pb_put_u64(end, LEASE_TTL, (uint64_t)lease->ttl_s);
    end = pb_put_u64(end, LEASE_REMAINING_TTL, (uint64_t)lease->remaining_s);
    store_put(lessor->store, STORE_LEASE, bytes_of(key, sizeof(key)),
              bytes_of(value, (size_t)(end - value)));
}

static struct lease *new_lease(int64_t id, int64_t ttl_s)
{
    struct lease *lease = mem_zalloc(sizeof(*lease));

    lease->id = id;
    lease->ttl_s = ttl_s;
    lease->expiry_ns = LEASE_FOREVER;
    list_init(&lease->items);
    heap_node_init(&lease->due);
    heap_node_init(&lease->checkpoint);
    return lease;
}

/* Loads one record of the lease bucket. The lease's keys are attached later,
 * when the index is built (mvcc_lease_cb). */
static int load_lease(void *arg, struct bytes key, struct bytes value)
{
    struct lessor *lessor = arg;
    struct pb_reader r = {value.data, value.data + value.len};
    struct pb_field field;
    int64_t numbers[4] = {0};
    uint64_t term;
    int err;

    if (key.len != 8)
        return ERR_CORRUPT;
    while ((err = pb_next(&r, &field)) > 0)
        if (field.wire == PB_VARINT && field.number <= LEASE_REMAINING_TTL)
            numbers[field.number] = (int64_t)field.value;
    if (err < 0)
        return ERR_CORRUPT;

    int64_t ttl_s = numbers[LEASE_TTL];
    /* The minimum TTL depends on the election timeout, which may have changed
     * since the lease was granted. */
    if (ttl_s < lessor->min_ttl_s)
        ttl_s = lessor->min_ttl_s;
    struct lease *lease = new_lease((int64_t)be_get_u64(key.data), ttl_s);
    lease->remaining_s = numbers[LEASE_REMAINING_TTL];
    store_consistent_index(lessor->store, &lease->grant_index, &term);
    lease_insert(lessor, lease);
    return 0;
}

static void register_metrics(struct lessor *lessor)
{
    lessor->present =
        metric_gauge("chorad_leases", "Current number of leases.", NULL, 0);
    metric_set(lessor->present, 0);
    lessor->granted =
        metric_counter("etcd_debugging_lease_granted_total",
                       "The total number of granted leases.", NULL, 0);
    lessor->revoked =
        metric_counter("etcd_debugging_lease_revoked_total",
                       "The total number of revoked leases.", NULL, 0);
    lessor->renewed = metric_counter(
        "etcd_debugging_lease_renewed_total",
        "The number of renewed leases seen by the leader.", NULL, 0);
    lessor->ttls = metric_histogram_exp(
        "etcd_debugging_lease_ttl_total", "Bucketed histogram of lease TTLs.",
        (struct metric_steps){1, 2, 24}, NULL, 0);
}

int lessor_open(struct store *store, int64_t min_ttl_s, struct lessor **out,
                struct errmsg *msg)
{
    struct lessor *lessor = mem_zalloc(sizeof(*lessor));
    int err;

    lessor->store = store;
    lessor->min_ttl_s = min_ttl_s;
    lessor->seed = random_u64();
    register_metrics(lessor);
    err = store_load(store, STORE_LEASE, load_lease, lessor);
    if (err < 0) {
        lessor_close(lessor);
        return err_set(msg, err, "reading the lease bucket: %s", err_text(err));
    }
    *out = lessor;
    return 0;
}

static void free_lease(struct lessor *lessor, struct lease *lease)
{
    LIST_FOR_EACH (link, &lease->items)
        item_detach(lessor, item_at(link));
    CHECK(lease->item_count == 0); /* invariant 3 */
    while (lease->waiters != NULL) {
        struct lease_waiter *waiter = lease->waiters;
        lease->waiters = waiter->next;
        free(waiter);
    }
    heap_remove(&lessor->due, &lease->due);
    heap_remove(&lessor->checkpoints, &lease->checkpoint);
    free(lease->permit);
    free(lease);
}

void lessor_close(struct lessor *lessor)
{
    struct lease *next;

    if (lessor == NULL)
        return;
    for (struct lease *l = lease_next(lessor, NULL); l != NULL; l = next) {
        next = lease_next(lessor, l);
        free_lease(lessor, l);
    }
    heap_close(&lessor->due);
    heap_close(&lessor->checkpoints);
    map_close(&lessor->leases);
    map_close(&lessor->items);
    free(lessor);
}

void lessor_use_store(struct lessor *lessor, struct store *store)
{
    lessor->store = store;
}

/* Restarts the lease with its full or checkpointed TTL, plus `extend_ns`. A TTL
 * from the store or the log may exceed LEASE_TTL_MAX, so it is capped to
 * prevent overflow. */
static void refresh_lease(struct lessor *lessor, struct lease *lease,
                          uint64_t now_ns, uint64_t extend_ns)
{
    int64_t left_s = lease->remaining_s > 0 ? lease->remaining_s : lease->ttl_s;

    if (left_s > LEASE_TTL_MAX)
        left_s = LEASE_TTL_MAX;

    lease->expiry_ns = now_ns + extend_ns + (uint64_t)left_s * NS_PER_S;
    heap_set(&lessor->due, &lease->due, lease->expiry_ns);
    checkpoint_schedule(lessor, lease, now_ns);
}

int lessor_grant(struct lessor *lessor, int64_t id, int64_t ttl_s,
                 uint64_t now_ns, int64_t *granted_s)
{
    /* The checks are in etcd's order, so that the client gets the same error if
     * several apply. */
    if (id == 0)
        return ERR_LEASE_NOT_FOUND;
    if (ttl_s > LEASE_TTL_MAX)
        return ERR_LEASE_TTL;
    if (lease_find(lessor, id) != NULL)
        return ERR_LEASE_EXISTS;
    if (ttl_s < lessor->min_ttl_s)
        ttl_s = lessor->min_ttl_s;

    struct lease *lease = new_lease(id, ttl_s);
    lease_insert(lessor, lease);
    persist_lease(lessor, lease);
    /* Only the leader tracks expiry. On other members the lease lasts until its
     * revocation is applied. */
    if (lessor->primary)
        refresh_lease(lessor, lease, now_ns, 0);
    metric_observe(lessor->ttls, (double)ttl_s);
    metric_inc(lessor->granted);
    *granted_s = ttl_s;
    return 0;
}

static void notify_waiters(struct lease *lease, int err)
{
    while (lease->waiters != NULL) {
        struct lease_waiter *waiter = lease->waiters;
        lease->waiters = waiter->next;
        waiter->done(waiter->arg, err);
        free(waiter);
    }
}

int lessor_revoke(struct lessor *lessor, int64_t id)
{
    struct lease *lease = lease_find(lessor, id);
    uint8_t key[8];

    if (lease == NULL)
        return ERR_LEASE_NOT_FOUND;
    lease_take_out(lessor, lease);
    be_put_u64(key, (uint64_t)id);
    store_delete(lessor->store, STORE_LEASE, bytes_of(key, sizeof(key)));
    /* Fail the renewals that arrived after the expiry and have waited for this
     * revocation. */
    notify_waiters(lease, ERR_LEASE_NOT_FOUND);
    free_lease(lessor, lease);
    metric_inc(lessor->revoked);
    return 0;
}

void lessor_checkpoint(struct lessor *lessor, int64_t id, int64_t remaining_s,
                       bool persistent, uint64_t now_ns)
{
    struct lease *lease = lease_find(lessor, id);

    if (lease == NULL)
        return;
    /* The current expiry is unchanged. Only the next leader starts from the
     * remaining TTL (source: etcd's lessor). */
    lease->remaining_s = remaining_s;
    lease->checkpoint_under_way = false;
    if (persistent)
        persist_lease(lessor, lease);
    if (lessor->primary)
        checkpoint_schedule(lessor, lease, now_ns);
}

size_t lessor_count(const struct lessor *lessor)
{
    return lessor->leases.n;
}

bool lessor_has(const struct lessor *lessor, int64_t id)
{
    return lease_find(lessor, id) != NULL;
}

/* This member does not know which renewals the previous leader acknowledged.
 * Each lease therefore gets its full or checkpointed TTL plus `extend_ns`
 * (source: etcd's lessor). */
void lessor_promote(struct lessor *lessor, uint64_t now_ns, uint64_t extend_ns)
{
    CHECK(lessor->primary || lessor->due.len == 0); /* invariant 1 */
    lessor->primary = true;
    lessor->promoted_ns = lessor->horizon_ns = now_ns;
    for (struct lease *l = lease_next(lessor, NULL); l != NULL;
         l = lease_next(lessor, l)) {
        l->is_idle = true;
        refresh_lease(lessor, l, now_ns, extend_ns);
    }
}

static bool has_expired(const struct lessor *lessor, const struct lease *lease)
{
    return lease->expiry_ns <= lessor->horizon_ns;
}

/* Gives the lease its full TTL, but never shortens it. The extra time from
 * lessor_promote must stay, because the former leader may not know of the new
 * leader yet, and may still acknowledge renewals. */
static void extend_lease(struct lessor *lessor, struct lease *lease,
                         uint64_t now_ns)
{
    int64_t ttl_s = lease->ttl_s < LEASE_TTL_MAX ? lease->ttl_s : LEASE_TTL_MAX;
    uint64_t expiry_ns = now_ns + (uint64_t)ttl_s * NS_PER_S;

    lease->is_idle = false;
    if (expiry_ns <= lease->expiry_ns)
        return;
    lease->expiry_ns = expiry_ns;
    heap_set(&lessor->due, &lease->due, expiry_ns);
}

void lessor_extend(struct lessor *lessor, int64_t id, uint64_t now_ns)
{
    struct lease *lease = lease_find(lessor, id);

    if (!lessor->primary || lease == NULL)
        return;
    if (!has_expired(lessor, lease))
        extend_lease(lessor, lease, now_ns);
    else if (lease->due.key == lease->expiry_ns)
        heap_set(&lessor->due, &lease->due, 0);
}

/* The next leader tracks expiry and may renew any lease, so the local expiry
 * times are discarded. */
void lessor_demote(struct lessor *lessor)
{
    if (!lessor->primary)
        return;
    lessor->primary = false;
    for (struct lease *l = lease_next(lessor, NULL); l != NULL;
         l = lease_next(lessor, l)) {
        l->expiry_ns = LEASE_FOREVER;
        l->checkpoint_under_way = false;
        l->bound_index = 0;
        l->idle_ms = lease_idle_ms(lessor, l);
        heap_remove(&lessor->due, &l->due);
        heap_remove(&lessor->checkpoints, &l->checkpoint);
        /* Fail the renewals that wait for this lease's revocation, so that they
         * can be retried at the new leader. */
        notify_waiters(l, ERR_NOT_LEADER);
    }
}

bool lessor_is_primary(const struct lessor *lessor)
{
    return lessor->primary;
}

int lessor_renew(struct lessor *lessor, int64_t id, uint64_t now_ns,
                 int64_t *ttl_s)
{
    struct lease *lease = lease_find(lessor, id);

    if (!lessor->primary)
        return ERR_NOT_LEADER;
    if (lease == NULL)
        return ERR_LEASE_NOT_FOUND;
    /* The lease has expired, and its revocation may already be proposed. The
     * response depends on whether that revocation is applied. */
    if (has_expired(lessor, lease))
        return ERR_AGAIN;
    /* The renewal makes any checkpoint obsolete. */
    lease->remaining_s = 0;
    extend_lease(lessor, lease, now_ns);
    checkpoint_schedule(lessor, lease, now_ns);
    metric_inc(lessor->renewed);
    *ttl_s = lease->ttl_s;
    return 0;
}

void lessor_await_end(struct lessor *lessor, int64_t id, lessor_end_cb done,
                      void *arg)
{
    struct lease *lease = lease_find(lessor, id);
    struct lease_waiter *waiter = mem_alloc(sizeof(*waiter));

    CHECK(lease);
    *waiter = (struct lease_waiter){lease->waiters, done, arg};
    lease->waiters = waiter;
}

void lessor_await_cancel(struct lessor *lessor, int64_t id, void *arg)
{
    struct lease *lease = lease_find(lessor, id);
    struct lease_waiter **at = lease != NULL ? &lease->waiters : NULL;

    while (at != NULL && *at != NULL) {
        struct lease_waiter *waiter = *at;

        if (waiter->arg != arg) {
            at = &waiter->next;
            continue;
        }
        *at = waiter->next;
        free(waiter);
    }
}

/* A proposed revocation can be lost, so it is retried after this delay. */
#define REVOKE_RETRY_NS (3 * NS_PER_S)

void lessor_expire_until(struct lessor *lessor, uint64_t horizon_ns)
{
    if (lessor->primary && horizon_ns > lessor->horizon_ns)
        lessor->horizon_ns = horizon_ns;
}

size_t lessor_expired(struct lessor *lessor, int64_t *ids, size_t max)
{
    struct heap_node *node;
    size_t n = 0;

    if (!lessor->primary)
        return 0;
    CHECK(lessor->due.len == lessor->leases.n); /* invariant 1 */
    while (n < max && (node = heap_min(&lessor->due)) != NULL &&
           node->key <= lessor->horizon_ns) {
        struct lease *lease = container_of(node, struct lease, due);

        CHECK(has_expired(lessor, lease)); /* invariant 2 */
        ids[n++] = lease->id;
        heap_set(&lessor->due, node, lessor->horizon_ns + REVOKE_RETRY_NS);
    }
    return n;
}

uint64_t lessor_next_expiry(const struct lessor *lessor)
{
    struct heap_node *node = heap_min(&lessor->due);

    return lessor->primary && node != NULL ? node->key : UINT64_MAX;
}

int lessor_info(const struct lessor *lessor, int64_t id, uint64_t now_ns,
                struct lease_info *info)
{
    const struct lease *lease = lease_find(lessor, id);

    if (lease == NULL)
        return ERR_LEASE_NOT_FOUND;
    info->id = id;
    info->granted_s = lease->ttl_s;
    /* The remaining time is negative only if the lease has expired and is not
     * revoked yet. */
    info->remaining_ns = lease->expiry_ns == LEASE_FOREVER
                             ? INT64_MAX
                             : (int64_t)(lease->expiry_ns - now_ns);
    if (info->remaining_ns < 0 && !has_expired(lessor, lease))
        info->remaining_ns = 0;
    return 0;
}

void lessor_list(const struct lessor *lessor, struct arena *arena,
                 struct lease_end **leases, size_t *n)
{
    *leases = arena_alloc(arena, (lessor->leases.n + 1) * sizeof(**leases));
    *n = 0;
    for (const struct lease *l = lease_next(lessor, NULL); l != NULL;
         l = lease_next(lessor, l))
        (*leases)[(*n)++] = (struct lease_end){l->id, l->expiry_ns};
}

/* Orders by expiry. Ties are ordered by id, so that the result is
 * deterministic. */
static int compare_ends(const void *a, const void *b)
{
    const struct lease_end *x = a;
    const struct lease_end *y = b;

    if (x->expiry_ns != y->expiry_ns)
        return x->expiry_ns < y->expiry_ns ? -1 : 1;
    return x->id < y->id ? -1 : x->id > y->id;
}

void lease_sort(struct lease_end *leases, size_t n)
{
    qsort(leases, n, sizeof(*leases), compare_ends);
}

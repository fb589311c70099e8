/* The lessor: grants, keys, expiry, and what survives a reopen. */
#include "chorad/lease.h"
#include "test_store.h"

#include <stdio.h>

#define S UINT64_C(1000000000)
#define MIN_TTL 2
#define NOW (1000 * S)

static struct lessor *open_lessor(struct fixture *f)
{
    struct lessor *lessor = NULL;
    struct errmsg msg;

    assert_int_equal(lessor_open(f->store, MIN_TTL, &lessor, &msg), 0);
    return lessor;
}

static struct lessor *reopen_lessor(struct fixture *f, struct lessor *lessor)
{
    lessor_close(lessor);
    mark(f);
    reopen_store(f);
    return open_lessor(f);
}

static void grant(struct lessor *lessor, int64_t id, int64_t ttl_s)
{
    int64_t granted;

    assert_int_equal(lessor_grant(lessor, id, ttl_s, NOW, &granted), 0);
    assert_int_equal(granted, ttl_s < MIN_TTL ? MIN_TTL : ttl_s);
}

static int64_t remaining_s(struct lessor *lessor, int64_t id, uint64_t now_ns)
{
    struct lease_info info;

    assert_int_equal(lessor_info(lessor, id, now_ns, &info), 0);
    assert_int_equal(info.id, id);
    return info.remaining_ns == INT64_MAX ? INT64_MAX
                                          : info.remaining_ns / (int64_t)S;
}

/* The lease's keys, with commas. */
static void assert_keys(struct lessor *lessor, int64_t id, const char *want)
{
    struct arena arena = {0};
    char got[256] = "";
    struct bytes *keys;
    size_t n;

    assert_int_equal(lessor_keys(lessor, id, &arena, &keys, &n), 0);
    lease_sort_keys(keys, n);
    for (size_t i = 0; i < n; i++) {
        strcat(got, i > 0 ? "," : "");
        strncat(got, (const char *)keys[i].data, keys[i].len);
    }
    assert_string_equal(got, want);
    arena_close(&arena);
}

struct renewal {
    int err;
    int64_t ttl_s;
};

static struct renewal renew(struct lessor *lessor, int64_t id, uint64_t now_ns)
{
    struct renewal r = {0};

    r.err = lessor_renew(lessor, id, now_ns, &r.ttl_s);
    return r;
}

struct end {
    int calls;
    int err;
};

static void ended(void *arg, int err)
{
    struct end *end = arg;

    end->calls++;
    end->err = err;
}

static size_t expired_at(struct lessor *lessor, uint64_t horizon_ns,
                         int64_t *ids, size_t max)
{
    lessor_expire_until(lessor, horizon_ns);
    return lessor_expired(lessor, ids, max);
}

/* It has expired, and isn't revoked yet. */
static void await_end(struct lessor *lessor, int64_t id, uint64_t now_ns,
                      struct end *end)
{
    lessor_expire_until(lessor, now_ns);
    assert_int_equal(renew(lessor, id, now_ns).err, ERR_AGAIN);
    lessor_await_end(lessor, id, ended, end);
}

/* ---- grants -------------------------------------------------------------- */

static void test_grant(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    int64_t granted = -1;

    assert_int_equal(lessor_grant(lessor, 0, 10, NOW, &granted),
                     ERR_LEASE_NOT_FOUND);
    assert_int_equal(lessor_grant(lessor, 1, LEASE_TTL_MAX + 1, NOW, &granted),
                     ERR_LEASE_TTL);
    assert_int_equal(lessor_grant(lessor, 1, INT64_MAX, NOW, &granted),
                     ERR_LEASE_TTL);
    assert_false(lessor_has(lessor, 1));
    assert_int_equal(granted, -1);
    grant(lessor, 1, LEASE_TTL_MAX);
    grant(lessor, 2, 1);
    grant(lessor, 3, -100);
    grant(lessor, -4, 60);
    assert_int_equal(lessor_grant(lessor, 1, 10, NOW, &granted),
                     ERR_LEASE_EXISTS);
    assert_true(lessor_has(lessor, -4));
    assert_int_equal(lessor_revoke(lessor, 5), ERR_LEASE_NOT_FOUND);
    assert_int_equal(lessor_revoke(lessor, -4), 0);
    assert_false(lessor_has(lessor, -4));
    grant(lessor, -4, 70);
    lessor_close(lessor);
}

static void test_many_leases(void **state)
{
    struct lessor *lessor = open_lessor(*state);

    for (int64_t id = 1; id <= 5000; id++)
        grant(lessor, id * 64, 10 + id);
    for (int64_t id = 1; id <= 5000; id += 2)
        assert_int_equal(lessor_revoke(lessor, id * 64), 0);
    for (int64_t id = 1; id <= 5000; id++)
        assert_int_equal(lessor_has(lessor, id * 64), id % 2 == 0);
    lessor_close(lessor);
}

/* ---- keys ---------------------------------------------------------------- */

static void test_attach(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    struct arena arena = {0};
    struct bytes *keys;
    size_t n;

    grant(lessor, 1, 10);
    grant(lessor, 2, 10);
    lessor_attach(lessor, 1, text("b"));
    lessor_attach(lessor, 1, text("c"));
    lessor_attach(lessor, 1, text("a"));
    lessor_attach(lessor, 1, text("a"));
    assert_keys(lessor, 1, "a,b,c");
    lessor_attach(lessor, 2, text("a"));
    assert_keys(lessor, 1, "b,c");
    assert_keys(lessor, 2, "a");
    lessor_attach(lessor, 0, text("b"));
    lessor_attach(lessor, 0, text("never there"));
    assert_keys(lessor, 1, "c");
    /* The put that is applied has the lease's id all the same. */
    lessor_attach(lessor, 99, text("c"));
    assert_keys(lessor, 1, "");
    assert_int_equal(lessor_keys(lessor, 99, &arena, &keys, &n),
                     ERR_LEASE_NOT_FOUND);
    assert_int_equal(lessor_revoke(lessor, 2), 0);
    lessor_attach(lessor, 1, text("a"));
    assert_keys(lessor, 1, "a");
    arena_close(&arena);
    lessor_close(lessor);
}

static void test_many_keys(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    struct arena arena = {0};
    struct bytes *keys;
    char key[16];
    size_t n;

    grant(lessor, 1, 10);
    grant(lessor, 2, 10);
    for (int i = 0; i < 3000; i++) {
        snprintf(key, sizeof(key), "k%d", i * 7919 % 3000);
        lessor_attach(lessor, 1 + i % 2, text(key));
    }
    for (int64_t id = 1; id <= 2; id++) {
        assert_int_equal(lessor_keys(lessor, id, &arena, &keys, &n), 0);
        assert_int_equal(n, 1500);
        lease_sort_keys(keys, n);
        for (size_t i = 1; i < n; i++)
            assert_true(bytes_cmp(keys[i - 1], keys[i]) < 0);
    }
    assert_int_equal(lessor_revoke(lessor, 1), 0);
    assert_int_equal(lessor_keys(lessor, 2, &arena, &keys, &n), 0);
    assert_int_equal(n, 1500);
    arena_close(&arena);
    lessor_close(lessor);
}

struct taken {
    struct bytes *want;
    size_t n;
};

static void check_taken(void *arg, const struct bytes *keys, size_t n)
{
    struct taken *taken = arg;

    for (size_t i = 0; i < n; i++)
        assert_int_equal(bytes_cmp(keys[i], taken->want[taken->n++]), 0);
}

/* Keys of 0 to 15 bytes after a common prefix. Bytes 0 and 255 make many of them equal
 * in their first eight bytes, or prefixes of each other. */
static void test_keys_are_taken_in_byte_order(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    struct arena arena = {0};
    struct taken taken = {0};
    size_t n;

    grant(lessor, 1, 10);
    for (unsigned i = 0; i < 4096; i++) {
        uint8_t key[20] = "same/";

        for (unsigned bit = 0; bit < 15; bit++)
            key[5 + bit] = (i * 7919 >> bit & 1) != 0 ? 255 : 0;
        lessor_attach(lessor, 1, bytes_of(key, 5 + i / 3 % 16));
    }
    assert_int_equal(lessor_keys(lessor, 1, &arena, &taken.want, &n), 0);
    lease_sort_keys(taken.want, n);
    assert_int_equal(lessor_take_keys(lessor, 1, check_taken, &taken), 0);
    assert_int_equal(taken.n, n);
    assert_keys(lessor, 1, "");
    arena_close(&arena);
    lessor_close(lessor);
}

static int count_key(void *arg, struct bytes key)
{
    (*(int *)arg)++;
    return bytes_cmp(key, text("x")) == 0 ? ERR_PERMISSION_DENIED : 0;
}

/* How many keys are looked at when the user asks; all but x are permitted. */
static int looks(struct lessor *lessor, const char *user, uint64_t auth_rev,
                 int want)
{
    int n = 0;

    assert_int_equal(
        lessor_permit_keys(lessor, 1, text(user), auth_rev, count_key, &n),
        want);
    return n;
}

static void test_permitted_keys_are_looked_at_once(void **state)
{
    struct lessor *lessor = open_lessor(*state);

    assert_int_equal(looks(lessor, "u", 5, ERR_LEASE_NOT_FOUND), 0);
    grant(lessor, 1, 10);
    assert_int_equal(looks(lessor, "u", 5, 0), 0);
    lessor_attach(lessor, 1, text("a"));
    lessor_attach(lessor, 1, text("b"));
    assert_int_equal(looks(lessor, "u", 5, 0), 2);
    assert_int_equal(looks(lessor, "u", 5, 0), 0);
    /* Another revision, another user. */
    assert_int_equal(looks(lessor, "u", 6, 0), 2);
    assert_int_equal(looks(lessor, "v", 6, 0), 2);
    assert_int_equal(looks(lessor, "u", 6, 0), 2);
    /* Whoever attached it. */
    lessor_attach(lessor, 1, text("c"));
    lessor_attach(lessor, 1, text("x"));
    assert_int_equal(looks(lessor, "u", 6, ERR_PERMISSION_DENIED), 1);
    assert_int_equal(looks(lessor, "u", 6, ERR_PERMISSION_DENIED), 1);
    lessor_attach(lessor, 0, text("x"));
    lessor_attach(lessor, 0, text("b"));
    assert_int_equal(looks(lessor, "u", 6, 0), 1);
    assert_int_equal(looks(lessor, "u", 6, 0), 0);
    lessor_attach(lessor, 0, text("c"));
    assert_int_equal(looks(lessor, "u", 6, 0), 0);
    assert_int_equal(lessor_revoke(lessor, 1), 0);
    grant(lessor, 1, 10);
    lessor_attach(lessor, 1, text("a"));
    assert_int_equal(looks(lessor, "u", 6, 0), 1);
    lessor_close(lessor);
}

/* ---- expiry -------------------------------------------------------------- */

static void test_lives_for_ever_until_promoted(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    int64_t ids[4];

    grant(lessor, 1, 10);
    assert_false(lessor_is_primary(lessor));
    assert_int_equal(remaining_s(lessor, 1, NOW + 100 * S), INT64_MAX);
    assert_int_equal(lessor_next_expiry(lessor), UINT64_MAX);
    assert_int_equal(expired_at(lessor, UINT64_MAX, ids, 4), 0);
    assert_int_equal(renew(lessor, 1, NOW).err, ERR_NOT_LEADER);
    lessor_promote(lessor, NOW, 3 * S);
    assert_true(lessor_is_primary(lessor));
    assert_int_equal(remaining_s(lessor, 1, NOW), 13);
    assert_int_equal(lessor_next_expiry(lessor), NOW + 13 * S);
    lessor_demote(lessor);
    assert_int_equal(remaining_s(lessor, 1, NOW), INT64_MAX);
    assert_int_equal(expired_at(lessor, UINT64_MAX, ids, 4), 0);
    lessor_close(lessor);
}

static void test_expired_are_named_again(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    int64_t ids[4];

    lessor_promote(lessor, NOW, 0);
    grant(lessor, 1, 10);
    grant(lessor, 2, 20);
    assert_int_equal(expired_at(lessor, NOW + 10 * S - 1, ids, 4), 0);
    assert_int_equal(expired_at(lessor, NOW + 10 * S, ids, 4), 1);
    assert_int_equal(ids[0], 1);
    assert_int_equal(expired_at(lessor, NOW + 10 * S, ids, 4), 0);
    assert_int_equal(lessor_next_expiry(lessor), NOW + 13 * S);
    assert_int_equal(expired_at(lessor, NOW + 13 * S - 1, ids, 4), 0);
    assert_int_equal(expired_at(lessor, NOW + 13 * S, ids, 4), 1);
    assert_int_equal(lessor_revoke(lessor, 1), 0);
    assert_int_equal(lessor_next_expiry(lessor), NOW + 20 * S);
    assert_int_equal(expired_at(lessor, NOW + 100 * S, ids, 4), 1);
    assert_int_equal(ids[0], 2);
    assert_int_equal(lessor_revoke(lessor, 2), 0);
    assert_int_equal(lessor_next_expiry(lessor), UINT64_MAX);
    lessor_close(lessor);
}

static void test_expired_up_to_max(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    int64_t ids[2];

    lessor_promote(lessor, NOW, 0);
    for (int64_t id = 1; id <= 3; id++)
        grant(lessor, id, 10 * id);
    assert_int_equal(expired_at(lessor, NOW + 50 * S, ids, 2), 2);
    assert_int_equal(ids[0], 1);
    assert_int_equal(ids[1], 2);
    assert_int_equal(expired_at(lessor, NOW + 50 * S, ids, 2), 1);
    assert_int_equal(ids[0], 3);
    lessor_close(lessor);
}

static void test_renew(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    struct renewal r;

    lessor_promote(lessor, NOW, 0);
    grant(lessor, 1, 10);
    assert_int_equal(renew(lessor, 2, NOW).err, ERR_LEASE_NOT_FOUND);
    r = renew(lessor, 1, NOW + 9 * S);
    assert_int_equal(r.err, 0);
    assert_int_equal(r.ttl_s, 10);
    assert_int_equal(lessor_next_expiry(lessor), NOW + 19 * S);
    lessor_close(lessor);
}

static void test_only_the_horizon_expires(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    int64_t ids[3];

    lessor_promote(lessor, NOW, 0);
    grant(lessor, 1, 2);
    grant(lessor, 2, 5);
    grant(lessor, 3, 5);
    lessor_expire_until(lessor, NOW + 3 * S);
    assert_int_equal(remaining_s(lessor, 1, NOW + 9 * S), -7);
    assert_int_equal(remaining_s(lessor, 2, NOW + 9 * S), 0);
    lessor_extend(lessor, 1, NOW + 9 * S);
    lessor_extend(lessor, 2, NOW + 9 * S);
    assert_int_equal(renew(lessor, 3, NOW + 9 * S).err, 0);
    assert_int_equal(expired_at(lessor, NOW + 14 * S - 1, ids, 3), 1);
    assert_int_equal(ids[0], 1);
    assert_int_equal(expired_at(lessor, NOW + 14 * S, ids, 3), 2);
    lessor_close(lessor);
}

static void test_renewed_too_late_is_reported_first(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    int64_t ids[3];

    lessor_promote(lessor, NOW, 0);
    for (int64_t id = 1; id <= 3; id++)
        grant(lessor, id, 10 * id);
    lessor_expire_until(lessor, NOW + 50 * S);
    lessor_extend(lessor, 3, NOW + 50 * S);
    assert_int_equal(lessor_expired(lessor, ids, 1), 1);
    assert_int_equal(ids[0], 3);
    lessor_extend(lessor, 3, NOW + 50 * S);
    assert_int_equal(lessor_expired(lessor, ids, 3), 2);
    lessor_close(lessor);
}

static void test_renew_of_expired_waits_for_the_revoke(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    struct end a = {0};
    struct end b = {0};
    struct end gone = {0};

    lessor_promote(lessor, NOW, 0);
    grant(lessor, 1, 10);
    await_end(lessor, 1, NOW + 10 * S, &a);
    await_end(lessor, 1, NOW + 11 * S, &gone);
    await_end(lessor, 1, NOW + 11 * S, &b);
    lessor_await_cancel(lessor, 2, &gone);
    lessor_await_cancel(lessor, 1, &gone);
    assert_int_equal(a.calls + b.calls, 0);
    assert_int_equal(lessor_revoke(lessor, 1), 0);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.err, ERR_LEASE_NOT_FOUND);
    assert_int_equal(b.calls, 1);
    assert_int_equal(gone.calls, 0);
    lessor_close(lessor);
}

static void test_demotion_answers_who_waits(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    struct end r = {0};

    lessor_promote(lessor, NOW, 0);
    grant(lessor, 1, 10);
    await_end(lessor, 1, NOW + 10 * S, &r);
    lessor_demote(lessor);
    assert_int_equal(r.calls, 1);
    assert_int_equal(r.err, ERR_NOT_LEADER);
    assert_true(lessor_has(lessor, 1));
    /* A close with somebody waiting leaks nothing and calls nobody. */
    lessor_promote(lessor, NOW + 10 * S, 0);
    await_end(lessor, 1, NOW + 20 * S, &r);
    lessor_close(lessor);
    assert_int_equal(r.calls, 1);
}

static void test_promotion_delays_none_of_many(void **state)
{
    enum { LEASES = 3000 };
    struct lessor *lessor = open_lessor(*state);
    int64_t ids[LEASES];

    for (int64_t id = 1; id <= LEASES; id++)
        grant(lessor, id, 10);
    lessor_promote(lessor, NOW, 5 * S);
    assert_int_equal(expired_at(lessor, NOW + 15 * S - 1, ids, LEASES), 0);
    assert_int_equal(expired_at(lessor, NOW + 15 * S, ids, LEASES), LEASES);
    lessor_close(lessor);
}

/* The leader before may renew until it hears of this one: what the promotion
 * has added for that outlives a renewal. */
static void test_renewal_shortens_nothing(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    int64_t id;

    grant(lessor, 1, 10);
    lessor_promote(lessor, NOW, 3 * S);
    assert_int_equal(renew(lessor, 1, NOW + S).ttl_s, 10);
    assert_int_equal(remaining_s(lessor, 1, NOW + S), 12);
    assert_int_equal(expired_at(lessor, NOW + 12 * S, &id, 1), 0);
    assert_int_equal(renew(lessor, 1, NOW + 5 * S).ttl_s, 10);
    assert_int_equal(remaining_s(lessor, 1, NOW + 5 * S), 10);
    assert_int_equal(expired_at(lessor, NOW + 15 * S, &id, 1), 1);
    lessor_close(lessor);
}

/* ---- checkpoints, reopening, listing ------------------------------------- */

/* One that is on its way through the log would outlive a renewal that didn't
 * clear it. */
static void test_checkpoint_under_way(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    struct lease_checkpoint due[2];

    lessor_enable_checkpoints(lessor);
    grant(lessor, 1, 1000);
    lessor_promote(lessor, NOW, 0);
    assert_false(lessor_is_checkpointed(lessor, 1));
    assert_int_equal(lessor_checkpoints(lessor, NOW + 300 * S, due, 2), 1);
    assert_int_equal(due[0].remaining_s, 700);
    assert_true(lessor_is_checkpointed(lessor, 1));
    lessor_checkpoint(lessor, 1, 700, true, NOW + 300 * S);
    assert_true(lessor_is_checkpointed(lessor, 1));
    lessor_checkpoint(lessor, 1, 0, true, NOW + 300 * S);
    assert_false(lessor_is_checkpointed(lessor, 1));

    assert_int_equal(lessor_checkpoints(lessor, NOW + 600 * S, due, 2), 1);
    assert_true(lessor_is_checkpointed(lessor, 1));
    lessor_demote(lessor);
    assert_false(lessor_is_checkpointed(lessor, 1));
    lessor_close(lessor);
}

static void test_checkpoint(void **state)
{
    struct fixture *f = *state;
    struct lessor *lessor = open_lessor(f);

    grant(lessor, 1, 100);
    lessor_checkpoint(lessor, 1, 40, true, NOW);
    lessor_checkpoint(lessor, 2, 40, true, NOW);
    assert_false(lessor_has(lessor, 2));
    lessor_promote(lessor, NOW, 2 * S);
    assert_int_equal(remaining_s(lessor, 1, NOW), 42);
    lessor = reopen_lessor(f, lessor);
    lessor_promote(lessor, NOW, 0);
    assert_int_equal(remaining_s(lessor, 1, NOW), 40);
    /* A renewal gives all of it back. */
    assert_int_equal(renew(lessor, 1, NOW).ttl_s, 100);
    assert_int_equal(remaining_s(lessor, 1, NOW), 100);
    lessor_checkpoint(lessor, 1, 0, true, NOW);
    lessor = reopen_lessor(f, lessor);
    lessor_promote(lessor, NOW, 0);
    assert_int_equal(remaining_s(lessor, 1, NOW), 100);
    lessor_close(lessor);
}

static void test_reopen(void **state)
{
    struct fixture *f = *state;
    struct lessor *lessor = open_lessor(f);
    struct lease_info info;

    grant(lessor, 1, 100);
    grant(lessor, INT64_MIN, 200);
    grant(lessor, 3, 300);
    assert_int_equal(lessor_revoke(lessor, 3), 0);
    lessor = reopen_lessor(f, lessor);
    assert_false(lessor_is_primary(lessor));
    assert_int_equal(lessor_info(lessor, INT64_MIN, NOW, &info), 0);
    assert_int_equal(info.granted_s, 200);
    assert_int_equal(lessor_info(lessor, 1, NOW, &info), 0);
    assert_int_equal(info.granted_s, 100);
    assert_false(lessor_has(lessor, 3));
    assert_int_equal(lessor_info(lessor, 3, NOW, &info), ERR_LEASE_NOT_FOUND);
    lessor_close(lessor);
}

static void test_list_by_remaining_time(void **state)
{
    struct lessor *lessor = open_lessor(*state);
    struct arena arena = {0};
    struct lease_end *leases;
    size_t n;

    lessor_list(lessor, &arena, &leases, &n);
    assert_int_equal(n, 0);
    lessor_promote(lessor, NOW, 0);
    grant(lessor, 1, 30);
    grant(lessor, 2, 10);
    grant(lessor, 3, 20);
    lessor_list(lessor, &arena, &leases, &n);
    lease_sort(leases, n);
    assert_int_equal(n, 3);
    assert_int_equal(leases[0].id, 2);
    assert_int_equal(leases[1].id, 3);
    assert_int_equal(leases[2].id, 1);
    arena_close(&arena);
    lessor_close(lessor);
}

static void put_record(struct fixture *f, const char *key, size_t key_len,
                       const char *value, size_t value_len)
{
    store_put(f->store, STORE_LEASE, bytes_of(key, key_len),
              bytes_of(value, value_len));
    mark(f);
    reopen_store(f);
}

static void test_damaged_records(void **state)
{
    struct fixture *f = *state;
    struct lessor *lessor;
    struct errmsg msg;

    put_record(f, "short", 5, "\x08\x01", 2);
    assert_int_equal(lessor_open(f->store, MIN_TTL, &lessor, &msg),
                     ERR_CORRUPT);
    assert_non_null(strstr(msg.text, "lease"));
    store_delete(f->store, STORE_LEASE, bytes_of("short", 5));
    put_record(f, "\0\0\0\0\0\0\0\x01", 8, "\x08", 1);
    assert_int_equal(lessor_open(f->store, MIN_TTL, &lessor, &msg),
                     ERR_CORRUPT);
}

/* A TTL that was never granted must not run time over. */
static void test_absurd_ttl_in_a_record(void **state)
{
    struct fixture *f = *state;
    struct lessor *lessor;

    put_record(f, "\0\0\0\0\0\0\0\x01", 8,
               "\x08\x01\x10\xff\xff\xff\xff\xff\xff\xff\xff\x7f", 12);
    lessor = open_lessor(f);
    lessor_promote(lessor, NOW, 0);
    assert_true(remaining_s(lessor, 1, NOW) >= LEASE_TTL_MAX);
    lessor_close(lessor);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

static void count_down(struct lessor *lessor, uint64_t ms,
                       struct countdown_entry entry)
{
    lessor_apply_countdown(lessor, (struct lease_countdown){1, ms, 0}, &entry,
                           NOW);
}

/* Returns the time that lease 1 gets from the leader of term 5. */
static int64_t resumed_s(struct lessor *lessor)
{
    lessor_demote(lessor);
    lessor_promote(lessor, NOW, 0);
    (void)lessor_resume_countdowns(lessor, 5, NOW);
    return remaining_s(lessor, 1, NOW);
}

static void test_only_a_valid_countdown_shortens(void **state)
{
    static const struct {
        uint64_t ms, term, applied;
        int64_t want_s;
    } cases[] = {
        {7000, 4, 10, 7},        {0, 4, 10, 60}, /* cleared */
        {7000, 3, 10, 60},                       /* another leader in between */
        {7000, 4, 9, 60}, /* of an earlier lease with this id */
        {UINT64_MAX, 4, 10, 60},
    };
    struct lessor *lessor = open_lessor(*state);

    grant(lessor, 1, 60);
    lessor_set_grant_index(lessor, 1, 10);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        count_down(
            lessor, cases[i].ms,
            (struct countdown_entry){cases[i].term, cases[i].applied, 0});
        assert_int_equal(resumed_s(lessor), cases[i].want_s);
        lessor_promote(lessor, NOW, 0);
        count_down(
            lessor, cases[i].ms,
            (struct countdown_entry){5, cases[i].applied, cases[i].term});
        assert_int_equal(remaining_s(lessor, 1, NOW), cases[i].want_s);
    }
    lessor_extend(lessor, 1, NOW);
    count_down(lessor, 7000, (struct countdown_entry){5, 10, 4});
    assert_int_equal(remaining_s(lessor, 1, NOW), 60);
    /* A stored lease may have been granted by the store's last entry. */
    lessor = reopen_lessor(*state, lessor);
    count_down(lessor, 7000, (struct countdown_entry){4, 0, 0});
    assert_int_equal(resumed_s(lessor), 60);
    lessor_close(lessor);
}

static void keep_countdown(void *arg, struct lease_countdown countdown)
{
    *(struct lease_countdown *)arg = countdown;
}

/* Measures and applies the countdown of the only lease. Its id is 0 if there is none. */
static struct lease_countdown measure_at(struct lessor *lessor, uint64_t now_ns)
{
    struct countdown_entry entry = {.term = 4, .applied = 10};
    struct lease_countdown countdown = {0};

    lessor_expire_until(lessor, now_ns);
    lessor_measure_countdowns(lessor, &entry, keep_countdown, &countdown);
    lessor_apply_countdown(lessor, countdown, &entry, now_ns);
    return countdown;
}

static void test_only_an_overdue_lease_is_bound(void **state)
{
    struct lessor *lessor = open_lessor(*state);

    grant(lessor, 1, 60);
    lessor_promote(lessor, NOW, 0);
    assert_in_range(measure_at(lessor, NOW + 59 * S).idle_ms, 59000, 59001);
    assert_false(lessor_has_countdown(lessor, 1));
    assert_int_equal(resumed_s(lessor), 60);
    assert_in_range(measure_at(lessor, NOW + S).remaining_ms, 59000, 59001);

    /* Only an entry that was proposed later clears it. */
    count_down(lessor, 0, (struct countdown_entry){4, 10, 0});
    assert_true(lessor_has_countdown(lessor, 1));
    count_down(lessor, 0, (struct countdown_entry){4, 11, 0});
    assert_false(lessor_has_countdown(lessor, 1));
    lessor_close(lessor);
}

static void test_a_renewal_withdraws_the_hint_once(void **state)
{
    struct lessor *lessor = open_lessor(*state);

    grant(lessor, 1, 60);
    lessor_promote(lessor, NOW, 0);
    assert_true(measure_at(lessor, NOW + S).idle_ms > 0);
    lessor_extend(lessor, 1, NOW + S);
    assert_int_equal(measure_at(lessor, NOW + 2 * S).id, 1);
    assert_int_equal(measure_at(lessor, NOW + 3 * S).id, 0);
    lessor_close(lessor);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_grant),
        TEST(test_many_leases),
        TEST(test_attach),
        TEST(test_many_keys),
        TEST(test_keys_are_taken_in_byte_order),
        TEST(test_permitted_keys_are_looked_at_once),
        TEST(test_lives_for_ever_until_promoted),
        TEST(test_expired_are_named_again),
        TEST(test_expired_up_to_max),
        TEST(test_renew),
        TEST(test_only_the_horizon_expires),
        TEST(test_renewed_too_late_is_reported_first),
        TEST(test_renew_of_expired_waits_for_the_revoke),
        TEST(test_demotion_answers_who_waits),
        TEST(test_promotion_delays_none_of_many),
        TEST(test_renewal_shortens_nothing),
        TEST(test_checkpoint),
        TEST(test_checkpoint_under_way),
        TEST(test_only_a_valid_countdown_shortens),
        TEST(test_only_an_overdue_lease_is_bound),
        TEST(test_a_renewal_withdraws_the_hint_once),
        TEST(test_reopen),
        TEST(test_list_by_remaining_time),
        TEST(test_damaged_records),
        TEST(test_absurd_ttl_in_a_record),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

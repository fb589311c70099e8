/* The way to the store: who is let in, to what, and for how long. */
#include "test_mvcc.h"

#include "api/services/access.h"
#include "api/services/lock/internal.h"
#include "net/connection/internal.h"
#include "net/grpc/internal.h"
#include "node/engine/internal.h"
#include "node/internal.h"

static const struct bytes none = {(const uint8_t *)"", 0};

/* A shard with a caller, who is root, may read [k/, k0), or is nobody. */
struct world {
    struct kv *kv;
    struct auth *auth;
    struct node node;
    struct engine engine;
    struct services services;
    struct service_local local;
    struct rpc_server server;
    struct shard thread;
    struct rpc_shard shard;
    struct call call;
    struct buf token;
};

static const struct rpc_method method = {.name = "Read", .kind = RPC_UNARY};

static void open_world(struct world *w, struct kv *kv)
{
    struct auth_tokens *tokens;
    struct errmsg msg;

    memset(w, 0, sizeof(*w));
    w->kv = kv;
    assert_int_equal(auth_tokens_open("simple", 0, &tokens, &msg), 0);
    assert_int_equal(auth_open(kv->store, tokens, 4, &w->auth, &msg), 0);
    w->node.engine = &w->engine;
    w->node.domain.mvcc = kv->mvcc;
    w->services.node = &w->node;
    w->services.mvcc = kv->mvcc;
    w->services.auth = w->auth;
    w->services.auth_on = auth_switch(w->auth);
    w->local.services = &w->services;
    w->local.source = access_source_open(&w->services);
    w->local.guards = access_guards_open(&w->services);
    w->shard.shard = &w->thread;
    w->server.config.ctx = &w->services;
    w->shard.server = &w->server;
    w->shard.local = &w->local;
    w->call.pub.shard = &w->shard;
    w->call.pub.method = &method;
    mvcc_txn_begin(kv->mvcc);
    mvcc_txn_put(kv->mvcc, text("k/1"), text("v"), 0);
    mvcc_txn_end(kv->mvcc);
    kv_mark(kv);
}

static void close_world(struct world *w)
{
    access_guards_close(w->local.guards);
    heap_close(&w->thread.timers);
    arena_close(&w->call.pub.arena);
    access_source_close(w->local.source);
    auth_close(w->auth);
    buf_close(&w->token);
}

static void add_user(struct world *w, const char *name, const char *role)
{
    static const struct auth_password hashed = {
        {NULL, 0}, {(const uint8_t *)"aGFzaA==", 8}};

    assert_int_equal(auth_user_add(w->auth, text(name), false, hashed), 0);
    assert_int_equal(auth_user_grant(w->auth, text(name), text(role)), 0);
}

static void switch_on(struct world *w)
{
    add_user(w, "root", "root");
    assert_int_equal(auth_role_add(w->auth, text("r")), 0);
    assert_int_equal(
        auth_role_grant(w->auth, text("r"),
                        (struct auth_permission){0, text("k/"), text("k0")}),
        0);
    add_user(w, "u", "r");
    assert_int_equal(auth_enable(w->auth), 0);
}

/* The calls to come are this user's. */
static void call_as(struct world *w, const char *name)
{
    w->token.len = 0;
    assert_int_equal(
        auth_assign(w->auth,
                    &(struct auth_login){text(name), text("prefix"), 1},
                    clock_mono_ns(), &w->token),
        0);
    w->call.pub.token = bytes_of(w->token.data, w->token.len);
}

static int ask(struct world *w, const char *key, const char *end)
{
    struct access access;
    int err = access_range(&w->call.pub, text(key), text(end), &access);

    if (err == 0)
        assert_non_null(access_reader(&access));
    else
        assert_null(access.source);
    return err;
}

static void everybody_is_let_in_while_it_is_off(void **state)
{
    struct world w;
    struct access access;

    open_world(&w, *state);
    assert_int_equal(ask(&w, "x", ""), 0);
    assert_int_equal(access_range(&w.call.pub, text("x"), none, &access), 0);
    switch_on(&w);
    /* Nothing was asked, so nothing is over. */
    assert_false(access_is_stale(&access));
    close_world(&w);
}

static void only_who_may_is_let_in(void **state)
{
    struct world w;

    open_world(&w, *state);
    switch_on(&w);
    assert_int_equal(ask(&w, "k/1", ""), ERR_USER_EMPTY);
    w.call.pub.token = text("made.up");
    assert_int_equal(ask(&w, "k/1", ""), ERR_AUTH_TOKEN);
    call_as(&w, "u");
    assert_int_equal(ask(&w, "k/1", ""), 0);
    assert_int_equal(ask(&w, "k/", "k0"), 0);
    assert_int_equal(ask(&w, "k/", "k1"), ERR_PERMISSION_DENIED);
    assert_int_equal(ask(&w, "j", ""), ERR_PERMISSION_DENIED);
    call_as(&w, "root");
    assert_int_equal(ask(&w, "j", ""), 0);
    close_world(&w);
}

static void it_is_over_with_the_next_change(void **state)
{
    struct world w;
    struct access access;

    open_world(&w, *state);
    switch_on(&w);
    call_as(&w, "u");
    assert_int_equal(access_range(&w.call.pub, text("k/"), text("k0"), &access),
                     0);
    assert_false(access_is_stale(&access));
    assert_int_equal(
        auth_role_revoke(w.auth, text("r"), text("k/"), text("k0")), 0);
    assert_true(access_is_stale(&access));
    assert_int_equal(ask(&w, "k/1", ""), ERR_PERMISSION_DENIED);
    close_world(&w);
}

/* As a lease has them. */
static void each_key_is_asked_about(void **state)
{
    const struct bytes keys[] = {text("k/1"), text("k/2"), text("j")};
    struct world w;
    struct auth_who u;

    open_world(&w, *state);
    switch_on(&w);
    u = auth_who_named(w.auth, text("u"));
    assert_int_equal(access_keys(&w.call.pub, &u, keys, 0), 0);
    assert_int_equal(access_keys(&w.call.pub, &u, keys, 2), 0);
    assert_int_equal(access_keys(&w.call.pub, &u, keys, 3),
                     ERR_PERMISSION_DENIED);
    add_user(&w, "v", "r");
    assert_int_equal(access_keys(&w.call.pub, &u, keys, 1),
                     ERR_AUTH_OLD_REVISION);
    u = auth_who_named(w.auth, text("root"));
    assert_int_equal(access_keys(&w.call.pub, &u, keys, 3), 0);
    close_world(&w);
}

static bool is_above(struct world *w, int64_t rev, int64_t keys)
{
    struct mvcc_range range = {
        .key = text("k/"), .end = text("k0"), .rev = rev};

    return access_count(&w->call.pub, &range, keys + 1) > keys;
}

static void weighing_asks_nobody(void **state)
{
    struct world w;

    open_world(&w, *state);
    switch_on(&w);
    assert_true(is_above(&w, 0, 0));
    assert_false(is_above(&w, 0, 1));
    assert_false(is_above(&w, 99, 0));
    close_world(&w);
}

/* ---- one queue for several: each waiter is asked ---- */

static unsigned told;

static void on_news(struct waiter *waiter, const struct queue_update *news)
{
    (void)waiter;
    assert_non_null(news);
    assert_memory_equal(news->key.data, "k/1", news->key.len);
    told++;
}

static void on_failed(struct waiter *waiter, int err)
{
    (void)waiter;
    fail_msg("failed: %s", err_text(err));
}

static int join(struct world *w, struct waiter *waiter)
{
    *waiter = (struct waiter){
        .call = &w->call.pub, .update = on_news, .failed = on_failed};
    return wait_queue_join(waiter, text("k/"), text("k0"));
}

static void a_waiter_comes_in_by_its_own_right(void **state)
{
    struct world w;
    struct waiter first;
    struct waiter second;

    told = 0;
    open_world(&w, *state);
    w.node.domain.feed = feed_new();
    switch_on(&w);
    assert_int_equal(join(&w, &first), ERR_USER_EMPTY);
    assert_null(first.queue);
    assert_null(w.local.queues);
    call_as(&w, "u");
    assert_int_equal(join(&w, &first), 0);
    assert_int_equal(told, 1);
    /* The queue is there, and known: that is nobody's right to it. */
    w.call.pub.token = text("made.up");
    assert_int_equal(join(&w, &second), ERR_AUTH_TOKEN);
    assert_null(second.queue);
    assert_int_equal(told, 1);
    wait_queue_leave(&first);
    wait_queues_close(w.local.queues);
    feed_stop(w.node.domain.feed);
    changes_close_all(&w.services);
    feed_free(w.node.domain.feed);
    close_world(&w);
}

/* Replaces the users and roles by those of the store, as a snapshot from the leader does. */
static void install_snapshot(struct world *w)
{
    struct errmsg msg;
    struct auth *loaded;

    kv_mark(w->kv);
    kv_flush(w->kv);
    assert_int_equal(auth_open(w->kv->store, NULL, 4, &loaded, &msg), 0);
    auth_swap(w->auth, loaded);
    auth_close(loaded);
}

static void a_snapshot_ends_only_the_logins_that_it_revokes(void **state)
{
    static const struct auth_password other = {
        .hashed = {(const uint8_t *)"b3RoZXI=", 8}};
    struct auth_holder holder = {text("u"), true, 0};
    struct errmsg msg;
    struct auth *leader;
    struct auth_tokens *tokens;
    struct world w;

    open_world(&w, *state);
    switch_on(&w);
    holder.since = atomic_load(auth_withdrawals(w.auth));
    assert_int_equal(auth_loss_since(w.auth, &holder, holder.since),
                     AUTH_LOST_NOTHING);
    install_snapshot(&w);
    assert_int_equal(auth_loss_since(w.auth, &holder, holder.since),
                     AUTH_LOST_SOME);

    assert_int_equal(auth_tokens_open("", 0, &tokens, &msg), 0);
    assert_int_equal(auth_open(w.kv->store, tokens, 4, &leader, &msg), 0);
    assert_int_equal(auth_user_set_password(leader, text("u"), other), 0);
    install_snapshot(&w);
    assert_int_equal(auth_loss_since(w.auth, &holder, holder.since),
                     AUTH_LOST_SOME);
    assert_int_equal(auth_role_add(leader, text("revoked-client:u:1")), 0);
    auth_close(leader);
    install_snapshot(&w);
    assert_int_equal(auth_loss_since(w.auth, &holder, holder.since),
                     AUTH_LOST_LOGIN);
    close_world(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KV_TEST(everybody_is_let_in_while_it_is_off),
        KV_TEST(only_who_may_is_let_in),
        KV_TEST(it_is_over_with_the_next_change),
        KV_TEST(each_key_is_asked_about),
        KV_TEST(weighing_asks_nobody),
        KV_TEST(a_waiter_comes_in_by_its_own_right),
        KV_TEST(a_snapshot_ends_only_the_logins_that_it_revokes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

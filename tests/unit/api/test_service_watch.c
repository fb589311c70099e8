/* The Watch service of a member: watchers of now and of the past, what they don't
 * want to hear, and progress. */
#include "test_service_member.h"

#include "net/grpc/local.h"
#include "services/service_limits.h"

static const ProtobufCMessageDescriptor *const response =
    &etcdserverpb__watch_response__descriptor;

static void open_watches(struct member *m, struct client_call *c)
{
    begin(&m->client, c, "etcdserverpb.Watch/Watch");
    stream_start(c);
}

/* The stream ends when its client goes. */
static void close_watches(struct client_call *c)
{
    grpc_call_cancel(c->call, NULL);
    stream_status(c, GRPC_CANCELLED, NULL);
    end(c);
}

static const Etcdserverpb__WatchResponse *create(
    struct member *m, struct client_call *c,
    Etcdserverpb__WatchCreateRequest *create)
{
    Etcdserverpb__WatchRequest req = ETCDSERVERPB__WATCH_REQUEST__INIT;

    req.request_union_case =
        ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    req.create_request = create;
    send_message(c, &req.base);
    return receive(m, c, response);
}

static Etcdserverpb__WatchCreateRequest watch_of(const char *key,
                                                 const char *end, int64_t rev)
{
    Etcdserverpb__WatchCreateRequest req =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    req.key = bin(key);
    req.range_end = bin(end);
    req.start_revision = rev;
    return req;
}

static void delete_key(struct member *m, const char *key)
{
    Etcdserverpb__DeleteRangeRequest del =
        ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;

    del.key = bin(key);
    (void)ask(m, "etcdserverpb.KV/DeleteRange", &del.base,
              &etcdserverpb__delete_range_response__descriptor);
}

static void assert_event(const Etcdserverpb__WatchResponse *got, int64_t id,
                         const char *key, int64_t rev)
{
    assert_non_null(got);
    assert_int_equal(got->watch_id, id);
    assert_true(got->n_events >= 1);
    assert_bin(got->events[0]->kv->key, key);
    assert_int_equal(got->events[0]->kv->mod_revision, rev);
}

static void changes_come_as_they_happen(void **state)
{
    struct member *m = *state;
    Etcdserverpb__WatchCreateRequest one = watch_of("w/1", "", 0);
    Etcdserverpb__WatchCreateRequest all = watch_of("w/", "w0", 0);
    const Etcdserverpb__WatchResponse *got;
    struct client_call c;
    int64_t rev;

    open_watches(m, &c);
    got = create(m, &c, &one);
    assert_true(got->created);
    assert_int_equal(got->watch_id, 0);
    all.prev_kv = true;
    assert_int_equal(create(m, &c, &all)->watch_id, 1);
    rev = put_key(m, "w/1", "1", 0);
    /* In no order. */
    for (int i = 0; i < 2; i++) {
        got = receive(m, &c, response);
        assert_event(got, got->watch_id, "w/1", rev);
    }
    rev = put_key(m, "w/2", "1", 0);
    assert_event(receive(m, &c, response), 1, "w/2", rev);
    rev = put_key(m, "w/2", "2", 0);
    got = receive(m, &c, response);
    assert_event(got, 1, "w/2", rev);
    assert_bin(got->events[0]->prev_kv->value, "1");
    close_watches(&c);
}

static void the_past_is_told_first(void **state)
{
    struct member *m = *state;
    struct client_call c;
    int64_t first = put_key(m, "p", "0", 0);
    Etcdserverpb__WatchCreateRequest req = watch_of("p", "", first);
    size_t n = 0;

    for (int i = 1; i < 20; i++)
        (void)put_key(m, "p", "i", 0);
    open_watches(m, &c);
    assert_true(create(m, &c, &req)->created);
    while (n < 20) {
        const Etcdserverpb__WatchResponse *got = receive(m, &c, response);

        assert_event(got, 0, "p", first + (int64_t)n);
        n += got->n_events;
    }
    assert_int_equal(n, 20);
    close_watches(&c);
}

static void filters_keep_things_away(void **state)
{
    static Etcdserverpb__WatchCreateRequest__FilterType noput[] = {
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT};
    struct member *m = *state;
    Etcdserverpb__WatchCreateRequest req = watch_of("f", "", 0);
    const Etcdserverpb__WatchResponse *got;
    struct client_call c;

    open_watches(m, &c);
    req.filters = noput;
    req.n_filters = 1;
    assert_true(create(m, &c, &req)->created);
    (void)put_key(m, "f", "1", 0);
    delete_key(m, "f");
    got = receive(m, &c, response);
    assert_int_equal(got->n_events, 1);
    assert_int_equal(got->events[0]->type, MVCCPB__EVENT__EVENT_TYPE__DELETE);
    close_watches(&c);
}

static void what_cant_be_watched_is_canceled(void **state)
{
    struct member *m = *state;
    Etcdserverpb__WatchCreateRequest empty = watch_of("b", "a", 0);
    Etcdserverpb__WatchCreateRequest named = watch_of("b", "", 0);
    const Etcdserverpb__WatchResponse *got;
    struct client_call c;

    open_watches(m, &c);
    got = create(m, &c, &empty);
    assert_true(got->canceled);
    assert_string_equal(got->cancel_reason, "mvcc: watcher range is empty");
    named.watch_id = 7;
    assert_int_equal(create(m, &c, &named)->watch_id, 7);
    got = create(m, &c, &named);
    assert_true(got->canceled);
    assert_int_equal(got->watch_id, -1);
    close_watches(&c);
}

/* Also when a scan meets a compaction. */
static void the_past_may_be_gone(void **state)
{
    struct member *m = *state;
    Etcdserverpb__CompactionRequest compact =
        ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest req = watch_of("p", "", 2);
    const Etcdserverpb__WatchResponse *got;
    struct client_call c;

    compact.revision = put_key(m, "p", "1", 0);
    (void)ask(m, "etcdserverpb.KV/Compact", &compact.base,
              &etcdserverpb__compaction_response__descriptor);
    open_watches(m, &c);
    assert_true(create(m, &c, &req)->created);
    got = receive(m, &c, response);
    assert_true(got->canceled);
    assert_int_equal(got->compact_revision, compact.revision);
    close_watches(&c);
}

static void a_canceled_watcher_is_silent(void **state)
{
    struct member *m = *state;
    Etcdserverpb__WatchCreateRequest one = watch_of("s", "", 0);
    Etcdserverpb__WatchCancelRequest gone =
        ETCDSERVERPB__WATCH_CANCEL_REQUEST__INIT;
    Etcdserverpb__WatchRequest req = ETCDSERVERPB__WATCH_REQUEST__INIT;
    struct client_call c;
    int64_t rev;

    open_watches(m, &c);
    assert_int_equal(create(m, &c, &one)->watch_id, 0);
    assert_int_equal(create(m, &c, &one)->watch_id, 1);
    req.request_union_case =
        ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST;
    req.cancel_request = &gone;
    send_message(&c, &req.base);
    assert_true(
        ((Etcdserverpb__WatchResponse *)receive(m, &c, response))->canceled);
    rev = put_key(m, "s", "1", 0);
    assert_event(receive(m, &c, response), 1, "s", rev);
    close_watches(&c);
}

static void progress_is_told(void **state)
{
    struct member *m = *state;
    Etcdserverpb__WatchCreateRequest quiet = watch_of("q", "", 0);
    Etcdserverpb__WatchProgressRequest ask_now =
        ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest req = ETCDSERVERPB__WATCH_REQUEST__INIT;
    const Etcdserverpb__WatchResponse *got;
    struct client_call c;
    int64_t rev = put_key(m, "other", "1", 0);

    open_watches(m, &c);
    assert_true(create(m, &c, &quiet)->created);
    req.request_union_case =
        ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    req.progress_request = &ask_now;
    send_message(&c, &req.base);
    got = receive(m, &c, response);
    assert_int_equal(got->watch_id, -1);
    assert_int_equal(got->header->revision, rev);
    /* By itself, every 50 ms. */
    quiet.progress_notify = true;
    assert_int_equal(create(m, &c, &quiet)->watch_id, 1);
    got = receive(m, &c, response);
    assert_int_equal(got->watch_id, 1);
    assert_int_equal(got->n_events, 0);
    close_watches(&c);
}

/* A client that doesn't read: its watcher falls behind, and then gets all of it
 * from the store. */
static void a_slow_client_misses_nothing(void **state)
{
    struct member *m = *state;
    Etcdserverpb__WatchCreateRequest req = watch_of("slow", "", 0);
    char *value = mem_zalloc(256 * 1024 + 1);
    struct client_call c;
    int64_t first = 0;
    size_t n = 0;

    memset(value, 'v', 256 * 1024);
    open_watches(m, &c);
    req.fragment = true;
    assert_true(create(m, &c, &req)->created);
    for (int i = 0; i < 30; i++) {
        int64_t rev = put_key(m, "slow", value, 0);

        first = first == 0 ? rev : first;
    }
    while (n < 30) {
        const Etcdserverpb__WatchResponse *got = receive(m, &c, response);

        assert_event(got, 0, "slow", first + (int64_t)n);
        n += got->n_events;
    }
    assert_int_equal(n, 30);
    close_watches(&c);
    free(value);
}

/* One that reads the past finds its events among thousands of others, whom they
 * concern as well. */
static void the_past_is_told_in_a_crowd(void **state)
{
    struct member *m = *state;
    Etcdserverpb__WatchCreateRequest req = watch_of("crowd", "", 0);
    int64_t first = put_key(m, "crowd", "0", 0);
    int64_t crowd = 5000;
    struct client_call c;

    for (int i = 1; i < 5; i++)
        (void)put_key(m, i == 3 ? "alone" : "crowd", "i", 0);
    open_watches(m, &c);
    for (int64_t i = 0; i < crowd; i++)
        assert_int_equal(create(m, &c, &req)->watch_id, i);
    req.start_revision = first;
    assert_int_equal(create(m, &c, &req)->watch_id, crowd);
    const Etcdserverpb__WatchResponse *got = receive(m, &c, response);
    assert_event(got, crowd, "crowd", first);
    assert_int_equal(got->n_events, 4);
    close_watches(&c);
}

#define CROWDS 3
#define CROWD 4000

/* More than are served in a turn. */
static void each_of_a_crowd_gets_each_event_once(void **state)
{
    static int64_t last[CROWDS][CROWD];
    struct member *m = *state;
    Etcdserverpb__WatchCreateRequest req = watch_of("all", "", 0);
    struct client_call c[CROWDS];
    int64_t first;

    for (int s = 0; s < CROWDS; s++) {
        open_watches(m, &c[s]);
        for (int64_t i = 0; i < CROWD; i++)
            assert_int_equal(create(m, &c[s], &req)->watch_id, i);
    }
    first = put_key(m, "all", "1", 0);
    assert_int_equal(put_key(m, "all", "2", 0), first + 1);
    for (int s = 0; s < CROWDS; s++) {
        for (int events = 0; events < 2 * CROWD;) {
            const Etcdserverpb__WatchResponse *got =
                receive(m, &c[s], response);
            int64_t *seen = &last[s][got->watch_id];

            for (size_t i = 0; i < got->n_events; i++, events++) {
                int64_t rev = got->events[i]->kv->mod_revision;

                assert_int_equal(rev, *seen == 0 ? first : *seen + 1);
                *seen = rev;
            }
        }
        close_watches(&c[s]);
    }
}

/* ---- a client inside the server ---- */

struct inside_client {
    struct member *member;
    struct loop_task task;
    struct rpc_local *local;
    size_t waiting; /* answers, when all had been asked */
    size_t heard;
    size_t far_events; /* that arrived before the near watcher's event */
    int64_t rev;
};

static void open_inside(struct inside_client *c,
                        const struct rpc_local_handler *handler)
{
    static const struct rpc_metadata nobody = {0};
    const struct fixture *server = &c->member->client;

    c->local = rpc_local_open(server->server, shards_at(server->shards, 0),
                              "/etcdserverpb.Watch/Watch", &nobody, handler, c);
}

static void leave_at_last(struct loop_task *task)
{
    struct inside_client *c = container_of(task, struct inside_client, task);

    rpc_local_cancel(c->local);
    uv_sem_post(&c->member->sem);
}

static void run_inside(struct inside_client *c,
                       void (*run)(struct loop_task *task))
{
    c->task.run = run;
    shard_post(shards_at(c->member->client.shards, 0), &c->task);
    uv_sem_wait(&c->member->sem);
}

/* One that asks and doesn't read. */

#define ASKED 20000

static void hear_answer(void *user, struct bytes message)
{
    struct inside_client *c = user;

    (void)message;
    if (++c->heard == ASKED)
        uv_sem_post(&c->member->sem);
}

static void ask_without_reading(struct loop_task *task)
{
    static const struct rpc_local_handler handler = {.on_message = hear_answer};
    struct inside_client *c = container_of(task, struct inside_client, task);

    open_inside(c, &handler);
    rpc_local_pause(c->local);
    /* To create a watcher of an empty range. */
    for (unsigned i = 0; i < ASKED; i++)
        (void)rpc_local_send(c->local,
                             bytes_of("\x0a\x06\x0a\x01z\x12\x01y", 8));
    c->waiting = c->local->messages_n;
    uv_sem_post(&c->member->sem);
}

static void read_at_last(struct loop_task *task)
{
    rpc_local_resume(container_of(task, struct inside_client, task)->local);
}

static void a_client_that_only_asks_is_held_back(void **state)
{
    struct inside_client c = {.member = *state};

    run_inside(&c, ask_without_reading);
    assert_in_range(c.waiting, 1000, 5000);
    run_inside(&c, read_at_last);
    run_inside(&c, leave_at_last);
}

/* One that watches from long ago, and from just now. */

#define HISTORY 12000 /* more than near_revs, by two scans */
#define NEAR_ID 1

static void write_history(struct loop_task *task)
{
    struct member *m = container_of(task, struct member, task);
    struct mvcc *mvcc = node_mvcc(m->node);

    for (int i = 0; i < HISTORY; i++) {
        mvcc_txn_begin(mvcc);
        mvcc_txn_put(mvcc, bytes_of("h", 1), bytes_of("v", 1), 0);
        (void)mvcc_txn_end(mvcc);
    }
    uv_sem_post(&m->sem);
}

static void hear_event(void *user, struct bytes message)
{
    struct inside_client *c = user;
    const Etcdserverpb__WatchResponse *got =
        (void *)codec_unpack(response, &c->member->arena, message);

    if (got->n_events == 0)
        return;
    if (got->watch_id == NEAR_ID)
        c->far_events = c->heard;
    c->heard += got->n_events;
    if (c->heard == HISTORY + 1)
        uv_sem_post(&c->member->sem);
}

static void watch_inside(struct inside_client *c, const char *key, int64_t rev)
{
    Etcdserverpb__WatchRequest req = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest watch = watch_of(key, "", rev);
    struct buf out = {0};

    req.request_union_case =
        ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    req.create_request = &watch;
    codec_pack(&out, &req.base);
    (void)rpc_local_send(c->local, bytes_of(out.data, out.len));
    buf_close(&out);
}

/* Both before the store is read for one of them. */
static void watch_far_and_near(struct loop_task *task)
{
    static const struct rpc_local_handler handler = {.on_message = hear_event};
    struct inside_client *c = container_of(task, struct inside_client, task);

    open_inside(c, &handler);
    watch_inside(c, "h", c->rev - HISTORY);
    watch_inside(c, "near", c->rev);
}

/* The two kinds of scans alternate, and earlier tests decide which is next. So
 * one scan for the far watcher may come first. */
static void who_is_near_neednt_wait_for_who_is_far(void **state)
{
    struct member *m = *state;
    struct inside_client c = {.member = m};

    on_member_loop(m, write_history);
    c.rev = put_key(m, "near", "1", 0);
    run_inside(&c, watch_far_and_near);
    run_inside(&c, leave_at_last);
    assert_in_range(c.far_events, 0, service_limits()->catch_up_revs);
}

/* One that leaves with very many watchers. */

static double all_watchers(void)
{
    return metric_value(
        metric_gauge("etcd_debugging_mvcc_watcher_total", "", NULL, 0));
}

static void await_no_watchers(void)
{
    for (int i = 0; i < 60000 && all_watchers() > 0; i++)
        usleep(1000);
    assert_true(all_watchers() == 0);
}

static void watch_very_often(struct loop_task *task)
{
    static const struct rpc_local_handler handler = {.on_message = hear_answer};
    struct inside_client *c = container_of(task, struct inside_client, task);

    open_inside(c, &handler);
    for (unsigned i = 0; i < ASKED; i++)
        watch_inside(c, "gone", 0);
}

static void leave_and_count(struct loop_task *task)
{
    struct inside_client *c = container_of(task, struct inside_client, task);

    rpc_local_cancel(c->local);
    c->waiting = (size_t)all_watchers();
    uv_sem_post(&c->member->sem);
}

static void a_crowd_goes_in_several_turns(void **state)
{
    struct inside_client c = {.member = *state};

    await_no_watchers();
    run_inside(&c, watch_very_often);
    run_inside(&c, leave_and_count);
    (void)put_key(c.member, "gone", "1", 0);
    assert_in_range(c.waiting, ASKED / 2, ASKED - 1);
    await_no_watchers();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_come_as_they_happen),
        cmocka_unit_test(the_past_is_told_first),
        cmocka_unit_test(filters_keep_things_away),
        cmocka_unit_test(what_cant_be_watched_is_canceled),
        cmocka_unit_test(the_past_may_be_gone),
        cmocka_unit_test(a_canceled_watcher_is_silent),
        cmocka_unit_test(progress_is_told),
        cmocka_unit_test(a_slow_client_misses_nothing),
        cmocka_unit_test(the_past_is_told_in_a_crowd),
        cmocka_unit_test(each_of_a_crowd_gets_each_event_once),
        cmocka_unit_test(a_client_that_only_asks_is_held_back),
        cmocka_unit_test(who_is_near_neednt_wait_for_who_is_far),
        cmocka_unit_test(a_crowd_goes_in_several_turns),
    };

    return cmocka_run_group_tests(tests, open_member, shut_member);
}

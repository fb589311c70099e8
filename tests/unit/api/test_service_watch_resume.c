/* Tests that watchers which resume get exactly their events, and counts the work that
 * this takes. */
#include "test_service_member.h"

#include "api/services/watch/selective.h"
#include "net/grpc/local.h"

#define WATCHERS 8192
#define KEY_MAX 2048

/* ---- counting the work ---- */

static atomic_size_t records_read;
static atomic_size_t keys_searched;
static _Atomic int64_t longest_search;

/* The linker redirects the calls of mvcc_changes and mvcc_search_changes here. */
int real_changes(struct mvcc_reader *reader, const struct mvcc_past *past,
                 mvcc_change_cb visit, void *arg,
                 int64_t *next) __asm__("__real_mvcc_changes");
int counted_changes(struct mvcc_reader *reader, const struct mvcc_past *past,
                    mvcc_change_cb visit, void *arg,
                    int64_t *next) __asm__("__wrap_mvcc_changes");
bool real_search(struct mvcc_reader *reader, struct mvcc_search *search,
                 int64_t *budget, mvcc_found_cb found,
                 void *arg) __asm__("__real_mvcc_search_changes");
bool counted_search(struct mvcc_reader *reader, struct mvcc_search *search,
                    int64_t *budget, mvcc_found_cb found,
                    void *arg) __asm__("__wrap_mvcc_search_changes");

struct counted_visit {
    mvcc_change_cb visit;
    void *arg;
};

static int count_record(void *arg, const struct mvcc_change *change)
{
    const struct counted_visit *counted = arg;

    records_read++;
    return counted->visit(counted->arg, change);
}

int counted_changes(struct mvcc_reader *reader, const struct mvcc_past *past,
                    mvcc_change_cb visit, void *arg, int64_t *next)
{
    struct counted_visit counted = {visit, arg};

    return real_changes(reader, past, count_record, &counted, next);
}

bool counted_search(struct mvcc_reader *reader, struct mvcc_search *search,
                    int64_t *budget, mvcc_found_cb found, void *arg)
{
    int64_t before = *budget;
    bool is_complete = real_search(reader, search, budget, found, arg);

    keys_searched += (size_t)(before - *budget);
    if (before - *budget > longest_search)
        longest_search = before - *budget;
    return is_complete;
}

/* ---- the history ---- */

/* Every change that the tests have made, in order. */
static struct change {
    char key[16];
    int64_t rev;
} history[200000];
static size_t history_len;
static size_t written; /* changes that the member has */

/* Notes a put for write_history, which toggles the key if it begins with "t". */
static void note_change(bool is_new_revision, const char *folder, int number)
{
    struct change *change = &history[history_len++];

    (void)snprintf(change->key, sizeof(change->key), "%s/%05d/", folder,
                   number);
    change->rev = is_new_revision;
}

static void write_noted(struct loop_task *task)
{
    struct member *m = container_of(task, struct member, task);
    struct mvcc *mvcc = node_mvcc(m->node);

    while (written < history_len) {
        int64_t rev = mvcc_revision(mvcc) + 1;

        mvcc_txn_begin(mvcc);
        do {
            struct change *change = &history[written++];
            struct bytes key = bytes_of(change->key, strlen(change->key));

            if (change->key[0] != 't' ||
                mvcc_txn_delete(mvcc, key, bytes_of(NULL, 0)) == 0)
                mvcc_txn_put(mvcc, key, bytes_of("v", 1), 0);
            change->rev = rev;
        } while (written < history_len && history[written].rev == 0);
        (void)mvcc_txn_end(mvcc);
    }
    uv_sem_post(&m->sem);
}

/* Applies the noted changes, and returns the index of the first. The put makes the
 * member announce them to the shards. */
static size_t write_history(struct member *m)
{
    size_t first = written;

    on_member_loop(m, write_noted);
    (void)put_key(m, "announce", "", 0);
    return first;
}

/* ---- watchers inside the server ---- */

static struct resumed {
    char prefix[KEY_MAX];
    bool is_key;
    size_t
        next; /* in `history`; its next event is this change or a later one */
} watchers[WATCHERS];

static struct {
    struct loop_task task;
    struct rpc_local *streams[WATCHERS];
    size_t n_streams;
    size_t n;
    size_t per_stream;
    atomic_size_t events;
    atomic_size_t wrong_events;
    size_t list_bytes;
} crowd;

static void set_watcher(size_t i, const char *folder, int number, size_t first)
{
    struct resumed *w = &watchers[i];

    if (number < 0)
        (void)snprintf(w->prefix, sizeof(w->prefix), "%s/", folder);
    else
        (void)snprintf(w->prefix, sizeof(w->prefix), "%s/%05d/", folder,
                       number);
    w->is_key = false;
    for (w->next = first; w->next > 0; w->next--)
        if (history[w->next - 1].rev != history[first].rev)
            break;
}

/* Returns the watcher's next change, or NULL if it has had all. */
static const struct change *take_change(struct resumed *w)
{
    size_t len = strlen(w->prefix);

    while (w->next < history_len)
        if (strncmp(history[w->next++].key, w->prefix, len) == 0)
            return &history[w->next - 1];
    return NULL;
}

static void check_events(void *user, struct bytes message)
{
    struct arena arena = {0};
    const Etcdserverpb__WatchResponse *got = (void *)codec_unpack(
        &etcdserverpb__watch_response__descriptor, &arena, message);

    (void)user;
    for (size_t i = 0; i < got->n_events; i++) {
        const struct change *want = take_change(&watchers[got->watch_id - 1]);
        const Mvccpb__KeyValue *kv = got->events[i]->kv;

        if (want == NULL || kv->mod_revision != want->rev ||
            kv->key.len != strlen(want->key) ||
            memcmp(kv->key.data, want->key, kv->key.len) != 0)
            crowd.wrong_events++;
        crowd.events++;
    }
    arena_close(&arena);
}

static void send_create(struct rpc_local *stream, size_t i)
{
    Etcdserverpb__WatchCreateRequest create =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest req = ETCDSERVERPB__WATCH_REQUEST__INIT;
    const struct resumed *w = &watchers[i];
    struct buf out = {0};
    char end[KEY_MAX];

    memcpy(end, w->prefix, sizeof(end));
    end[strlen(end) - 1]++;
    create.key = bin(w->prefix);
    create.range_end = bin(w->is_key ? "" : end);
    create.start_revision = history[w->next].rev;
    create.watch_id = (int64_t)i + 1;
    req.request_union_case =
        ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    req.create_request = &create;
    codec_pack(&out, &req.base);
    (void)rpc_local_send(stream, bytes_of(out.data, out.len));
    buf_close(&out);
}

static void create_crowd(struct loop_task *task)
{
    static const struct rpc_local_handler handler = {.on_message =
                                                         check_events};
    static const struct rpc_metadata anonymous = {0};
    const struct fixture *server = &member.client;

    (void)task;
    for (size_t i = 0; i < crowd.n; i++) {
        if (i % crowd.per_stream == 0)
            crowd.streams[crowd.n_streams++] = rpc_local_open(
                server->server, shards_at(server->shards, 0),
                "/etcdserverpb.Watch/Watch", &anonymous, &handler, NULL);
        send_create(crowd.streams[crowd.n_streams - 1], i);
    }
    uv_sem_post(&member.sem);
}

static void cancel_crowd(struct loop_task *task)
{
    (void)task;
    crowd.list_bytes = atomic_load(&member.services->watch_shards)->lists.bytes;
    while (crowd.n_streams > 0)
        rpc_local_cancel(crowd.streams[--crowd.n_streams]);
    uv_sem_post(&member.sem);
}

static void run_on_shard(void (*run)(struct loop_task *task))
{
    crowd.task.run = run;
    shard_post(shards_at(member.client.shards, 0), &crowd.task);
    uv_sem_wait(&member.sem);
}

static void await_gauge(const char *name, size_t value)
{
    struct metric *gauge = metric_gauge(name, "", NULL, 0);

    for (int i = 0; i < 120000 && (size_t)metric_value(gauge) != value; i++)
        usleep(1000);
    assert_int_equal((size_t)metric_value(gauge), value);
}

/* Resumes the first `n` watchers, which must get `events` events in total. */
static void resume_crowd(size_t n, size_t per_stream, size_t events)
{
    records_read = keys_searched = 0;
    crowd.events = crowd.wrong_events = 0;
    crowd.n = n;
    crowd.per_stream = per_stream;
    run_on_shard(create_crowd);
    await_gauge("etcd_debugging_mvcc_watcher_total", n);
    await_gauge("etcd_debugging_mvcc_slow_watcher_total", 0);
    for (int i = 0;
         i < 120000 && crowd.events < events && crowd.wrong_events == 0; i++)
        usleep(1000);
    run_on_shard(cancel_crowd);
    await_gauge("etcd_debugging_mvcc_watch_stream_total", 0);
    assert_int_equal(crowd.wrong_events, 0);
    assert_int_equal(crowd.events, events);
}

/* ---- tests ---- */

static void note_other_changes(int n)
{
    for (int i = 0; i < n; i++)
        note_change(true, "other", 0);
}

/* Scans for 512 watchers each would read 8 to 16 times the history. */
static void watchers_of_their_own_keys_read_only_their_events(void **state)
{
    size_t first;

    for (int i = 0; i < WATCHERS; i++)
        note_change(true, "own", i);
    note_other_changes(4000);
    first = write_history(*state);
    for (int kind = 0; kind < 8; kind++) {
        for (size_t i = 0; i < WATCHERS; i++) {
            size_t number = i * 4099 % WATCHERS;

            set_watcher(i, "own", (int)number, first + (kind & 1 ? number : 0));
            watchers[i].is_key = (kind & 2) != 0;
        }
        resume_crowd(WATCHERS, kind & 4 ? 4 : WATCHERS, WATCHERS);
        assert_in_range(records_read, WATCHERS, 2 * WATCHERS);
        assert_in_range(keys_searched, 0, 4 * WATCHERS);
    }
}

/* The watchers lag by few revisions, but those have many changes. */
static void watchers_read_only_their_part_of_a_transaction(void **state)
{
    static const int sizes[] = {128, WATCHERS};

    for (size_t k = 0; k < sizeof(sizes) / sizeof(sizes[0]); k++) {
        size_t first;

        for (int i = 0; i < WATCHERS; i++)
            note_change(i % sizes[k] == 0, "txn", i);
        first = write_history(*state);
        for (size_t i = 0; i < WATCHERS; i++)
            set_watcher(i, "txn", (int)i, first);
        resume_crowd(WATCHERS, 4, WATCHERS);
        assert_in_range(records_read, WATCHERS, 3 * WATCHERS);
    }
}

static void a_large_prefix_is_searched_in_steps_for_all_watchers(void **state)
{
    enum { KEYS = 30000, LAG = 2 * WATCHERS };
    size_t event;

    for (int i = 0; i < KEYS; i++)
        note_change(i % 100 == 0, "large", i);
    note_other_changes(LAG);
    event = history_len;
    note_change(true, "large", KEYS / 2);
    note_other_changes(WATCHERS);
    (void)write_history(*state);
    for (int kind = 0; kind < 4; kind++) {
        /* Either all start together, or each is older than the previous. */
        for (size_t i = 0; i < WATCHERS; i++)
            set_watcher(i, "large", -1, event - (kind & 1 ? i : WATCHERS));
        resume_crowd(WATCHERS, kind & 2 ? 4 : WATCHERS, WATCHERS);
        assert_in_range(records_read, 1, LAG);
        assert_in_range(keys_searched, KEYS, 4 * KEYS);
        assert_in_range(longest_search, 1, KEYS / 3);
    }
}

/* The ranges overlap, and have from one event to more than a list keeps. Some
 * revisions change a key twice, and one is larger than a list. */
static void overlapping_watchers_get_each_event_once(void **state)
{
    static const char *const folders[] = {"put", "toggled", "rare"};
    size_t events = 0;
    size_t first;

    for (int i = 0; i < 12000; i++) {
        const char *folder = folders[i % 50 == 0 ? 2 : i % 2];

        note_change(i % 7 != 1 && (i < 4000 || i > 9000), folder, i * i % 601);
        if (i % 90 == 1)
            note_change(false, folder, i * i % 601);
    }
    note_other_changes(1500);
    first = write_history(*state);
    for (size_t i = 0; i < 1500; i++) {
        struct resumed copy;

        set_watcher(i, folders[i % 3], i % 100 < 3 ? -1 : (int)(i * i % 601),
                    first + i * 4099 % 12000);
        watchers[i].is_key = i % 100 > 50;
        for (copy = watchers[i]; take_change(&copy) != NULL;)
            events++;
    }
    resume_crowd(1500, 100, events);
}

static void the_lists_of_changes_take_bounded_memory(void **state)
{
    static char folder[KEY_MAX - 16];
    size_t first;

    note_other_changes(2000);
    first = write_history(*state);
    memset(folder, 'x', sizeof(folder) - 1);
    for (size_t i = 0; i < WATCHERS / 2; i++)
        set_watcher(i, folder, (int)i, first);
    resume_crowd(WATCHERS / 2, 100, 0);
    assert_in_range(crowd.list_bytes, 1, CHANGE_LISTS_BYTES + 3 * KEY_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(watchers_of_their_own_keys_read_only_their_events),
        cmocka_unit_test(watchers_read_only_their_part_of_a_transaction),
        cmocka_unit_test(a_large_prefix_is_searched_in_steps_for_all_watchers),
        cmocka_unit_test(overlapping_watchers_get_each_event_once),
        cmocka_unit_test(the_lists_of_changes_take_bounded_memory),
    };

    return cmocka_run_group_tests(tests, open_member, shut_member);
}

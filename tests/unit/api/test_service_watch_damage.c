/* Tests lagging watchers whose events cannot be read from the store. */
#include "test_service_member.h"

#include "services/service_limits.h"

/* A read that includes this revision fails; 0: none does. */
static _Atomic int64_t damaged_rev;
/* Only the reads from this sub revision on fail. */
static _Atomic int64_t damaged_sub;
static atomic_uint failed_reads;

/* The linker redirects the calls of mvcc_changes here. */
int real_changes(struct mvcc_reader *reader, const struct mvcc_past *past,
                 mvcc_change_cb visit, void *arg,
                 int64_t *next) __asm__("__real_mvcc_changes");
int failing_changes(struct mvcc_reader *reader, const struct mvcc_past *past,
                    mvcc_change_cb visit, void *arg,
                    int64_t *next) __asm__("__wrap_mvcc_changes");

int failing_changes(struct mvcc_reader *reader, const struct mvcc_past *past,
                    mvcc_change_cb visit, void *arg, int64_t *next)
{
    if (damaged_rev < past->from || damaged_rev > past->to ||
        past->from_sub < damaged_sub)
        return real_changes(reader, past, visit, arg, next);
    failed_reads++;
    return ERR_CORRUPT;
}

static const Etcdserverpb__WatchResponse *next_response(struct member *m,
                                                        struct client_call *c)
{
    return receive(m, c, &etcdserverpb__watch_response__descriptor);
}

/* Opens a stream that watches the keys from "k" up to "l". */
static void watch_from(struct member *m, struct client_call *c, int64_t rev)
{
    Etcdserverpb__WatchCreateRequest create =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest req = ETCDSERVERPB__WATCH_REQUEST__INIT;

    create.key = bin("k");
    create.range_end = bin("l");
    create.start_revision = rev;
    req.request_union_case =
        ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    req.create_request = &create;
    open_stream(m, c, "etcdserverpb.Watch/Watch", &req.base);
    assert_true(next_response(m, c)->created);
}

/* A watch from `rev` fails after at most a selective and a full scan, and a later one
 * gets its events. */
static void expect_failure_at(struct member *m, int64_t rev, int64_t sub)
{
    int64_t later = put_key(m, "k", "later", 0);
    struct client_call c;

    failed_reads = 0;
    damaged_sub = sub;
    damaged_rev = rev;
    watch_from(m, &c, rev);
    assert_null(next_response(m, &c));
    stream_status(&c, GRPC_DATA_LOSS, err_text(ERR_CORRUPT));
    end(&c);
    watch_from(m, &c, later);
    assert_int_equal(next_response(m, &c)->events[0]->kv->mod_revision, later);
    grpc_call_cancel(c.call, NULL);
    stream_status(&c, GRPC_CANCELLED, NULL);
    end(&c);
    assert_in_range(failed_reads, 1, 2);
    damaged_rev = 0;
}

static void a_failed_scan_ends_the_stream(void **state)
{
    expect_failure_at(*state, put_key(*state, "k", "v", 0), 0);
}

static void a_failed_large_revision_ends_the_stream(void **state)
{
    Etcdserverpb__DeleteRangeRequest req =
        ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    const Etcdserverpb__DeleteRangeResponse *deleted;
    char key[32];

    for (int64_t i = 0; i <= service_limits()->large_changes; i++) {
        (void)snprintf(key, sizeof(key), "k%lld", (long long)i);
        (void)put_key(*state, key, "v", 0);
    }
    req.key = bin("k");
    req.range_end = bin("l");
    deleted = ask(*state, "etcdserverpb.KV/DeleteRange", &req.base,
                  &etcdserverpb__delete_range_response__descriptor);
    expect_failure_at(*state, deleted->header->revision, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failed_scan_ends_the_stream),
        cmocka_unit_test(a_failed_large_revision_ends_the_stream),
    };

    return cmocka_run_group_tests(tests, open_member, shut_member);
}

/* Tests that a slow call is described only if it gets a line. The member takes every call and
 * every entry for slow. */
#include "test_service_member.h"

#include "chorad/base/log_rate.h"

/* Of make_calls. Each call can get "request stats", and a read "apply request took too long". */
enum { CALLS = 6, READS = 3 };

static atomic_bool allows_lines;
static atomic_int rate_checks;
static atomic_int descriptions;
static atomic_int entry_descriptions;
static atomic_int lines;
static atomic_int reported_others;
static uv_sem_t ended;

/* The linker redirects the calls of these three functions here. */
bool fixed_rate(struct log_rate *rate, uint64_t now_ns,
                uint64_t *others) __asm__("__wrap_log_rate_allows");
char *counted_describe(const ProtobufCMessageDescriptor *type,
                       struct bytes message,
                       struct arena *arena) __asm__("__wrap_codec_describe");
void counted_write(enum log_level level, const char *file, int line,
                   const char *msg, const struct log_field *fields,
                   size_t n) __asm__("__wrap_log_write");

/* The loop's thread reports entries, whose number includes the member's own. */
static bool is_on_loop(void)
{
    return pthread_equal(pthread_self(), member.thread) != 0;
}

bool fixed_rate(struct log_rate *rate, uint64_t now_ns, uint64_t *others)
{
    (void)rate;
    (void)now_ns;
    rate_checks += !is_on_loop();
    if (allows_lines)
        *others = 1;
    return allows_lines;
}

char *counted_describe(const ProtobufCMessageDescriptor *type,
                       struct bytes message, struct arena *arena)
{
    (void)type;
    (void)message;
    if (is_on_loop())
        entry_descriptions++;
    else
        descriptions++;
    return arena_strdup(arena, "");
}

void counted_write(enum log_level level, const char *file, int line,
                   const char *msg, const struct log_field *fields, size_t n)
{
    (void)level;
    (void)file;
    (void)line;
    if (is_on_loop() || (strcmp(msg, "request stats") != 0 &&
                         strcmp(msg, "apply request took too long") != 0))
        return;
    lines++;
    CHECK(strcmp(fields[n - 1].key, "others-since-last-line") == 0);
    reported_others += (int)fields[n - 1].v.u64;
}

static void note_end(struct rpc_call *call, enum grpc_code code,
                     const char *text)
{
    services_on_status(call, code, text);
    uv_sem_post(&ended);
}

/* No entry is being reported with earlier settings once this has run. */
static void pass_loop(struct loop_task *task)
{
    uv_sem_post(&container_of(task, struct member, task)->sem);
}

static void send_txn(struct member *m, Etcdserverpb__RequestOp *op)
{
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;

    txn.success = &op;
    txn.n_success = 1;
    (void)ask(m, "etcdserverpb.KV/Txn", &txn.base,
              &etcdserverpb__txn_response__descriptor);
}

/* Makes a put, a range, a transaction with each, and a failing one of each. */
static void make_calls(struct member *m, enum log_level level, bool allows)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;

    log_set_level(level);
    allows_lines = allows;
    on_member_loop(m, pass_loop);
    rate_checks = descriptions = entry_descriptions = lines = reported_others =
        0;
    put.key = range.key = bin("k");
    (void)put_key(m, "k", "v", 0);
    (void)get_range(m, "k", "");
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = &put;
    send_txn(m, &op);
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = &range;
    send_txn(m, &op);
    put.lease = 7;
    refused(m, "etcdserverpb.KV/Put", &put.base, GRPC_NOT_FOUND,
            err_text(ERR_LEASE_NOT_FOUND));
    range.revision = 1000;
    refused(m, "etcdserverpb.KV/Range", &range.base, GRPC_OUT_OF_RANGE,
            err_text(ERR_FUTURE_REV));
    for (int i = 0; i < CALLS; i++)
        uv_sem_wait(&ended);
}

static void suppressed_calls_are_only_counted(void **state)
{
    make_calls(*state, LOG_WARN, false);
    assert_int_equal(descriptions, 0);
    assert_int_equal(entry_descriptions, 0);
    assert_int_equal(lines, 0);
    assert_int_equal(rate_checks, CALLS + READS);
}

static void logged_calls_are_described_once(void **state)
{
    make_calls(*state, LOG_WARN, true);
    assert_int_equal(descriptions, CALLS);
    assert_true(entry_descriptions > 0);
    assert_int_equal(lines, CALLS + READS);
    assert_int_equal(rate_checks, CALLS + READS);
    assert_int_equal(reported_others, CALLS + READS);
}

static void nothing_is_described_without_warnings(void **state)
{
    make_calls(*state, LOG_ERROR, true);
    assert_int_equal(descriptions, 0);
    assert_int_equal(entry_descriptions, 0);
    assert_int_equal(lines, 0);
}

static void debug_lines_have_no_limit(void **state)
{
    make_calls(*state, LOG_DEBUG, false);
    assert_int_equal(lines, CALLS);
    assert_int_equal(reported_others, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(suppressed_calls_are_only_counted),
        cmocka_unit_test(logged_calls_are_described_once),
        cmocka_unit_test(nothing_is_described_without_warnings),
        cmocka_unit_test(debug_lines_have_no_limit),
    };

    CHECK(uv_sem_init(&ended, 0) == 0);
    member_on_status = note_end;
    return cmocka_run_group_tests(tests, open_member, shut_member);
}

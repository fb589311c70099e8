/* Serves ranges and read-only transactions.
 *
 *   Range --one key--> immediately, on the shard --> response
 *     |---several----> a separate task on the shard --> response
 *     `---many-------> a worker --> response
 *
 * A read-only Txn is served like a Range of several keys. A read that visits
 * too many keys or bytes on the shard restarts on a worker. A read that is not
 * serializable first passes a read barrier. */
#include "read.h"

#include "range_response.h"
#include "services/access.h"
#include "services/phases.h"

#include "chorad/base/clock.h"

/* A Range or a transaction of ranges. */
struct read {
    struct rpc_call *call;
    struct call_barrier barrier;
    struct loop_task turn;
    void (*run)(struct read *read);
    union {
        Etcdserverpb__RangeRequest range;
        Etcdserverpb__TxnRequest *txn;
    } req;
    struct access access;
    struct range_response response;
};

static void observe_read(struct rpc_call *call, enum service_type type, int err,
                         uint64_t now_ns)
{
    call_observe(call, type, err == 0, now_ns - call->start_ns);
}

static int permit_range(struct read *read)
{
    const Etcdserverpb__RangeRequest *req = &read->req.range;

    return access_range(read->call, codec_bytes(req->key),
                        codec_bytes(req->range_end), &read->access);
}

/* Runs on the thread that owns `reader`. Sets *now_ns to the time at which the
 * read ended. */
static int read_range(struct read *read, struct mvcc_reader *reader,
                      uint64_t *now_ns)
{
    uint64_t begin_ns = clock_mono_ns();
    int err = range_response_read(read->call, reader, &read->req.range,
                                  &read->response);

    *now_ns = clock_mono_ns();
    read->call->phase_end_ns[PHASE_READ] = *now_ns;
    if (err == ERR_TOOBIG)
        return err;
    call_observe_range(read->call, err == 0, *now_ns - begin_ns);
    if (err < 0 || !access_is_stale(&read->access))
        return err;
    err = permit_range(read);
    if (err < 0)
        query_remainder_close(&read->response.rest);
    return err;
}

/* ---- long reads, on a worker ---- */

/* Returns the shard's reader, limited so that a read of too many keys or bytes
 * fails with ERR_TOOBIG. The caller must remove the limit afterwards, because
 * other calls share the reader. */
static struct mvcc_reader *bound_reader(const struct access *access,
                                        struct mvcc_budget *budget)
{
    struct mvcc_reader *reader = access_reader(access);

    *budget = (struct mvcc_budget){.keys = service_limits()->wide_visited_keys,
                                   .bytes = service_limits()->wide_bytes};
    mvcc_reader_bound(reader, budget);
    return reader;
}

/* Counting is cheap compared with reading, because it needs only the index. */
static bool has_more_keys_than(const struct read *read, int64_t keys)
{
    const Etcdserverpb__RangeRequest *req = &read->req.range;
    struct mvcc_range range = {
        .key = codec_bytes(req->key),
        .end = codec_bytes(req->range_end),
        .rev = req->revision,
    };

    return access_count(read->call, &range, keys + 1) > keys;
}

static bool is_wide_range(const struct read *read)
{
    const Etcdserverpb__RangeRequest *req = &read->req.range;

    if (req->range_end.len == 0 || req->count_only ||
        (req->limit > 0 && req->limit <= service_limits()->wide_keys))
        return false;
    return has_more_keys_than(read, service_limits()->wide_keys);
}

/* Runs on a worker, with a separate reader. */
static int read_wide(struct loop_job *job)
{
    struct rpc_call *call = job->call;
    struct read *read = job->state;
    struct mvcc_reader *reader;
    uint64_t now_ns = clock_mono_ns();
    /* Permissions are checked after any barrier, because they may have changed
     * during the wait. */
    int err = permit_range(read);

    if (err == 0) {
        err = access_open_reader(&read->access, &reader);
        if (err < 0)
            return err;
        err = read_range(read, reader, &now_ns);
        mvcc_reader_close(reader);
    }
    observe_read(call, SERVICE_RANGE, err, now_ns);
    return err;
}

static void reply_wide(struct loop_job *job)
{
    struct read *read = job->state;

    range_response_reply(job->call, &read->access, &read->response);
}

static void begin_sort(struct loop_job *job)
{
    loop_job_enter(job, &services_of(job->call)->sorts, NULL);
}

static void start_wide(struct read *read, bool linearizable)
{
    struct loop_job *job = loop_job_new(read->call);

    if (query_range_collects(&read->req.range) &&
        has_more_keys_than(read, service_limits()->sort_alone_keys))
        job->begin = begin_sort;
    job->worker = read_wide;
    job->reply = reply_wide;
    job->state = read;
    read->call->phase_end_ns[PHASE_READ] = PHASE_UNFINISHED;
    range_response_begin(read->call, &read->response, &job->body, true);
    loop_job_start(job, linearizable);
}

static int read_txn(struct read *read, struct mvcc_reader *reader)
{
    struct rpc_call *call = read->call;
    struct services *services = services_of(call);
    struct apply_txn_reader from = {services->mvcc, reader, &call->arena};
    int err = apply_txn_begin(&from, read->req.txn, node_header(services->node),
                              read->response.out, &read->response.rest);
    int denial = 0;

    call->phase_end_ns[PHASE_READ] = clock_mono_ns();
    if (access_is_stale(&read->access))
        denial = access_txn(call, read->req.txn, &read->access);
    if (denial == 0)
        return err;
    query_remainder_close(&read->response.rest);
    return denial;
}

/* Limits the bytes of records that a transaction reads on a worker, for example
 * to sort by value. The limit equals the largest response that etcd sends. */
#define TXN_BYTES INT32_MAX

static int read_wide_txn(struct loop_job *job)
{
    struct mvcc_budget budget = {.keys = INT64_MAX, .bytes = TXN_BYTES};
    struct rpc_call *call = job->call;
    struct read *read = job->state;
    struct mvcc_reader *reader;
    int err = access_txn(call, read->req.txn, &read->access);

    if (err == 0)
        err = access_open_reader(&read->access, &reader);
    if (err == 0) {
        mvcc_reader_bound(reader, &budget);
        err = read_txn(read, reader);
        mvcc_reader_close(reader);
    }
    observe_read(call, SERVICE_READONLY_TXN, err, clock_mono_ns());
    return err;
}

/* Returns whether any range of the transaction collects its keys in memory to
 * sort or filter them. Unlike start_wide, this does not count the keys, because
 * a transaction can have very many ranges. */
static bool txn_sorts(const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i]
                               : txn->failure[i - txn->n_success];

        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN
                ? txn_sorts(op->request_txn)
                : op->request_case ==
                          ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE &&
                      query_range_collects(op->request_range))
            return true;
    }
    return false;
}

/* Restarts the transaction on a worker. It needs no further read barrier. */
static void start_wide_txn(struct read *read)
{
    struct loop_job *job = loop_job_new(read->call);

    if (txn_sorts(read->req.txn))
        job->begin = begin_sort;
    job->worker = read_wide_txn;
    job->reply = reply_wide;
    job->state = read;
    read->call->phase_end_ns[PHASE_READ] = PHASE_UNFINISHED;
    range_response_begin(read->call, &read->response, &job->body, true);
    loop_job_start(job, false);
}

/* ---- short reads, on the shard ---- */

static void run_range(struct read *read)
{
    struct rpc_call *call = read->call;
    int err = permit_range(read);
    struct mvcc_budget budget;
    uint64_t now_ns;

    range_response_begin(call, &read->response, rpc_scratch(call->shard),
                         false);
    if (err == 0) {
        struct mvcc_reader *reader = bound_reader(&read->access, &budget);

        err = read_range(read, reader, &now_ns);
        mvcc_reader_bound(reader, NULL);
    } else {
        now_ns = clock_mono_ns();
    }
    if (err == ERR_TOOBIG) {
        /* Restart on a worker. A linearizable read has already passed its
         * barrier. */
        start_wide(read, false);
        return;
    }
    observe_read(call, SERVICE_RANGE, err, now_ns);
    if (err == 0)
        range_response_reply(call, &read->access, &read->response);
    else
        rpc_fail(call, err);
}

static void run_txn(struct read *read)
{
    struct rpc_call *call = read->call;
    struct mvcc_budget budget;
    int err = access_txn(call, read->req.txn, &read->access);

    range_response_begin(call, &read->response, rpc_scratch(call->shard),
                         false);
    if (err == 0) {
        struct mvcc_reader *reader = bound_reader(&read->access, &budget);

        err = read_txn(read, reader);
        mvcc_reader_bound(reader, NULL);
    }
    if (err == ERR_TOOBIG) {
        start_wide_txn(read);
        return;
    }
    observe_read(call, SERVICE_READONLY_TXN, err, clock_mono_ns());
    if (err == 0)
        range_response_reply(call, &read->access, &read->response);
    else
        rpc_fail(call, err);
}

/* Continues a read after its barrier, or from its posted task. */
static void resume_read(struct read *read, int err)
{
    /* Skip the read if the client has canceled it in the meantime. */
    if (err == 0 && rpc_cancelled(read->call))
        err = ERR_CANCELED;
    if (err == 0) {
        read->run(read);
        return;
    }
    /* As in etcd, record the duration of a Range that failed at the barrier,
     * but not that of a transaction. */
    if (read->run == run_range)
        observe_read(read->call, SERVICE_RANGE, err, clock_mono_ns());
    rpc_fail(read->call, err);
}

static void read_barrier_passed(struct call_barrier *barrier, int err)
{
    barrier->call->phase_end_ns[PHASE_READ_BARRIER] = barrier->ended_ns;
    resume_read(container_of(barrier, struct read, barrier), err);
}

static void read_turn(struct loop_task *task)
{
    resume_read(container_of(task, struct read, turn), 0);
}

/* A read that needs no barrier runs immediately if it is for one key. Otherwise
 * it is posted, and runs after the input that has already arrived. The read is
 * then skipped if its client has canceled it, and other calls can run between
 * two such reads. */
static void begin_read(struct read *read, bool serializable, bool single)
{
    struct rpc_call *call = read->call;

    if (!serializable && !node_reads_free(services_of(call)->node)) {
        read->barrier.call = call;
        read->barrier.then = read_barrier_passed;
        call_barrier(&read->barrier);
    } else if (single) {
        read->run(read);
    } else {
        read->turn.run = read_turn;
        rpc_post(call->shard, &read->turn);
    }
}

void read_start_range(struct rpc_call *call)
{
    struct read *read = arena_alloc(&call->arena, sizeof(*read));
    int err;

    read->call = call;
    read->run = run_range;
    if (request_read_range(call->request, &read->req.range) < 0) {
        call_fail_malformed(call);
        return;
    }
    rpc_load_set_key(call, codec_bytes(read->req.range.key));
    err = request_check_range(&read->req.range);
    if (err < 0)
        rpc_fail(call, err);
    else if (is_wide_range(read))
        start_wide(read, !read->req.range.serializable);
    else
        begin_read(read, read->req.range.serializable,
                   read->req.range.range_end.len == 0);
}

void read_start_txn(struct rpc_call *call, Etcdserverpb__TxnRequest *req)
{
    struct read *read = arena_alloc(&call->arena, sizeof(*read));

    read->call = call;
    read->run = run_txn;
    read->req.txn = req;
    begin_read(read, request_txn_is_serializable(req), false);
}

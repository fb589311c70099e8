/* Drives a client's TLS handshake, then starts the application protocol.
 *
 *   receiving --a record--> pool thread --more needed--> receiving
 *       |                        |--complete--> HTTP/2, or the other protocol
 *       |                        `--refused---> an alert, then closed
 *       `--timeout--> closed
 *
 * The public-key work takes up to milliseconds, so it runs on a pool's thread.
 * While a job runs, that thread owns the TLS session. The socket is paused
 * if another record's worth of input arrives meanwhile.
 *
 * No work is wasted in a storm of connections:
 *
 * - A handshake for which the server has signed goes before all hellos. A request for a second
 *   hello has no signature, so that hello waits like a first one.
 * - No job is refused. A port with a long queue stops accepting instead, and ports take turns.
 * - The timeout does not run while the client waits for a job.
 * - A hello whose client has left meanwhile is dropped. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/cpu.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <string.h>

/* A port stops accepting while this many of its jobs wait for a thread. */
#define HANDSHAKE_BACKLOG 256
/* After this many jobs, a client that sends its records one at a time loses its priority, and
 * its timeout runs during jobs too. */
#define FAVORED_JOBS_MAX 8
#define SLOW_HANDSHAKE_NS NS_PER_S

struct handshake {
    struct pool_job job;
    struct shard *shard;
    struct loop_task back;
    struct connection *connection; /* NULL: the connection has closed */
    const struct connection_tls *settings;
    struct tls_session *session; /* made by the first job */
    struct shard_timer late;
    uint64_t late_ns; /* the deadline of `late` */
    uint64_t opened_ns;
    uint64_t submitted_ns; /* of the latest job */
    struct buf in;         /* input not yet given to a job */
    struct buf reading;    /* the job's input */
    struct buf out;        /* the job's output */
    size_t read_len;       /* bytes of `reading` that the job consumed */
    int err;
    unsigned jobs_n; /* submitted so far */
    bool busy;
    bool is_hello; /* the latest job's input is a hello, or a part of one */
    bool refused;
    bool dropped; /* the job did not run */
};

/* ---- the pool ---- */

/* Each connection has at most one job, so the limit on connections bounds the queue. The
 * threads keep the normal priority, or handshakes would starve on a busy machine. */
struct pool *handshake_pool_open(void)
{
    return pool_open(&(struct pool_config){
        .name = "handshake",
        .threads_max = cpu_count(),
        .waiting_max = POOL_UNLIMITED,
        .keeps_threads = true,
    });
}

bool shards_have_handshake_backlog(const struct shards *shards,
                                   const struct connection_tls *port)
{
    return pool_waiting(shards->handshakes, bytes_of(&port, sizeof(port))) >=
           HANDSHAKE_BACKLOG;
}

uint64_t shards_handshake_wait_ns(const struct shards *shards)
{
    return pool_wait_ns(shards->handshakes);
}

unsigned shards_take_slow_handshakes(struct shards *shards)
{
    return atomic_exchange(&shards->slow_handshakes, 0);
}

/* ---- on a pool thread ------------------------------------------------ */

static void put_handshake_output(void *arg, struct bytes ciphertext)
{
    struct handshake *h = arg;

    buf_append(&h->out, ciphertext.data, ciphertext.len);
}

/* The first job creates the TLS session, so a client that sends nothing costs
 * no session. */
static void run_handshake(struct pool_job *job)
{
    struct handshake *h = container_of(job, struct handshake, job);
    struct bytes in = bytes_of(h->reading.data, h->reading.len);

    if (h->session == NULL) {
        h->session = tls_accept(h->settings->tls, clock_wall_s());
        tls_output(h->session, put_handshake_output, h);
        if (h->settings->check != NULL)
            tls_set_check(h->session, h->settings->check->run,
                          h->settings->check->arg);
    }
    h->err = tls_handshake(h->session, &in);
    h->read_len = h->reading.len - in.len;
}

static void post_handshake(struct pool_job *job, int err)
{
    struct handshake *h = container_of(job, struct handshake, job);

    h->dropped = err < 0;
    shard_post(h->shard, &h->back);
}

/* ---- on the shard --------------------------------------------------------- */

static void free_handshake(struct handshake *h)
{
    if (h->session != NULL)
        tls_session_close(h->session);
    buf_close(&h->in);
    buf_close(&h->reading);
    buf_close(&h->out);
    free(h);
}

static void refuse_client(struct handshake *h, const char *reason)
{
    const struct tls_identity *names = NULL;
    enum tls_refusal refusal =
        h->session != NULL ? tls_refusal(h->session, &names) : TLS_NOT_REFUSED;

    h->refused = true;
    certificate_check_report(h->connection, h->settings->check, refusal, names);
    refusal_log(h->connection, h->session, reason);
    connection_finish(h->connection);
}

/* Refuses a prohibited cipher suite: sends an empty SETTINGS frame and a GOAWAY
 * with INADEQUATE_SECURITY (RFC 9113, 9.2.2). */
static void *open_inadequate(struct connection *c, void *arg)
{
    static const uint8_t settings[] = {0, 0, 0, 4, 0, 0, 0, 0, 0};
    static const uint8_t goaway[] = {0, 0, 8, 7, 0, 0, 0, 0, 0,
                                     0, 0, 0, 0, 0, 0, 0, 12};

    (void)arg;
    connection_put(c, settings, sizeof(settings));
    connection_put(c, goaway, sizeof(goaway));
    connection_finish(c);
    return c;
}

static void ignore_input(void *state, const uint8_t *data, size_t len)
{
    (void)state;
    (void)data;
    (void)len;
}

static void ignore_closed(void *state)
{
    (void)state;
}

static const struct connection_protocol inadequate_protocol = {
    .open = open_inadequate, .input = ignore_input, .closed = ignore_closed};

static void begin_protocol(struct connection *c,
                           const struct connection_tls *settings,
                           const struct tls_session *session)
{
    bool http2 = tls_speaks_http2(session);

    if (http2 && settings->refuses_weak && tls_is_weak_for_http2(session))
        connection_switch(c, &inadequate_protocol, NULL, bytes_of(NULL, 0));
    else
        connection_switch(c, http2 ? settings->http2 : settings->other,
                          http2 ? settings->http2_arg : settings->other_arg,
                          bytes_of(NULL, 0));
}

/* Starts the application protocol. The client may already have sent application
 * data after its last handshake message. */
static void complete_handshake(struct handshake *h)
{
    struct connection *c = h->connection;
    const struct connection_tls *settings = h->settings;
    struct tls_session *session = h->session;
    struct buf rest = {0};

    buf_append(&rest, h->reading.data + h->read_len,
               h->reading.len - h->read_len);
    buf_append(&rest, h->in.data, h->in.len);
    shard_timer_clear(c->shard, &h->late);
    if (h->opened_ns + SLOW_HANDSHAKE_NS < c->shard->now_ns)
        atomic_fetch_add(&c->shard->shards->slow_handshakes, 1);
    h->session = NULL;
    free_handshake(h);
    secure_open(c, settings, session);
    begin_protocol(c, settings, session);
    certificate_check_begin(c);
    if (!c->aborted && !c->finishing)
        secure_input(c, bytes_of(rest.data, rest.len));
    buf_close(&rest);
}

static void start_job(struct handshake *h, size_t len)
{
    bool is_signed = h->session != NULL && tls_has_served_hello(h->session);
    bool is_favored = h->jobs_n < FAVORED_JOBS_MAX;

    h->reading.len = 0;
    buf_append(&h->reading, h->in.data, len);
    h->in.len -= len;
    if (h->in.len > 0)
        memmove(h->in.data, h->in.data + len, h->in.len);
    if (is_favored)
        shard_timer_clear(h->shard, &h->late);
    h->is_hello = !is_signed && tls_may_begin_hello(h->reading.data[0]);
    h->job.is_urgent = is_signed && is_favored;
    h->submitted_ns = h->shard->now_ns;
    h->jobs_n++;
    h->busy = true;
    if (pool_submit(h->shard->shards->handshakes, &h->job) == 0)
        return;
    /* The member is stopping, or cannot start a thread. */
    h->busy = false;
    refuse_client(h, "no thread is available for the TLS handshake");
}

/* Starts a job once a complete record has arrived. Input that is too long for a
 * record, or that does not begin like a TLS handshake, may never complete one.
 * It is passed to a job at once, so that it can be rejected. */
static void go_on_with(struct handshake *h)
{
    struct bytes in = bytes_of(h->in.data, h->in.len);
    size_t whole = tls_whole_records(in);

    if (whole > 0)
        start_job(h, whole);
    else if (in.len >= TLS_RECORD_MAX ||
             (in.len > 0 && h->jobs_n == 0 && !tls_is_first_byte(in.data[0])))
        start_job(h, in.len);
}

/* Starts the timeout, or resumes it after a job. A client gets twice the time once the server
 * has worked for it. With the usual timeout, that is as long as gRPC's clients keep trying. */
static void run_timeout(struct handshake *h)
{
    uint64_t now_ns = h->shard->now_ns;

    if (h->jobs_n <= 1)
        h->late_ns =
            now_ns + (h->jobs_n + 1) * h->settings->wait_ms * NS_PER_MS;
    else if (h->jobs_n <= FAVORED_JOBS_MAX)
        h->late_ns += now_ns - h->submitted_ns;
    shard_timer_set(h->shard, &h->late, h->late_ns);
}

static void job_done(struct loop_task *task)
{
    struct handshake *h = container_of(task, struct handshake, back);
    struct connection *c = h->connection;

    h->busy = false;
    if (c == NULL) {
        free_handshake(h);
        return;
    }
    if (h->dropped)
        connection_abort(c);
    if (c->aborted || c->finishing)
        return;
    run_timeout(h);
    /* The client gets a new grace period for each step that it has completed. */
    if (h->out.len > 0 || h->err == 0)
        c->grace_from_ns = h->shard->now_ns;
    connection_put(c, h->out.data, h->out.len);
    connection_want_output(c);
    h->out.len = 0;
    /* handshake_end ignores a disconnect while a job runs. Clearing the flag
     * lets the connection report that disconnect again. */
    c->end_notified = false;
    connection_resume(c);
    if (h->err == 0)
        complete_handshake(h);
    else if (h->err == ERR_AGAIN)
        go_on_with(h);
    else
        refuse_client(h, tls_reason(h->session));
}

/* ---- the connection ------------------------------------------------------- */

/* Aborts a handshake that has timed out. This also closes a rejected client
 * that does not read its alert. */
static void handshake_too_late(struct shard_timer *timer)
{
    struct handshake *h = container_of(timer, struct handshake, late);

    if (!h->refused)
        refusal_log_timeout(h->connection, h->busy ? NULL : h->session);
    connection_abort(h->connection);
}

static void *handshake_open(struct connection *c, void *arg)
{
    struct handshake *h = mem_zalloc(sizeof(*h));

    h->connection = c;
    h->settings = arg;
    h->job.run = run_handshake;
    h->job.done = post_handshake;
    h->job.caller = bytes_of(&h->settings, sizeof(h->settings));
    h->shard = c->shard;
    h->opened_ns = c->shard->now_ns;
    h->back.run = job_done;
    shard_timer_init(&h->late, handshake_too_late);
    run_timeout(h);
    return h;
}

static void handshake_input(void *state, const uint8_t *data, size_t len)
{
    struct handshake *h = state;

    buf_append(&h->in, data, len);
    if (!h->busy && !h->refused)
        go_on_with(h);
    else if (h->in.len >= TLS_RECORD_MAX)
        connection_pause(h->connection);
}

static void handshake_end(void *state)
{
    struct handshake *h = state;

    /* Wait for any job but that of a hello: its input may explain why the client
     * disconnected. */
    if (h->busy && !h->is_hello)
        return;
    refusal_log(h->connection, h->busy ? NULL : h->session, "EOF");
    connection_abort(h->connection);
}

static bool handshake_is_idle(const void *state)
{
    const struct handshake *h = state;

    return !h->busy;
}

static void handshake_closed(void *state)
{
    struct handshake *h = state;

    shard_timer_clear(h->connection->shard, &h->late);
    h->connection = NULL;
    if (h->busy)
        pool_cancel(h->shard->shards->handshakes, &h->job);
    else
        free_handshake(h);
}

const struct connection_protocol connection_by_handshake = {
    .open = handshake_open,
    .input = handshake_input,
    .end = handshake_end,
    .is_idle = handshake_is_idle,
    .closed = handshake_closed,
};

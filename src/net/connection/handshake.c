/* Drives a client's TLS handshake, then starts the application protocol.
 *
 *   receiving --a record--> pool thread --more needed--> receiving
 *       |                        |--complete--> HTTP/2, or the other protocol
 *       |                        `--refused---> an alert, then closed
 *       `--timeout--> closed
 *
 * The public-key work takes up to milliseconds, so it runs on a pool's thread.
 * While a job runs, that thread owns the TLS session. The socket is not read
 * meanwhile, which bounds the input that is buffered for a client. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <string.h>

struct handshake {
    struct pool_job job;
    struct shard *shard;
    struct loop_task back;
    struct connection *connection; /* NULL: the connection has closed */
    const struct connection_tls *settings;
    struct tls_session *session; /* made by the first job */
    struct shard_timer late;
    struct buf in;      /* input not yet given to a job */
    struct buf reading; /* the job's input */
    struct buf out;     /* the job's output */
    size_t read_len;    /* bytes of `reading` that the job consumed */
    int err;
    bool begun;
    bool busy;
    bool refused;
    bool dropped; /* the job did not run, because of shutdown */
};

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
    h->refused = true;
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
    h->reading.len = 0;
    buf_append(&h->reading, h->in.data, len);
    h->in.len -= len;
    if (h->in.len > 0)
        memmove(h->in.data, h->in.data + len, h->in.len);
    h->begun = true;
    h->busy = true;
    connection_pause(h->connection);
    if (pool_submit(h->shard->shards->handshakes, &h->job) == 0)
        return;
    h->busy = false;
    refuse_client(h, "too many TLS handshakes are waiting; retry later");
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
             (in.len > 0 && !h->begun && !tls_is_first_byte(in.data[0])))
        start_job(h, in.len);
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
    h->shard = c->shard;
    h->back.run = job_done;
    shard_timer_init(&h->late, handshake_too_late);
    shard_timer_set(c->shard, &h->late,
                    c->shard->now_ns + h->settings->wait_ms * NS_PER_MS);
    return h;
}

static void handshake_input(void *state, const uint8_t *data, size_t len)
{
    struct handshake *h = state;

    buf_append(&h->in, data, len);
    if (!h->busy && !h->refused)
        go_on_with(h);
}

static void handshake_end(void *state)
{
    struct handshake *h = state;

    /* Wait for the running job: its input may explain why the client
     * disconnected. */
    if (h->busy)
        return;
    refusal_log(h->connection, h->session, "EOF");
    connection_abort(h->connection);
}

static bool handshake_is_idle(const void *state)
{
    (void)state;
    return true;
}

static void handshake_closed(void *state)
{
    struct handshake *h = state;

    shard_timer_clear(h->connection->shard, &h->late);
    h->connection = NULL;
    if (!h->busy)
        free_handshake(h);
}

const struct connection_protocol connection_by_handshake = {
    .open = handshake_open,
    .input = handshake_input,
    .end = handshake_end,
    .is_idle = handshake_is_idle,
    .closed = handshake_closed,
};

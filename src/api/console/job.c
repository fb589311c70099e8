/* Authenticates console requests and schedules them as jobs on the console's
 * worker threads. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/base/utf8.h"

#include <stdlib.h>
#include <string.h>

/* The time slice. It is short enough that a concurrent search does not
 * noticeably delay a key listing. */
#define TURN_NS (5 * NS_PER_MS)
/* The limits on all started jobs, and on the waiting jobs of one owner (see
 * owner_of). Without auth, all clients behind one proxy are one owner. */
#define JOBS_MAX 256
#define JOBS_OF_ONE_MAX 64
/* While the member catches up after startup, a waiting job checks its progress
 * at this interval. */
#define JOB_POLL_NS (50 * NS_PER_MS)

bool job_is_due(const struct job *job)
{
    return clock_mono_ns() >= job->turn_end_ns || atomic_load(&job->gone);
}

/* ---- the job's owner ---- */

/* Returns the user name, or else the client address. The token cannot identify
 * the owner, because a user may have many and anyone can make one up. */
static struct bytes owner_of(struct job *job)
{
    struct auth *auth = job->caller.auth;
    struct bytes token = auth_bare_token(job->caller.token);
    struct auth_who who;

    if (token.len > 0 && auth_enabled(auth) &&
        auth_identify(auth, token, clock_mono_ns(), clock_wall_ns(), &who) == 0)
        return bytes_of(arena_dup(&job->arena, who.name, who.len), who.len);
    return bytes_of(job->peer, strlen(job->peer));
}

/* ---- the response ---- */

void job_free(struct job *job)
{
    if (job->state != NULL && job->endpoint->end != NULL)
        job->endpoint->end(job);
    json_object_put(job->request);
    json_object_put(job->response);
    buf_close(&job->text);
    caller_close(&job->caller);
    buf_close(&job->body);
    arena_close(&job->arena);
    free(job);
}

static void fail_job(struct job *job, int err)
{
    /* Abort, so that a truncated response does not look complete. */
    if (job->begun)
        http_abort(job->x);
    else
        respond_failure(job->x, err, &job->msg);
}

static void respond_job(struct job *job)
{
    http_set_user(job->x, NULL);
    if (job->err < 0)
        fail_job(job, job->err);
    else if (job->endpoint->reply != NULL)
        job->endpoint->reply(job);
    else
        respond_json(job->x, bytes_of(job->text.data, job->text.len));
}

static void start_job(struct responder *responder);

static void on_piece_taken(struct responder *responder)
{
    struct job *job = container_of(responder, struct job, responder);

    if (!job->started)
        start_job(responder);
}

/* Parks the job until the client can accept the next chunk. No thread or list
 * refers to the job meanwhile, so the console can stop without waiting for the
 * client. */
static void await_client(struct job *job)
{
    job->begun = true;
    job->started = false;
    /* The chunk has been copied. Free it, because a slow client may take a long
     * time. */
    buf_close(&job->text);
    job->responder.drained = on_piece_taken;
    http_set_user(job->x, job);
    if (http_queued(job->x) < HTTP_LOW_BYTES)
        start_job(&job->responder);
}

static void on_job_back(struct loop_task *back)
{
    struct job *job = container_of(back, struct job, back);
    struct console *console = job->console;

    /* `x` is NULL if the client has disconnected. */
    if (job->x != NULL)
        respond_job(job);
    if (job->x != NULL && job->err == 0 && job->in_pieces)
        await_client(job);
    else
        job_free(job);
    pthread_mutex_lock(&console->lock);
    console->n_jobs--;
    pthread_cond_broadcast(&console->changed);
    pthread_mutex_unlock(&console->lock);
}

/* The JSON is serialized here, on a console thread, so that it does not delay
 * the shard. */
static void end_job(struct job *job, int err)
{
    job->err = err;
    if (err == ERR_PERMISSION_DENIED)
        audit_job_refusal(job, auth_name(&job->caller.who), err);
    if (err == 0 && job->endpoint->reply == NULL)
        json_out_json(&job->text, job->response);
}

/* ---- time slices ---- */

static int read_job(struct job *job)
{
    struct bytes body = bytes_of(job->body.data, job->body.len);

    if (job->request != NULL)
        return 0;
    if (utf8_is_valid(body))
        job->request = json_read_strict(body);
    if (job->request == NULL)
        return err_set(&job->msg, ERR_INVALID,
                       "chorad: the request body must be a JSON object");
    job->asked = job->request;
    job->response = json_object_new_object();
    return 0;
}

bool job_turn(struct job *job, struct mvcc_reader *reader)
{
    int err = atomic_load(&job->gone) ? ERR_CANCELED : read_job(job);

    job->reader = reader;
    job->turn_end_ns = clock_mono_ns() + TURN_NS;
    job->goes_on = false;
    job->on_loop = NULL;
    job->in_pieces = false;
    if (err == 0)
        err = caller_identify(&job->caller);
    if (job->endpoint->for_anybody && job->request != NULL)
        err = 0;
    if (err == 0)
        err = job->endpoint->run(job);
    if (err == 0 && (job->goes_on || job->on_loop != NULL))
        return true;
    end_job(job, err);
    return false;
}

static void on_loop(struct loop_task *there)
{
    struct job *job = container_of(there, struct job, there);

    job->on_loop(job);
}

void job_resume(struct job *job)
{
    int err = pool_submit(job->console->pool, &job->turn);

    if (err < 0)
        job->turn.done(&job->turn, err);
}

static void run_turn(struct pool_job *turn)
{
    struct job *job = container_of(turn, struct job, turn);
    struct console *console = job->console;
    struct mvcc_reader *reader;

    pthread_mutex_lock(&console->lock);
    reader = console->readers[--console->n_readers];
    pthread_mutex_unlock(&console->lock);
    job->unfinished = job_turn(job, reader);
    pthread_mutex_lock(&console->lock);
    console->readers[console->n_readers++] = reader;
    pthread_mutex_unlock(&console->lock);
}

static void on_turn_done(struct pool_job *turn, int err)
{
    struct job *job = container_of(turn, struct job, turn);

    if (err < 0)
        end_job(job, err);
    if (err < 0 || !job->unfinished)
        shard_post(job->shard, &job->back);
    else if (job->on_loop != NULL)
        node_run(job->console->config.node, &job->there);
    else
        job_resume(job);
}

/* ---- on the shard ---- */

static void forget_job(struct responder *responder)
{
    struct job *job = container_of(responder, struct job, responder);

    if (!job->started) {
        shard_timer_clear(job->shard, &job->wait);
        job_free(job);
        return;
    }
    job->x = NULL;
    atomic_store(&job->gone, true);
}

/* The size is not checked here: http_take_body limits a request body. */
void job_add_body(struct job *job, struct bytes part)
{
    buf_append(&job->body, part.data, part.len);
}

void job_set_token(struct job *job, struct bytes token)
{
    job->caller.token =
        token.len > 0
            ? bytes_of(arena_dup(&job->arena, token.data, token.len), token.len)
            : (struct bytes){0};
}

/* A job that has already sent a chunk is exempt from the limits. The caller
 * holds console->lock. */
static bool exceeds_job_limits(const struct console *console,
                               const struct job *job)
{
    return !job->begun &&
           (console->n_jobs >= JOBS_MAX ||
            pool_waiting(console->pool, job->owner) >= JOBS_OF_ONE_MAX);
}

static void start_job(struct responder *responder)
{
    struct job *job = container_of(responder, struct job, responder);
    struct console *console = job->console;
    int err;

    if (!job->begun)
        job->owner = owner_of(job);
    job->turn.caller = job->owner;
    pthread_mutex_lock(&console->lock);
    err = exceeds_job_limits(console, job)
              ? ERR_TOO_MANY_REQUESTS
              : pool_submit(console->pool, &job->turn);
    if (err == 0) {
        job->started = true;
        console->n_jobs++;
    }
    pthread_mutex_unlock(&console->lock);
    if (err == 0)
        return;
    http_set_user(job->x, NULL);
    fail_job(job, err);
    job_free(job);
}

static bool job_may_start(const struct job *job)
{
    struct node_health health = node_health(job->console->config.node);

    return health.stage >=
           (job->endpoint->examines ? NODE_LAGGING : health.first_read_stage);
}

/* Starts the job once the member has caught up far enough. As in await_client,
 * only the exchange and its shard refer to the job meanwhile. */
static void admit_job(struct shard_timer *timer)
{
    struct job *job = container_of(timer, struct job, wait);
    uint64_t now_ns = clock_mono_ns();

    if (job_may_start(job)) {
        start_job(&job->responder);
    } else if (now_ns < job->wait_end_ns) {
        shard_timer_set(job->shard, &job->wait, now_ns + JOB_POLL_NS);
    } else {
        http_set_user(job->x, NULL);
        fail_job(job, err_set(&job->msg, ERR_TIMEOUT,
                              "chorad: this member has not caught up since "
                              "its startup; try again, or use another member"));
        job_free(job);
    }
}

static void on_job_received(struct responder *responder)
{
    struct job *job = container_of(responder, struct job, responder);

    job->wait_end_ns =
        clock_mono_ns() + node_timeout_ns(job->console->config.node);
    admit_job(&job->wait);
}

/* "127.0.0.1:40312" -> "127.0.0.1" */
static char *peer_address(struct arena *arena, const char *peer)
{
    size_t len = peer_without_port(peer).len;
    char *address = arena_dup(arena, peer, len + 1);

    address[len] = '\0';
    return address;
}

struct job *job_new(struct http_exchange *x, struct console *console,
                    const struct endpoint *endpoint)
{
    struct job *job = mem_zalloc(sizeof(*job));
    const char *token = http_value(x, "authorization");

    job->responder =
        (struct responder){.closed = forget_job, .received = on_job_received};
    shard_timer_init(&job->wait, admit_job);
    job->console = console;
    job->caller.auth = console->auth;
    job->endpoint = endpoint;
    job->x = x;
    job->shard = http_shard(x);
    job->turn.run = run_turn;
    job->turn.done = on_turn_done;
    job->back.run = on_job_back;
    job->there.run = on_loop;
    job_set_token(job, bytes_of(token, strlen(token)));
    job->peer = peer_address(&job->arena, connection_peer(http_connection(x)));
    http_set_user(x, job);
    return job;
}

/* ---- lifecycle ---- */

void jobs_open(struct console *console)
{
    CHECK(pthread_mutex_init(&console->lock, NULL) == 0);
    CHECK(pthread_cond_init(&console->changed, NULL) == 0);
    list_init(&console->admin_requests);
    for (size_t i = 0; i < CONSOLE_THREADS; i++)
        CHECK(mvcc_reader_open(console->mvcc, &console->readers[i]) == 0);
    console->n_readers = CONSOLE_THREADS;
    console->pool = pool_open(&(struct pool_config){
        .name = "console",
        .threads_min = CONSOLE_THREADS,
        .threads_max = CONSOLE_THREADS,
        .waiting_max = POOL_UNLIMITED, /* start_job applies the limits */
        .keeps_threads = true,
        .serial_callers = true,
    });
}

void jobs_stop(struct console *console)
{
    pool_stop(console->pool);
    for (size_t i = 0; i < CONSOLE_THREADS; i++)
        mvcc_reader_close(console->readers[i]);
    admin_requests_stop(console);
    pthread_mutex_lock(&console->lock);
    /* Wait until the shards have taken back all jobs, which point to the
     * console. */
    while (console->n_jobs > 0)
        pthread_cond_wait(&console->changed, &console->lock);
    pthread_mutex_unlock(&console->lock);
}

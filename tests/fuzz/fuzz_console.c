/* What a page may ask the console for: the first byte chooses the endpoint, the
 * rest is the request's body. Whatever is asked, the answer is an error or JSON
 * in UTF-8 of a bounded length. */
#include "api/console/internal.h"
#include "api/console/live_stream.h"
#include "api/console/samples.h"
#include "api/console/times.h"
#include "fuzz_store.h"

#include "chorad/base/utf8.h"

#define ANSWER_MAX ((size_t)4 * 1024 * 1024)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct endpoint endpoints[] = {
    {"tree", tree_run},
    {"search", search_run, search_end},
    {"history", history_run},
    {"changes", changes_run, changes_end},
    {"times", times_run},
    {"permit", permit_run},
    {"live", live_run, live_end},
    {"samples", samples_run},
    {"export", transfer_run, transfer_end},
    {"recent", recent_run, recent_end},
};
#define ENDPOINTS (sizeof(endpoints) / sizeof(endpoints[0]))

static struct fuzz_store store;
static struct console console;
static struct mvcc_reader *reader;

/* Keys of few bytes, some of them no text, with a past and deletions. */
static void put_keys(struct mvcc *mvcc)
{
    static const char letters[] = "/a/b\xff\xc3\xa9";

    for (unsigned i = 0; i < 400; i++) {
        size_t at = i % 6;
        struct bytes key = bytes_of(letters + at, 1 + i % (8 - at));

        mvcc_txn_begin(mvcc);
        if (i % 7 == 0)
            (void)mvcc_txn_delete(mvcc, key, bytes_of(NULL, 0));
        else
            mvcc_txn_put(mvcc, key, bytes_of(letters, i % 9), i % 3);
        (void)mvcc_txn_end(mvcc);
    }
}

static void open_console(void)
{
    static const struct mvcc_config config = {.only_reads = true};
    struct metric_total totals[FIGURES_N];
    struct errmsg msg;

    fuzz_store_open(&store);
    CHECK(mvcc_open(store.store, &config, NULL, NULL, &console.mvcc, &msg) ==
          0);
    atomic_store(&store.mvcc, console.mvcc);
    CHECK(auth_open(store.store, NULL, 4, &console.auth, &msg) == 0);
    CHECK(mvcc_reader_open(console.mvcc, &reader) == 0);
    put_keys(console.mvcc);
    console.times = times_new(0, 100);
    times_add(console.times, 10, 300);
    figures_read(totals);
    console.samples = samples_new(0, totals);
    for (uint64_t ms = 0; ms < 20000; ms += 1000)
        samples_add(console.samples, ms, totals);
    /* It has no threads, so job_resume only calls ignore_turn. */
    console.pool = pool_open(&(struct pool_config){0});
    CHECK(pthread_mutex_init(&console.lock, NULL) == 0);
    CHECK(pthread_cond_init(&console.changed, NULL) == 0);
}

static void check_text(struct bytes text)
{
    CHECK(text.len < ANSWER_MAX);
    CHECK(utf8_is_valid(text));
}

static void ignore_turn(struct pool_job *turn, int err)
{
    (void)turn;
    (void)err;
}

/* What is looked up on the loop comes back at once, and a client takes each
 * piece. */
static void run_job(struct job *job)
{
    while (job_turn(job, reader))
        if (job->on_loop != NULL)
            job->on_loop(job);
    CHECK(job->err <= 0);
    if (job->err < 0)
        return;
    check_text(bytes_of(job->text.data, job->text.len));
    if (job->in_pieces)
        run_job(job);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct job *job;

    if (size == 0)
        return 0;
    if (reader == NULL)
        open_console();
    job = mem_zalloc(sizeof(*job));
    job->console = &console;
    job->caller.auth = console.auth;
    job->endpoint = &endpoints[data[0] % ENDPOINTS];
    job->peer = "";
    job->turn.done = ignore_turn;
    job_add_body(job, bytes_of(data + 1, size - 1));
    run_job(job);
    if (job->endpoint->run == live_run && job->err == 0) {
        struct live_stream *stream = job->state;

        live_stream_write(stream, reader);
        check_text(bytes_of(stream->lines.data, stream->lines.len));
    }
    job_free(job);
    return 0;
}

/* Applies entries to a store outside a member: without a clock, a quota or a leader. */
#include "internal.h"

#include "chorad/base/check.h"
#include <inttypes.h>
#include <semaphore.h>

#define PENDING_BYTES_MAX ((uint64_t)32 << 20)
#define COMPACT_BATCH 20000
/* A member raises shorter TTLs to its own minimum when it loads the leases. */
#define MIN_TTL_S 1
/* For logs of etcd before 3.5, which hold passwords in clear. etcd's default. */
#define BCRYPT_COST 10

static void on_replay_flushed(void *arg, uint64_t seq)
{
    const struct machine *machine = arg;

    if (machine->mvcc != NULL)
        mvcc_flushed(machine->mvcc, seq);
}

static void on_replay_failed(void *arg, int err, const struct errmsg *msg)
{
    struct machine *machine = arg;

    (void)err;
    machine->failure = *msg;
}

static void attach_replayed_lease(void *arg, int64_t lease, struct bytes key)
{
    lessor_attach(arg, lease, key);
}

static int open_machine_auth(struct machine *m, struct errmsg *msg)
{
    struct auth_tokens *tokens;
    /* Entries carry their user, so no tokens are needed. */
    int err = auth_tokens_open("", 0, &tokens, msg);

    if (err < 0)
        return err;
    err = auth_open(m->store, tokens, BCRYPT_COST, &m->auth, msg);
    if (err < 0)
        auth_tokens_close(tokens);
    return err;
}

int machine_open(struct machine *m, const char *dir, bool durable,
                 struct errmsg *msg)
{
    struct store_config store = {.dir = dir,
                                 .no_sync = !durable,
                                 .flushed = on_replay_flushed,
                                 .failed = on_replay_failed,
                                 .arg = m};
    struct mvcc_config mvcc = {.compact_batch = COMPACT_BATCH,
                               .compact_pause_ns = 1};
    uint64_t index;
    uint64_t term;
    int err = store_open(&store, &m->store, msg);

    if (err == 0)
        err = lessor_open(m->store, MIN_TTL_S, &m->lessor, msg);
    if (err == 0)
        err = alarms_open(m->store, &m->alarms, msg);
    if (err == 0)
        err = cluster_open(m->store, &m->cluster, msg);
    if (err == 0)
        err = mvcc_open(m->store, &mvcc, attach_replayed_lease, m->lessor,
                        &m->mvcc, msg);
    if (err == 0)
        err = open_machine_auth(m, msg);
    if (err < 0)
        return err;
    m->apply = apply_new(&(struct apply_config){.store = m->store,
                                                .mvcc = m->mvcc,
                                                .lessor = m->lessor,
                                                .cluster = m->cluster,
                                                .alarms = m->alarms,
                                                .auth = m->auth});
    /* Opening may queue writes, and may resume a compaction. */
    store_consistent_index(m->store, &index, &term);
    store_mark(m->store, index, term);
    return machine_settle(m, msg);
}

static int report_store_failure(struct machine *m, int err, struct errmsg *msg)
{
    store_stop(m->store);
    return err_set(msg, err, "failed to write the store: %s",
                   m->failure.text[0] != '\0' ? m->failure.text
                                              : err_text(err));
}

struct barrier_job {
    sem_t finished;
    int err;
};

static int64_t step_barrier_job(void *arg, struct store_txn *txn)
{
    (void)arg;
    (void)txn;
    return -1;
}

static void finish_barrier_job(void *arg, int err)
{
    struct barrier_job *job = arg;

    job->err = err;
    CHECK(sem_post(&job->finished) == 0);
}

int machine_settle(struct machine *m, struct errmsg *msg)
{
    struct barrier_job job;
    int err = store_flush_wait(m->store);

    if (err < 0)
        return report_store_failure(m, err, msg);
    /* Jobs run in order, so this one ends after every compaction. */
    CHECK(sem_init(&job.finished, 0, 0) == 0);
    store_job(m->store, step_barrier_job, finish_barrier_job, &job);
    while (sem_wait(&job.finished) != 0)
        continue;
    (void)sem_destroy(&job.finished);
    return job.err < 0 ? report_store_failure(m, job.err, msg) : 0;
}

int machine_apply(struct machine *m, const struct raft_entry *entry,
                  struct errmsg *msg)
{
    int64_t compacted = mvcc_compacted(m->mvcc);
    struct apply_result result = {0};
    int err = 0;

    /* An entry that the cluster rejected is rejected here too, in result.err. */
    if (entry->type == RAFT_ENTRY_NORMAL)
        err =
            apply_entry(m->apply, &(struct apply_job){.entry = entry}, &result);
    else
        store_mark(m->store, entry->index, entry->term);
    buf_close(&result.body);
    if (err < 0)
        return err_set(msg, err, "failed to apply entry %" PRIu64 ": %s",
                       entry->index, err_text(err));
    if (mvcc_compacted(m->mvcc) != compacted ||
        store_pending_bytes(m->store) > PENDING_BYTES_MAX)
        return machine_settle(m, msg);
    return 0;
}

void machine_close(struct machine *m)
{
    apply_free(m->apply);
    /* No callback of the store may run while the index is freed. */
    if (m->store != NULL)
        store_stop(m->store);
    if (m->mvcc != NULL)
        mvcc_close(m->mvcc);
    if (m->store != NULL)
        store_close(m->store);
    lessor_close(m->lessor);
    alarms_close(m->alarms);
    auth_close(m->auth);
    cluster_close(m->cluster);
}

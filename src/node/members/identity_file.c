/* Loads, creates and saves this member's identity file (chorad/identity.h). The file
 * is in the WAL directory, because the WAL holds the votes and acknowledgements that
 * the directory id stands for. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/data_dir.h"

#include <openssl/sha.h>
#include <stdlib.h>

#define REPLACE_MEMBER                                                         \
    "remove this member with `etcdctl member remove`, empty its data "         \
    "directory and add it again"

static uint64_t random_id(void)
{
    return random_u64() | 1;
}

/* A failure to write the store's copy is ignored. That copy serves checks at
 * startup (startup/inspect.c), and the member can run without it. */
static int write_identity(const struct members *members,
                          const struct identity *identity, struct errmsg *msg)
{
    struct data_path kv_dir = data_path(members->config->data_dir, DATA_STORE);
    int err = identity_write_file(members->wal_dir, identity, msg);

    if (err == 0)
        (void)identity_write_file(kv_dir.text, identity, NULL);
    return err;
}

int members_save_identity(struct members *members, struct errmsg *msg)
{
    int err;

    CHECK(!members->saving_identity);
    err = write_identity(members, &members->identity, msg);
    if (err == 0) {
        members->saved_identity = members->identity;
        members->identity_changed = false;
    }
    return err;
}

struct identity_save {
    struct node_work work;
    struct members *members;
    struct identity identity;
    int err;
    struct errmsg msg;
};

static void run_identity_save(struct node_work *work)
{
    struct identity_save *save = container_of(work, struct identity_save, work);

    save->err = write_identity(save->members, &save->identity, &save->msg);
}

static void end_identity_save(struct node_work *work)
{
    struct identity_save *save = container_of(work, struct identity_save, work);
    struct members *members = save->members;

    members->saving_identity = false;
    if (save->err < 0)
        engine_fail(members->engine, "writing the identity file",
                    save->msg.text);
    else
        members->saved_identity = save->identity;
    free(save);
}

void members_save_identity_later(struct members *members)
{
    struct identity_save *save;

    if (!members->identity_changed || members->saving_identity ||
        members->engine->stopping)
        return;
    save = mem_alloc(sizeof(*save));
    *save = (struct identity_save){
        .work = {run_identity_save, end_identity_save, NODE_QUEUE_CLEANUP},
        .members = members,
        .identity = members->identity,
    };
    members->identity_changed = false;
    members->saving_identity = true;
    engine_work(members->engine, &save->work);
}

int members_drop_identity(const char *wal_dir, struct errmsg *msg)
{
    struct data_path path = data_path(wal_dir, DATA_NAME_IDENTITY);

    return file_exists(path.text) ? file_remove_durably(path.text, msg) : 0;
}

int members_mark_wal_lost(const char *wal_dir, uint64_t member_id,
                          struct errmsg *msg)
{
    struct identity identity;
    int err = identity_read_file(wal_dir, member_id, &identity, msg);

    identity.wal_lost = true;
    return err < 0 ? err : identity_write_file(wal_dir, &identity, msg);
}

int members_mark_wal_unchecked(const char *wal_dir, uint64_t member_id,
                               struct errmsg *msg)
{
    struct identity identity;
    int err = identity_read_file(wal_dir, member_id, &identity, msg);

    /* etcd and chorad 0.1 write no identity. */
    if (err == ERR_NOTFOUND || (err == 0 && identity.n < 2))
        return 0;
    identity.wal_unchecked = true;
    return err < 0 ? err : identity_write_file(wal_dir, &identity, msg);
}

static int read_identity(struct members *members, const char *wal_dir,
                         struct errmsg *msg)
{
    struct errmsg why = {""};
    int err = identity_read_file(wal_dir, members->domain->member_id,
                                 &members->identity, &why);

    if (err == 0)
        return 0;
    return err_set(msg, err, "%s%s", why.text,
                   err == ERR_CORRUPT ? ": " REPLACE_MEMBER : "");
}

static void create_identity(struct members *members,
                            const struct cluster_start *start, uint64_t term)
{
    struct identity *identity = &members->identity;
    bool founds = start->self != 0 && !start->join;

    *identity = (struct identity){0};
    (void)identity_add(identity, (struct identity_entry){
                                     members->domain->member_id, random_id()});
    /* Founding and restoring both start in term 1, and the first leader's term
     * is at least 2. A member that joins or is upgraded learns the origin from
     * its peers, if one of them knows it. */
    if (founds || (start->self == 0 && term == 1))
        identity->origin = (uint64_t)mvcc_revision(members->domain->mvcc);
    if (founds && members->config->bootstrap_require_all)
        for (size_t i = 0; i < start->list.n; i++)
            (void)identity_add(
                identity, (struct identity_entry){start->list.members[i].id});
}

int members_load_identity(struct members *members, const char *wal_dir,
                          const struct cluster_start *start, uint64_t term,
                          struct errmsg *msg)
{
    struct identity *identity = &members->identity;
    const struct node_config *config = members->config;
    struct identity copy;
    bool changed;
    int err;

    members->wal_dir = wal_dir;
    members->started_empty = mvcc_revision(members->domain->mvcc) == 1;
    err = read_identity(members, wal_dir, msg);
    if (err < 0 && err != ERR_NOTFOUND)
        return err;
    changed = err == ERR_NOTFOUND;
    if (changed)
        create_identity(members, start, term);
    if (identity_awaited(identity) != 0 &&
        (!config->bootstrap_require_all || config->force_new_cluster)) {
        identity_stop_waiting(identity);
        changed = true;
    }
    changed |=
        identity_read_file(members->domain->dir, members->domain->member_id,
                           &copy, NULL) < 0 ||
        copy.history != identity->history;
    members->saved_identity = *identity;
    return changed ? members_save_identity(members, msg) : 0;
}

static void set_history(struct members *members, uint64_t id, uint64_t term)
{
    members->identity_changed = true;
    members->identity.history = id;
    members->identity.history_term = term;
    log_info("starting a new history", LOG_HEX("history-id", id),
             LOG_U64("term", term));
}

void members_choose_history(struct members *members, uint64_t term)
{
    set_history(members, random_id(), term);
}

/* Returns whether the Raft log in memory has every entry after those of term 1,
 * which the founding or restore wrote. Returns false if the origin is unknown,
 * because other clusters may then have copies of this log. */
static bool log_starts_at_origin(const struct members *members)
{
    const struct raft *raft = members->engine->raft;
    uint64_t term;

    return members->identity.origin != 0 &&
           raft_term_at(raft, raft_first_index(raft) - 1, &term) == 0 &&
           term <= 1;
}

/* Returns 0 until a request has been applied. A request's id contains the start time and
 * random bits, which distinguish two foundings with the same flags. */
static uint64_t hash_first_request(const struct engine *engine)
{
    for (uint64_t i = raft_first_index(engine->raft); i <= engine->applied;
         i++) {
        const struct raft_entry *entry = raft_entry_at(engine->raft, i);
        uint8_t sum[SHA256_DIGEST_LENGTH];

        if (entry->term > 1 && entry->type == RAFT_ENTRY_NORMAL &&
            entry->len > 0)
            return le_get_u64(SHA256(entry->data, entry->len, sum)) | 1;
    }
    return 0;
}

bool members_choose_first_history(struct members *members)
{
    uint64_t id = log_starts_at_origin(members)
                      ? hash_first_request(members->engine)
                      : random_id();

    if (id == 0)
        return false;
    members->identity.first = true;
    set_history(members, id, members->engine->term);
    return true;
}

int members_begin_history(struct members *members, uint64_t term,
                          struct errmsg *msg)
{
    members_choose_history(members, term);
    return members_save_identity(members, msg);
}

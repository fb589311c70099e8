/* Loads, creates and saves this member's identity file (chorad/identity.h). The file
 * is in the WAL directory, because the WAL holds the votes and acknowledgements that
 * the directory id stands for. */
#include "internal.h"

#include "chorad/base/check.h"

#include <stdlib.h>

#define REPLACE_MEMBER                                                         \
    "remove this member with `etcdctl member remove`, empty its data "         \
    "directory and add it again"

int standing_save_identity(struct standing *standing, struct errmsg *msg)
{
    int err;

    CHECK(!standing->saving_identity);
    standing->identity.saves++;
    err = standing_write_identity(standing->config, &standing->identity, msg);
    if (err == 0) {
        standing->saved_identity = standing->identity;
        standing->identity_changed = false;
    }
    return err;
}

struct identity_save {
    struct node_work work;
    struct standing *standing;
    struct identity identity;
    int err;
    struct errmsg msg;
};

static void run_identity_save(struct node_work *work)
{
    struct identity_save *save = container_of(work, struct identity_save, work);

    save->err = standing_write_identity(save->standing->config, &save->identity,
                                        &save->msg);
}

static void end_identity_save(struct node_work *work)
{
    struct identity_save *save = container_of(work, struct identity_save, work);
    struct standing *standing = save->standing;

    CHECK(standing->saving_identity);
    standing->saving_identity = false;
    if (save->err < 0)
        engine_fail(standing->engine, "writing the identity file",
                    save->msg.text);
    else
        standing->saved_identity = save->identity;
    free(save);
}

void standing_save_identity_later(struct standing *standing)
{
    struct identity_save *save;

    if (!standing->identity_changed || standing->saving_identity ||
        engine_is_stopping(standing->engine))
        return;
    standing->identity.saves++;
    save = mem_alloc(sizeof(*save));
    *save = (struct identity_save){
        .work = {run_identity_save, end_identity_save, NODE_QUEUE_CLEANUP},
        .standing = standing,
        .identity = standing->identity,
    };
    standing->identity_changed = false;
    standing->saving_identity = true;
    engine_work(standing->engine, &save->work);
}

static int read_identity(struct standing *standing, const char *wal_dir,
                         struct errmsg *msg)
{
    struct errmsg why = {""};
    int err = identity_read_file(wal_dir, standing->domain->member_id,
                                 &standing->identity, &why);

    if (err == 0)
        return 0;
    return err_set(msg, err, "%s%s", why.text,
                   err == ERR_CORRUPT ? ": " REPLACE_MEMBER : "");
}

/* A restore's mark in the store has no entries. It has the origin, unless that is the revision. */
static struct identity read_restore_mark(const struct standing *standing)
{
    struct identity mark;

    /* The startup has already failed if this file gave an I/O error. */
    (void)identity_read_file(standing->domain->dir, 0, &mark, NULL);
    return mark.n == 0 ? mark : (struct identity){0};
}

static void create_identity(struct standing *standing,
                            const struct cluster_start *start, uint64_t term)
{
    struct identity *identity = &standing->identity;
    bool founds = start->self != 0 && !start->join;
    bool is_restored = start->self == 0 && term == 1;

    *identity =
        is_restored ? read_restore_mark(standing) : (struct identity){0};
    (void)identity_add(identity,
                       (struct identity_entry){standing->domain->member_id,
                                               standing_random_id()});
    /* Founding and restoring both start in term 1, and the first leader's term
     * is at least 2. A member that joins or is upgraded learns the origin from
     * its peers, if one of them knows it. */
    if ((founds || is_restored) && identity->origin == 0)
        identity->origin = (uint64_t)mvcc_revision(standing->domain->mvcc);
    if (founds && standing->config->flags.bootstrap_require_all)
        for (size_t i = 0; i < start->list.n; i++)
            (void)identity_add(
                identity, (struct identity_entry){start->list.members[i].id});
}

int standing_load_identity(struct standing *standing, const char *wal_dir,
                           const struct cluster_start *start, uint64_t term,
                           struct errmsg *msg)
{
    struct identity *identity = &standing->identity;
    const struct node_config *config = standing->config;
    struct identity copy;
    bool changed;
    int err;

    CHECK(!engine_has_raft(standing->engine));
    standing->started_empty = mvcc_revision(standing->domain->mvcc) == 1;
    err = read_identity(standing, wal_dir, msg);
    if (err < 0 && err != ERR_NOTFOUND)
        return err;
    changed = err == ERR_NOTFOUND;
    if (changed)
        create_identity(standing, start, term);
    if (identity_awaited(identity) != 0 &&
        (!config->flags.bootstrap_require_all ||
         config->flags.force_new_cluster)) {
        identity_stop_waiting(identity);
        changed = true;
    }
    changed |=
        identity_read_file(standing->domain->dir, standing->domain->member_id,
                           &copy, NULL) < 0 ||
        copy.history != identity->history;
    standing->saved_identity = *identity;
    return changed ? standing_save_identity(standing, msg) : 0;
}

const struct identity *standing_identity(const struct standing *standing)
{
    return &standing->identity;
}

const struct identity *standing_saved_identity(const struct standing *standing)
{
    return &standing->saved_identity;
}

/* A loss is recorded even while a heartbeat can still refute it. */
bool standing_record_findings(struct standing *standing)
{
    struct identity *identity = &standing->identity;
    bool lost = standing->lost_entries || (standing->loss_claim.term != 0 &&
                                           standing->loss_claim.ticks > 0);
    bool removed =
        standing->removal == OWN_REMOVAL_VERIFIED && identity->history != 0;

    standing->identity_changed |=
        identity->wal_lost != lost || identity->removed != removed;
    identity->wal_lost = lost;
    identity->removed = removed;
    standing_save_identity_later(standing);
    return standing->saved_identity.wal_lost == lost &&
           standing->saved_identity.removed == removed;
}

void standing_note_backup(struct standing *standing, uint64_t url_sum,
                          bool encrypted)
{
    struct identity *identity = &standing->identity;

    identity->backup_url = url_sum;
    identity->backup_history = identity->history;
    identity->backup_encrypted = encrypted;
    standing->identity_changed = true;
}

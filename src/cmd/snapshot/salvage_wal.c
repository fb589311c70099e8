/* Applies the WAL's entries that a salvaged database lacks, as far as they can be read. */
#include "salvage.h"

#include "chorad/base/file.h"
#include "chorad/cluster.h"
#include "chorad/data_dir.h"
#include "chorad/identity.h"
#include "chorad/replay.h"
#include "chorad/wal.h"

#include <inttypes.h>
#include <stdlib.h>

struct wal_salvage {
    struct salvage *s;
    struct replay *replay;
    uint64_t commit; /* of an intact WAL */
    struct errmsg *msg;
};

static int salvage_entry(struct wal_salvage *w, const struct raft_entry *entry)
{
    w->s->index = entry->index;
    w->s->term = entry->term;
    /* The replay skips membership changes, so each one is assumed to have added
     * a voter. */
    w->s->has_other_voters |= entry->type != RAFT_ENTRY_NORMAL;
    return replay_apply(w->replay, entry, w->msg);
}

enum kinship { KINSHIP_UNKNOWN, KINSHIP_RELATED, KINSHIP_UNRELATED };

/* Compares the identity files of the store and of a WAL. */
static enum kinship wal_kinship(const struct database *db, const char *wal_dir)
{
    struct identity of_store;
    struct identity of_wal;

    if (identity_read_file(db->kv_dir, 0, &of_store, NULL) != 0 ||
        identity_read_file(wal_dir, 0, &of_wal, NULL) != 0 || of_store.n == 0)
        return KINSHIP_UNKNOWN;
    return identity_is_related(&of_wal, &of_store) ? KINSHIP_RELATED
                                                   : KINSHIP_UNRELATED;
}

int salvage_find_wal(struct salvage *s, struct errmsg *msg)
{
    const struct restore_request *request = s->request;
    bool exists;
    int err;

    if (request->host_wal_dir == NULL || s->db.wal_dir == NULL ||
        !file_is_same(s->db.file,
                      data_path(request->host_data_dir, DATA_STORE_FILE).text))
        return 0;
    err = wal_exists(request->host_wal_dir, &exists, msg);
    if (err == 0 && exists &&
        wal_kinship(&s->db, request->host_wal_dir) != KINSHIP_UNRELATED) {
        free(s->db.wal_dir);
        s->db.wal_dir = mem_strdup(request->host_wal_dir);
    }
    return err;
}

/* Returns whether the WAL belongs to this database. A matching term does not
 * prove that, because two clusters can have the same term at an index, and even
 * the same IDs. If either identity file is missing, as in chorad 0.1, the only
 * check is that the store lists the WAL's member. `log` is NULL if the WAL is
 * damaged. */
static bool is_own_wal(const struct wal_salvage *w,
                       const struct wal_contents *log)
{
    enum kinship kinship = wal_kinship(&w->s->db, w->s->db.wal_dir);

    if (kinship != KINSHIP_UNKNOWN)
        return kinship == KINSHIP_RELATED;
    return log != NULL &&
           (w->s->index == 0 || cluster_find(replay_cluster(w->replay),
                                             log->metadata.node_id) != NULL);
}

/* Applies committed entries until one cannot be read. This needs no snapshot record, and
 * no segment before the one with the store's last entry, whose term must match. */
static int salvage_readable(struct wal_salvage *w)
{
    const struct salvage *s = w->s;
    struct wal_cursor *cursor =
        wal_cursor_open(s->db.wal_dir, s->index > 0 ? s->index : 1);
    struct raft_entry entry;
    int err = 0;

    while (err == 0 && wal_cursor_next(cursor, (struct wal_position){0}, &entry,
                                       NULL) == 0) {
        if (entry.index > s->index)
            err = salvage_entry(w, &entry);
        else if (entry.term != s->term)
            break;
    }
    wal_cursor_close(cursor);
    return err;
}

/* Applies the entry if it is known to be committed. The WAL's commit index can
 * lag, but if this member is the only voter, all of its entries are
 * committed. */
static int salvage_committed(void *arg, const struct raft_entry *entry,
                             struct errmsg *msg)
{
    struct wal_salvage *w = arg;

    (void)msg;
    if (w->s->has_other_voters && entry->index > w->commit)
        return 0;
    return salvage_entry(w, entry);
}

static int salvage_contents(struct wal_salvage *w,
                            const struct wal_contents *log)
{
    const struct wal_visit visit = {
        .after = w->s->index, .entry = salvage_committed, .arg = w};

    w->commit = log->hard_state.commit;
    return wal_contents_visit(log, &visit, w->msg);
}

static int salvage_intact_wal(struct wal_salvage *w,
                              const struct wal_contents *log)
{
    struct salvage *s = w->s;
    int err = 0;

    if (!is_own_wal(w, log)) {
        (void)err_set(&s->wal_problem, ERR_CORRUPT,
                      "the WAL in %s belongs to another database",
                      s->db.wal_dir);
        return 0;
    }
    s->has_other_voters = cluster_has_other_voter(replay_cluster(w->replay),
                                                  log->metadata.node_id);
    s->wal_end = wal_contents_last(log);
    if (s->index < log->snapshot.index && !s->db.is_file)
        err = salvage_readable(w);
    if (err < 0 ||
        wal_contents_check_applied(log, s->index, s->term, &s->wal_problem) < 0)
        return err;
    s->wal = SALVAGE_WAL_SOUND;
    return s->db.is_file ? 0 : salvage_contents(w, log);
}

static int salvage_wal(struct wal_salvage *w)
{
    struct salvage *s = w->s;
    const struct wal_options options = {.tail_only = true};
    struct wal_contents log;
    int err = s->db.wal_dir != NULL
                  ? wal_read(s->db.wal_dir, &options, &log, &s->wal_problem)
                  : ERR_NOTFOUND;

    s->wal = err == ERR_NOTFOUND ? SALVAGE_WAL_ABSENT : SALVAGE_WAL_UNUSABLE;
    if (err < 0)
        return err != ERR_NOTFOUND && !s->db.is_file && is_own_wal(w, NULL)
                   ? salvage_readable(w)
                   : 0;
    err = salvage_intact_wal(w, &log);
    wal_contents_close(&log);
    return err;
}

int salvage_replay(struct salvage *s, const char *kv_dir, struct errmsg *msg)
{
    struct wal_salvage w = {.s = s, .msg = msg};
    size_t members;
    int err = replay_open_store(kv_dir, &w.replay, &s->term, msg);

    if (err == 0) {
        s->index = replay_status(w.replay).at.index;
        /* This member's ID is known only from an intact WAL. Until then, any
         * second member counts as another voter. */
        (void)cluster_members(replay_cluster(w.replay), &members);
        s->has_other_voters = members != 1;
        err = salvage_wal(&w);
    }
    if (err == 0)
        err = replay_flush(w.replay, msg);
    s->revision = replay_status(w.replay).at.revision;
    s->replayed = replay_status(w.replay).entries;
    replay_close(w.replay);
    return err;
}

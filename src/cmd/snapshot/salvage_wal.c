/* Applies the WAL's entries that a salvaged database lacks, as far as they can be read. */
#include "salvage.h"

#include "chorad/base/file.h"
#include "chorad/cluster.h"
#include "chorad/data_dir.h"
#include "chorad/replay.h"
#include "chorad/wal.h"

#include <inttypes.h>
#include <stdlib.h>

struct wal_salvage {
    struct salvage *s;
    struct replay *replay;
    /* Both are known only from an intact WAL. */
    uint64_t commit;
    uint64_t member_id;
    bool is_foreign; /* the WAL belongs to another store */
    struct errmsg *msg;
};

/* The replay skips membership changes, so each one is assumed to have added a voter, except
 * the one with which this member has founded the cluster. */
static bool may_add_other_voter(const struct wal_salvage *w,
                                const struct raft_entry *entry)
{
    struct raft_conf_change cc;

    return entry->type != RAFT_ENTRY_NORMAL &&
           (entry->index > 1 ||
            raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) <
                0 ||
            cc.change_count != 1 || cc.changes[0].node_id != w->member_id);
}

static int salvage_entry(struct wal_salvage *w, const struct raft_entry *entry)
{
    w->s->index = entry->index;
    w->s->term = entry->term;
    w->s->has_other_voters |= may_add_other_voter(w, entry);
    return replay_apply(w->replay, entry, w->msg);
}

/* Applies committed entries up to `last`, or until one cannot be read. This needs no snapshot record, and
 * no segment before the one with the store's last entry, whose term must match. */
static int salvage_readable(struct wal_salvage *w, uint64_t last)
{
    const struct salvage *s = w->s;
    struct wal_cursor *cursor =
        wal_cursor_open(s->db.wal_dir, s->index > 0 ? s->index : 1);
    struct raft_entry entry;
    int err = 0;

    while (err == 0 && s->index < last &&
           wal_cursor_next(cursor, (struct wal_position){0}, &entry, NULL) ==
               0) {
        if (entry.index > s->index)
            err = salvage_entry(w, &entry);
        else if (entry.term != s->term)
            break;
    }
    wal_cursor_close(cursor);
    return err;
}

/* The WAL's commit index can lag, so an entry after it may have been acknowledged. A restore with a
 * hook is the new cluster's only source, and keeps all entries, as a recovery does. Any other
 * keeps those that are known to be committed, which are all if this member is the only voter. */
static int salvage_if_kept(void *arg, const struct raft_entry *entry,
                           struct errmsg *msg)
{
    struct wal_salvage *w = arg;

    (void)msg;
    if (w->s->request->hook == NULL && w->s->has_other_voters &&
        entry->index > w->commit)
        return 0;
    return salvage_entry(w, entry);
}

static int salvage_contents(struct wal_salvage *w,
                            const struct wal_contents *log)
{
    const struct wal_visit visit = {
        .after = w->s->index, .entry = salvage_if_kept, .arg = w};

    w->commit = log->hard_state.commit;
    return wal_contents_visit(log, &visit, w->msg);
}

/* `log` is NULL if the WAL is damaged. */
static struct continuity salvage_continuity(const struct wal_salvage *w,
                                            const struct wal_contents *log)
{
    const struct salvage *s = w->s;
    struct identity copy;
    bool has_copy = identity_read_file(s->db.kv_dir, 0, &copy, NULL) == 0;
    const struct continuity_store store = {has_copy ? &copy : NULL,
                                           {s->index, s->term},
                                           replay_status(w->replay).at.revision,
                                           replay_cluster(w->replay),
                                           replay_store(w->replay)};

    return continuity_decide(&store, s->db.wal_dir, log);
}

/* The entries before the break would give the data of another timeline, or none. */
static int refuse_store_before_break(const struct wal_salvage *w,
                                     const struct errmsg *reason)
{
    const struct salvage *s = w->s;

    return err_set(
        w->msg, ERR_CORRUPT,
        "%s %s: %s. Use another member's data or a backup%s", s->db.file,
        s->index == 0 ? "holds no data" : "is out of date", reason->text,
        s->index == 0 ? ""
                      : ". To restore the older data, pass data.mdb itself");
}

static int salvage_intact_wal(struct wal_salvage *w,
                              const struct wal_contents *log,
                              const struct continuity *found)
{
    struct salvage *s = w->s;
    int err = 0;

    s->wal_problem = found->reason;
    if (w->is_foreign)
        return 0;
    s->has_other_voters = cluster_has_other_voter(replay_cluster(w->replay),
                                                  log->metadata.node_id);
    w->member_id = log->metadata.node_id;
    s->wal_end = wal_contents_last(log);
    if (found->verdict == CONTINUITY_STORE_BEHIND && !s->db.is_file) {
        err = salvage_readable(w, found->checked_to);
        if (err < 0 || wal_contents_check_applied(log, s->index, s->term,
                                                  &s->wal_problem) < 0)
            return err;
    } else if (found->verdict != CONTINUITY_HOLDS) {
        return 0;
    }
    s->wal = SALVAGE_WAL_SOUND;
    return s->db.is_file ? 0 : salvage_contents(w, log);
}

static int salvage_wal(struct wal_salvage *w)
{
    struct salvage *s = w->s;
    const struct wal_options options = {.tail_only = true};
    struct continuity found;
    struct wal_contents log;
    int err = s->db.wal_dir != NULL
                  ? wal_read(s->db.wal_dir, &options, &log, &s->wal_problem)
                  : ERR_NOTFOUND;
    bool is_intact = err == 0;

    s->wal = err == ERR_NOTFOUND ? SALVAGE_WAL_ABSENT : SALVAGE_WAL_UNUSABLE;
    if (err == ERR_NOTFOUND || (!is_intact && s->db.is_file))
        return 0;
    found = salvage_continuity(w, is_intact ? &log : NULL);
    w->is_foreign = found.verdict == CONTINUITY_FOREIGN ||
                    found.verdict == CONTINUITY_OTHER_RESTORE;
    if (found.verdict == CONTINUITY_STORE_LACKS_DATA && !s->db.is_file)
        err = refuse_store_before_break(w, &found.reason);
    else if (is_intact)
        err = salvage_intact_wal(w, &log, &found);
    else
        err = found.verdict == CONTINUITY_STORE_BEHIND
                  ? salvage_readable(w, found.checked_to)
                  : 0;
    if (is_intact)
        wal_contents_close(&log);
    return err;
}

static bool is_hosts_store(const struct salvage *s)
{
    const char *host = s->request->host_data_dir;

    if (host == NULL)
        return false;
    return s->db.is_lost ? file_is_same(s->request->from, host)
                         : file_is_same(s->db.file,
                                        data_path(host, DATA_STORE_FILE).text);
}

/* Tries the WAL that the host's settings name, because member/wal can be empty or outdated
 * there. Old data that was moved back still has its own WAL in member/wal. */
static int salvage_hosts_wal(struct wal_salvage *w)
{
    const struct restore_request *request = w->s->request;
    struct database *db = &w->s->db;
    char *beside_store = db->wal_dir;
    int err;

    db->wal_dir = mem_strdup(
        data_wal_path(request->host_data_dir, request->host_wal_dir).text);
    err = salvage_wal(w);
    if (w->s->wal != SALVAGE_WAL_ABSENT && !w->is_foreign) {
        free(beside_store);
        return err;
    }
    free(db->wal_dir);
    db->wal_dir = beside_store;
    return salvage_wal(w);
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
        err = is_hosts_store(s) ? salvage_hosts_wal(&w) : salvage_wal(&w);
    }
    if (err == 0)
        err = replay_flush(w.replay, msg);
    s->revision = replay_status(w.replay).at.revision;
    s->replayed = replay_status(w.replay).entries;
    replay_close(w.replay);
    return err;
}

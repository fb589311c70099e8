/* Checks every WAL segment, and that the store is consistent with the WAL. */
#include "cmd/check.h"

#include "chorad/base/pb.h"
#include "chorad/raft.h"

#include <inttypes.h>

/* Checks only that the entry can be decoded. Checking its meaning would require
 * applying it. */
static bool is_readable(const struct raft_entry *entry)
{
    struct pb_reader r = {entry->data, entry->data + entry->len};
    struct raft_conf_change cc;
    struct pb_field f;
    int err;

    if (entry->type != RAFT_ENTRY_NORMAL)
        return raft_conf_change_decode(&cc, entry->type, entry->data,
                                       entry->len) == 0;
    while ((err = pb_next(&r, &f)) > 0)
        continue;
    return err == 0;
}

struct entry_check {
    struct check *check;
    uint64_t term; /* of the previous entry */
};

static int check_log_entry(void *arg, const struct raft_entry *entry,
                           struct errmsg *msg)
{
    struct entry_check *state = arg;
    struct check *c = state->check;

    (void)msg;
    /* Terms never decrease within one Raft log, so a decrease suggests that
     * two logs were mixed. */
    if (entry->term < state->term)
        check_found(c,
                    "%s: entry %" PRIu64 " has term %" PRIu64
                    ", but the previous entry has term %" PRIu64,
                    c->place.wal_dir, entry->index, entry->term, state->term);
    state->term = entry->term;
    if (!is_readable(entry))
        check_found(c, "%s: entry %" PRIu64 " cannot be decoded",
                    c->place.wal_dir, entry->index);
    return 0;
}

static void check_log_entries(struct check *c, const struct wal_contents *log)
{
    struct entry_check state = {c, log->snapshot.term};
    struct wal_visit visit = {.entry = check_log_entry, .arg = &state};
    uint64_t term = wal_contents_term(log, c->last_entry);
    struct errmsg msg = {""};

    if (wal_contents_visit(log, &visit, &msg) < 0)
        check_found(c, "%s", msg.text);
    if (log->hard_state.term < term)
        check_found(c,
                    "%s: entries have term %" PRIu64
                    ", but the member's current term is %" PRIu64,
                    c->place.wal_dir, term, log->hard_state.term);
    if (log->hard_state.commit > c->last_entry)
        check_found(
            c, "%s: committed up to %" PRIu64 ", but the WAL ends at %" PRIu64,
            c->place.wal_dir, log->hard_state.commit, c->last_entry);
}

/* Checks all segments, including those that startup no longer reads. */
static void check_whole_log(struct check *c)
{
    struct errmsg msg = {""};
    struct wal_contents log;

    if (wal_read_whole(c->place.wal_dir,
                       &(struct wal_options){.tail_only = true}, &log,
                       &c->segments, &msg) < 0) {
        check_found(c, "%s", msg.text);
        return;
    }
    c->first_entry = log.snapshot.index + 1;
    c->last_entry = wal_contents_last(&log);
    c->commit = log.hard_state.commit;
    check_log_entries(c, &log);
    if (log.repaired && !c->quiet)
        (void)printf("%s: the last write is incomplete; the next startup will "
                     "truncate it\n",
                     c->place.wal_dir);
    wal_contents_close(&log);
}

/* Reads the WAL from its newest snapshot record on, as startup does. */
static void check_store_fits(struct check *c)
{
    struct continuity found;
    struct errmsg msg = {""};
    struct wal_contents log;

    if (wal_read(c->place.wal_dir, &(struct wal_options){.tail_only = true},
                 &log, &msg) < 0) {
        check_found(c, "%s", msg.text);
        return;
    }
    found = place_continuity(&c->place, (uint64_t)c->revision, &log);
    if (found.verdict != CONTINUITY_HOLDS)
        check_found(c, "%s", found.reason.text);
    wal_contents_close(&log);
}

void check_wal(struct check *c)
{
    uint64_t before = c->n;
    bool exists;

    if (wal_exists(c->place.wal_dir, &exists, NULL) == 0 && !exists) {
        check_found(c,
                    "%s has no WAL. If the member has a separate WAL "
                    "directory, first check again with --wal-dir",
                    c->place.wal_dir);
        return;
    }
    check_whole_log(c);
    /* The comparison needs an undamaged WAL, and a store that is undamaged or lost. */
    if (c->n == before && (c->place.store != NULL || c->is_store_lost))
        check_store_fits(c);
}

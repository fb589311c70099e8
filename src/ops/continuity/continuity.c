/* Decides whether a WAL continues a store. */
#include "chorad/continuity.h"

#include "chorad/data_dir.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>

struct pairing {
    const struct continuity_store *store;
    const char *wal_dir;
    const struct wal_contents *log;
    /* Each is zeroed if its file is missing or damaged. */
    struct identity of_store;
    struct identity of_wal;
    bool has_restore_mark; /* no startup has used the store since its restore */
    /* The store may end before entries that `log` does not have. */
    bool is_behind;
    struct wal_breaks breaks; /* set if `is_behind` */
};

/* ---- rule 1 ---- */

static bool has_both_identities(const struct pairing *p)
{
    return p->of_store.n > 0 && p->of_wal.n > 0;
}

/* A recovery begins a timeline that is not the first, in a new term, and marks the WAL as lost
 * until then. A file that was created for an existing WAL has no origin, so only its term counts. */
static bool rules_out_recovery(const struct pairing *p)
{
    const struct identity *own = &p->of_wal;

    if (own->wal_lost || own->history_term < p->of_store.history_term)
        return false;
    return (own->origin != 0 && (own->first || own->history == 0)) ||
           (own->history != 0 && own->history_term <= p->store->applied.term);
}

/* An origin without the top bit is the restored revision, which the mark omits. Only a
 * recovery changes the revision before the first election. */
static bool has_other_origin(const struct pairing *p)
{
    uint64_t origin = p->of_wal.origin;

    if (origin == 0 || (!p->has_restore_mark && !rules_out_recovery(p)))
        return false;
    if (p->has_restore_mark && p->of_store.origin != 0)
        return origin != p->of_store.origin;
    /* An early release omitted every origin, but its mark did not outlast the first election. */
    if (origin > INT64_MAX)
        return p->has_restore_mark &&
               (p->log == NULL ? p->of_wal.history != 0
                               : p->log->hard_state.term > WAL_RESTORE_TERM);
    return origin != p->store->revision;
}

/* This also holds if only the database file was exchanged. The WAL of a restored snapshot gets
 * its identity file at the first startup. */
static bool has_other_keys(const struct pairing *p)
{
    uint64_t sum =
        p->of_wal.n > 0 ? p->of_wal.restored_sum : p->of_store.restored_sum;

    return sum != 0 && p->store->records != NULL &&
           continuity_sum_store(p->store->records) != sum;
}

/* A founding writes entries of the same term as a restore, but no key and no snapshot
 * record. The revision also shows a restore by etcd, which leaves no mark. */
static bool lacks_wal_of_restore(const struct pairing *p)
{
    const struct continuity_store *store = p->store;

    if (store->applied.term != WAL_RESTORE_TERM ||
        (!p->has_restore_mark && store->revision <= 1))
        return false;
    if (has_other_origin(p) || has_other_keys(p))
        return true;
    return p->is_behind ? p->breaks.restore == 0 : p->log->snapshot.index == 0;
}

static bool store_knows(const struct pairing *p, uint64_t id)
{
    return cluster_find(p->store->cluster, id) != NULL ||
           cluster_is_removed(p->store->cluster, id);
}

static int read_first_founder(void *arg, const struct raft_entry *entry,
                              struct errmsg *msg)
{
    struct raft_conf_change cc;

    (void)msg;
    if (raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) ==
            0 &&
        cc.change_count == 1)
        *(uint64_t *)arg = cc.changes[0].node_id;
    return ERR_CANCELED;
}

/* A joiner's store lists it only once it has applied the entry that adds it. */
static bool store_knows_first_members(const struct pairing *p)
{
    const struct raft_ids *voters = &p->log->snapshot.conf_state.voters;
    uint64_t founder = 0;
    const struct wal_visit visit = {
        .only_changes = true, .entry = read_first_founder, .arg = &founder};

    for (size_t i = 0; i < voters->count; i++)
        if (store_knows(p, voters->ids[i]))
            return true;
    if (p->log->snapshot.index > 0)
        return voters->count == 0 && has_both_identities(p);
    (void)wal_contents_visit(p->log, &visit, NULL);
    return founder == 0 || store_knows(p, founder);
}

static bool is_foreign_wal(const struct pairing *p)
{
    size_t members = 0;

    if (has_both_identities(p) &&
        !identity_is_related(&p->of_wal, &p->of_store))
        return true;
    if (p->store->cluster != NULL)
        (void)cluster_members(p->store->cluster, &members);
    if (members == 0 ||
        (p->log != NULL && store_knows(p, p->log->metadata.node_id)))
        return false;
    return p->log == NULL || p->is_behind ? !has_both_identities(p)
                                          : !store_knows_first_members(p);
}

/* ---- rule 2 ---- */

/* A periodic snapshot record looks like a recovery's if the only member has restarted right
 * after it. */
static bool store_lacks_data(const struct pairing *p, struct errmsg *reason)
{
    uint64_t applied = p->store->applied.index;
    bool lacks_restore = p->breaks.restore > applied;

    if (!lacks_restore && (p->breaks.recovery == 0 || rules_out_recovery(p)))
        return false;
    (void)err_set(reason, ERR_CORRUPT,
                  "the store ends at entry %" PRIu64 ", before %s at entry "
                  "%" PRIu64 ", and the WAL does not have %s",
                  applied,
                  lacks_restore ? "the restore" : "what may be a recovery",
                  lacks_restore ? p->breaks.restore : p->breaks.recovery,
                  lacks_restore ? "the restored keys"
                                : "the revision that a recovery sets");
    return true;
}

/* ---- the decision ---- */

/* `reason` is empty if rule 3 holds, and otherwise has its breach. */
static enum continuity_verdict judge_pairing(const struct pairing *p,
                                             struct errmsg *reason)
{
    bool is_foreign = is_foreign_wal(p);

    if (!(is_foreign && has_both_identities(p)) && lacks_wal_of_restore(p)) {
        (void)err_set(reason, ERR_CORRUPT,
                      "the store has been restored, but %s does not hold the "
                      "WAL of that restore",
                      p->wal_dir);
        return CONTINUITY_OTHER_RESTORE;
    }
    if (is_foreign) {
        (void)err_set(reason, ERR_CORRUPT,
                      "the WAL in %s belongs to another database", p->wal_dir);
        return CONTINUITY_FOREIGN;
    }
    if (store_lacks_data(p, reason))
        return CONTINUITY_STORE_LACKS_DATA;
    if (p->is_behind)
        return CONTINUITY_STORE_BEHIND;
    return reason->text[0] != '\0' ? CONTINUITY_WAL_BEHIND : CONTINUITY_HOLDS;
}

struct continuity continuity_decide(const struct continuity_store *store,
                                    const char *wal_dir,
                                    const struct wal_contents *log)
{
    struct pairing p = {.store = store,
                        .wal_dir = wal_dir,
                        .log = log,
                        .is_behind = log == NULL || store->applied.index <
                                                        log->snapshot.index};
    struct continuity result = {0};

    if (store->identity != NULL)
        p.of_store = *store->identity;
    p.has_restore_mark = store->identity != NULL && p.of_store.n == 0;
    (void)identity_read_file(wal_dir, 0, &p.of_wal, NULL);
    if (p.is_behind)
        p.breaks = wal_find_breaks(wal_dir, store->applied.index);
    if (log == NULL)
        (void)err_set(&result.reason, ERR_CORRUPT, "the WAL in %s is damaged",
                      wal_dir);
    else if (wal_contents_check_applied(log, store->applied.index,
                                        store->applied.term,
                                        &result.reason) < 0)
        result.lacks_applied_entry = !p.is_behind;
    result.checked_to = p.breaks.last_read;
    result.verdict = judge_pairing(&p, &result.reason);
    return result;
}

bool continuity_store_is_lost(const char *kv_dir)
{
    struct stat st;

    return stat(data_path(kv_dir, "data.mdb").text, &st) == 0 ? st.st_size == 0
                                                              : errno == ENOENT;
}

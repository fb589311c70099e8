/* Gathers the facts about the data directory at startup. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/continuity.h"
#include "chorad/data_dir.h"
#include "chorad/import.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

/* Turns ERR_CORRUPT into a fact. The WAL is inspected last, so its damage is the cause
 * that is reported. */
static int note_damage(struct boot *boot, enum startup_fact fact, int err,
                       const struct errmsg *msg)
{
    if (err != ERR_CORRUPT)
        return err;
    startup_set(&boot->facts, fact);
    boot->cause = *msg;
    return 0;
}

/* ---- the store ---- */

static int open_member_domain(struct domain *domain, const char *kv_dir,
                              struct errmsg *msg)
{
    int err = domain_open(domain, mem_strdup(kv_dir), msg);
    struct errmsg cause;

    if (err != ERR_CORRUPT)
        return err;
    cause = *msg;
    return err_set(msg, err,
                   "%s; the store is damaged: unless it is repaired, replace "
                   "this member, or restore the cluster from a snapshot",
                   cause.text);
}

static bool contents_are_empty(const struct wal_contents *log)
{
    return log->entry_count == 0 && log->snapshot.index == 0 &&
           log->hard_state.term == 0;
}

/* The directory id stands for all that the member has acknowledged, so an empty WAL must not
 * get it. */
static int complete_wal_dir(const struct boot *boot,
                            const struct wal_contents *log, struct errmsg *msg)
{
    return contents_are_empty(log)
               ? 0
               : standing_restore_identity(boot->startup->config,
                                           log->metadata.node_id, msg);
}

/* Removes a lost store's copy of the identity. Until a startup writes it again, its absence
 * shows that the store was lost. The copy is the last identity file if only the segments were
 * moved, so the WAL gets it first. inspect_wal reports a WAL that is missing or damaged. */
static int drop_store_copy(const struct boot *boot, const char *kv_dir,
                           struct errmsg *msg)
{
    struct wal_contents log = {0};
    int err = ERR_NOTFOUND;

    if (boot->store_copy.n > 0)
        err = wal_read(boot->startup->wal_dir,
                       &(struct wal_options){.tail_only = true}, &log, msg);
    if (err == 0) {
        err = complete_wal_dir(boot, &log, msg);
        wal_contents_close(&log);
    } else if (err != ERR_IO) {
        err = 0;
    }
    return err < 0 ? err : standing_drop_identity(kv_dir, msg);
}

/* Opens the store. Before that, it imports a database that etcd has left, or
 * installs one that a leader sent before a crash. */
static int inspect_store(struct boot *boot, const char *kv_dir,
                         struct errmsg *msg)
{
    struct startup *startup = boot->startup;
    const struct import_config import = {.data_dir = startup->config->data_dir,
                                         .wal_dir = startup->wal_dir,
                                         .version = CHORAD_VERSION,
                                         .quota_bytes =
                                             startup->domain->quota_bytes};
    int err = snapshotter_finish_install(kv_dir, startup->wal_dir, msg);

    if (err == 0)
        err = repair_undo_rename(startup->config, msg);
    boot->lacked_store = continuity_store_is_lost(kv_dir);
    boot->lacked_store_dir = !file_exists(kv_dir);
    /* This comes first, because the import can already create an empty store. */
    if (err == 0 && boot->lacked_store && !boot->lacked_store_dir)
        err = drop_store_copy(boot, kv_dir, msg);
    if (err == 0)
        err = import_run(&import, msg);
    if (err == 0)
        err = open_member_domain(startup->domain, kv_dir, msg);
    /* A store with a damaged record still shows how far the WAL must reach. */
    if (startup->domain->store != NULL)
        store_consistent_index(startup->domain->store, &boot->applied,
                               &boot->applied_term);
    boot->empty_store = err == 0 && boot->applied == 0;
    boot->new_store =
        boot->empty_store && (boot->lacked_store || boot->store_copy.n == 0);
    boot->store_has_no_keys =
        err == 0 && mvcc_revision(startup->domain->mvcc) == 1;
    return note_damage(boot, STORE_UNUSABLE, err, msg);
}

void boot_remove_new_store(const struct boot *boot)
{
    const struct startup *startup = boot->startup;
    const char *data_dir = startup->config->data_dir;
    uint64_t index;
    uint64_t term;

    /* Without the open store, this process does not have its lock. */
    if (!boot->lacked_store || startup->domain->store == NULL ||
        engine_has_raft(startup->engine))
        return;
    store_consistent_index(startup->domain->store, &index, &term);
    if (index > 0)
        return;
    (void)file_remove_durably(data_path(data_dir, DATA_STORE_FILE).text, NULL);
    if (!boot->lacked_store_dir)
        return;
    (void)file_remove_tree(data_path(data_dir, DATA_STORE).text, NULL);
    (void)rmdir(data_path(data_dir, DATA_MEMBER).text);
}

/* ---- the WAL ---- */

bool boot_log_is_empty(const struct boot *boot)
{
    return contents_are_empty(&boot->log);
}

bool boot_has_data(const struct boot *boot)
{
    return !startup_is(&boot->facts, WAL_NONE) &&
           !startup_is(&boot->facts, WAL_UNUSED);
}

static enum startup_fact classify_log(const struct boot *boot)
{
    bool rejoins = boot->startup->rejoin->active;

    if (!startup_is(&boot->facts, STORE_SOUND))
        return WAL_SOUND;
    if (boot_log_is_empty(boot))
        return rejoins ? WAL_UNUSED : WAL_NONE;
    return standing_wal_names_only_founders(&boot->log) ? WAL_UNUSED
                                                        : WAL_SOUND;
}

static void note_wal_behind(struct boot *boot)
{
    startup_set(&boot->facts, WAL_BEHIND);
    (void)err_set(&boot->cause, ERR_CORRUPT,
                  "the WAL in %s has lost entries that this member "
                  "acknowledged, or holds an interrupted recovery: remove the "
                  "member with `etcdctl member remove`, empty its data and WAL "
                  "directories and add it again",
                  boot->startup->wal_dir);
}

static int inspect_identity(struct boot *boot, struct errmsg *msg)
{
    const char *wal_dir = boot->startup->wal_dir;
    struct identity identity;
    int err =
        identity_read_file(wal_dir, boot->log.metadata.node_id, &identity, msg);

    if (err < 0)
        return err == ERR_NOTFOUND ? 0 : err;
    /* If this WAL has never had a peer or a leader, only the store can hold
     * data that a rejoin would give up. The peers are then shown the store's
     * copy of the identity, provided that it has a history id. */
    if (boot->store_copy.history == 0 ||
        ((identity.history != 0 || identity.n >= 2) &&
         !standing_wal_names_only_founders(&boot->log)))
        boot->identity = identity;
    if (identity.forced && startup_is(&boot->facts, INSTRUCTION_FORCE)) {
        log_warn("ignoring --force-new-cluster because it is spent; remove it "
                 "from the settings. To force a new cluster again, first start "
                 "once without it");
        startup_set(&boot->facts, INSTRUCTION_NONE);
    }
    if (identity.wal_lost)
        note_wal_behind(boot);
    return 0;
}

static struct continuity decide_continuity(const struct boot *boot)
{
    const struct domain *domain = boot->startup->domain;
    struct continuity_store store = {
        .identity = boot->has_store_copy ? &boot->store_copy : NULL,
        .applied = {boot->applied, boot->applied_term}};

    if (startup_is(&boot->facts, STORE_SOUND)) {
        store.revision = (uint64_t)mvcc_revision(domain->mvcc);
        store.cluster = domain->cluster;
        store.records = domain->store;
    }
    return continuity_decide(&store, boot->startup->wal_dir, &boot->log);
}

static void note_foreign_store(struct boot *boot)
{
    startup_set(&boot->facts, STORE_UNUSABLE);
    (void)err_set(&boot->cause, ERR_CORRUPT,
                  "the store in %s and the WAL in %s belong to different "
                  "clusters: mount the right volumes, or replace this member",
                  boot->startup->config->data_dir, boot->startup->wal_dir);
}

static void note_store_behind(struct boot *boot, const struct errmsg *reason)
{
    const struct startup *startup = boot->startup;

    if (startup_is(&boot->facts, STORE_SOUND) &&
        !startup_is(&boot->facts, WAL_BEHIND))
        (void)err_set(&boot->cause, ERR_CORRUPT,
                      "the WAL in %s does not continue the store in %s: %s; "
                      "restore the member from a backup or remove it and add "
                      "it again",
                      startup->wal_dir, startup->domain->dir, reason->text);
    startup_set(&boot->facts, STORE_UNUSABLE);
}

static int check_log_fits(struct boot *boot, const struct continuity *found,
                          struct errmsg *msg)
{
    const struct startup *startup = boot->startup;

    if (boot->moving && boot->empty_store)
        return err_set(msg, ERR_CORRUPT,
                       "a rejoin has moved part of the WAL in %s to lost/: "
                       "start the member with --auto-rejoin",
                       startup->wal_dir);
    if (found->lacks_applied_entry)
        return err_set(
            msg, ERR_CORRUPT,
            "the WAL in %s has lost entries that the store in %s has applied: "
            "%s; restore the member from a backup or remove it and add it "
            "again",
            startup->wal_dir, startup->domain->dir, found->reason.text);
    if (found->verdict == CONTINUITY_STORE_BEHIND ||
        found->verdict == CONTINUITY_STORE_LACKS_DATA)
        note_store_behind(boot, &found->reason);
    return 0;
}

static int inspect_opened_wal(struct boot *boot, struct errmsg *msg)
{
    struct continuity found = decide_continuity(boot);
    int err;

    if (found.verdict == CONTINUITY_OTHER_RESTORE &&
        !found.lacks_applied_entry) {
        startup_set(&boot->facts, WAL_FOREIGN);
        (void)err_set(&boot->cause, ERR_INVALID,
                      "%s: put that WAL there, or empty the data and WAL "
                      "directories and restore again",
                      found.reason.text);
        return 0;
    }
    err = rejoin_load(boot->startup->rejoin, boot->log.metadata.node_id, msg);
    /* An outdated WAL must not get the directory id either. */
    if (err == 0 && !found.lacks_applied_entry)
        err = complete_wal_dir(boot, &boot->log, msg);
    if (err < 0)
        return err;
    if (found.verdict == CONTINUITY_FOREIGN)
        note_foreign_store(boot);
    err = inspect_identity(boot, msg);
    if (!startup_is(&boot->facts, WAL_BEHIND))
        startup_set(&boot->facts, classify_log(boot));
    /* --force-new-cluster has no effect on an empty log. */
    if (boot_log_is_empty(boot) && startup_is(&boot->facts, INSTRUCTION_FORCE))
        startup_set(&boot->facts, INSTRUCTION_NONE);
    return err < 0 ? err : check_log_fits(boot, &found, msg);
}

/* The member and cluster ids come from the WAL. The settings supply them only
 * for a new WAL. */
static int inspect_wal(struct boot *boot, struct errmsg *msg)
{
    struct startup *startup = boot->startup;
    struct wal_options options = {
        .unsafe_no_fsync = startup->config->flags.unsafe_no_fsync,
        .tail_only = true,
        .keep = snapshotter_log_limits(startup->snapshotter),
    };
    bool exists;
    int err = wal_exists(startup->wal_dir, &exists, msg);

    if (err < 0 || (!exists && boot->empty_store))
        return err;
    /* No key was ever written to this store. It may come from an accidental
     * second bootstrap of the cluster, whose directory ids (chorad/identity.h)
     * conflict with the peers'. Drop the ids, or the peers would offer no
     * rejoin. */
    if (!exists && boot->store_has_no_keys)
        boot->identity.n = 0;
    if (!exists)
        return err_set(msg, ERR_CORRUPT,
                       "found a database in %s but no WAL in %s: set --wal-dir "
                       "to the WAL's location, or remove the member and add it "
                       "again",
                       startup->config->data_dir, startup->wal_dir);
    err = engine_open_wal(startup->engine, startup->wal_dir, &options,
                          &boot->log, msg);
    /* Read the identity even if the WAL is damaged. It has the history id, and
     * records whether --force-new-cluster must be ignored. */
    if (err == ERR_CORRUPT)
        (void)inspect_identity(boot, NULL);
    /* The ids are also dropped for a damaged WAL that shows no sign of a leader. */
    if (err == ERR_CORRUPT && boot->store_has_no_keys &&
        boot->applied_term <= 1 && boot->identity.history == 0)
        boot->identity.n = 0;
    return err < 0 ? err : inspect_opened_wal(boot, msg);
}

/* ---- flags and pending files ---- */

static int inspect_requests(struct boot *boot, struct errmsg *msg)
{
    const struct node_config *config = boot->startup->config;
    bool recovers;
    int err = startup_find_recovery(boot->startup, &recovers, msg);

    if (err < 0)
        return err;
    err = rejoin_read_pending(config, &boot->saved, &boot->moving, msg);
    startup_set(&boot->facts, config->auto_rejoin ? AUTO_ON : AUTO_OFF);
    startup_set(&boot->facts, config->resizable ? RESIZE_ON : RESIZE_OFF);
    if (recovers)
        startup_set(&boot->facts, INSTRUCTION_RECOVER);
    else if (config->flags.force_new_cluster)
        startup_set(&boot->facts, INSTRUCTION_FORCE);
    if (err == ERR_NOTFOUND)
        return 0;
    startup_set(&boot->facts, REJOIN_PENDING);
    /* A damaged rejoin.pending may have recorded that data was being moved. */
    boot->moving |= err == ERR_CORRUPT;
    return err == ERR_CORRUPT ? 0 : err;
}

/* Reads the store's copy of the identity. A missing or damaged copy is replaced
 * later. An I/O error fails the startup, because the copy may be the only
 * evidence that the store and the WAL do not belong together. */
static int read_store_copy(struct boot *boot, const char *kv_dir,
                           struct errmsg *msg)
{
    int err = identity_read_file(kv_dir, 0, &boot->store_copy, msg);

    boot->identity = boot->store_copy;
    boot->has_store_copy = err == 0;
    if (err != ERR_IO)
        return 0;
    return err_wrap(
        msg, err,
        "cannot check that the store belongs to the WAL; if the error persists "
        "and the right volumes are mounted, delete this file");
}

static void inspect_repair(struct boot *boot)
{
    const struct startup *startup = boot->startup;
    enum startup_fact repair = startup_repair_fact(startup->damage);

    startup_set(&boot->facts, repair);
    if (repair != REPAIR_IMPOSSIBLE && boot->applied == 0 &&
        (startup->domain->store != NULL ||
         !repair_can_check_wal(startup->config)))
        startup_set(&boot->facts, WAL_UNCHECKED);
}

int boot_inspect(struct boot *boot, struct errmsg *msg)
{
    struct data_path kv_dir =
        data_path(boot->startup->config->data_dir, DATA_STORE);
    int err = inspect_requests(boot, msg);
    bool has_store = false;

    if (err == 0)
        err = read_store_copy(boot, kv_dir.text, msg);
    /* Without a store, inspect_store may import etcd's database, and the import
     * must not read the members from a WAL of another cluster. */
    if (err == 0)
        err = data_store_exists(kv_dir.text, &has_store, msg);
    if (err == 0 && !has_store)
        err = boot_inspect_restore(boot, false, msg);
    if (err == 0 && !startup_is(&boot->facts, WAL_FOREIGN))
        err = inspect_store(boot, kv_dir.text, msg);
    if (err == 0 && boot_store_may_be_restored(boot))
        err = boot_inspect_restore(
            boot, boot->has_store_copy && boot->store_copy.n == 0, msg);
    if (err < 0 || startup_is(&boot->facts, WAL_FOREIGN))
        return err;
    err = note_damage(boot, WAL_DAMAGED, inspect_wal(boot, msg), msg);
    if (err == 0 && startup_is(&boot->facts, WAL_SOUND) &&
        startup_is(&boot->facts, STORE_UNUSABLE))
        inspect_repair(boot);
    return err;
}

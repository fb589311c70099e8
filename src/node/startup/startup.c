/* Carries out the actions that the table in decide.c gives at startup, until
 * Raft is open or the member has to restart or exit. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/data_dir.h"
#include "chorad/import.h"

#include <inttypes.h>
#include <sys/stat.h>
#include <time.h>

static int restart_process(const struct boot *boot, struct errmsg *msg)
{
    const struct node_config *config = boot->startup->config;

    config->restart(config->arg, false);
    return err_set(msg, ERR_AGAIN, "restarting");
}

static void pause_startup(void)
{
    (void)nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
}

/* Returns a value that changes when a volume is mounted or a directory is put
 * back. */
static uint64_t disk_fingerprint(const struct startup *startup)
{
    struct stat st = {0};
    bool has_wal = false;

    (void)stat(data_path(startup->config->data_dir, DATA_STORE).text, &st);
    (void)wal_exists(startup->wal_dir, &has_wal, NULL);
    return ((uint64_t)st.st_dev << 40 ^ st.st_ino) << 1 | has_wal;
}

static int restart_if_disk_changed(const struct boot *boot, struct errmsg *msg)
{
    if (disk_fingerprint(boot->startup) == boot->fingerprint)
        return 0;
    log_warn(
        "the data or WAL directory has changed during startup; restarting");
    return restart_process(boot, msg);
}

static int wait_for_peers(struct boot *boot, const struct startup_row *row,
                          struct errmsg *msg)
{
    const struct node_config *config = boot->startup->config;

    if (config->waiting != NULL)
        config->waiting(config->arg);
    startup_log_wait(&boot->wait_log_ns, row, boot->cause.text);
    pause_startup();
    startup_set(&boot->facts, PEERS_UNASKED);
    startup_set(&boot->facts, QUORUM_NO);
    return restart_if_disk_changed(boot, msg);
}

/* standing_note_force_flag records later that further startups must ignore the
 * flag too. */
static void ignore_force(struct boot *boot, const struct startup_row *row)
{
    MARK_RARE("startup: --force-new-cluster is ignored");
    log_error("ignoring --force-new-cluster", LOG_STR("reason", row->reason));
    startup_set(&boot->facts, INSTRUCTION_NONE);
    if (startup_is(&boot->facts, RESIZE_ON)) {
        startup_set(&boot->facts, PEERS_UNASKED);
        startup_set(&boot->facts, QUORUM_NO);
    }
}

static int cancel_rejoin(struct boot *boot, const struct startup_row *row,
                         struct errmsg *msg)
{
    MARK_RARE("startup: pending rejoin is canceled");
    log_warn("canceled the pending rejoin", LOG_STR("reason", row->reason));
    startup_set(&boot->facts, REJOIN_NONE);
    return rejoin_remove_pending(boot->startup->config, msg);
}

static int begin_repair(struct boot *boot, struct errmsg *msg)
{
    /* A rejoin that was requested because of this damage is not needed after all. */
    int err = rejoin_remove_pending(boot->startup->config, msg);

    if (err < 0)
        return err;
    if (startup_is(&boot->facts, REPAIR_FAILED))
        pause_startup();
    if (damage_request_repair(boot->startup->damage, boot->cause.text))
        return restart_process(boot, msg);
    *msg = boot->cause;
    return ERR_CORRUPT;
}

/* Closes the store and the WAL, and moves or deletes their files. A closed
 * domain cannot be reopened, so the rejoin continues after a restart. */
static int clear_for_rejoin(struct boot *boot, struct errmsg *msg)
{
    struct startup *startup = boot->startup;
    /* If the WAL directory is missing and cannot be created, the rejoin fails
     * before anything is moved. */
    int err = file_make_dirs(startup->wal_dir, msg);

    if (err < 0)
        return err;
    CHECK(!engine_has_raft(startup->engine));
    if (boot_has_data(boot))
        CHECK(startup_is(&boot->facts, QUORUM_YES) ||
              startup_is(&boot->facts, PEERS_RESTORED));
    engine_abandon_wal(startup->engine);
    domain_close(startup->domain);
    *startup->domain = (struct domain){0};
    if (boot_has_data(boot) && startup_is(&boot->facts, PEERS_RESTORED))
        err = boot_yield_to_restore(boot, msg);
    else if (boot_has_data(boot))
        err = rejoin_move_aside(
            startup->config, boot->start,
            (struct rejoin_move){.empty_store = boot->empty_store,
                                 .resumes = boot->moving},
            msg);
    else
        err = rejoin_remove_unused(startup->config, boot->start, msg);
    /* A member that a resize has added joins under the id that it was given, so
     * the rejoin.pending that was just written is removed. A rejoin that was
     * pending before is kept, because the peers may know that id with a
     * directory that was lost. */
    if (err == 0 && startup_is(&boot->facts, PEERS_ADDED) &&
        startup_is(&boot->facts, REJOIN_NONE))
        err = rejoin_remove_pending(startup->config, msg);
    return err < 0 ? err : restart_process(boot, msg);
}

static int begin_rejoin(struct boot *boot, const struct startup_row *row,
                        struct errmsg *msg)
{
    const struct node_config *config = boot->startup->config;
    int err = restart_if_disk_changed(boot, msg);

    if (err == 0)
        err = report_to_rejoin(&boot->report, config, boot->start, msg);
    if (err < 0)
        return err;
    if (boot_has_data(boot) || engine_has_wal(boot->startup->engine)) {
        log_warn("restarting to rejoin the cluster",
                 LOG_STR("reason", row->reason),
                 LOG_STR("local-data", boot->cause.text));
        return clear_for_rejoin(boot, msg);
    }
    err = rejoin_write_pending(config, boot->start, msg);
    return err < 0 ? err : boot_open_raft(boot, ACTION_REJOIN, msg);
}

static int refuse_startup(const struct boot *boot,
                          const struct startup_row *row, struct errmsg *msg)
{
    const struct cluster_member *listed = report_listed_at(
        &boot->report.members, boot->startup->config->peer_urls);
    uint64_t id = listed != NULL ? listed->id : boot->start->self;

    log_error("this member cannot start", LOG_STR("reason", row->reason));
    if (startup_is(&boot->facts, INSTRUCTION_RECOVER) &&
        (boot->report.quorum || !boot_has_data(boot)))
        return boot_refuse_recovery(boot, row->reason, msg);
    if (boot_has_data(boot) || startup_is(&boot->facts, BACKUP_FOUND)) {
        *msg = boot->cause;
        return ERR_CORRUPT;
    }
    return err_set(
        msg, ERR_EXISTS,
        "member %" PRIx64
        " has already been bootstrapped, but its data directory is "
        "empty: run `etcdctl member remove %" PRIx64
        "` and `etcdctl member add`, then start with "
        "--initial-cluster-state=existing. If this is a new member, correct "
        "--name and its URL in --initial-cluster instead",
        id, id);
}

/* Puts the ids of the running cluster into boot->start. */
static int describe_join(struct boot *boot, struct errmsg *msg)
{
    const struct node_config *config = boot->startup->config;
    /* The config's `join` needs a cluster version, which a restored cluster lacks until it has
     * elected a leader. */
    bool trusts_report = startup_is(&boot->facts, PEERS_RESTORED) ||
                         (startup_is(&boot->facts, PEERS_EXPECTING) &&
                          boot_is_interrupted_join(boot));

    standing_note_join(boot->startup->standing, &boot->report.members);
    if (trusts_report || startup_is(&boot->facts, PEERS_ADDED))
        report_to_join(&boot->report, config, boot->start);
    return trusts_report || config->join == NULL
               ? 0
               : config->join(config->arg, boot->start, msg);
}

/* Carries out the action that ends the startup. */
static int conclude_startup(struct boot *boot, const struct startup_row *row,
                            struct errmsg *msg)
{
    int err = 0;

    switch (row->action) {
    case ACTION_EXIT:
        return refuse_startup(boot, row, msg);
    case ACTION_REPAIR:
        return begin_repair(boot, msg);
    case ACTION_REJOIN:
    case ACTION_FOLLOW_RESTORE:
        return begin_rejoin(boot, row, msg);
    case ACTION_JOIN:
        err = describe_join(boot, msg);
        break;
    case ACTION_FOUND:
        if (startup_is(&boot->facts, PEERS_OTHER_CLUSTER))
            log_warn("founding a new cluster although another cluster lists "
                     "this member's peer URL",
                     LOG_HEX("other-cluster-id", boot->report.cluster_id),
                     LOG_STR("reason", row->reason));
        break;
    default:
        CHECK(row->action == ACTION_RUN || row->action == ACTION_FORCE ||
              row->action == ACTION_RECOVER);
        cluster_start_close(boot->start);
        if (row->action == ACTION_RUN && boot->is_snap_removed &&
            boot_has_data(boot))
            err = snap_dir_report_removed(
                boot->startup->snapshotter->dir,
                cluster_has_other_voter(boot->startup->domain->cluster,
                                        boot->log.metadata.node_id),
                msg);
    }
    return err < 0 ? err : boot_open_raft(boot, row->action, msg);
}

static void stop_announcing(struct boot *boot)
{
    restore_announcer_stop(boot->announcer);
    boot->announcer = NULL;
}

static int decide_until_done(struct boot *boot, struct errmsg *msg)
{
    int err = 0;

    while (err == 0) {
        const struct startup_row *row = startup_decide(&boot->facts);

        /* The peers must not wait for a restored member that needs them. */
        if (row->action != ACTION_RUN)
            stop_announcing(boot);
        if (row->action == ACTION_ASK)
            boot_ask_peers(boot);
        else if (row->action == ACTION_LIST_BACKUP)
            err = boot_list_backup(boot, msg);
        else if (row->action == ACTION_WAIT)
            err = wait_for_peers(boot, row, msg);
        else if (row->action == ACTION_IGNORE_FORCE)
            ignore_force(boot, row);
        else if (row->action == ACTION_CANCEL_REJOIN)
            err = cancel_rejoin(boot, row, msg);
        else
            return conclude_startup(boot, row, msg);
    }
    return err;
}

/* The initial cluster may come from a discovery service, so it is read only if
 * it is needed. For a member with data it only adds peers to ask. */
static int read_initial_cluster(struct boot *boot, struct errmsg *msg)
{
    const struct node_config *config = boot->startup->config;
    bool required = startup_is(&boot->facts, WAL_NONE);
    int err = 0;

    if (required || (config->resizable && !boot_has_data(boot)) ||
        (config->auto_rejoin && boot->cause.text[0] != '\0'))
        err = config->start(config->arg, boot->start, msg);
    startup_set(&boot->facts,
                boot->start->join || boot_is_interrupted_join(boot)
                    ? INITIAL_EXISTING
                    : INITIAL_NEW);
    return required ? err : 0;
}

int startup_run(struct startup *startup, struct cluster_start *start,
                struct errmsg *msg)
{
    const struct node_config *config = startup->config;
    struct boot boot = {.startup = startup, .start = start};
    int err;

    startup->wal_dir =
        mem_strdup(data_wal_path(config->data_dir, config->wal_dir).text);
    startup->snapshotter->dir =
        mem_strdup(data_path(config->data_dir, DATA_SNAP).text);
    boot.wal_modified_ms = wal_modified_ms(startup->wal_dir);
    boot.announcer = restore_announcer_start(config);
    err = snap_dir_find(config->data_dir, &boot.is_snap_removed, msg);
    if (err == 0)
        err = data_dir_sync(config->data_dir, msg);
    if (err == 0)
        err = boot_inspect(&boot, msg);
    boot_advise(&boot, err, msg);
    if (err == 0 && boot_is_first_after_restore(&boot))
        err = quota_admit_restored(startup->domain, config->data_dir, msg);
    boot.fingerprint = disk_fingerprint(startup);
    if (err == 0)
        err = read_initial_cluster(&boot, msg);
    if (err == 0)
        err = decide_until_done(&boot, msg);
    if (err == 0)
        snap_dir_mark(config->data_dir);
    if (err < 0 && err != ERR_AGAIN)
        boot_remove_new_store(&boot);
    stop_announcing(&boot);
    wal_contents_close(&boot.log);
    cluster_start_close(&boot.saved);
    cluster_list_close(&boot.report.members);
    return err;
}

/* Opens Raft once the table in decide.c has decided that the member takes part
 * in a cluster. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "node/member_table.h"

#include <stdlib.h>
#include <string.h>

/* Removes an empty WAL with other ids, which may be all that is left of a
 * rejoin. It holds no vote and no acknowledged entry. Without --auto-rejoin,
 * such a WAL means that the settings have changed, which is an error. */
static int remove_empty_wal(struct startup *startup, struct errmsg *msg)
{
    const struct node_config *config = startup->config;

    if (!config->auto_rejoin)
        return err_set(msg, ERR_INVALID,
                       "%s holds an interrupted first startup of another "
                       "cluster or member: remove the directory",
                       config->wal_dir != NULL ? config->wal_dir
                                               : config->data_dir);
    engine_abandon_wal(startup->engine);
    return wal_remove(startup->wal_dir, msg);
}

/* Creates the WAL, or reuses an empty one with the same ids that an interrupted
 * first startup has left. A restored cluster can have the ids of the one that it replaces. */
static int create_wal(struct boot *boot, struct errmsg *msg)
{
    struct startup *startup = boot->startup;
    struct wal_options options = {.unsafe_no_fsync =
                                      startup->config->flags.unsafe_no_fsync};
    struct wal_metadata *ids = &boot->log.metadata;
    int err = 0;

    CHECK(!boot_has_data(boot));
    if (engine_has_wal(startup->engine)) {
        if (ids->node_id == boot->start->self &&
            ids->cluster_id == boot->start->cluster_id &&
            !startup_is(&boot->facts, PEERS_RESTORED))
            return 0;
        err = remove_empty_wal(startup, msg);
    }
    *ids = (struct wal_metadata){boot->start->self, boot->start->cluster_id};
    if (err == 0)
        err = standing_drop_identity(startup->wal_dir, msg);
    return err < 0 ? err
                   : engine_create_wal(startup->engine, startup->wal_dir,
                                       &options, ids, msg);
}

/* A member cannot apply the entries of a newer cluster (source: etcd's
 * MustDetectDowngrade). */
static int check_cluster_version(const struct domain *domain,
                                 struct errmsg *msg)
{
    const char *version = cluster_version(domain->cluster);

    if (version == NULL || cluster_is_supported(version))
        return 0;
    return err_set(msg, ERR_UNSUPPORTED,
                   "invalid downgrade; server version %s is lower than "
                   "determined cluster version %s",
                   CLUSTER_API_VERSION, version);
}

/* Raft's configuration is derived from the member table, so a wrong table would
 * count the wrong voters. */
static int check_member_table(const struct boot *boot, struct errmsg *msg)
{
    const struct domain *domain = boot->startup->domain;
    uint64_t writes = store_seq(domain->store);
    int err =
        member_table_check(domain->cluster, &boot->log, boot->applied, msg);

    if (store_seq(domain->store) != writes)
        store_mark(domain->store, boot->applied, boot->applied_term);
    return err != ERR_INVALID
               ? err
               : err_set(msg, err,
                         "%.200s. Replace this member. If no other member has "
                         "the data, save it with `chorad snapshot restore "
                         "--skip-hash-check DATA_DIR --data-dir NEW_DIR`",
                         msg->text);
}

static int load_member(struct boot *boot, enum startup_action action,
                       struct errmsg *msg)
{
    struct startup *startup = boot->startup;
    uint64_t id = boot->log.metadata.node_id;
    int err = 0;

    startup->domain->member_id = id;
    startup->domain->cluster_id = boot->log.metadata.cluster_id;
    engine_set_membership(startup->engine, id,
                          cluster_raft_conf(startup->domain->cluster));
    if (action == ACTION_REJOIN)
        err = rejoin_activate(startup->rejoin, id, msg);
    /* A lost store is rebuilt from the WAL, so no store shows whether the WAL
     * has lost its tail. That may have left only the founders' entries, although
     * the identity has a history. */
    if (err == 0 && boot->new_store &&
        (startup_is(&boot->facts, WAL_SOUND) ||
         (boot->identity.history != 0 &&
          standing_wal_names_only_founders(&boot->log))))
        err = standing_mark_wal_unchecked(startup->wal_dir, id, msg);
    if (err == 0)
        err =
            standing_load_identity(startup->standing, startup->wal_dir,
                                   boot->start, boot->log.hard_state.term, msg);
    if (err == 0)
        err = boot_note_idle(boot, msg);
    if (err < 0)
        return err;
    return standing_note_force_flag(startup->standing,
                                    startup->config->flags.force_new_cluster &&
                                        action != ACTION_FORCE,
                                    action == ACTION_RUN, msg);
}

/* The first entries name the founders, and are the same in all their logs. */
static int bootstrap_log(struct raft *raft, const struct cluster_list *list,
                         struct errmsg *msg)
{
    struct raft_conf_change *changes = mem_zalloc(list->n * sizeof(*changes));
    char **contexts = mem_zalloc(list->n * sizeof(char *));
    int err;

    for (size_t i = 0; i < list->n; i++) {
        contexts[i] = cluster_member_json(&list->members[i]);
        changes[i].v1 = true;
        changes[i].change_count = 1;
        changes[i].changes[0] =
            (struct raft_conf_single){RAFT_CONF_ADD_NODE, list->members[i].id};
        changes[i].context = bytes_of_string(contexts[i]);
    }
    err = raft_bootstrap(raft, changes, list->n);
    for (size_t i = 0; i < list->n; i++)
        free(contexts[i]);
    free(contexts);
    free(changes);
    return err < 0
               ? err_set(msg, err, "starting a new cluster: %s", err_text(err))
               : 0;
}

static void log_member_start(const struct boot *boot)
{
    const struct domain *domain = boot->startup->domain;
    const struct identity *identity =
        standing_identity(boot->startup->standing);

    log_info(
        boot->start->self == 0 ? "restarting local member"
        : boot->start->join    ? "joining a cluster as a new member"
                               : "starting local member",
        LOG_HEX("local-member-id", domain->member_id),
        LOG_HEX("cluster-id", domain->cluster_id),
        LOG_HEX("history-id", identity->history),
        LOG_HEX("directory-id",
                identity_directory(identity, domain->member_id)),
        LOG_U64("applied-index", engine_applied(boot->startup->engine)),
        LOG_U64("entries-in-log", boot->log.skipped + boot->log.entry_count),
        LOG_I64("revision", mvcc_revision(domain->mvcc)));
    if (identity->wal_unchecked)
        log_warn("cannot check that the WAL is complete, because the store was "
                 "lost or did not open; this member does not vote until a "
                 "leader has brought it up to date",
                 LOG_STR("remedy",
                         "start the other members; if they have no "
                         "quorum without this one, use `chorad recover`"));
}

/* With an index checkpoint, this hash is the first read of most records. The
 * domain's `corrupt` hook ignores damage during startup, so the damage is
 * reported here, and the decision table handles it on a later tick. */
static int run_initial_check(struct startup *startup, struct errmsg *msg)
{
    struct mvcc_hash own;
    int err = mvcc_hash_kv(startup->domain->mvcc, 0, &own);

    if (err == ERR_CORRUPT) {
        log_error("the initial corruption check found damage in the store");
        (void)damage_report(startup->damage, false);
        return 0;
    }
    if (err < 0)
        return err_set(msg, err, "failed to hash the store: %s", err_text(err));
    return maintenance_check_initially(startup->maintenance, &own, msg);
}

int boot_open_raft(struct boot *boot, enum startup_action action,
                   struct errmsg *msg)
{
    struct startup *startup = boot->startup;
    int err = check_cluster_version(startup->domain, msg);

    CHECK(!engine_has_raft(startup->engine));
    CHECK(startup_is(&boot->facts, STORE_SOUND));
    if (startup_is(&boot->facts, WAL_BEHIND))
        CHECK(action == ACTION_FORCE || action == ACTION_RECOVER);
    if (err == 0 && action == ACTION_RUN)
        err = check_member_table(boot, msg);
    if (err == 0 && boot->start->self != 0)
        err = create_wal(boot, msg);
    if (err == 0)
        err = load_member(boot, action, msg);
    /* If the original cluster still has a quorum, this member is a copy that
     * replaces no history, so it records no parent. */
    if (err == 0 && (action == ACTION_FORCE || action == ACTION_RECOVER) &&
        !boot->report.quorum)
        standing_note_history_ends(startup->standing,
                                   wal_contents_last(&boot->log));
    /* This appends the removals of the other members to the log. Raft later
     * sees them as ordinary committed entries. */
    if (err == 0 && action == ACTION_FORCE)
        err = startup_force_alone(startup, &boot->log, boot->applied, msg);
    if (err == 0 && action == ACTION_FORCE)
        err = standing_end_forcing(startup->standing, true,
                                   boot->log.hard_state.term + 1, msg);
    if (err == 0 && action == ACTION_RECOVER)
        err = startup_recover(startup, &boot->log, boot->applied, msg);
    if (err == 0)
        err = remote_note_removals(&startup->members->remote, &boot->log,
                                   boot->applied, msg);
    if (err < 0)
        return err;
    startup->snapshotter->index = boot->log.snapshot.index;
    err = engine_open_raft(startup->engine, &boot->log, boot->applied,
                           boot->applied_term, boot_first_term(boot, action),
                           msg);
    if (err == 0 && action == ACTION_FOUND)
        err = bootstrap_log(engine_raft(startup->engine), &boot->start->list,
                            msg);
    if (err == 0)
        log_member_start(boot);
    if (err == 0 && action == ACTION_RUN && startup->config->initial_check &&
        !startup->config->flags.force_new_cluster && !boot_log_is_empty(boot))
        err = run_initial_check(startup, msg);
    return err;
}

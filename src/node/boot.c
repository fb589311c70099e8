/* Opens a member's on-disk state: the data directory, the store and the WAL,
 * and then Raft on top of them. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/import.h"
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* In the server this does not return if a repair is possible. */
static void repair_at_startup(struct node *node, const struct errmsg *msg)
{
    if (!node->config.repair_failed)
        (void)repairs_restart_now(&node->repairs, msg->text);
}

/* ---- the log ---- */

/* Where a member begins that has no log yet, or one in which nothing is: its
 * first start was cut off. */
static int ask_start(struct node *node, struct cluster_start *start,
                     struct errmsg *msg)
{
    if (start->self != 0)
        return 0;
    return node->config.start(node->config.arg, start, msg);
}

static void set_ids(struct node *node, uint64_t member_id, uint64_t cluster_id)
{
    node->engine.config.member_id = member_id;
    node->domain.member_id = member_id;
    node->domain.cluster_id = cluster_id;
}

/* A store without its WAL can only be replaced. Otherwise the member begins empty. */
static int ask_without_wal(struct node *node, struct cluster_start *start,
                           struct errmsg *msg)
{
    uint64_t applied;
    uint64_t term;
    int err;

    if (start->rejoin)
        return 0;
    store_consistent_index(node->domain.store, &applied, &term);
    if (applied > 0 && node->config.auto_rejoin)
        return node_rejoin_after(
            node,
            err_set(
                msg, ERR_CORRUPT,
                "found a store in %s but no WAL in %s: set --wal-dir to the "
                "WAL's location, restore the member from a backup, or remove "
                "it and add it again",
                node->domain.dir, node->wal_dir),
            msg);
    err = ask_start(node, start, msg);
    return err == 0 && start->rejoin
               ? rejoin_begin(&node->config, start, false, msg)
               : err;
}

static int open_wal(struct node *node, struct wal_contents *contents,
                    struct cluster_start *start, struct errmsg *msg)
{
    struct wal_options options = {.unsafe_no_fsync =
                                      node->config.unsafe_no_fsync};
    struct wal_metadata metadata;
    bool exists;
    int err = wal_exists(node->wal_dir, &exists, msg);

    if (err < 0)
        return err;
    /* The ids stand in the log, once and for all; the settings count for its
     * first start only. */
    if (exists) {
        err =
            wal_open(&node->engine.wal, node->wal_dir, &options, contents, msg);
        set_ids(node, contents->metadata.node_id,
                contents->metadata.cluster_id);
        return node_rejoin_after(node, err, msg);
    }
    err = ask_without_wal(node, start, msg);
    if (err == 0)
        err = members_drop_identity(node->wal_dir, msg);
    if (err < 0)
        return err;
    set_ids(node, start->self, start->cluster_id);
    metadata = (struct wal_metadata){start->self, start->cluster_id};
    return wal_create(&node->engine.wal, node->wal_dir, &options, &metadata,
                      msg);
}

/* The configuration at what the store has applied. */
static void load_conf(struct node *node)
{
    struct raft_conf_state *conf = &node->engine.conf;

    cluster_conf_state(node->domain.cluster, &conf->voters.ids,
                       &conf->voters.count, &conf->learners.ids,
                       &conf->learners.count);
}

/* The first entries of a new cluster say who belongs to it: the same in the
 * logs of all its members. */
static int bootstrap(struct node *node, const struct cluster_start *start,
                     struct errmsg *msg)
{
    size_t n = start->list.n;
    struct raft_conf_change *changes = mem_zalloc(n * sizeof(*changes));
    char **contexts = mem_zalloc(n * sizeof(char *));
    int err;

    for (size_t i = 0; i < n; i++) {
        contexts[i] = cluster_member_json(&start->list.members[i]);
        changes[i].v1 = true;
        changes[i].change_count = 1;
        changes[i].changes[0] = (struct raft_conf_single){
            RAFT_CONF_ADD_NODE, start->list.members[i].id};
        changes[i].context = bytes_of(contexts[i], strlen(contexts[i]));
    }
    err = raft_bootstrap(node->engine.raft, changes, n);
    for (size_t i = 0; i < n; i++)
        free(contexts[i]);
    free(contexts);
    free(changes);
    return err < 0
               ? err_set(msg, err, "starting a new cluster: %s", err_text(err))
               : 0;
}

/* The member's first startup, or one after that was interrupted. */
static bool is_log_empty(const struct wal_contents *contents)
{
    return contents->entry_count == 0 && contents->snapshot.index == 0 &&
           contents->hard_state.term == 0;
}

static int confirm_start(struct node *node, struct cluster_start *start,
                         struct errmsg *msg)
{
    int err = ask_start(node, start, msg);

    if (err == 0 && start->self == 0)
        return node_restart_to_rejoin(node, start, false, msg);
    if (err == 0 && (start->self != node->domain.member_id ||
                     start->cluster_id != node->domain.cluster_id))
        return err_set(msg, ERR_INVALID,
                       "%s holds an interrupted first startup of another "
                       "cluster or member: remove the directory",
                       node->config.data_dir);
    return err;
}

/* A flag that was left in the settings must not remove the members that have joined
 * since. A crash before the identity is saved only repeats the removal. */
static int force_once(struct node *node, struct wal_contents *contents,
                      uint64_t applied, struct errmsg *msg)
{
    int err;

    if (node->members.identity.forced) {
        log_warn("ignoring --force-new-cluster because it was already applied; "
                 "remove it from the settings. To force a new cluster again, "
                 "first start once without it");
        return 0;
    }
    err = node_force_alone(node, contents, applied, msg);
    if (err < 0)
        return err;
    node->members.identity.forced = true;
    return members_begin_history(&node->members, contents->hard_state.term + 1,
                                 msg);
}

/* What the log and the store say has to fit together. */
static int check_log_fits(const struct node *node,
                          const struct wal_contents *contents, uint64_t applied,
                          struct errmsg *msg)
{
    uint64_t last = contents->snapshot.index + contents->entry_count;

    if (applied < contents->snapshot.index)
        return err_set(msg, ERR_CORRUPT,
                       "the store in %s ends at index %llu, but the WAL in %s "
                       "begins after %llu: restore the member from a backup or "
                       "remove it and add it again",
                       node->domain.dir, (unsigned long long)applied,
                       node->wal_dir,
                       (unsigned long long)contents->snapshot.index);
    if (applied > last)
        return err_set(msg, ERR_CORRUPT,
                       "the store in %s has applied index %llu, but the WAL in "
                       "%s ends at %llu: the WAL has lost entries; restore the "
                       "member from a backup or remove it and add it again",
                       node->domain.dir, (unsigned long long)applied,
                       node->wal_dir, (unsigned long long)last);
    return 0;
}

/* A member doesn't understand what a newer cluster may say (source: etcd's
 * MustDetectDowngrade). */
static int check_cluster_version(const struct node *node, struct errmsg *msg)
{
    const char *version = cluster_version(node->domain.cluster);

    if (version == NULL || cluster_is_supported(version))
        return 0;
    return err_set(msg, ERR_UNSUPPORTED,
                   "invalid downgrade; server version %s is lower than "
                   "determined cluster version %s",
                   CLUSTER_API_VERSION, version);
}

static int replay_log(struct node *node, struct wal_contents *contents,
                      struct cluster_start *start, struct errmsg *msg)
{
    uint64_t applied;
    uint64_t term;
    int err = open_wal(node, contents, start, msg);

    if (err < 0)
        return err;
    store_consistent_index(node->domain.store, &applied, &term);
    load_conf(node);
    err = check_log_fits(node, contents, applied, msg);
    if (applied < contents->snapshot.index)
        repair_at_startup(node, msg);
    if (applied >= contents->snapshot.index)
        err = node_rejoin_after(node, err, msg);
    if (err == 0)
        err = check_cluster_version(node, msg);
    if (err == 0)
        err = rejoin_load(&node->rejoin, start, is_log_empty(contents), msg);
    if (err == 0 && is_log_empty(contents))
        err = confirm_start(node, start, msg);
    if (err == 0)
        err = node_rejoin_after(
            node,
            members_load_identity(&node->members, node->wal_dir, start,
                                  contents->hard_state.term, msg),
            msg);
    /* Before Raft sees the log: to it the appended changes are committed as any
     * others. */
    if (err == 0 && node->config.force_new_cluster && start->self == 0)
        err = force_once(node, contents, applied, msg);
    if (err == 0)
        err = node_recover(node, contents, applied, msg);
    if (err == 0)
        err = engine_open_raft(&node->engine, contents, applied, term, msg);
    node->snapshots.index = contents->snapshot.index;
    /* A member that joins gets everything from the others. */
    if (err == 0 && start->self != 0 && !start->join)
        err = bootstrap(node, start, msg);
    return err;
}

static int open_log(struct node *node, struct cluster_start *start,
                    struct errmsg *msg)
{
    struct wal_contents contents = {0};
    int err = replay_log(node, &contents, start, msg);

    if (err == 0)
        log_info(
            start->self == 0 ? "restarting local member"
            : start->join    ? "joining a cluster as a new member"
                             : "starting local member",
            LOG_HEX("local-member-id", node->domain.member_id),
            LOG_HEX("cluster-id", node->domain.cluster_id),
            LOG_HEX("history-id", node->members.identity.history),
            LOG_HEX("directory-id", identity_directory(&node->members.identity,
                                                       node->domain.member_id)),
            LOG_U64("applied-index", node->engine.applied),
            LOG_U64("entries-in-log", contents.entry_count),
            LOG_I64("revision", mvcc_revision(node->domain.mvcc)));
    wal_contents_close(&contents);
    return err;
}

/* ---- the directory ---- */

/* A snapshot that a crash kept from being installed is taken again, from the
 * beginning. Under the store's lock, as a member that runs may be building it. */
static int remove_unfinished(const char *kv_dir, struct errmsg *msg)
{
    char *unfinished = snapshots_install_dir(kv_dir);
    int lock = -1;
    int err = 0;

    if (file_exists(unfinished) && file_exists(kv_dir))
        err = store_lock(kv_dir, &lock, msg);
    if (err == 0)
        err = file_remove_tree(unfinished, msg);
    if (err == 0 && lock >= 0)
        (void)close(lock);
    free(unfinished);
    return err;
}

/* What etcd left, or what a leader sent before a crash, becomes our store. */
static int import_data(struct node *node, const char *kv_dir,
                       struct errmsg *msg)
{
    struct import_config config = {
        .data_dir = node->config.data_dir,
        .wal_dir = node->wal_dir,
        .kv_dir = kv_dir,
        .version = CHORAD_VERSION,
    };
    int err = remove_unfinished(kv_dir, msg);

    if (err == 0)
        err = import_run(&config, msg);
    /* The import opens the store if a database from etcd or a leader is present. */
    if (err == ERR_CORRUPT &&
        store_verify(kv_dir, &(struct store_verify){.records = true}, NULL) ==
            ERR_CORRUPT)
        repair_at_startup(node, msg);
    return err;
}

/* <data_dir>/member holds kv (the store), snap (images from a leader) and,
 * unless it is elsewhere, wal. */
static int open_dirs(struct node *node, char **kv_dir, struct errmsg *msg)
{
    const struct node_config *config = &node->config;

    *kv_dir = mem_printf("%s/member/kv", config->data_dir);
    node->snapshots.dir = mem_printf("%s/member/snap", config->data_dir);
    node->wal_dir = wal_dir_path(config->data_dir, config->wal_dir);
    return file_make_dirs(node->snapshots.dir, msg);
}

static int open_all(struct node *node, struct cluster_start *start,
                    struct errmsg *msg)
{
    const struct node_config *config = &node->config;
    struct peers_config peers = {.snap_dir = NULL};
    char *kv_dir = NULL;
    int err = rejoin_clear_data(config, start, msg);

    if (err == 0)
        err = open_dirs(node, &kv_dir, msg);
    if (err == 0)
        err = import_data(node, kv_dir, msg);
    if (err < 0) {
        free(kv_dir);
        return node_rejoin_if_wal_unusable(node, err, msg);
    }
    /* The store first: the log is checked against what it has applied. */
    err = domain_open(&node->domain, kv_dir, msg);
    if (err == ERR_CORRUPT)
        repair_at_startup(node, msg);
    err = err < 0 ? node_rejoin_if_wal_unusable(node, err, msg)
                  : open_log(node, start, msg);
    if (err == 0 && config->initial_check && start->self == 0 &&
        !config->force_new_cluster && !node->recovered)
        err = maintenance_check_initially(&node->maintenance, msg);
    if (err < 0)
        return err;
    domain_start(&node->domain);
    err = wal_writer_start(&node->engine.writer, node->engine.wal, msg);
    if (err < 0)
        return err;
    /* The transport is opened last: it has no way back without a loop. */
    peers.snap_dir = node->snapshots.dir;
    peer_api_serve(&node->peer_api, &peers);
    members_connect(&node->members, &peers, start);
    return 0;
}

int node_boot(struct node *node, struct errmsg *msg)
{
    struct cluster_start start = {0};
    int err = open_all(node, &start, msg);

    cluster_start_close(&start);
    return err;
}

void node_shut(struct node *node)
{
    engine_shut(&node->engine);
    snapshots_shut(&node->snapshots);
    domain_close(&node->domain);
    rejoin_close(&node->rejoin);
    members_close(&node->members);
    free(node->wal_dir);
}

/* Opens the WAL and the identity, checks them against the store, and opens Raft on top
 * of them. */
#include "internal.h"

#include "chorad/base/log.h"

static void set_ids(struct node *node, uint64_t member_id, uint64_t cluster_id)
{
    node->engine.config.member_id = member_id;
    node->domain.member_id = member_id;
    node->domain.cluster_id = cluster_id;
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
    err = node_start_without_wal(node, start, msg);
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

/* The member's first startup, or one after that was interrupted. */
static bool is_log_empty(const struct wal_contents *contents)
{
    return contents->entry_count == 0 && contents->snapshot.index == 0 &&
           contents->hard_state.term == 0;
}

/* A store that is older than the WAL needs a repair; a WAL that is older than the store
 * has lost entries, which needs a rejoin. */
static int check_log_fits(struct node *node,
                          const struct wal_contents *contents, uint64_t applied,
                          struct errmsg *msg)
{
    uint64_t last = contents->snapshot.index + contents->entry_count;

    if (applied < contents->snapshot.index)
        return node_repair_after(
            node,
            err_set(msg, ERR_CORRUPT,
                    "the store in %s ends at index %llu, but the WAL in %s "
                    "begins after %llu: restore the member from a backup or "
                    "remove it and add it again",
                    node->domain.dir, (unsigned long long)applied,
                    node->wal_dir,
                    (unsigned long long)contents->snapshot.index),
            msg);
    if (applied > last)
        return node_rejoin_after(
            node,
            err_set(msg, ERR_CORRUPT,
                    "the store in %s has applied index %llu, but the WAL in "
                    "%s ends at %llu: the WAL has lost entries; restore the "
                    "member from a backup or remove it and add it again",
                    node->domain.dir, (unsigned long long)applied,
                    node->wal_dir, (unsigned long long)last),
            msg);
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

/* Establishes which member this is: an unfinished rejoin or first startup continues. */
static int load_member(struct node *node, const struct wal_contents *contents,
                       struct cluster_start *start, struct errmsg *msg)
{
    int err = rejoin_load(&node->rejoin, start, is_log_empty(contents), msg);

    if (err == 0 && is_log_empty(contents))
        err = node_confirm_start(node, start, msg);
    if (err < 0)
        return err;
    err = members_load_identity(&node->members, node->wal_dir, start,
                                contents->hard_state.term, msg);
    return node_rejoin_after(node, err, msg);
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
    if (err == 0)
        err = check_cluster_version(node, msg);
    if (err == 0)
        err = load_member(node, contents, start, msg);
    /* Before Raft sees the log: to it the appended changes are committed as any
     * others. */
    if (err == 0 && node->config.force_new_cluster && start->self == 0)
        err = node_force_once(node, contents, applied, msg);
    if (err == 0)
        err = node_recover(node, contents, applied, msg);
    if (err == 0)
        err = engine_open_raft(&node->engine, contents, applied, term, msg);
    node->snapshots.index = contents->snapshot.index;
    /* A member that joins gets everything from the others. */
    if (err == 0 && start->self != 0 && !start->join)
        err = node_bootstrap(node, start, msg);
    return err;
}

int node_open_log(struct node *node, struct cluster_start *start,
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

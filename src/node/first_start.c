/* Decides how a member without Raft state begins: it founds a cluster, joins one, or
 * rejoins its own. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

/* Where a member begins that has no log yet, or one in which nothing is: its
 * first start was cut off. */
static int ask_start(struct node *node, struct cluster_start *start,
                     struct errmsg *msg)
{
    if (start->self != 0)
        return 0;
    return node->config.start(node->config.arg, start, msg);
}

/* A store without its WAL can only be replaced. Otherwise the member begins empty. */
int node_start_without_wal(struct node *node, struct cluster_start *start,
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

int node_confirm_start(struct node *node, struct cluster_start *start,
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

/* The first entries of a new cluster say who belongs to it: the same in the
 * logs of all its members. */
int node_bootstrap(struct node *node, const struct cluster_start *start,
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

/* Starts a member in order: the data directory, the store, the WAL and Raft (open_log.c),
 * and the transport. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/import.h"
#include <stdlib.h>
#include <unistd.h>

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
        return node_repair_after(node, err, msg);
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

static int open_store(struct node *node, struct errmsg *msg)
{
    char *kv_dir = NULL;
    int err = open_dirs(node, &kv_dir, msg);

    if (err == 0)
        err = import_data(node, kv_dir, msg);
    if (err < 0) {
        free(kv_dir);
        return err;
    }
    return node_repair_after(node, domain_open(&node->domain, kv_dir, msg),
                             msg);
}

static int open_all(struct node *node, struct cluster_start *start,
                    struct errmsg *msg)
{
    const struct node_config *config = &node->config;
    struct peers_config peers = {.snap_dir = NULL};
    int err = rejoin_clear_data(config, start, msg);

    /* The store first: the log is checked against what it has applied. */
    if (err == 0)
        err = node_rejoin_if_wal_unusable(node, open_store(node, msg), msg);
    if (err == 0)
        err = node_open_log(node, start, msg);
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
    /* First, so that a wrong backup flag leaves no data directory. */
    int err = uploader_open(&node->uploader, &node->members, msg);

    if (err == 0)
        err = open_all(node, &start, msg);
    if (err == 0)
        uploader_start(node->uploader, node->wal_dir);
    cluster_start_close(&start);
    return err;
}

void node_shut(struct node *node)
{
    uploader_close(node->uploader);
    engine_shut(&node->engine);
    snapshots_shut(&node->snapshots);
    domain_close(&node->domain);
    rejoin_close(&node->rejoin);
    members_close(&node->members);
    free(node->wal_dir);
}

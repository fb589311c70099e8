/* Turns a startup that finds damage into a repair of the store (chorad/repair.h), or into
 * a rejoin if the WAL or identity is unusable (node/rejoin.h). The store may be open, so
 * the next startup moves it aside. */
#include "internal.h"

#include "chorad/base/log.h"

int node_repair_after(struct node *node, int err, struct errmsg *msg)
{
    if (err == ERR_CORRUPT && !node->config.repair_failed)
        (void)repairs_restart_now(&node->repairs, msg->text);
    return err;
}

int node_restart_to_rejoin(struct node *node, struct cluster_start *start,
                           bool keep, struct errmsg *msg)
{
    int err = rejoin_begin(&node->config, start, keep, msg);

    if (err < 0)
        return err;
    node->config.restart(node->config.arg);
    return err_set(msg, ERR_AGAIN, "restarting to rejoin the cluster");
}

int node_rejoin_after(struct node *node, int err, struct errmsg *msg)
{
    struct cluster_start start = {.damage = msg->text};
    struct errmsg why = {""};

    /* With --force-new-cluster, the operator has chosen this member's data. */
    if (err != ERR_CORRUPT || !node->config.auto_rejoin ||
        node->config.force_new_cluster)
        return err;
    if (node->config.start(node->config.arg, &start, &why) == 0) {
        log_warn("this member's data is unusable; restarting to rejoin",
                 LOG_STR("error", msg->text));
        err = node_restart_to_rejoin(node, &start, true, msg);
    } else if (why.text[0] != '\0') {
        log_warn("cannot rejoin the cluster", LOG_STR("reason", why.text));
    }
    cluster_start_close(&start);
    return err;
}

int node_rejoin_if_wal_unusable(struct node *node, int err, struct errmsg *msg)
{
    struct wal_contents contents = {0};
    int wal_err;

    if (err != ERR_CORRUPT || !node->config.auto_rejoin)
        return err;
    wal_err = wal_read(node->wal_dir, NULL, &contents, NULL);
    if (wal_err == 0)
        wal_contents_close(&contents);
    return wal_err == ERR_CORRUPT || wal_err == ERR_NOTFOUND
               ? node_rejoin_after(node, err, msg)
               : err;
}

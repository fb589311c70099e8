/* Exports the metrics about members and their versions. */
#include "internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static double read_is_learner(void *arg)
{
    const struct members *members = arg;
    return atomic_load(&members->is_learner);
}

/* ---- series that name members and versions ---- */

static void set_known(struct members *members, uint64_t id, bool known)
{
    char local[24];
    char remote[24];

    snprintf(local, sizeof(local), "%" PRIx64, members->domain->member_id);
    snprintf(remote, sizeof(remote), "%" PRIx64, id);
    struct metric_label labels[] = {{"Local", local}, {"Remote", remote}};
    metric_set(metric_gauge("etcd_network_known_peers",
                            "The current number of known peers.", labels, 2),
               known);
}

/* "3.7.0" is shown as "3.7". */
static void set_cluster_version(const char *version, bool is)
{
    char text[32];
    const char *patch = strrchr(version, '.');

    snprintf(
        text, sizeof(text), "%.*s",
        (int)(patch != NULL ? patch - version : (ptrdiff_t)strlen(version)),
        version);
    struct metric_label label[] = {{"cluster_version", text}};
    metric_set(metric_gauge("etcd_cluster_version",
                            "Which version is running. 1 for "
                            "'cluster_version' label with current cluster "
                            "version",
                            label, 1),
               is);
}

static void show_version(struct members *members)
{
    const char *version = cluster_version(members->domain->cluster);

    if (version == NULL ||
        (members->metrics.shown_version != NULL &&
         strcmp(members->metrics.shown_version, version) == 0))
        return;
    if (members->metrics.shown_version != NULL)
        set_cluster_version(members->metrics.shown_version, false);
    free(members->metrics.shown_version);
    members->metrics.shown_version = mem_strdup(version);
    set_cluster_version(version, true);
}

void members_metrics_update(struct members *members)
{
    size_t n;
    const struct cluster_member *m =
        cluster_members(members->domain->cluster, &n);

    for (size_t i = 0; i < members->metrics.shown_ids.count; i++)
        if (cluster_find(members->domain->cluster,
                         members->metrics.shown_ids.ids[i]) == NULL)
            set_known(members, members->metrics.shown_ids.ids[i], false);
    for (size_t i = 0; i < n; i++) {
        set_known(members, m[i].id, true);
        raft_ids_add(&members->metrics.shown_ids, m[i].id);
    }
    show_version(members);
}

static void label_series(struct members *members)
{
    char id[24];

    snprintf(id, sizeof(id), "%" PRIx64, members->domain->member_id);
    struct metric_label server[] = {{"server_id", id}};
    metric_set(metric_gauge("etcd_server_id",
                            "Server or member ID in hexadecimal format. 1 for "
                            "'server_id' label with current ID.",
                            server, 1),
               1);
    struct metric_label version[] = {{"server_version", CLUSTER_API_VERSION}};
    metric_set(metric_gauge("etcd_server_version",
                            "Which version is running. 1 for "
                            "'server_version' label with current version.",
                            version, 1),
               1);
    set_known(members, members->domain->member_id, true);
}

void members_metrics_open(struct members *members)
{
    struct members_metrics *m = &members->metrics;

    m->late_heartbeats = metric_counter(
        "etcd_server_heartbeat_send_failures_total",
        "The total number of leader heartbeat send failures (likely overloaded "
        "from slow disk).",
        NULL, 0);
    m->promoted =
        metric_counter("etcd_server_learner_promote_successes",
                       "The total number of successful learner promotions "
                       "while this member is leader.",
                       NULL, 0);
    m->urls_match = metric_gauge(
        "chorad_peer_urls_match",
        "1 if the advertised peer URLs name the registered addresses.", NULL,
        0);
    metric_read(METRIC_GAUGE, "etcd_server_is_learner",
                "Whether or not this member is a learner. 1 if is, 0 "
                "otherwise.",
                NULL, 0, (struct metric_source){read_is_learner, members});
    label_series(members);
}

void members_metrics_close(struct members *members)
{
    metric_forget(members);
    free(members->metrics.shown_version);
    raft_ids_close(&members->metrics.shown_ids);
}

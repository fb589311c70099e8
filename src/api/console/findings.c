/* Runs the checks of `chorad doctor` on the members' status, and adds the
 * findings, and whether the cluster is managed, to the response of the
 * `cluster` endpoint. */
#include "census.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/doctor.h"
#include "chorad/space.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

static void set_member_version(struct doctor_member *member, const char *server,
                               const char *release)
{
    char *version = mem_printf("%s %s", server, release);

    member->version = doctor_text_of(version);
    free(version);
}

static void read_chorad_status(struct doctor_member *member,
                               const struct member_status *status,
                               double began_s, double now_s)
{
    double its_s = (double)status->now / 1000;

    set_member_version(member, "chorad",
                       status->release != NULL ? status->release : "0.1.0");
    memcpy(member->facts, status->facts, sizeof(member->facts));
    member->facts[DOCTOR_REPAIRING] = status->repairing;
    doctor_set_details(member, status->details);
    if (status->has_facts && isnan(member->facts[DOCTOR_CLIENT_CAS]))
        member->facts[DOCTOR_CLIENT_CAS] = 0;
    member->has_clock = its_s > 0;
    member->clock_min_s = its_s - now_s;
    member->clock_max_s = its_s - began_s;
}

static void add_census_member(struct doctor_cluster *cluster,
                              const struct census *census, size_t i)
{
    const struct cluster_member *listed = &census->members[i];
    const struct polled_member *polled = &census->polled[i];
    const char *etcd = json_object_get_string(
        json_member(polled->version, "etcdserver", json_type_string));
    struct doctor_member *member =
        doctor_add_member(cluster, listed->id, listed->name);

    member->learner = listed->is_learner;
    member->reachable = polled->reachable && !polled->status.repairing;
    doctor_add_urls(member, listed->client_urls, listed->peer_urls);
    if (!polled->reachable)
        member->error = doctor_text_of("no response on its peer URL");

    if (polled->has_status) {
        read_chorad_status(member, &polled->status,
                           (double)census->began_ms / 1000, cluster->now_s);
    } else if (etcd != NULL) {
        set_member_version(member, "etcd", etcd);
        member->error = doctor_text_of("run chorad doctor to examine etcd");
    }
}

static void add_own_leases(struct doctor_space *space, struct node *node,
                           size_t leases)
{
    const struct space_folders all = {.total =
                                          mvcc_total_usage(node_mvcc(node))};

    space->leases = (double)leases;
    space->lease_bytes =
        (double)space_remainder(node_mvcc(node), node_store(node), &all, leases)
            .lease_bytes;
}

static void add_own_limits(struct doctor_space *space, struct node *node)
{
    struct space_limit_list list;

    space->quota_bytes = (double)node_status(node).quota_bytes;
    space_limits_list(node_space_limits(node), bytes_of("", 0),
                      LIMIT_SEARCH_STEPS, &list);
    for (size_t i = 0; i < list.n; i++) {
        const struct space_limit *limit = &list.limits[i];

        doctor_add_limit(
            space, limit->prefix,
            (struct doctor_limit){.used_bytes = (double)limit->used_bytes,
                                  .limit_bytes = (double)limit->limit_bytes,
                                  .refused_bytes = (double)limit->refused_bytes,
                                  .is_inherited = limit->inherited_len > 0,
                                  .is_refusing = limit->is_refusing});
    }
    for (size_t i = 0; i < list.n_folder_limits; i++)
        doctor_add_limit(
            space, list.folder_limits[i].prefix,
            (struct doctor_limit){.limit_bytes =
                                      (double)list.folder_limits[i].limit_bytes,
                                  .is_for_each_folder = true});
    space_limit_list_close(&list);
}

void census_add_findings(struct job *job, const struct census *census)
{
    struct auth *auth = job->console->auth;
    struct doctor_cluster *cluster;

    if (auth_enabled(auth) && auth_may_manage(auth, &job->caller.who) < 0)
        return;
    cluster = mem_zalloc(sizeof(*cluster));
    cluster->now_s = (double)clock_wall_ns() / NS_PER_S;
    cluster->auth = auth_enabled(auth) ? DOCTOR_AUTH_ON : DOCTOR_AUTH_OFF;
    cluster->commit_index = census->commit_index;
    for (size_t i = 0; i < census->n && i < DOCTOR_MEMBERS_MAX; i++)
        add_census_member(cluster, census, i);
    for (size_t i = 0; i < census->n_alarms; i++) {
        cluster->nospace_alarm |= census->alarms[i].type == ALARM_NOSPACE;
        cluster->corrupt_alarm |= census->alarms[i].type == ALARM_CORRUPT;
    }
    add_own_leases(&cluster->space, job->console->config.node, census->leases);
    add_own_limits(&cluster->space, job->console->config.node);
    json_out_true(job->response, "managed", doctor_is_managed(cluster));
    (void)doctor_diagnose(cluster, json_out_object(job->response, "doctor"));
    free(cluster);
}

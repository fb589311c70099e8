/* Implements the `cluster` endpoint: polls every member and returns its
 * status. */
#include "census.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* ---- on the main loop, which owns the membership ---- */

static struct bytes keep_bytes(struct job *job, struct bytes b)
{
    return bytes_of(arena_dup(&job->arena, b.data, b.len), b.len);
}

static void on_status(struct node_status_poll *poll, uint64_t id,
                      uint64_t after_ns, struct bytes json)
{
    struct census *census = container_of(poll, struct census, poll);
    static const char own[] = "{\"server\"";

    for (size_t i = 0; i < census->n; i++) {
        struct polled_member *polled = &census->polled[i];

        if (census->members[i].id != id)
            continue;
        if (!polled->reachable || after_ns < polled->after_ns)
            polled->after_ns = after_ns;
        polled->reachable = true;
        if (json.len >= strlen(own) && memcmp(json.data, own, strlen(own)) == 0)
            polled->status_text = keep_bytes(census->job, json);
        else if (json.len > 0)
            polled->version_text = keep_bytes(census->job, json);
    }
}

static void on_status_poll_done(struct node_status_poll *poll)
{
    job_resume(container_of(poll, struct census, poll)->job);
}

static void inspect_self(struct job *job, struct census *census)
{
    uint64_t self = node_status(job->console->config.node).member_id;
    struct buf status = {0};

    node_put_status(job->console->config.node, &status);
    for (size_t i = 0; i < census->n; i++)
        if (census->members[i].id == self)
            census->polled[i] = (struct polled_member){
                .reachable = true,
                .rejoining = census->polled[i].rejoining,
                .status_text =
                    keep_bytes(job, bytes_of(status.data, status.len))};
    buf_close(&status);
}

static uint64_t disconnected_at_ms(const struct node *node, uint64_t id)
{
    uint64_t since_ns = node_disconnected_since(node, id);

    if (since_ns == 0)
        return 0;
    return (clock_wall_ns() - (clock_mono_ns() - since_ns)) / NS_PER_MS;
}

static void inspect_members(struct job *job)
{
    struct node *node = job->console->config.node;
    struct census *census = job->state;
    const struct cluster_member *members =
        cluster_members(node_cluster(node), &census->n);

    census->members =
        arena_zalloc(&job->arena, census->n * sizeof(*census->members));
    census->polled =
        arena_zalloc(&job->arena, census->n * sizeof(*census->polled));
    for (size_t i = 0; i < census->n; i++) {
        census->members[i] = cluster_member_copy(&members[i]);
        census->polled[i].rejoining =
            cluster_rejoin_step(node_cluster(node), &members[i], 0).step ==
            CLUSTER_REJOIN_PROMOTE;
        census->polled[i].lost_ms = disconnected_at_ms(node, members[i].id);
    }
    census->n_alarms = alarms_list(node_alarms(node), ALARM_NONE,
                                   census->alarms, CENSUS_ALARMS_MAX);
    if (census->n_alarms > CENSUS_ALARMS_MAX)
        census->n_alarms = CENSUS_ALARMS_MAX;
    census->leases = lessor_count(node_lessor(node));
    census->commit_index = node_status(node).raft_index;
    census->began_ms = clock_wall_ns() / NS_PER_MS;
    inspect_self(job, census);
    census->poll.on_status = on_status;
    census->poll.done = on_status_poll_done;
    node_status_poll(node, &census->poll);
}

/* ---- the response ---- */

static void json_out_urls(struct json_object *row, const char *name,
                          char **urls)
{
    struct json_object *list = json_out_list(row, name);

    for (; urls != NULL && *urls != NULL; urls++)
        json_object_array_add(list, json_object_new_string(*urls));
}

/* The web page turns these URLs into links, so only valid HTTP and HTTPS URLs
 * are included. Another scheme could run a script. */
static void json_out_console_urls(struct json_object *row,
                                  const char *const *urls)
{
    struct json_object *list = json_out_list(row, "console_urls");

    for (; *urls != NULL; urls++) {
        struct errmsg msg;
        struct url url;

        if (url_parse(&url, *urls, &msg) < 0)
            continue;
        if (!url_is_unix(&url))
            json_object_array_add(list, json_object_new_string(url.text));
        url_close(&url);
    }
}

static void json_out_known(struct json_object *row, const char *name,
                           const char *text)
{
    if (text != NULL)
        json_out_text(row, name, text);
}

static void json_out_u64(struct json_object *row, const char *name, uint64_t n)
{
    json_object_object_add(row, name, json_object_new_uint64(n));
}

static void json_out_backup(struct json_object *row,
                            const struct backup_status *backup)
{
    char history[17];

    (void)snprintf(history, sizeof(history), "%016" PRIx64, backup->history);
    json_out_known(row, "state", backup->state);
    json_out_known(row, "error", backup->error);
    json_out_known(row, "url", backup->url);
    json_out_text(row, "history", history);
    json_out_u64(row, "history_term", backup->history_term);
    json_out_u64(row, "shipped_index", backup->shipped_index);
    json_out_u64(row, "lag_entries", backup->lag_entries);
    json_out_u64(row, "lag_ms", backup->lag_ms);
    json_out_u64(row, "base_index", backup->base_index);
    json_out_u64(row, "base_time", backup->base_time);
    json_out_u64(row, "verified_time", backup->verified_time);
    json_out_u64(row, "gaps", backup->gaps);
    json_out_u64(row, "conflicts", backup->conflicts);
    json_out_true(row, "encrypted", backup->encrypted);
}

static void json_out_status(struct json_object *row,
                            const struct member_status *status)
{
    json_out_text(row, "server", "chorad");
    json_out_known(row, "version", status->version);
    json_out_known(row, "chorad", status->release);
    json_out_known(row, "role", status->role);
    if (status->repairing) {
        json_out_u64(row, "repair_percent", status->repair_percent);
    } else {
        json_out_u64(row, "term", status->term);
        json_out_u64(row, "index", status->index);
        json_out_u64(row, "applied", status->applied);
        json_out_u64(row, "rev", status->rev);
        json_out_u64(row, "db_size", status->db_size);
        json_out_u64(row, "db_in_use", status->db_in_use);
        json_out_u64(row, "quota", status->quota);
        json_out_u64(row, "started", status->started);
    }
    if (status->has_backup)
        json_out_backup(json_out_object(row, "backup"), &status->backup);
    json_out_console_urls(row, status->console_urls);
}

/* An etcd member reports only its version. Its role is derived from this
 * member's state. */
static void json_out_etcd(struct json_object *row,
                          const struct json_object *version,
                          const struct cluster_member *member, uint64_t leader)
{
    struct json_object *text =
        json_member(version, "etcdserver", json_type_string);

    if (text != NULL) {
        json_out_text(row, "server", "etcd");
        json_out_text(row, "version", json_object_get_string(text));
        if (leader != 0)
            json_out_text(row, "role",
                          member->is_learner     ? "learner"
                          : member->id == leader ? "leader"
                                                 : "follower");
    }
}

static void json_out_alarms(struct json_object *row,
                            const struct census *census, uint64_t id)
{
    struct json_object *list = json_out_list(row, "alarms");

    for (size_t i = 0; i < census->n_alarms; i++)
        if (census->alarms[i].member_id == id)
            json_object_array_add(
                list, json_object_new_string(
                          census->alarms[i].type == ALARM_NOSPACE ? "NOSPACE"
                                                                  : "CORRUPT"));
}

static void json_out_member(struct json_object *row,
                            const struct census *census, size_t i,
                            const struct node_status *status)
{
    uint64_t self = status->member_id;
    const struct cluster_member *member = &census->members[i];
    const struct polled_member *polled = &census->polled[i];
    bool reachable = polled->reachable && !polled->status.repairing;

    json_out_id(row, "id", member->id);
    json_out_text(row, "name", member->name != NULL ? member->name : "");
    json_out_true(row, "self", member->id == self);
    json_out_true(row, "learner", member->is_learner);
    json_out_urls(row, "peer_urls", member->peer_urls);
    json_out_urls(row, "client_urls", member->client_urls);
    json_out_alarms(row, census, member->id);
    json_out_true(row, "reachable", reachable);
    if (!reachable && polled->lost_ms != 0)
        json_out_int(row, "unreachable_since", (int64_t)polled->lost_ms);
    if (reachable && member->id != self)
        json_out_int(row, "rtt_us", (int64_t)(polled->after_ns / NS_PER_US));
    if (polled->has_status)
        json_out_status(row, &polled->status);
    else
        json_out_etcd(row, polled->version, member, status->leader);
    if (polled->rejoining) {
        json_object_object_del(row, "role");
        json_out_text(row, "role", "rejoining");
    }
}

/* Runs twice: first to start the poll, then to encode its results. */
int cluster_run(struct job *job)
{
    struct census *census = job->state;
    struct node_status status = node_status(job->console->config.node);
    struct json_object *list;

    if (census == NULL) {
        census = arena_zalloc(&job->arena, sizeof(*census));
        census->job = job;
        job->state = census;
        job->on_loop = inspect_members;
        return 0;
    }
    json_out_id(job->response, "cluster", status.cluster_id);
    json_out_int(job->response, "now", (int64_t)(clock_wall_ns() / NS_PER_MS));
    json_out_true(job->response, "quorum", status.leader != 0);
    list = json_out_list(job->response, "members");
    for (size_t i = 0; i < census->n; i++) {
        struct polled_member *polled = &census->polled[i];

        polled->has_status =
            member_status_decode(polled->status_text, &polled->status) == 0;
        polled->version = json_read(polled->version_text, json_type_object);
        json_out_member(json_out_item(list), census, i, &status);
    }
    census_add_findings(job, census);
    return 0;
}

void cluster_end(struct job *job)
{
    struct census *census = job->state;

    for (size_t i = 0; i < census->n; i++) {
        cluster_member_close(&census->members[i]);
        member_status_close(&census->polled[i].status);
        json_object_put(census->polled[i].version);
    }
}

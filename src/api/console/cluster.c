/* Implements the `cluster` endpoint: polls every member and returns its
 * status. */
#include "census.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <string.h>

#define CONSOLE_URLS_MAX 8

/* ---- on the loop, which has the members ----------------------------------- */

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
        struct member_status *member_status = &census->member_status[i];

        if (census->members[i].id != id)
            continue;
        if (!member_status->reachable || after_ns < member_status->after_ns)
            member_status->after_ns = after_ns;
        member_status->reachable = true;
        if (json.len >= strlen(own) && memcmp(json.data, own, strlen(own)) == 0)
            member_status->status_text = keep_bytes(census->job, json);
        else if (json.len > 0)
            member_status->version_text = keep_bytes(census->job, json);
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
            census->member_status[i] = (struct member_status){
                .reachable = true,
                .rejoining = census->member_status[i].rejoining,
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
    census->member_status =
        arena_zalloc(&job->arena, census->n * sizeof(*census->member_status));
    for (size_t i = 0; i < census->n; i++) {
        census->members[i] = cluster_member_copy(&members[i]);
        census->member_status[i].rejoining =
            cluster_rejoin_step(node_cluster(node), &members[i], 0).step ==
            CLUSTER_REJOIN_PROMOTE;
        census->member_status[i].lost_ms =
            disconnected_at_ms(node, members[i].id);
    }
    census->n_alarms = alarms_list(node_alarms(node), ALARM_NONE,
                                   census->alarms, CENSUS_ALARMS_MAX);
    if (census->n_alarms > CENSUS_ALARMS_MAX)
        census->n_alarms = CENSUS_ALARMS_MAX;
    census->began_ms = clock_wall_ns() / NS_PER_MS;
    inspect_self(job, census);
    census->poll.on_status = on_status;
    census->poll.done = on_status_poll_done;
    node_status_poll(node, &census->poll);
}

/* ---- the answer ----------------------------------------------------------- */

static void json_out_urls(struct json_object *row, const char *name,
                          char **urls)
{
    struct json_object *list = json_out_list(row, name);

    for (; urls != NULL && *urls != NULL; urls++)
        json_object_array_add(list, json_object_new_string(*urls));
}

/* They become links: only what a browser can't take for a script. */
static void json_out_console_urls(struct json_object *row,
                                  const struct json_object *status)
{
    const struct json_object *urls =
        json_member(status, "console_urls", json_type_array);
    struct json_object *list = json_out_list(row, "console_urls");

    for (size_t i = 0; urls != NULL && i < json_object_array_length(urls) &&
                       json_object_array_length(list) < CONSOLE_URLS_MAX;
         i++) {
        struct json_object *text = json_object_array_get_idx(urls, i);
        struct errmsg msg;
        struct url url;

        if (!json_object_is_type(text, json_type_string) ||
            url_parse(&url, json_object_get_string(text), &msg) < 0)
            continue;
        if (!url_is_unix(&url))
            json_object_array_add(list, json_object_new_string(url.text));
        url_close(&url);
    }
}

/* Copies the named members that have this type. `names` ends with NULL. */
static void json_out_known(struct json_object *to,
                           const struct json_object *from, enum json_type type,
                           const char *const *names)
{
    for (; *names != NULL; names++) {
        struct json_object *value = json_member(from, *names, type);

        if (value != NULL)
            json_object_object_add(to, *names, json_object_get(value));
    }
}

static void json_out_backup(struct json_object *row,
                            const struct json_object *status)
{
    static const char *const texts[] = {"state", "error", "url", "history",
                                        NULL};
    static const char *const numbers[] = {
        "shipped_index", "lag_entries", "lag_ms",    "base_index", "base_time",
        "verified_time", "gaps",        "conflicts", NULL};
    static const char *const flags[] = {"encrypted", NULL};
    struct json_object *from = json_member(status, "backup", json_type_object);
    struct json_object *to;

    if (from == NULL)
        return;
    to = json_out_object(row, "backup");
    json_out_known(to, from, json_type_string, texts);
    json_out_known(to, from, json_type_int, numbers);
    json_out_known(to, from, json_type_boolean, flags);
}

/* Another member's words: what isn't known or of another type is left out. */
static void json_out_status(struct json_object *row,
                            const struct json_object *status)
{
    static const char *const texts[] = {"server", "version", "chorad", "role",
                                        NULL};
    static const char *const numbers[] = {
        "term",  "index",   "applied",        "rev", "db_size", "db_in_use",
        "quota", "started", "repair_percent", NULL};

    json_out_known(row, status, json_type_string, texts);
    json_out_known(row, status, json_type_int, numbers);
    json_out_backup(row, status);
    json_out_console_urls(row, status);
}

/* It tells no more; who leads is known here. */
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
    const struct member_status *member_status = &census->member_status[i];
    bool reachable =
        member_status->reachable && !census_is_repairing(member_status);

    json_out_id(row, "id", member->id);
    json_out_text(row, "name", member->name != NULL ? member->name : "");
    json_out_true(row, "self", member->id == self);
    json_out_true(row, "learner", member->is_learner);
    json_out_urls(row, "peer_urls", member->peer_urls);
    json_out_urls(row, "client_urls", member->client_urls);
    json_out_alarms(row, census, member->id);
    json_out_true(row, "reachable", reachable);
    if (!reachable && member_status->lost_ms != 0)
        json_out_int(row, "unreachable_since", (int64_t)member_status->lost_ms);
    if (reachable && member->id != self)
        json_out_int(row, "rtt_us",
                     (int64_t)(member_status->after_ns / NS_PER_US));
    if (member_status->status != NULL)
        json_out_status(row, member_status->status);
    else
        json_out_etcd(row, member_status->version, member, status->leader);
    if (member_status->rejoining) {
        json_object_object_del(row, "role");
        json_out_text(row, "role", "rejoining");
    }
}

/* The second turn finds all of it there. */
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
        struct member_status *polled = &census->member_status[i];

        polled->status = json_read(polled->status_text, json_type_object);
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
        json_object_put(census->member_status[i].status);
        json_object_put(census->member_status[i].version);
    }
}

/* Polls the status of all members for the cluster's operator. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/doctor.h"
#include "chorad/json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define TIMEOUT_MS 1000
#define RESPONSE_MAX ((size_t)16 << 10)

/* A member of etcd knows the second path only. Both are asked for at once, so
 * that none waits for two answers. */
struct status_poll {
    struct ask_all status;
    struct ask_all version;
    struct node_status_poll *asked;
    uint64_t began_ns;
    unsigned under_way;
};

static void report_response(struct status_poll *poll, uint64_t id, int err,
                            unsigned status, struct bytes body)
{
    if (err == 0)
        poll->asked->on_status(poll->asked, id,
                               clock_mono_ns() - poll->began_ns,
                               status == 200 ? body : bytes_of("", 0));
}

static void end_part(struct status_poll *poll)
{
    struct node_status_poll *asked = poll->asked;

    if (--poll->under_way > 0)
        return;
    free(poll);
    asked->done(asked);
}

static void status_responded(struct ask_all *ask, uint64_t id, int err,
                             unsigned status, struct bytes body)
{
    report_response(container_of(ask, struct status_poll, status), id, err,
                    status, body);
}

static void status_ended(struct ask_all *ask)
{
    end_part(container_of(ask, struct status_poll, status));
}

static void version_responded(struct ask_all *ask, uint64_t id, int err,
                              unsigned status, struct bytes body)
{
    report_response(container_of(ask, struct status_poll, version), id, err,
                    status, body);
}

static void version_ended(struct ask_all *ask)
{
    end_part(container_of(ask, struct status_poll, version));
}

void members_status_poll(struct members *members,
                         struct node_status_poll *asked)
{
    struct status_poll *poll = mem_zalloc(sizeof(*poll));

    *poll = (struct status_poll){
        .status = {.method = "GET",
                   .path = "/chorad/status",
                   .response_max = RESPONSE_MAX,
                   .timeout_ms = TIMEOUT_MS,
                   .responded = status_responded,
                   .ended = status_ended},
        .version = {.method = "GET",
                    .path = "/version",
                    .response_max = RESPONSE_MAX,
                    .timeout_ms = TIMEOUT_MS,
                    .responded = version_responded,
                    .ended = version_ended},
        .asked = asked,
        .began_ns = clock_mono_ns(),
        .under_way = 2,
    };
    members_ask_all(members, &poll->status);
    members_ask_all(members, &poll->version);
}

static const char *role_of(const struct members *members)
{
    if (members->awaits_admission)
        return "rejoining";
    if (atomic_load(&members->is_learner))
        return "learner";
    switch (members->engine->role) {
    case RAFT_LEADER:
        return "leader";
    case RAFT_CANDIDATE:
    case RAFT_PRE_CANDIDATE:
        return "candidate";
    case RAFT_FOLLOWER:
        break;
    }
    return "follower";
}

static void put_urls(struct buf *out, const char *const *urls)
{
    struct json_object *list = json_object_new_array();
    const char *text;

    for (; urls != NULL && *urls != NULL; urls++)
        json_object_array_add(list, json_object_new_string(*urls));
    text = json_object_to_json_string_ext(list, JSON_C_TO_STRING_PLAIN);
    buf_append(out, text, strlen(text));
    json_object_put(list);
}

/* The same facts that "chorad doctor" reads from /metrics. */
static void put_doctor_facts(struct buf *out)
{
    double facts[DOCTOR_FACT_COUNT];
    struct buf page = {0};

    metrics_print_named(&page, doctor_metric_names);
    doctor_read_metrics(facts, bytes_of(page.data, page.len));
    buf_printf(out,
               ",\"now\":%" PRIu64 ",\"facts\":", clock_wall_ns() / NS_PER_MS);
    doctor_put_facts(out, facts);
    buf_close(&page);
}

void members_put_status(const struct members *members, struct buf *out)
{
    const struct domain *domain = members->domain;
    const struct engine_status *raft = &members->engine->status;
    struct store_size size = store_size(domain->store);

    buf_printf(out,
               "{\"server\":\"chorad\",\"version\":\"%s\","
               "\"chorad\":\"" CHORAD_VERSION "\",\"role\":\"%s\","
               "\"term\":%" PRIu64 ",\"index\":%" PRIu64 ",\"applied\":%" PRIu64
               ",\"rev\":%" PRId64 ",\"db_size\":%" PRIu64
               ",\"db_in_use\":%" PRIu64 ",\"quota\":%" PRIu64
               ",\"started\":%" PRIu64 ",\"console_urls\":",
               CLUSTER_API_VERSION, role_of(members), atomic_load(&raft->term),
               atomic_load(&raft->commit), atomic_load(&raft->applied),
               mvcc_revision(domain->mvcc), size.total, size.in_use,
               domain->quota_bytes, members->started_ms);
    put_urls(out, members->config->console_urls);
    put_doctor_facts(out);
    if (members->url_unregistered)
        buf_printf(out, ",\"peer_url_unregistered\":true");
    if (members->defrag_state != NULL)
        buf_printf(out, ",\"defrag\":\"%s\"", members->defrag_state);
    if (members->put_backup_status != NULL) {
        buf_printf(out, ",\"backup\":");
        members->put_backup_status(members->backup_arg, out);
    }
    buf_append(out, "}", 1);
}

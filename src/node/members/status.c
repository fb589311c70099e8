/* Writes this member's response to GET /chorad/status. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/doctor.h"
#include "chorad/json.h"

#include <inttypes.h>
#include <string.h>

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

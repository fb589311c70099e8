/* Writes this member's response to GET /chorad/status. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

static const char *role_of(const struct members *members)
{
    if (standing_facts(members->standing).awaits_admission)
        return "rejoining";
    if (atomic_load(&members->is_learner))
        return "learner";
    switch (engine_role(members->engine)) {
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

void members_put_status(const struct members *members, struct buf *out)
{
    const struct domain *domain = members->domain;
    struct engine_progress raft = engine_published(members->engine);
    const char *const *urls = members->config->console_urls;
    struct store_size size = store_size(domain->store);
    struct doctor_details details = {""};
    struct member_status status = {
        .version = CLUSTER_API_VERSION,
        .release = CHORAD_VERSION,
        .role = role_of(members),
        .features = MEMBER_STATUS_FEATURES,
        .term = raft.term,
        .index = raft.commit,
        .applied = raft.applied,
        .stored = store_flushed_index(domain->store),
        .rev = (uint64_t)mvcc_revision(domain->mvcc),
        .db_size = size.total,
        .db_in_use = size.in_use,
        .quota = domain->quota_bytes,
        .started = members->started_ms,
        .now = clock_wall_ns() / NS_PER_MS,
        .has_facts = true,
        .peer_url_unregistered = members->url_unregistered,
        .defrag = members->defrag,
        .has_backup = members->backup_status != NULL,
    };

    for (size_t i = 0;
         urls != NULL && urls[i] != NULL && i < MEMBER_STATUS_LIST_MAX; i++)
        status.console_urls[i] = urls[i];
    doctor_clear_facts(status.facts);
    metrics_visit(doctor_metric_names, doctor_add_reading, status.facts);
    metrics_visit(doctor_metric_names, doctor_add_detail, &details);
    status.details = details.text;
    if (members->backup_status != NULL)
        status.backup = members->backup_status(members->backup_arg);
    member_status_encode(&status, out);
}

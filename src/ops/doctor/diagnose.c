/* Lists the rules, and runs each of them on the members that it applies to. */
#include "internal.h"

enum scope {
    EACH_MEMBER = 1, /* runs once for each reachable member */
    NEEDS_RUNNING = 2,
    NEEDS_DIRECTORY = 4,
};

static const struct rule {
    const char *check;
    void (*run)(struct diagnosis *d);
    unsigned scope;
} rules[] = {
    /* This comes first, because it sets `wrong_lists` for the others. */
    {"members", rule_members, NEEDS_RUNNING},
    {"separate-clusters", rule_separate_clusters, NEEDS_RUNNING},
    {"separate-clusters", rule_abandoned_restore, EACH_MEMBER | NEEDS_RUNNING},
    {"quorum", rule_quorum, NEEDS_RUNNING},
    {"history", rule_history, EACH_MEMBER | NEEDS_RUNNING},
    {"tolerance", rule_tolerance, 0},
    {"endpoints", rule_endpoints, 0},
    {"peers", rule_peers, EACH_MEMBER | NEEDS_RUNNING},
    {"integrity", rule_integrity, NEEDS_DIRECTORY},
    {"repair", rule_repair, NEEDS_RUNNING},
    {"alarms", rule_nospace_alarm, 0},
    {"alarms", rule_corrupt_alarm, 0},
    {"hashes", rule_hashes, NEEDS_RUNNING},
    {"versions", rule_versions, NEEDS_RUNNING},
    {"disk", rule_disk, EACH_MEMBER},
    {"quota", rule_quota, NEEDS_RUNNING},
    {"compaction", rule_compaction, NEEDS_RUNNING},
    {"space-limits", rule_space_limits, NEEDS_RUNNING},
    {"migration", rule_migration, 0},
    {"fragmentation", rule_fragmentation, EACH_MEMBER},
    {"stall", rule_stall, EACH_MEMBER | NEEDS_RUNNING},
    {"lag", rule_lag, EACH_MEMBER | NEEDS_RUNNING},
    {"fsync", rule_fsync, EACH_MEMBER | NEEDS_RUNNING},
    {"round-trip", rule_round_trip, EACH_MEMBER | NEEDS_RUNNING},
    {"clock", rule_clock, EACH_MEMBER | NEEDS_RUNNING},
    {"descriptors", rule_descriptors, EACH_MEMBER | NEEDS_RUNNING},
    {"clients", rule_held_by_clients, EACH_MEMBER | NEEDS_RUNNING},
    {"clients", rule_leaked_leases, NEEDS_RUNNING},
    {"clients", rule_failed_transactions, NEEDS_RUNNING},
    {"clients", rule_largest_clients, NEEDS_RUNNING},
    {"refusals", rule_refused_clients, NEEDS_RUNNING},
    {"deleted-roles", rule_deleted_roles, NEEDS_RUNNING},
    {"memory", rule_memory, EACH_MEMBER | NEEDS_RUNNING},
    {"file-system", rule_file_system, EACH_MEMBER},
    {"service", rule_service, EACH_MEMBER},
    {"restart", rule_restart, EACH_MEMBER},
    {"settings-file", rule_settings_file, EACH_MEMBER},
    {"unsafe", rule_unsafe, EACH_MEMBER | NEEDS_RUNNING},
    {"settings", rule_settings, EACH_MEMBER | NEEDS_RUNNING},
    {"rejoin", rule_rejoin, EACH_MEMBER | NEEDS_RUNNING},
    {"certificates", rule_certificates, EACH_MEMBER | NEEDS_RUNNING},
    {"cas", rule_cas, NEEDS_RUNNING},
    {"revocation-lists", rule_revocation_lists, NEEDS_RUNNING},
    {"client-certificate", rule_client_certificate, 0},
    {"application-certificates", rule_application_certificates, NEEDS_RUNNING},
    {"tls", rule_tls, 0},
    {"authentication", rule_authentication, NEEDS_RUNNING},
    {"setup", rule_setup, EACH_MEMBER},
    {"removed-hosts", rule_removed_hosts, 0},
    {"backup", rule_backup, NEEDS_RUNNING},
};

static void run_rule(struct diagnosis *d, const struct rule *rule)
{
    const struct doctor_cluster *cluster = d->cluster;

    d->check = rule->check;
    d->member = NULL;
    if ((rule->scope & NEEDS_DIRECTORY) && !cluster->offline)
        return;
    if ((rule->scope & NEEDS_RUNNING) && cluster->offline) {
        diagnosis_skip(d, "the check needs a running member");
        return;
    }
    if (cluster->separate_endpoints != NULL &&
        rule->run != rule_separate_clusters) {
        diagnosis_fail(d, "the endpoints belong to different clusters");
        return;
    }
    if (!(rule->scope & EACH_MEMBER)) {
        rule->run(d);
        return;
    }
    for (size_t i = 0; i < cluster->member_count; i++) {
        d->member = &cluster->members[i];
        if (d->member->reachable)
            rule->run(d);
    }
}

enum doctor_severity doctor_diagnose(const struct doctor_cluster *cluster,
                                     struct json_object *out)
{
    struct diagnosis d;

    diagnosis_open(&d, cluster);
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
        run_rule(&d, &rules[i]);
    return diagnosis_finish(&d, out);
}

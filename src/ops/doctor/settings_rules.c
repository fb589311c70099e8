/* Implements the rules for the members' releases and settings. */
#include "internal.h"

#include <math.h>
#include <stdlib.h>

/* The flags that need the same value on every member. flags.def belongs to a
 * higher layer, but has only data, so including it links none of that layer. */
static const char *const shared_flags[] = {
#define GROUP(title)
#define FLAG(...)
#define COPIED_FLAG(...)
#define SHARED_FLAG(name, ...) name,
#include "../../server/config/flags.def"
#undef GROUP
#undef FLAG
};

/* The flags in one row are compared and changed together. `is_free_standing`
 * means that a remedy may copy a higher value from other members: the value
 * depends on none of their files, and discards no data. A flag without a row is
 * compared alone, and is free-standing. */
static const struct shared_setting {
    const char *flags[2];
    bool is_free_standing;
    bool needs_editor; /* "chorad cluster set" refuses it */
} special_settings[] = {
    {{"heartbeat-interval", "election-timeout"}, true, false},
    {{"auto-compaction-mode", "auto-compaction-retention"}, false, false},
    {{"client-cert-auth"}, false, true},
    {{"peer-client-cert-auth"}, false, true},
};

void rule_versions(struct diagnosis *d)
{
    const struct doctor_member *first = NULL;

    for (size_t i = 0; i < d->cluster->member_count; i++) {
        const struct doctor_member *member = &d->cluster->members[i];

        if (member->version.text[0] == '\0')
            continue;
        if (first == NULL)
            first = member;
        if (strcmp(first->version.text, member->version.text) == 0)
            continue;
        diagnosis_report(
            d,
            (struct finding){
                DOCTOR_WARNING,
                diagnosis_format(d, "%s runs %s, but %s runs %s.",
                                 diagnosis_name(d, first), first->version.text,
                                 diagnosis_name(d, member),
                                 member->version.text),
                remedy_in_compose(
                    d, "Finish the upgrade or migration, one member at a time.",
                    COMPOSE_UPGRADE),
                NULL});
        return;
    }
    if (first == NULL)
        diagnosis_fail(d, "no member reported its version");
}

/* Maps a flag's value to a number for comparison: "true" ranks above "false",
 * and a quota of -1, which means no limit, ranks highest. */
static double level_of(const char *value)
{
    return value[0] == '-' ? INFINITY
                           : strtod(value, NULL) + (strcmp(value, "true") == 0);
}

/* A member with a higher limit or an additional protection may be the first one
 * in a rolling change, so the command never lowers a value. */
static void check_shared_setting(struct diagnosis *d,
                                 const struct shared_setting *setting)
{
    struct difference difference = diagnosis_difference(d, setting->flags);
    const char *script =
        setting->is_free_standing && difference.usual != NULL ? "" : NULL;
    struct finding finding = {
        DOCTOR_WARNING, difference.text,
        "Use the same value on every member. Otherwise the result depends on "
        "which member leads or serves a request.",
        NULL};

    if (difference.text == NULL)
        return;
    for (size_t i = 0; i < 2 && setting->flags[i] != NULL && script != NULL;
         i++) {
        const char *flag = setting->flags[i];
        const char *usual = diagnosis_setting(d, difference.usual, flag);

        script =
            level_of(usual) >= level_of(diagnosis_setting(d, d->member, flag))
                ? remedy_add_setting(d, script, flag, usual)
                : NULL;
    }
    if (setting->needs_editor)
        finding =
            remedy_edit_settings(d, finding, set_of(d, d->member), script);
    else
        finding =
            remedy_change_settings(d, finding, set_of(d, d->member), script);
    diagnosis_report(d, finding);
}

static struct shared_setting setting_with_flag(const char *flag)
{
    for (size_t i = 0;
         i < sizeof(special_settings) / sizeof(special_settings[0]); i++) {
        const char *const *flags = special_settings[i].flags;

        if (strcmp(flags[0], flag) == 0 ||
            (flags[1] != NULL && strcmp(flags[1], flag) == 0))
            return special_settings[i];
    }
    return (struct shared_setting){{flag}, true, false};
}

void rule_settings(struct diagnosis *d)
{
    (void)diagnosis_knows_settings(d);
    for (size_t i = 0; i < sizeof(shared_flags) / sizeof(shared_flags[0]);
         i++) {
        const char *flag = shared_flags[i];
        struct shared_setting setting = setting_with_flag(flag);

        /* The backup rules compare the backup's flags. */
        if (strcmp(setting.flags[0], flag) == 0 &&
            strncmp(flag, "backup-", strlen("backup-")) != 0)
            check_shared_setting(d, &setting);
    }
}

static void check_unsafe_flag(struct diagnosis *d, const char *flag,
                              enum doctor_severity severity, const char *risk)
{
    struct finding finding = {
        severity, diagnosis_format(d, "--%s is set, so %s.", flag, risk),
        "Remove the setting, and restart the member.", NULL};
    const char *change = remedy_add_setting(d, "", flag, "false");
    member_set self = set_of(d, d->member);

    if (!diagnosis_setting_is(d, d->member, flag, "true"))
        return;
    diagnosis_report(d, strcmp(flag, "force-new-cluster") == 0
                            ? remedy_edit_settings(d, finding, self, change)
                            : remedy_change_settings(d, finding, self, change));
}

void rule_unsafe(struct diagnosis *d)
{
    (void)diagnosis_knows_settings(d);
    check_unsafe_flag(d, "unsafe-no-fsync", DOCTOR_CRITICAL,
                      "a power failure can lose acknowledged writes");
    check_unsafe_flag(
        d, "force-new-cluster", DOCTOR_WARNING,
        "a startup with another data directory can remove all other members");
}

/* Returns the member's entries for --initial-cluster, each after a comma. */
static const char *initial_entries(struct diagnosis *d,
                                   const struct doctor_member *member)
{
    char *rest = arena_dup(&d->arena, member->peer_urls.text,
                           sizeof(member->peer_urls.text));
    const char *entries = "";

    while (rest != NULL)
        entries =
            diagnosis_format(d, "%s,%s=%s", entries, diagnosis_name(d, member),
                             strsep(&rest, ","));
    return entries;
}

/* Returns the URLs that the value of --initial-cluster lists under `name`, or
 * all of them if that is NULL. */
static const char *initial_urls(struct diagnosis *d, const char *initial,
                                const char *name)
{
    char *rest = arena_strdup(&d->arena, initial);
    const char *urls = "";

    while (rest != NULL) {
        char *url = strsep(&rest, ",");
        const char *listed = strsep(&url, "=");

        if (url != NULL && (name == NULL || strcmp(listed, name) == 0))
            urls = diagnosis_format(d, "%s,%s", urls, url);
    }
    return urls;
}

/* Returns the reason why the member could not rejoin the cluster with an empty
 * data directory, or NULL. */
static const char *rejoin_obstacle(struct diagnosis *d)
{
    const struct doctor_member *member = d->member;
    const char *advertised = member->advertised_peer_urls.text;
    const char *initial = diagnosis_setting(d, member, "initial-cluster");
    member_set others = set_where(d, member_exists) & ~set_of(d, member);
    const struct doctor_member *other;

    if (advertised[0] != '\0' &&
        !doctor_urls_equal(advertised, member->peer_urls.text))
        return diagnosis_format(d, "it advertises %s, but is registered at %s",
                                advertised, member->peer_urls.text);
    if (initial == NULL ||
        !diagnosis_setting_is(d, member, "cluster-dir", "") ||
        !diagnosis_setting_is(d, member, "discovery-srv", ""))
        return NULL;
    if (!doctor_urls_have(initial_urls(d, initial, diagnosis_name(d, member)),
                          member->peer_urls.text))
        return "--initial-cluster does not list its own name and peer URL";
    while ((other = set_take(d, &others)) != NULL)
        if (doctor_urls_have(initial_urls(d, initial, NULL),
                             other->peer_urls.text))
            return NULL;
    return "--initial-cluster lists no other current member";
}

/* rule_peers reports a member that is registered at another URL. */
void rule_rejoin(struct diagnosis *d)
{
    member_set rest = set_where(d, member_exists);
    struct finding finding = {.severity = DOCTOR_WARNING};
    const char *initial = "";
    const char *obstacle;
    const char *script;

    if (!diagnosis_knows_settings(d) || d->cluster->member_count < 2 ||
        d->cluster->members_unknown || member_is_misregistered(d->member) ||
        !diagnosis_setting_is(d, d->member, "auto-rejoin", "true"))
        return;
    obstacle = rejoin_obstacle(d);
    if (obstacle == NULL)
        return;
    while (rest != 0)
        initial = diagnosis_format(d, "%s%s", initial,
                                   initial_entries(d, set_take(d, &rest)));
    finding.problem = diagnosis_format(
        d, "If it loses its data, it cannot rejoin: %s.", obstacle);
    /* A managed host records its peers itself, so only its own URL can be wrong. */
    if (member_cluster_dir(d, d->member) != NULL) {
        finding.remedy =
            diagnosis_format(d,
                             "Unless its address has changed, set "
                             "--initial-advertise-peer-urls=%s.%s",
                             d->member->peer_urls.text,
                             remedy_where_to_set(d, set_of(d, d->member)));
        diagnosis_report(d, finding);
        return;
    }
    finding.remedy = diagnosis_format(
        d,
        "Set --initial-advertise-peer-urls=%s, --initial-cluster=%s and "
        "--initial-cluster-state=existing.",
        d->member->peer_urls.text, initial + 1);
    script = remedy_add_setting(d, "", "initial-advertise-peer-urls",
                                d->member->peer_urls.text);
    script = remedy_add_setting(d, script, "initial-cluster", initial + 1);
    script = remedy_add_setting(d, script, "initial-cluster-state", "existing");
    diagnosis_report(
        d, remedy_edit_settings(d, finding, set_of(d, d->member), script));
}

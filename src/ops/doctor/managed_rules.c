/* Implements the rules for the hosts of a managed cluster. A host is registered
 * if the cluster has a user with the root role for its identity,
 * "member:NAME:ID". ID is the member ID that the host got when it joined, or a
 * random number if the host founded or restored the cluster. A rejoin changes
 * the member ID but not the identity. An identity is therefore matched to its
 * member by NAME. */
#include "internal.h"

#include "chorad/host_identity.h"

#include <inttypes.h>
#include <stdio.h>

void doctor_add_user(struct doctor_users *users, const char *name)
{
    struct doctor_text host;

    users->has_root |= strcmp(name, "root") == 0;
    if (!host_identity_parse(name, host.text))
        return;
    if (users->host_count < sizeof(users->hosts) / sizeof(users->hosts[0])) {
        users->hosts[users->host_count++] = doctor_text_of(name);
        return;
    }
    users->known = false;
    users->error = doctor_text_of("too many users are named member:NAME:ID");
}

static bool knows_users(struct diagnosis *d)
{
    const struct doctor_users *users = &d->cluster->users;

    if (users->known)
        return true;
    if (users->error.text[0] != '\0')
        diagnosis_fail(d, users->error.text);
    else if (d->cluster->members_unknown)
        diagnosis_fail(d, "the member list is not available");
    else
        diagnosis_skip(d, "only chorad doctor lists the users");
    return false;
}

/* A member that has never started has no name, so its member ID is compared with
 * the ID in the identity `user`. */
static bool may_have_identity(struct diagnosis *d,
                              const struct doctor_member *member,
                              const char *user)
{
    struct doctor_text name;

    if (member->name.text[0] == '\0')
        return strcmp(strrchr(user, ':') + 1, diagnosis_name(d, member)) == 0;
    return host_identity_parse(user, name.text) &&
           strcmp(name.text, member->name.text) == 0;
}

/* A member of an older release does not report its identity, so any identity
 * with the member's name counts. */
static bool is_registered(struct diagnosis *d,
                          const struct doctor_member *member)
{
    const struct doctor_users *users = &d->cluster->users;
    const char *identity = diagnosis_setting(d, member, "identity");

    for (size_t i = 0; i < users->host_count; i++)
        if (identity != NULL
                ? strcmp(identity, users->hosts[i].text) == 0
                : may_have_identity(d, member, users->hosts[i].text))
            return !users->lacks_root[i];
    return false;
}

static const char *register_command(struct diagnosis *d,
                                    const struct doctor_member *member)
{
    const char *file =
        diagnosis_format(d, "%s/pending", member_cluster_dir(d, member));

    return remedy_on_managed_host(
        d, member, diagnosis_format(d, "touch %s", remedy_word(d, file)));
}

static void report_exposed_keys(struct diagnosis *d, const char *dir)
{
    const char *script =
        diagnosis_format(d, "chmod 700 %s", remedy_word(d, dir));

    diagnosis_report(
        d,
        (struct finding){
            DOCTOR_WARNING,
            "Other users of its host can read keys that give full access to "
            "the cluster.",
            "Close the cluster directory. If someone may have copied the keys, "
            "follow \"Replace the CAs\" in the manual's page on security.",
            remedy_on_managed_host(d, d->member, script)});
}

void rule_setup(struct diagnosis *d)
{
    const struct doctor_member *member = d->member;
    const char *dir = member_cluster_dir(d, member);
    bool is_refused = member->is_local && d->cluster->client_cert_is_hosts &&
                      d->cluster->users.caller_refused;

    if (dir == NULL) {
        if (doctor_is_managed(d->cluster) && !d->cluster->offline)
            (void)diagnosis_knows_settings(d);
        return;
    }
    if (member->facts[DOCTOR_KEYS_EXPOSED] > 0)
        report_exposed_keys(d, dir);
    if (diagnosis_knows_recent(d, DOCTOR_SETUP_PENDING,
                               "an unfinished setup") &&
        member->facts[DOCTOR_SETUP_PENDING] > 0)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_WARNING, "Its setup is not finished.",
                   diagnosis_format(
                       d,
                       "It finishes by itself once it has caught up, and the "
                       "others can connect to %s. If this lasts, its server "
                       "log gives the reason after \"setup is not finished\".",
                       member->peer_urls.text),
                   NULL});
    else if (is_refused || (knows_users(d) && !is_registered(d, member)))
        diagnosis_report(
            d,
            (struct finding){
                DOCTOR_WARNING,
                "The host is not registered: its admin certificate has no "
                "user with the root role.",
                diagnosis_format(d,
                                 "Create the file %s/pending on its host. "
                                 "The member then registers within 5 seconds.",
                                 dir),
                register_command(d, member)});
}

static bool has_member(struct diagnosis *d, const char *user)
{
    for (size_t i = 0; i < d->cluster->member_count; i++)
        if (may_have_identity(d, &d->cluster->members[i], user))
            return true;
    return false;
}

/* A member that is rejoining has a new ID and no name yet, so its identity would seem to
 * belong to a removed host. */
static bool has_unidentified_member(struct diagnosis *d)
{
    for (size_t i = 0; i < d->cluster->member_count; i++)
        if (d->cluster->members[i].name.text[0] == '\0' &&
            !is_registered(d, &d->cluster->members[i]))
            return true;
    return false;
}

void rule_removed_hosts(struct diagnosis *d)
{
    const struct doctor_users *users = &d->cluster->users;

    if (!doctor_is_managed(d->cluster) || d->cluster->offline ||
        !knows_users(d))
        return;
    for (size_t i = 0; i < users->host_count; i++) {
        const char *user = users->hosts[i].text;
        struct doctor_text name;

        if (has_member(d, user) || !host_identity_parse(user, name.text))
            continue;
        if (has_unidentified_member(d)) {
            diagnosis_fail(d,
                           "a member has no name yet, so its user is unknown");
            return;
        }
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_WARNING,
                   diagnosis_format(d,
                                    "%s is not a member, but its host is still "
                                    "an administrator, as the user %s.",
                                    name.text, user),
                   "Revoke its certificates with \"chorad cluster remove\". "
                   "Then erase its cluster directory, which has the CA keys.",
                   remedy_cluster_remove(d, set_where(d, member_exists),
                                         name.text)});
    }
}

/* The command enables authentication before it has the hosts register. The
 * founding host creates the user root when it registers, and would race with
 * the command. Registering still works afterwards, because a host does it with
 * a certificate for root. */
static const char *enable_auth_command(struct diagnosis *d)
{
    member_set rest = set_where(d, member_responds);
    const struct doctor_member *member;
    const char *command = remedy_etcdctl(
        d, rest,
        diagnosis_format(
            d,
            "%setcdctl user grant-role root root" ETCDCTL_WAIT
            " && etcdctl auth enable" ETCDCTL_WAIT,
            d->cluster->users.has_root
                ? ""
                : "od -An -N16 -tx1 /dev/urandom | tr -d ' ' | etcdctl user "
                  "add root --interactive=false" ETCDCTL_WAIT " && "));

    while (command != NULL && (member = set_take(d, &rest)) != NULL) {
        const char *next;

        if (member_cluster_dir(d, member) == NULL || is_registered(d, member))
            continue;
        next = register_command(d, member);
        command = next != NULL ? diagnosis_format(d, "%s && %s", command, next)
                               : NULL;
    }
    return command;
}

void report_managed_auth_off(struct diagnosis *d)
{
    diagnosis_report(
        d,
        (struct finding){
            DOCTOR_WARNING,
            "Authentication is disabled, so every client certificate has "
            "full access, including those of removed hosts and deleted users.",
            "Give each client a user and roles, and then enable "
            "authentication. Clients without a user lose their access.",
            d->cluster->users.known ? enable_auth_command(d) : NULL});
}

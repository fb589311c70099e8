/* Builds the remedies that differ on a managed cluster. */
#include "internal.h"

#include "chorad/base/defaults.h"

#include <inttypes.h>
#include <math.h>

#define SYSTEM_ROOT "/etc/chorad"

const char *member_cluster_dir(struct diagnosis *d,
                               const struct doctor_member *member)
{
    const char *dir = diagnosis_setting(d, member, "cluster-dir");

    return dir != NULL && dir[0] != '\0' ? dir : NULL;
}

/* Returns the --dir of the host's "chorad cluster" commands, or NULL if that is
 * unknown. A path with a "?" counts as unknown, because doctor_set_details
 * replaces unprintable bytes with that character. */
static const char *host_root(struct diagnosis *d,
                             const struct doctor_member *member)
{
    const char *dir = member_cluster_dir(d, member);
    const char *last = dir != NULL ? strrchr(dir, '/') : NULL;

    if (last == NULL || dir[0] != '/' || strcmp(last, "/cluster") != 0 ||
        strchr(dir, '?') != NULL)
        return NULL;
    return diagnosis_format(d, "%.*s", (int)(last - dir), dir);
}

const char *remedy_on_managed_host(struct diagnosis *d,
                                   const struct doctor_member *member,
                                   const char *script)
{
    const char *host = remedy_host(d, member);

    if (host_root(d, member) == NULL)
        return NULL;
    if (member->is_local || doctor_is_local_url(member->peer_urls.text))
        return script;
    return host != NULL ? diagnosis_format(d, "ssh root@%s %s", host,
                                           remedy_word(d, script))
                        : NULL;
}

/* Returns a command that runs "chorad cluster VERB ARGUMENT" on the member's
 * host, or NULL. */
static const char *cluster_command(struct diagnosis *d,
                                   const struct doctor_member *member,
                                   const char *verb, const char *argument)
{
    const char *root = member != NULL ? host_root(d, member) : NULL;

    if (root == NULL || argument[0] == '-')
        return NULL;
    return remedy_on_managed_host(
        d, member,
        diagnosis_format(
            d, "chorad cluster %s %s%s", verb, remedy_word(d, argument),
            strcmp(root, SYSTEM_ROOT) == 0
                ? ""
                : diagnosis_format(d, " --dir %s", remedy_word(d, root))));
}

/* The command reaches the host at its advertised address, because the
 * registered address is out of date. */
const char *remedy_set_address(struct diagnosis *d)
{
    struct doctor_member moved = *d->member;
    const char *registered = remedy_host(d, d->member);
    const char *advertised;

    moved.peer_urls = moved.advertised_peer_urls;
    advertised = remedy_host(d, &moved);
    if (registered == NULL || advertised == NULL ||
        strcmp(registered, advertised) == 0)
        return NULL;
    return cluster_command(d, &moved, "set-address", advertised);
}

/* Prefers the host on which the doctor runs, because that needs no ssh. */
const char *remedy_cluster_remove(struct diagnosis *d, member_set set,
                                  const char *name)
{
    const struct doctor_member *voter = NULL;
    const struct doctor_member *member;

    set &= set_where(d, member_votes) & set_where(d, member_responds) &
           set_where(d, member_has_leader);
    while ((member = set_take(d, &set)) != NULL)
        if (host_root(d, member) != NULL && (voter == NULL || member->is_local))
            voter = member;
    return cluster_command(d, voter, "remove", name);
}

const char *remedy_remove_member(struct diagnosis *d, member_set set)
{
    if (doctor_is_managed(d->cluster))
        return remedy_cluster_remove(d, set, diagnosis_name(d, d->member));
    return remedy_etcdctl(
        d, set,
        diagnosis_format(d, "etcdctl member remove %" PRIx64 ETCDCTL_WAIT,
                         d->member->id));
}

const char *remedy_how_to_replace(struct diagnosis *d,
                                  const struct doctor_member *member)
{
    const char *name = member != NULL && !d->cluster->offline
                           ? remedy_word(d, diagnosis_name(d, member))
                           : "NAME";

    if (!doctor_is_managed(d->cluster))
        return remedy_in_compose(d, "", COMPOSE_REPLACE);
    return diagnosis_format(
        d,
        " To replace a member, run \"chorad cluster remove %s\" on another "
        "voter, and then " HOW_TO_JOIN("%s") " with a new or erased host.",
        name, name);
}

const char *remedy_how_to_restore(struct diagnosis *d)
{
    return doctor_is_managed(d->cluster)
               ? " To restore a backup, stop all members, run \"chorad cluster "
                 "restore\" on one host, and then \"chorad cluster restore "
                 "--join HOST\" on each other one."
               : remedy_in_compose(d, "", COMPOSE_RESTORE);
}

const char *remedy_how_to_move(struct diagnosis *d)
{
    return doctor_is_managed(d->cluster)
               ? " If a host's address has changed, run \"chorad cluster "
                 "set-address ADDRESS\" there."
               : "";
}

const char *remedy_where_to_set(struct diagnosis *d, member_set set)
{
    const struct doctor_member *member;
    const char *files = "";

    while ((member = set_take(d, &set)) != NULL) {
        const char *root = host_root(d, member);
        const char *file = root == NULL || strcmp(root, SYSTEM_ROOT) == 0
                               ? DEFAULT_SETTINGS_FILE
                               : diagnosis_format(d, "%s/chorad.env", root);

        if (root != NULL && strstr(files, file) == NULL)
            files = diagnosis_format(d, "%s, %s", files, file);
    }
    return files[0] != '\0'
               ? diagnosis_format(d, " The settings are in %s.", files + 2)
               : "";
}

/* The release that has the command is the first to check its settings file. */
bool remedy_has_cluster_set(struct diagnosis *d, member_set set)
{
    member_set rest = set & set_where(d, member_responds);
    const struct doctor_member *member;
    bool has_command = rest != 0;

    while ((member = set_take(d, &rest)) != NULL)
        has_command &= host_root(d, member) != NULL &&
                       !isnan(member->facts[DOCTOR_SETTINGS_CHECKED]);
    return has_command;
}

const char *remedy_how_to_set(struct diagnosis *d, member_set set)
{
    member_set rest = set & set_where(d, member_responds);
    bool is_one = set_count(set) == 1;
    const char *flag = "";
    const char *root;

    if (!remedy_has_cluster_set(d, set))
        return remedy_where_to_set(d, set);
    root = host_root(d, set_take(d, &rest));
    if (root != NULL && strcmp(root, SYSTEM_ROOT) != 0)
        flag = diagnosis_format(d, " --dir %s",
                                is_one ? remedy_word(d, root) : "DIR");
    return diagnosis_format(d,
                            " To change a setting, run \"chorad cluster set "
                            "FLAG=VALUE%s\" on one host at a time.",
                            flag);
}

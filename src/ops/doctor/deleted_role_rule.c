/* Implements the rule for deleted roles that stored revocations or limits. Adding such a role
 * again restores exactly what it did, whereas a new revocation would also invalidate the
 * certificates that were issued since. */
#include "internal.h"

#include "chorad/credentials.h"
#include "chorad/host_identity.h"
#include "chorad/restriction.h"

#include <string.h>

#define DELETED_ROLES_SHOWN 20 /* of each kind */

static const struct {
    const char *what;
    const char *effect;
    const char *caveat;
} deletion_texts[RESTRICTION_KINDS] = {
    [RESTRICTION_CLIENT] = {"revocations",
                            "the revoked certificates work again",
                            " Then renew any certificate that these users have "
                            "got since the deletion."},
    [RESTRICTION_PEER] = {"revocations of peers",
                          "those peer certificates work again",
                          " Never add one for a certificate that a current "
                          "member uses."},
    [RESTRICTION_LIMIT] = {"limits", "those limits no longer apply", ""},
};

struct deleted_roles_seen {
    const char *names[DELETED_ROLES_SHOWN];
    size_t count;
    bool has_more;
    bool is_unsafe; /* a current member may have one of the certificates */
    member_set members;
};

/* A member that does not respond cannot tell its identity. */
static bool may_be_current_host(struct diagnosis *d, const char *identity)
{
    struct doctor_text name;

    if (!host_identity_parse(identity, name.text))
        return false;
    for (size_t i = 0; i < d->cluster->member_count; i++) {
        const struct doctor_member *member = &d->cluster->members[i];
        const char *own = diagnosis_setting(d, member, "identity");

        if (own != NULL ? strcmp(own, identity) == 0
                        : strcmp(member->name.text, name.text) == 0)
            return true;
    }
    return false;
}

static void see_deleted_role(struct diagnosis *d, struct bytes role,
                             const struct restriction *restriction,
                             struct deleted_roles_seen *seen)
{
    const char *name =
        diagnosis_format(d, "%.*s", (int)role.len, (const char *)role.data);
    const char *subject =
        diagnosis_format(d, "%.*s", (int)restriction->subject.len,
                         (const char *)restriction->subject.data);
    struct doctor_text host;

    for (size_t i = 0; i < seen->count; i++)
        if (strcmp(seen->names[i], name) == 0)
            return;
    seen->has_more = seen->count == DELETED_ROLES_SHOWN;
    if (seen->has_more)
        return;
    seen->names[seen->count++] = name;
    seen->is_unsafe |= may_be_current_host(d, subject) ||
                       (restriction->kind == RESTRICTION_PEER &&
                        !host_identity_parse(subject, host.text));
}

static void find_deleted_roles(struct diagnosis *d, enum restriction_kind kind,
                               struct deleted_roles_seen *seen)
{
    for (size_t i = 0; i < d->cluster->member_count; i++) {
        const struct doctor_member *member = &d->cluster->members[i];
        struct bytes rest = member->clients.deleted_roles;
        struct restriction restriction;
        struct bytes role;

        while (record_list_next(&rest, &role)) {
            if (!restriction_parse_role(role, &restriction) ||
                restriction.kind != kind)
                continue;
            seen->members |= set_of(d, member);
            if (!seen->has_more)
                see_deleted_role(d, role, &restriction, seen);
        }
    }
}

static const char *how_to_dismiss(struct diagnosis *d,
                                  enum restriction_kind kind,
                                  member_set members)
{
    const char *names = set_names(d, members);
    const char *dir = member_cluster_dir(d, set_take(d, &members));
    const char *text = "";

    if (kind == RESTRICTION_LIMIT)
        text = " If a deletion was intended, confirm it with \"chorad space "
               "limit PREFIX none\", and add --each for a role that ends with "
               "\":each\".";
    else if (dir != NULL)
        text = diagnosis_format(
            d, " If the deletion was intended, delete %s/deleted-roles on %s.",
            dir, names);
    return dir != NULL
               ? text
               : diagnosis_format(d,
                                  "%s A member remembers a deletion only until "
                                  "it restarts, so this finding ends with the "
                                  "restart of %s, even if the roles are still "
                                  "missing.",
                                  text, names);
}

static void report_deleted_roles(struct diagnosis *d,
                                 enum restriction_kind kind)
{
    struct deleted_roles_seen seen = {0};
    const char *names = "";
    const char *script = "";

    find_deleted_roles(d, kind, &seen);
    if (seen.count == 0)
        return;
    for (size_t i = 0; i < seen.count; i++) {
        names = diagnosis_format(d, "%s%s%s", names, i > 0 ? ", " : "",
                                 seen.names[i]);
        script = diagnosis_format(d, "%s%setcdctl role add %s" ETCDCTL_WAIT,
                                  script, i > 0 ? " && " : "",
                                  remedy_word(d, seen.names[i]));
    }
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(
                   d, "Roles that stored %s have been deleted, so %s: %s%s.",
                   deletion_texts[kind].what, deletion_texts[kind].effect,
                   names, seen.has_more ? " and more" : ""),
               diagnosis_format(
                   d,
                   "Exclude such roles in any tool that deletes unknown ones, "
                   "and add them again with \"etcdctl role add\".%s%s",
                   deletion_texts[kind].caveat,
                   how_to_dismiss(d, kind, seen.members)),
               seen.is_unsafe
                   ? NULL
                   : remedy_etcdctl(d, set_where(d, member_exists), script)});
}

void rule_deleted_roles(struct diagnosis *d)
{
    diagnosis_skip_unnoted_members(d);
    for (enum restriction_kind kind = 0; kind < RESTRICTION_KINDS; kind++)
        report_deleted_roles(d, kind);
}

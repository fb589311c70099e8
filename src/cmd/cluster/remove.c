/* Implements "chorad cluster remove", which removes a member and revokes its certificates. */
#include "cmd/cluster.h"
#include "cmd/cluster/host.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <inttypes.h>

#define PROBE_TIMEOUT_NS ((int64_t)(3 * NS_PER_S))
/* Outlasts the lock of a removal that was killed. */
#define LOCK_WAIT_NS (120 * NS_PER_S)

struct removal {
    struct admin *admin; /* owns `list` */
    const Etcdserverpb__MemberListResponse *list;
    const Etcdserverpb__Member *target; /* NULL: no member has the name */
    char name[MANAGED_NAME_SIZE]; /* the target's, even if it is given by ID */
};

/* Finds the target by name or ID. A member has no name in the member list until
 * its first startup, so its name is then taken from its registered identity. */
static int find_target(struct removal *removal, const char *name,
                       struct errmsg *msg)
{
    int err = admin_members(removal->admin, &removal->list, msg);

    removal->target = NULL;
    for (size_t i = 0; err == 0 && i < removal->list->n_members; i++) {
        const Etcdserverpb__Member *member = removal->list->members[i];
        char known[MANAGED_NAME_SIZE];
        char id[MANAGED_NAME_SIZE];

        (void)snprintf(id, sizeof(id), "%" PRIx64, member->id);
        (void)snprintf(known, sizeof(known), "%s", member->name);
        if (known[0] == '\0')
            err = managed_joined_name(removal->admin, member->id, known, msg);
        if (err < 0 || (strcmp(known, name) != 0 && strcmp(id, name) != 0))
            continue;
        if (removal->target != NULL)
            return err_set(msg, ERR_INVALID,
                           "several members are named %s; pass an ID from "
                           "\"etcdctl member list\"",
                           name);
        removal->target = member;
        if (known[0] != '\0')
            memcpy(removal->name, known, sizeof(known));
    }
    return err;
}

static int remove_named(struct removal *removal, const char *given,
                        struct errmsg *msg)
{
    struct admin_removal request = {.leaving = &removal->target,
                                    .leaving_count = 1,
                                    .probe_timeout_ns = PROBE_TIMEOUT_NS};
    int err = find_target(removal, given, msg);

    if (err < 0 || removal->target == NULL)
        return err;
    request.list = removal->list;
    err = admin_remove(removal->admin, &request, msg);
    if (err < 0)
        return err_wrap(msg, err, "cannot remove %s", removal->name);
    (void)printf("Removed %s (%" PRIx64 ").\n", removal->name,
                 removal->target->id);
    return 0;
}

/* Removes the member before revoking its certificates. Revocation cuts the
 * member off from its peers, and until the removal commits, they may need it
 * for a quorum. */
static int remove_and_revoke(struct removal *removal, const char *given,
                             size_t *revoked, struct errmsg *msg)
{
    const char *name = removal->name;
    uint64_t deadline_ns = clock_mono_ns() + LOCK_WAIT_NS;
    struct errmsg reported = {""};
    int err;

    (void)snprintf(removal->name, sizeof(removal->name), "%s", given);
    while ((err = remove_named(removal, given, msg)) == ERR_AGAIN &&
           clock_mono_ns() < deadline_ns)
        retry_pause("Waiting: ", msg, &reported);
    if (err == ERR_AGAIN)
        return err_wrap(msg, err,
                        "still waiting after two minutes; if no removal is "
                        "running, end the lock with \"etcdctl lease revoke\"");
    if (err < 0)
        return err;
    err = managed_revoke_identities(removal->admin, name, NULL, revoked, msg);
    if (err < 0)
        return err_wrap(msg, err,
                        "cannot revoke the certificates; run \"chorad cluster "
                        "remove %s\" on a remaining member",
                        name);
    if (removal->target == NULL && *revoked == 0)
        return err_set(msg, ERR_NOTFOUND,
                       "no member is named %s, and no certificate of that name "
                       "is left to revoke; see \"etcdctl member list\"",
                       name);
    return 0;
}

static int cluster_remove_run(const struct invocation *call)
{
    const struct site_options *options = call->options;
    struct errmsg msg = {""};
    struct removal removal = {0};
    struct site site;
    size_t revoked = 0;
    int err;

    if (managed_check_name(call->args[0], &msg) < 0)
        return tool_misuse(msg.text);
    err = site_open_member(&site, options, &msg);
    if (err == 0)
        err = site_connect(&site, SITE_ANY_MEMBER, &removal.admin, &msg);
    if (err == 0)
        err = remove_and_revoke(&removal, call->args[0], &revoked, &msg);
    admin_close(removal.admin);
    site_close(&site);
    if (err < 0)
        return tool_fail(&msg);
    (void)puts(
        revoked > 0
            ? "Its certificates are revoked."
            : "Warning: no certificate is registered for it, so none was "
              "revoked.");
    (void)puts(
        "Erase the cluster directory on that host, which holds the CA keys.");
    return revoked > 0 ? EXIT_OK : EXIT_DAMAGED;
}

static const char cluster_remove_help[] =
    "Run it on a member's host. It moves the leadership first, and refuses\n"
    "if the remaining voters have no quorum. The name can also be a member "
    "ID.\n"
    "The host keeps the CA keys and a valid server certificate. Erase them,\n"
    "or run \"chorad cluster rotate-ca\".\n"
    "If the command is interrupted, run it again. Exit status: 0 success,\n"
    "1 failure, 3 the member was removed but had no registered certificate.";

const struct command cluster_remove_command = {
    .name = "cluster remove",
    .args = "<name>",
    .min_args = 1,
    .max_args = 1,
    .brief = "remove a member and revoke its certificates",
    .help = cluster_remove_help,
    .flags = site_flag,
    .options_size = sizeof(struct site_options),
    .run = cluster_remove_run,
};

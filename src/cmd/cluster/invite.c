/* Implements "chorad cluster invite", "invitations" and "revoke". */
#include "cmd/cluster.h"
#include "cmd/cluster/host.h"

#include "chorad/base/clock.h"
#include "cmd/connection.h"

#include <stdlib.h>

struct invite_options {
    const char *ttl;
    struct site_options site;
};

static int check_name_is_free(struct admin *admin, const char *name,
                              struct errmsg *msg)
{
    const Etcdserverpb__MemberListResponse *list;
    int err = admin_members(admin, &list, msg);

    for (size_t i = 0; err == 0 && i < list->n_members; i++)
        if (strcmp(list->members[i]->name, name) == 0)
            err = err_set(msg, ERR_EXISTS,
                          "%s is already a member. To replace it, run \"chorad "
                          "cluster remove %s\" first",
                          name, name);
    return err;
}

/* Only this host's member can redeem the token. A member that listens on other addresses than
 * its advertised one may still be reachable for the new host, so that is only a warning. */
static int check_join_port(const struct site *site, struct errmsg *msg)
{
    struct managed_host host;
    int err = managed_host_read(site->dir, &host, msg);

    if (err < 0)
        return err;
    if (!ports_member_is_running(&host))
        return err_set(msg, ERR_UNHEALTHY,
                       "%s does not respond at port %d of %s, and only it "
                       "could accept its token. Start it, or run this command "
                       "on another member's host",
                       host.name, host.port, host.address);
    if (!tool_port_is_open(host.address, host.port + MANAGED_JOIN_PORT))
        (void)fprintf(stderr,
                      "Warning: the join port %d of %s is closed, so the token "
                      "does not work. Check ETCD_LISTEN_JOIN_URLS in %s.\n",
                      host.port + MANAGED_JOIN_PORT, host.address,
                      site->settings);
    return 0;
}

static int cluster_invite_run(const struct invocation *call)
{
    const struct invite_options *options = call->options;
    const char *name = call->args[0];
    struct errmsg msg = {""};
    struct admin *admin = NULL;
    struct managed_token token;
    struct site site;
    char expiry[UTC_TEXT_SIZE];
    char *text;
    int64_t ttl_s;
    int err;

    if (managed_check_name(name, &msg) < 0 ||
        cluster_read_duration("--ttl", options->ttl, 1, &ttl_s, &msg) < 0)
        return tool_misuse(msg.text);
    err = site_open_member(&site, &options->site, &msg);
    if (err == 0)
        err = check_join_port(&site, &msg);
    if (err == 0)
        err = site_connect(&site, SITE_OWN_MEMBER, &admin, &msg);
    if (err == 0)
        err = check_name_is_free(admin, name, &msg);
    if (err == 0)
        err = managed_invite(site.dir, name, clock_wall_s() + ttl_s, &token,
                             &msg);
    admin_close(admin);
    site_close(&site);
    if (err < 0)
        return tool_fail(&msg);
    (void)fprintf(stderr,
                  "Pass this token to \"chorad cluster join\" on %s. It works "
                  "once, until %s,\nand gives full access to the cluster.\n",
                  name, utc_format(expiry, clock_wall_s() + ttl_s));
    text = managed_token_format(&token);
    (void)puts(text);
    free(text);
    return EXIT_OK;
}

static void print_invitation(const char *name,
                             const struct managed_invitation *invitation)
{
    const char *state =
        invitation->expires_s <= clock_wall_s() ? "expired" : "open";
    char expiry[UTC_TEXT_SIZE];

    (void)printf("%-20s %-8s %s\n", name,
                 invitation->claim_digest[0] != '\0' ? "used" : state,
                 utc_format(expiry, invitation->expires_s));
}

static int cluster_invitations_run(const struct invocation *call)
{
    const struct site_options *options = call->options;
    struct errmsg msg = {""};
    struct site site;
    int err = site_open_member(&site, options, &msg);

    if (err == 0) {
        (void)printf("%-20s %-8s %s\n", "NAME", "STATE", "EXPIRES");
        err = managed_list_invitations(site.dir, print_invitation, &msg);
    }
    site_close(&site);
    return err < 0 ? tool_fail(&msg) : EXIT_OK;
}

static int cluster_revoke_run(const struct invocation *call)
{
    const struct site_options *options = call->options;
    const char *name = call->args[0];
    struct errmsg msg = {""};
    struct site site;
    int err;

    if (managed_check_name(name, &msg) < 0)
        return tool_misuse(msg.text);
    err = site_open_member(&site, options, &msg);
    if (err == 0) {
        err = managed_revoke_invitation(site.dir, name, &msg);
        if (err == ERR_NOTFOUND)
            (void)err_set(&msg, err,
                          "this host has no invitation for %s; run the command "
                          "on the host that printed the token",
                          name);
    }
    site_close(&site);
    if (err < 0)
        return tool_fail(&msg);
    (void)printf(
        "The token for %s no longer works. A host that has already used "
        "it keeps its access.\n",
        name);
    return EXIT_OK;
}

static const struct flag cluster_invite_flags[] = {
    {"ttl", FLAG_IN(invite_options, ttl), "DURATION", "1h",
     "How long the token is valid."},
    SITE_FLAG(invite_options, site),
    FLAGS_END,
};

static const char cluster_invite_help[] =
    "Run it on a member, which must keep running until the host has joined.\n"
    "It replaces this member's earlier token for the name.";

const struct command cluster_invite_command = {
    .name = "cluster invite",
    .args = "<name>",
    .min_args = 1,
    .max_args = 1,
    .brief = "print a token with which one host can join under that name",
    .help = cluster_invite_help,
    .flags = cluster_invite_flags,
    .options_size = sizeof(struct invite_options),
    .run = cluster_invite_run,
};

const struct command cluster_invitations_command = {
    .name = "cluster invitations",
    .args = "",
    .brief = "list the invitations that this member has issued",
    .flags = site_flag,
    .options_size = sizeof(struct site_options),
    .run = cluster_invitations_run,
};

const struct command cluster_revoke_command = {
    .name = "cluster revoke",
    .args = "<name>",
    .min_args = 1,
    .max_args = 1,
    .brief = "revoke the token that this member has issued for a name",
    .flags = site_flag,
    .options_size = sizeof(struct site_options),
    .run = cluster_revoke_run,
};

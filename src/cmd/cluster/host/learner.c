/* Adds a joining host to the cluster as a learner, and issues its certificates. */
#include "cmd/cluster/host.h"

#include "chorad/base/clock.h"
#include "chorad/base/url_compare.h"

#include <inttypes.h>
#include <stdlib.h>

static bool has_peer_url(const Etcdserverpb__Member *member, const char *url)
{
    for (size_t i = 0; i < member->n_peerurls; i++)
        if (url_same(member->peerurls[i], url))
            return true;
    return false;
}

/* Finds the member at this host's peer URL. ERR_NOTFOUND: it has to be added. */
static int find_own_member(struct join *join,
                           const Etcdserverpb__MemberListResponse *list,
                           uint64_t *id, struct errmsg *msg)
{
    const struct managed_host *host = &join->new.host;
    bool was_added = host->identity[0] != '\0';
    int err = ERR_NOTFOUND;

    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        bool is_here = has_peer_url(member, join->peer_url);
        bool has_name = strcmp(member->name, host->name) == 0;
        bool is_new = member->islearner && member->name[0] == '\0';

        if (is_here && (is_new || (was_added && has_name))) {
            *id = member->id;
            err = 0;
        } else if (is_here || has_name) {
            return err_set(
                msg, ERR_EXISTS,
                "the member %s (%" PRIx64 ") already has this name or "
                "the peer URL %s. Remove it with \"chorad cluster "
                "remove\" or correct --host, and run this command again",
                member->name, member->id, join->peer_url);
        }
    }
    if (err == 0 || !was_added)
        return err;
    (void)err_set(msg, ERR_EXISTS, "the cluster has removed %s", host->name);
    return site_advise_reset(&join->site, msg);
}

/* ERR_AGAIN: the cluster cannot accept a learner yet, or the request has timed
 * out and may still have added it. */
static int request_learner(struct join *join, struct errmsg *msg)
{
    int err = admin_add_learner(join->admin, join->peer_url, msg);

    if (err == ERR_TOO_MANY_LEARNERS)
        return err_set(
            msg, ERR_AGAIN,
            "another host is joining; start its member, or pass the learner's "
            "ID from \"etcdctl member list\" to \"chorad cluster remove\"");
    if (err == ERR_DEADLINE || err == ERR_NOT_ENOUGH_STARTED)
        return err_wrap(msg, ERR_AGAIN,
                        "a member may be down; start it, or remove it");
    return err;
}

static int record_other_members(const struct join *join,
                                const Etcdserverpb__MemberListResponse *list,
                                uint64_t self, struct errmsg *msg)
{
    struct buf peers = {0};
    int err;

    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];

        for (size_t j = 0; member->id != self && j < member->n_peerurls; j++)
            buf_printf(&peers, "%s%" PRIx64 "=%s", peers.len > 0 ? "," : "",
                       member->id, member->peerurls[j]);
    }
    buf_append(&peers, "", 1);
    err = managed_file_write(join->site.dir, MANAGED_PEERS, (char *)peers.data,
                             msg);
    buf_close(&peers);
    return err;
}

static int become_learner(struct join *join, struct errmsg *msg)
{
    struct managed_host *host = &join->new.host;
    const Etcdserverpb__MemberListResponse *list;
    struct errmsg reported = {""};
    uint64_t id = 0;
    int err = admin_members(join->admin, &list, msg);

    if (err < 0 || (err = ports_check_members(list, host->name, msg)) < 0)
        return err;
    while ((err = admin_members(join->admin, &list, msg)) == 0 &&
           (err = find_own_member(join, list, &id, msg)) == ERR_NOTFOUND) {
        err = request_learner(join, msg);
        if (err == 0)
            continue;
        if (err != ERR_AGAIN || clock_mono_ns() >= join->new.deadline_ns)
            return err_wrap(msg, err, "cannot add %s to the cluster",
                            host->name);
        retry_pause("Waiting: ", msg, &reported);
    }
    if (err == 0 && host->identity[0] == '\0')
        host_identity_format(host->name, id, host->identity);
    return err < 0 ? err : record_other_members(join, list, id, msg);
}

/* An operator or a restore may have disabled authentication. */
static int warn_without_authentication(struct admin *admin, struct errmsg *msg)
{
    bool is_enabled;
    int err = admin_auth_status(admin, &is_enabled, msg);

    if (err == 0 && !is_enabled)
        (void)fputs(
            "Warning: authentication is disabled, so every client "
            "certificate gives full access. See \"etcdctl auth enable\".\n",
            stderr);
    return err;
}

int join_enter_cluster(struct join *join, struct errmsg *msg)
{
    const struct managed_host *host = &join->new.host;
    char *endpoint = managed_url(join->token.address, join->token.port);
    const struct managed_admin_config config = {.dir = join->site.dir,
                                                .endpoints = endpoint,
                                                .timeout_ns =
                                                    CLUSTER_CALL_TIMEOUT_NS};
    int err = managed_admin_open(&config, &join->admin, msg);

    join->peer_url = managed_url(host->address, host->port + MANAGED_PEER_PORT);
    if (err == 0)
        err = become_learner(join, msg);
    /* The identity is registered before its certificates are issued, so that a
     * removal always finds and revokes them. */
    if (err == 0)
        err = managed_register(join->admin, host, msg);
    if (err == ERR_PERMISSION_DENIED)
        err = site_advise_reset(&join->site, msg);
    if (err == 0)
        err = warn_without_authentication(join->admin, msg);
    if (err == 0)
        err = new_host_save(&join->new, &join->site, msg);
    admin_close(join->admin);
    free(join->peer_url);
    free(endpoint);
    return err;
}

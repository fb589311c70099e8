/* Checks that no member runs while a restore replaces their cluster. */
#include "internal.h"

#include "chorad/base/url_compare.h"

static const char *stop_hint(const struct member_settings *member)
{
    return member->platform == MEMBER_IN_CONTAINER
               ? " (\"docker compose stop\")"
               : "";
}

static int refuse_running(const struct member_settings *member,
                          const char *name, const char *place,
                          struct errmsg *msg)
{
    return err_set(
        msg, ERR_BUSY,
        "the member %s is running at %s, so nothing was changed. "
        "This restore replaces the whole cluster: stop all members%s, "
        "and run it again. To restore a separate copy, pass another --data-dir",
        name, place, stop_hint(member));
}

static int check_url_stopped(const struct member_settings *member,
                             const char *name, const struct url *url,
                             struct errmsg *msg)
{
    enum peer_state state;
    int err = restore_probe_peer(url, &state, msg);

    if (err < 0 || state == PEER_STOPPED || state == PEER_CLOSES)
        return err;
    if (state == PEER_SILENT)
        (void)err_set(
            msg, ERR_BUSY,
            "the member %s may be running at %s, which accepts connections but "
            "does not respond, so nothing was changed. This restore replaces "
            "the whole cluster: stop all members%s, and run it again",
            name, url->text, stop_hint(member));
    else
        (void)refuse_running(member, name, url->text, msg);
    return err_set(msg, ERR_BUSY,
                   "%.420s. If that URL leads to a proxy for a stopped member, "
                   "stop the proxy too",
                   msg->text);
}

static int check_unlisted_stopped(const struct member_settings *member,
                                  const struct cluster_member *peer,
                                  struct errmsg *msg)
{
    int err = 0;

    for (char **text = peer->peer_urls; *text != NULL && err == 0; text++) {
        struct url url;

        if (url_parse_loosely(&url, *text) < 0)
            continue;
        err = check_url_stopped(member, peer->name, &url, msg);
        url_close(&url);
    }
    return err;
}

int restore_check_peers_stopped(const struct member_settings *member,
                                const struct cluster_list *unlisted,
                                struct errmsg *msg)
{
    int err = 0;

    for (size_t i = 0; i < member->config.n_members; i++) {
        const struct config_member *peer = &member->config.members[i];

        for (size_t j = 0; j < peer->peer_urls.n && err == 0; j++)
            err = check_url_stopped(member, peer->name,
                                    &peer->peer_urls.items[j], msg);
    }
    for (size_t i = 0; i < unlisted->n && err == 0; i++)
        err = check_unlisted_stopped(member, &unlisted->members[i], msg);
    return err;
}

/* In a second container of the same service, the member's host name leads to that container, so
 * only the lock shows that the member runs. */
int restore_lock_old_store(const struct member_settings *member, int *fd,
                           struct errmsg *msg)
{
    const struct config *config = &member->config;

    *fd = -1;
    return store_lock_shared(data_path(config->data_dir, DATA_STORE).text, fd,
                             NULL) == ERR_BUSY
               ? refuse_running(member, config->name, config->data_dir, msg)
               : 0;
}

/* Checks that no member runs while a restore replaces their cluster. */
#include "internal.h"

#include "chorad/managed.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static int refuse_running(const struct member_settings *member,
                          const char *name, const char *place,
                          struct errmsg *msg)
{
    return err_set(
        msg, ERR_BUSY,
        "the member %s is running at %s, so nothing was changed. "
        "This restore replaces the whole cluster: stop all members%s, "
        "and run it again. To restore a separate copy, pass another --data-dir",
        name, place,
        member->platform == MEMBER_IN_CONTAINER ? " (\"docker compose stop\")"
                                                : "");
}

static bool accepts_connection(const struct url *url)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    bool accepts;
    int fd;

    if (url_is_unix(url)) {
        (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s",
                       url->host);
        fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        accepts = fd >= 0 && connect(fd, (const struct sockaddr *)&address,
                                     sizeof(address)) == 0;
    } else {
        accepts = managed_dial(url->host, url->port, &fd, NULL) == 0;
    }
    if (fd >= 0)
        (void)close(fd);
    return accepts;
}

int restore_check_peers_stopped(const struct member_settings *member,
                                struct errmsg *msg)
{
    for (size_t i = 0; i < member->config.n_members; i++) {
        const struct config_member *peer = &member->config.members[i];

        for (size_t j = 0; j < peer->peer_urls.n; j++)
            if (accepts_connection(&peer->peer_urls.items[j]))
                return refuse_running(member, peer->name,
                                      peer->peer_urls.items[j].text, msg);
    }
    return 0;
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

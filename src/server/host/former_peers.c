/* Checks whether a member still runs on a former peer: a host that belonged to
 * this host's cluster before a restore. */
#include "server/former_peers.h"

#include "chorad/base/address.h"
#include "chorad/base/file.h"
#include "chorad/config.h"
#include "chorad/data_dir.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A missing file counts as empty. */
static int read_optional_file(const char *dir, const char *name,
                              struct buf *text, struct errmsg *msg)
{
    int err = managed_file_read(dir, name, text, msg);

    return err == ERR_NOTFOUND ? 0 : err;
}

int former_peers_save(const char *dir, struct errmsg *msg)
{
    struct buf text = {0};
    int err = read_optional_file(dir, MANAGED_PEERS, &text, msg);

    if (err == 0 && text.len > 0)
        err =
            managed_file_write(dir, FORMER_PEERS_FILE, (char *)text.data, msg);
    buf_close(&text);
    return err;
}

static int read_former_peers(const char *dir, struct config_member **members,
                             size_t *count, struct errmsg *msg)
{
    const char *name = MANAGED_PEERS;
    struct buf text = {0};
    int err = read_optional_file(dir, name, &text, msg);

    if (err == 0 && text.len == 0) {
        name = FORMER_PEERS_FILE;
        err = read_optional_file(dir, name, &text, msg);
    }
    if (err == 0) {
        char *list = (char *)text.data;

        list[strcspn(list, "\r\n")] = '\0';
        err = config_initial_parse(list, members, count, msg);
    }
    buf_close(&text);
    return err == 0 ? 0
                    : err_wrap(msg, err,
                               "cannot read the other hosts from %s/%s; stop "
                               "their members, and delete that file",
                               dir, name);
}

static bool is_interface_address(struct in_addr ip)
{
    struct ifaddrs *all;
    bool found = false;

    if (getifaddrs(&all) != 0)
        return false;
    for (const struct ifaddrs *at = all; at != NULL && !found;
         at = at->ifa_next) {
        const struct sockaddr_in *own = (const void *)at->ifa_addr;

        found = own != NULL && own->sin_family == AF_INET &&
                own->sin_addr.s_addr == ip.s_addr;
    }
    freeifaddrs(all);
    return found;
}

/* Returns whether the connection's remote address is one of this host's. Equal
 * addresses at both ends show that. In IPv4, however, Linux connects to 127.0.1.1
 * or to a secondary address from the interface's primary address. */
static bool leads_to_this_host(int fd)
{
    struct sockaddr_storage ends[2] = {{0}};
    socklen_t sizes[2] = {sizeof(ends[0]), sizeof(ends[1])};
    const struct sockaddr_in *remote = (const void *)&ends[1];
    char texts[2][ADDRESS_TEXT_MAX];

    if (getsockname(fd, (struct sockaddr *)&ends[0], &sizes[0]) != 0 ||
        getpeername(fd, (struct sockaddr *)&ends[1], &sizes[1]) != 0)
        return false;
    if (ends[1].ss_family == AF_INET &&
        (ntohl(remote->sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET ||
         is_interface_address(remote->sin_addr)))
        return true;
    for (size_t i = 0; i < 2; i++)
        if (getnameinfo((struct sockaddr *)&ends[i], sizes[i], texts[i],
                        sizeof(texts[i]), NULL, 0, NI_NUMERICHOST) != 0)
            return false;
    return strcmp(texts[0], texts[1]) == 0;
}

/* Adds the peer to `running` if its port accepts a connection, and otherwise to
 * `stopped`, in the form that --join takes. A peer that is this host's own
 * member goes into neither list. That happens if this host has taken over a
 * lost host's name or address. */
static void probe_former_peer(const struct url *peer,
                              const struct managed_host *host,
                              struct buf *running, struct buf *stopped)
{
    bool same_port = peer->port == host->port + MANAGED_PEER_PORT;
    bool on_all_addresses =
        strcmp(managed_listen_address(host), "0.0.0.0") == 0;
    bool is_self = same_port && strcmp(peer->host, host->address) == 0;
    char *url = managed_url(peer->host, peer->port - MANAGED_PEER_PORT);
    struct buf *list = stopped;
    int fd;

    if (!is_self && managed_dial(peer->host, peer->port, &fd, NULL) == 0) {
        is_self = same_port && on_all_addresses && leads_to_this_host(fd);
        (void)close(fd);
        list = running;
    }
    if (!is_self)
        buf_printf(list, "%s%s", list->len > 0 ? ", " : "",
                   url + strlen("https://"));
    free(url);
}

static int report_running_peers(const char *list, struct errmsg *msg)
{
    return err_set(
        msg, ERR_BUSY,
        "a member is running at %.100s. If such a host has already "
        "been restored, run \"chorad cluster restore --join %.*s\" "
        "here%s. Otherwise, stop the members of all other hosts "
        "(\"systemctl stop chorad\"), and then run \"chorad cluster "
        "restore\" on one host only. If another program has the address, "
        "see that command's --help",
        list, (int)strcspn(list, ","), list,
        strchr(list, ',') != NULL ? ", with that host's address" : "");
}

int former_peers_check(const char *dir, const struct managed_host *host,
                       struct buf *stopped, struct errmsg *msg)
{
    struct config_member *members = NULL;
    struct buf running = {0};
    size_t count = 0;
    int err = read_former_peers(dir, &members, &count, msg);

    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; j < members[i].peer_urls.n; j++)
            probe_former_peer(&members[i].peer_urls.items[j], host, &running,
                              stopped);
    if (running.len > 0) {
        buf_append(&running, "", 1);
        err = report_running_peers((const char *)running.data, msg);
    }
    config_initial_free(members, count);
    buf_close(&running);
    return err;
}

int former_peers_read_refusal(const char *dir, struct errmsg *msg)
{
    struct buf reason = {0};
    int err = read_optional_file(dir, FORMER_PEERS_CHECK, &reason, msg);

    if (err == 0 && reason.len > 0)
        err = err_set(msg, ERR_BUSY, "%s", (const char *)reason.data);
    buf_close(&reason);
    return err;
}

int former_peers_check_founder(const char *dir, const struct managed_host *host,
                               struct errmsg *msg)
{
    struct buf stopped = {0};
    int err;

    if (!managed_file_exists(dir, FORMER_PEERS_CHECK))
        return 0;
    err = former_peers_check(dir, host, &stopped, msg);
    buf_close(&stopped);
    if (err == 0)
        return file_remove_durably(data_path(dir, FORMER_PEERS_CHECK).text,
                                   msg);
    if (err == ERR_BUSY) {
        (void)err_wrap(msg, err, "this restore was abandoned at startup");
        (void)managed_file_write(dir, FORMER_PEERS_CHECK, msg->text, NULL);
    }
    return err;
}

/* Implements "chorad cluster set-address". It changes this host's files before
 * the membership: the other members accept this member's connections only from
 * an address that its certificate covers, and they may need it for a quorum. */
#include "cmd/cluster.h"
#include "cmd/cluster/host.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/base/url_compare.h"
#include "chorad/client.h"
#include "chorad/config.h"
#include "cmd/member_settings.h"
#include "rpc_auth.pb-c.h"

#include <netdb.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define MOVE_CALL_NS ((int64_t)(3 * NS_PER_S))
#define MOVE_PAUSE_NS (200 * NS_PER_MS)
/* A running member loads the new certificates within 5 s, and an election may follow. */
#define MOVE_WAIT_NS (15 * NS_PER_S)
#define MOVE_RESTART_NS NS_PER_MIN
#define MOVE_SUBMIT_NS (4 * NS_PER_S)

struct move {
    struct site site;
    struct managed_host old;
    struct managed_host host;
    struct tls_list names; /* the new address, then further names */
    struct managed_lists lists;
    struct url_list peer_urls;
    struct url_list endpoints;
    bool
        is_published; /* the member has announced a client URL with the address */
};

enum locality { NOT_LOCAL, ONLY_LOOPBACK, ON_INTERFACE };

/* An address is local if a UDP socket can bind to it. connect() then rules out
 * a broadcast address, which bind() accepts. Nothing is sent. */
static enum locality locality_of(const char *address)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM};
    struct addrinfo *found;
    enum locality best = NOT_LOCAL;

    if (getaddrinfo(address, "0", &hints, &found) != 0)
        return NOT_LOCAL;
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        int fd = socket(at->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        char text[NI_MAXHOST] = "";

        (void)getnameinfo(at->ai_addr, at->ai_addrlen, text, sizeof(text), NULL,
                          0, NI_NUMERICHOST);
        if (fd >= 0 && best != ON_INTERFACE &&
            bind(fd, at->ai_addr, at->ai_addrlen) == 0 &&
            connect(fd, at->ai_addr, at->ai_addrlen) == 0)
            best = managed_is_loopback(text) ? ONLY_LOOPBACK : ON_INTERFACE;
        if (fd >= 0)
            (void)close(fd);
    }
    freeaddrinfo(found);
    return best;
}

static int check_new_address(const struct move *move, struct errmsg *msg)
{
    const char *address = move->host.address;
    enum locality locality = locality_of(address);
    int err;

    /* Debian maps the host's name to 127.0.1.1, although DNS may have its real address. */
    if (locality == ONLY_LOOPBACK && !managed_is_loopback(address))
        (void)fprintf(stderr,
                      "Warning: on this host, %s resolves only to a loopback "
                      "address. The other hosts must resolve it to this one; "
                      "check that with \"chorad doctor\" there.\n",
                      address);
    if (strcmp(address, move->old.address) == 0)
        return 0;
    if (managed_is_loopback(address) && !managed_is_loopback(move->old.address))
        return err_set(
            msg, ERR_INVALID,
            "%s is a loopback address, which other hosts cannot reach",
            address);
    if (locality != NOT_LOCAL)
        return 0;
    err = new_host_check_ports(&move->host, NULL);
    if (err == 0)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "%s is not an address of this host; run this on the host "
                   "once it has the address. %s",
                   address,
                   err == ERR_BUSY ? "Behind NAT, stop the member first"
                                   : "Behind NAT, check the firewall");
}

static void add_move_endpoint(struct move *move, const char *address, int port)
{
    char *text = managed_url(address, port);
    struct url url;

    if (url_parse(&url, text, NULL) == 0) {
        urls_add(&move->endpoints, &url);
        url_close(&url);
    }
    free(text);
}

/* This member may be stopped, or listen only on its old address, so any member
 * may have to take the request. */
static void find_move_endpoints(struct move *move)
{
    struct buf peers = {0};
    struct config_member *members = NULL;
    size_t count = 0;

    if (locality_of(move->old.address) != NOT_LOCAL)
        add_move_endpoint(move, move->old.address, move->old.port);
    /* Without a usable file, only this member's own addresses are tried. */
    if (managed_file_read(move->site.dir, MANAGED_PEERS, &peers, NULL) == 0)
        (void)config_initial_parse((char *)peers.data, &members, &count, NULL);
    for (size_t i = 0; i < count; i++) {
        const struct url_list *urls = &members[i].peer_urls;

        for (size_t k = 0; k < urls->n; k++)
            add_move_endpoint(move, urls->items[k].host,
                              urls->items[k].port - MANAGED_PEER_PORT);
    }
    config_initial_free(members, count);
    add_move_endpoint(move, move->host.address, move->host.port);
    buf_close(&peers);
}

/* host.json is written last, because a repeated command takes the old address from it. */
static int move_own_files(struct move *move, struct errmsg *msg)
{
    const struct site *site = &move->site;
    struct env_list settings = {0};
    int err;

    site_leave();
    /* The restart would give the member no settings if systemd rejects the file. */
    err = site_read_settings(site, &settings, msg);
    env_list_close(&settings);
    if (err == 0)
        err = address_replace(site, &move->old, &move->host, &move->peer_urls,
                              msg);
    if (err == 0)
        err = site_enter(site, msg);
    if (err == 0)
        err = managed_renew(site->dir, &move->host, &move->names, move->lists,
                            msg);
    if (err == 0)
        err = managed_host_write(site->dir, &move->host, msg);
    return err;
}

/* ---- the membership ---- */

/* ERR_MEMBER_NOT_FOUND: this host was removed. Another host may since have
 * joined under its name, so the function also checks that this host's identity
 * is still a user. */
static int find_moved_member(struct move *move, struct admin *admin,
                             const Etcdserverpb__Member **out,
                             struct errmsg *msg)
{
    Etcdserverpb__AuthUserGetRequest user =
        ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    const Etcdserverpb__MemberListResponse *list;
    int err = admin_members(admin, &list, msg);

    user.name = move->host.identity;
    if (err == 0)
        err = admin_call(admin, "Auth/UserGet", &user.base, NULL, NULL, msg);
    if (err < 0 && err != ERR_USER_NOT_FOUND)
        return err;
    for (size_t i = 0; err == 0 && i < list->n_members; i++) {
        *out = list->members[i];
        if (strcmp((*out)->name, move->host.name) == 0)
            return 0;
    }
    (void)err_set(msg, ERR_MEMBER_NOT_FOUND,
                  "the cluster has no started member %s with this host's "
                  "identity; if the host was removed, erase it and join again",
                  move->host.name);
    return ERR_MEMBER_NOT_FOUND;
}

static int register_move_at(struct move *move, const char *endpoint,
                            struct errmsg *msg)
{
    const struct managed_admin_config config = {.dir = move->site.dir,
                                                .endpoints = endpoint,
                                                .timeout_ns = MOVE_CALL_NS};
    Etcdserverpb__MemberUpdateRequest request =
        ETCDSERVERPB__MEMBER_UPDATE_REQUEST__INIT;
    const Etcdserverpb__Member *self = NULL;
    struct admin *admin;
    int err = managed_admin_open(&config, &admin, msg);

    request.peerurls = mem_alloc(move->peer_urls.n * sizeof(char *));
    for (; request.n_peerurls < move->peer_urls.n; request.n_peerurls++)
        request.peerurls[request.n_peerurls] =
            move->peer_urls.items[request.n_peerurls].text;
    if (err == 0)
        err = find_moved_member(move, admin, &self, msg);
    if (err == 0) {
        request.id = self->id;
        for (size_t i = 0; i < self->n_clienturls; i++)
            move->is_published |=
                url_text_has_host(self->clienturls[i], move->host.address);
        err = admin_call(admin, "Cluster/MemberUpdate", &request.base, NULL,
                         NULL, msg);
    }
    if (err == ERR_PEER_URL_EXISTS)
        (void)err_set(msg, err,
                      "another member is still registered at %s; change its "
                      "address first, or remove it",
                      move->host.address);
    admin_close(admin);
    free(request.peerurls);
    return err;
}

/* Tries the endpoints in turn until one accepts or definitely refuses the
 * update. ERR_AGAIN: none did, in at least one round and until `wait_ns`
 * passed. */
static int register_move(struct move *move, uint64_t wait_ns,
                         struct errmsg *msg)
{
    uint64_t deadline_ns = clock_mono_ns() + wait_ns;

    do {
        for (size_t i = 0; i < move->endpoints.n; i++) {
            int err =
                register_move_at(move, move->endpoints.items[i].text, msg);

            if (err == 0 || err == ERR_MEMBER_NOT_FOUND ||
                err == ERR_PEER_URL_EXISTS)
                return err;
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = MOVE_PAUSE_NS}, NULL);
    } while (clock_mono_ns() < deadline_ns);
    return ERR_AGAIN;
}

/* systemctl waits until the member is ready, which needs a quorum. A member
 * whose new peer URL is not registered may not get one. In that case, systemctl
 * gets only the time to submit the restart, and register_move does the
 * waiting. */
static int restart_moved(struct move *move, bool is_registered,
                         struct errmsg *msg)
{
    int err = 0;

    (void)puts("Restarting the service.");
    (void)fflush(stdout);
    site_leave();
    if (!is_registered) {
        (void)service_systemctl("restart", clock_mono_ns() + MOVE_SUBMIT_NS,
                                NULL);
        err = register_move(move, MOVE_WAIT_NS, msg);
    }
    return err < 0
               ? err
               : service_await_start(&move->site,
                                     is_registered ? "restart" : "start",
                                     clock_mono_ns() + MOVE_RESTART_NS, msg);
}

static int announce_move(struct move *move, struct errmsg *msg)
{
    bool has_service = move->site.has_service;
    int err;

    (void)printf("Updating the peer URL of %s in the cluster.\n",
                 move->host.name);
    (void)fflush(stdout);
    find_move_endpoints(move);
    err = register_move(move, has_service ? 0 : MOVE_WAIT_NS, msg);
    if (has_service && (err == ERR_AGAIN || (err == 0 && !move->is_published)))
        return restart_moved(move, err == 0, msg);
    return err;
}

static int move_with_lists(struct move *move, struct errmsg *msg)
{
    struct member_settings *member = member_settings_find(move->site.root);
    int err;

    move->lists = (struct managed_lists){"", ""};
    if (member != NULL && member_settings_check(member, NULL) == 0)
        move->lists = (struct managed_lists){member->config.client_tls.crl_file,
                                             member->config.peer_tls.crl_file};
    err = move_own_files(move, msg);
    member_settings_free(member);
    return err;
}

static int move_member(struct move *move, struct errmsg *msg)
{
    int err = site_lock(&move->site, msg);

    if (err == 0)
        err = managed_host_read(move->site.dir, &move->old, msg);
    move->host = move->old;
    (void)snprintf(move->host.address, sizeof(move->host.address), "%s",
                   move->names.items[0]);
    if (err == 0)
        err = client_load_library(msg);
    if (err == 0)
        err = check_new_address(move, msg);
    if (err == 0)
        err = move_with_lists(move, msg);
    if (err < 0)
        return err;
    err = announce_move(move, msg);
    if (err != ERR_AGAIN)
        return err;
    return err_wrap(msg, err,
                    "the peer URL is not updated, because no member with a "
                    "quorum was reached. Start the members, and run this "
                    "again. If all addresses have changed, add one host's old "
                    "address to it again, and move that host last. Last error");
}

static int cluster_set_address_run(const struct invocation *call)
{
    const struct site_options *options = call->options;
    char *names[HOST_NAMES_MAX];
    struct move move = {.names = {names, 0}};
    struct errmsg msg = {""};
    char *rest = call->args[0];
    int err;

    for (char *name; (name = strsep(&rest, ",")) != NULL;) {
        if (move.names.n == HOST_NAMES_MAX)
            return tool_misuse("too many names");
        if (managed_check_address(name, &msg) < 0)
            return tool_misuse(msg.text);
        names[move.names.n++] = name;
    }
    err = site_open_member(&move.site, options, &msg);
    if (err == 0)
        err = move_member(&move, &msg);
    urls_close(&move.peer_urls);
    urls_close(&move.endpoints);
    site_close(&move.site);
    if (err < 0)
        return tool_fail(&msg);
    (void)printf("%s is registered at %s.\n", move.host.name,
                 move.host.address);
    for (size_t i = 1; i < move.names.n; i++)
        (void)printf("Its certificates are also valid for %s. A running member "
                     "loads them within 5 seconds.\n",
                     names[i]);
    if (!move.is_published && !move.site.has_service)
        (void)puts("Restart the member.");
    (void)puts("Update any client that has an old address.");
    return EXIT_OK;
}

static const char cluster_set_address_help[] =
    "Adds the address and the further names to the member's certificates,\n"
    "replaces the old address in its settings, updates its peer URL in the\n"
    "cluster and restarts the service. The ports stay the same. If the "
    "command\n"
    "is interrupted, run it again.";

const struct command cluster_set_address_command = {
    .name = "cluster set-address",
    .args = "<address>[,<name>...]",
    .min_args = 1,
    .max_args = 1,
    .brief = "move the member on this host to the host's new address",
    .help = cluster_set_address_help,
    .flags = site_flag,
    .options_size = sizeof(struct site_options),
    .run = cluster_set_address_run,
};

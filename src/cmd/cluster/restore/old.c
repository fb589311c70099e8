/* Examines the member that a restore replaces, and the cluster that --join enters. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/url_compare.h"
#include "chorad/identity.h"
#include "cmd/restore.h"
#include "rpc_maintenance.pb-c.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

/* ---- calls ---- */

static int open_host_admin(const struct host_restore *r, const char *address,
                           int port, struct admin **admin, struct errmsg *msg)
{
    char *url = managed_url(address, port);
    const struct managed_admin_config config = {.dir = r->site->dir,
                                                .endpoints = url,
                                                .timeout_ns =
                                                    CLUSTER_CALL_TIMEOUT_NS};
    int fd;
    /* gRPC would try a closed port again until the timeout. */
    int err = managed_dial(address, port, &fd, msg);

    *admin = NULL;
    if (err == 0) {
        (void)close(fd);
        err = managed_admin_open(&config, admin, msg);
    }
    free(url);
    return err;
}

/* Needs no quorum. Returns 0 if the call fails. */
static uint64_t ask_member_revision(struct admin *admin)
{
    const Etcdserverpb__StatusRequest request =
        ETCDSERVERPB__STATUS_REQUEST__INIT;
    const Etcdserverpb__ResponseHeader *header = NULL;
    ProtobufCMessage *response;

    if (admin_call(admin, "Maintenance/Status", &request.base,
                   &etcdserverpb__status_response__descriptor, &response,
                   NULL) == 0)
        header = ((const Etcdserverpb__StatusResponse *)response)->header;
    return header != NULL ? (uint64_t)MAX(header->revision, 0) : 0;
}

/* ---- the old member ---- */

/* The client port is probed too, because a member that waits to rejoin may have
 * no store, and so holds no lock. */
bool restore_member_is_running(const struct host_restore *r)
{
    const struct managed_host *host = &r->new->host;
    int fd = -1;
    bool runs = store_lock_shared(data_path(r->site->data_dir, DATA_STORE).text,
                                  &fd, NULL) == ERR_BUSY;

    if (fd >= 0)
        (void)close(fd);
    if (runs ||
        managed_dial(managed_listen_address(host), host->port, &fd, NULL) < 0)
        return runs;
    (void)close(fd);
    return true;
}

uint64_t restore_read_revision(const struct host_restore *r)
{
    const struct managed_host *host = &r->new->host;
    struct admin *admin;
    uint64_t revision = 0;

    if (!restore_member_is_running(r))
        return replaced_read_revision(r->site->data_dir);
    if (open_host_admin(r, host->address, host->port, &admin, NULL) == 0)
        revision = ask_member_revision(admin);
    admin_close(admin);
    return revision;
}

void restore_read_old(struct host_restore *r)
{
    struct identity old;
    struct buf text = {0};
    uint64_t restored;
    uint64_t revision;

    log_set_level(LOG_FATAL);
    if (site_enter(r->site, NULL) < 0)
        return;
    replaced_read_identity(r->site->data_dir, r->wal_dir, &old);
    (void)managed_file_read(r->site->dir, RESTORE_REVISION, &text, NULL);
    restored = strtoull((const char *)text.data, NULL, 10);
    buf_close(&text);
    revision = restore_read_revision(r);
    site_leave();
    r->next.old_history = old.history;
    r->next.old_revision =
        MAX(MAX(r->next.old_revision, old.revision), MAX(restored, revision));
}

/* A member that has stopped just after a revocation has not copied it to the host's file. The
 * old data may be missing or damaged. */
void restore_read_old_access(const struct host_restore *r,
                             struct restore_later *later)
{
    buf_append(&later->records, r->revocations.data, r->revocations.len);
    if (!restore_member_is_running(r))
        replaced_read_access(r->site->data_dir, later);
}

/* ---- the cluster to join ---- */

static int pass_old_access(const struct host_restore *r, struct admin *admin,
                           struct errmsg *msg)
{
    struct restore_later later = {0};
    int err;

    restore_read_old_access(r, &later);
    err = restore_pass_revocations(
        admin, bytes_of(later.records.data, later.records.len), msg);
    restore_later_close(&later);
    return err;
}

/* Sets *is_taken if a member that has run has this host's name or URL. */
static bool lists_own_url(const struct managed_host *host,
                          const Etcdserverpb__MemberListResponse *list,
                          bool *is_taken)
{
    char *url = managed_url(host->address, host->port + MANAGED_PEER_PORT);
    bool found = false;

    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        bool is_here = false;

        for (size_t j = 0; j < member->n_peerurls; j++)
            is_here |= url_same(member->peerurls[j], url);
        found |= is_here;
        *is_taken |= strcmp(member->name, host->name) == 0 ||
                     (is_here && member->name[0] != '\0');
    }
    free(url);
    return found;
}

int restore_check_target(struct host_restore *r,
                         const struct managed_token *target, bool *is_listed,
                         struct errmsg *msg)
{
    const struct managed_host *host = &r->new->host;
    const Etcdserverpb__MemberListResponse *list;
    bool is_taken = false;
    struct admin *admin;
    int err = open_host_admin(r, target->address, target->port, &admin, msg);

    if (err == 0)
        err = admin_members(admin, &list, msg);
    if (err == 0)
        r->next.revision = ask_member_revision(admin);
    *is_listed = err == 0 && lists_own_url(host, list, &is_taken);
    if (err == 0 && !is_taken && !r->options.dry_run)
        err = pass_old_access(r, admin, msg);
    admin_close(admin);
    if (err < 0)
        return err_wrap(
            msg, err,
            "--join needs a running host that \"chorad cluster "
            "restore\" has restored, at the address that it printed");
    if (!is_taken)
        return 0;
    return err_set(msg, ERR_EXISTS,
                   "%s is already a member of the cluster at %s, so nothing "
                   "was changed. To replace this host's data with that "
                   "cluster's current data, run \"chorad cluster remove %s\" "
                   "there, and then this command again",
                   host->name, target->address, host->name);
}

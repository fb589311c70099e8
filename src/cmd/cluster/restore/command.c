/* Implements "chorad cluster restore", with and without --join. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/units.h"
#include "chorad/base/url.h"
#include "chorad/client.h"

#include <inttypes.h>
#include <stdlib.h>

struct cluster_restore_options {
    struct host_restore_options restore;
    const char *timeout;
    struct site_options site;
};

/* ---- the old member ---- */

static int require_stopped(const struct host_restore *r, struct errmsg *msg)
{
    if (!restore_member_is_running(r))
        return 0;
    return err_set(msg, ERR_BUSY,
                   "the member %s is running without systemd; stop it, and run "
                   "this command again. --dry-run works while it runs",
                   r->new->host.name);
}

/* --timeout starts again here, because reading a large source can take longer
 * than that. */
static int stop_old_member(struct host_restore *r, int64_t timeout_s,
                           struct errmsg *msg)
{
    int err = 0;

    r->new->deadline_ns = clock_mono_ns() + ((uint64_t)timeout_s * NS_PER_S);
    if (r->site->has_service) {
        (void)fputs("Stopping the service.\n", stderr);
        err = service_systemctl("stop", r->new->deadline_ns, msg);
    }
    return err < 0 ? err : require_stopped(r, msg);
}

/* Removes the peer and admin certificates, which authenticate as the old
 * identity, so that new_host_save issues new ones. Creates `pending`, so that
 * the member finishes its setup. Calls site_enter. */
static int drop_old_identity(const struct site *site, struct errmsg *msg)
{
    int err = site_enter(site, msg);

    if (err == 0)
        err = file_remove_durably(data_path(site->dir, "peer.pem").text, msg);
    if (err == 0)
        err = file_remove_durably(data_path(site->dir, "admin.pem").text, msg);
    return err < 0 ? err
                   : managed_file_write(site->dir, MANAGED_PENDING, "", msg);
}

/* ---- the first host ---- */

static int check_others_stopped(const struct host_restore *r,
                                struct errmsg *msg)
{
    struct buf stopped = {0};
    int err = former_peers_check(r->site->dir, &r->new->host, &stopped, msg);

    if (err == ERR_BUSY && r->options.dry_run) {
        (void)printf("Without --dry-run, this command would refuse: %s.\n",
                     msg->text);
        err = 0;
    } else if (err == 0 && stopped.len > 0) {
        (void)printf("No member can be reached at %.*s. Each must stay stopped "
                     "until its host has run --join.\n",
                     (int)stopped.len, (const char *)stopped.data);
    }
    buf_close(&stopped);
    return err;
}

static void print_restored(struct host_restore *r)
{
    restore_release_stdout(r);
    (void)printf("%s is restored to revision %" PRIu64 "%s.\n",
                 r->new->host.name, r->next.source_revision,
                 r->site->has_service ? ", and is running" : "");
    replacement_print_dropped(&r->next, stdout);
}

/* Without systemd, service_start_member prints the operator's next step. */
static int start_restored(struct host_restore *r, struct errmsg *msg)
{
    const struct managed_host *host = &r->new->host;
    struct errmsg refusal = {""};
    char *url;
    int err;

    if (!r->site->has_service)
        print_restored(r);
    err = service_start_member(r->site, r->new, msg);
    if (err < 0) {
        if (site_enter(r->site, NULL) == 0 &&
            former_peers_read_refusal(r->site->dir, &refusal) == ERR_BUSY)
            *msg = refusal;
        site_leave();
        return err;
    }
    if (r->site->has_service)
        print_restored(r);
    url = managed_url(host->address, host->port);
    (void)printf(
        "Next, while %s runs, run this on each of the other hosts in "
        "turn. Do not restore them.\n  chorad cluster restore --join %s\n",
        host->name, url + strlen("https://"));
    free(url);
    return 0;
}

static int replace_with_restored(struct host_restore *r, int64_t timeout_s,
                                 struct errmsg *msg)
{
    bool was_running = restore_member_is_running(r);
    int err = stop_old_member(r, timeout_s, msg);

    if (err < 0)
        return err;
    /* The revision is read again, because the only member of a cluster accepts
     * writes until it stops. */
    if (was_running)
        restore_read_old(r);
    err = drop_old_identity(r->site, msg);
    if (err == 0)
        err = new_host_save(r->new, r->site, msg);
    site_leave();
    if (err == 0)
        err = restore_install(r, msg);
    if (err < 0)
        return err;
    restore_report(r);
    return start_restored(r, msg);
}

static int restore_first_host(struct host_restore *r, const char *source,
                              int64_t timeout_s, struct errmsg *msg)
{
    struct managed_host *host = &r->new->host;
    bool is_dry = r->options.dry_run;
    int err;

    (void)fputs("Checking that the other members are stopped.\n", stderr);
    err = check_others_stopped(r, msg);
    site_leave();
    if (err == 0 && !is_dry && !r->site->has_service)
        err = require_stopped(r, msg);
    if (err < 0)
        return err;
    restore_read_old(r);
    host->is_founder = true;
    host_identity_format(host->name, random_u64(), host->identity);
    err = restore_build(r, source, msg);
    if (err == 0)
        err = restore_check_space(r, msg);
    if (err == 0 && is_dry) {
        restore_release_stdout(r);
        (void)printf("The source can be restored, to revision %" PRIu64
                     ". Nothing was changed.\n",
                     r->next.source_revision);
        replacement_print_dropped(&r->next, stdout);
    } else if (err == 0) {
        err = replace_with_restored(r, timeout_s, msg);
    }
    restore_discard_new(r);
    return err;
}

/* ---- the other hosts ---- */

static int read_join_flag(const char *flag, struct managed_token *target,
                          struct errmsg *msg)
{
    char *text = mem_printf("https://%s", flag);
    struct url url = {0};
    int err = 0;

    if (managed_check_address(flag, NULL) == 0) {
        (void)snprintf(target->address, sizeof(target->address), "%s", flag);
    } else if (url_parse(&url, text, NULL) == 0 &&
               managed_check_address(url.host, NULL) == 0 &&
               managed_port_is_valid(url.port)) {
        (void)snprintf(target->address, sizeof(target->address), "%s",
                       url.host);
        target->port = url.port;
    } else {
        err = err_set(
            msg, ERR_INVALID,
            "invalid value \"%.80s\" for --join: expected HOST or HOST:PORT",
            flag);
    }
    url_close(&url);
    free(text);
    return err;
}

static int start_joined(struct host_restore *r, struct errmsg *msg)
{
    const char *name = r->new->host.name;
    int err;

    if (!r->site->has_service) {
        restore_release_stdout(r);
        (void)printf("%s is ready to join the restored cluster.\n", name);
    }
    err = service_start_member(r->site, r->new, msg);
    restore_release_stdout(r);
    if (err < 0)
        return err;
    if (r->site->has_service)
        (void)printf("%s has joined the restored cluster.\n", name);
    (void)puts("Next, run this command on any host that has not joined yet.");
    return 0;
}

static int join_restored_host(struct host_restore *r, struct join *join,
                              int64_t timeout_s, struct errmsg *msg)
{
    struct managed_token *target = &join->token;
    const struct site *site = r->site;
    bool is_listed = false;
    int err;

    target->port = join->new.host.port;
    err = read_join_flag(r->options.join, target, msg);
    if (err == 0)
        err = restore_check_target(r, target, &is_listed, msg);
    site_leave();
    if (err == 0 && r->options.dry_run) {
        restore_release_stdout(r);
        (void)puts("This host can join. Nothing was changed.");
    }
    if (r->options.dry_run)
        return err;
    /* An interrupted command has already started the new member. */
    if (is_listed && managed_file_exists(site->dir, MANAGED_PENDING) &&
        file_exists(data_path(site->data_dir, DATA_STORE_FILE).text))
        return start_joined(r, msg);
    if (err == 0)
        err = stop_old_member(r, timeout_s, msg);
    if (err == 0)
        err = restore_prepare_dirs(r, msg);
    if (err == 0)
        err = site_enter(site, msg);
    if (err == 0)
        err = restore_move_aside(r, msg);
    /* restore_move_aside has requested the startup check of the former peers.
     * That check is only for restored data, and a joining host has none. */
    if (err == 0)
        err = file_remove_durably(data_path(site->dir, FORMER_PEERS_CHECK).text,
                                  msg);
    site_leave();
    if (err == 0)
        err = drop_old_identity(site, msg);
    join->new.host.is_founder = false;
    join->new.host.identity[0] = '\0';
    if (err == 0)
        err = join_enter_cluster(join, msg);
    site_leave();
    return err < 0 ? err : start_joined(r, msg);
}

/* ---- the command ---- */

/* `given_url` is --backup-url or its variable. It is never the source, because
 * the shell may have the variable set for another cluster. */
static int choose_source(const struct host_restore *r, const char *given_url,
                         const char **source, struct errmsg *msg)
{
    const struct host_restore_options *flags = &r->options;
    const char *own_url = r->options.source.backup.url;

    *source =
        flags->from != NULL || flags->join != NULL ? flags->from : own_url;
    if (flags->join != NULL &&
        (flags->from != NULL ||
         restore_check_flags(&r->options, NULL, msg) < 0))
        return err_set(msg, ERR_INVALID,
                       "--join takes the data from the restored host, so it "
                       "accepts no source and no target");
    if (flags->join == NULL && flags->from == NULL &&
        (own_url == NULL ||
         (given_url != NULL && strcmp(given_url, own_url) != 0)))
        return err_set(msg, ERR_INVALID,
                       "%s has %s ETCD_BACKUP_URL; pass the snapshot file or "
                       "the backup's URL as --from",
                       r->site->settings, own_url == NULL ? "no" : "another");
    return restore_check_flags(&r->options, *source, msg);
}

/* `source` is NULL for --join. */
static int restore_host(struct host_restore *r, struct join *join,
                        const char *source, int64_t timeout_s,
                        struct errmsg *msg)
{
    int err = site_enter(r->site, msg);

    restore_hold_details(r);
    if (err == 0)
        err = restore_check_layout(r, msg);
    if (err == 0)
        err = source != NULL ? restore_first_host(r, source, timeout_s, msg)
                             : join_restored_host(r, join, timeout_s, msg);
    restore_print_details(r);
    site_leave();
    if (site_enter(r->site, NULL) == 0)
        restore_name_old_data(r, err < 0 ? stderr : stdout);
    site_leave();
    return err;
}

static int cluster_restore_run(const struct invocation *call)
{
    const struct cluster_restore_options *options = call->options;
    struct errmsg msg = {""};
    struct env_list settings = {0};
    struct join join = {0};
    struct host_restore r = {.site = &join.site,
                             .new = &join.new,
                             .options = options->restore,
                             .next.replaces_cluster = true};
    const char *source = NULL;
    int64_t timeout_s;
    int err;

    if (cluster_read_duration("--timeout", options->timeout, 1, &timeout_s,
                              &msg) < 0)
        return tool_misuse(msg.text);
    if (client_load_library(&msg) < 0)
        return tool_fail(&msg);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    join.new.deadline_ns = clock_mono_ns() + ((uint64_t)timeout_s * NS_PER_S);
    err = site_open_member(&join.site, &options->site, &msg);
    if (err == 0)
        err = site_lock(&join.site, &msg);
    if (err == 0)
        err = managed_host_read(join.site.dir, &join.new.host, &msg);
    if (err == 0)
        err = managed_read_revocations(join.site.dir, &r.revocations, &msg);
    if (err == 0)
        new_host_keep_names(&join.new, &join.site);
    site_leave();
    if (err == 0)
        err = restore_read_settings(&join.site, &settings, &msg);
    if (err == 0)
        err = restore_take_settings(&r, &settings, &msg);
    if (err == 0)
        err = choose_source(&r, options->restore.source.backup.url, &source,
                            &msg);
    if (err == 0)
        err = restore_host(&r, &join, source, timeout_s, &msg);
    site_close(&join.site);
    env_list_close(&settings);
    buf_close(&r.revocations);
    return err < 0 ? tool_fail(&msg) : EXIT_OK;
}

const struct flag restore_from_flag[] = {
    {"from", FLAG_IN(host_restore_options, from), "SOURCE", NULL,
     "Restore this snapshot file, or the continuous backup at file:///dir or\n"
     "s3://bucket/prefix. The source is only read."},
    FLAGS_END,
};

static const struct flag cluster_restore_flags[] = {
    PROGRESS_FLAG(cluster_restore_options, restore.progress),
    RESTORE_FROM_FLAG(cluster_restore_options, restore),
    {"join", FLAG_IN(cluster_restore_options, restore.join), "HOST[:PORT]",
     NULL,
     "Join the host that has been restored. PORT is its client port; the\n"
     "default is this host's."},
    {"timeout", FLAG_IN(cluster_restore_options, timeout), "DURATION", "10m",
     "How long to wait for the cluster and the service."},
    {"dry-run", FLAG_IN(cluster_restore_options, restore.dry_run), NULL, NULL,
     "Verify the source or the host to join, but stop and move nothing."},
    SITE_FLAG(cluster_restore_options, site),
    RESTORE_POINT_FLAGS(cluster_restore_options, restore.source),
    BACKUP_LOCATION_FLAGS(cluster_restore_options, restore.source.backup),
    BACKUP_IDENTITY_FLAG(cluster_restore_options, restore.source.backup),
    BACKUP_HISTORY_FLAG(cluster_restore_options, restore.source.backup),
    FLAGS_END,
};

static const char cluster_restore_help[] =
    "Stop the members of the other hosts. Run this command on one host, and\n"
    "then with --join on each of the others. It verifies the source, stops\n"
    "the service, moves the old data to before-restore-TIME in the data\n"
    "directory, and starts the service. All writes after the restored point\n"
    "are lost. The source is the host's backup location; for another, pass\n"
    "--from, not --backup-url. --dry-run works while the cluster runs.\n"
    "Without systemd, stop this host's member too. If the command is\n"
    "interrupted, run it again. For a drill, use \"cluster init --from\".\n"
    "If another program has a former member's address and peer port, stop\n"
    "this host's member, and delete the address from the files peers and\n"
    "former-peers in /etc/chorad/cluster.";

const struct command cluster_restore_command = {
    .name = "cluster restore",
    .args = "",
    .brief =
        "restore a managed cluster on its hosts, from a backup or a snapshot",
    .help = cluster_restore_help,
    .flags = cluster_restore_flags,
    .options_size = sizeof(struct cluster_restore_options),
    .skips_member_defaults = true,
    .run = cluster_restore_run,
};

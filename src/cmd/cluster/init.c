/* Implements "chorad cluster init", which sets up the first host of a cluster.
 * The file INIT_UNFINISHED is written before the CAs and removed last. While it
 * exists, a repeated command resumes the setup. */
#include "cmd/cluster.h"
#include "cmd/cluster/restore.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/client.h"
#include "chorad/config.h"

#include <stdlib.h>

#define INIT_UNFINISHED "init-unfinished"

struct init_options {
    struct new_host_options host;
    const char *cert_lifetime;
    struct host_restore_options restore;
    struct site_options site;
};

static int describe_founder(struct new_host *new,
                            const struct init_options *options,
                            struct errmsg *msg)
{
    struct managed_host *host = &new->host;
    const char *name = options->host.name;
    char short_name[MANAGED_ADDRESS_SIZE];
    int err = new_host_read(new, &options->host, msg);

    if (err < 0)
        return err;
    new->is_restored = options->restore.from != NULL;
    new_host_system_name(short_name);
    if (!new->has_address &&
        config_default_host(host->address, sizeof(host->address)) < 0)
        memcpy(host->address, short_name, sizeof(host->address));
    if (managed_check_address(host->address, NULL) < 0)
        return err_set(msg, ERR_INVALID,
                       "this host has no default route and no DNS name; pass "
                       "its address as --host");
    short_name[strcspn(short_name, ".")] = '\0';
    if (name == NULL)
        name = short_name;
    if (managed_check_name(name, msg) < 0)
        return err_wrap(msg, ERR_INVALID, "--name");
    memcpy(host->name, name, strlen(name) + 1);
    host->is_founder = true;
    host_identity_format(name, random_u64(), host->identity);
    return cluster_read_duration("--cert-lifetime", options->cert_lifetime,
                                 MANAGED_LIFETIME_MIN_S, &host->lifetime_s,
                                 msg);
}

static void print_dry_run(const struct site *site, const struct new_host *new)
{
    struct buf settings = {0};

    settings_format(site, new, &settings);
    (void)printf("# Nothing was changed. Without --dry-run, this command:\n"
                 "# - creates and checks the directories and the backup "
                 "location of the settings\n"
                 "# - creates the CAs and certificates in %s\n"
                 "# - writes etcdctl's variables to %s\n"
                 "# - writes the settings below to %s\n"
                 "# - %s\n\n%.*s",
                 site->dir, site->etcdctl_env, site->settings,
                 site->has_service
                     ? "starts the service"
                     : "prints the command that starts the member",
                 (int)settings.len, (const char *)settings.data);
    if (site->has_service && new->drop_in.len > 0)
        (void)printf("\n# It also writes " PATHS_DROP_IN ":\n%.*s",
                     (int)new->drop_in.len, (const char *)new->drop_in.data);
    buf_close(&settings);
}

/* Takes over the host.json of an interrupted command, whose certificates may exist. */
static int resume_init(const struct site *site, struct new_host *new,
                       struct errmsg *msg)
{
    bool is_marked = managed_file_exists(site->dir, INIT_UNFINISHED);
    struct managed_host saved = {0};
    int err = site_enter(site, msg);

    if (err == 0 && managed_file_exists(site->dir, MANAGED_HOST))
        err = managed_host_read(site->dir, &saved, msg);
    site_leave();
    if (err < 0)
        return err;
    if (saved.name[0] == '\0' && (is_marked || site_dir_is_empty(site->dir)))
        return site_check_unused(site, msg);
    /* Older releases wrote no marker. Their member has not run if it has neither
     * settings nor peers. */
    if (!saved.is_founder ||
        (!is_marked && (settings_are_saved(site) ||
                        managed_file_exists(site->dir, MANAGED_PEERS))))
        err = err_set(msg, ERR_EXISTS, "%s already exists", site->dir);
    else if (strcmp(saved.name, new->host.name) != 0 ||
             saved.port != new->host.port ||
             strcmp(saved.address, new->host.address) != 0)
        err = err_set(msg, ERR_EXISTS,
                      "an earlier command began with --name %s --host %s "
                      "--port %d; repeat those",
                      saved.name, saved.address, saved.port);
    if (err < 0)
        return site_advise_reset(site, msg);
    if (!settings_are_saved(site))
        saved.lifetime_s = new->host.lifetime_s;
    new->host = saved;
    (void)fputs("Continuing an interrupted setup.\n", stderr);
    return settings_are_saved(site) ? settings_check_same(site, new, msg)
                                    : settings_check_unused(site, msg);
}

static int check_founder(struct site *site, struct new_host *new, bool dry_run,
                         struct errmsg *msg)
{
    bool has_dir = file_exists(site->dir);
    int err = has_dir ? site_lock(site, msg) : site_check_unused(site, msg);

    if (err == 0 && has_dir)
        err = resume_init(site, new, msg);
    /* With saved settings, the member may be running. */
    if (err < 0 || settings_are_saved(site))
        return err;
    server_flags_add_defaults(&new->settings);
    if (getenv("ETCD_BACKUP_URL") != NULL &&
        env_list_get(&new->given, "backup-url") == NULL)
        (void)fputs("Warning: ETCD_BACKUP_URL is ignored; for a backup, pass "
                    "--backup-url.\n",
                    stderr);
    err = new_host_check_ports(&new->host, msg);
    return err < 0 ? err : preflight_check(site, new, NULL, dry_run, msg);
}

static int create_cluster_files(struct site *site, struct new_host *new,
                                struct errmsg *msg)
{
    int err = site_create(site, msg);

    (void)fputs("Creating the CAs and certificates.\n", stderr);
    if (err == 0 && site->lock_fd < 0)
        err = site_lock(site, msg);
    if (err == 0)
        err = site_enter(site, msg);
    if (err == 0)
        err = managed_file_write(site->dir, INIT_UNFINISHED, "", msg);
    /* An interrupted run may have left CAs. MANAGED_HOST is written after them
     * and before any certificate, so without it they can be created again. */
    if (err == 0 && !managed_file_exists(site->dir, MANAGED_HOST))
        err = managed_create_cas(site->dir, msg);
    if (err == 0)
        err = new_host_save(new, site, msg);
    if (err == 0)
        err = managed_file_write(site->dir, MANAGED_PENDING, "", msg);
    site_leave();
    return err;
}

static int found_cluster(struct site *site, struct new_host *new,
                         const struct init_options *options, struct errmsg *msg)
{
    char *marker = mem_printf("%s/" INIT_UNFINISHED, site->dir);
    int err = 0;

    if (!settings_are_saved(site))
        err = create_cluster_files(site, new, msg);
    if (err == 0 && !settings_are_saved(site))
        err = restore_founder(site, new, &options->restore, msg);
    if (err == 0)
        err = settings_save(site, new, msg);
    if (err == 0)
        err = service_start_member(site, new, msg);
    if (err == 0) {
        (void)puts("To add a host, run \"chorad cluster invite NAME\" here.");
        (void)fflush(stdout);
        /* No sync is needed: a marker that survives only allows a repetition. */
        err = file_remove_tree(marker, msg);
    }
    free(marker);
    return err;
}

/* Copies the server's S3 flags, which also apply to --from. */
static void take_backup_flags(const struct server_flags *given,
                              struct backup_options *backup)
{
    for (size_t i = 0; i < given->count; i++)
        for (const struct flag *flag = backup_location_flags;
             flag->type != FLAG_IS_END; flag++)
            if (strcmp(flag->name, given->items[i].name) == 0)
                (void)flag_store(flag, backup,
                                 (struct flag_text){given->items[i].value,
                                                    FLAG_FROM_COMMAND_LINE});
}

static int cluster_init_run(const struct invocation *call)
{
    struct init_options *options = call->options;
    struct errmsg msg = {""};
    struct new_host new = {0};
    struct site site;
    int err = describe_founder(&new, options, &msg);

    if (err < 0 ||
        server_flags_read(&options->site.server_flags, &new.given, &msg) < 0) {
        new_host_close(&new);
        return tool_misuse(msg.text);
    }
    take_backup_flags(&options->site.server_flags,
                      &options->restore.source.backup);
    err = site_open(&site, &options->site, &msg);
    /* The member needs the gRPC library to enable authentication, so report its
     * absence before anything is created. */
    if (err == 0)
        err = client_load_library(&msg);
    if (err == 0)
        err = restore_check_init(&site, &new, &options->restore, &msg);
    if (err == 0)
        err = check_founder(&site, &new, options->restore.dry_run, &msg);
    if (err == 0 && options->restore.dry_run)
        print_dry_run(&site, &new);
    else if (err == 0)
        err = found_cluster(&site, &new, options, &msg);
    site_close(&site);
    new_host_close(&new);
    return err < 0 ? tool_fail(&msg) : EXIT_OK;
}

static const struct flag cluster_init_flags[] = {
    PROGRESS_FLAG(init_options, restore.progress),
    NEW_HOST_FLAGS(init_options, host),
    {"cert-lifetime", FLAG_IN(init_options, cert_lifetime), "DURATION", "8760h",
     "Validity of the members' certificates. Each is renewed after half of "
     "it."},
    {"dry-run", FLAG_IN(init_options, restore.dry_run), NULL, NULL,
     "Check the host and print the settings, but change nothing."},
    RESTORE_FROM_FLAG(init_options, restore),
    SITE_FLAG(init_options, site),
    RESTORE_POINT_FLAGS(init_options, restore.source),
    BACKUP_IDENTITY_FLAG(init_options, restore.source.backup),
    BACKUP_HISTORY_FLAG(init_options, restore.source.backup),
    SERVER_FLAGS(init_options, site.server_flags),
    FLAGS_END,
};

static const char cluster_init_help[] =
    "Creates the CAs, the certificates and the settings, and starts the\n"
    "service. Without systemd, it prints the command that starts the member.\n"
    "It refuses a host that already has settings or data. If the command is\n"
    "interrupted, run it again.\n"
    "It also takes the server's flags, such as --backup-url, and writes them\n"
    "to the settings. AWS_* variables for the member must be in that file.\n"
    "With --from, the cluster starts with a snapshot's or a backup's data.\n"
    "It backs up only to --backup-url: pass the source's URL again to\n"
    "replace a lost cluster, but not for a drill.";

const struct command cluster_init_command = {
    .name = "cluster init",
    .args = "",
    .brief =
        "set up this host as the first member, with TLS and authentication",
    .help = cluster_init_help,
    .flags = cluster_init_flags,
    .options_size = sizeof(struct init_options),
    .run = cluster_init_run,
};

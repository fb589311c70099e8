/* Implements --from of "chorad cluster init". */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "cmd/backup.h"

int restore_check_init(const struct site *site, const struct new_host *new,
                       const struct host_restore_options *options,
                       struct errmsg *msg)
{
    const char *source = options->from;
    int err = restore_check_flags(options, source, msg);

    if (err < 0 || source == NULL)
        return err;
    if (options->source.backup.identity_files.count > 0 &&
        location_is_given(&options->source.backup) &&
        env_list_get(&new->given, "backup-encrypt-to") == NULL)
        return err_set(msg, ERR_INVALID,
                       "the source is encrypted, but the new backups would not "
                       "be; pass --backup-encrypt-to with a public key, or "
                       "with \"\" to allow that");
    if (options->dry_run)
        (void)printf("# A dry run does not read %s.\n", source);
    if (!settings_are_saved(site))
        return 0;
    if (!managed_file_exists(site->dir, RESTORE_REVISION))
        return err_set(msg, ERR_EXISTS,
                       "this host is already set up; to replace its data, run "
                       "\"chorad cluster restore --from SOURCE\"");
    (void)fputs(
        "This host has already been restored, so --from is not read. To "
        "restore it again, run \"chorad cluster restore --from SOURCE\".\n",
        stderr);
    return 0;
}

int restore_founder(const struct site *site, struct new_host *new,
                    const struct host_restore_options *options,
                    struct errmsg *msg)
{
    struct host_restore r = {
        .site = site,
        .new = new,
        .options = *options,
        .quota = env_list_get(&new->settings, "quota-backend-bytes")};
    uint64_t began_ns = clock_mono_ns();
    struct env_list settings = {0};
    int err;

    if (options->from == NULL)
        return 0;
    (void)env_file_read(site->settings, &settings, NULL);
    restore_take_s3_settings(&settings, &r.options.source.backup);
    err = replaced_find_wal_dir(site->data_dir,
                                env_list_get(&new->settings, "wal-dir"),
                                &r.wal_dir, msg);
    if (err == 0)
        err = restore_prepare_dirs(&r, msg);
    if (err == 0)
        err = site_enter(site, msg);
    if (err == 0)
        err = restore_check_layout(&r, msg);
    site_leave();
    if (err == 0)
        err = restore_build(&r, options->from, msg);
    env_list_close(&settings);
    /* --timeout does not count the time that the source takes to read. */
    new->deadline_ns += clock_mono_ns() - began_ns;
    if (err < 0 && !managed_file_exists(site->dir, RESTORE_REVISION))
        (void)file_remove_tree(site->dir, NULL);
    if (err == 0)
        err = restore_install(&r, msg);
    if (err < 0)
        return err;
    restore_report(&r);
    (void)puts("The CAs are new, so each client needs a new certificate from "
               "\"chorad app renew USER\".");
    restore_report_settings(new);
    return 0;
}

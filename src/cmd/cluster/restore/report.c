/* Reports the outcome of a restore, and what it could not bring back. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/defaults.h"
#include "chorad/config.h"
#include "cmd/backup.h"

#include <inttypes.h>
#include <stdlib.h>

/* glibc lets a program assign to stdout. */
void restore_hold_details(struct host_restore *r)
{
    FILE *held = open_memstream(&r->details, &r->details_len);

    CHECK(held != NULL);
    r->real_stdout = stdout;
    stdout = held;
}

void restore_release_stdout(struct host_restore *r)
{
    FILE *held = stdout;

    if (r->real_stdout == NULL)
        return;
    stdout = r->real_stdout;
    r->real_stdout = NULL;
    (void)fclose(held);
}

void restore_print_details(struct host_restore *r)
{
    restore_release_stdout(r);
    if (r->details_len > 0)
        (void)puts("\nDetails:");
    for (char *rest = r->details, *line; (line = strsep(&rest, "\n")) != NULL;)
        if (line[0] != '\0')
            (void)printf("  %s\n", line);
    free(r->details);
    r->details = NULL;
    r->details_len = 0;
}

void restore_report(const struct host_restore *r)
{
    replacement_print_revision(&r->next, stdout);
    (void)puts(
        r->had_authentication
            ? "Authentication is on, with the source's users and roles."
            : "Authentication is on, but it was off in the source. Each "
              "client needs a user with a role. If the source has a user root, "
              "that user keeps its password and is now an administrator.");
    if (!location_is_given(&r->options.source.backup))
        (void)fputs(
            "Warning: this cluster has no backup. Unless this is a drill, run "
            "\"chorad cluster set backup-url=URL\" on every host.\n",
            stderr);
    replacement_print_backup(&r->next, stdout);
}

/* Operators often change these settings, and clients or restores depend on them. */
static const char *const rebuilt_settings[] = {
    "quota-backend-bytes", "auto-compaction-mode", "auto-compaction-retention",
    "max-request-bytes",   "max-txn-ops",          "auth-token",
    "heartbeat-interval",  "election-timeout",     "backup-retention"};

static void print_rebuilt_setting(const struct config *config, const char *name)
{
    char *value =
        strcmp(name, "quota-backend-bytes") == 0
            ? mem_printf("%" PRIu64 "GiB", (uint64_t)DEFAULT_QUOTA_BYTES >> 30)
            : config_flag_text(config, name);

    (void)printf("  --%s=%s\n", name, value);
    free(value);
}

void restore_report_settings(const struct new_host *new)
{
    struct errmsg ignored;
    struct config config;
    int err = server_flags_load(&new->settings, &config, &ignored);

    (void)puts(
        "The source does not contain the cluster's settings, so each one "
        "that was not given has its default, including:");
    for (size_t i = 0;
         err == 0 && i < sizeof(rebuilt_settings) / sizeof(rebuilt_settings[0]);
         i++)
        if (env_list_get(&new->given, rebuilt_settings[i]) == NULL)
            print_rebuilt_setting(&config, rebuilt_settings[i]);
    (void)puts("If the old cluster had other values, run \"chorad cluster set "
               "FLAG=VALUE\" "
               "before other hosts join, because they copy them.");
    config_close(&config);
}

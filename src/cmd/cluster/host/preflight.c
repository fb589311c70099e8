/* Checks that a new member can run with its settings, before they are saved. The
 * checks of files run in a child process, which has the service's user and
 * variables, and can be ended if a share hangs. */
#include "cmd/cluster/host.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/config.h"
#include "server/next_start.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define PREFLIGHT_REPORT_MS 5000
#define PREFLIGHT_TIMEOUT_NS (60 * NS_PER_S)

struct preflight {
    const struct site *site;
    const struct new_host *new;
    const struct managed_settings *inviter;
    struct config config;
    struct env_list dirs;
    bool dry_run;
};

static int become_service(const struct preflight *p, struct errmsg *msg)
{
    const struct passwd *user = site_service_user(p->site);
    const struct env_list *variables = &p->new->variables;

    if (user != NULL) {
        (void)clearenv();
        (void)setenv("PATH", "/usr/local/bin:/usr/bin:/bin", 1);
        (void)setenv("HOME", user->pw_dir, 1);
    }
    /* Hides this shell's AWS_* variables even without the service, because the
     * member may be started from another shell. */
    for (char **entry = environ; *entry != NULL; entry++)
        if (strncmp(*entry, "AWS_", 4) == 0)
            *entry = mem_strdup("_=");
    for (size_t i = 0; i < variables->count; i++)
        (void)setenv(variables->items[i].name, variables->items[i].value, 1);
    if (user != NULL && geteuid() == 0 &&
        (initgroups(user->pw_name, user->pw_gid) != 0 ||
         setgid(user->pw_gid) != 0 || setuid(user->pw_uid) != 0))
        return err_errno(msg, errno, "cannot act as the service's user");
    /* A change of user clears this setting, so it comes last. */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    return 0;
}

static int check_input_file(const struct site *site, const char *flag,
                            const char *path, struct errmsg *msg)
{
    int err = paths_check(site, flag, path, msg);

    if (err == 0 && access(path, R_OK) != 0)
        err = err_errno(msg, errno,
                        "the member needs the file %s of %s; put it on this "
                        "host for the member's user, or pass another value",
                        path, flag);
    return err;
}

static int check_file_setting(const struct site *site,
                              const struct env_entry *setting,
                              struct errmsg *msg)
{
    const struct tls_settings crl = {.crl_file = setting->value,
                                     .client_only = true};
    char *flag = mem_printf("--%s", setting->name);
    struct tls *tls = NULL;
    int err = check_input_file(site, flag, setting->value, msg);

    if (err == 0 && fnmatch("*-crl-file", flag, 0) == 0 &&
        tls_open(&crl, clock_wall_s(), &tls, msg) < 0)
        err = err_wrap(msg, ERR_INVALID, "%s", flag);
    if (tls != NULL)
        tls_close(tls);
    free(flag);
    return err;
}

/* Changes nothing, and does not access the backup location. */
static int check_member_inputs(const struct preflight *p, struct errmsg *msg)
{
    const struct env_list *settings = &p->new->settings;
    const char *backup = paths_backup_dir(&p->config);
    const char *key = p->config.auth_token;
    int err = become_service(p, msg);

    for (size_t i = 0; i < settings->count && err == 0; i++)
        if (fnmatch("*-file", settings->items[i].name, 0) == 0 &&
            settings->items[i].value[0] != '\0')
            err = check_file_setting(p->site, &settings->items[i], msg);
    for (size_t i = 0; i < p->new->variables.count &&err == 0; i++) {
        const struct env_entry *variable = &p->new->variables.items[i];

        if (fnmatch("AWS_@(*_FILE|CA_BUNDLE)", variable->name, FNM_EXTMATCH) ==
                0 &&
            variable->value[0] != '\0')
            err = paths_check(p->site, variable->name, variable->value, msg);
    }
    if (err == 0 && backup != NULL)
        err = paths_check_text(p->site, "--backup-url", backup, msg);
    while (err == 0 && (key = strstr(key, "-key=")) != NULL) {
        char *path;

        key += strlen("-key=");
        path = mem_printf("%.*s", (int)strcspn(key, ","), key);
        err = check_input_file(p->site, "--auth-token", path, msg);
        free(path);
    }
    for (size_t i = 0; i < p->dirs.count && err == 0; i++)
        err = paths_check(p->site, p->dirs.items[i].value,
                          p->dirs.items[i].name, msg);
    return err < 0 ? err : next_start_check_keys(&p->config, msg);
}

static int check_member_restart(const struct preflight *p, struct errmsg *msg)
{
    int err = become_service(p, msg);

    return err < 0 ? err : next_start_check(&p->config, msg);
}

static int check_member_outputs(const struct preflight *p, struct errmsg *msg)
{
    const struct env_entry *dirs = p->dirs.items;
    int err;

    for (size_t i = 0; i < p->dirs.count; i++)
        paths_create(p->site, dirs[i].name,
                     strcmp(dirs[i].value, "--log-outputs") != 0);
    err = become_service(p, msg);
    for (size_t i = 0; i < p->dirs.count && err == 0; i++)
        if (access(dirs[i].name, R_OK | W_OK | X_OK) != 0)
            err = err_errno(msg, errno,
                            "the member cannot write to the directory %s of "
                            "%s; name a directory that does not exist yet, or "
                            "create one with \"install -d -o %d\"",
                            dirs[i].name, dirs[i].value, (int)getuid());
    return err;
}

static int check_member_backup(const struct preflight *p, struct errmsg *msg)
{
    const char *dir =
        p->new->skips_backup_check ? NULL : paths_backup_dir(&p->config);
    int err = dir != NULL ? paths_check(p->site, "--backup-url", dir, msg) : 0;

    /* Except on the first host, a new directory would hide that the share is not mounted. */
    if (err == 0 && dir != NULL && p->inviter == NULL && !p->new->is_change &&
        !p->dry_run)
        paths_create(p->site, dir, true);
    if (err == 0)
        err = become_service(p, msg);
    if (err == 0)
        err = backup_check(&p->config, p->new, p->inviter, p->dry_run, msg);
    if (err < 0 && strstr(msg->text, "no S3 credentials") != NULL)
        (void)err_wrap(msg, err,
                       "AWS_* variables count only in %s, not in this shell",
                       p->site->settings);
    return err;
}

/* The child reports an error by writing its message to the pipe. */
static int await_preflight(pid_t child, int fd, const struct new_host *new,
                           struct errmsg *msg)
{
    uint64_t deadline_ns = clock_mono_ns() + PREFLIGHT_TIMEOUT_NS;
    struct pollfd result = {.fd = fd, .events = POLLIN};
    int status = -1;

    while (poll(&result, 1, PREFLIGHT_REPORT_MS) != 1) {
        if (clock_mono_ns() >= deadline_ns ||
            clock_mono_ns() >= new->deadline_ns) {
            (void)kill(child, SIGKILL);
            return err_set(msg, ERR_DEADLINE,
                           "a path or server in the settings does not respond; "
                           "check the mounts and the network");
        }
        (void)fputs("Still checking the member's paths and backup location.\n",
                    stderr);
    }
    if (read(fd, msg, sizeof(*msg)) != (ssize_t)sizeof(*msg))
        (void)err_set(msg, ERR_IO, "the check of the settings has crashed");
    (void)waitpid(child, &status, 0);
    return status == 0 ? 0 : ERR_IO;
}

static int run_preflight(const struct preflight *p,
                         int (*check)(const struct preflight *,
                                      struct errmsg *),
                         struct errmsg *msg)
{
    int ends[2];
    pid_t child;
    int err;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_errno(msg, errno, "pipe");
    (void)fflush(stdout);
    child = fork();
    if (child == 0) {
        /* A child that hangs must not hold the lock that the next command
         * needs. */
        (void)close(p->site->lock_fd);
        err = check(p, msg);
        _exit(err < 0 && write(ends[1], msg, sizeof(*msg)) != 0);
    }
    err = child < 0 ? err_errno(msg, errno, "fork") : 0;
    (void)close(ends[1]);
    if (err == 0)
        err = await_preflight(child, ends[0], p->new, msg);
    (void)close(ends[0]);
    return err;
}

/* The warnings about variables are left to next_start_find_mistake. */
static void print_config_warnings(const struct config *config)
{
    for (size_t i = 0; i < config->n_notes; i++) {
        const struct config_note *note = &config->notes[i];

        if (note->level >= LOG_WARN &&
            (note->key == NULL ||
             strcmp(note->key, "environment-variable") != 0))
            (void)fprintf(stderr, "Warning: %s%s%s. %s\n", note->msg,
                          note->value != NULL ? ": " : "",
                          note->value != NULL ? note->value : "",
                          note->advice != NULL ? note->advice : "");
    }
}

static int run_preflights(const struct preflight *p, bool checks_backup,
                          struct errmsg *msg)
{
    int err = run_preflight(p, check_member_inputs, msg);

    if (err == 0 && !p->dry_run)
        err = run_preflight(p, check_member_outputs, msg);
    if (err == 0 && p->new->is_change)
        err = run_preflight(p, check_member_restart, msg);
    if (err == 0 && checks_backup && p->config.backup.url[0] != '\0' &&
        run_preflight(p, check_member_backup, msg) < 0)
        err = err_wrap(msg, ERR_IO, "the member cannot use --backup-url%s",
                       p->new->skips_backup_check
                           ? ""
                           : " (--skip-backup-check continues with these "
                             "settings anyway)");
    return err;
}

/* The ports are not checked, because the running member may have them. */
int preflight_check_change(const struct site *site, const struct new_host *new,
                           const struct config *config, struct errmsg *msg)
{
    struct preflight p = {.site = site, .new = new, .config = *config};
    bool checks_backup = new->rechecks_backup;
    int err;

    for (size_t i = 0; i < new->given.count; i++)
        checks_backup |= fnmatch("backup-*", new->given.items[i].name, 0) == 0;
    print_config_warnings(config);
    paths_list(config, &p.dirs);
    err = run_preflights(&p, checks_backup, msg);
    env_list_close(&p.dirs);
    return err;
}

int preflight_check(const struct site *site, struct new_host *new,
                    const struct managed_settings *inviter, bool dry_run,
                    struct errmsg *msg)
{
    struct preflight p = {
        .site = site, .new = new, .inviter = inviter, .dry_run = dry_run};
    int err;

    for (size_t i = 0; i < new->given.count; i++)
        env_list_set(&new->settings, new->given.items[i].name,
                     new->given.items[i].value);
    err = server_flags_load(&new->settings, &p.config, msg);
    if (err == 0 && plausible_check(&p.config, &new->given, msg) < 0)
        err = err_wrap(msg, ERR_INVALID,
                       "the host was not set up (\"chorad cluster set "
                       "--force\" can set this value later)");
    if (err == 0) {
        config_note_no_effect(&p.config);
        print_config_warnings(&p.config);
        paths_list(&p.config, &p.dirs);
        paths_format_drop_in(&p.config, &new->drop_in);
        (void)env_file_read(site->settings, &new->variables, NULL);
    }
    if (err == 0)
        err = new_host_check_urls(&new->host, &p.config, msg);
    if (err == 0)
        err = run_preflights(&p, true, msg);
    env_list_close(&p.dirs);
    config_close(&p.config);
    return err;
}

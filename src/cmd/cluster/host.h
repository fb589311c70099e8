/* Declares how the `chorad cluster` commands find, check and change the files, the ports and the
 * service of a managed host. */
#ifndef CHORAD_CMD_CLUSTER_HOST_H
#define CHORAD_CMD_CLUSTER_HOST_H

#include "chorad/base/url.h"
#include "chorad/managed_admin.h"
#include "cmd/connection.h"

#define CLUSTER_CALL_TIMEOUT_NS ((int64_t)15 * 1000000000)

struct config;
struct passwd;

/* ---- site.c: where a host keeps its files ---- */

struct site_options {
    const char *dir;                  /* NULL: the system's paths */
    struct server_flags server_flags; /* of init, join and set */
};

/* --dir */
extern const struct flag site_flag[];
#define SITE_FLAG(options, field)                                              \
    FLAGS_SHARED(site_flag, struct site_options, options, field)

struct site {
    char *root; /* contains the next two */
    char *dir;  /* the cluster directory */
    char *etcdctl_env;
    char *settings;
    char *data_dir;
    char *wal_dir;    /* NULL: in the data directory */
    bool has_service; /* systemd runs the member, as the user chorad */
    int lock_fd;
};

/* Call site_close even after an error. */
int site_open(struct site *site, const struct site_options *options,
              struct errmsg *msg);
void site_close(struct site *site);
/* Adds the variables that the member gets from its settings file; see next_start_read. */
int site_read_settings(const struct site *site, struct env_list *variables,
                       struct errmsg *msg);
/* Fails if the host has a member's data or settings. */
int site_check_unused(const struct site *site, struct errmsg *msg);
/* Returns ERR_EXISTS, and appends to the message how to set the host up again. */
int site_advise_reset(const struct site *site, struct errmsg *msg);
/* Creates the cluster directory, unless it exists. */
int site_create(const struct site *site, struct errmsg *msg);
/* Creates a directory and its parents so that all users can enter them. */
int site_make_dirs(const char *path, struct errmsg *msg);
/* Ignores lost+found, and the temporary files of an interrupted write. */
bool site_dir_is_empty(const char *path);
/* NULL without the service. Valid until the next lookup of a user. */
const struct passwd *site_service_user(const struct site *site);
/* Excludes other commands that set up this host, until site_close. */
int site_lock(struct site *site, struct errmsg *msg);
/* Root acts as the directory's owner between these calls. New files then belong to the
 * member, and links that the member has placed there cannot redirect root's writes. */
int site_enter(const struct site *site, struct errmsg *msg);
void site_leave(void);
/* For the commands that need a member on this host: calls site_open and site_enter. Close the
 * site even after an error. */
int site_open_member(struct site *site, const struct site_options *options,
                     struct errmsg *msg);
enum site_target {
    SITE_OWN_MEMBER,
    SITE_ANY_MEMBER, /* the one of tool_serving_host */
};
/* Connects as an administrator. Call admin_close even after an error. */
int site_connect(const struct site *site, enum site_target target,
                 struct admin **admin, struct errmsg *msg);

/* ---- new_host.c: the flags that describe a new host ---- */

struct new_host_options {
    const char *name;
    const char *host;
    uint64_t port;
    const char *timeout;
    bool skip_backup_check;
};

extern const struct flag new_host_flags[];
#define NEW_HOST_FLAGS(options, field)                                         \
    FLAGS_SHARED(new_host_flags, struct new_host_options, options, field)
extern const struct flag skip_backup_check_flag[];
#define SKIP_BACKUP_CHECK_FLAG(options, field)                                 \
    FLAGS_SHARED(skip_backup_check_flag, bool, options, field)

#define HOST_NAMES_MAX 32

struct new_host {
    struct managed_host host;
    char names[HOST_NAMES_MAX][MANAGED_ADDRESS_SIZE]; /* for its certificates */
    size_t name_count;
    bool has_address; /* --host was given */
    bool is_change;   /* the member exists, and only its settings are new */
    uint64_t deadline_ns;
    /* Only init and join set the following, and call new_host_close. */
    struct env_list given;     /* the server's flags on the command line */
    struct env_list settings;  /* those, and the copied or default ones */
    struct env_list variables; /* already in the settings file, such as AWS_* */
    bool skips_backup_check;
    bool rechecks_backup; /* a change checks it even without a backup flag */
    bool is_restored;     /* the backup location may hold earlier backups */
    struct buf drop_in;   /* what the systemd unit needs for the settings */
};

void new_host_close(struct new_host *new);

/* Reads --host, --port and --timeout. */
int new_host_read(struct new_host *out, const struct new_host_options *options,
                  struct errmsg *msg);
/* Writes the host's name, which is empty if that is no DNS name. */
void new_host_system_name(char out[MANAGED_ADDRESS_SIZE]);
/* Adds the names of the host's server certificate, for the certificates that are issued again. */
void new_host_keep_names(struct new_host *new, const struct site *site);
/* Writes host.json and the certificates. */
int new_host_save(struct new_host *new, const struct site *site,
                  struct errmsg *msg);
/* Parses a flag's duration, which must be at least `min_s`. */
int cluster_read_duration(const char *flag, const char *text, int64_t min_s,
                          int64_t *out_s, struct errmsg *msg);

/* ---- ports.c ---- */

/* Fails if a port is taken, or if the address does not lead to this host. */
int new_host_check_ports(const struct managed_host *host, struct errmsg *msg);

/* Fails if a port of the console, or another that the settings add, is taken. */
int new_host_check_urls(const struct managed_host *host,
                        const struct config *config, struct errmsg *msg);

/* Listens on the host's ports, so that others can probe them. Close them after an error too. */
struct host_ports {
    int fds[MANAGED_JOIN_PORT + 1];
};
int host_ports_open(struct host_ports *ports, const struct managed_host *host,
                    struct errmsg *msg);
void host_ports_close(struct host_ports *ports);

/* Returns whether the host's client port accepts connections. */
bool ports_member_is_running(const struct managed_host *host);
/* Fails if this host cannot reach the port. `kind` is "client" or "peer". */
int ports_check_member(const char *kind, const char *address, int port,
                       struct errmsg *msg);
/* Fails if this host cannot reach the peer port of the member that has sent the list. Warns
 * about the ports of the other members, except the one called `self`. */
int ports_check_members(const Etcdserverpb__MemberListResponse *list,
                        const char *self, struct errmsg *msg);

/* ---- server_flags.c: settings are lists of the server's flags, without dashes ---- */

/* Returns why init and join do not accept the flag, or NULL. */
const char *server_flag_refusal(const char *name);
/* Adds one flag, unless it is refused. A size loses its unit. */
int server_flag_add(const struct server_flag *flag, struct env_list *out,
                    struct errmsg *msg);
/* Fails if the flags choose compaction by revision, but no number of revisions. */
int server_flags_check_compaction(const struct env_list *given,
                                  struct errmsg *msg);
int server_flags_read(const struct server_flags *flags, struct env_list *out,
                      struct errmsg *msg);
void server_flags_add_defaults(struct env_list *settings);
/* Parses and checks the settings as the server does. Close `config` after an error too. */
int server_flags_load(const struct env_list *settings, struct config *config,
                      struct errmsg *msg);

/* ---- plausible.c: values that the server accepts, but that do harm ---- */

/* Both need a `config` that has not been through config_settle. */
int plausible_check_flag(const struct config *config, const char *flag,
                         struct errmsg *msg);
/* Fails if a given flag has such a value. Otherwise it warns about the other flags. */
int plausible_check(const struct config *config, const struct env_list *given,
                    struct errmsg *msg);

/* ---- copy_settings.c ---- */

/* Adds the cluster-wide settings of the member at `address` to new->settings, and prints them. */
void copy_settings(const struct managed_settings *inviter, const char *address,
                   struct new_host *new);

/* ---- preflight.c ---- */

/* Completes new->settings with the given flags, creates their directories unless `dry_run`,
 * and checks that the member can use them. `inviter` is NULL for init. It forks, so call it
 * before any thread starts, and not between site_enter and site_leave. */
int preflight_check(const struct site *site, struct new_host *new,
                    const struct managed_settings *inviter, bool dry_run,
                    struct errmsg *msg);

/* The same for the changed settings of an existing member, which are in `config` and in
 * new->settings. It checks the backup location only if new->given has a backup flag, or with
 * new->rechecks_backup. */
int preflight_check_change(const struct site *site, const struct new_host *new,
                           const struct config *config, struct errmsg *msg);

/* ---- backup_check.c ---- */

/* Needs a --backup-url. With new->skips_backup_check or `dry_run`, it checks only the settings,
 * and does not access the location. */
int backup_check(const struct config *config, const struct new_host *new,
                 const struct managed_settings *inviter, bool dry_run,
                 struct errmsg *msg);

/* ---- paths.c ---- */

#define PATHS_DROP_IN_DIR "/etc/systemd/system/chorad.service.d"
#define PATHS_DROP_IN PATHS_DROP_IN_DIR "/cluster.conf"

/* NULL unless the backup location is a directory. Borrowed. */
const char *paths_backup_dir(const struct config *config);
/* Lists the directories that the member needs to start, each with its flag as the value. */
void paths_list(const struct config *config, struct env_list *dirs);
/* Fails if the member could not reach the path from its sandbox. `name` is a flag or a variable.
 * Only paths_check follows links, and so accesses the path. */
int paths_check_text(const struct site *site, const char *name,
                     const char *path, struct errmsg *msg);
int paths_check(const struct site *site, const char *name, const char *path,
                struct errmsg *msg);
/* Creates the directory for the service's user. With `takes_mount`, that user also gets an empty
 * mount point of root. Reports no errors: on a share, root may have fewer rights than the user. */
void paths_create(const struct site *site, const char *path, bool takes_mount);
void paths_format_drop_in(const struct config *config, struct buf *out);
int paths_save_drop_in(const struct new_host *new, struct errmsg *msg);

/* ---- learner.c ---- */

struct join {
    struct site site;
    struct new_host new;
    struct managed_token token;
    struct admin *admin;
    char *peer_url;
};

/* Needs the CAs in the cluster directory. Idempotent. */
int join_enter_cluster(struct join *join, struct errmsg *msg);

/* ---- address_files.c ---- */

/* Replaces the address in the settings and in etcdctl's variables, and sets *peer_urls to
 * the advertised peer URLs. Close those even after an error. Idempotent. */
int address_replace(const struct site *site, const struct managed_host *from,
                    const struct managed_host *to, struct url_list *peer_urls,
                    struct errmsg *msg);

/* Keeps the file's mode and owner, and a symbolic link to it. */
int settings_replace_file(const char *path, const struct buf *text,
                          struct errmsg *msg);

/* ---- settings.c ---- */

/* Appends the member's variables, except new->variables. */
void settings_format(const struct site *site, const struct new_host *new,
                     struct buf *out);
/* Writes the variables for etcdctl, the unit's drop-in and, last, the settings. Keeps the
 * settings of an earlier call. */
int settings_save(const struct site *site, const struct new_host *new,
                  struct errmsg *msg);
bool settings_are_saved(const struct site *site);
/* Fails if a given flag differs from the saved settings. */
int settings_check_same(const struct site *site, const struct new_host *new,
                        struct errmsg *msg);
/* Fails if the settings file sets an ETCD_* variable. */
int settings_check_unused(const struct site *site, struct errmsg *msg);

/* ---- service.c ---- */

/* Runs "systemctl VERB chorad". ERR_CANCELED: a signal, such as Ctrl-C, has ended it. */
int service_systemctl(const char *verb, uint64_t deadline_ns,
                      struct errmsg *msg);
/* The same for a verb that starts the member. An error quotes the member's reason. */
int service_await_start(const struct site *site, const char *verb,
                        uint64_t deadline_ns, struct errmsg *msg);
int service_reload_units(uint64_t deadline_ns, struct errmsg *msg);
/* Starts the service and waits until the member has finished its setup. Without systemd,
 * prints the command that starts the member. */
int service_start_member(const struct site *site, const struct new_host *new,
                         struct errmsg *msg);

/* ---- service_log.c ---- */

/* Appends to `msg` the worst problem that the service has logged since that Unix time. */
void service_log_explain(const struct site *site, int64_t since_s,
                         struct errmsg *msg);
/* Finds that problem in the lines of `log`, which it overwrites. Returns whether there is one. */
bool service_log_find_reason(char *log, int64_t since_s, struct errmsg *reason);

#endif

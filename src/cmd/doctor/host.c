/* Collects the facts about the managed host on which the doctor runs: its peers, its settings
 * file, and why its member is stopped. */
#include "internal.h"

#include "chorad/base/defaults.h"
#include "chorad/base/file.h"
#include "chorad/base/quote.h"
#include "chorad/managed.h"
#include "server/next_start.h"

#include <stdlib.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

struct examined_host {
    struct arena *arena;
    const char *dir;
    const char *file;
    bool has_service;
    struct buf text;
    struct env_list variables;
    /* The member's, if its settings have given it; or NULL. */
    const char *endpoint;
    struct doctor_host *out;
};

/* Frees `text`, and returns a copy that is safe on a terminal. */
static const char *keep_printable(struct arena *arena, char *text)
{
    char *copy = arena_take_string(arena, text);

    for (char *c = copy; *c != '\0'; c++)
        if (*c < ' ' || *c > '~')
            *c = *c == '\n' ? ' ' : '?';
    return copy;
}

const char *doctor_other_hosts(struct tool_connection *connection,
                               const char *dir)
{
    return keep_printable(&connection->arena, managed_peer_endpoints(dir));
}

/* A member that has never started has no name in the list. */
static struct doctor_member *find_local_member(const struct examined_host *host,
                                               const char *name,
                                               struct doctor_cluster *cluster)
{
    const char *url =
        env_list_get(&host->variables, "ETCD_INITIAL_ADVERTISE_PEER_URLS");

    for (size_t i = 0; i < cluster->member_count; i++) {
        struct doctor_member *member = &cluster->members[i];

        if (member->name.text[0] != '\0'
                ? strcmp(member->name.text, name) == 0
                : url != NULL && strcmp(member->peer_urls.text, url) == 0)
            return member;
    }
    return NULL;
}

static const char *start_command(const struct examined_host *host)
{
    struct buf command = {0};

    if (host->has_service)
        return "systemctl start --no-block chorad";
    buf_printf(&command, "(set -a; . ");
    quote_shell_word(&command, bytes_of_string(host->file));
    buf_printf(&command, " && exec chorad)");
    buf_append(&command, "", 1);
    return keep_printable(host->arena, (char *)command.data);
}

/* The present state comes before the journal, whose error may have been corrected since. */
static void explain_stop(const struct examined_host *host,
                         const struct config *config)
{
    struct doctor_host *out = host->out;
    struct obstacle found;

    if (out->settings_error != NULL) {
        (void)err_set(&found.problem, ERR_INVALID,
                      "It cannot start with its settings in %s: %s", host->file,
                      out->settings_error);
        (void)err_set(&found.remedy, ERR_INVALID,
                      "Correct the setting, or the file that it names and its "
                      "owner. \"chorad cluster set FLAG=VALUE\" changes a "
                      "setting, and an empty value removes it.");
    } else if (!doctor_find_obstacle(config, &found)) {
        return;
    }
    out->obstacle =
        keep_printable(host->arena, mem_printf("%s.", found.problem.text));
    out->remedy = keep_printable(
        host->arena, mem_printf("%s Then start the member with \"%s\".",
                                found.remedy.text, start_command(host)));
}

static void advise_on_start(const struct examined_host *host)
{
    struct doctor_host *out = host->out;
    struct errmsg failure;

    if (host->has_service && doctor_read_last_failure(&failure)) {
        out->obstacle = keep_printable(
            host->arena,
            mem_printf("Its last run ended with \"%s\".", failure.text));
        out->remedy =
            "Unless you have corrected that, see \"A member does not "
            "start\" in the manual's page on recovery. Then start the "
            "member with \"systemctl start chorad\".";
        return;
    }
    out->remedy =
        "Its settings, its files' permissions, its disk and its ports "
        "are in order. Start it. If it exits, its last log line gives "
        "the reason.";
    if (host->has_service)
        out->command = start_command(host);
    else
        out->remedy = keep_printable(
            host->arena, mem_printf("%s Its start command is \"%s\".",
                                    out->remedy, start_command(host)));
}

/* Returns the error, and the advice of its second line, without a final period. */
static char *join_advice(const struct errmsg *msg)
{
    int len = (int)strcspn(msg->text, "\n");
    const char *advice = msg->text[len] != '\0' ? msg->text + len + 1 : "";
    char *text = mem_printf("%.*s%s%s", len, msg->text,
                            advice[0] != '\0' ? ". " : "", advice);
    size_t end = strlen(text);

    if (end > 0 && text[end - 1] == '.')
        text[end - 1] = '\0';
    return text;
}

/* A stopped member's files are accessed as the owner of the cluster directory, which is the
 * service's user. A running member reports their permissions itself. */
static void examine_settings(const struct examined_host *host, bool is_absent)
{
    struct doctor_host *out = host->out;
    struct errmsg msg = {""};
    struct config config;
    struct stat owner;
    bool is_switched;

    out->is_stopped = is_absent && doctor_member_is_stopped(env_list_get(
                                       &host->variables, "ETCD_DATA_DIR"));
    is_switched =
        out->is_stopped && geteuid() == 0 && stat(host->dir, &owner) == 0;
    if (is_switched) {
        (void)setfsgid(owner.st_gid);
        (void)setfsuid(owner.st_uid);
    }
    out->settings_file = keep_printable(host->arena, mem_strdup(host->file));
    if (next_start_load(&host->variables, &config, &msg) < 0)
        out->settings_error = keep_printable(host->arena, join_advice(&msg));
    if (next_start_find_mistake(bytes_of(host->text.data, host->text.len),
                                host->has_service, &config, &msg))
        out->settings_warning =
            keep_printable(host->arena, mem_strdup(msg.text));
    if (out->is_stopped)
        explain_stop(host, &config);
    if (is_switched) {
        (void)setfsuid(0);
        (void)setfsgid(getegid());
    }
    config_close(&config);
    if (out->is_stopped && out->obstacle == NULL)
        advise_on_start(host);
}

/* With such a file, the service would start as a server without TLS and without peers. */
static void note_lost_settings(const struct examined_host *host)
{
    struct doctor_host *out = host->out;

    out->is_stopped = doctor_member_is_stopped(
        env_list_get(&host->variables, "ETCD_DATA_DIR"));
    out->obstacle = "It cannot start, because " DEFAULT_SETTINGS_FILE
                    " is missing or lacks ETCD_CLUSTER_DIR.";
    out->remedy =
        "Put back the settings that \"chorad cluster\" has written "
        "there, and start the member. If they are lost, replace the member.";
}

/* A member that repairs its store or rejoins serves only its metrics. */
static bool may_be_stopped(const struct doctor_member *member)
{
    return member == NULL ||
           !(member->reachable || member->facts[DOCTOR_REPAIRING] > 0 ||
             member->facts[DOCTOR_REJOINING] > 0);
}

/* Without a member list, the members are named by their endpoints. */
static struct doctor_member *find_by_endpoint(const struct examined_host *host,
                                              struct doctor_cluster *cluster)
{
    const char *url =
        host->endpoint != NULL
            ? host->endpoint
            : env_list_get(&host->variables, "ETCD_ADVERTISE_CLIENT_URLS");

    for (size_t i = 0; i < cluster->member_count && url != NULL; i++)
        if (strcmp(cluster->members[i].endpoint.text, url) == 0)
            return &cluster->members[i];
    return NULL;
}

static void examine_host(struct examined_host *host, int read_err,
                         struct doctor_cluster *cluster)
{
    const char *name = env_list_get(&host->variables, "ETCD_NAME");
    const struct env_list *variables = &host->variables;
    bool names_dir = env_list_get(variables, "ETCD_CLUSTER_DIR") != NULL;
    struct managed_host identity;
    struct doctor_member *member;

    if (managed_host_read(host->dir, &identity, NULL) == 0)
        name = identity.name;
    if (name == NULL)
        return;
    member = cluster->members_unknown ? find_by_endpoint(host, cluster)
                                      : find_local_member(host, name, cluster);
    if (names_dir && env_list_get(variables, "ETCD_DATA_DIR") != NULL)
        examine_settings(host, may_be_stopped(member));
    else if (host->has_service && (read_err == 0 || read_err == ERR_NOTFOUND) &&
             env_list_get(variables, "ETCD_CONFIG_FILE") == NULL &&
             may_be_stopped(member))
        note_lost_settings(host);
    if (member == NULL && host->out->is_stopped) {
        member = doctor_add_member(cluster, 0, name);
        if (member != NULL)
            member->unlisted = !cluster->members_unknown;
    }
    if (member != NULL)
        member->is_local = true;
}

void doctor_collect_host(struct tool_connection *connection, const char *dir,
                         const char *endpoint, struct doctor_cluster *cluster)
{
    char *file = next_start_settings_file(dir);
    struct examined_host host = {.arena = &connection->arena,
                                 .dir = dir,
                                 .file = file,
                                 .endpoint = endpoint,
                                 .out = &cluster->host};
    bool is_system = strcmp(host.file, DEFAULT_SETTINGS_FILE) == 0;
    int err = file_read(host.file, ENV_FILE_BYTES_MAX, &host.text, NULL);

    host.has_service = is_system && file_exists("/run/systemd/system");
    if (is_system)
        env_list_set(&host.variables, "ETCD_DATA_DIR",
                     DEFAULT_SERVICE_DATA_DIR);
    (void)next_start_read(bytes_of(host.text.data, host.text.len),
                          host.has_service, &host.variables, NULL);
    examine_host(&host, err, cluster);
    env_list_close(&host.variables);
    buf_close(&host.text);
    free(file);
}

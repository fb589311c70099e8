/* Implements "chorad doctor": collects the facts and has them diagnosed. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "cmd/member_settings.h"

#include <stdlib.h>

struct doctor_options {
    struct data_dirs dirs;
    const char *metrics_urls;
    const char *write_out;
    struct connection_options connection;
};

static int diagnose_and_print(struct doctor_cluster *cluster,
                              const struct doctor_options *options)
{
    static const int codes[] = {[DOCTOR_OK] = EXIT_OK,
                                [DOCTOR_INCOMPLETE] = EXIT_FAILED,
                                [DOCTOR_WARNING] = EXIT_DAMAGED,
                                [DOCTOR_CRITICAL] = EXIT_CRITICAL};
    struct json_object *report = json_object_new_object();
    enum doctor_severity worst;

    cluster->now_s = (double)clock_wall_ns() / NS_PER_S;
    worst = doctor_diagnose(cluster, report);
    if (strcmp(options->write_out, "json") == 0)
        (void)puts(json_object_to_json_string_ext(
            report, JSON_C_TO_STRING_NOSLASHESCAPE));
    else
        doctor_print(report);
    json_object_put(report);
    return codes[worst];
}

static int examine_directory(const struct doctor_options *options,
                             struct doctor_cluster *cluster)
{
    struct errmsg msg = {""};

    if (doctor_collect_directory(&options->dirs, cluster, &msg) < 0)
        return tool_fail(&msg);
    return diagnose_and_print(cluster, options);
}

static int explain_failure(struct tool_connection *connection,
                           const struct doctor_cluster *cluster, int err,
                           struct errmsg *msg)
{
    const struct doctor_dates dates =
        doctor_check_own_dates(connection, msg->text);

    if (dates.problem != NULL)
        (void)err_wrap(msg, err, "%s", dates.problem);
    (void)tool_fail(msg);
    if (dates.problem != NULL)
        (void)fprintf(stderr, "%s\n", dates.remedy);
    if (dates.is_of_ca)
        return EXIT_FAILED;
    if (cluster->on_managed_host)
        (void)fputs("If this host's member is stopped, start it with "
                    "\"systemctl enable --now chorad\" or its start command, "
                    "or run the doctor on another host. A member renews its "
                    "certificates at startup. If the host's address has "
                    "changed, run \"chorad cluster set-address ADDRESS\".\n",
                    stderr);
    else if (cluster->in_container)
        (void)fputs("With Docker Compose, run the doctor in the container of a "
                    "running member, with \"docker compose exec\". \"docker "
                    "compose logs\" shows why a member does not start.\n",
                    stderr);
    return EXIT_FAILED;
}

/* If no member can be examined but that of this host is stopped, that is the diagnosis. */
static int examine_cluster(const struct doctor_options *options,
                           struct tool_connection *connection,
                           struct doctor_cluster *cluster)
{
    struct errmsg msg = {""};
    int code = tool_connection_find_host(connection, &options->connection);
    const char *dir = code == EXIT_OK ? doctor_host_dir(connection) : NULL;
    bool is_pinned = flag_is_given(tool_target(&options->connection));
    const char *others = "";
    int err;

    if (code != EXIT_OK)
        return code;
    if (connection->host_dir != NULL)
        others = doctor_other_hosts(connection, connection->host_dir);
    err = doctor_collect_cluster(connection, options->metrics_urls, others,
                                 cluster, &msg);
    if (err == ERR_CLUSTER_ID_MISMATCH) {
        cluster->separate_endpoints =
            arena_strdup(&connection->arena, msg.text);
        return diagnose_and_print(cluster, options);
    }
    if (err < 0)
        cluster->member_count = 0;
    doctor_collect_client(connection, &options->connection, cluster);
    if (dir != NULL)
        doctor_collect_host(connection, dir,
                            options->connection.member_access.endpoint,
                            cluster);
    if (err < 0 && cluster->member_count > 0)
        cluster->members[0].error = doctor_text_of(
            others[0] != '\0' ? cluster->dead_endpoint.text : "");
    if (err == 0 || (cluster->member_count > 0 && !is_pinned))
        return diagnose_and_print(cluster, options);
    return explain_failure(connection, cluster, err, &msg);
}

/* With --endpoints, the doctor may examine a cluster that runs elsewhere. The advice is
 * conditional, so it does no harm then. */
static bool runs_in_container(const struct member_settings *member)
{
    return member != NULL && member->platform == MEMBER_IN_CONTAINER;
}

static int doctor_run(const struct invocation *call)
{
    const struct doctor_options *options = call->options;
    struct tool_connection connection = {0};
    struct doctor_cluster *cluster;
    int code;

    if (!print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    cluster = mem_zalloc(sizeof(*cluster));
    cluster->in_container = runs_in_container(call->member);
    code = options->dirs.data_dir != NULL || options->dirs.wal_dir != NULL
               ? examine_directory(options, cluster)
               : examine_cluster(options, &connection, cluster);
    tool_connection_advise(&connection, code);
    tool_connection_close(&connection);
    free(cluster);
    return code;
}

static const struct flag doctor_flags[] = {
    DATA_DIR_FLAGS(doctor_options, dirs),
    {"metrics-urls", FLAG_IN(doctor_options, metrics_urls), "URL,...", NULL,
     "Where the members serve /metrics, if their client URLs do not."},
    REPORT_FORMAT_FLAG(doctor_options, write_out),
    OWN_MEMBER_FLAG(doctor_options, connection),
    CONNECTION_FLAGS(doctor_options, connection),
    FLAGS_END,
};

static const char doctor_help[] =
    "Examines every member of a chorad or etcd cluster, or with --data-dir a\n"
    "stopped member. It changes nothing. With authentication, the user needs\n"
    "the root role. Exit status: 0 no problems, 1 a check could not run,\n"
    "3 warnings, 4 critical problems.";

const struct command doctor_command = {
    .name = "doctor",
    .args = "",
    .brief =
        "diagnose a running cluster or a data directory, and suggest remedies",
    .help = doctor_help,
    .flags = doctor_flags,
    .options_size = sizeof(struct doctor_options),
    .run = doctor_run,
};

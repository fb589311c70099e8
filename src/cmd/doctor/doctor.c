/* Implements "chorad doctor": collects the facts and prints the findings. */
#include "doctor.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <stdlib.h>

static const char *report_text(const struct json_object *item, const char *name)
{
    return json_object_get_string(json_member(item, name, json_type_string));
}

static void print_finding(const struct json_object *finding)
{
    const char *member = report_text(finding, "member");
    bool critical = strcmp(report_text(finding, "severity"), "critical") == 0;

    (void)printf(
        "%s %s%s%s: %s\n  %s\n  $ %s\n\n", critical ? "CRITICAL" : "WARNING",
        report_text(finding, "check"), member != NULL ? " on " : "",
        member != NULL ? member : "", report_text(finding, "problem"),
        report_text(finding, "remedy"), report_text(finding, "command"));
}

static void print_skipped(const struct json_object *skipped)
{
    const struct json_object *members =
        json_member(skipped, "members", json_type_array);

    (void)printf("  %s", report_text(skipped, "check"));
    for (size_t i = 0; i < json_object_array_length(members); i++)
        (void)printf(
            "%s%s", i == 0 ? " on " : ", ",
            json_object_get_string(json_object_array_get_idx(members, i)));
    (void)printf(": %s\n", report_text(skipped, "reason"));
}

static void print_diagnosis(const struct json_object *report)
{
    const struct json_object *findings =
        json_member(report, "findings", json_type_array);
    const struct json_object *skipped =
        json_member(report, "skipped", json_type_array);
    size_t count = json_object_array_length(findings);

    for (size_t i = 0; i < count; i++)
        print_finding(json_object_array_get_idx(findings, i));
    if (json_object_array_length(skipped) > 0)
        (void)puts("Not checked:");
    for (size_t i = 0; i < json_object_array_length(skipped); i++)
        print_skipped(json_object_array_get_idx(skipped, i));
    if (count == 0)
        (void)puts("No problems found.");
    else
        (void)printf("%zu problem%s found.\n", count, count == 1 ? "" : "s");
}

static int diagnose_and_print(struct doctor_cluster *cluster, bool json)
{
    static const int codes[] = {[DOCTOR_OK] = EXIT_OK,
                                [DOCTOR_WARNING] = EXIT_DAMAGED,
                                [DOCTOR_CRITICAL] = EXIT_CRITICAL};
    struct json_object *report = json_object_new_object();
    enum doctor_severity worst;

    cluster->now_s = (double)clock_wall_ns() / NS_PER_S;
    worst = doctor_diagnose(cluster, report);
    if (json)
        (void)puts(json_object_to_json_string_ext(
            report, JSON_C_TO_STRING_NOSLASHESCAPE));
    else
        print_diagnosis(report);
    json_object_put(report);
    return codes[worst];
}

static int collect_facts(const struct options *options,
                         struct doctor_cluster *cluster)
{
    struct tool_connection connection;
    struct errmsg msg = {""};
    int code = EXIT_OK;

    if (options->data_dir != NULL || options->wal_dir != NULL)
        return doctor_collect_directory(options, cluster, &msg) < 0
                   ? tool_fail(&msg)
                   : EXIT_OK;
    if (tool_connection_init(&connection, options, &msg) < 0)
        code = tool_misuse(msg.text);
    else if (doctor_collect_cluster(&connection, cluster, &msg) < 0)
        code = tool_fail(&msg);
    tool_connection_close(&connection);
    return code;
}

int doctor_run(const struct options *options)
{
    struct doctor_cluster *cluster;
    int code;

    if (!print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    cluster = mem_zalloc(sizeof(*cluster));
    code = collect_facts(options, cluster);
    if (code == EXIT_OK)
        code = diagnose_and_print(cluster,
                                  strcmp(options->write_out, "json") == 0);
    free(cluster);
    return code;
}

/* Prints a diagnosis as text: the verdict, the findings, the notes, and what was not checked. */
#include "internal.h"

/* More checks than this with one reason are counted instead of named. */
#define NAMED_CHECKS_MAX 3
/* More reasons than this why checks do not apply are left to the JSON output. */
#define LISTED_REASONS_MAX 3

static const char *report_text(const struct json_object *item, const char *name)
{
    return json_object_get_string(json_member(item, name, json_type_string));
}

static void print_members(const struct json_object *item)
{
    const struct json_object *members =
        json_member(item, "members", json_type_array);

    for (size_t i = 0; i < json_object_array_length(members); i++)
        (void)printf(
            "%s%s", i == 0 ? " on " : ", ",
            json_object_get_string(json_object_array_get_idx(members, i)));
}

static bool have_same_text(const struct json_object *a,
                           const struct json_object *b, const char *name)
{
    return strcmp(report_text(a, name), report_text(b, name)) == 0;
}

static bool have_same_command(const struct json_object *a,
                              const struct json_object *b)
{
    return have_same_text(a, b, "command");
}

/* Whether two findings differ in their member at most. */
static bool have_same_cause(const struct json_object *a,
                            const struct json_object *b)
{
    return have_same_text(a, b, "severity") && have_same_text(a, b, "check") &&
           have_same_text(a, b, "problem") && have_same_text(a, b, "remedy") &&
           have_same_command(a, b);
}

static bool repeats_earlier(const struct json_object *findings, size_t index,
                            bool (*is_same)(const struct json_object *,
                                            const struct json_object *))
{
    for (size_t i = 0; i < index; i++)
        if (is_same(json_object_array_get_idx(findings, i),
                    json_object_array_get_idx(findings, index)))
            return true;
    return false;
}

/* Names all members that have this finding. */
static void print_finding(const struct json_object *findings, size_t index)
{
    const struct json_object *finding =
        json_object_array_get_idx(findings, index);
    const char *command = report_text(finding, "command");
    bool critical = strcmp(report_text(finding, "severity"), "critical") == 0;
    const char *before = " on ";

    (void)printf("\n%s %s", critical ? "CRITICAL" : "WARNING",
                 report_text(finding, "check"));
    for (size_t i = index; i < json_object_array_length(findings); i++) {
        const struct json_object *other =
            json_object_array_get_idx(findings, i);

        if (report_text(other, "member") == NULL ||
            !have_same_cause(finding, other))
            continue;
        (void)printf("%s%s", before, report_text(other, "member"));
        before = ", ";
    }
    (void)printf(": %s\n  %s\n", report_text(finding, "problem"),
                 report_text(finding, "remedy"));
    if (command[0] != '\0' &&
        repeats_earlier(findings, index, have_same_command))
        (void)puts("  The command of an earlier finding does this.");
    else if (command[0] != '\0')
        (void)printf("  $ %s\n", command);
}

static bool has_failed(const struct json_object *skipped)
{
    return json_object_get_boolean(
        json_member(skipped, "failed", json_type_boolean));
}

static bool share_reason(const struct json_object *a,
                         const struct json_object *b)
{
    return strcmp(report_text(a, "reason"), report_text(b, "reason")) == 0 &&
           json_object_equal(json_member(a, "members", json_type_array),
                             json_member(b, "members", json_type_array));
}

/* Counts the first `end` entries that have the reason and the members of `item`. */
static size_t count_sharing(const struct json_object *skipped, size_t end,
                            const struct json_object *item)
{
    size_t count = 0;

    for (size_t i = 0; i < end; i++)
        count += share_reason(json_object_array_get_idx(skipped, i), item);
    return count;
}

static void print_reason(const struct json_object *skipped,
                         const struct json_object *item)
{
    size_t length = json_object_array_length(skipped);
    size_t count = count_sharing(skipped, length, item);
    const char *before = "  ";

    if (count > NAMED_CHECKS_MAX)
        (void)printf("  %zu checks", count);
    for (size_t i = 0; i < length && count <= NAMED_CHECKS_MAX; i++) {
        const struct json_object *other = json_object_array_get_idx(skipped, i);

        if (!share_reason(other, item))
            continue;
        (void)printf("%s%s", before, report_text(other, "check"));
        before = ", ";
    }
    print_members(item);
    (void)printf(": %s\n", report_text(item, "reason"));
}

/* The check of the quorum fails if no member serves requests, which then fails the others. */
static const char *find_common_reason(const struct json_object *skipped)
{
    for (size_t i = 0; i < json_object_array_length(skipped); i++) {
        const struct json_object *item = json_object_array_get_idx(skipped, i);

        if (has_failed(item) &&
            strcmp(report_text(item, "check"), "quorum") == 0)
            return report_text(item, "reason");
    }
    return NULL;
}

/* Prints each reason once. */
static void print_skipped(const struct json_object *skipped)
{
    size_t length = json_object_array_length(skipped);
    size_t inapplicable = 0;
    size_t reasons = 0;
    const char *common = find_common_reason(skipped);

    if (common != NULL) {
        (void)printf(
            "\nNot checked:\n  the checks that need a running cluster: %s\n",
            common);
        return;
    }
    for (size_t i = 0; i < length; i++) {
        const struct json_object *item = json_object_array_get_idx(skipped, i);

        inapplicable += !has_failed(item);
        reasons += !has_failed(item) && count_sharing(skipped, i, item) == 0;
    }
    if (length > 0)
        (void)puts("\nNot checked:");
    for (size_t i = 0; i < length; i++) {
        const struct json_object *item = json_object_array_get_idx(skipped, i);

        if (count_sharing(skipped, i, item) == 0 &&
            (has_failed(item) || reasons <= LISTED_REASONS_MAX))
            print_reason(skipped, item);
    }
    if (reasons > LISTED_REASONS_MAX)
        (void)printf("  %zu checks need facts that these servers do not "
                     "supply; -w json lists them\n",
                     inapplicable);
}

static void print_notes(const struct json_object *notes)
{
    for (size_t i = 0; i < json_object_array_length(notes); i++)
        (void)printf(
            "%s  %s\n", i == 0 ? "\nFor information:\n" : "",
            json_object_get_string(json_object_array_get_idx(notes, i)));
}

static void print_verdict(size_t findings, const struct json_object *skipped)
{
    size_t count = json_object_array_length(skipped);
    bool failed = false;

    for (size_t i = 0; i < count; i++)
        failed |= has_failed(json_object_array_get_idx(skipped, i));
    if (findings > 0)
        (void)printf(
            "%zu problem%s found.%s\n", findings, findings == 1 ? "" : "s",
            failed ? " Some checks could not run, so there may be more." : "");
    else if (failed)
        (void)puts(
            "Incomplete: some checks could not run. The others found nothing.");
    else if (count > 0)
        (void)puts("The checks that apply found nothing. The others need facts "
                   "that this server or directory does not supply.");
    else
        (void)puts("No problems found.");
}

void doctor_print(const struct json_object *report)
{
    const struct json_object *findings =
        json_member(report, "findings", json_type_array);
    const struct json_object *skipped =
        json_member(report, "skipped", json_type_array);
    size_t count = json_object_array_length(findings);
    size_t causes = 0;

    for (size_t i = 0; i < count; i++)
        causes += !repeats_earlier(findings, i, have_same_cause);
    print_verdict(causes, skipped);
    for (size_t i = 0; i < count; i++)
        if (!repeats_earlier(findings, i, have_same_cause))
            print_finding(findings, i);
    print_notes(json_member(report, "notes", json_type_array));
    print_skipped(skipped);
}

/* Records the findings of the rules, and the checks that did not run. */
#include "internal.h"

#include "chorad/base/size.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

static const char *const severity_names[] = {"ok", "incomplete", "warning",
                                             "critical"};

const char *diagnosis_format(struct diagnosis *d, const char *format, ...)
{
    va_list args;
    size_t size;
    char *text;

    va_start(args, format);
    size = (size_t)vsnprintf(NULL, 0, format, args) + 1;
    va_end(args);
    text = arena_alloc(&d->arena, size);
    va_start(args, format);
    (void)vsnprintf(text, size, format, args);
    va_end(args);
    return text;
}

const char *diagnosis_size(struct diagnosis *d, double bytes)
{
    char *size = size_text(bytes > 0 && bytes < 1e18 ? (uint64_t)bytes : 0);
    const char *text = diagnosis_format(d, "%s", size);

    free(size);
    return text;
}

const char *diagnosis_name(struct diagnosis *d,
                           const struct doctor_member *member)
{
    return member->name.text[0] != '\0'
               ? member->name.text
               : diagnosis_format(d, "%" PRIx64, member->id);
}

static void add_text_field(struct json_object *object, const char *name,
                           const char *text)
{
    json_object_object_add(object, name, json_object_new_string(text));
}

static bool has_text_field(const struct json_object *object, const char *name,
                           const char *text)
{
    struct json_object *field = json_member(object, name, json_type_string);

    return field != NULL && strcmp(json_object_get_string(field), text) == 0;
}

void diagnosis_report(struct diagnosis *d, struct finding finding)
{
    struct json_object *item = json_object_new_object();

    if (d->wrong_lists)
        finding.remedy = diagnosis_format(
            d, "First correct the member lists. If this finding remains: %s",
            finding.remedy);
    if (d->wrong_lists || finding.command == NULL)
        finding.command = "";
    else if (d->cluster->in_container)
        finding.remedy = diagnosis_format(
            d, "%s Run the command in a shell in this container.",
            finding.remedy);
    add_text_field(item, "severity", severity_names[finding.severity]);
    add_text_field(item, "check", d->check);
    if (d->member != NULL)
        add_text_field(item, "member", diagnosis_name(d, d->member));
    add_text_field(item, "problem", finding.problem);
    add_text_field(item, "remedy", finding.remedy);
    add_text_field(item, "command", finding.command);
    json_object_array_add(d->findings[finding.severity], item);
}

/* Consecutive members for which a check is skipped for the same reason share
 * one entry. */
static void add_skipped(struct diagnosis *d, const char *reason, bool failed)
{
    size_t count = json_object_array_length(d->skipped);
    struct json_object *item =
        count > 0 ? json_object_array_get_idx(d->skipped, count - 1) : NULL;

    if (!has_text_field(item, "check", d->check) ||
        !has_text_field(item, "reason", reason)) {
        item = json_object_new_object();
        add_text_field(item, "check", d->check);
        add_text_field(item, "reason", reason);
        json_object_object_add(item, "members", json_object_new_array());
        json_object_object_add(item, "failed", json_object_new_boolean(failed));
        json_object_array_add(d->skipped, item);
    }
    if (d->member != NULL)
        json_object_array_add(
            json_member(item, "members", json_type_array),
            json_object_new_string(diagnosis_name(d, d->member)));
}

void diagnosis_fail(struct diagnosis *d, const char *reason)
{
    d->incomplete = true;
    add_skipped(d, reason, true);
}

void diagnosis_skip(struct diagnosis *d, const char *reason)
{
    add_skipped(d, reason, false);
}

void diagnosis_note(struct diagnosis *d, const char *text)
{
    json_object_array_add(d->notes, json_object_new_string(text));
}

/* Records why the check cannot run without `metric`, and returns false. A
 * member that exports chorad_packaged_service, whatever its value, should have
 * `metric` too, so the check fails instead of being skipped. For metrics that
 * later releases added, the rules use diagnosis_knows_recent. */
static bool lacks_metric(struct diagnosis *d, const char *metric)
{
    const char *reason =
        diagnosis_format(d, "the metric %s is not available", metric);

    if (d->cluster->unverified.text[0] != '\0')
        diagnosis_fail(d, d->cluster->unverified.text);
    else if (d->member->error.text[0] != '\0')
        diagnosis_fail(d, d->member->error.text);
    else if (!isnan(d->member->facts[DOCTOR_PACKAGED]))
        diagnosis_fail(d, reason);
    else
        diagnosis_skip(d, reason);
    return false;
}

bool diagnosis_knows(struct diagnosis *d, enum doctor_fact fact)
{
    return !isnan(d->member->facts[fact]) ||
           lacks_metric(d, doctor_metric_names[fact]);
}

bool diagnosis_knows_settings(struct diagnosis *d)
{
    return diagnosis_setting(d, d->member, "auto-rejoin") != NULL ||
           lacks_metric(d, SETTING_METRIC);
}

bool diagnosis_knows_recent(struct diagnosis *d, enum doctor_fact fact,
                            const char *what)
{
    if (!isnan(d->member->facts[fact]))
        return true;
    diagnosis_skip(d, diagnosis_format(
                          d, "the member's release does not report %s", what));
    return false;
}

void diagnosis_open(struct diagnosis *d, const struct doctor_cluster *cluster)
{
    *d = (struct diagnosis){
        .cluster = cluster,
        .findings = {[DOCTOR_WARNING] = json_object_new_array(),
                     [DOCTOR_CRITICAL] = json_object_new_array()},
        .skipped = json_object_new_array(),
        .notes = json_object_new_array()};
}

enum doctor_severity diagnosis_finish(struct diagnosis *d,
                                      struct json_object *out)
{
    struct json_object *all = d->findings[DOCTOR_CRITICAL];
    struct json_object *warnings = d->findings[DOCTOR_WARNING];
    enum doctor_severity worst = DOCTOR_OK;

    if (json_object_array_length(all) > 0)
        worst = DOCTOR_CRITICAL;
    else if (json_object_array_length(warnings) > 0)
        worst = DOCTOR_WARNING;
    else if (d->incomplete)
        worst = DOCTOR_INCOMPLETE;
    for (size_t i = 0; i < json_object_array_length(warnings); i++)
        json_object_array_add(
            all, json_object_get(json_object_array_get_idx(warnings, i)));
    json_object_put(warnings);
    add_text_field(out, "status", severity_names[worst]);
    json_object_object_add(out, "findings", all);
    json_object_object_add(out, "skipped", d->skipped);
    json_object_object_add(out, "notes", d->notes);
    arena_close(&d->arena);
    return worst;
}

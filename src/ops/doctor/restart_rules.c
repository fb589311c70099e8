/* Implements the rules for the files that a running member needs at its next startup. */
#include "internal.h"

/* On its own host, the doctor has read the settings later than the member, and may read a file
 * that the member may not. */
static const struct doctor_host *examined_host(
    const struct diagnosis *d, const struct doctor_member *member)
{
    return member->is_local && d->cluster->host.settings_file != NULL
               ? &d->cluster->host
               : NULL;
}

static bool has_invalid_settings(const struct diagnosis *d,
                                 const struct doctor_member *member)
{
    const struct doctor_host *host = examined_host(d, member);

    return host != NULL ? host->settings_error != NULL
                        : member->facts[DOCTOR_BAD_SETTINGS] > 0;
}

bool member_would_not_start(const struct diagnosis *d,
                            const struct doctor_member *member)
{
    return member->facts[DOCTOR_BAD_TLS_FILES] > 0 ||
           member->facts[DOCTOR_BAD_HOST_FILE] > 0 ||
           has_invalid_settings(d, member);
}

static void report_no_restart(struct diagnosis *d, const char *cause,
                              const char *remedy)
{
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(
                   d, "The member would not start again, because %s.", cause),
               remedy, NULL});
}

static void report_tls_files(struct diagnosis *d)
{
    const char *reason = diagnosis_problem(d, d->member, "cert-file");

    if (reason == NULL)
        reason = diagnosis_problem(d, d->member, "peer-cert-file");
    if (reason != NULL)
        report_no_restart(
            d, diagnosis_format(d, "it cannot load its TLS files: %s", reason),
            "Correct the file, or its owner. The member reloads it within 5 "
            "seconds.");
    else
        report_no_restart(d, "it cannot load its TLS files",
                          "Its server log gives the reason after \"failed to "
                          "reload certificates\". Correct the file, or its "
                          "owner.");
}

static void report_invalid_settings(struct diagnosis *d)
{
    const struct doctor_host *host = examined_host(d, d->member);
    const char *changed = diagnosis_problem(d, d->member, "settings-changed");

    if (host != NULL)
        report_no_restart(
            d,
            diagnosis_format(d, "of its settings in %s: %s",
                             host->settings_file, host->settings_error),
            diagnosis_format(d, "Correct that before the next restart.%s",
                             remedy_how_to_set(d, set_of(d, d->member))));
    else
        report_no_restart(
            d,
            changed == NULL
                ? "of its settings, or a file or address that they name"
                : diagnosis_format(d,
                                   "of its settings, or a file or address that "
                                   "they name. These have "
                                   "changed since its startup: %s",
                                   changed),
            diagnosis_format(
                d, "Correct or undo the change before the next restart.%s%s",
                remedy_how_to_set(d, set_of(d, d->member)),
                member_cluster_dir(d, d->member) != NULL
                    ? " On its host, \"chorad doctor\" prints the error."
                    : ""));
}

/* The check of the settings loads the other files too, and so repeats their faults. */
void rule_restart(struct diagnosis *d)
{
    const double *facts = d->member->facts;

    if (facts[DOCTOR_BAD_TLS_FILES] > 0)
        report_tls_files(d);
    if (facts[DOCTOR_BAD_HOST_FILE] > 0)
        report_no_restart(d,
                          "it cannot read host.json in its cluster directory",
                          "Its server log gives the reason after \"failed to "
                          "read the host's file\". Put the file back, or "
                          "correct its owner. If it is lost, replace the "
                          "member.");
    if (!(facts[DOCTOR_BAD_TLS_FILES] > 0) &&
        !(facts[DOCTOR_BAD_HOST_FILE] > 0) &&
        has_invalid_settings(d, d->member))
        report_invalid_settings(d);
}

static void report_unapplied_settings(struct diagnosis *d, const char *names)
{
    member_set self = set_of(d, d->member);
    struct finding finding = {
        DOCTOR_WARNING,
        diagnosis_format(d,
                         "It still runs with the old values of settings that "
                         "have changed in its file: %s.",
                         names),
        diagnosis_format(d, "%s, or undo the change.%s",
                         strstr(names, "_DIR") != NULL
                             ? "Stop the member, move its files to the new "
                               "directory and start it"
                             : "Restart the member",
                         remedy_where_to_set(d, self)),
        NULL};

    diagnosis_report(d, remedy_restart(d, finding, self, NULL));
}

/* A member that runs with flags alone has no file, and so no metric. */
static void note_unchecked_settings(struct diagnosis *d)
{
    const double *facts = d->member->facts;

    if (facts[DOCTOR_SETTINGS_CHECKED] == 0)
        diagnosis_skip(d, member_cluster_dir(d, d->member) != NULL
                              ? "the member cannot read its settings file; run "
                                "the doctor on its host"
                              : "the member cannot read its settings file");
    else if (facts[DOCTOR_PACKAGED] > 0 ||
             member_cluster_dir(d, d->member) != NULL)
        (void)diagnosis_knows_recent(d, DOCTOR_SETTINGS_CHECKED,
                                     "the state of its settings file");
}

void rule_settings_file(struct diagnosis *d)
{
    const struct doctor_host *host = examined_host(d, d->member);
    const char *changed = diagnosis_problem(d, d->member, "settings-changed");
    const char *mistake =
        host != NULL ? host->settings_warning
                     : diagnosis_problem(d, d->member, "settings-mistake");

    if (host == NULL)
        note_unchecked_settings(d);
    if (has_invalid_settings(d, d->member) ||
        d->member->facts[DOCTOR_BAD_SETTINGS] > 0)
        return;
    if (mistake != NULL)
        diagnosis_report(
            d,
            (struct finding){
                DOCTOR_WARNING,
                diagnosis_format(d, "Its settings file has a mistake. %s",
                                 mistake),
                diagnosis_format(
                    d, "Correct or remove the line, and restart the member.%s",
                    remedy_where_to_set(d, set_of(d, d->member))),
                NULL});
    else if (changed != NULL)
        report_unapplied_settings(d, changed);
}

/* Implements the doctor's checks of continuous backups. Only the leader
 * uploads, but any voter can become the leader, so the backup settings of all
 * members are compared. */
#include "internal.h"

#include <math.h>
#include <string.h>

#define BACKUP_LAG_MAX_S 60
#define BACKUP_UNVERIFIED_MAX_S (7 * DAY_S)
#define SEE_LEADER                                                             \
    "The leader's server log and the console give the reason. Check the "      \
    "location, its free space and its credentials."
#define MOUNT_SHARE                                                            \
    "Mount the backup's share on its host, writable for the service's user. "  \
    "All hosts need the same directory and user ID."

static bool takes_backups(const struct diagnosis *d,
                          const struct doctor_member *member)
{
    (void)d;
    return member->facts[DOCTOR_BACKUP_ENABLED] == 1;
}

static void report_backup(struct diagnosis *d, enum doctor_severity severity,
                          const char *problem, const char *remedy)
{
    diagnosis_report(d, (struct finding){severity, problem, remedy, NULL});
}

static const char *backup_url_of(struct diagnosis *d,
                                 const struct doctor_member *member)
{
    const char *url = diagnosis_setting(d, member, "backup-url");

    return url != NULL ? url : "URL";
}

/* Returns whether all members that respond use the same S3 endpoint. Their
 * --backup-s3-endpoint may then differ, because an environment variable or an
 * AWS profile can also set the endpoint. */
static bool share_s3_endpoint(struct diagnosis *d)
{
    const char *flag = "backup-s3-endpoint-in-use";
    const char *own = diagnosis_setting(d, d->member, flag);
    member_set rest = set_where(d, member_responds);
    const struct doctor_member *other;

    while (own != NULL && (other = set_take(d, &rest)) != NULL) {
        const char *value = diagnosis_setting(d, other, flag);

        if (value == NULL || strcmp(value, own) != 0)
            return false;
    }
    return own != NULL;
}

static void check_backup_settings(struct diagnosis *d)
{
    const char *const flags[][2] = {
        {"backup-url", share_s3_endpoint(d) ? NULL : "backup-s3-endpoint"},
        {"backup-encrypt-to"},
        {"backup-retention"}};

    for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
        struct finding finding = {
            DOCTOR_WARNING, diagnosis_difference(d, flags[i]).text,
            "Use the same value on every member. Otherwise the backup changes "
            "with the leader.",
            NULL};

        if (finding.problem != NULL)
            diagnosis_report(d, remedy_change_settings(
                                    d, finding, set_of(d, d->member), NULL));
    }
}

/* Returns a sentence that starts with a space, or "" if the directory is not known to be
 * unusable. */
static const char *describe_directory(struct diagnosis *d)
{
    const char *reason = diagnosis_problem(d, d->member, "backup-directory");

    if (d->member->facts[DOCTOR_BACKUP_DIR_USABLE] != 0)
        return "";
    return diagnosis_format(
        d, " The member cannot use its directory: %s.",
        reason != NULL ? reason : "the file system does not respond");
}

static bool leads_a_backup(const struct diagnosis *d,
                           const struct doctor_member *member)
{
    return takes_backups(d, member) && member->facts[DOCTOR_IS_LEADER] > 0 &&
           member->facts[DOCTOR_BACKUP_OK] > 0;
}

/* Only a leader with a working backup at the same URL proves that the fault is this host's. */
static void check_follower_location(struct diagnosis *d)
{
    member_set leaders = set_where(d, leads_a_backup);
    const struct doctor_member *leader = set_take(d, &leaders);
    const char *url = backup_url_of(d, d->member);

    if (leader == NULL || d->member->facts[DOCTOR_IS_LEADER] > 0 ||
        strcmp(url, backup_url_of(d, leader)) != 0)
        return;
    if (strncmp(url, "file:", strlen("file:")) != 0)
        diagnosis_skip(d,
                       "a member tests its access to S3 only while it leads");
    else if (diagnosis_knows_recent(
                 d, DOCTOR_BACKUP_DIR_USABLE,
                 "whether a follower has the backup share") &&
             d->member->facts[DOCTOR_BACKUP_DIR_USABLE] == 0)
        report_backup(d, DOCTOR_WARNING,
                      diagnosis_format(d,
                                       "The backup at %s will not continue if "
                                       "this member becomes the leader.%s",
                                       url, describe_directory(d)),
                      MOUNT_SHARE);
}

/* Reports a leader whose backup is not ok, and returns whether it is failing. The failure
 * counter covers the whole time since startup, so it only chooses between the two findings. */
static bool check_backup_state(struct diagnosis *d)
{
    const double *facts = d->member->facts;

    if (!(facts[DOCTOR_IS_LEADER] > 0) ||
        !diagnosis_knows(d, DOCTOR_BACKUP_OK) || facts[DOCTOR_BACKUP_OK] > 0)
        return false;
    if (facts[DOCTOR_BACKUP_FAILURES] > 0)
        report_backup(
            d, DOCTOR_CRITICAL,
            diagnosis_format(d, "The backup at %s is failing, and %s.%s",
                             backup_url_of(d, d->member),
                             facts[DOCTOR_BACKUP_BASE] > 0
                                 ? "may not be restorable"
                                 : "no base is known",
                             describe_directory(d)),
            facts[DOCTOR_BACKUP_DIR_USABLE] == 0 ? MOUNT_SHARE : SEE_LEADER);
    else
        report_backup(
            d, DOCTOR_WARNING,
            diagnosis_format(d,
                             "The leader has not confirmed that the backup at "
                             "%s can be restored.",
                             backup_url_of(d, d->member)),
            "After a startup or an election, wait until it has checked the "
            "location or uploaded a base. If this lasts, read its server log.");
    return facts[DOCTOR_BACKUP_FAILURES] > 0;
}

static const char *advise_on_verification(struct diagnosis *d, const char *url)
{
    if (d->cluster->in_container)
        return "Run \"chorad backup verify\" in a member's container, with the "
               "keys if the backup is encrypted. Have the host do that daily.";
    return diagnosis_format(
        d,
        "Run \"chorad backup verify --backup-url %s\" on "
        "a host with the credentials and keys. With systemd, "
        "chorad-backup-verify.timer does that daily.",
        remedy_word(d, url));
}

/* `is_explained` means that another finding gives the cause of a lag. */
static void check_backup_age(struct diagnosis *d, member_set enabled,
                             bool is_explained)
{
    const struct doctor_member *member;
    const char *url = NULL;
    double lag_s = 0;
    double verified_s = 0;
    double started_s = d->cluster->now_s;
    double unverified_s;

    while ((member = set_take(d, &enabled)) != NULL) {
        lag_s = fmax(lag_s, member->facts[DOCTOR_BACKUP_LAG]);
        verified_s = fmax(verified_s, member->facts[DOCTOR_BACKUP_VERIFIED]);
        started_s = fmin(started_s, member->facts[DOCTOR_STARTED]);
        url = backup_url_of(d, member);
    }
    unverified_s =
        d->cluster->now_s - (verified_s > 0 ? verified_s : started_s);
    if (lag_s > BACKUP_LAG_MAX_S && !is_explained)
        report_backup(
            d, DOCTOR_CRITICAL,
            diagnosis_format(
                d, "The writes of the last %.0f s are not backed up.", lag_s),
            SEE_LEADER);
    if (url != NULL && unverified_s > BACKUP_UNVERIFIED_MAX_S)
        report_backup(d, DOCTOR_WARNING,
                      diagnosis_format(
                          d, "The backup has not been verified for %.0f days.",
                          unverified_s / DAY_S),
                      advise_on_verification(d, url));
}

void rule_backup(struct diagnosis *d)
{
    member_set rest = set_where(d, member_responds);
    member_set enabled = rest & set_where(d, takes_backups);
    member_set disabled = 0;
    member_set leaders = 0; /* among the disabled */
    bool is_stopped = set_where(d, member_has_leader) == 0;
    struct finding finding = {DOCTOR_WARNING, NULL,
                              "Set the same --backup-url on every member.",
                              NULL};

    while ((d->member = set_take(d, &rest)) != NULL) {
        if (takes_backups(d, d->member)) {
            is_stopped |= check_backup_state(d);
            check_follower_location(d);
            check_backup_settings(d);
        } else if (diagnosis_knows(d, DOCTOR_BACKUP_ENABLED)) {
            disabled |= set_of(d, d->member);
            if (d->member->facts[DOCTOR_IS_LEADER] > 0)
                leaders |= set_of(d, d->member);
        }
    }
    check_backup_age(d, enabled, is_stopped || leaders != 0);
    if (disabled == 0)
        return;
    finding.problem = diagnosis_format(
        d, "Continuous backup is disabled on %zu of %zu members: %s.",
        set_count(disabled), set_count(enabled | disabled),
        set_names(d, disabled));
    if (enabled == 0)
        finding.remedy = remedy_in_compose(d, finding.remedy, COMPOSE_BACKUP);
    if (enabled != 0 && leaders != 0) {
        finding.severity = DOCTOR_CRITICAL;
        finding.problem = diagnosis_format(
            d, "%s The leader %s is one of them, so nothing is backed up.",
            finding.problem, set_names(d, leaders));
        finding.remedy = diagnosis_format(
            d,
            "Copy the backup settings and credentials from %s to every member. "
            "Until then, \"etcdctl move-leader\" can resume the backup.",
            set_names(d, enabled));
    }
    diagnosis_report(d, remedy_change_settings(d, finding, disabled, NULL));
}

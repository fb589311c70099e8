/* Implements the rules for the size of the database, its quota and its disk. */
#include "internal.h"

#include <math.h>

#define QUOTA_WARNING 0.8
#define QUOTA_CRITICAL 0.95
#define HISTORY_MIN_SHARE 0.05 /* of the quota */
#define LEASES_MAIN_SHARE 0.5  /* of the size in use */
#define FRAGMENTATION_MIN_BYTES 100e6
#define DISK_FREE_WARNING 0.05

bool member_nears_quota(const struct doctor_member *member)
{
    const double *facts = member->facts;

    return facts[DOCTOR_QUOTA] > 0 &&
           facts[DOCTOR_DB_SIZE] > QUOTA_WARNING * facts[DOCTOR_QUOTA];
}

bool member_compacts_itself(struct diagnosis *d,
                            const struct doctor_member *member)
{
    return diagnosis_setting(d, member, "auto-compaction-retention") != NULL &&
           !diagnosis_setting_is(d, member, "auto-compaction-retention", "0");
}

static bool lacks_room_for_defrag(const struct diagnosis *d,
                                  const struct doctor_member *member)
{
    (void)d;
    return member->facts[DOCTOR_DATA_FREE] <
           member->facts[DOCTOR_DB_IN_USE] + WAL_FILE_BYTES;
}

/* Adds `command`, which defragments the members in `set`, to a finding about
 * `member`. If the command cannot succeed, the remedy explains the obstacle
 * instead. */
static struct finding with_defrag(struct diagnosis *d, struct finding finding,
                                  const struct doctor_member *member,
                                  member_set set, const char *command)
{
    member_set full = set & set_where(d, lacks_room_for_defrag);

    if (member->learner && !d->cluster->offline)
        finding.remedy =
            diagnosis_format(d,
                             "The learner %s refuses defragmentation. Promote "
                             "it, or stop it and run \"chorad defrag\" on its "
                             "data directory. Then run the doctor again.",
                             diagnosis_name(d, member));
    else if (full != 0)
        finding.remedy = diagnosis_format(d, "First free disk space on %s. %s",
                                          set_names(d, full), finding.remedy);
    else
        finding.command = command;
    return finding;
}

/* Returns whether a compaction may free enough space to be worth the old revisions.
 *
 * etcd and earlier releases do not report their size. If such a store was never compacted, it has
 * old revisions only if it had more writes than it has keys. The writes are estimated as the larger
 * of the revision and the put counter, because both can undercount: a transaction makes several
 * puts in one revision, and puts are counted only since startup. */
static bool has_history(const double *facts)
{
    if (facts[DOCTOR_HISTORY_BYTES] >= 0)
        return facts[DOCTOR_HISTORY_BYTES] >=
               HISTORY_MIN_SHARE * facts[DOCTOR_QUOTA];
    return facts[DOCTOR_COMPACTED] > 0
               ? facts[DOCTOR_REVISION] > facts[DOCTOR_COMPACTED]
               : fmax(facts[DOCTOR_REVISION] - 1, facts[DOCTOR_PUTS]) >
                     facts[DOCTOR_KEYS];
}

/* Returns the quota to recommend, or -1 for no quota. It is never below another
 * member's quota, because that member may be the first one in a rolling
 * change. */
double space_raised_quota(const struct diagnosis *d, const double *facts)
{
    double raised = 2 * fmax(facts[DOCTOR_DB_SIZE], facts[DOCTOR_QUOTA]);

    for (size_t i = 0; i < d->cluster->member_count; i++) {
        double quota = d->cluster->members[i].facts[DOCTOR_QUOTA];

        if (quota <= 0)
            return -1;
        raised = fmax(raised, quota);
    }
    return raised;
}

/* Adds a remedy that only the operator can carry out, and a command that raises the quota instead. */
static struct finding with_raised_quota(struct diagnosis *d,
                                        struct finding finding,
                                        const double *facts, const char *remedy)
{
    const char *quota =
        diagnosis_format(d, "%.0f", space_raised_quota(d, facts));

    finding.remedy =
        diagnosis_format(d,
                         "%s, or set --quota-backend-bytes=%s on "
                         "every member. Then run the doctor again.",
                         remedy, quota);
    return remedy_change_settings(
        d, finding, set_where(d, member_exists),
        remedy_add_setting(d, "", "quota-backend-bytes", quota));
}

/* Adds the remedy for a database near its quota. All members store the same
 * data, so the remedy covers them all. The compaction command is followed by
 * ";" and not "&&", because it fails if that revision is already compacted. */
static struct finding with_quota_remedy(struct diagnosis *d,
                                        struct finding finding,
                                        const struct doctor_member *member)
{
    const double *facts = member->facts;
    member_set all = set_where(d, member_exists);
    bool alarm = d->cluster->nospace_alarm;
    const char *defrag = alarm && !d->cluster->corrupt_alarm
                             ? "etcdctl defrag" ETCDCTL_WAIT_LONG
                               " && etcdctl alarm disarm" ETCDCTL_WAIT
                             : "etcdctl defrag" ETCDCTL_WAIT_LONG;
    bool compacts_itself = member_compacts_itself(d, member);

    if (facts[DOCTOR_QUOTA] <= 0 ||
        facts[DOCTOR_DB_SIZE] <= QUOTA_WARNING * facts[DOCTOR_QUOTA]) {
        finding.remedy = "There is enough free space now. Disarm the alarm.";
        finding.command =
            d->cluster->corrupt_alarm
                ? NULL
                : remedy_etcdctl(d, all, "etcdctl alarm disarm" ETCDCTL_WAIT);
        return finding;
    }
    if (facts[DOCTOR_DB_IN_USE] < QUOTA_WARNING * facts[DOCTOR_QUOTA]) {
        finding.remedy = "Defragment the members to return their free pages.";
    } else if (d->cluster->space.lease_bytes >
               LEASES_MAIN_SHARE * facts[DOCTOR_DB_IN_USE]) {
        return with_raised_quota(
            d, finding, facts,
            "Stop the client that grants the leases. Revoke them or let them "
            "expire, and defragment");
    } else if (has_history(facts) && (alarm || !compacts_itself)) {
        finding.remedy = diagnosis_format(
            d,
            "Compact the history and defragment. This discards all old "
            "revisions. To prevent a recurrence, %s "
            "--auto-compaction-retention or raise the quota.",
            compacts_itself ? "shorten" : "set");
        defrag = diagnosis_format(
            d, "etcdctl compaction --physical %.0f" ETCDCTL_WAIT_LONG "; %s",
            facts[DOCTOR_REVISION], defrag);
    } else {
        return with_raised_quota(d, finding, facts,
                                 "Delete keys and compact the history");
    }
    return with_defrag(d, finding, member, all, remedy_etcdctl(d, all, defrag));
}

static const struct doctor_member *find_fullest(const struct diagnosis *d)
{
    member_set rest = set_where(d, member_responds);
    const struct doctor_member *fullest = NULL;
    const struct doctor_member *member;
    double most = -INFINITY;

    while ((member = set_take(d, &rest)) != NULL) {
        double used =
            member->facts[DOCTOR_DB_SIZE] / member->facts[DOCTOR_QUOTA];

        if (member->facts[DOCTOR_QUOTA] == 0)
            used = 0;
        if (used > most || (used == most && !member->learner)) {
            most = used;
            fullest = member;
        }
    }
    return fullest;
}

static const char *describe_fullness(struct diagnosis *d,
                                     const struct doctor_member *member)
{
    double quota = member->facts[DOCTOR_QUOTA];
    double size = member->facts[DOCTOR_DB_SIZE];

    return diagnosis_format(d, "takes %s, which is %.0f%% of the %s quota",
                            diagnosis_size(d, size), 100 * size / quota,
                            diagnosis_size(d, quota));
}

void rule_nospace_alarm(struct diagnosis *d)
{
    const struct doctor_member *fullest = find_fullest(d);
    struct finding finding = {DOCTOR_CRITICAL,
                              "The NOSPACE alarm is active, so the cluster "
                              "refuses puts and new leases.",
                              "Compact the history and defragment, or raise "
                              "the quota. Then disarm the alarm.",
                              NULL};

    if (fullest != NULL && member_nears_quota(fullest))
        finding.problem = diagnosis_format(
            d, "%s The database of %s %s.", finding.problem,
            diagnosis_name(d, fullest), describe_fullness(d, fullest));
    finding.problem = diagnosis_format(d, "%s%s", finding.problem,
                                       database_parts_sentence(d, fullest));
    if (d->cluster->members_unknown)
        diagnosis_fail(d, "the alarm list is not available");
    if (!d->cluster->nospace_alarm)
        return;
    if (fullest != NULL)
        finding = with_quota_remedy(d, finding, fullest);
    finding.remedy = remedy_in_compose(d, finding.remedy, COMPOSE_NOSPACE);
    diagnosis_report(d, finding);
}

/* All members store the same data, so they share the finding of the fullest one. The finding
 * of a NOSPACE alarm replaces it. */
void rule_quota(struct diagnosis *d)
{
    const struct doctor_member *fullest = find_fullest(d);
    member_set rest = set_where(d, member_responds);
    member_set near = 0;
    struct finding finding;
    double used;

    while ((d->member = set_take(d, &rest)) != NULL)
        if (diagnosis_knows(d, DOCTOR_QUOTA) &&
            diagnosis_knows(d, DOCTOR_DB_SIZE) && member_nears_quota(d->member))
            near |= set_of(d, d->member);
    if (near == 0 || fullest == NULL || d->cluster->nospace_alarm)
        return;
    used = fullest->facts[DOCTOR_DB_SIZE] / fullest->facts[DOCTOR_QUOTA];
    finding = (struct finding){
        .severity = used > QUOTA_CRITICAL ? DOCTOR_CRITICAL : DOCTOR_WARNING,
        .problem = diagnosis_format(
            d, "The database %s%s%s.%s%s", describe_fullness(d, fullest),
            set_count(near) > 1 ? " on " : "",
            set_count(near) > 1 ? diagnosis_name(d, fullest) : "",
            used > 1 && d->cluster->sample.member != NULL
                ? " Writes can stop at any time, at the latest when the last "
                  "etcd member leaves."
                : "",
            database_parts_sentence(d, fullest))};
    finding = with_quota_remedy(d, finding, fullest);
    while ((d->member = set_take(d, &near)) != NULL)
        diagnosis_report(d, finding);
}

void rule_fragmentation(struct diagnosis *d)
{
    double size = d->member->facts[DOCTOR_DB_SIZE];
    double unused = size - d->member->facts[DOCTOR_DB_IN_USE];
    member_set self = set_of(d, d->member);
    struct finding finding = {DOCTOR_WARNING, NULL,
                              "Defragment the member, or set --auto-defrag.",
                              NULL};

    if (!diagnosis_knows(d, DOCTOR_DB_SIZE) ||
        !diagnosis_knows(d, DOCTOR_DB_IN_USE) ||
        unused < FRAGMENTATION_MIN_BYTES || unused < size / 2)
        return;
    finding.problem =
        diagnosis_format(d, "%s of the %s database is unused.",
                         diagnosis_size(d, unused), diagnosis_size(d, size));
    diagnosis_report(
        d,
        with_defrag(
            d, finding, d->member, self,
            d->cluster->offline
                ? diagnosis_format(d, "chorad defrag --data-dir %s",
                                   remedy_word(d, d->cluster->data_dir))
                : remedy_etcdctl(d, self, "etcdctl defrag" ETCDCTL_WAIT_LONG)));
}

/* Returns whether it reported a finding. `copies` is the number of bytes needed
 * for copies of the database. */
static bool check_disk(struct diagnosis *d, const char *name, double free_bytes,
                       double size, double copies)
{
    double needed = fmax(copies + 2 * WAL_FILE_BYTES, DISK_FREE_WARNING * size);
    bool critical = free_bytes < WAL_FILE_BYTES;

    if (free_bytes >= needed)
        return false;
    diagnosis_report(
        d,
        (struct finding){
            critical ? DOCTOR_CRITICAL : DOCTOR_WARNING,
            diagnosis_format(
                d, "The disk of the %s has %s of %s free, and should have %s.",
                name, diagnosis_size(d, free_bytes), diagnosis_size(d, size),
                diagnosis_size(d, needed)),
            "Free space or enlarge the file system. The member exits when its "
            "disk is full, and a repair needs twice the database's size. Never "
            "delete WAL files. Only member/kv.damaged, member/kv/kv.damaged "
            "and "
            "lost/ in the data directory may be deleted.",
            NULL});
    return true;
}

/* A repair needs free space for two copies of the database. The data and WAL
 * directories are usually on one disk, so a shortage on disks of equal size is
 * reported only once. */
void rule_disk(struct diagnosis *d)
{
    const double *facts = d->member->facts;
    bool reported;

    if (facts[DOCTOR_DATA_DISK] == 0 || facts[DOCTOR_WAL_DISK] == 0) {
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_CRITICAL,
                   "Its data or WAL directory is gone or cannot be read, so a "
                   "restart would lose its data.",
                   diagnosis_format(
                       d,
                       "Save a snapshot from it while it runs. Then check the "
                       "mount. If the directory was deleted, replace the "
                       "member.%s",
                       d->cluster->member_count > 1
                           ? remedy_how_to_replace(d, d->member)
                           : remedy_how_to_restore(d)),
                   NULL});
        return;
    }
    if (facts[DOCTOR_FREE_INODES] < FREE_INODES_MIN)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_CRITICAL,
                   diagnosis_format(d, "Its disk has %.0f free inodes.",
                                    facts[DOCTOR_FREE_INODES]),
                   "Delete other programs' files or enlarge the file system. "
                   "The member exits when it cannot create a file.",
                   NULL});
    reported =
        diagnosis_knows(d, DOCTOR_DATA_FREE) &&
        check_disk(d, "data directory", facts[DOCTOR_DATA_FREE],
                   facts[DOCTOR_DATA_DISK], 2 * fmax(facts[DOCTOR_DB_SIZE], 0));
    if (!isnan(facts[DOCTOR_WAL_FREE]) &&
        !(reported && facts[DOCTOR_WAL_DISK] == facts[DOCTOR_DATA_DISK]))
        (void)check_disk(d, "WAL", facts[DOCTOR_WAL_FREE],
                         facts[DOCTOR_WAL_DISK], 0);
}

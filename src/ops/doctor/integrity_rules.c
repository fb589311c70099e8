/* Implements the rules for damaged, repaired and diverging data. */
#include "internal.h"

#include <inttypes.h>
#include <math.h>

#define RECENT_S DAY_S
#define CHECK_HARDWARE                                                         \
    "Check the host's disk and memory, for example with dmesg and smartctl."

void rule_integrity(struct diagnosis *d)
{
    const struct doctor_cluster *cluster = d->cluster;

    if (cluster->damage.text[0] != '\0')
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_CRITICAL,
                   diagnosis_format(d, "The data is damaged: %s.",
                                    cluster->damage.text),
                   diagnosis_format(d,
                                    "\"chorad check --data-dir %s\" lists all "
                                    "damage. " CHECK_HARDWARE
                                    " Then start the member, which repairs its "
                                    "database from another one. If it cannot, "
                                    "replace it or restore a backup.%s%s",
                                    remedy_word(d, cluster->data_dir),
                                    remedy_how_to_replace(d, NULL),
                                    remedy_how_to_restore(d)),
                   NULL});
    else if (cluster->unverified.text[0] != '\0')
        diagnosis_fail(d, cluster->unverified.text);
}

static void warn_of_damage(struct diagnosis *d, const char *problem,
                           const char *remedy)
{
    diagnosis_report(d,
                     (struct finding){DOCTOR_WARNING, problem, remedy, NULL});
}

/* A repair restarts the process and so resets the damage counter. Damage that
 * is still counted has therefore not been repaired. */
static void check_member_repair(struct diagnosis *d)
{
    const double *facts = d->member->facts;
    double now_s = d->cluster->now_s;

    if (facts[DOCTOR_REPAIRING] > 0)
        warn_of_damage(d,
                       "The member found damage in its database, and is "
                       "repairing it from another member.",
                       "Wait until it has finished, and keep all members "
                       "running. " CHECK_HARDWARE);
    else if (facts[DOCTOR_REJOINING] > 0)
        warn_of_damage(
            d, "The member has lost its data, and is rejoining the cluster.",
            "Wait until it has finished, and keep all members running. If it "
            "makes no progress, its server log gives the reason.");
    else if (facts[DOCTOR_STORE_DAMAGE] > 0)
        diagnosis_report(
            d,
            (struct finding){DOCTOR_CRITICAL,
                             "The member found damage in its database, and has "
                             "not repaired it.",
                             "Its server log gives the reason after \"cannot "
                             "repair the damaged store\". " CHECK_HARDWARE,
                             NULL});
    else if (now_s - facts[DOCTOR_REPAIRED_AT] < RECENT_S)
        warn_of_damage(
            d,
            diagnosis_format(
                d,
                "The member repaired damage in its database %.0f minutes ago.",
                fmax(0, now_s - facts[DOCTOR_REPAIRED_AT]) / 60),
            CHECK_HARDWARE " This finding lasts a day.");
    else if (facts[DOCTOR_REJOINS] > 0 &&
             now_s - facts[DOCTOR_STARTED] < RECENT_S)
        warn_of_damage(
            d,
            "The member lost its data within the last day, and has rejoined.",
            "If that was not intended, check its disk and its mounts. This "
            "finding lasts a day.");
    if (facts[DOCTOR_WAL_DAMAGE] > 0)
        warn_of_damage(d, "Since startup, a scrub has found damage in the WAL.",
                       "The server log names the file. A restart fails if it "
                       "needs that file. " CHECK_HARDWARE);
    if (d->member->reachable)
        (void)diagnosis_knows(d, DOCTOR_STORE_DAMAGE);
}

/* Also checks the members that do not respond. A member that is repairing serves
 * no requests, but it reports its metrics. */
void rule_repair(struct diagnosis *d)
{
    member_set rest = set_where(d, member_exists);

    while ((d->member = set_take(d, &rest)) != NULL)
        check_member_repair(d);
}

/* Returns the members that have the same hash as `member`, or a different one
 * if `equal` is false. Hashes are comparable only if they have the same compact
 * revision. */
static member_set hashes_like(const struct diagnosis *d,
                              const struct doctor_member *member, bool equal)
{
    member_set set = 0;

    for (size_t i = 0; i < d->cluster->member_count && member->has_hash; i++) {
        const struct doctor_member *other = &d->cluster->members[i];

        if (other->has_hash &&
            other->compact_revision == member->compact_revision &&
            (other->hash == member->hash) == equal)
            set |= set_of(d, other);
    }
    return set;
}

/* Returns the members that share the hash of a majority of the voters, or the
 * empty set if there is no such majority. */
static member_set hash_majority(const struct diagnosis *d)
{
    member_set voters = set_where(d, member_votes);

    for (size_t i = 0; i < d->cluster->member_count; i++) {
        member_set equal = hashes_like(d, &d->cluster->members[i], true);

        if (2 * set_count(equal & voters) > set_count(voters))
            return equal;
    }
    return 0;
}

static void check_member_hash(struct diagnosis *d)
{
    const struct doctor_member *member = d->member;
    member_set majority = hash_majority(d);
    member_set differing = hashes_like(d, member, false);
    size_t equal = set_count(hashes_like(d, member, true));
    struct finding finding = {
        DOCTOR_CRITICAL,
        diagnosis_format(d,
                         "Its hash at revision %" PRId64 " is %" PRIu32
                         ", which differs from %zu of %zu members.",
                         d->cluster->hash_revision, member->hash,
                         set_count(differing), set_count(differing) + equal),
        diagnosis_format(
            d,
            "No majority of the voters agrees on a hash. Start any stopped "
            "members, and run the doctor again. If there is still no majority, "
            "restore a backup.%s",
            remedy_how_to_restore(d)),
        NULL};

    if (differing == 0 && equal == 1)
        diagnosis_fail(d, "no other hash covers the same revisions");
    if (differing == 0 || (majority & set_of(d, member)) != 0)
        return;
    if ((majority & differing) != 0) {
        finding.remedy = diagnosis_format(
            d,
            "A majority of the voters agrees on another hash. Remove this "
            "member, and then add it again with an empty data directory.%s",
            remedy_how_to_replace(d, member));
        finding.command = remedy_remove_member(d, majority);
    }
    diagnosis_report(d, finding);
}

void rule_hashes(struct diagnosis *d)
{
    const struct doctor_cluster *cluster = d->cluster;
    member_set rest =
        cluster->member_count > 1 ? set_where(d, member_responds) : 0;

    while ((d->member = set_take(d, &rest)) != NULL) {
        if (d->member->has_hash)
            check_member_hash(d);
        else if (d->member->learner)
            diagnosis_skip(d, "a learner does not serve HashKV");
        else if (cluster->no_hashes.text[0] != '\0')
            diagnosis_fail(d, cluster->no_hashes.text);
        else
            diagnosis_skip(
                d, "hashing reads all keys, so only chorad doctor does it");
    }
}

/* `hash_revision` is the lowest revision of any member. The CORRUPT alarm stops
 * writes, so a member with a higher revision is suspect: it has data that the
 * hashes do not cover. */
static bool may_be_damaged(const struct diagnosis *d,
                           const struct doctor_member *member)
{
    return member->facts[DOCTOR_STORE_DAMAGE] > 0 ||
           member_recovers(d, member) ||
           member->facts[DOCTOR_REVISION] > (double)d->cluster->hash_revision;
}

/* Disarming the alarm lets every member serve again, so it is advised only if
 * all voters have the same hash. */
void rule_corrupt_alarm(struct diagnosis *d)
{
    member_set voters = set_where(d, member_votes);
    struct finding finding = {
        DOCTOR_CRITICAL,
        "The CORRUPT alarm is active, so the cluster refuses writes.",
        diagnosis_format(d,
                         "Replace the member that \"etcdctl alarm list\" "
                         "names, or restore a "
                         "backup if it is the only one. Disarm the alarm only "
                         "after that.%s%s",
                         remedy_how_to_replace(d, NULL),
                         remedy_how_to_restore(d)),
        NULL};

    if (!d->cluster->corrupt_alarm)
        return;
    if (voters != 0 && (voters & ~hash_majority(d)) == 0 &&
        set_where(d, may_be_damaged) == 0) {
        finding.remedy = "All voters have the same hash now. Disarm the alarm.";
        finding.command =
            remedy_etcdctl(d, voters, "etcdctl alarm disarm" ETCDCTL_WAIT);
    }
    diagnosis_report(d, finding);
}

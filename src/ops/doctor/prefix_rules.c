/* Names what fills the database, and implements the rule for history that is never compacted. */
#include "internal.h"

#include "chorad/base/quota_full.h"

#include <math.h>

/* A finding names no part of the database below this share. */
#define NEGLIGIBLE_SHARE 0.05

static bool piles_up_history(const struct doctor_member *member)
{
    const double *facts = member->facts;

    return facts[DOCTOR_COMPACTED] <= 0 && facts[DOCTOR_LIVE_BYTES] >= 0 &&
           facts[DOCTOR_HISTORY_BYTES] >= 0 && facts[DOCTOR_DB_IN_USE] >= 0 &&
           quota_needs_compaction(facts[DOCTOR_QUOTA], facts[DOCTOR_DB_IN_USE],
                                  facts[DOCTOR_LIVE_BYTES],
                                  facts[DOCTOR_HISTORY_BYTES]);
}

bool doctor_is_short_of_space(const struct doctor_cluster *cluster)
{
    for (size_t i = 0; i < cluster->member_count; i++)
        if (member_nears_quota(&cluster->members[i]) ||
            piles_up_history(&cluster->members[i]))
            return true;
    return cluster->nospace_alarm;
}

static const char *largest_prefixes_sentence(struct diagnosis *d,
                                             double min_bytes)
{
    const struct doctor_space *space = &d->cluster->space;
    size_t n = space->largest_count;
    const char *text;

    while (n > 0 && space->largest[n - 1].bytes < min_bytes)
        n--;
    text = n > 1 ? " The largest prefixes are" : " The largest prefix is";
    for (size_t i = 0; i < n; i++)
        text = diagnosis_format(d, "%s%s %s (%s)", text,
                                i == 0 ? "" : (i + 1 < n ? "," : " and"),
                                space->largest[i].name.text,
                                diagnosis_size(d, space->largest[i].bytes));
    return n > 0 ? diagnosis_format(d, "%s.", text) : "";
}

const char *database_parts_sentence(struct diagnosis *d,
                                    const struct doctor_member *member)
{
    const struct doctor_space *space = &d->cluster->space;
    double min_bytes =
        member != NULL
            ? NEGLIGIBLE_SHARE * fmax(member->facts[DOCTOR_DB_SIZE], 0)
            : 0;
    const char *prefixes = largest_prefixes_sentence(d, min_bytes);

    if (space->lease_bytes <= min_bytes)
        return prefixes;
    return diagnosis_format(d, " The %.0f leases take about %s.%s",
                            space->leases,
                            diagnosis_size(d, space->lease_bytes), prefixes);
}

/* All members have the same history, so there is one finding. Near the quota, rule_quota
 * reports the same cause. */
void rule_compaction(struct diagnosis *d)
{
    member_set rest = set_where(d, member_responds);
    const struct doctor_member *found = NULL;
    const struct doctor_member *member;
    bool is_known = false;

    while ((member = set_take(d, &rest)) != NULL) {
        if (member_nears_quota(member) || d->cluster->nospace_alarm)
            return;
        if (piles_up_history(member))
            found = member;
        is_known |= member->facts[DOCTOR_COMPACTED] > 0 ||
                    !isnan(member->facts[DOCTOR_HISTORY_BYTES]);
    }
    if (!is_known)
        diagnosis_skip(d, "no member reports the size of its history");
    if (found == NULL)
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(
                   d,
                   "The history has never been compacted. It takes %s, "
                   "compared with %s "
                   "of live keys, and grows with every write.%s",
                   diagnosis_size(d, found->facts[DOCTOR_HISTORY_BYTES]),
                   diagnosis_size(d, found->facts[DOCTOR_LIVE_BYTES]),
                   database_parts_sentence(d, found)),
               member_compacts_itself(d, found)
                   ? "The quota may be reached before the first automatic "
                     "compaction. Shorten --auto-compaction-retention or raise "
                     "the quota, on every member."
                   : "Decide how far back clients must read and watch, and set "
                     "--auto-compaction-retention on every member, for example "
                     "to 1h.",
               NULL});
}

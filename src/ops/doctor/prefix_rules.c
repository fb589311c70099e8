/* Implements the rules for history that is never compacted, and for the limits of prefixes. */
#include "internal.h"

#include "chorad/base/quota_full.h"

#include <math.h>

#define LIMIT_WARNING 0.9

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

const char *prefixes_sentence(struct diagnosis *d)
{
    const struct doctor_space *space = &d->cluster->space;
    size_t n = space->largest_count;
    const char *text =
        n > 1 ? " The largest prefixes are" : " The largest prefix is";

    for (size_t i = 0; i < n; i++)
        text = diagnosis_format(d, "%s%s %s (%s)", text,
                                i == 0 ? "" : (i + 1 < n ? "," : " and"),
                                space->largest[i].name.text,
                                diagnosis_size(d, space->largest[i].bytes));
    return n > 0 ? diagnosis_format(d, "%s.", text) : "";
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
                   prefixes_sentence(d)),
               member_compacts_itself(d, found)
                   ? "The quota may be reached before the first automatic "
                     "compaction. Shorten --auto-compaction-retention or raise "
                     "the quota, on every member."
                   : "Decide how far back clients must read and watch, and set "
                     "--auto-compaction-retention on every member, for example "
                     "to 1h.",
               NULL});
}

void doctor_add_limit(struct doctor_space *space,
                      const struct doctor_prefix *limit)
{
    if (limit->bytes >= LIMIT_WARNING * limit->limit_bytes &&
        space->full_count < DOCTOR_FULL_LIMITS_MAX)
        space->full[space->full_count++] = *limit;
}

void rule_space_limits(struct diagnosis *d)
{
    const struct doctor_space *space = &d->cluster->space;

    if (space->is_denied)
        diagnosis_skip(d, "the user may not read all keys");
    if (space->error.text[0] != '\0')
        diagnosis_fail(d, space->error.text);
    for (size_t i = 0; i < space->full_count; i++)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_WARNING,
                   diagnosis_format(
                       d,
                       "The prefix %s uses %s of its limit of %s. Puts that "
                       "do not fit are refused.",
                       space->full[i].name.text,
                       diagnosis_size(d, space->full[i].bytes),
                       diagnosis_size(d, space->full[i].limit_bytes)),
                   diagnosis_format(
                       d,
                       "Run \"chorad space %s\" to see what fills it. Then "
                       "delete keys and compact the history, or raise the "
                       "limit with \"chorad space limit\".",
                       space->full[i].name.text),
                   NULL});
}

/* Implements the rule for the limits of prefixes. */
#include "internal.h"

#include "chorad/base/quota_full.h"
#include "chorad/base/quote.h"

#include <stdlib.h>
#include <string.h>

#define LIMIT_WARNING 0.9

static bool is_worse_limit(const struct doctor_limit *a,
                           const struct doctor_limit *b)
{
    if (a->is_refusing != b->is_refusing)
        return a->is_refusing;
    return a->used_bytes * b->limit_bytes > b->used_bytes * a->limit_bytes;
}

static void rank_limit(struct doctor_limits *limits,
                       const struct doctor_limit *limit)
{
    struct doctor_limit *items = limits->items;
    size_t at = 0;

    while (at < limits->count &&
           (strcmp(items[at].name.text, limit->name.text) != 0 ||
            items[at].is_for_each_folder != limit->is_for_each_folder))
        at++;
    if (at == DOCTOR_LIMITS_MAX) {
        limits->has_more = true;
        at--;
    }
    if (at == limits->count)
        limits->count++;
    else if (!is_worse_limit(limit, &items[at]))
        return;
    for (; at > 0 && is_worse_limit(limit, &items[at - 1]); at--)
        items[at] = items[at - 1];
    items[at] = *limit;
}

void doctor_add_limit(struct doctor_space *space, struct bytes prefix,
                      struct doctor_limit limit)
{
    bool is_full = !limit.is_for_each_folder &&
                   (limit.is_refusing ||
                    limit.used_bytes >= LIMIT_WARNING * limit.limit_bytes);
    bool is_too_high = !limit.is_inherited &&
                       !quota_can_honour(space->quota_bytes, limit.limit_bytes);
    char *word;

    if (!is_full && !is_too_high)
        return;
    word = quote_shell_text(prefix);
    limit.name = doctor_text_of(word);
    free(word);
    limit.is_one_key = limit.is_inherited && prefix.len > 0 &&
                       prefix.data[prefix.len - 1] != '/';
    if (is_full)
        rank_limit(&space->full, &limit);
    if (is_too_high)
        rank_limit(&space->too_high, &limit);
}

static const char *describe_refusals(struct diagnosis *d,
                                     const struct doctor_limit *limit)
{
    if (!limit->is_refusing)
        return ". Puts that do not fit are refused.";
    if (limit->refused_bytes == 0)
        return ", and is refusing writes.";
    return diagnosis_format(d, ", and is refusing writes of %s.",
                            diagnosis_size(d, limit->refused_bytes));
}

/* A limit with a key's name would be shared by all keys that begin with that name. */
static const char *remedy_for_limit(struct diagnosis *d,
                                    const struct doctor_limit *limit)
{
    const char *name = limit->name.text;
    const char *raise =
        limit->is_one_key
            ? "raise the limit of all such keys with \"chorad space limit "
              "PREFIX SIZE --each\""
            : diagnosis_format(
                  d, "raise the limit with \"chorad space limit %s SIZE\"",
                  name);

    if (limit->refused_bytes > limit->limit_bytes)
        return diagnosis_format(
            d,
            "Make the client write smaller values, or %s. The finding ends ten "
            "minutes after the last such write.",
            raise);
    return diagnosis_format(d,
                            "Run \"chorad space %s\" to see what fills it. "
                            "Then delete keys and compact the history, or %s.",
                            name, raise);
}

static void report_full_limit(struct diagnosis *d,
                              const struct doctor_limit *limit)
{
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(d, "The prefix %s uses %s of its limit of %s%s",
                                limit->name.text,
                                diagnosis_size(d, limit->used_bytes),
                                diagnosis_size(d, limit->limit_bytes),
                                describe_refusals(d, limit)),
               remedy_for_limit(d, limit), NULL});
}

static void report_high_limit(struct diagnosis *d,
                              const struct doctor_limit *limit)
{
    const char *name = limit->name.text;

    diagnosis_report(
        d,
        (struct finding){
            DOCTOR_WARNING,
            diagnosis_format(
                d,
                "The limit of %s%s is %s, which is more than half of the "
                "%s quota. Writes there can fill the database, and so stop "
                "all applications, before they reach the limit.",
                limit->is_for_each_folder ? "each folder under " : "", name,
                diagnosis_size(d, limit->limit_bytes),
                diagnosis_size(d, d->cluster->space.quota_bytes)),
            diagnosis_format(d,
                             "Lower the limit with \"chorad space limit %s "
                             "SIZE%s\", or raise the quota.",
                             name, limit->is_for_each_folder ? " --each" : ""),
            NULL});
}

void rule_space_limits(struct diagnosis *d)
{
    const struct doctor_space *space = &d->cluster->space;

    if (space->is_denied)
        diagnosis_skip(d, "the user may not read all keys");
    if (space->error.text[0] != '\0')
        diagnosis_fail(d, space->error.text);
    for (size_t i = 0; i < space->full.count; i++)
        report_full_limit(d, &space->full.items[i]);
    if (space->full.has_more)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_WARNING,
                   "Further prefixes are nearly full or refuse writes.",
                   "Run \"chorad space\" to list them. If they are the folders "
                   "of ordinary agents, raise the limit of all of them with "
                   "\"chorad space limit PREFIX SIZE --each\".",
                   NULL});
    for (size_t i = 0; i < space->too_high.count; i++)
        report_high_limit(d, &space->too_high.items[i]);
}

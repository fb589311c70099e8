/* Counts load by name in set-associative Space-Saving tables, one per period. */
#include "chorad/base/top_list.h"

#include <stdlib.h>
#include <string.h>

#define REQUEST_WEIGHT 1024
#define NS_PER_WEIGHT 1024

struct top_set {
    uint64_t hashes[TOP_WAYS]; /* 0: unused */
    uint64_t weights[TOP_WAYS];
    struct top_entry entries[TOP_WAYS];
};

struct top_period {
    uint64_t number; /* its start, divided by TOP_PERIOD_NS */
    struct top_amounts total;
    struct top_set sets[TOP_SETS];
};

struct top_list {
    struct top_period periods[TOP_PERIODS];
};

/* ---- names ---- */

static size_t kept_name_len(struct bytes text)
{
    size_t len = TOP_NAME_MAX;

    if (text.len <= len)
        return text.len;
    /* Do not cut inside a UTF-8 character, which has at most three continuation
     * bytes. */
    while (len > TOP_NAME_MAX - 3 && (text.data[len] & 0xc0) == 0x80)
        len--;
    return len;
}

static uint64_t mix_name_word(uint64_t hash, uint64_t word)
{
    hash = (hash ^ word) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ hash >> 32;
}

/* This runs for each request, so it uses a cheaper hash than map_hash. The
 * list's fixed size bounds the cost of collisions. */
void top_name_set(struct top_name *name, uint64_t seed, uint8_t kind,
                  struct bytes text)
{
    size_t len = kept_name_len(text);
    uint64_t hash = seed;

    *name = (struct top_name){.len = (uint8_t)len, .kind = kind};
    if (len > 0)
        memcpy(name->data, text.data, len);
    for (size_t at = 0; at < len; at += sizeof(uint64_t)) {
        uint64_t word;

        memcpy(&word, name->data + at, sizeof(word));
        hash = mix_name_word(hash, word);
    }
    name->hash = mix_name_word(hash, len << 8 | kind) | UINT64_C(1) << 63;
}

/* ---- counting ---- */

struct top_list *top_list_new(void)
{
    return mem_zalloc(sizeof(struct top_list));
}

static void add_amounts(struct top_amounts *to, const struct top_amounts *more)
{
    to->of[TOP_REQUESTS] += more->of[TOP_REQUESTS];
    to->of[TOP_BYTES] += more->of[TOP_BYTES];
    to->of[TOP_TIME_NS] += more->of[TOP_TIME_NS];
}

static size_t find_or_replace(struct top_set *set, const struct top_name *name)
{
    size_t lightest = 0;

    for (size_t way = 0; way < TOP_WAYS; way++)
        if (set->hashes[way] == name->hash)
            return way;
    for (size_t way = 1; way < TOP_WAYS; way++)
        if (set->weights[way] < set->weights[lightest])
            lightest = way;
    set->hashes[lightest] = name->hash;
    set->entries[lightest] = (struct top_entry){.name = *name};
    return lightest;
}

void top_list_add(struct top_list *list, uint64_t now_ns,
                  const struct top_name *name,
                  const struct top_amounts *amounts)
{
    uint64_t number = now_ns / TOP_PERIOD_NS;
    struct top_period *period = &list->periods[number % TOP_PERIODS];
    struct top_set *set = &period->sets[name->hash % TOP_SETS];
    size_t way;

    if (period->number != number) {
        memset(period, 0, sizeof(*period));
        period->number = number;
    }
    way = find_or_replace(set, name);
    set->weights[way] += amounts->of[TOP_REQUESTS] * REQUEST_WEIGHT +
                         amounts->of[TOP_BYTES] +
                         amounts->of[TOP_TIME_NS] / NS_PER_WEIGHT;
    add_amounts(&set->entries[way].amounts, amounts);
    add_amounts(&period->total, amounts);
}

/* ---- reports ---- */

uint64_t top_window_start_ns(uint64_t now_ns)
{
    uint64_t next = now_ns / TOP_PERIOD_NS + 1;

    return next > TOP_PERIODS ? (next - TOP_PERIODS) * TOP_PERIOD_NS : 0;
}

static void report_period(struct top_report *report,
                          const struct top_period *period)
{
    size_t most = report->n + (size_t)TOP_SETS * TOP_WAYS;

    report->entries =
        mem_realloc(report->entries, most * sizeof(report->entries[0]));
    for (size_t i = 0; i < TOP_SETS; i++)
        for (size_t way = 0; way < TOP_WAYS; way++)
            if (period->sets[i].hashes[way] != 0)
                report->entries[report->n++] = period->sets[i].entries[way];
    add_amounts(&report->total, &period->total);
}

void top_report_add(struct top_report *report, const struct top_list *list,
                    uint64_t now_ns)
{
    uint64_t oldest = top_window_start_ns(now_ns) / TOP_PERIOD_NS;

    for (size_t i = 0; i < TOP_PERIODS; i++)
        if (list->periods[i].number >= oldest)
            report_period(report, &list->periods[i]);
}

static int compare_top_names(const void *first, const void *second)
{
    uint64_t a = ((const struct top_entry *)first)->name.hash;
    uint64_t b = ((const struct top_entry *)second)->name.hash;

    return (a > b) - (a < b);
}

static int compare_top_amounts(const void *first, const void *second, void *arg)
{
    const enum top_measure *by = arg;
    uint64_t a = ((const struct top_entry *)first)->amounts.of[*by];
    uint64_t b = ((const struct top_entry *)second)->amounts.of[*by];

    /* Ties are ordered by hash, so that their order is the same in every
     * report. */
    return a != b ? (a < b) - (a > b) : compare_top_names(first, second);
}

void top_report_sort(struct top_report *report, enum top_measure by)
{
    struct top_entry *entries = report->entries;
    size_t last = 0;

    if (report->n == 0)
        return;
    qsort(entries, report->n, sizeof(entries[0]), compare_top_names);
    for (size_t i = 1; i < report->n; i++) {
        if (entries[i].name.hash == entries[last].name.hash)
            add_amounts(&entries[last].amounts, &entries[i].amounts);
        else
            entries[++last] = entries[i];
    }
    report->n = last + 1;
    qsort_r(entries, report->n, sizeof(entries[0]), compare_top_amounts, &by);
}

void top_report_close(struct top_report *report)
{
    free(report->entries);
    *report = (struct top_report){0};
}

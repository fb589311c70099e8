/* Implements the rule that etcd's data must fit the quota after a migration. It
 * places the sampled records on pages as bbolt and LMDB do. The measurements
 * are in docs/reference/benchmarks.md, "Space compared with etcd". */
#include "internal.h"

#include "chorad/quota_fit.h"

#include <math.h>

#define MODEL_PAGE_BYTES 4096.0
#define MODEL_HEADER_BYTES 16.0
/* The bytes of a record besides the user's key and value: the revision and the
 * other fields of the KeyValue. */
#define MODEL_RECORD_BYTES 33.0
/* No sample is needed if the data would fit after growing by this factor, which
 * is well above the largest growth measured. */
#define GROWTH_MAX 2.0
/* The growth that is assumed for old revisions: the largest one measured. */
#define GROWTH_UNSAMPLED (4.0 / 3)

static double whole_pages(double bytes)
{
    return ceil((MODEL_HEADER_BYTES + bytes) / MODEL_PAGE_BYTES) *
           MODEL_PAGE_BYTES;
}

/* etcd fills a leaf to 90 %, but with at least two records. A leaf can span several pages. */
static void add_to_bbolt(struct doctor_sample *sample, double record)
{
    double element = record + 16;

    if (sample->leaf_records >= 2 &&
        MODEL_HEADER_BYTES + sample->leaf_bytes + element >
            0.9 * MODEL_PAGE_BYTES) {
        sample->etcd_bytes +=
            whole_pages(sample->leaf_bytes) - sample->leaf_bytes;
        sample->leaf_bytes = 0;
        sample->leaf_records = 0;
    }
    sample->etcd_bytes += element;
    sample->leaf_bytes += element;
    sample->leaf_records++;
}

/* LMDB stores the value of a record that exceeds half a page on overflow pages
 * of its own. */
static double bytes_in_lmdb(double record)
{
    double node = record + 14;
    double count = floor((MODEL_PAGE_BYTES - MODEL_HEADER_BYTES) / node);

    return count >= 2 ? MODEL_PAGE_BYTES / count
                      : whole_pages(record - 13) + 36;
}

void doctor_add_to_sample(struct doctor_sample *sample, size_t bytes)
{
    sample->records++;
    add_to_bbolt(sample, (double)bytes + MODEL_RECORD_BYTES);
    sample->chorad_bytes += bytes_in_lmdb((double)bytes + MODEL_RECORD_BYTES);
}

static uint64_t whole_bytes(double bytes)
{
    return (uint64_t)fmin(fmax(bytes, 0), 0x1p60);
}

/* Uses the database's total size and not the size in use, because the data
 * usually grows back into the free pages. */
static bool fits_after_growth(const struct doctor_member *member, double growth)
{
    double size = member->facts[DOCTOR_DB_SIZE];
    struct quota_fit fit = {.quota_bytes =
                                whole_bytes(member->facts[DOCTOR_QUOTA]),
                            .store_bytes = whole_bytes(size * growth),
                            .etcd_bytes = whole_bytes(size)};

    return quota_fit_holds(&fit);
}

bool doctor_needs_sample(const struct doctor_member *member)
{
    return !fits_after_growth(member, GROWTH_MAX);
}

static void report_growth(struct diagnosis *d, double growth)
{
    double size = d->member->facts[DOCTOR_DB_SIZE];
    struct finding finding = {.severity = DOCTOR_WARNING};

    finding.problem = diagnosis_format(
        d,
        "etcd's database of %s may take about %s in chorad, which is too "
        "much for the %s quota.",
        diagnosis_size(d, size), diagnosis_size(d, size * growth),
        diagnosis_size(d, d->member->facts[DOCTOR_QUOTA]));
    finding.remedy = diagnosis_format(
        d, "Start every chorad member with --quota-backend-bytes=%.0f.",
        space_raised_quota(d, d->member->facts));
    diagnosis_report(d, finding);
}

/* The sample covers only the current values. The rest of the used space is history, whose
 * values may have any size. */
static double estimate_growth(const struct doctor_sample *sample)
{
    const double *facts = sample->member->facts;
    double growth = sample->chorad_bytes / sample->etcd_bytes;
    double current =
        facts[DOCTOR_KEYS] * sample->etcd_bytes / (double)sample->records;
    double history = fmax(1 - current / facts[DOCTOR_DB_IN_USE], 0);

    return growth + history * fmax(GROWTH_UNSAMPLED - growth, 0);
}

void rule_migration(struct diagnosis *d)
{
    const struct doctor_sample *sample = &d->cluster->sample;

    d->member = sample->member;
    if (d->member == NULL || !diagnosis_knows(d, DOCTOR_QUOTA) ||
        !doctor_needs_sample(d->member))
        return;
    if (sample->gap.text[0] != '\0')
        diagnosis_fail(d, sample->gap.text);
    if (sample->records > 0 &&
        !fits_after_growth(d->member, estimate_growth(sample)))
        report_growth(d, estimate_growth(sample));
}

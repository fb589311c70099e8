/* Merges the members' records with the store's revisions.
 *
 * Each source has returned only its newest matches of each kind. The merged list of a kind
 * therefore begins after the newest revision that any source has left out. Within that list,
 * a stored revision without a record really has none. A rare change may arrive twice, and is
 * kept if it is within the limit of either kind. */
#include "internal.h"

#include <stdlib.h>

struct merged_record {
    Chorad__AuditRecord *record;
    size_t
        taken; /* the sources list their records from the newest to the oldest */
};

struct audit_merger {
    const Chorad__AuditQuery *query;
    const Chorad__AuditMember *stored; /* newest first */
    bool *is_explained;                /* of each stored revision */
    Chorad__AuditResponse *out;
    struct merged_record *merged;
    size_t n;
    int64_t omitted[AUDIT_KINDS]; /* the newest revision that is left out */
};

static void take_merged_record(struct audit_merger *m,
                               Chorad__AuditRecord *record)
{
    m->merged[m->n] = (struct merged_record){record, m->n};
    m->n++;
}

static void note_omitted(struct audit_merger *m, size_t kind, int64_t revision)
{
    m->out->has_more = true;
    if (revision > m->omitted[kind])
        m->omitted[kind] = revision;
}

static void note_coverage(struct audit_merger *m,
                          const Chorad__AuditMember *source)
{
    for (size_t kind = 0; kind < source->n_coverage && kind < AUDIT_KINDS;
         kind++)
        if (source->coverage[kind]->has_more)
            note_omitted(m, kind, source->coverage[kind]->omitted_revision);
}

/* Finds the last revision before the query's time. If a wrong clock makes the members disagree,
 * the lower revision counts, so that the store shows the others. */
static void find_revision_before(Chorad__AuditResponse *out)
{
    for (size_t i = 0; i < out->n_members; i++)
        if (out->members[i]->revision_before > out->revision_before)
            out->revision_before = out->members[i]->revision_before;
    for (size_t i = 0; i < out->n_members; i++) {
        int64_t within = out->members[i]->revision_within;

        if (within > 0 && within <= out->revision_before) {
            out->revision_before = within - 1;
            out->has_wrong_times = true;
        }
    }
}

static int compare_with_stored(const void *revision, const void *item)
{
    int64_t x = *(const int64_t *)revision;
    int64_t y = (*(Chorad__AuditRecord *const *)item)->revision;

    return (x < y) - (x > y);
}

static bool explains_stored_keys(const Chorad__AuditRecord *record,
                                 const Chorad__AuditRecord *stored)
{
    for (size_t i = 0; i < stored->n_keys; i++) {
        bool is_explained = false;

        for (size_t j = 0; j < record->n_keys && !is_explained; j++)
            is_explained = (record->keys[j]->op == stored->keys[i]->op ||
                            record->keys[j]->op == AUDIT_OP_CHANGE) &&
                           audit_keys_overlap(record->keys[j], stored->keys[i]);
        if (!is_explained)
            return false;
    }
    return true;
}

static bool has_only_ranges(const Chorad__AuditRecord *record)
{
    for (size_t i = 0; i < record->n_keys; i++)
        if (record->keys[i]->range_end.len == 0)
            return false;
    return true;
}

/* Returns whether the store's limit may have left out the record's revision. */
static bool is_beyond_stored(const struct audit_merger *m,
                             const Chorad__AuditRecord *record)
{
    size_t kind = audit_has_deleted_key(record) ? AUDIT_DELETES : AUDIT_PUTS;

    return kind < m->stored->n_coverage &&
           record->revision <= m->stored->coverage[kind]->omitted_revision;
}

/* The store knows exactly which keys a revision has changed, while a record may only have a
 * range. Returns false if the record is not to be shown. One that contradicts the store is of a
 * revision that has been reused, as after a rollback to a copy of the data. */
static bool confirm_by_store(struct audit_merger *m,
                             Chorad__AuditRecord *record)
{
    bool is_stored_whole = record->revision > m->out->compacted_revision &&
                           record->revision <= m->out->revision;
    Chorad__AuditRecord **stored = NULL;

    if (m->stored->n_records > 0)
        stored = (void *)bsearch(
            &record->revision, (const void *)m->stored->records,
            m->stored->n_records, sizeof(void *), compare_with_stored);
    if (stored == NULL &&
        (!is_stored_whole || (record->is_rare && is_beyond_stored(m, record))))
        return true;
    if (stored == NULL &&
        (has_only_ranges(record) || record->revision <= m->omitted[AUDIT_PUTS]))
        return false;
    record->other_timeline =
        stored == NULL || !explains_stored_keys(record, *stored);
    if (record->other_timeline)
        return true;
    m->is_explained[stored - m->stored->records] = true;
    record->is_stored = true;
    if (is_stored_whole) {
        if (record->n_keys == 1 && (*stored)->n_keys == 1)
            (*stored)->keys[0]->version = record->keys[0]->version;
        record->keys = (*stored)->keys;
        record->n_keys = (*stored)->n_keys;
    }
    return true;
}

/* Members that share a directory by mistake return each other's lines. */
static bool is_of_another_member(const Chorad__AuditResponse *response,
                                 const Chorad__AuditMember *source,
                                 const Chorad__AuditRecord *record)
{
    for (size_t i = 0; i < response->n_members; i++)
        if (response->members[i]->id == record->member)
            return record->member != source->id &&
                   response->members[i]->error[0] == '\0';
    return false;
}

static void merge_member_record(struct audit_merger *m,
                                Chorad__AuditRecord *record)
{
    int64_t omitted;

    if ((unsigned)record->kind >= AUDIT_KINDS)
        return;
    omitted = m->omitted[record->kind];
    record->is_rare = record->kind != audit_plain_kind(record->kind);
    record->kind = audit_plain_kind(record->kind);
    if (!record->other_timeline) {
        /* Records without a revision can share their position with an omitted one. */
        if (record->revision != 0 ? record->revision <= omitted
                                  : record->after_revision < omitted)
            return;
        /* The store is not searched for a user. */
        if (record->revision != 0 && m->query->user.len == 0 &&
            !confirm_by_store(m, record))
            return;
    }
    take_merged_record(m, record);
}

static void merge_unexplained(struct audit_merger *m)
{
    for (size_t i = 0; i < m->stored->n_records; i++) {
        Chorad__AuditRecord *record = m->stored->records[i];

        /* The record of a put is among the deletes if its transaction has a delete. */
        if (m->is_explained[i] || record->revision <= m->out->revision_before ||
            record->revision <= m->omitted[record->kind] ||
            record->revision <= m->omitted[audit_rare_kind(record->kind)] ||
            record->revision <= m->omitted[AUDIT_DELETES])
            continue;
        take_merged_record(m, record);
        if (record->revision > m->query->stored_after &&
            record->revision <= m->query->stored_until)
            m->out->needs_full_search = true;
    }
}

#define ORDER_BY(x, y)                                                         \
    if ((x) != (y))                                                            \
    return (x) < (y) ? -1 : 1

static int compare_merged_records(const void *a, const void *b)
{
    const struct merged_record *first = a;
    const struct merged_record *second = b;
    const Chorad__AuditRecord *x = first->record;
    const Chorad__AuditRecord *y = second->record;

    ORDER_BY(!x->other_timeline, !y->other_timeline);
    if (x->other_timeline)
        ORDER_BY(x->time, y->time);
    ORDER_BY(audit_position(x), audit_position(y));
    ORDER_BY(x->revision == 0, y->revision == 0);
    ORDER_BY(x->time, y->time);
    ORDER_BY(x->member, y->member);
    ORDER_BY(x->is_rare, y->is_rare);
    ORDER_BY(second->taken, first->taken);
    return 0;
}

static bool is_copy_of(const Chorad__AuditRecord *copy,
                       const Chorad__AuditRecord *record)
{
    return copy->is_rare && copy->revision == record->revision &&
           copy->time == record->time && copy->member == record->member;
}

/* Gives the newest records of each kind to the response. A copy replaces its original, which
 * is sorted just before it. */
static void trim_merged_records(struct audit_merger *m)
{
    Chorad__AuditResponse *out = m->out;
    size_t kept[AUDIT_KINDS] = {0};
    size_t first = m->n;

    for (size_t i = m->n; i > 0; i--) {
        Chorad__AuditRecord *record = m->merged[i - 1].record;
        bool fits = kept[record->kind]++ < audit_limit(m->query);

        if (record->is_rare)
            fits =
                kept[audit_rare_kind(record->kind)]++ < audit_limit(m->query);
        if (record->is_rare && i > 1 &&
            is_copy_of(record, m->merged[i - 2].record))
            i--;
        if (fits)
            out->records[--first] = record;
        else
            note_omitted(m, record->kind,
                         record->other_timeline ? 0 : audit_position(record));
    }
    out->records += first;
    out->n_records = m->n - first;
}

void audit_merge(const Chorad__AuditQuery *query,
                 const Chorad__AuditMember *stored,
                 Chorad__AuditResponse *response, struct arena *arena)
{
    struct audit_merger m = {.query = query,
                             .stored = stored,
                             .is_explained =
                                 arena_zalloc(arena, stored->n_records + 1),
                             .out = response};
    size_t most = stored->n_records + 1;

    for (size_t i = 0; i < response->n_members; i++) {
        note_coverage(&m, response->members[i]);
        most += response->members[i]->n_records;
    }
    find_revision_before(response);
    /* A compaction during the search may have removed revisions whose records were skipped. */
    response->needs_full_search =
        query->stored_until > 0 &&
        response->compacted_revision > query->stored_after;
    /* The store does not know the query's time, so it has also counted older revisions. */
    for (size_t kind = 0; kind < stored->n_coverage; kind++)
        if (stored->coverage[kind]->omitted_revision >
            response->revision_before)
            note_omitted(&m, kind, stored->coverage[kind]->omitted_revision);
    m.merged = arena_alloc(arena, most * sizeof(*m.merged));
    response->records = (void *)arena_alloc(arena, most * sizeof(void *));
    for (size_t i = 0; i < response->n_members; i++) {
        Chorad__AuditMember *member = response->members[i];

        for (size_t j = 0; j < member->n_records; j++)
            if (!is_of_another_member(response, member, member->records[j]))
                merge_member_record(&m, member->records[j]);
        member->n_records = 0;
    }
    merge_unexplained(&m);
    qsort(m.merged, m.n, sizeof(*m.merged), compare_merged_records);
    trim_merged_records(&m);
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++)
        if (m.omitted[kind] > response->next_until_revision)
            response->next_until_revision = m.omitted[kind];
}

/* Merges the members' records with the store's revisions.
 *
 * Each source has returned only its newest matches of each kind. The merged list of a kind
 * therefore begins after the newest revision that any source has left out. Within that list,
 * a stored revision without a record really has none. */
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
    int64_t revision_before;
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
    if (source->revision_before > m->revision_before)
        m->revision_before = source->revision_before;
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
    if (stored == NULL && !is_stored_whole)
        return true;
    if (stored == NULL &&
        (has_only_ranges(record) || record->revision <= m->omitted[AUDIT_PUTS]))
        return false;
    record->other_timeline =
        stored == NULL || !explains_stored_keys(record, *stored);
    if (record->other_timeline)
        return true;
    m->is_explained[stored - m->stored->records] = true;
    if (is_stored_whole) {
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
    if ((unsigned)record->kind >= AUDIT_KINDS)
        return;
    if (!record->other_timeline) {
        int64_t omitted = m->omitted[record->kind];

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
        if (!m->is_explained[i] && record->revision > m->revision_before &&
            record->revision > m->omitted[record->kind] &&
            record->revision > m->omitted[AUDIT_DELETES])
            take_merged_record(m, record);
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
    ORDER_BY(second->taken, first->taken);
    return 0;
}

/* Gives the newest records of each kind to the response. */
static void trim_merged_records(struct audit_merger *m)
{
    Chorad__AuditResponse *out = m->out;
    size_t kept[AUDIT_KINDS] = {0};
    size_t first = m->n;

    for (size_t i = m->n; i > 0; i--) {
        Chorad__AuditRecord *record = m->merged[i - 1].record;

        if (kept[record->kind]++ < audit_limit(m->query))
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
    /* The store does not know the query's time, so it has also counted older revisions. */
    for (size_t kind = 0; kind < stored->n_coverage; kind++)
        if (stored->coverage[kind]->omitted_revision > m.revision_before)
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

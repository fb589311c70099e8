/* Lists the newest revisions that the store has for a query. A first pass over the index
 * chooses the revisions, and a second one collects their keys. */
#include "internal.h"

#include <stdlib.h>

/* The newest revisions with puts, or with deletes. One beyond the limit shows that older
 * ones exist. */
struct newest_revisions {
    int64_t *items;
    size_t n;
    size_t wanted;
    int64_t floor; /* no revision up to this one is among them */
};

struct stored_revision {
    int64_t revision;
    struct audit_keys keys;
};

struct store_search {
    struct newest_revisions newest[2]; /* indexed by AuditKind */
    struct stored_revision *rows;      /* newest first */
    size_t n;
};

static int compare_newest_first(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a;
    int64_t y = *(const int64_t *)b;

    return (x < y) - (x > y);
}

/* Sorts the revisions, and removes duplicates. Returns how many are left. */
static size_t sort_unique_revisions(int64_t *items, size_t n)
{
    size_t kept = 0;

    qsort(items, n, sizeof(*items), compare_newest_first);
    for (size_t i = 0; i < n; i++)
        if (kept == 0 || items[i] != items[kept - 1])
            items[kept++] = items[i];
    return kept;
}

static void trim_newest(struct newest_revisions *newest)
{
    newest->n = sort_unique_revisions(newest->items, newest->n);
    if (newest->n >= newest->wanted) {
        newest->n = newest->wanted;
        newest->floor = newest->items[newest->n - 1];
    }
}

static void choose_stored_revision(void *arg, struct bytes key,
                                   int64_t revision, bool tombstone)
{
    struct store_search *s = arg;
    struct newest_revisions *newest =
        &s->newest[tombstone ? AUDIT_DELETES : AUDIT_PUTS];

    (void)key;
    if (revision <= newest->floor)
        return;
    newest->items[newest->n++] = revision;
    if (newest->n == 2 * newest->wanted)
        trim_newest(newest);
}

static void collect_stored_key(void *arg, struct bytes key, int64_t revision,
                               bool tombstone)
{
    const struct store_search *s = arg;
    /* A row begins with its revision. */
    struct stored_revision *row = bsearch(
        &revision, s->rows, s->n, sizeof(*s->rows), compare_newest_first);

    if (row != NULL)
        audit_keys_add(&row->keys, tombstone ? AUDIT_OP_DELETE : AUDIT_OP_PUT,
                       key, bytes_of("", 0), 1);
}

/* Makes a row for each chosen revision, and records what the limit has left out. */
static void make_stored_rows(struct store_search *s,
                             Chorad__AuditMember *result, struct arena *arena)
{
    int64_t *all = arena_alloc(arena, 2 * s->newest[0].wanted * sizeof(*all));

    result->coverage = (void *)arena_alloc(arena, 2 * sizeof(void *));
    for (size_t kind = 0; kind < 2; kind++) {
        struct newest_revisions *newest = &s->newest[kind];
        Chorad__AuditCoverage *coverage = arena_alloc(arena, sizeof(*coverage));

        trim_newest(newest);
        chorad__audit_coverage__init(coverage);
        coverage->has_more = newest->n == newest->wanted;
        coverage->omitted_revision = newest->floor;
        result->coverage[result->n_coverage++] = coverage;
        for (size_t i = 0; i < newest->n - (size_t)coverage->has_more; i++)
            all[s->n++] = newest->items[i];
    }
    s->n = sort_unique_revisions(all, s->n);
    s->rows = arena_alloc(arena, (s->n + 1) * sizeof(*s->rows));
    for (size_t i = 0; i < s->n; i++)
        s->rows[i] = (struct stored_revision){all[i], {.arena = arena}};
}

static void add_stored_records(const struct store_search *s,
                               Chorad__AuditMember *result, struct arena *arena)
{
    result->records = (void *)arena_alloc(arena, (s->n + 1) * sizeof(void *));
    for (size_t i = 0; i < s->n; i++) {
        Chorad__AuditRecord *record = arena_alloc(arena, sizeof(*record));

        chorad__audit_record__init(record);
        record->revision = s->rows[i].revision;
        record->is_stored = true;
        audit_keys_finish(&s->rows[i].keys, record);
        /* A compaction may have removed the revision between the passes. */
        if (record->n_keys > 0)
            result->records[result->n_records++] = record;
    }
}

Chorad__AuditMember *audit_search_store(struct mvcc_reader *reader,
                                        const Chorad__AuditQuery *query,
                                        int64_t revision, struct arena *arena)
{
    Chorad__AuditMember *result = arena_alloc(arena, sizeof(*result));
    const struct bytes all_keys = bytes_of("", 1);
    struct mvcc_search search = {
        .key = query->key.len > 0 ? codec_bytes(query->key) : all_keys,
        .end = query->key.len > 0 ? codec_bytes(query->range_end) : all_keys,
        .from = query->from_revision,
        .to = query->until_revision > 0 && query->until_revision < revision
                  ? query->until_revision
                  : revision};
    struct store_search s = {0};

    chorad__audit_member__init(result);
    for (size_t kind = 0; kind < 2; kind++) {
        s.newest[kind].wanted = audit_limit(query) + 1;
        s.newest[kind].items =
            arena_alloc(arena, 2 * s.newest[kind].wanted * sizeof(int64_t));
    }
    mvcc_visit_revisions(reader, &search, choose_stored_revision, &s);
    make_stored_rows(&s, result, arena);
    if (s.n > 0) {
        search.from = s.rows[s.n - 1].revision;
        mvcc_visit_revisions(reader, &search, collect_stored_key, &s);
    }
    add_stored_records(&s, result, arena);
    return result;
}

/* Lists the limits under a prefix with their usage, and finds the folders at their limit. */
#include "internal.h"

#include "chorad/base/clock.h"

#include <stdlib.h>

/* A limit with less free space than both of these refuses ordinary writes. */
#define SPARE_BYTES_MIN 1000
#define SPARE_SHARE_MIN 100 /* as a divisor */
/* Bounds a list with many folder limits, each of which has many full folders. */
#define LISTED_FOLDERS_MAX 1000

struct listing {
    struct space_limits *limits;
    struct bytes prefix;
    struct space_limit_list *list;
    uint64_t now_ns;
    size_t steps_left;
    size_t folders; /* that the searches have listed */
};

static struct bytes copy_name(struct space_limit_list *list, struct bytes name)
{
    return bytes_of(arena_dup(&list->arena, name.data, name.len), name.len);
}

static bool overlaps(struct bytes a, struct bytes b)
{
    return bytes_has_prefix(a, b) || bytes_has_prefix(b, a);
}

/* `refusals` may be NULL. */
static void add_listed_limit(struct listing *l, struct space_limit limit,
                             const struct refusal_record *refusals)
{
    struct space_limit_list *list = l->list;
    uint64_t needed = limit.limit_bytes / SPARE_SHARE_MIN + 1;

    if (needed > SPARE_BYTES_MIN)
        needed = SPARE_BYTES_MIN;
    if (refusals != NULL) {
        uint64_t bytes = atomic_load(&refusals->last_bytes);

        limit.refusals = atomic_load(&refusals->count);
        if (refusal_is_recent(refusals, l->now_ns) &&
            limit.used_bytes + bytes > limit.limit_bytes)
            limit.refused_bytes = bytes;
    }
    limit.is_refusing = limit.refused_bytes > 0 ||
                        limit.used_bytes + needed > limit.limit_bytes;
    limit.prefix = copy_name(list, limit.prefix);
    list->limits =
        mem_grow(list->limits, &list->cap, list->n + 1, sizeof(limit));
    list->limits[list->n++] = limit;
}

static void list_entry(struct listing *l, const struct limit_entry *entry)
{
    struct space_limit_list *list = l->list;

    if (entry->limit_bytes != NO_LIMIT)
        add_listed_limit(l,
                         (struct space_limit){
                             .prefix = entry->prefix,
                             .limit_bytes = entry->limit_bytes,
                             .used_bytes = mvcc_usage_bytes(mvcc_usage(
                                 l->limits->mvcc, entry->prefix, entry->end))},
                         &entry->refusals);
    if (entry->folder_limit_bytes == NO_LIMIT)
        return;
    list->folder_limits =
        mem_grow(list->folder_limits, &list->cap_folder_limits,
                 list->n_folder_limits + 1, sizeof(*list->folder_limits));
    list->folder_limits[list->n_folder_limits++] =
        (struct space_folder_limit){.prefix = copy_name(list, entry->prefix),
                                    .limit_bytes = entry->folder_limit_bytes};
}

/* Needs the table's lock. Returns NO_LIMIT if the folder inherits none. */
static uint64_t inherited_bytes(const struct space_limits *limits,
                                struct limited_folder folder)
{
    return limit_inherited_by(limit_table_find(&limits->table, folder.name),
                              folder);
}

static struct space_limit inherited_limit(const struct listing *l,
                                          struct limited_folder folder)
{
    return (struct space_limit){
        .prefix = folder.name,
        .limit_bytes = inherited_bytes(l->limits, folder),
        .used_bytes =
            mvcc_usage_bytes(limited_folder_usage(l->limits->mvcc, folder, 0)),
        .inherited_len = folder.prefix_len};
}

static void list_tracked_folder(struct listing *l,
                                const struct tracked_folder *slot)
{
    const struct limited_folder folder = folder_of_slot(slot);
    struct space_limit limit;

    if (slot->name_len == 0 || !(bytes_has_prefix(folder.name, l->prefix) ||
                                 limited_folder_has(folder, l->prefix)))
        return;
    limit = inherited_limit(l, folder);
    if (limit.limit_bytes != NO_LIMIT &&
        (limit.used_bytes >= nearly_full_bytes(limit.limit_bytes) ||
         refusal_is_recent(&slot->refusals, l->now_ns)))
        add_listed_limit(l, limit, &slot->refusals);
}

static void list_without_search(struct listing *l)
{
    struct space_limits *limits = l->limits;

    *l->list = (struct space_limit_list){0};
    l->now_ns = clock_mono_ns();
    space_limits_lock_table(limits);
    for (size_t i = 0; i < limits->table.n; i++)
        if (overlaps(limits->table.entries[i].prefix, l->prefix))
            list_entry(l, &limits->table.entries[i]);
    pthread_mutex_lock(&limits->tracked_lock);
    for (size_t i = 0; i < TRACKED_FOLDERS_MAX; i++)
        list_tracked_folder(l, &limits->tracked[i]);
    pthread_mutex_unlock(&limits->tracked_lock);
    pthread_rwlock_unlock(&limits->lock);
}

/* ---- the search for full folders, which holds the table's lock only briefly ---- */

struct ranking {
    struct space_limits *limits;
    struct space_folders fullest;
};

static void rank_full_folder(void *arg, struct limited_folder folder,
                             struct mvcc_usage usage)
{
    struct ranking *ranking = arg;

    space_limits_lock_table(ranking->limits);
    if (inherited_bytes(ranking->limits, folder) != NO_LIMIT)
        space_folders_add(&ranking->fullest, folder.name, usage);
    pthread_rwlock_unlock(&ranking->limits->lock);
}

static void list_full_folders(struct listing *l, struct bytes start,
                              struct space_folder_limit *rule)
{
    struct ranking ranking = {l->limits, {.rows_max = SPACE_FULL_FOLDERS_MAX}};
    const struct space_folders *fullest = &ranking.fullest;

    limited_folders_search(
        l->limits->mvcc,
        &(struct folder_search){start, rule->prefix.len,
                                nearly_full_bytes(rule->limit_bytes),
                                &l->steps_left, rank_full_folder, &ranking});
    space_folders_end(&ranking.fullest);
    rule->full_folders = fullest->n + fullest->smaller_rows;
    for (size_t i = 0; i < fullest->n && l->folders < LISTED_FOLDERS_MAX;
         i++, l->folders++) {
        const struct space_row *row = &fullest->rows[i];

        add_listed_limit(l,
                         (struct space_limit){
                             .prefix = bytes_of(row->name.data, row->name.len),
                             .limit_bytes = rule->limit_bytes,
                             .used_bytes = mvcc_usage_bytes(row->usage),
                             .inherited_len = rule->prefix.len},
                         NULL);
    }
    space_folders_close(&ranking.fullest);
}

static void list_folders_of(struct listing *l, struct space_folder_limit *rule)
{
    struct bytes start =
        l->prefix.len > rule->prefix.len ? l->prefix : rule->prefix;
    struct limited_folder around = limited_folder_of(start, rule->prefix.len);
    struct space_limit limit;

    if (limited_folder_is_key(around)) {
        list_full_folders(l, start, rule);
        return;
    }
    space_limits_lock_table(l->limits);
    limit = inherited_limit(l, around);
    pthread_rwlock_unlock(&l->limits->lock);
    if (limit.limit_bytes == NO_LIMIT)
        return;
    rule->full_folders =
        limit.used_bytes >= nearly_full_bytes(limit.limit_bytes);
    add_listed_limit(l, limit, NULL);
}

/* ---- the order ---- */

static int compare_listed_limits(const void *a, const void *b)
{
    const struct space_limit *x = a;
    const struct space_limit *y = b;
    int order = bytes_cmp(x->prefix, y->prefix);

    return order != 0
               ? order
               : (x->refusals < y->refusals) - (x->refusals > y->refusals);
}

/* A search also finds tracked folders. Of the two entries, the one with the refusals stays. */
static void sort_listed_limits(struct space_limit_list *list)
{
    size_t all = list->n;

    if (all > 1)
        qsort(list->limits, all, sizeof(*list->limits), compare_listed_limits);
    list->n = 0;
    for (size_t i = 0; i < all; i++)
        if (list->n == 0 || bytes_cmp(list->limits[list->n - 1].prefix,
                                      list->limits[i].prefix) != 0)
            list->limits[list->n++] = list->limits[i];
}

void space_limits_list_tracked(struct space_limits *limits,
                               struct space_limit_list *list)
{
    list_without_search(&(struct listing){.limits = limits, .list = list});
    sort_listed_limits(list);
}

void space_limits_list(struct space_limits *limits, struct bytes prefix,
                       size_t steps_max, struct space_limit_list *list)
{
    struct listing l = {.limits = limits,
                        .prefix = prefix,
                        .list = list,
                        .steps_left = steps_max};

    list_without_search(&l);
    for (size_t i = 0; i < list->n_folder_limits; i++)
        list_folders_of(&l, &list->folder_limits[i]);
    sort_listed_limits(list);
}

void space_limit_list_close(struct space_limit_list *list)
{
    free(list->limits);
    free(list->folder_limits);
    arena_close(&list->arena);
}

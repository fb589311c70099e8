/* Decides whether puts fit the limits of their prefixes and folders. */
#include "internal.h"

#include <stdlib.h>

/* What a record has besides its key and value: tags, lengths, revisions and a lease. */
#define RECORD_FIELDS_BYTES 32

/* The puts are sorted, so those of one limit are adjacent. Each limit is checked at its first
 * put, together with the following ones. */
struct admission {
    struct space_limits *limits;
    const struct space_put *put;
    const struct space_put *end;
    struct bytes previous_key; /* empty at the first put */
    struct space_refusal *refusal;
    struct space_limit *nearly_full;
};

static uint64_t record_bytes(const struct space_limits *limits,
                             const struct space_put *put)
{
    uint64_t bytes = put->key.len + put->value_len;

    if (put->keeps_value) {
        const struct limited_folder only_key = {put->key, put->key.len};

        bytes = limited_folder_usage(limits->mvcc, only_key, 0).live_bytes;
    }
    return bytes + RECORD_FIELDS_BYTES;
}

/* `limit` lacks only the used bytes. */
static int check_room(const struct admission *a, struct space_limit limit,
                      struct mvcc_usage usage, uint64_t added_bytes)
{
    limit.used_bytes = mvcc_usage_bytes(usage);
    if (limit.used_bytes + added_bytes <= limit.limit_bytes)
        return 0;
    *a->refusal = (struct space_refusal){limit, added_bytes,
                                         usage.live_bytes + added_bytes <=
                                             limit.limit_bytes};
    return ERR_SPACE_LIMIT;
}

/* Measuring the prefix takes the index's lock. That is not needed again until the member
 * has applied, under all prefixes together, as many bytes as this one had free. */
static int check_prefix_limit(const struct admission *a,
                              struct limit_entry *entry)
{
    uint64_t applied = mvcc_added_bytes(a->limits->mvcc);
    struct mvcc_usage usage;
    uint64_t bytes = 0;
    int err;

    if (entry->limit_bytes == NO_LIMIT ||
        bytes_has_prefix(a->previous_key, entry->prefix))
        return 0;
    for (const struct space_put *put = a->put;
         put < a->end && bytes_has_prefix(put->key, entry->prefix); put++)
        bytes += record_bytes(a->limits, put);
    if (applied + bytes <= atomic_load(&entry->fits_until))
        return 0;
    usage = mvcc_usage(a->limits->mvcc, entry->prefix, entry->end);
    err = check_room(a,
                     (struct space_limit){.prefix = bytes_of(a->put->key.data,
                                                             entry->prefix.len),
                                          .limit_bytes = entry->limit_bytes},
                     usage, bytes);
    if (err == 0)
        atomic_store(&entry->fits_until,
                     applied + entry->limit_bytes - mvcc_usage_bytes(usage));
    return err;
}

/* A folder has no state that could save the measurement, so each put takes the index's lock. */
static int check_folder_limit(const struct admission *a,
                              const struct limit_entry *entry,
                              const struct limit_entry *innermost)
{
    struct space_limit limit = {.limit_bytes = entry->folder_limit_bytes,
                                .inherited_len = entry->prefix.len};
    const uint64_t full_bytes = nearly_full_bytes(limit.limit_bytes);
    struct limited_folder folder;
    struct mvcc_usage usage;
    uint64_t bytes = 0;

    if (limit.limit_bytes == NO_LIMIT)
        return 0;
    folder = limited_folder_of(a->put->key, entry->prefix.len);
    if (limited_folder_has(folder, a->previous_key) ||
        limit_inherited_by(innermost, folder) == NO_LIMIT)
        return 0;
    for (const struct space_put *put = a->put;
         put < a->end && limited_folder_has(folder, put->key); put++)
        bytes += record_bytes(a->limits, put);
    /* The exact usage matters only if the folder would be nearly full. */
    usage = limited_folder_usage(a->limits->mvcc, folder,
                                 bytes < full_bytes ? full_bytes - bytes : 0);
    limit.prefix = folder.name;
    if (mvcc_usage_bytes(usage) >= full_bytes)
        *a->nearly_full = limit;
    return check_room(a, limit, usage, bytes);
}

/* The innermost limit comes first, so that a refusal names it. */
static int check_limits_of_put(const struct admission *a)
{
    struct limit_entry *innermost =
        limit_table_find(&a->limits->table, a->put->key);

    for (struct limit_entry *entry = innermost; entry != NULL;
         entry = entry->parent)
        if (check_folder_limit(a, entry, innermost) < 0 ||
            check_prefix_limit(a, entry) < 0)
            return ERR_SPACE_LIMIT;
    return 0;
}

static int compare_puts(const void *a, const void *b)
{
    return bytes_cmp(((const struct space_put *)a)->key,
                     ((const struct space_put *)b)->key);
}

int space_limits_admit(struct space_limits *limits, struct space_put *puts,
                       size_t n, struct space_refusal *refusal,
                       struct space_limit *nearly_full)
{
    struct admission a = {
        .limits = limits, .refusal = refusal, .nearly_full = nearly_full};
    int err = 0;

    if (n > 1)
        qsort(puts, n, sizeof(*puts), compare_puts);
    space_limits_lock_table(limits);
    for (size_t i = 0; i < n && err == 0; i++) {
        a.put = &puts[i];
        a.end = puts + n;
        err = check_limits_of_put(&a);
        a.previous_key = puts[i].key;
    }
    pthread_rwlock_unlock(&limits->lock);
    return err;
}

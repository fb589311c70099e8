/* Records, logs and words the refusal of a write, and tracks the folders at their limit. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/quote.h"
#include "chorad/base/size.h"

#include <stdlib.h>
#include <string.h>

#define LOG_EVERY_NS (10 * NS_PER_S)

static void record_refusal(struct refusal_record *refusals, uint64_t bytes,
                           uint64_t now_ns)
{
    atomic_store(&refusals->last_bytes, bytes);
    atomic_store(&refusals->last_ns, now_ns);
    atomic_fetch_add(&refusals->count, 1);
}

bool refusal_is_recent(const struct refusal_record *refusals, uint64_t now_ns)
{
    return atomic_load(&refusals->count) > 0 &&
           atomic_load(&refusals->last_ns) + REFUSAL_RECENT_NS > now_ns;
}

/* A folder keeps its slot for a while, so that Prometheus does not get new series at each scrape.
 * But a folder that refuses writes displaces one that is only nearly full. */
static bool is_slot_available(const struct tracked_folder *slot,
                              bool is_for_refusal, uint64_t now_ns)
{
    return slot->name_len == 0 || slot->seen_ns + REFUSAL_RECENT_NS <= now_ns ||
           (is_for_refusal && !refusal_is_recent(&slot->refusals, now_ns));
}

/* Returns the folder's slot, or NULL if it has none and none is available. */
static struct tracked_folder *claim_folder_slot(struct space_limits *limits,
                                                struct limited_folder folder,
                                                bool is_for_refusal,
                                                uint64_t now_ns)
{
    struct tracked_folder *oldest = NULL;

    for (size_t i = 0; i < TRACKED_FOLDERS_MAX; i++) {
        struct tracked_folder *slot = &limits->tracked[i];

        if (slot->prefix_len == folder.prefix_len &&
            bytes_cmp(folder_of_slot(slot).name, folder.name) == 0)
            return slot;
        if (is_slot_available(slot, is_for_refusal, now_ns) &&
            (oldest == NULL || slot->seen_ns < oldest->seen_ns))
            oldest = slot;
    }
    if (oldest != NULL) {
        *oldest = (struct tracked_folder){.name_len = folder.name.len,
                                          .prefix_len = folder.prefix_len};
        memcpy(oldest->name, folder.name.data, folder.name.len);
    }
    return oldest;
}

void space_limits_track(struct space_limits *limits,
                        const struct space_limit *limit, uint64_t refused_bytes)
{
    const struct limited_folder folder = {limit->prefix, limit->inherited_len};
    uint64_t now_ns = clock_mono_ns();
    struct tracked_folder *slot;

    if (folder.name.len > TRACKED_NAME_MAX)
        return;
    pthread_mutex_lock(&limits->tracked_lock);
    slot = claim_folder_slot(limits, folder, refused_bytes > 0, now_ns);
    if (slot != NULL) {
        slot->seen_ns = now_ns;
        if (refused_bytes > 0)
            record_refusal(&slot->refusals, refused_bytes, now_ns);
    }
    pthread_mutex_unlock(&limits->tracked_lock);
}

static void count_refusal(struct space_limits *limits,
                          const struct space_refusal *refusal, uint64_t now_ns)
{
    const struct space_limit *limit = &refusal->limit;
    struct limit_entry *entry;

    if (limit->inherited_len > 0) {
        space_limits_track(limits, limit, refusal->added_bytes);
        return;
    }
    space_limits_lock_table(limits);
    entry = limit_table_get(&limits->table, limit->prefix);
    if (entry != NULL)
        record_refusal(&entry->refusals, refusal->added_bytes, now_ns);
    pthread_rwlock_unlock(&limits->lock);
}

/* An application reads this text, so it leaves the remedies to the operator. "chorad undo"
 * replaces the part after the semicolon. */
static char *refusal_text(const struct space_refusal *refusal,
                          struct bytes name)
{
    char *used = size_text(refusal->limit.used_bytes);
    char *limit = size_text(refusal->limit.limit_bytes);
    char *added = size_text(refusal->added_bytes);
    struct buf text = {0};

    buf_printf(&text, "%s: the prefix ", err_text(ERR_SPACE_LIMIT));
    quote_bytes(&text, name);
    buf_printf(&text,
               " uses %s of its limit of %s, and the write would add %s; old "
               "revisions count too, so write less and retry later, or ask "
               "the cluster's operator to raise the limit",
               used, limit, added);
    buf_append(&text, "", 1);
    free(used);
    free(limit);
    free(added);
    return (char *)text.data;
}

char *space_limits_report(struct space_limits *limits,
                          const struct space_refusal *refusal)
{
    const struct space_limit *limit = &refusal->limit;
    uint64_t due_ns = atomic_load(&limits->log_due_ns);
    uint64_t now_ns = clock_mono_ns();
    struct bytes name = limit->prefix;

    /* A folder's name comes from the client, and the text must fit into a header. */
    if (name.len > TRACKED_NAME_MAX)
        name.len = TRACKED_NAME_MAX;
    count_refusal(limits, refusal, now_ns);
    if (refusal->fits_without_history)
        mvcc_overtake_watchers(limits->mvcc);
    if (now_ns >= due_ns &&
        atomic_compare_exchange_strong(&limits->log_due_ns, &due_ns,
                                       now_ns + LOG_EVERY_NS))
        log_warn("refusing writes under a prefix that has reached its limit",
                 LOG_BYTES("prefix", name.data, name.len),
                 LOG_U64("used-bytes", limit->used_bytes),
                 LOG_U64("limit-bytes", limit->limit_bytes),
                 LOG_STR("remedy", "run `chorad space PREFIX` to see what "
                                   "fills it"));
    return refusal_text(refusal, name);
}

/* Lists parts of a history. A whole history can have 300,000 segments, which would take
 * too long for a new leader and too much memory. */
#include "internal.h"

#include <inttypes.h>
#include <stdio.h>

/* The search for another history gives up after this many unrelated names. */
#define UNRELATED_NAMES_MAX 1000

struct partial_listing {
    struct backup_catalog *catalog;
    uint64_t first_max;
    int err;
    struct errmsg *msg;
};

static bool add_listed_name(void *arg, const struct objstore_entry *entry)
{
    struct partial_listing *listing = arg;
    struct backup_object object;

    if (backup_name_parse(entry->name, &object) == 0 &&
        object.first > listing->first_max)
        return false;
    listing->err = backup_catalog_add(listing->catalog, entry->name,
                                      entry->size, listing->msg);
    return listing->err == 0;
}

int uploader_list_log(struct objstore *objstore, uint64_t history,
                      const uint64_t range[2], struct backup_catalog *catalog,
                      struct errmsg *msg)
{
    struct partial_listing listing = {catalog, range[1], 0, msg};
    struct backup_name prefix = backup_prefix_of(history, BACKUP_SEGMENT);
    char after[BACKUP_NAME_MAX + 16];
    int err;

    (void)snprintf(after, sizeof(after), "%s%016" PRIx64, prefix.text,
                   range[0]);
    err = objstore_list(objstore, prefix.text, after, add_listed_name, &listing,
                        msg);
    return err < 0 ? err : listing.err;
}

int uploader_list_bases(struct objstore *objstore, uint64_t history,
                        struct backup_catalog *catalog, struct errmsg *msg)
{
    struct partial_listing listing = {catalog, UINT64_MAX, 0, msg};
    int err =
        objstore_list(objstore, backup_prefix_of(history, BACKUP_BASE).text, "",
                      add_listed_name, &listing, msg);

    return err < 0 ? err : listing.err;
}

struct history_search {
    uint64_t found;
    unsigned unrelated;
};

static bool stop_at_first_history(void *arg, const struct objstore_entry *entry)
{
    struct history_search *search = arg;
    struct backup_object object;

    if (backup_name_parse(entry->name, &object) == ERR_NOTFOUND)
        return ++search->unrelated < UNRELATED_NAMES_MAX;
    search->found = object.history;
    return false;
}

int uploader_find_other_history(struct objstore *objstore, uint64_t history,
                                uint64_t *other, struct errmsg *msg)
{
    struct history_search search = {0};
    int err =
        objstore_list(objstore, "", "", stop_at_first_history, &search, msg);

    *other = search.found != history ? search.found : 0;
    return err;
}

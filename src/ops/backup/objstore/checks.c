/* Checks names, listed objects and cancellation for every backend. */
#include "internal.h"

int objstore_check_canceled(const struct objstore *store, struct errmsg *msg)
{
    if (atomic_load(&store->canceled))
        return err_set(msg, ERR_CANCELED, "access to %s was canceled",
                       store->url);
    return 0;
}

bool objstore_prefix_is_valid(const char *prefix)
{
    return strlen(prefix) <= OBJSTORE_NAME_MAX && prefix[0] != '/' &&
           prefix[0] != '.' && strstr(prefix, "//") == NULL &&
           strstr(prefix, "/.") == NULL;
}

bool objstore_name_is_valid(const char *name)
{
    return name[0] != '\0' && name[strlen(name) - 1] != '/' &&
           objstore_prefix_is_valid(name);
}

void objstore_listing_offer(struct objstore_listing *listing, const char *name,
                            uint64_t size)
{
    if (!listing->stopped && objstore_name_is_valid(name) &&
        objstore_has_prefix(name, listing->prefix) &&
        strcmp(name, listing->after) > 0)
        listing->stopped =
            !listing->visit(listing->arg, &(struct objstore_entry){name, size});
}

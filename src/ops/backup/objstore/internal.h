/* Declares the interface between the object store and its backends. */
#ifndef CHORAD_OBJSTORE_INTERNAL_H
#define CHORAD_OBJSTORE_INTERNAL_H

#include "chorad/objstore.h"

#include <sys/types.h>

struct objstore_listing {
    const char *prefix;
    const char *after;
    objstore_list_fn *visit;
    void *arg;
    bool stopped;
};

/* The functions of chorad/objstore.h, called with valid names. */
struct objstore_backend {
    int (*create)(struct objstore *store, const char *name,
                  struct byte_sink **sink, struct errmsg *msg);
    /* Replaces the write and the finish of a new sink, to save a copy. May be NULL. */
    int (*put_whole)(struct byte_sink *sink, struct bytes data,
                     struct errmsg *msg);
    int (*read)(struct objstore *store, const char *name,
                struct byte_source **source, uint64_t *size,
                struct errmsg *msg);
    int (*list)(struct objstore *store, struct objstore_listing *listing,
                struct errmsg *msg);
    int (*remove)(struct objstore *store, const char *name, struct errmsg *msg);
    int (*abort_uploads)(struct objstore *store, const char *prefix,
                         uint32_t min_age_s, struct errmsg *msg);
    void (*close)(struct objstore *store); /* may be NULL */
};

struct objstore {
    const struct objstore_backend *backend;
    char *url;
    const char *location; /* the part of `url` after "://" */
    atomic_bool canceled;
    bool requires_directory;
    uid_t owner_uid; /* see objstore_act_as_owner; 0: the process's own user */
    gid_t owner_gid;
    bool gives_files; /* to the owner of their directory */
    struct s3 *s3;
};

extern const struct objstore_backend objstore_dir_backend;

/* Sets the store's backend. The store must be closed even after an error. */
int objstore_s3_open(struct objstore *store,
                     const struct objstore_options *options,
                     struct errmsg *msg);

/* ERR_CANCELED after objstore_cancel. */
int objstore_check_canceled(const struct objstore *store, struct errmsg *msg);

bool objstore_prefix_is_valid(const char *prefix);
bool objstore_name_is_valid(const char *name);

/* Passes the object to the listing's callback if its name is valid and in range. */
void objstore_listing_offer(struct objstore_listing *listing, const char *name,
                            uint64_t size);

static inline bool objstore_has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

#endif

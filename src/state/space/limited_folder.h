/* Finds and measures the folders that inherit a folder limit. Their sizes come from the index. */
#ifndef CHORAD_SPACE_LIMITED_FOLDER_H
#define CHORAD_SPACE_LIMITED_FOLDER_H

#include "chorad/space.h"

/* A folder directly under a prefix, or a key there that is in no folder. */
struct limited_folder {
    struct bytes name;
    size_t prefix_len;
};

/* The key must have the prefix. The result points into the key. */
struct limited_folder limited_folder_of(struct bytes key, size_t prefix_len);
bool limited_folder_is_key(struct limited_folder folder);
bool limited_folder_has(struct limited_folder folder, struct bytes key);

/* As mvcc_usage_if_large. */
struct mvcc_usage limited_folder_usage(struct mvcc *mvcc,
                                       struct limited_folder folder,
                                       uint64_t min_bytes);

struct folder_search {
    struct bytes start; /* of the names; it has no separator after the prefix */
    size_t prefix_len;
    uint64_t min_bytes; /* from 1 to INT64_MAX */
    size_t *steps_left; /* each measured folder takes one */
    void (*visit)(void *arg, struct limited_folder folder,
                  struct mvcc_usage usage);
    void *arg;
};

/* Visits the folders with at least `min_bytes`, in the order of their names. It measures at most
 * one folder for each `min_bytes` of the range, and holds no lock in between. */
void limited_folders_search(struct mvcc *mvcc,
                            const struct folder_search *search);

#endif

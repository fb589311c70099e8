/* Declares the parts of the backend for file:// URLs.
 *
 * An object is a file. An upload is a hidden file in the same directory, named
 * DIR_UPLOAD_PREFIX, 16 random hex digits, and the object's last component. */
#ifndef CHORAD_OBJSTORE_DIR_H
#define CHORAD_OBJSTORE_DIR_H

#include "internal.h"

#define DIR_UPLOAD_PREFIX ".upload-"
#define DIR_UPLOAD_PREFIX_LEN (sizeof(DIR_UPLOAD_PREFIX) - 1 + 16)

/* Every system call that takes a path in the directory must be between these two. They
 * affect only the calling thread, and do not nest. */
void objstore_dir_enter(const struct objstore *store);
void objstore_dir_leave(const struct objstore *store);
/* After objstore_act_as_owner, gives the new `file`, and the new directories from `existing` down
 * to `dir`, to the owner of `existing`. */
void objstore_dir_give(const struct objstore *store, const char *existing,
                       const char *dir, int file);

/* Implements objstore_require_directory. */
int objstore_dir_check_root(const struct objstore *store, struct errmsg *msg);
int objstore_dir_list(struct objstore *store, struct objstore_listing *listing,
                      struct errmsg *msg);
int objstore_dir_abort_uploads(struct objstore *store, const char *prefix,
                               uint32_t min_age_s, struct errmsg *msg);

#endif

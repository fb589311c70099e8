/* Declares what the files of the data_dir module share. */
#ifndef CHORAD_DATA_DIR_INTERNAL_H
#define CHORAD_DATA_DIR_INTERNAL_H

#include "chorad/data_dir.h"

#define STORE_DATABASE "data.mdb"
/* The store's other files. `lock` stays in its place, because the mover holds it. */
#define STORE_SIDE_FILES                                                       \
    "@(" STORE_DATABASE "@(-lock|.tmp|.tmp-lock)|@(index|tokens|has-snap"      \
    "|" DATA_NAME_IDENTITY ")?(.tmp))"

enum data_kind { DATA_PLAIN, DATA_LINK, DATA_MOUNT };

/* A path that is missing or unreadable is plain. Its user reports the error. */
enum data_kind data_kind_of(const char *path);

struct data_path data_part_path(const char *data_dir, enum data_part part);

bool data_has_entries(const char *dir, const char *pattern);
int data_remove_entries(const char *dir, const char *pattern,
                        struct errmsg *msg);

/* Reads the file `incomplete`. Returns the first mover if that is missing or unknown. */
enum data_mover data_old_read_mover(const char *old_data);

/* ERR_BUSY if the directory is, or holds, a before-restore-TIME that is incomplete. */
int data_old_check_complete(const char *data_dir, struct errmsg *msg);

#endif

/* Declares what the files of src/storage/snapshot share. */
#ifndef CHORAD_SNAPSHOT_INTERNAL_H
#define CHORAD_SNAPSHOT_INTERNAL_H

#include "chorad/bbolt.h"
#include "chorad/snapshot.h"

/* Limits how often the progress callback is called. */
struct pace {
    snapshot_progress_cb progress; /* NULL: never */
    void *arg;
    struct snapshot_progress at;
    uint64_t next_records;
    uint64_t bytes; /* since the last call */
};

/* Counts a record of `bytes` bytes, and calls the callback if it is due. The caller
 * must have set `at.done`. */
int pace_record(struct pace *pace, size_t bytes);
int pace_end(struct pace *pace);

/* Copies a record of the meta bucket into `info`, if it is one of its fields. */
void info_take(struct snapshot_info *info, struct bytes key,
               struct bytes value);

struct source {
    const struct snapshot_file *file;
    struct bbolt_source image;
    struct errmsg *msg; /* why reading failed */
    uint64_t read;      /* bytes so far */
};

/* Initializes `source`, which must not be moved afterwards. ERR_IO; ERR_INVALID: the
 * file is not a regular file. */
int snapshot_source_open(struct source *source,
                         const struct snapshot_file *file, struct errmsg *msg);

#endif

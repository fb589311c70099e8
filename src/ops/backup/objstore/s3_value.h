/* Tracks where an S3 setting came from, which decides what happens if it is unusable. */
#ifndef CHORAD_OBJSTORE_S3_VALUE_H
#define CHORAD_OBJSTORE_S3_VALUE_H

#include "chorad/base/err.h"

#include <stdbool.h>

#define S3_IGNORING_SETTING "ignoring an AWS setting"

struct s3_value {
    char *text; /* NULL if it is not set; the holder frees it */
    const char
        *source; /* a flag, a variable, or a path that the profile owns */
    bool is_from_file;
};

/* Handles `err`, the result of checking `value`, and adds the source to `msg`, which must
 * not be NULL. Other programs share the AWS files, so an unusable value from them is no
 * error: it is logged, and its text becomes NULL. */
int s3_value_settle(struct s3_value *value, int err, struct errmsg *msg);

/* Logs a warning, unless this process has already logged it for another store. */
void s3_warn_once(const char *warning, const char *detail);

#endif

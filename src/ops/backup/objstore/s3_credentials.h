/* Reads static S3 keys from the environment or a file. No message contains any part of a
 * credential. */
#ifndef CHORAD_OBJSTORE_S3_CREDENTIALS_H
#define CHORAD_OBJSTORE_S3_CREDENTIALS_H

#include "chorad/base/err.h"
#include "s3_ini.h"

/* Zeroed memory can be closed. Close it even after an error. */
struct s3_credentials {
    char *key_id;
    char *secret;
    char *token; /* may be NULL */
};

/* The place of static keys. */
struct s3_keys {
    char *path; /* NULL for the environment */
    bool is_config;
    char *profile;
};

/* Reads the current keys. ERR_INVALID if they are unreadable or incomplete. */
int s3_keys_read(const struct s3_keys *keys, struct s3_credentials *credentials,
                 struct errmsg *msg);

/* Parses the keys of a profile. ERR_INVALID. Pure. */
int s3_credentials_parse(struct s3_credentials *credentials, struct s3_ini ini,
                         const char *profile, struct errmsg *msg);

/* ERR_INVALID if a value is missing or cannot be sent in an HTTP header. */
int s3_credentials_check(const struct s3_credentials *credentials,
                         struct errmsg *msg);
void s3_credentials_close(struct s3_credentials *credentials);

/* True if `text` has only printable ASCII characters. */
bool s3_is_printable(const char *text);

#endif

/* Reads S3 credentials from the environment or a file. No message contains any part
 * of a credential. */
#ifndef CHORAD_OBJSTORE_S3_CREDENTIALS_H
#define CHORAD_OBJSTORE_S3_CREDENTIALS_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

/* Zeroed memory can be closed. */
struct s3_credentials {
    char *key_id;
    char *secret;
    char *token; /* may be NULL */
};

/* Parses a file in the format of ~/.aws/credentials. Lines before the first section
 * belong to every profile, so a file of AWS_* variables works too. Pure.
 * Close `credentials` even after ERR_INVALID. */
int s3_credentials_parse(struct s3_credentials *credentials, struct bytes text,
                         const char *profile, struct errmsg *msg);

/* Reads `file`, or if it is NULL, the sources that chorad/objstore.h lists.
 * Close `credentials` even after ERR_INVALID. */
int s3_credentials_load(struct s3_credentials *credentials, const char *file,
                        struct errmsg *msg);

void s3_credentials_close(struct s3_credentials *credentials);

/* Returns the first of `option` and the two environment variables that is not blank,
 * trimmed and in memory that the caller frees, or NULL. Each argument may be NULL. */
char *s3_setting(const char *option, const char *variable,
                 const char *fallback_variable);

#endif

/* Reads settings as the AWS tools do: from the environment, then from the selected
 * profile of the credentials file, then from that of the config file. Each string that a
 * function returns is trimmed and not empty, or NULL, and the caller frees it. */
#ifndef CHORAD_OBJSTORE_S3_PROFILE_H
#define CHORAD_OBJSTORE_S3_PROFILE_H

#include "chorad/base/err.h"
#include "s3_ini.h"
#include "s3_value.h"

struct s3_file {
    char *path;
    bool is_config;
    struct buf text;
    int err; /* why s3_profile_load skipped it, or 0 */
    struct errmsg msg;
};

struct s3_profile {
    char *name;
    struct s3_file credentials;
    struct s3_file config;
};

/* Reads both files, and skips one that is unusable. `credentials_file` replaces the usual
 * one, and may be NULL. */
void s3_profile_load(struct s3_profile *profile, const char *credentials_file);
void s3_profile_close(struct s3_profile *profile);

/* Reads `file->path` into `file->text`. ERR_MALFORMED if it is not text. */
int s3_file_read(struct s3_file *file, struct errmsg *msg);
/* Borrows the text. */
struct s3_ini s3_file_ini(const struct s3_file *file);
/* Calls s3_ini_get for a profile. */
char *s3_file_get(const struct s3_file *file, const char *profile,
                  const char *name);

/* Returns the first of `option` and the two environment variables that is not blank. Each
 * argument may be NULL. */
char *s3_setting(const char *option, const char *variable,
                 const char *fallback_variable);
/* Returns the environment variable, which may be NULL, or else the profile's `name`. */
struct s3_value s3_profile_find(const struct s3_profile *profile,
                                const char *variable, const char *name);
/* Returns only its text. */
char *s3_profile_get(const struct s3_profile *profile, const char *variable,
                     const char *name);
/* Compares that setting with `value`, ignoring case. */
bool s3_profile_is(const struct s3_profile *profile, const char *variable,
                   const char *name, const char *value);
/* Returns the custom endpoint of a service, such as "s3" with AWS_ENDPOINT_URL_S3. */
struct s3_value s3_profile_endpoint(const struct s3_profile *profile,
                                    const char *service, const char *variable);
/* Returns AWS_CA_BUNDLE, or else the profile's ca_bundle if that has certificates. */
struct s3_value s3_profile_ca(const struct s3_profile *profile);

#endif

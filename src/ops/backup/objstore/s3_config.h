/* Derives the S3 settings from the URL, the options, the environment and the AWS files. */
#ifndef CHORAD_OBJSTORE_S3_CONFIG_H
#define CHORAD_OBJSTORE_S3_CONFIG_H

#include "chorad/objstore.h"
#include "s3_role.h"

#define S3_DEFAULT_REGION "us-east-1"

struct s3_config {
    char *bucket_url; /* "https://bucket.host" or "https://host/bucket" */
    char *key_prefix; /* "" or "prefix/" */
    char *endpoint;   /* NULL: AWS itself */
    char *region;
    char *region_file; /* that set a region other than the default, or NULL */
    /* bucket_url in S3_DEFAULT_REGION; NULL with an endpoint. */
    char *default_region_url;
    char *ca_file; /* may be NULL */
    bool keeps_system_cas;
    bool has_key_variables;
    bool has_endpoint_variable;
    bool has_custom_path_style;
    char *ignored; /* for errors: "", or "; " and the ignored settings */
    struct s3_role role;
    struct s3_keys keys; /* used with S3_ROLE_NONE */
    bool unconditional_writes;
    uint32_t retry_ms;
    uint32_t stall_ms;
};

/* `location` is "bucket" or "bucket/prefix". Close `config` even after ERR_INVALID. */
int s3_config_init(struct s3_config *config, const char *location,
                   const struct objstore_options *options, struct errmsg *msg);
void s3_config_close(struct s3_config *config);

/* Returns to the default region after the server has refused the current one. False
 * unless that came from a profile. */
bool s3_config_drop_profile_region(struct s3_config *config);

/* A step of s3_config_init. It reads files, but opens no connection. */
int s3_choose_credentials(struct s3_config *config,
                          const struct s3_profile *profile,
                          const struct objstore_options *options,
                          struct errmsg *msg);

/* The last step. Warns about the settings that have no effect, and sets `ignored`. */
void s3_name_ignored_settings(struct s3_config *config,
                              const struct s3_profile *profile);

/* Appends `text` in SigV4's canonical percent-encoding, because s3_sign signs the URL
 * as it is. Only a path keeps its slashes. `out` stays NUL-terminated. */
void s3_escape(struct buf *out, const char *text, bool is_path);

/* Appends "name=value" to a query. SigV4 needs the names in ascending order. */
void s3_query_add(struct buf *query, const char *name, const char *value);

#endif

/* Chooses the source of the S3 credentials. The choice is made once per object
 * store, so a file that is missing for a moment never switches an open store to
 * another AWS identity. */
#include "s3_config.h"

#include <stdlib.h>

/* Returns whether `value` is set, and frees it. */
static bool is_given(char *value)
{
    bool given = value != NULL;

    free(value);
    return given;
}

static bool file_has_keys(const struct s3_file *file, const char *profile)
{
    return is_given(s3_file_get(file, profile, "aws_access_key_id")) ||
           is_given(s3_file_get(file, profile, "aws_secret_access_key"));
}

/* `file` is NULL for the environment. */
static int use_keys(struct s3_keys *keys, const struct s3_file *file,
                    const char *profile, struct errmsg *msg)
{
    struct s3_credentials credentials;
    int err;

    if (file != NULL)
        *keys = (struct s3_keys){mem_strdup(file->path), file->is_config,
                                 mem_strdup(profile)};
    err = s3_keys_read(keys, &credentials, msg);
    s3_credentials_close(&credentials);
    return err;
}

/* Refuses a profile that is malformed, missing or unsupported. Falling back to
 * a later credential source would use a different identity than the profile
 * specifies. */
static int check_profile(const struct s3_profile *profile, struct errmsg *msg)
{
    static const char *const unsupported[] = {
        "source_profile", "credential_source", "credential_process",
        "sso_account_id", "login_session"};

    if (profile->config.err == ERR_MALFORMED)
        return err_set(msg, ERR_INVALID, "no S3 credentials: %s",
                       profile->config.msg.text);
    if (strcmp(profile->name, "default") != 0 &&
        !is_given(s3_profile_get(profile, NULL, NULL)))
        return err_set(msg, ERR_INVALID,
                       "no S3 credentials: profile [%s] is not in %s or %s; "
                       "check AWS_PROFILE, AWS_DEFAULT_PROFILE and that the "
                       "files are readable",
                       profile->name, profile->credentials.path,
                       profile->config.path);
    for (size_t i = 0; i < sizeof(unsupported) / sizeof(unsupported[0]); i++) {
        struct s3_value value = s3_profile_find(profile, NULL, unsupported[i]);

        if (is_given(value.text))
            return err_set(
                msg, ERR_INVALID,
                "no S3 credentials: %s: chorad does not support %s in "
                "profile [%s]; set the variables that \"aws "
                "configure export-credentials --format env\" prints",
                value.source, unsupported[i], profile->name);
    }
    return 0;
}

static int report_no_credentials(const struct s3_profile *profile,
                                 struct errmsg *msg)
{
    char *cause = profile->credentials.err < 0
                      ? mem_strdup(profile->credentials.msg.text)
                      : mem_printf("%s: profile [%s] has no keys",
                                   profile->credentials.path, profile->name);
    int err = err_set(msg, ERR_INVALID,
                      "no S3 credentials (%s): set AWS_ACCESS_KEY_ID and "
                      "AWS_SECRET_ACCESS_KEY, --backup-s3-credentials-file, or "
                      "on EC2 --backup-s3-instance-role",
                      cause);

    free(cause);
    return err;
}

int s3_choose_credentials(struct s3_config *config,
                          const struct s3_profile *profile,
                          const struct objstore_options *options,
                          struct errmsg *msg)
{
    int err;

    if (is_given(s3_setting(options->credentials_file, NULL, NULL)))
        return use_keys(&config->keys, &profile->credentials, profile->name,
                        msg);
    config->has_key_variables = is_given(
        s3_setting(NULL, "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"));
    if (config->has_key_variables)
        return use_keys(&config->keys, NULL, NULL, msg);
    if (profile->credentials.err == ERR_MALFORMED ||
        file_has_keys(&profile->credentials, profile->name))
        return use_keys(&config->keys, &profile->credentials, profile->name,
                        msg);
    err = check_profile(profile, msg);
    if (err == 0)
        err = s3_role_find_web_identity(&config->role, profile, config->region,
                                        config->ca_file, msg);
    if (err < 0 || config->role.kind != S3_ROLE_NONE)
        return err;
    if (file_has_keys(&profile->config, profile->name))
        return use_keys(&config->keys, &profile->config, profile->name, msg);
    err = s3_role_find_container(&config->role, profile, msg);
    if (err < 0 || config->role.kind != S3_ROLE_NONE)
        return err;
    return options->instance_role
               ? s3_role_use_instance(&config->role, profile, msg)
               : report_no_credentials(profile, msg);
}

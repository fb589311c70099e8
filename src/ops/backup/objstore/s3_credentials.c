/* Reads and validates static S3 keys. */
#include "s3_credentials.h"

#include "s3_profile.h"

#include <stdlib.h>

bool s3_is_printable(const char *text)
{
    while (*text >= ' ' && *text <= '~')
        text++;
    return *text == '\0';
}

int s3_credentials_check(const struct s3_credentials *credentials,
                         struct errmsg *msg)
{
    const char *const values[] = {credentials->key_id, credentials->secret,
                                  credentials->token};
    static const char *const names[] = {"access key ID", "secret access key",
                                        "session token"};

    for (size_t i = 0; i < 3; i++) {
        if (values[i] == NULL && i < 2)
            return err_set(msg, ERR_INVALID, "the %s is missing", names[i]);
        if (values[i] != NULL && !s3_is_printable(values[i]))
            return err_set(msg, ERR_INVALID,
                           "the %s contains a control or non-ASCII character",
                           names[i]);
    }
    return 0;
}

/* Returns whether to look for the session token under its old name, "security
 * token". On AWS, only temporary keys, whose IDs start with ASIA, need a token,
 * and requests with other keys fail if they carry one. */
static bool lacks_session_token(const struct s3_credentials *credentials)
{
    return credentials->token == NULL && credentials->key_id != NULL &&
           strncmp(credentials->key_id, "ASIA", 4) == 0;
}

int s3_credentials_parse(struct s3_credentials *credentials, struct s3_ini ini,
                         const char *profile, struct errmsg *msg)
{
    int err;

    *credentials = (struct s3_credentials){
        s3_ini_get(ini, "profile", profile, "aws_access_key_id"),
        s3_ini_get(ini, "profile", profile, "aws_secret_access_key"),
        s3_ini_get(ini, "profile", profile, "aws_session_token")};
    if (lacks_session_token(credentials))
        credentials->token =
            s3_ini_get(ini, "profile", profile, "aws_security_token");
    err = s3_credentials_check(credentials, msg);
    return err < 0 ? err_wrap(msg, err, "profile [%s]", profile) : 0;
}

static int read_key_variables(struct s3_credentials *credentials,
                              struct errmsg *msg)
{
    int err;

    *credentials =
        (struct s3_credentials){s3_setting(NULL, "AWS_ACCESS_KEY_ID", NULL),
                                s3_setting(NULL, "AWS_SECRET_ACCESS_KEY", NULL),
                                s3_setting(NULL, "AWS_SESSION_TOKEN", NULL)};
    if (lacks_session_token(credentials))
        credentials->token = s3_setting(NULL, "AWS_SECURITY_TOKEN", NULL);
    err = s3_credentials_check(credentials, msg);
    if (err < 0)
        return err_wrap(msg, err,
                        "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    return 0;
}

int s3_keys_read(const struct s3_keys *keys, struct s3_credentials *credentials,
                 struct errmsg *msg)
{
    struct s3_file file = {.path = keys->path, .is_config = keys->is_config};
    int err;

    if (keys->path == NULL)
        return read_key_variables(credentials, msg);
    *credentials = (struct s3_credentials){0};
    err = s3_file_read(&file, msg);
    if (err == 0) {
        err = s3_credentials_parse(credentials, s3_file_ini(&file),
                                   keys->profile, msg);
        if (err < 0)
            err = err_wrap(msg, err, "%s", keys->path);
    }
    buf_close(&file.text);
    return err < 0 ? err_wrap(msg, ERR_INVALID, "read the S3 credentials") : 0;
}

void s3_credentials_close(struct s3_credentials *credentials)
{
    free(credentials->key_id);
    free(credentials->secret);
    free(credentials->token);
    *credentials = (struct s3_credentials){0};
}

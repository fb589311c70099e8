/* Warns about the AWS settings that change the identity, the endpoint or the
 * signature in AWS's tools, but not in chorad. Refusing or applying such a
 * setting could stop a backup that works without it. */
#include "s3_config.h"

#include <stdlib.h>
#include <strings.h>

/* The conditions under which an ignored setting would make a difference. */
enum ignored_when {
    WHEN_ALWAYS = 1 << 0,
    WHEN_NO_KEY_VARIABLES = 1 << 1, /* AWS_* keys override a profile */
    WHEN_NO_WEB_IDENTITY = 1 << 2,
    WHEN_AMAZON = 1 << 3, /* S3 or STS has no custom endpoint */
    WHEN_CUSTOM_PATH_STYLE = 1 << 4,
    WHEN_ENDPOINT_VARIABLE = 1 << 5,
};

#define USE_KEYS                                                               \
    "for that identity, set the variables that \"aws configure "               \
    "export-credentials --format env\" prints"
#define USE_WEB_IDENTITY                                                       \
    "chorad assumes a role only with a web identity token, and only if "       \
    "neither the variables nor the credentials file have keys"
#define USE_ENDPOINT                                                           \
    "give that endpoint in --backup-s3-endpoint, and for a web identity in "   \
    "AWS_ENDPOINT_URL_STS"
#define USE_SIGV4 "chorad signs with Signature Version 4"

static const struct ignored_setting {
    const char *variable; /* or NULL */
    const char *key;      /* or NULL */
    const char *value;    /* to warn about; NULL: any; "!x": any but x */
    unsigned when;        /* WHEN_* flags that must all hold */
    const char *advice;
} ignored_settings[] = {
    {"AWS_ROLE_ARN", "role_arn", NULL, WHEN_NO_WEB_IDENTITY, USE_WEB_IDENTITY},
    {"AWS_WEB_IDENTITY_TOKEN_FILE", "web_identity_token_file", NULL,
     WHEN_NO_WEB_IDENTITY, USE_WEB_IDENTITY},
    {NULL, "source_profile", NULL, WHEN_NO_KEY_VARIABLES, USE_KEYS},
    {NULL, "credential_source", NULL, WHEN_ALWAYS, USE_KEYS},
    {NULL, "credential_process", NULL, WHEN_NO_KEY_VARIABLES, USE_KEYS},
    {NULL, "external_id", NULL, WHEN_NO_KEY_VARIABLES, USE_KEYS},
    {NULL, "mfa_serial", NULL, WHEN_NO_KEY_VARIABLES, USE_KEYS},
    {NULL, "sso_session", NULL, WHEN_NO_KEY_VARIABLES, USE_KEYS},
    {NULL, "sso_start_url", NULL, WHEN_NO_KEY_VARIABLES, USE_KEYS},
    {NULL, "sso_account_id", NULL, WHEN_NO_KEY_VARIABLES, USE_KEYS},
    {NULL, "sso_role_name", NULL, WHEN_NO_KEY_VARIABLES, USE_KEYS},
    {NULL, "login_session", NULL, WHEN_NO_KEY_VARIABLES, USE_KEYS},
    {NULL, "duration_seconds", NULL, WHEN_NO_KEY_VARIABLES,
     "chorad renews a role's credentials by itself"},
    {"AWS_ACCESS_KEY", NULL, NULL, WHEN_NO_KEY_VARIABLES,
     "set AWS_ACCESS_KEY_ID"},
    {"AWS_SECRET_KEY", NULL, NULL, WHEN_NO_KEY_VARIABLES,
     "set AWS_SECRET_ACCESS_KEY"},
    {"AWS_CREDENTIAL_FILE", NULL, NULL, WHEN_NO_KEY_VARIABLES,
     "set AWS_SHARED_CREDENTIALS_FILE"},
    {"AWS_CREDENTIAL_PROFILES_FILE", NULL, NULL, WHEN_NO_KEY_VARIABLES,
     "set AWS_SHARED_CREDENTIALS_FILE"},
    {"AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint", "true", WHEN_AMAZON,
     USE_ENDPOINT},
    {"AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint", "true",
     WHEN_AMAZON, USE_ENDPOINT},
    {NULL, "s3.use_dualstack_endpoint", "true", WHEN_AMAZON, USE_ENDPOINT},
    {NULL, "s3.use_accelerate_endpoint", "true", WHEN_AMAZON, USE_ENDPOINT},
    {NULL, "s3.addressing_style", "path", WHEN_AMAZON, USE_ENDPOINT},
    {NULL, "s3.endpoint_url", NULL, WHEN_AMAZON, USE_ENDPOINT},
    {"AWS_S3_US_EAST_1_REGIONAL_ENDPOINT", "s3.us_east_1_regional_endpoint",
     "legacy", WHEN_AMAZON, USE_ENDPOINT},
    {"AWS_STS_REGIONAL_ENDPOINTS", "sts_regional_endpoints", "legacy",
     WHEN_AMAZON, USE_ENDPOINT},
    {NULL, "s3.addressing_style", "virtual", WHEN_CUSTOM_PATH_STYLE,
     "put {bucket} into the endpoint's host name"},
    {"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls",
     "true", WHEN_ENDPOINT_VARIABLE,
     "it covers only the AWS files; unset the AWS_ENDPOINT_URL variables"},
    {NULL, "s3.signature_version", "!s3v4", WHEN_ALWAYS, USE_SIGV4},
    {"AWS_AUTH_SCHEME_PREFERENCE", "auth_scheme_preference", "!sigv4",
     WHEN_ALWAYS, USE_SIGV4},
    {"AWS_SIGV4A_SIGNING_REGION_SET", "sigv4a_signing_region_set", NULL,
     WHEN_ALWAYS, USE_SIGV4},
};

static unsigned current_conditions(const struct s3_config *config,
                                   const struct s3_profile *profile)
{
    bool web = config->role.kind == S3_ROLE_WEB_IDENTITY;
    struct s3_value sts =
        s3_profile_endpoint(profile, "sts", "AWS_ENDPOINT_URL_STS");
    unsigned when = WHEN_ALWAYS;

    if (!config->has_key_variables)
        when |= WHEN_NO_KEY_VARIABLES;
    if (!web)
        when |= WHEN_NO_WEB_IDENTITY;
    if (config->default_region_url != NULL || (web && sts.text == NULL))
        when |= WHEN_AMAZON;
    if (config->has_custom_path_style)
        when |= WHEN_CUSTOM_PATH_STYLE;
    if (config->has_endpoint_variable ||
        (web && sts.text != NULL && !sts.is_from_file))
        when |= WHEN_ENDPOINT_VARIABLE;
    free(sts.text);
    return when;
}

static bool matches_setting(const char *text, const char *value)
{
    if (text == NULL || value == NULL)
        return text != NULL;
    return value[0] == '!' ? strcasecmp(text, value + 1) != 0
                           : strcasecmp(text, value) == 0;
}

/* No message has a setting's value, because credential_process may contain a secret. */
void s3_name_ignored_settings(struct s3_config *config,
                              const struct s3_profile *profile)
{
    const size_t count = sizeof(ignored_settings) / sizeof(ignored_settings[0]);
    unsigned when = current_conditions(config, profile);
    struct buf names = {0};

    for (size_t i = 0; i < count; i++) {
        const struct ignored_setting *s = &ignored_settings[i];
        struct s3_value value =
            s->key != NULL
                ? s3_profile_find(profile, s->variable, s->key)
                : (struct s3_value){s3_setting(NULL, s->variable, NULL),
                                    s->variable, false};
        struct errmsg detail;

        if ((s->when & when) == s->when &&
            matches_setting(value.text, s->value)) {
            if (value.is_from_file)
                (void)err_set(&detail, 0, "%s: %s in profile [%s]: %s",
                              value.source, s->key, profile->name, s->advice);
            else
                (void)err_set(&detail, 0, "%s: %s", s->variable, s->advice);
            s3_warn_once(S3_IGNORING_SETTING, detail.text);
            buf_printf(&names, "%s%s",
                       names.len > 0 ? ", " : "; chorad does not apply ",
                       value.is_from_file ? s->key : s->variable);
        }
        free(value.text);
    }
    buf_append(&names, "", 1);
    config->ignored = (char *)names.data;
}

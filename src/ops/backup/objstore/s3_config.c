/* Validates the S3 settings and builds the URLs of requests. */
#include "s3_config.h"

#include "internal.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define DNS_CHARS "abcdefghijklmnopqrstuvwxyz0123456789-"
#define NAME_CHARS DNS_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._"
#define BUCKET_PLACEHOLDER "{bucket}"

static bool consists_of(const char *text, size_t max, const char *chars)
{
    size_t len = strspn(text, chars);

    return len > 0 && len <= max && text[len] == '\0';
}

/* AWS's wildcard certificate does not cover a bucket name with dots. */
static char *aws_bucket_url(const char *bucket, const char *region)
{
    const char *domain = s3_aws_domain(region);

    if (consists_of(bucket, 63, DNS_CHARS))
        return mem_printf("https://%s.s3.%s.%s", bucket, region, domain);
    return mem_printf("https://s3.%s.%s/%s", region, domain, bucket);
}

static int set_custom_bucket_url(struct s3_config *config, char *endpoint,
                                 const char *bucket, struct errmsg *msg)
{
    const char *placeholder;

    for (size_t len = strlen(endpoint); len > 0 && endpoint[len - 1] == '/';)
        endpoint[--len] = '\0';
    placeholder = strstr(endpoint, BUCKET_PLACEHOLDER);
    if (placeholder != NULL)
        config->bucket_url =
            mem_printf("%.*s%s%s", (int)(placeholder - endpoint), endpoint,
                       bucket, placeholder + strlen(BUCKET_PLACEHOLDER));
    else
        config->bucket_url = mem_printf("%s/%s", endpoint, bucket);
    /* The endpoint is not quoted: it may contain a password. */
    if (!(objstore_has_prefix(endpoint, "https://") ||
          objstore_has_prefix(endpoint, "http://")) ||
        !consists_of(config->bucket_url, 1024, NAME_CHARS ":/[]"))
        return err_set(
            msg, ERR_INVALID,
            "the S3 endpoint must have the form https://host[:port] or "
            "http://host[:port], without a user name or a query");
    return 0;
}

static int set_bucket_url(struct s3_config *config, const char *bucket,
                          const char *option, const struct s3_profile *profile,
                          struct errmsg *msg)
{
    char *endpoint = s3_setting(option, NULL, NULL);
    int err = 0;

    if (endpoint == NULL)
        endpoint = s3_profile_endpoint(profile, "s3", "AWS_ENDPOINT_URL_S3");
    if (!consists_of(bucket, 255, NAME_CHARS) || bucket[0] == '.')
        err = err_set(
            msg, ERR_INVALID,
            "the URL must have the form s3://bucket/prefix; the endpoint and "
            "the credentials are separate settings");
    else if (endpoint != NULL)
        err = set_custom_bucket_url(config, endpoint, bucket, msg);
    else
        config->bucket_url = aws_bucket_url(bucket, config->region);
    free(endpoint);
    return err;
}

static int set_location(struct s3_config *config, const char *location,
                        const struct objstore_options *options,
                        const struct s3_profile *profile, struct errmsg *msg)
{
    size_t bucket_len = strcspn(location, "/");
    const char *prefix =
        location + bucket_len + strspn(location + bucket_len, "/");
    char *bucket;
    int err;

    config->key_prefix =
        mem_printf("%s%s", prefix, prefix[0] != '\0' ? "/" : "");
    if (config->ca_file == NULL)
        config->ca_file = s3_profile_get(profile, "AWS_CA_BUNDLE", "ca_bundle");
    if (config->region == NULL)
        config->region =
            s3_profile_get(profile, "AWS_DEFAULT_REGION", "region");
    if (config->region == NULL)
        config->region = mem_strdup("us-east-1");
    if (!consists_of(config->region, 64, NAME_CHARS))
        return err_set(msg, ERR_INVALID,
                       "\"%s\" is not an S3 region such as us-east-1",
                       config->region);
    if (strchr(prefix, '?') != NULL ||
        (prefix[0] != '\0' && !objstore_name_is_valid(prefix)))
        return err_set(msg, ERR_INVALID,
                       "the prefix in s3://bucket/prefix must not contain "
                       "\"?\", \"//\" or a "
                       "component that starts with \".\"");
    if (config->ca_file != NULL && access(config->ca_file, R_OK) != 0)
        return err_set(msg, ERR_INVALID, "cannot read the S3 CA file %s: %s",
                       config->ca_file, strerror(errno));
    bucket = mem_printf("%.*s", (int)bucket_len, location);
    err = set_bucket_url(config, bucket, options->endpoint, profile, msg);
    free(bucket);
    return err;
}

int s3_config_init(struct s3_config *config, const char *location,
                   const struct objstore_options *options, struct errmsg *msg)
{
    char *file = s3_setting(options->credentials_file, NULL, NULL);
    struct s3_profile profile;
    int err = s3_profile_load(&profile, file, msg);

    *config = (struct s3_config){
        .region = s3_setting(options->region, "AWS_REGION", NULL),
        .ca_file = s3_setting(options->ca_file, NULL, NULL),
        .unconditional_writes = options->unconditional_writes,
        .retry_ms = options->retry_ms > 0 ? options->retry_ms : 30000,
        .stall_ms = options->stall_ms > 0 ? options->stall_ms : 15000,
    };
    if (err == 0)
        err = set_location(config, location, options, &profile, msg);
    if (err == 0)
        err = s3_choose_credentials(config, &profile, options, msg);
    s3_profile_close(&profile);
    free(file);
    return err;
}

void s3_config_close(struct s3_config *config)
{
    free(config->bucket_url);
    free(config->key_prefix);
    free(config->region);
    free(config->ca_file);
    s3_role_close(&config->role);
    free(config->keys.path);
    free(config->keys.profile);
}

void s3_escape(struct buf *out, const char *text, bool is_path)
{
    for (const char *c = text; *c != '\0'; c++) {
        if (strchr(NAME_CHARS "~", *c) != NULL || (is_path && *c == '/'))
            buf_append(out, c, 1);
        else
            buf_printf(out, "%%%02X", (unsigned char)*c);
    }
    *buf_reserve(out, 1) = '\0';
}

void s3_query_add(struct buf *query, const char *name, const char *value)
{
    buf_printf(query, "%s%s=", query->len > 0 ? "&" : "", name);
    s3_escape(query, value, false);
}

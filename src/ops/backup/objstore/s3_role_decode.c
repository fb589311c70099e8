/* Decodes the responses of STS, container agents and the instance metadata service. */
#include "s3_role.h"

#include "chorad/json.h"
#include "s3_xml.h"

#include <stdlib.h>
#include <time.h>

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* Parses RFC 3339, such as 2026-01-31T12:00:00.5Z. */
static bool parse_expiration(const char *text, int64_t *ms)
{
    struct tm tm = {0};
    struct tm zone = {0};
    const char *at = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);

    if (at == NULL)
        return false;
    *ms = (int64_t)timegm(&tm) * 1000;
    if (*at == '.') {
        at++;
        for (int64_t scale = 100; *at >= '0' && *at <= '9'; scale /= 10)
            *ms += (*at++ - '0') * scale;
    }
    at = strptime(at, "%z", &zone);
    *ms -= zone.tm_gmtoff * 1000;
    return at != NULL && *at == '\0';
}

static const char *json_text(const struct json_object *object, const char *name)
{
    struct json_object *member = json_member(object, name, json_type_string);

    return member != NULL ? json_object_get_string(member) : "";
}

static int accept_role_keys(const struct s3_role_keys *keys,
                            struct s3_credentials *credentials,
                            int64_t *expiry_ms, struct errmsg *msg)
{
    int err;

    *credentials = (struct s3_credentials){s3_setting(keys->key_id, NULL, NULL),
                                           s3_setting(keys->secret, NULL, NULL),
                                           s3_setting(keys->token, NULL, NULL)};
    err = s3_credentials_check(credentials, msg);
    if (err == 0 && !parse_expiration(keys->expiration, expiry_ms))
        return err_set(msg, ERR_INVALID,
                       "the expiration is not an RFC 3339 time");
    return err;
}

int s3_role_decode(enum s3_role_kind kind, struct bytes body,
                   struct s3_credentials *credentials, int64_t *expiry_ms,
                   struct errmsg *msg)
{
    int err;

    *credentials = (struct s3_credentials){0};
    if (kind == S3_ROLE_WEB_IDENTITY) {
        struct s3_document document;

        err =
            s3_document_parse(&document, body) < 0
                ? err_set(msg, ERR_IO, "it is not XML")
                : accept_role_keys(&document.keys, credentials, expiry_ms, msg);
        s3_document_close(&document);
    } else {
        struct json_object *object = json_read(body, json_type_object);
        const struct s3_role_keys keys = {json_text(object, "AccessKeyId"),
                                          json_text(object, "SecretAccessKey"),
                                          json_text(object, "Token"),
                                          json_text(object, "Expiration")};

        err = object == NULL
                  ? err_set(msg, ERR_IO, "it is not a JSON object")
                  : accept_role_keys(&keys, credentials, expiry_ms, msg);
        json_object_put(object);
    }
    return err < 0 ? err_wrap(msg, ERR_IO, "invalid response") : 0;
}

struct s3_role_error s3_role_decode_error(struct bytes body)
{
    struct s3_role_error error = {""};
    struct s3_document document;
    size_t len;

    (void)s3_document_parse(&document, body);
    len = strlen(document.code);
    if (len < sizeof(error.code) && strspn(document.code, LETTERS) == len)
        memcpy(error.code, document.code, len + 1);
    s3_document_close(&document);
    return error;
}

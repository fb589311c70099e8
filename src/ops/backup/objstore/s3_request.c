/* Classifies the outcome of each attempt, explains failures, and retries transient
 * ones with exponential backoff and jitter. */
#include "s3.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <time.h>

#define BACKOFF_FIRST_MS 100
#define BACKOFF_MAX_MS 3000
/* A 403 response is blamed on the clocks if they differ by more than this. S3
 * servers tolerate a skew of 15 minutes, some only 5. */
#define SKEW_SUSPECT_S 300

static bool code_is(const struct s3_response *response, const char *code)
{
    return strcmp(response->document.code, code) == 0;
}

static bool reports_missing_object(const struct s3_response *response)
{
    return code_is(response, "NoSuchKey") || code_is(response, "NoSuchUpload");
}

/* Maps a failed response to an error code. In this file, ERR_AGAIN means a
 * transient failure, which s3_perform may retry. */
static int classify_status(const struct s3_request *request,
                           const struct s3_response *response)
{
    long status = response->status;

    /* Status 404 alone is ambiguous: some servers use it for an unknown access
     * key. It must suffice for HEAD, whose response has no body and so no error
     * code. */
    if (reports_missing_object(response) ||
        (status == 404 && strcmp(request->method, "HEAD") == 0))
        return ERR_NOTFOUND;
    if (status == 412)
        return ERR_EXISTS;
    /* Status 200 here means that an error occurred after S3 had sent the status
     * line. 409 means a concurrent conditional write. */
    if (status == 200 || status == 408 || status == 409 || status == 429 ||
        (status >= 500 && status != 501) ||
        code_is(response, "RequestTimeout") ||
        code_is(response, "IncompleteBody"))
        return ERR_AGAIN;
    return ERR_IO;
}

/* Returns whether the response may mean that the server does not support
 * If-None-Match. Servers differ in how they reject an unsupported header. */
static bool may_reject_condition(const struct s3_response *response)
{
    return response->status == 501 ||
           (response->status == 400 &&
            (code_is(response, "") || code_is(response, "NotImplemented") ||
             code_is(response, "InvalidArgument") ||
             code_is(response, "InvalidRequest") ||
             strcasestr(response->document.message, "If-None-Match") != NULL));
}

/* A server rejects a signature for the wrong region either by naming the
 * bucket's region or with AuthorizationHeaderMalformed. */
static bool refuses_region(const struct s3_config *config,
                           const struct s3_response *response)
{
    return response->bucket_region[0] != '\0'
               ? strcmp(response->bucket_region, config->region) != 0
               : response->status == 400 &&
                     code_is(response, "AuthorizationHeaderMalformed");
}

/* Returns advice for the operator, or "", in memory that the caller frees. */
static char *make_advice(const struct s3_config *config,
                         const struct s3_request *request,
                         const struct s3_response *response)
{
    time_t date = libcurl.curl_getdate(response->date, NULL);
    long long skew_s = date > 0 ? (long long)(time(NULL) - date) : 0;

    if (response->status == 403 && llabs(skew_s) > SKEW_SUSPECT_S)
        return mem_printf("; this host's clock is %lld s %s the S3 server's: "
                          "synchronize the clocks",
                          llabs(skew_s), skew_s > 0 ? "ahead of" : "behind");
    if (code_is(response, "RequestTimeTooSkewed"))
        return mem_strdup(
            "; synchronize the clocks of this host and the S3 server");
    if (response->bucket_region[0] != '\0' &&
        strcmp(response->bucket_region, config->region) != 0)
        return mem_printf("; the bucket is in region %.64s: set AWS_REGION",
                          response->bucket_region);
    if (response->status / 100 == 3)
        return mem_strdup(
            "; redirects are not followed: check the endpoint and the region");
    if (response->status == 403)
        return mem_strdup("; check the credentials and their permissions");
    if (request->create_only && may_reject_condition(response))
        return mem_strdup("; if the server does not support If-None-Match, "
                          "set --backup-s3-unconditional-writes");
    if (code_is(response, "NoSuchBucket"))
        return mem_strdup("; create the bucket or correct the URL");
    if (response->status == 404 && !reports_missing_object(response))
        return mem_strdup("; check the endpoint and the access key ID");
    return mem_strdup("");
}

/* Replaces an error message that contains a credential. Some servers quote the
 * request in their message. */
static const char *without_credentials(const char *text,
                                       const struct s3_credentials *credentials)
{
    if (strstr(text, credentials->key_id) != NULL ||
        strstr(text, credentials->secret) != NULL ||
        (credentials->token != NULL &&
         strstr(text, credentials->token) != NULL))
        return "message omitted: it contains a credential";
    return text;
}

static int status_error(const struct s3_config *config,
                        const struct s3_request *request,
                        const struct s3_credentials *credentials,
                        const struct s3_response *response, struct errmsg *msg)
{
    const struct s3_document *document = &response->document;
    char *advice = make_advice(config, request, response);
    char *detail =
        document->code[0] == '\0'
            ? mem_strdup("")
            : mem_printf(" %.64s (%.160s)", document->code,
                         without_credentials(document->message, credentials));
    int err = err_set(msg, classify_status(request, response), "HTTP %ld%s%s",
                      response->status, detail, advice);

    for (char *c = msg != NULL ? msg->text : detail; *c != '\0'; c++)
        if (*c < ' ' || *c > '~')
            *c = '?';
    free(detail);
    free(advice);
    return err;
}

static int check_response(const struct s3_config *config,
                          const struct s3_request *request,
                          const struct s3_credentials *credentials,
                          struct s3_response *response, struct errmsg *msg)
{
    bool success = response->status / 100 == 2;
    /* The body of a ranged read is the object itself. */
    bool is_xml = !success || !request->accept_partial;
    int err;

    if (request->accept_partial && response->status == 206 &&
        response->body.len > 0)
        return 0;
    if (response->transport != CURLE_OK && response->status < 300)
        return err_wrap(msg, s3_transport_error(response, msg), "%s",
                        config->bucket_url);
    err = s3_document_parse(
        &response->document,
        bytes_of(response->body.data, is_xml ? response->body.len : 0));
    if (!success || strcmp(response->document.root, "Error") == 0)
        return status_error(config, request, credentials, response, msg);
    if (request->xml_root != NULL &&
        (err < 0 || strcmp(response->document.root, request->xml_root) != 0))
        return err_set(
            msg, ERR_AGAIN,
            "the response is not a valid %s: check that %s is an S3 endpoint",
            request->xml_root, config->bucket_url);
    return 0;
}

/* Reads static keys again each time, so that they can be rotated. */
static int get_credentials(struct objstore *store, bool best_effort,
                           struct s3_credentials *credentials,
                           struct errmsg *msg)
{
    const struct s3_config *config = &store->s3->config;

    if (config->role.kind != S3_ROLE_NONE)
        return s3_role_credentials(store, best_effort, credentials, msg);
    return s3_keys_read(&config->keys, credentials, msg) < 0 ? ERR_AGAIN : 0;
}

static int try_request(struct objstore *store, const struct s3_request *request,
                       struct s3_response *response, struct errmsg *msg)
{
    struct s3_config *config = &store->s3->config;
    struct s3_credentials credentials;
    int err = get_credentials(store, request->best_effort, &credentials, msg);

    s3_document_close(&response->document);
    *response = (struct s3_response){
        .body = {response->body.data, 0, response->body.cap}};
    if (err == 0)
        err = s3_attempt(store, request, &credentials, response, msg);
    if (err == 0)
        err = check_response(config, request, &credentials, response, msg);
    if (err == ERR_IO && refuses_region(config, response) &&
        s3_config_drop_profile_region(config))
        err = ERR_AGAIN;
    if (err == ERR_IO && config->role.kind != S3_ROLE_NONE &&
        (response->status == 400 || response->status == 403)) {
        bool expired = code_is(response, "ExpiredToken");

        s3_role_reject(&credentials, expired);
        err = expired ? ERR_AGAIN : err;
    }
    s3_credentials_close(&credentials);
    return err;
}

int s3_perform(struct objstore *store, struct s3_request *request,
               struct s3_response *response, struct errmsg *msg)
{
    int err = try_request(store, request, response, msg);
    uint64_t deadline_ns =
        clock_mono_ns() + store->s3->config.retry_ms * NS_PER_MS;
    uint64_t backoff_ms = BACKOFF_FIRST_MS;

    while (err == ERR_AGAIN && !request->best_effort &&
           clock_mono_ns() < deadline_ns) {
        uint64_t delay_ms = backoff_ms / 2 + random_u64() % (backoff_ms / 2);

        backoff_ms =
            2 * backoff_ms < BACKOFF_MAX_MS ? 2 * backoff_ms : BACKOFF_MAX_MS;
        err = s3_sleep(store, delay_ms, msg);
        if (err == 0)
            err = try_request(store, request, response, msg);
    }
    buf_close(&request->query);
    if (err == 0)
        return 0;
    err = err == ERR_AGAIN ? ERR_IO : err;
    /* Name the ignored AWS settings as a possible cause, except after a server
     * error (5xx). */
    if (err == ERR_IO && response->status < 500 && msg != NULL) {
        struct errmsg cause = *msg;

        (void)err_set(msg, err, "%s%s", cause.text, store->s3->config.ignored);
    }
    return err_wrap(msg, err, "%s %s/%s", request->method, store->url,
                    request->name != NULL ? request->name : "");
}

void s3_response_close(struct s3_response *response)
{
    s3_document_close(&response->document);
    buf_close(&response->body);
}

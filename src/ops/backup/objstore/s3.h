/* Declares the parts of the backend for s3:// URLs. A request is one S3 operation. An
 * attempt is one HTTP exchange; a request makes several if they fail transiently. */
#ifndef CHORAD_OBJSTORE_S3_H
#define CHORAD_OBJSTORE_S3_H

#include "chorad/libcurl.h"
#include "internal.h"
#include "s3_config.h"
#include "s3_credentials.h"
#include "s3_sign.h"
#include "s3_xml.h"

/* The longest time for which a cancellation can go unnoticed. */
#define S3_POLL_MS 50
/* The limit on a response body, and the size of one ranged read. */
#define S3_BODY_MAX ((size_t)8 << 20)
#define S3_HEADER_MAX 256

struct s3 {
    struct s3_config config;
    CURLM *multi; /* from the pool, during a transfer */
    CURL *easy;
};

struct s3_request {
    const char *method;
    const char *name;   /* NULL for the bucket */
    struct buf query;   /* built with s3_query_add */
    const char *header; /* "Name: value", or NULL */
    struct bytes body;
    /* The root element of a successful response, or NULL. */
    const char *xml_root;
    uint32_t extra_wait_ms; /* added to the timeouts, for a slow operation */
    bool create_only;       /* send If-None-Match */
    bool accept_partial;    /* a range that was cut short counts as success */
    bool best_effort;       /* make one short attempt */
};

/* A missing header is "". Zeroed memory can be closed. */
struct s3_response {
    CURLcode transport;
    char transport_text[CURL_ERROR_SIZE];
    long status; /* 0 without a response */
    char etag[S3_HEADER_MAX];
    char content_range[S3_HEADER_MAX];
    char date[S3_HEADER_MAX];
    char bucket_region[S3_HEADER_MAX];
    char writer[S3_HEADER_MAX]; /* S3_WRITER_HEADER */
    struct buf body;
    size_t body_max;
    struct s3_document document; /* of an error, or if `xml_root` is set */
};

/* Metadata that identifies the sink that created an object. */
#define S3_WRITER_HEADER "x-amz-meta-chorad-writer"

/* The settings and limits of one HTTP exchange. */
struct s3_channel {
    const char *ca_file;   /* NULL for the system's CAs */
    bool keeps_system_cas; /* in addition to `ca_file` */
    size_t body_max;       /* a longer response is CURLE_WRITE_ERROR */
    uint32_t extra_wait_ms;
    bool best_effort; /* use a short timeout */
    bool no_proxy;
};

/* Returns a multi handle, with an idle connection if there is one. NULL without memory or
 * descriptors. All pool functions are safe on any thread. */
CURLM *s3_pool_take(void);
void s3_pool_return(CURLM *multi);
/* Each store calls it when it closes, so no connection outlives the stores. False if
 * none is idle. */
bool s3_pool_close_one(void);
/* Closes the idle connections, because a request waits. If they may have blocked a new
 * connection, the next requests close theirs too. */
void s3_pool_unblock(bool is_new_connection);

/* Sends `message` and stores the outcome in `response`, except for the document. Fails
 * only if the store is canceled. */
int s3_transfer(struct objstore *store, const struct s3_message *message,
                const struct s3_channel *channel, struct s3_response *response,
                struct errmsg *msg);

/* Explains a failed transfer. ERR_AGAIN if the failure is transient, otherwise ERR_IO. */
int s3_transport_error(const struct s3_response *response, struct errmsg *msg);
/* Sleeps for at least `ms`, unless the store is canceled. */
int s3_sleep(struct objstore *store, uint64_t ms, struct errmsg *msg);

/* Returns a copy of the credentials of the store's role, which are fetched if necessary.
 * ERR_AGAIN for a transient failure. Close `credentials` even after an error. */
int s3_role_credentials(struct objstore *store, bool best_effort,
                        struct s3_credentials *credentials, struct errmsg *msg);
/* Reports that S3 refused such a copy. Credentials that have `expired` are not used again.
 * Others are renewed early, because the role may have been replaced. */
void s3_role_reject(const struct s3_credentials *credentials, bool expired);
/* Makes one attempt to get new credentials, with the results of s3_role_credentials. */
int s3_role_fetch(struct objstore *store, bool best_effort,
                  struct s3_credentials *credentials, int64_t *expiry_ms,
                  struct errmsg *msg);
/* Adds the role's endpoint and advice to `msg`, and returns `err`. */
int s3_role_explain(const struct s3_role *role, int err, struct errmsg *msg);

/* Makes one signed attempt, with the results of s3_transfer. */
int s3_attempt(struct objstore *store, const struct s3_request *request,
               const struct s3_credentials *credentials,
               struct s3_response *response, struct errmsg *msg);

/* Performs a request, with retries, and frees its query. Returns ERR_NOTFOUND for a
 * missing object or upload, ERR_EXISTS for a failed precondition, and ERR_IO for other
 * failures. `response` must be zeroed or previously used, and must be closed. */
int s3_perform(struct objstore *store, struct s3_request *request,
               struct s3_response *response, struct errmsg *msg);
void s3_response_close(struct s3_response *response);

/* Succeeds if the upload no longer exists. */
int s3_abort_upload(struct objstore *store, const char *name,
                    const char *upload_id, bool best_effort,
                    struct errmsg *msg);

/* The functions of struct objstore_backend. */
int s3_create(struct objstore *store, const char *name, struct byte_sink **out,
              struct errmsg *msg);
int s3_put_whole(struct byte_sink *base, struct bytes data, struct errmsg *msg);
int s3_list(struct objstore *store, struct objstore_listing *listing,
            struct errmsg *msg);
int s3_abort_uploads(struct objstore *store, const char *prefix,
                     uint32_t min_age_s, struct errmsg *msg);

#endif

/* Signs S3 requests with AWS Signature Version 4. Pure.
 *
 * CURLOPT_AWS_SIGV4 is not used, because libcurl's versions differ in how they encode a
 * URL for the signature: 8.14 to 8.18 sign "%2B" in a query as "%20". */
#ifndef CHORAD_OBJSTORE_S3_SIGN_H
#define CHORAD_OBJSTORE_S3_SIGN_H

#include "s3_credentials.h"

#include <time.h>

#define S3_HEADERS_MAX 12

/* An HTTP request. It borrows all but its headers. */
struct s3_message {
    const char *method;
    const char *url;
    char *headers[S3_HEADERS_MAX]; /* "Name: value" */
    size_t n_headers;
    struct bytes body;
};

/* Appends a formatted header. */
void s3_message_add(struct s3_message *message, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void s3_message_close(struct s3_message *message);

/* Adds Host, the x-amz-* headers of the signature, and Authorization, which covers all
 * other headers. The URL must have a path, and be built with s3_escape and
 * s3_query_add: it is signed as it is. */
void s3_sign(struct s3_message *message,
             const struct s3_credentials *credentials, const char *region,
             time_t now);

#endif

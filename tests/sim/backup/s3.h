/* Declares the simulated S3 server. It has one bucket and no multipart uploads, and does
 * not check signatures. */
#ifndef SIM_BACKUP_S3_H
#define SIM_BACKUP_S3_H

#include "chorad/base/mem.h"

#define S3_WRITER "x-amz-meta-chorad-writer"

/* A header that is absent is "". */
struct s3_exchange {
    char method[8];
    char url[1024];
    char range[64];
    char if_none_match[8];
    char writer[64]; /* of the request; replaced by that of the response */
    struct buf request_body;

    long status;
    char etag[24];
    char content_range[80];
    struct buf response_body;
};

/* Performs the request and fills in the response. */
void s3_serve(struct s3_exchange *exchange);
/* Fills in an error response, without performing the request. */
void s3_reject(struct s3_exchange *exchange);

#endif

/* Encodes and decodes Base64 (RFC 4648) in the forms that etcd and its clients
 * use. */
#ifndef CHORAD_BASE_BASE64_H
#define CHORAD_BASE_BASE64_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

enum base64_form {
    BASE64_PADDED,     /* section 4: + and /, with = at the end */
    BASE64_URL,        /* section 5: - and _, without padding */
    BASE64_UNPADDED,   /* section 4 without padding */
    BASE64_URL_PADDED, /* section 5 with padding */
};

/* Appends the Base64 encoding of `in`. */
void base64_encode(struct buf *out, enum base64_form form, struct bytes in);

/* Appends the decoded bytes. Ignores line breaks and the unused bits after the
 * last byte, as Go's encoding/base64 does. On ERR_MALFORMED, `out` is
 * unchanged. */
int base64_decode(struct buf *out, enum base64_form form, struct bytes in);

#endif

/* Compresses and encrypts byte streams, with libzstd and the `age` program.
 *
 * A filter wraps the stream in `*sink` or `*source`, takes ownership of it and
 * replaces the pointer. On an error the pointer is unchanged, so the caller always
 * closes exactly one stream. To store compressed, encrypted data:
 *
 *     objstore_create(store, name, &sink, msg);
 *     filter_encrypt(&sink, recipients, msg);
 *     filter_compress(&sink, msg);
 *     byte_sink_write(sink, ...); byte_sink_finish(sink, msg); byte_sink_close(sink);
 *
 * To read it, call filter_decrypt and then filter_decompress. Errors of the wrapped
 * stream pass through unchanged. */
#ifndef CHORAD_FILTER_H
#define CHORAD_FILTER_H

#include "chorad/base/byte_stream.h"

/* Writes one zstd frame with a checksum. Uses about 3 MB. */
int filter_compress(struct byte_sink **sink, struct errmsg *msg);

/* Reads one or more zstd frames. A read returns ERR_CORRUPT if the data is empty,
 * truncated or altered, or needs a window of more than 8 MiB. */
int filter_decompress(struct byte_source **source, struct errmsg *msg);

/* `recipients` is a comma-separated list of age or SSH public keys. Each call starts
 * an age process, which takes a few milliseconds and about 10 MB. The output differs
 * each time, even for equal input. */
int filter_encrypt(struct byte_sink **sink, const char *recipients,
                   struct errmsg *msg);

/* A read returns ERR_CORRUPT with age's message if no identity matches or the data is
 * truncated or altered. `identity_files` ends with NULL, and age reads each file again. */
int filter_decrypt(struct byte_source **source,
                   const char *const *identity_files, struct errmsg *msg);

/* Checks that age is installed and accepts `recipients`. ERR_INVALID otherwise. */
int filter_check_recipients(const char *recipients, struct errmsg *msg);

#endif

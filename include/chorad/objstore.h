/* Stores immutable objects in a directory or an S3 bucket.
 *
 * All calls block, so they belong on a background thread or in a tool. One thread at
 * a time may use a store and its streams; open a second store for a second thread.
 * Several streams of a store may be open at once.
 *
 * An object name is relative to the store's URL. It consists of components separated
 * by "/". A component is not empty and does not start with ".".
 *
 * Every call can return ERR_CANCELED after objstore_cancel, and ERR_IO when the target
 * is unreachable or rejects the request. Error messages contain the object's URL and
 * never a credential. */
#ifndef CHORAD_OBJSTORE_H
#define CHORAD_OBJSTORE_H

#include "chorad/base/byte_stream.h"

#define OBJSTORE_NAME_MAX 512

/* Zeroed memory selects the defaults. An empty string counts as NULL. The strings are
 * copied. Only s3:// uses these options. "The profile" is that of AWS_PROFILE in AWS's
 * credentials and config files; docs/reference/aws-settings.md lists all
 * sources. */
struct objstore_options {
    /* AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, the profile, or AWS itself. */
    const char *endpoint;
    /* AWS_REGION, AWS_DEFAULT_REGION, the profile, or us-east-1. */
    const char *region;
    const char *ca_file; /* AWS_CA_BUNDLE, the profile, or the system's CAs */
    /* Replaces ~/.aws/credentials and must have keys, which are read again for each
     * request. Without it: AWS_ACCESS_KEY_ID, the profile, or a role. All stores of a
     * process share a role's credentials, which the first request fetches. */
    const char *credentials_file;
    /* Uses EC2's instance metadata service if there are no other credentials. Without
     * this option, that service is never contacted. */
    bool instance_role;
    /* Checks that a name is free with a separate request instead of If-None-Match. Two
     * concurrent writers of one name can then both succeed, and the later one wins. */
    bool unconditional_writes;
    /* A failed request is retried for this long. Default: 30 s. */
    uint32_t retry_ms;
    /* An attempt fails after this long without progress. Default: 15 s. */
    uint32_t stall_ms;
};

struct objstore;

/* Opens "file:///dir" or "s3://bucket/prefix". Checks the URL, the options and the
 * presence of credentials (ERR_INVALID), but does not access the target. The first
 * write creates a missing directory. */
int objstore_open(struct objstore **store, const char *url,
                  const struct objstore_options *options, struct errmsg *msg);
/* Close the store's streams first. Accepts NULL. */
void objstore_close(struct objstore *store);

/* From now on, a missing directory is ERR_IO for listings and writes, and is not created:
 * it may be on a share that is not mounted. No effect on S3. */
void objstore_require_directory(struct objstore *store);

/* For a command that root runs. New files go to the owner of their directory from now on. If the
 * directory is closed to root, as on an NFS share that squashes root, the store also accesses it as
 * its owner. The rest of the process stays root. This call accesses the directory. No effect on S3,
 * or for another user. */
void objstore_act_as_owner(struct objstore *store);

/* The URL without trailing slashes. The store owns it. */
const char *objstore_url(const struct objstore *store);

/* What the options, the variables and the profile have selected, or "" for the default. The
 * store owns them. */
const char *objstore_s3_endpoint(const struct objstore *store);
const char *objstore_s3_region(const struct objstore *store);

/* Makes the current call and all later ones return ERR_CANCELED within about 100 ms,
 * unless a file system call is blocked. Safe from any thread or signal handler. */
void objstore_cancel(struct objstore *store);

/* Starts a new object, which appears, complete and durable, when byte_sink_finish
 * succeeds. That call returns ERR_EXISTS if another writer created the name; the
 * existing object is unchanged. A retry after a lost response is not a conflict.
 * After any other error from that call, the object may or may not exist.
 * An S3 sink buffers up to 16 MiB and accepts up to 156 GiB. */
int objstore_create(struct objstore *store, const char *name,
                    struct byte_sink **sink, struct errmsg *msg);
/* Creates an object from memory, with the same results. */
int objstore_put(struct objstore *store, const char *name, struct bytes data,
                 struct errmsg *msg);

/* Opens an object for reading, or returns ERR_NOTFOUND. `size` may be NULL. An S3
 * source buffers up to 8 MiB and resumes after a broken connection. */
int objstore_read(struct objstore *store, const char *name,
                  struct byte_source **source, uint64_t *size,
                  struct errmsg *msg);
/* Appends a whole object to `out`. ERR_NOTFOUND; ERR_TOOBIG beyond `max` bytes. */
int objstore_get(struct objstore *store, const char *name, size_t max,
                 struct buf *out, struct errmsg *msg);

struct objstore_entry {
    const char *name; /* valid during the callback */
    uint64_t size;
};

/* Returns false to stop the listing. It may call the store. */
typedef bool objstore_list_fn(void *arg, const struct objstore_entry *entry);

/* Visits, in strcmp order, the objects whose names start with `prefix` and sort after
 * `after`. Both may be "". Fetches one page of 1,000 names at a time. A missing
 * directory is empty; a missing bucket is ERR_IO. */
int objstore_list(struct objstore *store, const char *prefix, const char *after,
                  objstore_list_fn *visit, void *arg, struct errmsg *msg);

/* Succeeds if the object does not exist. */
int objstore_delete(struct objstore *store, const char *name,
                    struct errmsg *msg);

/* Discards unfinished uploads whose names start with `prefix` and that are at least
 * `min_age_s` old. A writer whose upload is discarded fails with ERR_IO. */
int objstore_abort_uploads(struct objstore *store, const char *prefix,
                           uint32_t min_age_s, struct errmsg *msg);

#endif

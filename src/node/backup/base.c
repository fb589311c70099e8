/* Uploads a base and then its manifest. Runs on the base job's thread.
 *
 *   snapshot_write --> SHA-256 trailer --> zstd --> age --> SHA-256 --> object
 *
 * snapshot_write verifies every record in a first pass, before the object is created,
 * and again as it writes. An object appears only when its upload is finished. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/pacing.h"
#include "chorad/base/units.h"
#include "chorad/filter.h"
#include "chorad/snapshot.h"

#include <openssl/evp.h>

/* During a base, the store's file may exceed store_size().total by at least
 * this much, if the disk has enough free space. */
#define GROWTH_MIN_BYTES ((uint64_t)1 << 30)

/* Counts and hashes the bytes that it passes on to `next`. */
struct digest_sink {
    struct byte_sink sink;
    struct byte_sink *next;
    EVP_MD_CTX *sha;
    uint64_t size;
};

struct base_upload {
    struct base_job *job;
    struct backup_envelope manifest;
    struct digest_sink plain;
    struct digest_sink stored;
    uint64_t since_ns; /* see pacing_pause */
    struct errmsg *msg;
};

/* ---- hashing ---- */

static int write_digested(struct byte_sink *sink, struct bytes data,
                          struct errmsg *msg)
{
    struct digest_sink *digest = container_of(sink, struct digest_sink, sink);

    CHECK(EVP_DigestUpdate(digest->sha, data.data, data.len) == 1);
    digest->size += data.len;
    return byte_sink_write(digest->next, data.data, data.len, msg);
}

static int finish_digested(struct byte_sink *sink, struct errmsg *msg)
{
    return byte_sink_finish(container_of(sink, struct digest_sink, sink)->next,
                            msg);
}

static void close_digested(struct byte_sink *sink)
{
    struct digest_sink *digest = container_of(sink, struct digest_sink, sink);

    byte_sink_close(digest->next);
    EVP_MD_CTX_free(digest->sha);
}

static void open_digest_sink(struct digest_sink *digest, struct byte_sink *next)
{
    *digest = (struct digest_sink){
        .sink = {write_digested, finish_digested, close_digested},
        .next = next,
        .sha = EVP_MD_CTX_new(),
    };
    CHECK(digest->sha != NULL);
    CHECK(EVP_DigestInit(digest->sha, EVP_sha256()) == 1);
}

/* ---- the image's revision ---- */

static int note_record_revision(void *arg, struct bytes key, struct bytes value)
{
    uint64_t *revision = arg;
    struct mvcc_rev rev;
    bool tombstone;

    (void)value;
    if (mvcc_decode_rev(key, &rev, &tombstone) < 0)
        return ERR_CORRUPT;
    if ((uint64_t)rev.main > *revision)
        *revision = (uint64_t)rev.main;
    return 0;
}

/* On entry, *revision is a revision that the image is known to include. Raises
 * it to the image's actual revision. */
static int read_image_revision(struct store_reader *reader, uint64_t *revision)
{
    uint8_t from[sizeof(uint64_t)];
    struct bytes compacted;
    int err;

    be_put_u64(from, *revision);
    err = store_scan(reader, STORE_KEY, bytes_of(from, sizeof(from)),
                     note_record_revision, revision);
    if (err < 0)
        return err;
    /* A compaction can remove the newest records. */
    err = store_get(reader, STORE_META, bytes_of_string("scheduledCompactRev"),
                    &compacted);
    if (err == 0)
        err = note_record_revision(revision, compacted, compacted);
    return err == ERR_NOTFOUND ? 0 : err;
}

/* ---- the image ---- */

static int begin_base_object(void *arg, const struct snapshot_info *info)
{
    struct base_upload *upload = arg;
    struct backup_object *object = &upload->manifest.object;
    const struct backup_mark *previous = &upload->job->previous;
    const char *recipients = upload->job->settings->recipients;
    struct byte_sink *sink;
    int err;

    object->first = object->last = info->index;
    /* Of two bases with the same index, a restore takes the later one, so the
     * new base needs a later time. */
    if (info->index == previous->index && object->time_ms <= previous->time_ms)
        object->time_ms = previous->time_ms + 1;
    upload->manifest.term = info->term;
    err = objstore_create(upload->job->objstore, backup_name_of(object).text,
                          &sink, upload->msg);
    if (err < 0)
        return err;
    open_digest_sink(&upload->stored, sink);
    sink = &upload->stored.sink;
    if (recipients != NULL)
        err = filter_encrypt(&sink, recipients, upload->msg);
    if (err == 0)
        err = filter_compress(&sink, upload->msg);
    open_digest_sink(&upload->plain, sink);
    return err;
}

static int write_base_bytes(void *arg, struct bytes bytes)
{
    struct base_upload *upload = arg;

    return write_digested(&upload->plain.sink, bytes, upload->msg);
}

static int pace_base(void *arg, const struct snapshot_progress *progress)
{
    struct base_upload *upload = arg;

    (void)progress;
    pacing_pause(&upload->since_ns);
    return atomic_load(&upload->job->canceled)
               ? err_set(upload->msg, ERR_CANCELED, "the base was canceled")
               : 0;
}

static int write_base_image(struct base_upload *upload,
                            struct store_reader *reader)
{
    const struct snapshot_sink sink = {begin_base_object, write_base_bytes,
                                       pace_base, upload};
    struct backup_object *object = &upload->manifest.object;
    int err = store_read_begin(reader);

    if (err < 0)
        return err_set(upload->msg, err, "read the store: %s", err_text(err));
    upload->job->read =
        store_long_read_limits(upload->job->domain->store, GROWTH_MIN_BYTES);
    atomic_store(&upload->job->reading, true);
    object->time_ms = clock_wall_ns() / NS_PER_MS;
    err = read_image_revision(reader, &object->revision);
    if (err < 0)
        err_set(upload->msg, err, "read the store: %s", err_text(err));
    else
        err = snapshot_write(reader, &sink, upload->msg);
    store_read_end(reader);
    atomic_store(&upload->job->reading, false);
    return err;
}

static int finish_base(struct base_upload *upload)
{
    struct backup_envelope manifest = upload->manifest;
    uint8_t trailer[BACKUP_SHA256_SIZE];
    int err;

    CHECK(EVP_DigestFinal(upload->plain.sha, trailer, NULL) == 1);
    err = byte_sink_write(upload->plain.next, trailer, sizeof(trailer),
                          upload->msg);
    if (err == 0)
        err = byte_sink_finish(upload->plain.next, upload->msg);
    if (err < 0)
        return err;
    metric_add(upload->job->settings->bytes, (double)upload->stored.size);
    CHECK(EVP_DigestFinal(upload->stored.sha, manifest.sha256, NULL) == 1);
    manifest.object.kind = BACKUP_MANIFEST;
    manifest.plain_size = upload->plain.size + sizeof(trailer);
    manifest.stored_size = upload->stored.size;
    return backup_put(upload->job->objstore, &manifest, upload->msg);
}

int base_job_upload_base(struct base_job *job, struct errmsg *msg)
{
    struct base_upload upload = {
        .job = job,
        .manifest = {.object = {.kind = BACKUP_BASE,
                                .encrypted = job->settings->recipients != NULL,
                                .history = job->history,
                                .revision = (uint64_t)job->revision},
                     .keys = job->settings->keys,
                     .settings = job->recorded,
                     .hash = job->hash},
        .msg = msg,
    };
    struct store_reader *reader = NULL;
    int err = store_flush_wait(job->domain->store);

    if (err == 0)
        err = store_reader_open(job->domain->store, &reader);
    if (err < 0)
        return err_set(msg, err, "read the store: %s", err_text(err));
    err = write_base_image(&upload, reader);
    store_reader_close(reader);
    if (err == 0)
        err = finish_base(&upload);
    if (upload.plain.next != NULL)
        byte_sink_close(&upload.plain.sink);
    if (err == 0) {
        job->base = upload.manifest.object;
        job->base.size = upload.stored.size;
    }
    return err;
}

/* Produces the chunks of a snapshot image and its checksum. Runs on its own
 * thread, because it blocks while the client is not reading. */
#include "snapshot_rpc.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include "chorad/base/size.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#define SUM_BYTES 32
/* During a download, the store file may exceed the store's size by the largest
 * of half the quota, half that size and GROWTH_MIN_BYTES. Without a quota,
 * GROWTH_WITHOUT_QUOTA_BYTES replaces half the quota. */
#define GROWTH_MIN_BYTES (UINT64_C(64) << 20)
#define GROWTH_WITHOUT_QUOTA_BYTES (UINT64_C(4) << 30)

struct maker {
    struct snapshot_stream *s;
    EVP_MD_CTX *sum;
    struct shared *blob; /* the chunk that is being filled */
    size_t filled;
    uint64_t sent;
    uint64_t since_ns; /* see pacing_pause */
};

/* ---- splitting the image into chunks ---- */

static int give_blob(struct maker *m)
{
    struct shared *blob = m->blob;
    uint64_t began_ns;
    int err;

    pacing_pause(&m->since_ns);
    m->blob = NULL;
    m->sent += blob->len;
    if (EVP_DigestUpdate(m->sum, blob->data, blob->len) != 1) {
        shared_unref(blob);
        return ERR_NOMEM;
    }
    began_ns = clock_mono_ns();
    err = snapshot_stream_give(m->s, blob, m->s->total - m->sent);
    /* Time spent waiting for the client does not count as work for pacing. */
    m->since_ns += clock_mono_ns() - began_ns;
    return err;
}

static void begin_blob(struct maker *m)
{
    uint64_t left = m->s->total - m->sent;

    m->blob = shared_new(left < STREAM_PIECE ? (size_t)left : STREAM_PIECE);
    m->filled = 0;
}

/* Receives the image's bytes. They exceed the announced size only if the two
 * passes of snapshot_write disagree. */
static int add_bytes(void *arg, struct bytes bytes)
{
    struct maker *m = arg;

    while (bytes.len > 0) {
        size_t n;
        int err;

        if (m->blob == NULL && m->sent == m->s->total)
            return ERR_CORRUPT;
        if (m->blob == NULL)
            begin_blob(m);
        n = m->blob->len - m->filled;
        if (n > bytes.len)
            n = bytes.len;
        memcpy(m->blob->data + m->filled, bytes.data, n);
        m->filled += n;
        bytes = bytes_of(bytes.data + n, bytes.len - n);
        if (m->filled < m->blob->len)
            continue;
        err = give_blob(m);
        if (err < 0)
            return err;
    }
    return 0;
}

static int give_sum(struct maker *m)
{
    struct shared *blob = shared_new(SUM_BYTES);

    if (EVP_DigestFinal_ex(m->sum, blob->data, NULL) != 1) {
        shared_unref(blob);
        return ERR_NOMEM;
    }
    log_info("sending database sha256 checksum to client",
             LOG_U64("total-bytes", m->s->total),
             LOG_I64("checksum-size", SUM_BYTES));
    return snapshot_stream_give(m->s, blob, 0);
}

/* ---- the image ---- */

static int begin_image(void *arg, const struct snapshot_info *info)
{
    struct maker *m = arg;
    char *size = size_text(info->bytes);

    m->s->total = info->bytes;
    memcpy(m->s->version, info->version, sizeof(m->s->version));
    m->s->began_ns = clock_mono_ns();
    log_info("sending database snapshot to client",
             LOG_U64("total-bytes", m->s->total), LOG_STR("size", size),
             LOG_STR("storage-version", m->s->version));
    free(size);
    return 0;
}

/* Checks for cancellation and calls store_check_long_read. snapshot_stream_give
 * does the same, but does not run during the first pass of snapshot_write,
 * which produces no bytes. */
static int look_up_progress(void *arg, const struct snapshot_progress *progress)
{
    const struct maker *m = arg;

    (void)progress;
    if (atomic_load_explicit(&m->s->over, memory_order_relaxed))
        return ERR_CANCELED;
    return store_check_long_read(node_store(m->s->services->node), &m->s->read,
                                 &m->s->msg);
}

static struct store_long_read read_limits(struct node *node)
{
    uint64_t quota = node_status(node).quota_bytes;
    uint64_t growth = quota == 0 ? GROWTH_WITHOUT_QUOTA_BYTES : quota / 2;

    return store_long_read_limits(node_store(node), growth > GROWTH_MIN_BYTES
                                                        ? growth
                                                        : GROWTH_MIN_BYTES);
}

static int write_image(struct maker *m)
{
    struct snapshot_sink sink = {begin_image, add_bytes, look_up_progress, m};
    struct store_reader *reader;
    int err = access_open_store(&m->s->access, &reader);

    if (err < 0)
        return err;
    m->s->read = read_limits(m->s->services->node);
    /* One read transaction covers the whole image, so it is consistent despite
     * concurrent writes. */
    err = store_read_begin(reader);
    if (err == 0) {
        err = snapshot_write(reader, &sink, NULL);
        store_read_end(reader);
    }
    store_reader_close(reader);
    return err;
}

/* Waits for a flush first. The image is read from LMDB, so it would otherwise
 * lack the most recently applied writes. */
int snapshot_stream_make(struct snapshot_stream *s)
{
    struct maker m = {.s = s};
    int err = store_flush_wait_unless(node_store(s->services->node), &s->over);

    if (err < 0)
        return err;
    m.sum = EVP_MD_CTX_new();
    if (m.sum == NULL || EVP_DigestInit_ex(m.sum, EVP_sha256(), NULL) != 1) {
        EVP_MD_CTX_free(m.sum);
        return ERR_NOMEM;
    }
    err = write_image(&m);
    if (err == 0)
        err = give_sum(&m);
    shared_unref(m.blob);
    EVP_MD_CTX_free(m.sum);
    return err;
}

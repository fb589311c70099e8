/* Opens a snapshot file and verifies its optional trailing SHA-256 checksum. */
#include "cmd/offline.h"

#include "chorad/base/file.h"
#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SUM_BYTES SNAPSHOT_SUM_BYTES
#define CHUNK_BYTES ((size_t)1 << 20)

int bbolt_file_open(struct bbolt_file *image, const char *path,
                    struct errmsg *msg)
{
    struct stat st;

    *image = (struct bbolt_file){.file = {-1, path}};
    image->file.fd = open(path, O_RDONLY | O_CLOEXEC);
    if (image->file.fd < 0)
        return snap_dir_explain_missing(path, err_errno(msg, errno, "%s", path),
                                        msg);
    if (fstat(image->file.fd, &st) != 0)
        return err_errno(msg, errno, "%s", path);
    if (!S_ISREG(st.st_mode))
        return err_set(msg, ERR_INVALID, "%s: not a regular file", path);
    image->size = (uint64_t)st.st_size;
    image->has_sum = snapshot_has_sum(image->size);
    return etcd_file_check_current(path, msg);
}

void bbolt_file_close(struct bbolt_file *image)
{
    if (image->file.fd >= 0)
        (void)close(image->file.fd);
    image->file.fd = -1;
}

int bbolt_file_read(const struct bbolt_file *image, uint64_t offset,
                    uint8_t *out, size_t len, struct errmsg *msg)
{
    int err = file_read_at(image->file.fd, offset, out, len, msg);

    return err < 0 ? err_wrap(msg, err, "%s", image->file.name) : 0;
}

static int sum_up(const struct bbolt_file *image, uint64_t len, EVP_MD_CTX *ctx,
                  struct errmsg *msg)
{
    uint8_t *chunk = mem_alloc(CHUNK_BYTES);
    int err = 0;

    for (uint64_t at = 0; at < len && err == 0;) {
        size_t n = len - at < CHUNK_BYTES ? (size_t)(len - at) : CHUNK_BYTES;

        err = bbolt_file_read(image, at, chunk, n, msg);
        if (err == 0 && EVP_DigestUpdate(ctx, chunk, n) != 1)
            err = err_set(msg, ERR_NOMEM,
                          "failed to compute the SHA-256 checksum");
        at += n;
    }
    free(chunk);
    return err;
}

int bbolt_file_check_sum(const struct bbolt_file *image, struct errmsg *msg)
{
    /* The server computed the checksum of the bytes that it sent, so the
     * checksum also detects damage during the transfer. */
    uint64_t len = image->size - SUM_BYTES;
    uint8_t there[SUM_BYTES];
    uint8_t is[SUM_BYTES];
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    int err = bbolt_file_read(image, len, there, SUM_BYTES, msg);

    if (err == 0 &&
        (ctx == NULL || EVP_DigestInit_ex(ctx, EVP_sha256(), NULL) != 1))
        err = err_set(msg, ERR_NOMEM, "failed to compute the SHA-256 checksum");
    if (err == 0)
        err = sum_up(image, len, ctx, msg);
    if (err == 0 && EVP_DigestFinal_ex(ctx, is, NULL) != 1)
        err = err_set(msg, ERR_NOMEM, "failed to compute the SHA-256 checksum");
    EVP_MD_CTX_free(ctx);
    if (err == 0 && memcmp(there, is, SUM_BYTES) != 0)
        err = err_set(msg, ERR_CORRUPT,
                      "%s: SHA-256 checksum mismatch: the file is damaged; use "
                      "another copy of the snapshot",
                      image->file.name);
    return err;
}

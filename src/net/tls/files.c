/* Reads the certificate, key, CA and CRL files. Each reload reads them once, so
 * that the same content is compared, checked and used. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <string.h>

/* A CRL with a million entries takes about 40 MB. */
#define FILE_MAX_BYTES ((size_t)64 << 20)

/* Makes the errno text at the end of the message begin in lower case, as Go's
 * texts do. */
static void lower_reason(struct errmsg *msg)
{
    char *at = strrchr(msg->text, ':');

    if (at != NULL && at[1] == ' ')
        at[2] = (char)tolower((unsigned char)at[2]);
}

/* Reads a file and adds it to the digest. The error code is added too, so that
 * a missing file differs from an empty one. */
static int read_one(const char *path, struct buf *out, EVP_MD_CTX *digest,
                    struct errmsg *msg)
{
    struct errmsg why = {""};
    int err = file_read(path, FILE_MAX_BYTES, out, &why);
    uint64_t head[2] = {(uint64_t)-err, out->len};

    CHECK(EVP_DigestUpdate(digest, head, sizeof(head)) == 1);
    if (out->len > 0)
        CHECK(EVP_DigestUpdate(digest, out->data, out->len) == 1);
    if (err == 0)
        return 0;
    lower_reason(&why);
    return err_set(msg, err, "%s", why.text);
}

static void digest_end(EVP_MD_CTX *digest, uint8_t out[DIGEST_BYTES])
{
    CHECK(EVP_DigestFinal_ex(digest, out, NULL) == 1);
    CHECK(EVP_DigestInit_ex(digest, EVP_sha256(), NULL) == 1);
}

int files_read(struct files *files, const struct tls_settings *settings,
               struct errmsg *msg)
{
    const char *const paths[TLS_FILES_N] = {
        [TLS_CERT] = settings->cert_file,
        [TLS_KEY] = settings->key_file,
        [TLS_CLIENT_CERT] = settings->client_cert_file,
        [TLS_CLIENT_KEY] = settings->client_key_file,
        [TLS_CA] = settings->trusted_ca_file,
        [TLS_CRL] = settings->crl_file,
    };
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    uint8_t own[DIGEST_BYTES];
    int err = 0;

    CHECK(digest != NULL);
    CHECK(EVP_DigestInit_ex(digest, EVP_sha256(), NULL) == 1);
    *files = (struct files){0};
    /* Read all files even after an error, so that a later reload can detect any
     * change by the digests. */
    for (int i = 0; i < TLS_FILES_N; i++) {
        /* The CA and CRL files get their own digest, because session tickets
         * survive a new certificate but not a change to these files. */
        if (i == TLS_CA)
            digest_end(digest, own);
        if (paths[i][0] != '\0') {
            /* The first error is reported. */
            int one = read_one(paths[i], &files->data[i], digest,
                               err == 0 ? msg : NULL);

            err = err == 0 ? one : err;
        }
    }
    digest_end(digest, files->trust_digest);
    CHECK(EVP_DigestUpdate(digest, own, sizeof(own)) == 1);
    CHECK(EVP_DigestUpdate(digest, files->trust_digest, DIGEST_BYTES) == 1);
    digest_end(digest, files->digest);
    EVP_MD_CTX_free(digest);
    return err;
}

void files_close(struct files *files)
{
    for (int i = 0; i < TLS_FILES_N; i++) {
        if (files->data[i].data != NULL)
            OPENSSL_cleanse(files->data[i].data, files->data[i].cap);
        buf_close(&files->data[i]);
    }
}

/* Gives gRPC the system's CAs, for the channels that have no CA file.
 *
 * They are written to a file in memory. gRPC's callback for default roots is not used,
 * because gRPC skips it while GRPC_DEFAULT_SSL_ROOTS_FILE_PATH is set, as it often is for
 * the sake of other programs. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/ca_set.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static char roots_file[32];

/* Adds the CAs that gRPC would find by itself. It ignores SSL_CERT_FILE and
 * SSL_CERT_DIR, so setting them does not remove these CAs. */
static void read_grpc_defaults(struct ca_set *set)
{
    const char *file = getenv("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH");
    const char *dir = getenv("GRPC_SYSTEM_SSL_ROOTS_DIR");

    if (file != NULL && ca_set_read_file(set, file))
        return;
    if (dir != NULL)
        ca_set_read_dirs(set, dir);
    if (ca_set_read_default_bundle(set))
        return;
    ca_set_read_dirs(set, "/etc/ssl/certs:/etc/pki/tls/certs:"
                          "/usr/local/share/certs:/etc/openssl/certs");
    (void)ca_set_read_file(set, "/usr/share/grpc/roots.pem");
}

/* gRPC takes 1, t, true, y and yes as true, in either case. */
static bool are_system_roots_disabled(void)
{
    const char *value = getenv("GRPC_NOT_USE_SYSTEM_SSL_ROOTS");

    return value != NULL && strspn(value, "1tTyY") > 0;
}

/* The descriptor stays open, because gRPC reads the file for each channel. */
static void publish_roots(const struct buf *pem)
{
    int fd = memfd_create("system-cas", MFD_CLOEXEC);

    if (fd < 0)
        return;
    (void)snprintf(roots_file, sizeof(roots_file), "/proc/self/fd/%d", fd);
    if (file_write_all(fd, pem->data, pem->len, NULL) == 0 &&
        file_exists(roots_file))
        return;
    roots_file[0] = '\0';
    (void)close(fd);
}

static void make_roots_file(void)
{
    struct ca_set set = {0};
    struct buf pem = {0};

    if (are_system_roots_disabled())
        return;
    ca_set_read_system(&set);
    read_grpc_defaults(&set);
    /* gRPC stops reading at the first malformed certificate, and this writes none. */
    ca_set_write_pem(&set, &pem);
    if (pem.len > 0)
        publish_roots(&pem);
    buf_close(&pem);
    ca_set_close(&set);
}

const char *roots_path(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, make_roots_file);
    return roots_file[0] != '\0' ? roots_file : NULL;
}

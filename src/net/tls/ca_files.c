/* Reads CA certificates from files and directories that may hold anything. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/dir_list.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void warn_of_ca_limit(const char *path)
{
    static atomic_bool has_warned;

    if (!atomic_exchange(&has_warned, true))
        log_warn("skipped some of the system's CAs, because their files are "
                 "too large or too many; remove unrelated files, or configure "
                 "a CA file",
                 LOG_STR("path", path));
}

/* Returns the offset of the first BEGIN line at or after `from`, or text.len. */
static size_t find_begin_line(struct bytes text, size_t from)
{
    static const char begin[] = "-----BEGIN ";
    static const char byte_order_mark[] = "\xef\xbb\xbf";

    while (from < text.len) {
        const uint8_t *found =
            memmem(text.data + from, text.len - from, begin, strlen(begin));

        if (found == NULL)
            break;
        from = (size_t)(found - text.data);
        if (from == 0 || found[-1] == '\n' ||
            (from >= 3 && memcmp(found - 3, byte_order_mark, 3) == 0))
            return from;
        from++;
    }
    return text.len;
}

/* Each block has its own reader, so that a damaged one hides no other. */
bool ca_set_add_pem(struct ca_set *set, struct bytes text,
                    bool takes_openssl_types)
{
    bool fits = true;

    for (size_t at = find_begin_line(text, 0); at < text.len && fits;) {
        size_t end = find_begin_line(text, at + 1);
        struct pem_reader reader = {.rest = bytes_of(text.data + at, end - at)};
        bool found;

        if (pem_next(&reader, &found, NULL) == 0 && reader.der.len > 0) {
            bool trusted = strcmp(reader.type, "TRUSTED CERTIFICATE") == 0;
            bool old = strcmp(reader.type, "X509 CERTIFICATE") == 0;

            if (strcmp(reader.type, PEM_TYPE_CERT) == 0 ||
                (takes_openssl_types && (trusted || old)))
                fits = ca_set_add(
                    set, bytes_of(reader.der.data, reader.der.len), trusted);
        }
        pem_close(&reader);
        at = end;
    }
    return fits;
}

static bool read_ca_file(struct ca_set *set, const char *path,
                         bool takes_openssl_types)
{
    struct stat file;
    uint8_t *text;
    size_t size;
    ssize_t len;
    int fd;

    /* Opening a device can have side effects. */
    if (stat(path, &file) != 0 || !S_ISREG(file.st_mode))
        return false;
    size = (size_t)file.st_size;
    if (size > CA_SET_FILE_BYTES_MAX ||
        size > CA_SET_BYTES_MAX - set->bytes_read) {
        warn_of_ca_limit(path);
        return false;
    }
    /* O_NONBLOCK covers a file that has just been replaced by a FIFO. */
    fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0)
        return false;
    set->bytes_read += size;
    text = mem_alloc(size + 1);
    len = read(fd, text, size);
    (void)close(fd);
    if (len > 0 &&
        !ca_set_add_pem(set, bytes_of(text, (size_t)len), takes_openssl_types))
        warn_of_ca_limit(path);
    /* The file may hold a private key. */
    OPENSSL_cleanse(text, size);
    free(text);
    return len >= 0;
}

bool ca_set_read_file(struct ca_set *set, const char *path)
{
    return read_ca_file(set, path, true);
}

/* ---- a pipe in SSL_CERT_FILE, as the shell makes for <(command) ---- */

#define PIPE_WAIT_NS (5 * NS_PER_S)

/* A pipe can be read only once, so its text is kept for the life of the process. */
static struct buf piped_text;

/* Without a writer, the first read returns 0. */
static void read_ca_pipe(void)
{
    const char *path = getenv("SSL_CERT_FILE");
    uint64_t end_ns = clock_mono_ns() + PIPE_WAIT_NS;
    struct pollfd in = {.events = POLLIN};
    struct stat file;

    if (path == NULL || stat(path, &file) != 0 || !S_ISFIFO(file.st_mode))
        return;
    in.fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (in.fd < 0)
        return;
    while (piped_text.len < CA_SET_FILE_BYTES_MAX && clock_mono_ns() < end_ns) {
        uint8_t piece[4096];
        ssize_t len = read(in.fd, piece, sizeof(piece));

        if (len > 0)
            buf_append(&piped_text, piece, (size_t)len);
        else if (len < 0 && errno == EAGAIN)
            (void)poll(&in, 1, 100);
        else
            break;
    }
    (void)close(in.fd);
}

void ca_set_read_piped(struct ca_set *set)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, read_ca_pipe);
    if (!ca_set_add_pem(set, bytes_of(piped_text.data, piped_text.len), true))
        warn_of_ca_limit("SSL_CERT_FILE");
}

/* ---- directories ---- */

/* Go ignores OpenSSL's "TRUSTED CERTIFICATE" blocks, and OpenSSL reads only the files with
 * hash names. Such blocks in other files stay ignored, because Red Hat's
 * ca-bundle.trust.crt also lists the CAs that are distrusted. */
static bool is_hash_name(const char *name)
{
    return fnmatch("+([0-9a-f]).+([0-9])", name, FNM_EXTMATCH) == 0;
}

/* Returns false if a limit may have hidden a file. */
static bool read_ca_entries(struct ca_set *set, const char *dir,
                            const struct dir_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        const char *name = list->entries[i].name;
        char *path;

        if (set->files_read == CA_SET_FILES_MAX) {
            warn_of_ca_limit(dir);
            return false;
        }
        set->files_read++;
        path = mem_printf("%s/%s", dir, name);
        (void)read_ca_file(set, path, is_hash_name(name));
        free(path);
    }
    return set->bytes_read <= CA_SET_BYTES_MAX - CA_SET_FILE_BYTES_MAX;
}

static void read_ca_dir(struct ca_set *set, const char *dir)
{
    struct dir_list list;
    bool is_listed = true;

    if (dir_list_read_if_exists(&list, dir, NULL) == 0)
        is_listed = list.count == 0 || read_ca_entries(set, dir, &list);
    else if (list.errnum == ENOTDIR)
        /* OpenSSL accepts a file in place of a directory. */
        (void)ca_set_read_file(set, dir);
    else
        is_listed = false;
    dir_list_close(&list);
    if (!is_listed)
        buf_append(&set->unlisted, dir, strlen(dir) + 1);
}

void ca_set_read_dirs(struct ca_set *set, const char *dirs)
{
    char *copy = mem_strdup(dirs);

    for (char *rest = copy; rest != NULL;)
        read_ca_dir(set, strsep(&rest, ":"));
    free(copy);
}

/* Looks for what keeps the stopped member of this host from starting. It changes nothing, and
 * takes no lock, so that it cannot disturb a startup. */
#include "internal.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/file_system.h"
#include "chorad/base/quote.h"
#include "chorad/data_dir.h"
#include "server/next_start.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOCKS_BYTES_MAX ((size_t)16 << 20)
/* The size of a WAL file. */
#define START_FREE_BYTES 64e6

/* Looks for the store's flock(2) lock. It compares only the inode,
 * because some file systems report another device in /proc/locks. */
bool doctor_member_is_stopped(const char *data_dir)
{
    struct buf locks = {0};
    struct stat status;
    char *inode;
    bool is_stopped;

    if (stat(data_path(data_dir, DATA_STORE "/lock").text, &status) != 0)
        return errno == ENOENT;
    inode = mem_printf(":%ju 0 EOF", (uintmax_t)status.st_ino);
    is_stopped = file_read("/proc/locks", LOCKS_BYTES_MAX, &locks, NULL) == 0;
    buf_append(&locks, "", 1);
    for (char *rest = (char *)locks.data; rest != NULL && is_stopped;) {
        const char *line = strsep(&rest, "\n");

        is_stopped =
            strstr(line, "FLOCK") == NULL || strstr(line, inode) == NULL;
    }
    buf_close(&locks);
    free(inode);
    return is_stopped;
}

static int check_writable(const char *path, struct errmsg *msg)
{
    if (faccessat(AT_FDCWD, path, R_OK | W_OK, AT_EACCESS) == 0 ||
        errno == ENOENT)
        return 0;
    return err_errno(msg, errno, "It cannot write to %s", path);
}

static int check_files_writable(const char *path, struct errmsg *msg)
{
    struct dir_list list = {0};
    int err = check_writable(path, msg);

    if (err == 0)
        err = dir_list_read_if_exists(&list, path, msg);
    for (size_t i = 0; i < list.count && err == 0; i++)
        if (list.entries[i].type == DIR_ENTRY_FILE)
            err =
                check_writable(data_path(path, list.entries[i].name).text, msg);
    dir_list_close(&list);
    return err;
}

static bool find_directory_obstacle(const struct config *config,
                                    const char *path, struct obstacle *out)
{
    struct file_system_space space = file_system_space(path);

    if (check_files_writable(path, &out->problem) < 0) {
        char *reference =
            quote_shell_text(bytes_of_string(config->cluster_dir));
        char *target = quote_shell_text(bytes_of_string(path));

        (void)err_set(&out->remedy, ERR_IO,
                      "Give its directories back to the service's user with "
                      "\"chown -R --reference=%s %s\", and check that they are "
                      "not mounted read-only.",
                      reference, target);
        free(reference);
        free(target);
        return true;
    }
    if (space.size == 0 ||
        (space.free >= START_FREE_BYTES && space.free_inodes != 0))
        return false;
    (void)err_set(
        &out->problem, ERR_IO, "The disk of %s is full: it has %.0f MB%s free",
        path, space.free / 1e6, space.free_inodes == 0 ? " and no inodes" : "");
    (void)err_set(&out->remedy, ERR_IO,
                  "Free space or enlarge the file system. Never delete WAL "
                  "files.");
    return true;
}

bool doctor_find_obstacle(const struct config *config, struct obstacle *out)
{
    const struct url *busy;
    const char *data = config->data_dir;

    if (faccessat(AT_FDCWD, data, F_OK, AT_EACCESS) != 0 && errno == ENOENT) {
        (void)err_set(&out->problem, ERR_NOTFOUND,
                      "Its data directory %s does not exist", data);
        (void)err_set(&out->remedy, ERR_NOTFOUND,
                      "If the member should have data, correct ETCD_DATA_DIR "
                      "or mount its volume. A new or emptied member creates "
                      "the directory itself.");
        return true;
    }
    if (find_directory_obstacle(config, data_path(data, DATA_MEMBER).text,
                                out) ||
        find_directory_obstacle(config, data_path(data, DATA_STORE).text,
                                out) ||
        find_directory_obstacle(config,
                                data_wal_path(data, config->wal_dir).text, out))
        return true;
    busy = next_start_find_bind_error(config, EADDRINUSE);
    if (busy == NULL)
        return false;
    (void)err_set(&out->problem, ERR_IO, "Another process listens at %s",
                  busy->text);
    (void)err_set(&out->remedy, ERR_IO,
                  "Find it with \"ss -ltnp sport = :%d\", and stop it.",
                  busy->port);
    return true;
}

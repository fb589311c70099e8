/* Decides which parts of a data directory are links or mount points, and refuses the
 * layouts that cannot work. */
#include "internal.h"

#include "chorad/base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct data_path data_part_path(const char *data_dir, enum data_part part)
{
    static const char *const paths[DATA_PARTS] = {
        [DATA_PART_MEMBER] = DATA_MEMBER,
        [DATA_PART_STORE] = (DATA_STORE),
        [DATA_PART_WAL] = DATA_WAL,
        [DATA_PART_SNAP] = DATA_SNAP};

    return data_path(data_dir, paths[part]);
}

/* STATX_ATTR_MOUNT_ROOT also finds bind mounts, but needs Linux 5.8. Another device is
 * a mount or a btrfs subvolume, which no rename can leave either. Files are not compared,
 * because on an overlay file system they report the device of their layer. */
enum data_kind data_kind_of(const char *path)
{
    struct stat own;
    struct stat parent;
    struct statx status;

    if (lstat(path, &own) != 0)
        return DATA_PLAIN;
    if (S_ISLNK(own.st_mode))
        return DATA_LINK;
    if (S_ISDIR(own.st_mode) &&
        stat(data_path(path, "..").text, &parent) == 0 &&
        parent.st_dev != own.st_dev)
        return DATA_MOUNT;
    return statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, 0, &status) == 0 &&
                   (status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0
               ? DATA_MOUNT
               : DATA_PLAIN;
}

static int check_link_target(struct data_path path, struct errmsg *msg)
{
    char target[PATH_MAX] = "";
    struct stat status;

    /* A trailing slash would make readlink follow the link. */
    for (size_t n = strlen(path.text); n > 1 && path.text[n - 1] == '/'; n--)
        path.text[n - 1] = '\0';
    if (data_kind_of(path.text) != DATA_LINK || stat(path.text, &status) == 0 ||
        errno != ENOENT || readlink(path.text, target, sizeof(target) - 1) < 0)
        return 0;
    return err_set(msg, ERR_NOTFOUND,
                   "%s is a link to %s, which does not exist: mount its volume "
                   "or correct the link. If that data is lost, remove the link "
                   "or create the directory",
                   path.text, target);
}

int data_layout_read(const char *data_dir, const char *wal_dir,
                     struct data_layout *layout, struct errmsg *msg)
{
    struct data_path wal = data_wal_path(data_dir, wal_dir);
    bool has_wal_dir = wal_dir != NULL && wal_dir[0] != '\0';
    int err = check_link_target(data_path(data_dir, ""), msg);

    *layout = (struct data_layout){.data_dir = data_dir};
    for (enum data_part part = 0; part < DATA_PARTS && err == 0; part++) {
        struct data_path path = data_part_path(data_dir, part);
        enum data_kind kind = data_kind_of(path.text);

        if (part == DATA_PART_WAL && has_wal_dir && kind == DATA_LINK &&
            !file_is_same(path.text, wal.text))
            continue;
        layout->is_pinned[part] = kind != DATA_PLAIN;
        layout->is_split |= kind != DATA_PLAIN;
        err = check_link_target(path, msg);
    }
    /* --wal-dir may be a link to member/wal, or a bind mount of it. */
    layout->is_split |=
        has_wal_dir &&
        file_is_same(wal.text, data_path(data_dir, DATA_WAL).text);
    return err < 0 ? err : check_link_target(wal, msg);
}

int data_layout_check(const char *data_dir, const char *wal_dir,
                      struct errmsg *msg)
{
    struct data_layout layout;
    int err = data_layout_read(data_dir, wal_dir, &layout, msg);

    return err < 0 ? err : data_old_check_complete(data_dir, msg);
}

int data_layout_check_store_file(const char *data_dir, struct errmsg *msg)
{
    struct data_path file = data_path(data_dir, DATA_STORE_FILE);
    enum data_kind kind = data_kind_of(file.text);

    if (kind == DATA_PLAIN)
        return 0;
    return err_set(
        msg, ERR_UNSUPPORTED,
        "%s is a %s, but a defragmentation or a snapshot replaces that file. "
        "Put the database into a directory, as " STORE_DATABASE
        " with the other files of " DATA_STORE ", and make " DATA_STORE
        " itself the link or the mount point",
        file.text, kind == DATA_LINK ? "link" : "mount point");
}

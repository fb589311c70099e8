/* Moves all of a member's data aside, and new data in, for a rejoin or a restore. */
#include "internal.h"

#include "chorad/base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* A pinned part may be the root of a volume with other programs' files, so only the names
 * in chorad/data_dir.h are moved or removed. */
#define OTHER_STORES                                                           \
    DATA_NAME_STORE ".@(new|damaged|tmp|old|stale?(.+([0-9]))|lock)"
#define SNAP_FILES                                                             \
    "@(db?(.frozen|.stale*|.tmp*)|*.snap?(.db|.tmp|.broken)|README?(.tmp)"     \
    "|tmp+([0-9A-Za-z]))"
#define MEMBER_FILES                                                           \
    "@(imported|repair|rejoin|recovery.@(pending|done|canceled)|wal-dir"       \
    "|" DATA_NAME_RESTORED "|" DATA_NAME_SOURCE_TERM ")?(.tmp)"

struct move_step {
    enum data_part part;
    const char *pattern;
};

/* The snapshots leave first, because a startup without a store would import one. The store
 * leaves before the WAL, so a WAL whose store is in place is complete. */
static const struct move_step steps_out[] = {
    {DATA_PART_SNAP, SNAP_FILES},        {DATA_PART_STORE, STORE_DATABASE},
    {DATA_PART_STORE, STORE_SIDE_FILES}, {DATA_PART_STORE, OTHER_STORES},
    {DATA_PART_MEMBER, MEMBER_FILES},    {DATA_PART_MEMBER, OTHER_STORES},
    {DATA_PART_WAL, DATA_WAL_ENTRIES},
};

#define STEPS_OUT (sizeof(steps_out) / sizeof(steps_out[0]))

/* ---- moving aside ---- */

struct data_path data_member_aside_path(const struct data_layout *layout,
                                        enum data_part part, const char *name)
{
    return data_path(data_part_path(layout->data_dir, part).text, name);
}

/* The link is absolute, and does not lead through the part, which the operator may change. */
static int link_aside_part(const char *dir, const char *link,
                           struct errmsg *msg)
{
    char target[PATH_MAX];
    int err = file_make_dirs(dir, msg);

    if (err < 0 || file_is_same(dir, link))
        return err;
    if (realpath(dir, target) == NULL)
        return err_errno(msg, errno, "%s", dir);
    err = file_remove_tree(link, msg);
    if (err == 0 && symlink(target, link) != 0)
        err = err_errno(msg, errno, "create the link %s", link);
    return err;
}

static int make_aside_part(const struct data_layout *layout,
                           enum data_part part, const char *name,
                           struct errmsg *msg)
{
    struct data_path aside = data_path(layout->data_dir, name);
    struct data_path path = data_part_path(aside.text, part);
    struct data_path parent =
        data_path(aside.text, part == DATA_PART_MEMBER ? "" : DATA_MEMBER);
    int err = file_make_dirs(parent.text, msg);

    if (err < 0 || !layout->is_pinned[part])
        return err < 0 ? err : file_make_dirs(path.text, msg);
    err = link_aside_part(data_member_aside_path(layout, part, name).text,
                          path.text, msg);
    return err < 0 ? err : file_sync_dir(parent.text, msg);
}

static int move_step_aside(const struct data_layout *layout,
                           struct move_step step, const char *name,
                           struct errmsg *msg)
{
    struct data_path from = data_part_path(layout->data_dir, step.part);
    struct data_path to =
        data_part_path(data_path(layout->data_dir, name).text, step.part);
    bool is_unused_link =
        !layout->is_pinned[step.part] && data_kind_of(from.text) == DATA_LINK;
    int err;

    if (!is_unused_link && !data_has_entries(from.text, step.pattern))
        return 0;
    err = make_aside_part(layout, DATA_PART_MEMBER, name, msg);
    if (err < 0 || is_unused_link)
        return err < 0 ? err : data_move_file(from.text, to.text, msg);
    err = make_aside_part(layout, step.part, name, msg);
    return err < 0 ? err
                   : data_move_entries(from.text, to.text, step.pattern, msg);
}

int data_member_move_aside(const struct data_layout *layout, const char *name,
                           struct errmsg *msg)
{
    int err = 0;

    if (!layout->is_split)
        return data_move_entries(layout->data_dir,
                                 data_path(layout->data_dir, name).text,
                                 DATA_MEMBER, msg);
    for (size_t i = 0; i < STEPS_OUT && err == 0; i++)
        err = move_step_aside(layout, steps_out[i], name, msg);
    return err;
}

/* ---- removing ---- */

int data_member_remove_aside(const struct data_layout *layout, const char *name,
                             struct errmsg *msg)
{
    struct data_path aside = data_path(layout->data_dir, name);
    struct data_path member = data_path(aside.text, DATA_MEMBER);
    int err =
        file_exists(member.text) ? file_remove_durably(member.text, msg) : 0;

    for (enum data_part part = 0; part < DATA_PARTS && err == 0; part++)
        if (layout->is_pinned[part])
            err = file_remove_durably(
                data_member_aside_path(layout, part, name).text, msg);
    return err;
}

int data_member_clear(const struct data_layout *layout, enum data_part part,
                      struct errmsg *msg)
{
    struct data_path dir = data_part_path(layout->data_dir, part);
    int err = 0;

    if (!layout->is_split)
        return file_remove_durably(dir.text, msg);
    for (size_t i = 0; i < STEPS_OUT && err == 0; i++)
        if (steps_out[i].part == part)
            err = data_remove_entries(dir.text, steps_out[i].pattern, msg);
    return err;
}

/* ---- moving in ---- */

int data_member_move_in(const char *from, const char *data_dir,
                        struct errmsg *msg)
{
    static const struct move_step steps[] = {
        {DATA_PART_WAL, DATA_WAL_ENTRIES},
        {DATA_PART_MEMBER, "!(" DATA_NAME_STORE "|wal|snap)"},
        {DATA_PART_STORE, STORE_SIDE_FILES},
        {DATA_PART_STORE, STORE_DATABASE},
    };
    int err = 0;

    if (!file_exists(data_path(data_dir, DATA_MEMBER).text))
        return data_move_entries(from, data_dir, DATA_MEMBER, msg);
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]) && err == 0; i++)
        err = data_move_entries(data_part_path(from, steps[i].part).text,
                                data_part_path(data_dir, steps[i].part).text,
                                steps[i].pattern, msg);
    return err;
}

int data_member_check_space(const struct data_layout *layout, const char *from,
                            struct errmsg *msg)
{
    enum data_part part =
        layout->is_pinned[DATA_PART_STORE] ? DATA_PART_STORE : DATA_PART_MEMBER;
    struct data_path dir = data_part_path(layout->data_dir, part);
    int fd = open(dir.text, O_DIRECTORY | O_CLOEXEC);
    uint64_t free_bytes = fd >= 0 ? file_free_bytes(fd) : UINT64_MAX;
    struct stat store;

    if (fd >= 0)
        (void)close(fd);
    if (!layout->is_pinned[part] ||
        stat(data_path(from, DATA_STORE_FILE).text, &store) != 0 ||
        (uint64_t)store.st_size <= free_bytes)
        return 0;
    return err_set(msg, ERR_NOSPC,
                   "the restored database takes %jd bytes, but %s has only "
                   "%" PRIu64 " bytes free; free some space there, and run "
                   "this command again",
                   (intmax_t)store.st_size, dir.text, free_bytes);
}

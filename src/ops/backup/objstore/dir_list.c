/* Walks the directory tree of a file:// object store, to list objects in S3's
 * order and to remove unfinished uploads. */
#include "dir.h"

#include "chorad/base/dir_list.h"
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* The state of a walk. It lists objects, or removes unfinished uploads if
 * `listing->visit` is NULL. */
struct dir_walk {
    struct objstore *store;
    struct objstore_listing *listing;
    time_t upload_cutoff;
    struct buf
        pending; /* a stack of names (char *); directories end with "/" */
};

static void push_name(struct dir_walk *walk, char *name)
{
    buf_append(&walk->pending, &name, sizeof(name));
}

static char *pop_name(struct dir_walk *walk)
{
    char *name;

    walk->pending.len -= sizeof(name);
    memcpy(&name, walk->pending.data + walk->pending.len, sizeof(name));
    return name;
}

static int compare_descending(const void *a, const void *b)
{
    return strcmp(*(char *const *)b, *(char *const *)a);
}

static bool is_directory(const char *dir, const struct dir_entry *entry)
{
    struct stat st;
    char *path;
    bool is_dir;

    if (entry->type != DIR_ENTRY_UNKNOWN)
        return entry->type == DIR_ENTRY_DIRECTORY;
    path = mem_printf("%s%s", dir, entry->name);
    is_dir = stat(path, &st) == 0 && S_ISDIR(st.st_mode);
    free(path);
    return is_dir;
}

static bool may_contain_objects(const struct objstore_listing *listing,
                                const char *dir)
{
    return strlen(dir) < OBJSTORE_NAME_MAX && strcmp(dir, "lost+found/") != 0 &&
           (objstore_has_prefix(dir, listing->prefix) ||
            objstore_has_prefix(listing->prefix, dir)) &&
           strncmp(dir, listing->after, strlen(dir)) >= 0;
}

static int remove_if_old_upload(const struct dir_walk *walk, const char *dir,
                                const char *parent, const char *file,
                                struct errmsg *msg)
{
    struct stat st;
    char *name;
    char *path;
    int err = 0;

    if (!objstore_has_prefix(file, DIR_UPLOAD_PREFIX) ||
        strlen(file) <= DIR_UPLOAD_PREFIX_LEN)
        return 0;
    name = mem_printf("%s%s", parent, file + DIR_UPLOAD_PREFIX_LEN);
    path = mem_printf("%s%s", dir, file);
    if (objstore_has_prefix(name, walk->listing->prefix) &&
        stat(path, &st) == 0 && st.st_mtime <= walk->upload_cutoff &&
        unlink(path) != 0 && errno != ENOENT)
        err = err_errno(msg, errno, "delete %s", path);
    free(path);
    free(name);
    return err;
}

/* `dir` is the path of the entry's directory, and `parent` is its name in the store. Each ends
 * with "/" unless it is empty. */
static int add_dir_entry(struct dir_walk *walk, const char *dir,
                         const char *parent, const struct dir_entry *entry,
                         struct errmsg *msg)
{
    const struct objstore_listing *listing = walk->listing;
    bool is_dir;
    char *name;

    if (entry->name[0] == '.')
        return listing->visit != NULL
                   ? 0
                   : remove_if_old_upload(walk, dir, parent, entry->name, msg);
    is_dir = is_directory(dir, entry);
    name = mem_printf("%s%s%s", parent, entry->name, is_dir ? "/" : "");
    if (is_dir ? may_contain_objects(listing, name)
               : listing->visit != NULL &&
                     objstore_has_prefix(name, listing->prefix) &&
                     strcmp(name, listing->after) > 0)
        push_name(walk, name);
    else
        free(name);
    return 0;
}

static int walk_directory(struct dir_walk *walk, const char *name,
                          const char *path, struct errmsg *msg)
{
    size_t start = walk->pending.len;
    struct dir_list list;
    int err = dir_list_read_if_exists(&list, path, msg);

    for (size_t i = 0; i < list.count && err == 0; i++)
        err = add_dir_entry(walk, path, name, &list.entries[i], msg);
    dir_list_close(&list);
    if (walk->pending.len > start)
        qsort(walk->pending.data + start,
              (walk->pending.len - start) / sizeof(char *), sizeof(char *),
              compare_descending);
    return err;
}

static int walk_name(struct dir_walk *walk, const char *name,
                     struct errmsg *msg)
{
    char *path = mem_printf("%s/%s", walk->store->location, name);
    struct stat st;
    bool is_object = false;
    int err = 0;

    objstore_dir_enter(walk->store);
    if (path[strlen(path) - 1] == '/')
        err = walk_directory(walk, name, path, msg);
    else if (stat(path, &st) != 0)
        err = errno == ENOENT ? 0 : err_errno(msg, errno, "stat %s", path);
    else
        is_object = S_ISREG(st.st_mode);
    objstore_dir_leave(walk->store);
    if (is_object)
        objstore_listing_offer(walk->listing, name, (uint64_t)st.st_size);
    free(path);
    return err;
}

static int run_walk(struct dir_walk *walk, struct errmsg *msg)
{
    int err = 0;

    push_name(walk, mem_strdup(""));
    while (walk->pending.len > 0) {
        char *name = pop_name(walk);

        if (err == 0 && !walk->listing->stopped) {
            err = objstore_check_canceled(walk->store, msg);
            if (err == 0)
                err = walk_name(walk, name, msg);
        }
        free(name);
    }
    buf_close(&walk->pending);
    return err;
}

int objstore_dir_list(struct objstore *store, struct objstore_listing *listing,
                      struct errmsg *msg)
{
    int err =
        run_walk(&(struct dir_walk){.store = store, .listing = listing}, msg);

    objstore_dir_enter(store);
    if (err == 0)
        err = objstore_dir_check_root(store, msg);
    objstore_dir_leave(store);
    return err;
}

int objstore_dir_abort_uploads(struct objstore *store, const char *prefix,
                               uint32_t min_age_s, struct errmsg *msg)
{
    struct objstore_listing listing = {.prefix = prefix, .after = ""};
    /* With a minimum age of 0 there is no cutoff, because a file system's clock
     * may be slightly ahead of time(). */
    time_t cutoff = min_age_s == 0 ? INT64_MAX : time(NULL) - min_age_s;

    return run_walk(&(struct dir_walk){store, &listing, cutoff, {0}}, msg);
}

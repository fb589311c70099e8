/* Lists a directory, completely or not at all. No other code calls readdir or scandir,
 * because readdir returns NULL both at the end and after an error, and a caller that
 * confuses the two takes a directory with data for an empty one. */
#ifndef CHORAD_BASE_DIR_LIST_H
#define CHORAD_BASE_DIR_LIST_H

#include "chorad/base/err.h"
#include <stddef.h>

/* A file system need not report types, so any entry can be DIR_ENTRY_UNKNOWN. A symbolic
 * link is DIR_ENTRY_UNKNOWN too, because only stat finds the type of its target. */
enum dir_entry_type {
    DIR_ENTRY_UNKNOWN,
    DIR_ENTRY_FILE,
    DIR_ENTRY_DIRECTORY,
    DIR_ENTRY_SPECIAL,
};

struct dir_entry {
    char *name;
    enum dir_entry_type type;
};

/* The entries other than "." and "..", in the order of strcmp. The list holds no
 * descriptor, and the caller may change the directory while it uses the list. */
struct dir_list {
    struct dir_entry *entries;
    size_t count;
    int errnum; /* the errno of a failed listing, otherwise 0 */
};

/* Initializes `list` with the entries of `path`. Fails with ERR_NOTFOUND if the directory
 * does not exist, and with another code of err_errno if it cannot be opened or read to its
 * end. The message names `path`. After a failure the list is empty, and closing it is
 * optional. */
int dir_list_read(struct dir_list *list, const char *path, struct errmsg *msg)
    __attribute__((warn_unused_result));

/* The same, but a directory that does not exist is empty. */
int dir_list_read_if_exists(struct dir_list *list, const char *path,
                            struct errmsg *msg)
    __attribute__((warn_unused_result));

/* Like dir_list_read, for a directory that the caller has opened for reading. `fd` stays
 * open, and `path` is used only in the message. */
int dir_list_read_fd(struct dir_list *list, int fd, const char *path,
                     struct errmsg *msg) __attribute__((warn_unused_result));

/* Frees the entries and their names. */
void dir_list_close(struct dir_list *list);

#endif

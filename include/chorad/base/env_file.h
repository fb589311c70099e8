/* Reads and writes files of variables that both systemd's EnvironmentFile= and sh accept. */
#ifndef CHORAD_BASE_ENV_FILE_H
#define CHORAD_BASE_ENV_FILE_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

/* The largest file of variables that is read. */
#define ENV_FILE_BYTES_MAX ((size_t)1 << 20)

/* Values by name, in the order in which they were first set. Zeroed memory is empty. */
struct env_list {
    struct env_entry {
        char *name;
        char *value;
    } * items;
    size_t count;
};

/* Copies both strings, and replaces an earlier value. */
void env_list_set(struct env_list *list, const char *name, const char *value);
/* Returns NULL if the name is not set. The list owns the result. */
const char *env_list_get(const struct env_list *list, const char *name);
void env_list_close(struct env_list *list);

/* Adds the assignments to `list`. Removes quotes and escapes, but expands nothing. Accepts
 * CRLF, a byte order mark and "export", and skips comments and all other lines. */
void env_file_parse(struct bytes text, struct env_list *list);
/* Parses a file of at most 1 MiB. ERR_NOTFOUND if it does not exist. */
int env_file_read(const char *path, struct env_list *list, struct errmsg *msg);

/* Appends the line NAME=value, with quotes if the value needs them. */
void env_file_append(struct buf *out, const char *name, const char *value);

#endif

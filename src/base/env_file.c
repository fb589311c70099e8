/* Reads and writes files of variables. The syntax is based on that of
 * EnvironmentFile= in systemd.exec(5). */
#include "chorad/base/env_file.h"

#include "chorad/base/file.h"

#include <stdlib.h>
#include <string.h>

#define ENV_NAME_CHARS                                                         \
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"
/* A backslash escapes only these between double quotes. */
#define ENV_ESCAPED_CHARS "\"\\$`"

void env_list_set(struct env_list *list, const char *name, const char *value)
{
    char *copy = mem_strdup(value);

    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i].name, name) == 0) {
            free(list->items[i].value);
            list->items[i].value = copy;
            return;
        }
    }
    list->items =
        mem_realloc(list->items, (list->count + 1) * sizeof(*list->items));
    list->items[list->count++] = (struct env_entry){mem_strdup(name), copy};
}

const char *env_list_get(const struct env_list *list, const char *name)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i].name, name) == 0)
            return list->items[i].value;
    return NULL;
}

void env_list_close(struct env_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->items[i].name);
        free(list->items[i].value);
    }
    free(list->items);
    *list = (struct env_list){0};
}

/* Removes the quotes and escapes of the value at `text`, in place. Returns the
 * start of the next line. */
static char *unquote_env_value(char *text)
{
    char *at = text + strspn(text, " \t");
    char *to = text;
    char *end = text; /* after the last byte that is not an unquoted blank */
    bool is_bare = false; /* quotes after unquoted text are ordinary bytes */
    char quote = '\0';

    for (; *at != '\0' && (quote != '\0' || strchr("\r\n", *at) == NULL);
         at++) {
        if (quote != '\0' && *at == quote) {
            quote = '\0';
        } else if (quote == '\0' && !is_bare && strchr("'\"", *at) != NULL) {
            quote = *at;
        } else if (*at == '\\' && quote != '\'' && at[1] == '\n') {
            at++;
        } else {
            bool is_escape =
                *at == '\\' && at[1] != '\0' && quote != '\'' &&
                (quote == '\0' || strchr(ENV_ESCAPED_CHARS, at[1]) != NULL);

            at += is_escape;
            *to++ = *at;
            is_bare = quote == '\0';
            if (!is_bare || is_escape || strchr(" \t", *at) == NULL)
                end = to;
        }
    }
    at += *at != '\0';
    *end = '\0';
    return at;
}

void env_file_parse(struct bytes text, struct env_list *list)
{
    char *copy = mem_zalloc(text.len + 1);
    char *at = copy;

    if (text.len > 0)
        memcpy(copy, text.data, text.len);
    if (strncmp(at, "\xef\xbb\xbf", 3) == 0)
        at += 3;
    while (*(at += strspn(at, " \t\r\n")) != '\0') {
        char *name = strncmp(at, "export ", 7) == 0 ? at + 7 : at;
        char *name_end = name + strspn(name, ENV_NAME_CHARS);
        char *equals = name_end + strspn(name_end, " \t");

        if (name_end == name || *equals != '=') {
            at += strcspn(at, "\r\n");
            continue;
        }
        *name_end = '\0';
        at = unquote_env_value(equals + 1);
        env_list_set(list, name, equals + 1);
    }
    free(copy);
}

int env_file_read(const char *path, struct env_list *list, struct errmsg *msg)
{
    struct buf text = {0};
    int err = file_read(path, ENV_FILE_BYTES_MAX, &text, msg);

    env_file_parse(bytes_of(text.data, text.len), list);
    buf_close(&text);
    return err;
}

void env_file_append(struct buf *out, const char *name, const char *value)
{
    if (value[strspn(value, ENV_NAME_CHARS "-./:,=@%+[]")] == '\0') {
        buf_printf(out, "%s=%s\n", name, value);
    } else if (strpbrk(value, "'\\") == NULL) {
        buf_printf(out, "%s='%s'\n", name, value);
    } else {
        /* Use double quotes, because systemd does not read the shell's
         * 'a'\''b' as a'b. */
        buf_printf(out, "%s=\"", name);
        for (const char *at = value; *at != '\0'; at++)
            buf_printf(out, "%s%c",
                       strchr(ENV_ESCAPED_CHARS, *at) != NULL ? "\\" : "", *at);
        buf_printf(out, "\"\n");
    }
}

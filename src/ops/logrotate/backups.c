/* Names the backups of a log file and lists the existing ones. */
#include "internal.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/mem.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define GZ ".gz"

/* The parts of a path such as "dir/name.log". The pointers are borrowed from
 * the path. */
struct parts {
    const char *base;
    size_t dir_len;
    size_t stem_len; /* the length of "name" */
    const char *ext; /* with its dot; may be empty */
};

static struct parts split_log_path(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *base = slash == NULL ? path : slash + 1;
    const char *dot = strrchr(base, '.');
    const char *ext = dot == NULL ? base + strlen(base) : dot;

    return (struct parts){base, (size_t)(base - path), (size_t)(ext - base),
                          ext};
}

/* Returns a path such as "dir/name-2006-01-02T15-04-05.000.log" (source:
 * lumberjack). */
char *log_backup_path(const char *path, int64_t time_ms, bool local_time)
{
    struct parts p = split_log_path(path);
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm tm = {0};
    char stamp[LOG_BACKUP_STAMP] = "";

    if (local_time)
        (void)localtime_r(&seconds, &tm);
    else
        (void)gmtime_r(&seconds, &tm);
    (void)strftime(stamp, sizeof(stamp), "%Y-%m-%dT%H-%M-%S", &tm);
    return mem_printf("%.*s-%s.%03d%s", (int)(p.dir_len + p.stem_len), path,
                      stamp, (int)(time_ms % 1000), p.ext);
}

/* Parses a timestamp of exactly the form "2006-01-02T15-04-05.000". */
static bool parse_stamp(const char *stamp, bool local_time, int64_t *time_ms)
{
    static const char form[] = "dddd-dd-ddTdd-dd-dd.ddd";
    struct tm tm = {.tm_isdst = -1};
    char *end;

    for (size_t i = 0; i < sizeof(form) - 1; i++) {
        bool digit = stamp[i] >= '0' && stamp[i] <= '9';

        if (form[i] == 'd' ? !digit : stamp[i] != form[i])
            return false;
    }
    end = strptime(stamp, "%Y-%m-%dT%H-%M-%S", &tm);
    if (end == NULL || *end != '.')
        return false;
    tm.tm_isdst = -1;
    *time_ms = (int64_t)(local_time ? mktime(&tm) : timegm(&tm)) * 1000 +
               strtol(end + 1, NULL, 10);
    return true;
}

static bool parse_backup_name(const char *name, const struct parts *p,
                              bool local_time, struct log_backup *out)
{
    size_t stamp_len = LOG_BACKUP_STAMP - 1;
    size_t ext_len = strlen(p->ext);
    size_t len = strlen(name);
    size_t want = p->stem_len + 1 + stamp_len + ext_len;

    /* The name must match exactly, because a file that is taken for a backup
     * may be deleted. */
    if (len < want || strncmp(name, p->base, p->stem_len) != 0 ||
        name[p->stem_len] != '-' ||
        strncmp(name + want - ext_len, p->ext, ext_len) != 0)
        return false;
    out->compressed = len != want;
    if (out->compressed && strcmp(name + want, GZ) != 0)
        return false;
    return parse_stamp(name + p->stem_len + 1, local_time, &out->time_ms);
}

/* Sorts the newest backup first, and a file before its compressed copy. The
 * cleanup counts the backups to keep in this order. */
static int compare_backups(const void *a, const void *b)
{
    const struct log_backup *x = a;
    const struct log_backup *y = b;

    if (x->time_ms != y->time_ms)
        return x->time_ms > y->time_ms ? -1 : 1;
    return (int)x->compressed - (int)y->compressed;
}

int log_backups_list(const char *path, bool local_time, struct log_backup **out,
                     size_t *n)
{
    struct parts p = split_log_path(path);
    char *dir = p.dir_len == 0 ? mem_strdup("./")
                               : mem_printf("%.*s", (int)p.dir_len, path);
    struct dir_list list;
    int err = dir_list_read(&list, dir, NULL);

    *out = NULL;
    *n = 0;
    for (size_t i = 0; i < list.count; i++) {
        const char *name = list.entries[i].name;
        struct log_backup backup;

        if (!parse_backup_name(name, &p, local_time, &backup))
            continue;
        backup.path = mem_printf("%s%s", dir, name);
        *out = mem_realloc(*out, (*n + 1) * sizeof(**out));
        (*out)[(*n)++] = backup;
    }
    dir_list_close(&list);
    free(dir);
    if (*n > 1)
        qsort(*out, *n, sizeof(**out), compare_backups);
    return err;
}

void log_backups_free(struct log_backup *backups, size_t n)
{
    for (size_t i = 0; i < n; i++)
        free(backups[i].path);
    free(backups);
}

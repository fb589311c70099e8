/* Derives the usable number of CPUs from the affinity mask and cgroup quotas. The file
 * formats are those of proc(5) and cgroups(7). */
#include "chorad/base/cpu.h"

#include "chorad/base/mem.h"
#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Linux supports at most this many. */
#define CPUS_MAX 8192

static FILE *open_in(const char *dir, const char *name)
{
    char *path = mem_printf("%s/%s", dir, name);
    FILE *file = fopen(path, "re");

    free(path);
    return file;
}

/* The number in the given field of a one-line file; 0 if it is missing or a word. */
static long long read_field(const char *dir, const char *name, int field)
{
    FILE *file = open_in(dir, name);
    char line[64];
    char *at;

    if (file == NULL)
        return 0;
    at = fgets(line, sizeof(line), file);
    (void)fclose(file);
    while (at != NULL && field-- > 0)
        (void)strsep(&at, " ");
    return at != NULL ? strtoll(at, NULL, 10) : 0;
}

/* "No quota" is "max" in v2 and -1 in v1. */
static unsigned quota_of_group(const char *dir, bool v2)
{
    long long quota = read_field(dir, v2 ? "cpu.max" : "cpu.cfs_quota_us", 0);
    long long period = v2 ? read_field(dir, "cpu.max", 1)
                          : read_field(dir, "cpu.cfs_period_us", 0);

    if (quota <= 0 || period <= 0 || quota / period >= CPUS_MAX)
        return UINT_MAX;
    return (unsigned)((quota - 1) / period + 1);
}

/* `below` is empty or starts with a slash. */
static unsigned quota_with_ancestors(const char *mount, const char *below,
                                     bool v2)
{
    char *dir = mem_printf("%s%s", mount, below);
    unsigned least = UINT_MAX;
    char *slash;

    do {
        unsigned quota = quota_of_group(dir, v2);

        least = quota < least ? quota : least;
        slash = strrchr(dir + strlen(mount), '/');
        if (slash != NULL)
            *slash = '\0';
    } while (slash != NULL);
    free(dir);
    return least;
}

static bool lists_cpu_controller(char *list)
{
    while (list != NULL)
        if (strcmp(strsep(&list, ",\n"), "cpu") == 0)
            return true;
    return false;
}

/* The next path in a line of mountinfo, which has octal escapes such as \040. */
static char *next_mount_path(char **line)
{
    char *path = strsep(line, " ");
    char *out = path;

    if (path == NULL)
        return NULL;
    for (const char *in = path; *in != '\0'; out++) {
        *out = *in++;
        if (*out != '\\' || strspn(in, "01234567") < 3)
            continue;
        *out = (char)((in[0] - '0') * 64 + (in[1] - '0') * 8 + (in[2] - '0'));
        in += 3;
    }
    *out = '\0';
    return path;
}

/* line: "ID PARENT DEVICE ROOT MOUNT OPTIONS... - TYPE SOURCE OPTIONS". In a container,
 * ROOT is often the container's own cgroup. */
static unsigned quota_in_mount(char *line, const char *group, bool v2)
{
    const char *type = strstr(line, v2 ? " - cgroup2 " : " - cgroup ");
    const char *root = NULL;
    const char *mount;
    size_t len;

    if (type == NULL || (!v2 && !lists_cpu_controller(strrchr(line, ' ') + 1)))
        return UINT_MAX;
    for (int i = 0; i < 4; i++)
        root = next_mount_path(&line);
    mount = next_mount_path(&line);
    if (root == NULL || mount == NULL)
        return UINT_MAX;
    len = strcmp(root, "/") == 0 ? 0 : strlen(root);
    if (strncmp(group, root, len) != 0 ||
        (group[len] != '/' && group[len] != '\0'))
        return UINT_MAX;
    return quota_with_ancestors(mount, group + len, v2);
}

static unsigned quota_in_hierarchy(const char *proc, const char *group, bool v2)
{
    FILE *mounts = open_in(proc, "mountinfo");
    unsigned least = UINT_MAX;
    char *line = NULL;
    size_t cap = 0;

    if (mounts == NULL)
        return least;
    while (getline(&line, &cap, mounts) > 0) {
        unsigned quota = quota_in_mount(line, group, v2);

        least = quota < least ? quota : least;
    }
    free(line);
    (void)fclose(mounts);
    return least;
}

unsigned cpu_quota(const char *proc)
{
    FILE *groups = open_in(proc, "cgroup");
    unsigned least = UINT_MAX;
    char *line = NULL;
    size_t cap = 0;

    if (groups == NULL)
        return least;
    /* Each line is "ID:CONTROLLERS:PATH"; v2 lists no controllers. */
    while (getline(&line, &cap, groups) > 0) {
        char *rest = line;
        char *controllers;
        unsigned quota;
        bool v2;

        (void)strsep(&rest, ":");
        controllers = strsep(&rest, ":");
        if (rest == NULL)
            continue;
        v2 = *controllers == '\0';
        if (!v2 && !lists_cpu_controller(controllers))
            continue;
        quota = quota_in_hierarchy(proc, strsep(&rest, "\n"), v2);
        least = quota < least ? quota : least;
    }
    free(line);
    (void)fclose(groups);
    return least;
}

unsigned cpu_count(void)
{
    cpu_set_t set[CPUS_MAX / CPU_SETSIZE];
    unsigned quota = cpu_quota("/proc/self");
    unsigned allowed = 1;

    if (sched_getaffinity(0, sizeof(set), set) == 0)
        allowed = (unsigned)CPU_COUNT_S(sizeof(set), set);
    return quota < allowed ? quota : allowed;
}

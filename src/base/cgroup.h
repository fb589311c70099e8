/* Reads the limits of this process's cgroup, v1 or v2. Private to base. */
#ifndef CHORAD_BASE_CGROUP_H
#define CHORAD_BASE_CGROUP_H

#include <stdbool.h>
#include <stdint.h>

struct cgroup_controller {
    const char *name; /* in v1 */
    /* The limit of the group in `dir`; UINT64_MAX if it has none. */
    uint64_t (*limit)(const char *dir, bool v2);
};

/* The tightest limit of the cgroup and its visible ancestors, or UINT64_MAX. `proc` is
 * "/proc/self". */
uint64_t cgroup_limit(const char *proc,
                      const struct cgroup_controller *controller);

/* The number in the given field of a one-line file; 0 if it is missing or a word. */
long long cgroup_read_field(const char *dir, const char *name, int field);

#endif

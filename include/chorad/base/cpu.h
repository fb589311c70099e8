/* Determines the number of CPUs that this process can use, for sizing thread
 * pools. */
#ifndef CHORAD_BASE_CPU_H
#define CHORAD_BASE_CPU_H

/* The smaller of the calling thread's CPU affinity and cpu_quota; at least 1. Reads a
 * few files in /proc and /sys, so call it at startup. */
unsigned cpu_count(void);

/* The tightest CPU quota of the process's cgroup (v1 or v2) and its visible ancestors,
 * rounded up to whole CPUs. UINT_MAX if there is none. `proc` is "/proc/self". */
unsigned cpu_quota(const char *proc);

#endif

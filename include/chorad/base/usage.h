/* Reads this process's resource usage from the kernel. */
#ifndef CHORAD_BASE_USAGE_H
#define CHORAD_BASE_USAGE_H

/* Returns the CPU time that all threads have used since startup. */
double usage_cpu_seconds(void);

/* Sizes in bytes; zeros if /proc cannot be read. */
struct usage_memory {
    double address_space;
    double resident;  /* the part in RAM */
    double anonymous; /* resident and not backed by a file */
};
struct usage_memory usage_memory(void);

/* The smaller of the RAM and the cgroup's memory limit, in bytes. `proc` is
 * "/proc/self". */
double usage_memory_limit(const char *proc);

#endif

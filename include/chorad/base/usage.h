/* Reads this process's resource usage from the kernel. */
#ifndef CHORAD_BASE_USAGE_H
#define CHORAD_BASE_USAGE_H

/* Processor time of all threads since the start. */
double usage_cpu_seconds(void);

/* Bytes; zeros where /proc can't be read. */
struct usage_memory {
    double address_space;
    double resident;  /* of it in RAM */
    double anonymous; /* of that, not backed by a file */
};
struct usage_memory usage_memory(void);

/* The smaller of the RAM and the cgroup's memory limit, in bytes. `proc` is
 * "/proc/self". */
double usage_memory_limit(const char *proc);

#endif

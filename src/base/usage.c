/* Reads this process's resource usage from the kernel. */
#include "chorad/base/usage.h"

#include "chorad/base/units.h"
#include <fcntl.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

double usage_cpu_seconds(void)
{
    struct rusage usage;

    if (getrusage(RUSAGE_SELF, &usage) != 0)
        return 0;
    return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) *
               NS_PER_US / NS_PER_S;
}

/* /proc/self/statm: the first two numbers are the address space and what of it
 * is in RAM, in pages. */
struct usage_memory usage_memory(void)
{
    double page = (double)sysconf(_SC_PAGESIZE);
    struct usage_memory memory = {0};
    char text[128] = "";
    char *end;
    int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return memory;
    if (read(fd, text, sizeof(text) - 1) > 0) {
        memory.address_space = strtod(text, &end) * page;
        memory.resident = strtod(end, NULL) * page;
    }
    (void)close(fd);
    return memory;
}

/* Allocates memory directly from the kernel, for large buffers that are filled at once.
 * Page faults cost more than filling them, so they use huge pages where the kernel
 * allows it. These functions abort when memory is out. */
#ifndef CHORAD_BASE_MAPPING_H
#define CHORAD_BASE_MAPPING_H

#include <stddef.h>

/* `size` is not 0. */
void *mapping_new(size_t size);
/* Keeps the contents without copying them. The address may change. */
void *mapping_grow(void *ptr, size_t size, size_t new_size);
/* Does nothing for size 0. */
void mapping_free(void *ptr, size_t size);

#endif

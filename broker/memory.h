/* memory.h: huge pages for large buffers that are filled immediately. */
#ifndef DRAX_BROKER_MEMORY_H
#define DRAX_BROKER_MEMORY_H

#include <stddef.h>

/* Asks the kernel to use huge pages for `size` newly allocated bytes, if they are at least 4 MiB.
 * Otherwise page faults would take most of the time that it takes to fill them. */
void memory_large(void *memory, size_t size);

#endif

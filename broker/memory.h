/* memory.h: requests that affect the heap of the whole process.
 *
 * They do nothing in the libraries, because the heap belongs to the host program. The server's
 * programs replace them at link time with the functions in actors/draxd/memory.c.
 */
#ifndef DRAX_BROKER_MEMORY_H
#define DRAX_BROKER_MEMORY_H

#include <stddef.h>

/* Asks the kernel to use huge pages for `size` newly allocated bytes, if they are at least 4 MiB.
 * Otherwise page faults would take most of the time that it takes to fill them. */
void memory_large(void *memory, size_t size);

/* Returns free memory to the kernel. It locks the heap for a time that grows with its size. */
void memory_trim(void);

#endif

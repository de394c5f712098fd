#include "broker/memory.h"

__attribute__((weak)) void memory_large(void *memory, size_t size) {
    (void) memory;
    (void) size;
}

__attribute__((weak)) void memory_trim(void) {
}

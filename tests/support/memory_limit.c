/* memory_limit.c: a shim for LD_PRELOAD that tells a node that its control group has a memory
 * limit. The kernel enforces nothing; an actor that exceeds its share of the limit ends itself.
 *
 *   TEST_MEMORY_LIMIT_BYTES = NUMBER   is read in place of the control group's file
 */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EXPORT __attribute__((visibility("default")))

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
EXPORT FILE *fopen(const char *path, const char *mode) {
    char *limit = getenv("TEST_MEMORY_LIMIT_BYTES");
    if (limit && (strstr(path, "/memory.max") || strstr(path, "/memory.limit_in_bytes")))
        return fmemopen(limit, strlen(limit), "r");
    FILE *(*real)(const char *, const char *) = NULL;
    *(void **) &real = dlsym(RTLD_NEXT, "fopen");
    return real(path, mode);
}

/* memory_limit.c: see memory_limit.h. */
#include "broker/config/memory_limit.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "broker/base/minmax.h"
#include "broker/limits.h"

#define GROUP_BYTES 512
/* A node needs LEAST_BYTES even for small requests, plus room for LEAST_REQUESTS requests of the
 * maximum size, because raft gets an eighth of the limit and holds at least four such entries under
 * load. */
#define LEAST_BYTES (48u << 20)
#define LEAST_REQUESTS 32u

/* The shares match roughly what the actors need under load. One sixteenth is left for the
 * supervisor and the kernel. */
uint64_t memory_share(actor_t actor, uint64_t node_bytes) {
    assert(actor >= ACTOR_STORAGE && actor <= ACTOR_GATEWAY);
    uint64_t share = node_bytes / 16 *
                     (actor == ACTOR_STORAGE   ? 10
                      : actor == ACTOR_GATEWAY ? 3
                                               : 2);
    uint64_t most = actor == ACTOR_STORAGE ? LIMIT_STORAGE_BYTES : LIMIT_ACTOR_BYTES;
    return MIN_OF(share, most);
}

uint64_t memory_least(uint64_t max_request_bytes) {
    return LEAST_BYTES + LEAST_REQUESTS * max_request_bytes;
}

/* Reads a number from a file. Returns UINT64_MAX if the file says "max" or does not exist. */
static uint64_t limit_read(const char *path) {
    unsigned long long bytes;
    FILE *file = fopen(path, "re");
    if (!file)
        return UINT64_MAX;
    /* NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the kernel's number */
    if (fscanf(file, "%llu", &bytes) != 1)
        bytes = UINT64_MAX;
    (void) fclose(file);
    return bytes;
}

/* The lowest limit of `group` and its ancestors. In a container the path may be the host's, and
 * then only the last step, which is the container's own root group, exists. Modifies `group`.
 * memory.high counts as a limit, because above it the kernel slows a node until it misses its
 * heartbeats. */
static uint64_t groups_read(const char *top, char *group) {
    static const char *const names[] = {"memory.max", "memory.high", "memory.limit_in_bytes"};
    uint64_t least = UINT64_MAX;
    for (;;) {
        for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
            char path[3 * GROUP_BYTES];
            (void) snprintf(path, sizeof path, "%s%s/%s", top, group, names[i]);
            uint64_t bytes = limit_read(path);
            least = MIN_OF(bytes, least);
        }
        char *end = strrchr(group, '/');
        if (!end)
            return least;
        *end = '\0';
    }
}

uint64_t memory_group_limit(const char *root) {
    char path[GROUP_BYTES], line[GROUP_BYTES], top[GROUP_BYTES];
    uint64_t least = UINT64_MAX;
    (void) snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    FILE *groups = fopen(path, "re");
    while (groups && fgets(line, sizeof line, groups)) { /* NUMBER:CONTROLLERS:PATH */
        char *group = strchr(line, '/');
        bool version_2 = strncmp(line, "0::", 3) == 0;
        if (!group || (!version_2 && !strstr(line, ":memory:")))
            continue;
        *strchrnul(group, '\n') = '\0';
        (void) snprintf(top, sizeof top, "%s/sys/fs/cgroup%s", root, version_2 ? "" : "/memory");
        uint64_t bytes = groups_read(top, group);
        least = MIN_OF(bytes, least);
    }
    if (groups)
        (void) fclose(groups);
    return least;
}

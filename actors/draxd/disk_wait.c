/* disk_wait.c: see disk_wait.h. */
#include "actors/draxd/disk_wait.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>

#define TEXT_BYTES 64

/* The start of one of a thread's files, or "". */
static const char *text_read(char out[TEXT_BYTES], const char *thread, const char *name) {
    (void) snprintf(out, TEXT_BYTES, "%s/%s", thread, name);
    FILE *file = fopen(out, "re");
    const char *text = file ? fgets(out, TEXT_BYTES, file) : NULL;
    if (file)
        (void) fclose(file);
    return text ? text : "";
}

/* On FUSE, a sync is an ordinary sleep. Only root can see the system call of a process that holds a
 * cluster secret, so other such nodes still count that sleep as a hang. */
static bool thread_waits(const char *thread) {
    char text[TEXT_BYTES], state = 0;
    (void) sscanf(text_read(text, thread, "stat"), "%*[^)]) %c", &state);
    long call = strtol(text_read(text, thread, "syscall"), NULL, 10);
    return state == 'D' || call == SYS_fsync || call == SYS_fdatasync;
}

bool disk_wait_check(stats_t *stats, uint64_t now_ms) {
    glob_t threads = {0};
    bool waits = false;
    (void) glob("/proc/self/task/*", GLOB_NOSORT, NULL, &threads);
    for (size_t i = 0; i < threads.gl_pathc && !waits; i++)
        waits = thread_waits(threads.gl_pathv[i]);
    globfree(&threads);
    if (waits && stats)
        metric_set(&stats->disk_wait_ms, now_ms);
    return waits;
}

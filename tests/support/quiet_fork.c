/* quiet_fork.c: makes each fork() of a program wait until its other threads sleep.
 *
 * The address sanitizer's allocator has no fork handler in GCC 12. If another thread is allocating
 * at the fork, the child inherits a locked mutex and hangs. A program links this file, or gets it
 * with LD_PRELOAD. The hang stays possible if a thread can wake at any time, as a node's do. */
#include <dirent.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define QUIET_MS 3
#define WAIT_MS 5000 /* limited, because a thread may never sleep */

static bool thread_sleeps(const char *id) {
    char path[300], state = 'S';
    snprintf(path, sizeof path, "/proc/self/task/%s/stat", id);
    FILE *file = id[0] == '.' ? NULL : fopen(path, "re");
    bool sleeps = !file || (fscanf(file, "%*[^)]) %c", &state) == 1 && state == 'S');
    if (file)
        (void) fclose(file);
    return sleeps;
}

static bool others_sleep(void) {
    size_t awake = 0;
    DIR *tasks = opendir("/proc/self/task");
    if (!tasks)
        return false;
    for (const struct dirent *task; (task = readdir(tasks)) != NULL;)
        awake += !thread_sleeps(task->d_name);
    (void) closedir(tasks);
    return awake == 1;
}

static void quiet_await(void) {
    for (int quiet_ms = 0, waited_ms = 0; quiet_ms < QUIET_MS && waited_ms < WAIT_MS; waited_ms++) {
        (void) usleep(1000);
        quiet_ms = others_sleep() ? quiet_ms + 1 : 0;
    }
}

/* The handler that is registered first runs last, just before the fork. */
__attribute__((constructor)) static void handler_install(void) {
    if (pthread_atfork(quiet_await, NULL, NULL) != 0)
        abort();
}

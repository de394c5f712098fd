/* pid.c: see pid.h. */
#include "actors/draxd/pid.h"

#include <sys/syscall.h>
#include <unistd.h>

static pid_t cached;

__attribute__((visibility("default"))) pid_t getpid(void) {
    return cached ? cached : (pid_t) syscall(SYS_getpid);
}

void pid_cache(void) {
    cached = getpid();
}

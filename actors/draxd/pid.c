/* pid.c: see pid.h. */
#include "actors/draxd/pid.h"

#include <sys/syscall.h>
#include <unistd.h>

static pid_t kept;

__attribute__((visibility("default"))) pid_t getpid(void) {
    return kept ? kept : (pid_t) syscall(SYS_getpid);
}

void pid_keep(void) {
    kept = getpid();
}

#include "cli/drax-cli/interrupt.h"

#include <signal.h>
#include <stddef.h>
#include <sys/signalfd.h>

int interrupt_open(int more) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    if (more)
        sigaddset(&set, more);
    if (sigprocmask(SIG_BLOCK, &set, NULL) != 0)
        return -1;
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* thread.c: see thread.h. */
#include "broker/thread.h"

#include <signal.h>

bool thread_start(pthread_t *out, void *(*run)(void *), void *hint) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    bool started = pthread_create(out, NULL, run, hint) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return started;
}

void condition_init(pthread_cond_t *self) {
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(self, &monotonic);
    pthread_condattr_destroy(&monotonic);
}

bool condition_wait(pthread_cond_t *self, pthread_mutex_t *lock, uint64_t until_ms) {
    if (until_ms == UINT64_MAX)
        return pthread_cond_wait(self, lock) == 0;
    const struct timespec until = {(time_t) (until_ms / 1000), (long) (until_ms % 1000) * 1000000};
    return pthread_cond_timedwait(self, lock, &until) == 0;
}

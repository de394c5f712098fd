/* cancel.c: see cancel.h. */
#include "cli/libdrax/runtime/cancel.h"

#include <pthread.h>

static thread_local int saved_state;

void cancel_defer() {
    (void) pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &saved_state);
}

void cancel_restore() {
    (void) pthread_setcancelstate(saved_state, nullptr);
}

int cancel_exchange(int state) {
    const int previous = saved_state;
    saved_state = state;
    return previous;
}

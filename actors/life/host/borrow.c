/* borrow.c: see borrow.h. */
#include "actors/life/host/borrow.h"

#include <pthread.h>
#include <stdint.h>

typedef struct thread_stack {
    bool asked;
    void *low;
    size_t size; /* 0 if it is unknown */
} thread_stack_t;

/* The answer is kept, because for the main thread the C library reads /proc. */
static bool stack_suffices() {
    static thread_local thread_stack_t stack;
    pthread_attr_t attributes;
    if (!stack.asked && pthread_getattr_np(pthread_self(), &attributes) == 0) {
        (void) pthread_attr_getstack(&attributes, &stack.low, &stack.size);
        (void) pthread_attr_destroy(&attributes);
    }
    stack.asked = true;
    const uintptr_t left = (uintptr_t) __builtin_frame_address(0) - (uintptr_t) stack.low;
    return left >= BORROW_STACK_BYTES && left < stack.size;
}

bool borrow_begin(sigset_t *mask) {
    if (!stack_suffices())
        return false;
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, mask);
    return true;
}

void borrow_end(const sigset_t *mask, bool wrote) {
    /* A write beyond RLIMIT_FSIZE raises this for the thread, which would end the process. */
    sigset_t too_large;
    sigemptyset(&too_large);
    sigaddset(&too_large, SIGXFSZ);
    if (wrote)
        (void) sigtimedwait(&too_large, nullptr, &(struct timespec){});
    pthread_sigmask(SIG_SETMASK, mask, nullptr);
}

/* context.c: see context.h. */
#include "cli/libdrax/runtime/context.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <sys/resource.h>

#include "broker/base/minmax.h"

#define IO_THREAD_DESCRIPTORS 2u /* its mailbox and its poller */

static pthread_mutex_t opening = PTHREAD_MUTEX_INITIALIZER;

void context_lock(void) {
    (void) pthread_mutex_lock(&opening);
}

void context_unlock(void) {
    (void) pthread_mutex_unlock(&opening);
}

/* It searches downwards, because the highest numbers are the last to be used. */
bool context_descriptors_free(unsigned count) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return true;
    for (int fd = (int) MIN_OF(limit.rlim_cur, INT_MAX); count > 0 && fd > 0;)
        count -= fcntl(--fd, F_GETFD) < 0;
    return count == 0;
}

/* The threads inherit the signal mask, and must not receive the program's signals. A context that
 * was shut down is not an error here, because the client's calls report that. */
static int threads_start(void *context) {
    sigset_t all, before;
    (void) sigfillset(&all);
    (void) pthread_sigmask(SIG_SETMASK, &all, &before);
    void *socket = zmq_socket(context, ZMQ_PAIR);
    int error = socket || errno == ETERM ? 0 : DRAX_ERR_SYSTEM;
    (void) pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (socket)
        (void) zmq_close(socket);
    return error;
}

static int all_open(drax_t *self, void *context) {
    int threads = context ? zmq_ctx_get(context, ZMQ_IO_THREADS) : 1;
    unsigned more = threads > 1 ? (unsigned) (threads - 1) * IO_THREAD_DESCRIPTORS : 0;
    if (wakeup_open(&self->wakeup) != 0 ||
        !context_descriptors_free(CLIENT_START_DESCRIPTORS + more))
        return DRAX_ERR_SYSTEM;
    self->own_context = !context;
    self->context = context ? context : zmq_ctx_new();
    if (!self->context)
        return errno == ENOMEM ? DRAX_ERR_NO_MEMORY : DRAX_ERR_SYSTEM;
    return threads_start(self->context);
}

int context_open(drax_t *self, void *context) {
    context_lock();
    int error = all_open(self, context);
    context_unlock();
    if (error == 0)
        return 0;
    while (self->own_context && self->context && zmq_ctx_term(self->context) != 0 && errno == EINTR)
        continue;
    self->context = NULL;
    self->own_context = false;
    wakeup_close(&self->wakeup);
    return error;
}

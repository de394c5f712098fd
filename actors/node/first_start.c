/* first_start.c: the wait of a fleet's node that has never had the data (`start-wait`).
 *
 * A deploy stops an old instance as soon as a new program listens. So that program must not get
 * beyond its start before its node is ready. A member does not wait, because it must be able to
 * start during an outage, unless its fleet has too few voters to serve at all.
 */
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "actors/node/internal.h"

constexpr long POLL_NS = 50'000'000;

/* The thread takes SIGINT and SIGTERM only while it sleeps, and no other signal then. So EINTR
 * tells that the program's handler for one of the two has run, and no handler is replaced. */
int first_start_wait(first_start_poll_fn *poll_once, void *hint, char *detail, size_t detail_size) {
    sigset_t stops, before, asleep, pending;
    sigemptyset(&stops);
    sigaddset(&stops, SIGINT);
    sigaddset(&stops, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stops, &before);
    sigfillset(&asleep);
    if (!sigismember(&before, SIGINT))
        sigdelset(&asleep, SIGINT);
    if (!sigismember(&before, SIGTERM))
        sigdelset(&asleep, SIGTERM);
    int outcome;
    while ((outcome = poll_once(hint, detail, detail_size)) == DRAX_WOULD_WAIT) {
        const bool handled = ppoll(nullptr, 0, &(struct timespec){.tv_nsec = POLL_NS}, &asleep) < 0;
        sigpending(&pending); /* for a program that uses signalfd or sigwait */
        if (handled || sigismember(&pending, SIGINT) || sigismember(&pending, SIGTERM))
            break;
    }
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    while (sigterm_arrived()) /* the handler was ours, so the program would not know to stop */
        pause();
    return outcome == DRAX_WOULD_WAIT ? 0 : outcome;
}

static int start_poll(void *node, char *detail, size_t detail_size) {
    return drax_node_start_poll(node, detail, detail_size);
}

int drax_node_start(drax_node_t **out, const drax_node_options_t *options, char *detail,
                    size_t detail_size) {
    int error = node_start(out, options, nullptr, detail, detail_size);
    if (error || options->no_start_wait || options->route)
        return error;
    error = first_start_wait(start_poll, *out, detail, detail ? detail_size : 0);
    if (error)
        drax_node_stop(out);
    return error;
}

/* first_start.c: the wait of a fleet's node that has never had the data (`start-wait`).
 *
 * A deploy stops an old instance as soon as a new program listens. So that program must not get
 * beyond its start before its node is ready. A member does not wait, because it must be able to
 * start during an outage.
 */
#include <poll.h>
#include <signal.h>
#include <stdio.h>

#include "actors/node/internal.h"
#include "broker/base/clock.h"

constexpr uint64_t FIRST_WARNING_MS = 1000;
constexpr uint64_t WARNING_PAUSE_MS = 30000;
constexpr long POLL_NS = 50'000'000;

first_start_t first_start_begin(const settings_t *settings) {
    const uint64_t now_ms = clock_now_ms();
    return (first_start_t){.over = settings->start_wait_ms == 0,
                           .begun_ms = now_ms,
                           .warning_ms = now_ms + FIRST_WARNING_MS};
}

int first_start_decide(first_start_t *self, const settings_t *settings, const log_t *log,
                       node_look_t look, const char *reason, char *detail, size_t detail_size) {
    const uint64_t now_ms = clock_now_ms();
    const double limit_s = (double) settings->start_wait_ms / 1000;
    if (look == LOOK_LACKS_DATA)
        self->lacked_data = true;
    if (look == LOOK_READY || (look == LOOK_HAS_DATA && !self->lacked_data)) {
        self->over = true;
        return 0;
    }
    if (now_ms - self->begun_ms >= settings->start_wait_ms) {
        snprintf(detail, detail_size, "the node is not ready after %g s (start-wait): %s", limit_s,
                 reason);
        return DRAX_ERR_TIMEOUT;
    }
    if (now_ms >= self->warning_ms) {
        self->warning_ms = now_ms + WARNING_PAUSE_MS;
        log_warning(log, "the start waits up to %g s (start-wait) until the node has the data: %s",
                    limit_s, reason);
    }
    return DRAX_WOULD_WAIT;
}

/* The thread takes SIGINT and SIGTERM only while it sleeps, and no other signal then. So EINTR
 * tells that the program's handler for one of the two has run, and no handler is replaced. */
int first_start_wait(int (*poll_once)(void *hint), void *hint) {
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
    while ((outcome = poll_once(hint)) == DRAX_WOULD_WAIT) {
        const bool handled = ppoll(nullptr, 0, &(struct timespec){.tv_nsec = POLL_NS}, &asleep) < 0;
        sigpending(&pending); /* for a program that uses signalfd or sigwait */
        if (handled || sigismember(&pending, SIGINT) || sigismember(&pending, SIGTERM))
            break;
    }
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return outcome == DRAX_WOULD_WAIT ? 0 : outcome;
}

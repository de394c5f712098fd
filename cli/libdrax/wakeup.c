/* wakeup.c: the client's descriptors.
 *
 *   host.fd    = epoll { network_fd, done_fd, timer_fd }      for a host's event loop
 *   thread.fd  = epoll { network_fd, timer_fd }               for the client's own thread
 *   network_fd = epoll { every socket and monitor, wake_fd }  for the driver
 *
 * A ZeroMQ socket's descriptor tells that something has changed, once; its event carries where its
 * connection is to learn of that (connection.c). wake_fd and done_fd are two,
 * because a driver in some thread reads the first, and must not take from the host's loop the news
 * that there is a callback to make.
 */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "cli/libdrax/client.h"

/* That one wait tells of; the others are told of by the next. */
#define WAKEUP_EVENTS 16

static int watch_add(int epoll_fd, int fd) {
    struct epoll_event event = {.events = EPOLLIN};
    return epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0 ? 0 : DRAX_ERR_SYSTEM;
}

int wakeup_open(wakeup_t *self) {
    const standby_t closed = {.fd = -1, .timer_fd = -1};
    *self = (wakeup_t){.wake_fd = -1, .done_fd = -1, .host = closed, .thread = closed};
    self->network_fd = epoll_create1(EPOLL_CLOEXEC);
    self->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (self->network_fd < 0 || self->wake_fd < 0)
        return DRAX_ERR_SYSTEM;
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = &self->wake_seen};
    int rc = epoll_ctl(self->network_fd, EPOLL_CTL_ADD, self->wake_fd, &event);
    return rc == 0 ? 0 : DRAX_ERR_SYSTEM;
}

static void fd_close(int *fd) {
    if (*fd >= 0)
        (void) close(*fd);
    *fd = -1;
}

static void standby_close(standby_t *self) {
    fd_close(&self->fd);
    fd_close(&self->timer_fd);
}

static void host_close(wakeup_t *self) {
    standby_close(&self->host);
    fd_close(&self->done_fd);
}

void wakeup_close(wakeup_t *self) {
    host_close(self);
    standby_close(&self->thread);
    fd_close(&self->network_fd);
    int wake_fd = atomic_exchange(&self->wake_fd, -1);
    fd_close(&wake_fd);
}

void wakeup_send(wakeup_t *self) {
    if (!self->woken)
        (void) eventfd_write(self->wake_fd, 1); /* far from its limit, so it cannot fail */
    self->woken = true;
}

void wakeup_signal(const wakeup_t *self) {
    int before = errno;
    (void) eventfd_write(self->wake_fd, 1);
    errno = before;
}

void wakeup_take(wakeup_t *self) {
    eventfd_t count;
    if (self->woken || self->wake_seen)
        (void) eventfd_read(self->wake_fd, &count);
    self->woken = self->wake_seen = false;
}

void wakeup_wait(const wakeup_t *self, uint64_t wait_ms) {
    struct epoll_event events[WAKEUP_EVENTS];
    /* An interrupted or failed wait is a short one: the next turn looks again. */
    const uint64_t longest_ms = 60000;
    int count = epoll_wait(self->network_fd, events, WAKEUP_EVENTS,
                           (int) (wait_ms < longest_ms ? wait_ms : longest_ms));
    for (int i = 0; i < count; i++)
        *(bool *) events[i].data.ptr = true;
}

/* ---- a host's event loop ---- */

int wakeup_host_open(wakeup_t *self) {
    self->done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (self->done_fd < 0 || standby_open(&self->host, self) != 0 ||
        watch_add(self->host.fd, self->done_fd) != 0) {
        host_close(self);
        return DRAX_ERR_SYSTEM;
    }
    standby_rest(&self->host, self, false);
    return 0;
}

void wakeup_done_set(wakeup_t *self, bool done) {
    eventfd_t count;
    if (self->host.fd < 0 || done == self->done || (done && self->processing))
        return;
    self->done = done;
    if (done)
        (void) eventfd_write(self->done_fd, 1);
    else
        (void) eventfd_read(self->done_fd, &count);
}

/* ---- threads that stand by ---- */

int standby_open(standby_t *self, const wakeup_t *wakeup) {
    *self = (standby_t){.rests = true, .timer_ms = UINT64_MAX};
    self->fd = epoll_create1(EPOLL_CLOEXEC);
    self->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    if (self->fd >= 0 && self->timer_fd >= 0 && watch_add(self->fd, self->timer_fd) == 0 &&
        epoll_ctl(self->fd, EPOLL_CTL_ADD, wakeup->network_fd, &(struct epoll_event){0}) == 0)
        return 0;
    standby_close(self);
    return DRAX_ERR_SYSTEM;
}

void standby_rest(standby_t *self, const wakeup_t *wakeup, bool rests) {
    struct epoll_event event = {.events = rests ? 0 : EPOLLIN};
    if (self->fd < 0 || rests == self->rests)
        return;
    self->rests = rests;
    /* To change what is registered allocates nothing, so it cannot fail. */
    (void) epoll_ctl(self->fd, EPOLL_CTL_MOD, wakeup->network_fd, &event);
}

/* Setting it also takes back that it has expired. One that is to come sooner than necessary stays:
 * it costs the thread one turn for nothing, instead of a system call in every turn. */
void standby_timer_set(standby_t *self, uint64_t next_ms, uint64_t now_ms) {
    bool sooner = self->timer_ms > now_ms && self->timer_ms <= next_ms;
    if (self->fd < 0 || sooner)
        return;
    self->timer_ms = next_ms;
    struct itimerspec at = {{0, 0}, {0, 0}};
    if (next_ms != UINT64_MAX)
        at.it_value = (struct timespec){.tv_sec = (time_t) (next_ms / 1000),
                                        .tv_nsec = (long) (next_ms % 1000) * 1000000 + 1};
    (void) timerfd_settime(self->timer_fd, TFD_TIMER_ABSTIME, &at, NULL);
}

void standby_yield(standby_t *self, const wakeup_t *wakeup) {
    standby_rest(self, wakeup, true);
    standby_timer_set(self, UINT64_MAX, UINT64_MAX - 1);
}

void standby_wait(const standby_t *self) {
    struct epoll_event event;
    (void) epoll_wait(self->fd, &event, 1, -1);
}

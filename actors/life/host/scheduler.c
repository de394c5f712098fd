/* scheduler.c: see scheduler.h.
 *
 * All descriptors are edge-triggered and never read. For each edge, the kernel wakes one thread.
 */
#include "actors/life/host/scheduler.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "broker/error.h"
#include "broker/thread.h"

/* One may wait for the disk, while the other serves the gateway and raft. */
constexpr size_t THREADS = 2;
constexpr int DESCRIPTORS = HOSTED_COUNT + 2;

struct scheduler {
    scheduler_options_t options;
    int epoll_fd, timer_fd, bell_fd;
    pthread_t threads[THREADS];
    size_t thread_count;
    atomic_bool all_woken;
    pthread_mutex_t lock; /* for the fields below; it is free during a turn */
    plan_t plan;
    bool looks[HOSTED_COUNT];
};

static void bell_ring(const scheduler_t *self) {
    const int saved = errno;
    (void) eventfd_write(self->bell_fd, 1); /* its 64-bit counter cannot overflow in practice */
    errno = saved;
}

/* Releases the lock. The timer is set before that, so that the last decision also acts last. */
static void cover_and_unlock(scheduler_t *self, cover_t cover, uint64_t now_ms) {
    if (cover.timer_ms) {
        const uint64_t wait_ms = cover.timer_ms - now_ms;
        const struct itimerspec wait = {
            .it_value = {(time_t) (wait_ms / 1000), (long) (wait_ms % 1000) * 1'000'000}};
        (void) timerfd_settime(self->timer_fd, 0, &wait, nullptr);
    }
    pthread_mutex_unlock(&self->lock);
    if (cover.rings)
        bell_ring(self);
}

static void mail_note(scheduler_t *self) {
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        if (!self->plan.taken[i] && self->options.has_mail(self->options.hint, i))
            plan_wake(&self->plan, i);
}

/* Needs the lock, and releases it. Returns false if all actors have ended. */
static bool turns_take(scheduler_t *self, const risk_t *accepted) {
    for (unsigned count = 0;; count++) {
        mail_note(self);
        const uint64_t now_ms = clock_now_ms();
        const choice_t choice = plan_choose(&self->plan, *accepted, count, now_ms);
        if (choice.actor == HOSTED_COUNT) {
            const bool over = plan_is_over(&self->plan);
            cover_and_unlock(self, choice.cover, now_ms);
            return !over;
        }
        const bool looks = self->looks[choice.actor];
        self->looks[choice.actor] = false;
        cover_and_unlock(self, choice.cover, now_ms);
        const next_turn_t next = self->options.turn(self->options.hint, choice.actor, looks);
        pthread_mutex_lock(&self->lock);
        plan_done(&self->plan, choice.actor, next);
    }
}

/* Returns with the lock. */
static void news_await(scheduler_t *self) {
    struct epoll_event events[DESCRIPTORS];
    const int count = (int) TEMP_FAILURE_RETRY(epoll_wait(self->epoll_fd, events, DESCRIPTORS, -1));
    pthread_mutex_lock(&self->lock);
    for (int i = 0; i < count; i++) {
        const size_t actor = events[i].data.u32;
        if (actor == HOSTED_COUNT) /* the bell or the timer */
            continue;
        self->looks[actor] = true;
        plan_wake(&self->plan, actor);
    }
    if (atomic_exchange(&self->all_woken, false))
        for (size_t i = 0; i < HOSTED_COUNT; i++)
            plan_wake(&self->plan, i);
}

static void *thread_main(void *hint) {
    scheduler_t *self = hint;
    (void) pthread_setname_np(pthread_self(), "drax-actors");
    do
        news_await(self);
    while (turns_take(self, &(risk_t){RISK_ANY}));
    bell_ring(self); /* for the other thread */
    return nullptr;
}

void scheduler_call(scheduler_t *self, const risk_t *accepted) {
    pthread_mutex_lock(&self->lock);
    plan_wake(&self->plan, HOSTED_GATEWAY);
    (void) turns_take(self, accepted);
}

void scheduler_cover(scheduler_t *self) {
    pthread_mutex_lock(&self->lock);
    mail_note(self);
    const uint64_t now_ms = clock_now_ms();
    cover_and_unlock(self, plan_cover(&self->plan, now_ms), now_ms);
}

void scheduler_wake_all(scheduler_t *self) {
    self->all_woken = true;
    bell_ring(self);
}

int scheduler_watch(scheduler_t *self, size_t actor, int fd) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.u32 = (uint32_t) actor};
    return epoll_ctl(self->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0 ? 0 : DRAX_ENOMEM;
}

void scheduler_unwatch(scheduler_t *self, int fd) {
    (void) epoll_ctl(self->epoll_fd, EPOLL_CTL_DEL, fd, nullptr);
}

bool scheduler_start(scheduler_t *self) {
    while (self->thread_count < THREADS &&
           thread_start(&self->threads[self->thread_count], thread_main, self))
        self->thread_count++;
    pthread_mutex_lock(&self->lock);
    for (size_t i = 0; self->thread_count < THREADS && i < HOSTED_COUNT; i++)
        self->plan.turns[i].risk = RISK_ENDED;
    pthread_mutex_unlock(&self->lock);
    bell_ring(self);
    return self->thread_count == THREADS;
}

void scheduler_join(scheduler_t *self) {
    while (self->thread_count > 0)
        (void) pthread_join(self->threads[--self->thread_count], nullptr);
}

int scheduler_new(scheduler_t **out, const scheduler_options_t *options) {
    scheduler_t *self = *out = malloc(sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    *self = (scheduler_t){.options = *options,
                          .epoll_fd = epoll_create1(EPOLL_CLOEXEC),
                          .timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC),
                          .bell_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
                          .lock = PTHREAD_MUTEX_INITIALIZER,
                          .plan = plan_new()};
    int rc = self->epoll_fd < 0 || self->timer_fd < 0 || self->bell_fd < 0 ? DRAX_EMFILE : 0;
    if (rc == 0)
        rc = scheduler_watch(self, HOSTED_COUNT, self->timer_fd);
    if (rc == 0)
        rc = scheduler_watch(self, HOSTED_COUNT, self->bell_fd);
    if (rc)
        scheduler_destroy(out);
    return rc;
}

void scheduler_destroy(scheduler_t **self_p) {
    scheduler_t *self = *self_p;
    *self_p = nullptr;
    if (!self)
        return;
    const int fds[] = {self->bell_fd, self->timer_fd, self->epoll_fd};
    for (size_t i = 0; i < sizeof fds / sizeof *fds; i++)
        if (fds[i] >= 0)
            (void) close(fds[i]);
    (void) pthread_mutex_destroy(&self->lock);
    free(self);
}

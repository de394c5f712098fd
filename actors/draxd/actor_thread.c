/* actor_thread.c: see actor_thread.h. */
#include "actors/draxd/actor_thread.h"

#include <assert.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "actors/draxd/process.h"
#include "broker/base/clock.h"
#include "broker/error.h"
#include "broker/thread.h"

static int orders_read(void *hint, uint64_t now_ms) {
    actor_thread_t *self = hint;
    unsigned orders = atomic_exchange(&self->orders, 0);
    if (orders & ORDER_KEYS_RELOAD)
        life_keys_reload(self->life);
    if (orders & ORDER_STOP)
        life_stop(self->life, now_ms);
    return 0;
}

static int actor_thread_turn(void *hint, uint64_t now_ms) {
    actor_thread_t *self = hint;
    atomic_store_explicit(&self->turn_ms, now_ms, memory_order_relaxed);
    return 0;
}

static uint64_t actor_thread_deadline(const void *hint, uint64_t now_ms) {
    const actor_thread_t *self = hint;
    return self->heartbeat_ms ? now_ms + self->heartbeat_ms : UINT64_MAX;
}

static void actor_thread_busy(void *hint) {
    actor_thread_t *self = hint;
    self->turn_ms = clock_now_ms();
    if (self->options.stats)
        metric_set(&self->options.stats->actors[self->options.actor].turn_ms, self->turn_ms);
}

static void actor_thread_ready(void *hint) {
    actor_thread_t *self = hint;
    self->ready = true;
    (void) eventfd_write(self->owner_wake_fd, 1);
}

static int actor_thread_run(actor_thread_t *self) {
    char detail[512] = "";
    int rc = life_new(&self->life, &self->options, detail, sizeof detail);
    if (rc == 0)
        rc = loop_add_bell(life_loop(self->life), self->wake_fd, orders_read, self);
    if (rc == 0)
        rc = loop_each_turn(life_loop(self->life), actor_thread_turn, actor_thread_deadline, self);
    if (rc)
        log_error(&self->log, "cannot start: %s", detail[0] ? detail : error_text(rc));
    return rc ? rc : life_run(self->life);
}

static void *actor_thread_main(void *hint) {
    actor_thread_t *self = hint;
    (void) pthread_setname_np(pthread_self(), self->log.actor);
    int rc = actor_thread_run(self);
    if (rc)
        _exit(process_exit_code(rc));
    life_destroy(&self->life);
    self->ended = true;
    (void) eventfd_write(self->owner_wake_fd, 1);
    return NULL;
}

bool actor_thread_start(actor_thread_t *self) {
    assert(!self->life && !self->ready && !self->ended);
    self->log = *self->options.log;
    self->log.actor = actor_name(self->options.actor);
    self->options.log = &self->log;
    self->options.ready = actor_thread_ready;
    self->options.busy = actor_thread_busy;
    self->options.hint = self;
    self->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return self->wake_fd >= 0 && thread_start(&self->thread, actor_thread_main, self);
}

void actor_thread_order(actor_thread_t *self, actor_thread_order_t order) {
    self->orders |= order;
    (void) eventfd_write(self->wake_fd, 1);
}

void actor_thread_join(actor_thread_t *self) {
    assert(self->ended);
    (void) pthread_join(self->thread, NULL);
    (void) close(self->wake_fd);
}

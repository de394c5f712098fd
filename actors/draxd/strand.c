/* strand.c: see strand.h. */
#include "actors/draxd/strand.h"

#include <assert.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "actors/draxd/process.h"
#include "broker/base/clock.h"
#include "broker/error.h"
#include "broker/thread.h"

static int orders_read(void *hint, uint64_t now_ms) {
    strand_t *self = hint;
    unsigned orders = atomic_exchange(&self->orders, 0);
    if (orders & STRAND_KEYS_RELOAD)
        life_keys_reload(self->life);
    if (orders & STRAND_STOP)
        life_stop(self->life, now_ms);
    return 0;
}

static int strand_turn(void *hint, uint64_t now_ms) {
    strand_t *self = hint;
    atomic_store_explicit(&self->turn_ms, now_ms, memory_order_relaxed);
    return 0;
}

static uint64_t strand_deadline(const void *hint, uint64_t now_ms) {
    const strand_t *self = hint;
    return self->pulse_ms ? now_ms + self->pulse_ms : UINT64_MAX;
}

static void strand_busy(void *hint) {
    strand_t *self = hint;
    self->turn_ms = clock_now_ms();
    if (self->options.stats)
        metric_set(&self->options.stats->actors[self->options.actor].turn_ms, self->turn_ms);
}

static void strand_ready(void *hint) {
    strand_t *self = hint;
    self->ready = true;
    (void) eventfd_write(self->owner_bell, 1);
}

static int strand_run(strand_t *self) {
    char detail[512] = "";
    int rc = life_new(&self->life, &self->options, detail, sizeof detail);
    if (rc == 0)
        rc = loop_add_bell(life_loop(self->life), self->bell, orders_read, self);
    if (rc == 0)
        rc = loop_each_turn(life_loop(self->life), strand_turn, strand_deadline, self);
    if (rc)
        log_error(&self->log, "cannot start: %s", detail[0] ? detail : error_text(rc));
    return rc ? rc : life_run(self->life);
}

static void *strand_main(void *hint) {
    strand_t *self = hint;
    (void) pthread_setname_np(pthread_self(), self->log.actor);
    int rc = strand_run(self);
    if (rc)
        _exit(process_exit_code(rc));
    life_destroy(&self->life);
    self->ended = true;
    (void) eventfd_write(self->owner_bell, 1);
    return NULL;
}

bool strand_start(strand_t *self) {
    assert(!self->life && !self->ready && !self->ended);
    self->log = *self->options.log;
    self->log.actor = actor_name(self->options.actor);
    self->options.log = &self->log;
    self->options.ready = strand_ready;
    self->options.busy = strand_busy;
    self->options.hint = self;
    self->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return self->bell >= 0 && thread_start(&self->thread, strand_main, self);
}

void strand_order(strand_t *self, strand_order_t order) {
    self->orders |= order;
    (void) eventfd_write(self->bell, 1);
}

void strand_join(strand_t *self) {
    assert(self->ended);
    (void) pthread_join(self->thread, NULL);
    (void) close(self->bell);
}

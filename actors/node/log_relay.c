/* log_relay.c: see log_relay.h. */
#include "actors/node/log_relay.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/thread.h"

static_assert((int) LOG_LEVEL_ERROR == (int) DRAX_LOG_ERROR &&
                  (int) LOG_LEVEL_DEBUG == (int) DRAX_LOG_DEBUG,
              "levels are passed on by number");

typedef struct relayed {
    STAILQ_ENTRY(relayed) next;
    log_level_t level;
    const char *actor;
    char text[];
} relayed_t;

/* Needs the lock, which is free during each callback. */
static void lines_pass(log_relay_t *self) {
    for (relayed_t *line; (line = STAILQ_FIRST(&self->lines)) != nullptr; free(line)) {
        STAILQ_REMOVE_HEAD(&self->lines, next);
        const uint64_t dropped = STAILQ_EMPTY(&self->lines) ? self->dropped : 0;
        self->dropped -= dropped;
        pthread_mutex_unlock(&self->lock);
        self->log(self->hint, (drax_log_level_t) line->level, line->actor, line->text);
        if (dropped) {
            char text[96];
            snprintf(text, sizeof text,
                     "dropped %" PRIu64 " log lines, because the program took them too slowly",
                     dropped);
            self->log(self->hint, DRAX_LOG_WARNING, line->actor, text);
        }
        pthread_mutex_lock(&self->lock);
        self->passed++;
        pthread_cond_broadcast(&self->changed);
    }
    self->running = false;
}

static void *thread_main(void *hint) {
    log_relay_t *self = hint;
    pthread_mutex_lock(&self->lock);
    lines_pass(self);
    pthread_mutex_unlock(&self->lock);
    return nullptr;
}

/* Nobody joins the thread, because its end runs the destructors of the program's thread-local data.
 * If it cannot be created, the lines stay queued until the next line or flush. */
static void thread_begin(log_relay_t *self) {
    pthread_t thread;
    self->running = thread_start(&thread, thread_main, self);
    if (self->running)
        (void) pthread_detach(thread);
}

void log_relay_sink(void *hint, log_level_t level, const char *actor, const char *text) {
    log_relay_t *self = hint;
    if (!self->log)
        return;
    const size_t size = strlen(text) + 1;
    pthread_mutex_lock(&self->lock);
    const bool has_room = self->queued - self->passed < LOG_RELAY_LINES;
    relayed_t *line = has_room ? malloc(sizeof *line + size) : nullptr;
    if (line) {
        *line = (relayed_t){.level = level, .actor = actor};
        memcpy(line->text, text, size);
        STAILQ_INSERT_TAIL(&self->lines, line, next);
        self->queued++;
    } else {
        self->dropped++;
    }
    if (!self->running && !STAILQ_EMPTY(&self->lines)) /* a flush waits only for lines */
        thread_begin(self);
    pthread_mutex_unlock(&self->lock);
}

void log_relay_flush(log_relay_t *self) {
    pthread_mutex_lock(&self->lock);
    for (const uint64_t queued = self->queued; self->passed < queued;) {
        if (self->running) {
            pthread_cond_wait(&self->changed, &self->lock);
        } else { /* no thread could be created */
            self->running = true;
            lines_pass(self);
        }
    }
    pthread_mutex_unlock(&self->lock);
}

void log_relay_open(log_relay_t *self, drax_node_log_fn *log, void *hint) {
    *self = (log_relay_t){.log = log,
                          .hint = hint,
                          .lock = PTHREAD_MUTEX_INITIALIZER,
                          .changed = PTHREAD_COND_INITIALIZER};
    STAILQ_INIT(&self->lines);
}

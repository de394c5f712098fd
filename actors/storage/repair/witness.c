/* witness.c: see witness.h. */
#include "actors/storage/repair/witness.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/clock.h"
#include "broker/error.h"
#include "broker/limits.h"
#include "broker/thread.h"

/* The thread pauses after each write, so that a busy node does not wake it for every sync. */
#define PAUSE_MS 10U
#define RETRY_MS 1000U

typedef enum { PHASE_OPENING, PHASE_IDLE, PHASE_WRITING, PHASE_ENDED } phase_t;
/* What the actor wants. After ORDER_ABANDON it no longer waits, so the thread frees the witness. */
typedef enum { ORDER_RUN, ORDER_END, ORDER_ABANDON } order_t;

struct witness {
    fs_t fs;
    char path[LIMIT_PATH_BYTES];
    uint64_t salt;
    bool threaded;
    pthread_t thread;
    sync_note_t *note; /* the thread's; NULL: it is not open */

    pthread_mutex_t lock; /* guards the rest, and is never held during I/O */
    pthread_cond_t changed;
    phase_t phase;
    int open_code;
    sync_mark_t seen, latest;
    uint64_t waiting_ms; /* when the oldest mark that the thread has not taken was put; 0: none */
    uint64_t writing_ms; /* the same for the marks that it has taken and not written */
    order_t order;
};

static void witness_free(witness_t *self) {
    sync_note_close(&self->note);
    pthread_cond_destroy(&self->changed);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

/* ---- the file ---- */

/* A directory that cannot be created shows as an error of the file. */
static int note_open(witness_t *self) {
    for (char *slash = self->path; (slash = strchr(slash + 1, '/'));) {
        *slash = '\0';
        (void) self->fs.mkdir(self->fs.self, self->path);
        *slash = '/';
    }
    return sync_note_open(&self->note, &self->fs, self->path, self->salt);
}

static void first_read(witness_t *self) {
    int rc = note_open(self);
    pthread_mutex_lock(&self->lock);
    self->open_code = rc;
    if (rc == 0)
        (void) sync_note_last(self->note, &self->seen);
    self->phase = PHASE_IDLE;
    pthread_cond_broadcast(&self->changed);
    pthread_mutex_unlock(&self->lock);
}

/* `lock` is held before and after the call. */
static int latest_write(witness_t *self) {
    const sync_mark_t mark = self->latest;
    if (!self->writing_ms)
        self->writing_ms = self->waiting_ms;
    self->waiting_ms = 0;
    pthread_mutex_unlock(&self->lock);
    int rc = self->note ? 0 : note_open(self);
    if (rc == 0)
        rc = sync_note_put(self->note, &mark);
    pthread_mutex_lock(&self->lock);
    if (rc == 0)
        self->writing_ms = 0;
    return rc;
}

/* ---- the thread ---- */

static bool behind(const witness_t *self) {
    return self->waiting_ms || self->writing_ms;
}

static void *thread_main(void *hint) {
    witness_t *self = hint;
    first_read(self);
    pthread_mutex_lock(&self->lock);
    while (self->order == ORDER_RUN) {
        self->phase = behind(self) ? PHASE_WRITING : PHASE_IDLE;
        if (self->phase == PHASE_IDLE) {
            pthread_cond_wait(&self->changed, &self->lock);
            continue;
        }
        uint64_t pause_ms = latest_write(self) ? RETRY_MS : PAUSE_MS;
        uint64_t resume_ms = clock_now_ms() + pause_ms;
        while (self->order == ORDER_RUN && condition_wait(&self->changed, &self->lock, resume_ms))
            continue;
    }
    if (behind(self) && self->order == ORDER_END) /* its successor may have written a later mark */
        (void) latest_write(self);
    self->phase = PHASE_ENDED;
    pthread_cond_broadcast(&self->changed);
    bool abandoned = self->order == ORDER_ABANDON;
    pthread_mutex_unlock(&self->lock);
    if (abandoned)
        witness_free(self);
    return NULL;
}

/* ---- the actor's side ---- */

static witness_t *witness_new(const witness_options_t *options) {
    witness_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->fs = *options->fs;
    self->salt = options->salt;
    (void) snprintf(self->path, sizeof self->path, "%s", options->path);
    condition_init(&self->changed);
    pthread_mutex_init(&self->lock, NULL);
    self->threaded = options->threaded;
    return self;
}

int witness_open(witness_t **out, const witness_options_t *options, sync_mark_t *seen) {
    *seen = (sync_mark_t){0};
    *out = NULL;
    witness_t *self = witness_new(options);
    if (!self)
        return DRAX_ENOMEM;
    if (!self->threaded) {
        first_read(self);
    } else if (!thread_start(&self->thread, thread_main, self)) {
        witness_free(self);
        return DRAX_ENOMEM;
    }
    const uint64_t deadline_ms = clock_now_ms() + WITNESS_WAIT_MS;
    pthread_mutex_lock(&self->lock);
    while (self->phase == PHASE_OPENING && condition_wait(&self->changed, &self->lock, deadline_ms))
        continue;
    int rc = self->phase == PHASE_OPENING ? DRAX_ETIMEDOUT : self->open_code;
    *seen = self->seen;
    pthread_mutex_unlock(&self->lock);
    if (rc && rc != DRAX_ETIMEDOUT)
        witness_close(&self);
    *out = self;
    return rc;
}

void witness_put(witness_t *self, const sync_mark_t *mark) {
    pthread_mutex_lock(&self->lock);
    assert(self->order == ORDER_RUN);
    self->latest = *mark;
    if (!self->waiting_ms)
        self->waiting_ms = clock_now_ms();
    if (!self->threaded)
        (void) latest_write(self);
    else if (self->phase == PHASE_IDLE)
        pthread_cond_broadcast(&self->changed);
    pthread_mutex_unlock(&self->lock);
}

uint64_t witness_lag_ms(witness_t *self) {
    if (!self)
        return 0;
    pthread_mutex_lock(&self->lock);
    uint64_t since_ms = self->writing_ms ? self->writing_ms : self->waiting_ms;
    pthread_mutex_unlock(&self->lock);
    return since_ms ? clock_now_ms() - since_ms : 0;
}

/* Returns false if the thread is stuck, and has taken over the witness. */
static bool thread_end(witness_t *self) {
    const uint64_t deadline_ms = clock_now_ms() + WITNESS_WAIT_MS;
    const pthread_t thread = self->thread;
    pthread_mutex_lock(&self->lock);
    self->order = ORDER_END;
    pthread_cond_broadcast(&self->changed);
    while (self->phase != PHASE_ENDED && condition_wait(&self->changed, &self->lock, deadline_ms))
        continue;
    bool ended = self->phase == PHASE_ENDED;
    if (!ended)
        self->order = ORDER_ABANDON;
    pthread_mutex_unlock(&self->lock);
    (void) (ended ? pthread_join(thread, NULL) : pthread_detach(thread));
    return ended;
}

void witness_close(witness_t **self) {
    witness_t *witness = *self;
    *self = NULL;
    if (witness && (!witness->threaded || thread_end(witness)))
        witness_free(witness);
}

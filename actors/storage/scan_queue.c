/* scan_queue.c: see scan_queue.h.
 *
 * Invariant: no user's queue is empty.
 */
#include "actors/storage/scan_queue.h"

#include <assert.h>
#include <stdlib.h>

typedef struct user_queue {
    TAILQ_HEAD(, scan) scans;
    struct user_queue *next;
} user_queue_t;

scan_t *scan_new(const scan_t *spec) {
    scan_t *self = malloc(sizeof *self);
    if (!self)
        return NULL;
    *self = *spec;
    self->payload = payload_ref(spec->payload);
    return self;
}

void scan_destroy(scan_t **self) {
    if (*self)
        payload_unref(&(*self)->payload);
    free(*self);
    *self = NULL;
}

static void user_queue_append(scan_queue_t *self, user_queue_t *queue) {
    queue->next = NULL;
    *(self->first ? &self->last->next : &self->first) = queue;
    self->last = queue;
}

/* Returns the queue of `user`, and creates it if there is none. Returns NULL if out of memory. */
static user_queue_t *user_queue_of(scan_queue_t *self, uint64_t user) {
    user_queue_t *queue = self->first;
    while (queue && TAILQ_FIRST(&queue->scans)->user != user)
        queue = queue->next;
    if (queue)
        return queue;
    queue = malloc(sizeof *queue);
    if (queue) {
        TAILQ_INIT(&queue->scans);
        user_queue_append(self, queue);
    }
    return queue;
}

void scan_queue_add(scan_queue_t *self, scan_t **scan) {
    user_queue_t *queue = user_queue_of(self, (*scan)->user);
    if (!queue) {
        scan_destroy(scan);
        return;
    }
    assert(TAILQ_EMPTY(&queue->scans) || TAILQ_FIRST(&queue->scans)->user == (*scan)->user);
    TAILQ_INSERT_TAIL(&queue->scans, *scan, link);
    *scan = NULL;
}

const scan_t *scan_queue_first(const scan_queue_t *self) {
    assert(!self->first || !TAILQ_EMPTY(&self->first->scans));
    return self->first ? TAILQ_FIRST(&self->first->scans) : NULL;
}

scan_t *scan_queue_take(scan_queue_t *self) {
    user_queue_t *queue = self->first;
    if (!queue)
        return NULL;
    scan_t *scan = TAILQ_FIRST(&queue->scans);
    assert(scan);
    TAILQ_REMOVE(&queue->scans, scan, link);
    self->first = queue->next;
    if (TAILQ_EMPTY(&queue->scans))
        free(queue);
    else
        user_queue_append(self, queue);
    return scan;
}

void scan_queue_clear(scan_queue_t *self) {
    for (scan_t *scan; (scan = scan_queue_take(self)) != NULL;)
        scan_destroy(&scan);
}

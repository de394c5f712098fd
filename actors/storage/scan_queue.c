/* scan_queue.c: see scan_queue.h. A lane is the queue of one user.
 *
 * Invariant: no lane is empty.
 */
#include "actors/storage/scan_queue.h"

#include <assert.h>
#include <stdlib.h>

typedef struct scan_lane {
    TAILQ_HEAD(, scan) scans;
    struct scan_lane *next;
} scan_lane_t;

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

static void lane_append(scan_queue_t *self, scan_lane_t *lane) {
    lane->next = NULL;
    *(self->first ? &self->last->next : &self->first) = lane;
    self->last = lane;
}

/* Returns the lane of `user`, and creates it if there is none. Returns NULL if out of memory. */
static scan_lane_t *lane_of(scan_queue_t *self, uint64_t user) {
    scan_lane_t *lane = self->first;
    while (lane && TAILQ_FIRST(&lane->scans)->user != user)
        lane = lane->next;
    if (lane)
        return lane;
    lane = malloc(sizeof *lane);
    if (lane) {
        TAILQ_INIT(&lane->scans);
        lane_append(self, lane);
    }
    return lane;
}

void scan_queue_add(scan_queue_t *self, scan_t **scan) {
    scan_lane_t *lane = lane_of(self, (*scan)->user);
    if (!lane) {
        scan_destroy(scan);
        return;
    }
    assert(TAILQ_EMPTY(&lane->scans) || TAILQ_FIRST(&lane->scans)->user == (*scan)->user);
    TAILQ_INSERT_TAIL(&lane->scans, *scan, link);
    *scan = NULL;
}

const scan_t *scan_queue_first(const scan_queue_t *self) {
    return self->first ? TAILQ_FIRST(&self->first->scans) : NULL;
}

scan_t *scan_queue_take(scan_queue_t *self) {
    scan_lane_t *lane = self->first;
    if (!lane)
        return NULL;
    scan_t *scan = TAILQ_FIRST(&lane->scans);
    assert(scan);
    TAILQ_REMOVE(&lane->scans, scan, link);
    self->first = lane->next;
    if (TAILQ_EMPTY(&lane->scans))
        free(lane);
    else
        lane_append(self, lane);
    return scan;
}

void scan_queue_clear(scan_queue_t *self) {
    for (scan_t *scan; (scan = scan_queue_take(self)) != NULL;)
        scan_destroy(&scan);
}

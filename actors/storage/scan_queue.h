/* scan_queue.h: reads that visit many keys ("scans"), waiting for their turn.
 *
 * Users take turns, and the scans of one user are served in order. So a user's scan waits for at
 * most one scan of each other user, however many those have sent.
 *
 * Owns: the scans in it. Must not know: what a scan asks for.
 */
#ifndef DRAX_ACTORS_STORAGE_SCAN_QUEUE_H
#define DRAX_ACTORS_STORAGE_SCAN_QUEUE_H

#include <bsd/sys/queue.h>
#include <stdbool.h>

#include "broker/pack/payload.h"

/* A query that is not answered at once. Watches and backups also wait in this form (view.c). */
typedef struct scan {
    uint64_t user;      /* as state_sender_id gives it */
    uint64_t token;     /* of the query */
    uint64_t held_id;   /* of the QUERY message that it came in */
    bool small;         /* as in that message */
    payload_t *payload; /* of that message; shared */
    slice_t query;      /* within `payload` */
    uint64_t deadline_ms;
    uint64_t applied; /* a long scan must be answered from this log index or a later one */
    uint64_t view;    /* that was opened for this first page of a list; 0: none */
    TAILQ_ENTRY(scan) link;
} scan_t;

/* A zeroed struct is an empty queue. */
typedef struct scan_queue {
    struct user_queue *first, *last; /* one for each user who has scans */
} scan_queue_t;

/* A copy of `spec` that shares its payload. NULL: out of memory. */
scan_t *scan_new(const scan_t *spec);
void scan_destroy(scan_t **self);

/* Takes ownership of `scan`. If memory runs out, the scan is dropped, and its request times out in
 * the gateway. */
void scan_queue_add(scan_queue_t *self, scan_t **scan);
/* Returns the next scan without removing it, or NULL if the queue is empty. */
const scan_t *scan_queue_first(const scan_queue_t *self);
/* Removes the next scan, which the caller then owns. Its user moves to the end of the queue. */
scan_t *scan_queue_take(scan_queue_t *self);
void scan_queue_clear(scan_queue_t *self);

#endif

/* reader.h: answers one long read at a time on a thread of its own, from what is flushed.
 *
 * A read must see one revision, and the actor's state changes with every entry. So a long read gets
 * a state of its own over a snapshot of the ordered store, and the actor goes on meanwhile.
 *
 *   idle -- reader_start --> running -- the job is collected --> finished -- reader_reset --> idle
 *
 * Invariant: while it is running, the actor's thread touches nothing in it but `stop`.
 */
#ifndef DRAX_ACTORS_STORAGE_READER_H
#define DRAX_ACTORS_STORAGE_READER_H

#include "actors/storage/scan_queue.h"
#include "actors/storage/worker.h"
#include "store/state/state.h"

typedef struct reader {
    worker_job_t job;
    worker_t *worker;
    scan_t *scan; /* NULL: it is idle */
    bool finished;
    atomic_bool stop;
    kv_t *pinned;
    uint64_t time_ms;
    /* What the read came to, once it has finished: */
    int code; /* of state_query; DRAX_EBUDGET: it was stopped */
    buffer_t outcome;
    uint64_t applied, digest; /* of the state that it saw */
} reader_t;

/* Starts `*scan`, which it takes over, on what `state` has flushed. `time_ms` is cluster time.
 * DRAX_ENOMEM: the scan stays the caller's. */
int reader_start(reader_t *self, state_t *state, scan_t **scan, uint64_t time_ms);
/* Asks a running read to end soon. */
void reader_stop(reader_t *self);
/* Stops a running read and waits for it: then nothing refers to the actor's state any more. */
void reader_release(reader_t *self);
/* The same, and forgets the read. */
void reader_reset(reader_t *self);

#endif

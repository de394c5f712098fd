/* reader.h: answers one long scan at a time on a separate thread (long_read.h).
 *
 *   idle -- reader_start --> running -- the job is collected --> finished -- reader_reset --> idle
 *
 * Invariant: while the reader is running, the actor's thread changes none of its fields except
 * `stop`.
 */
#ifndef DRAX_ACTORS_STORAGE_READER_H
#define DRAX_ACTORS_STORAGE_READER_H

#include "actors/storage/long_read.h"
#include "actors/storage/scan_queue.h"
#include "actors/storage/worker.h"
#include "store/state/state.h"

typedef enum { READER_IDLE, READER_RUNNING, READER_FINISHED } reader_phase_t;

typedef struct reader {
    worker_job_t job;
    worker_t *worker;
    reader_phase_t phase;
    scan_t *scan; /* NULL while it is idle */
    atomic_bool stop;
    long_read_t read;
    kv_t *pinned;
    uint64_t time_ms;
    /* The result of the read, once it has finished: */
    int code; /* of state_query; DRAX_EBUDGET: it was stopped */
    buffer_t outcome;
    uint64_t applied, digest; /* of the state that it saw */
} reader_t;

/* Starts `*scan` on the flushed part of `state`, and takes ownership of the scan. `time_ms` is the
 * cluster time. After DRAX_ENOMEM the caller still owns the scan. */
int reader_start(reader_t *self, worker_t *worker, long_reads_t *reads, state_t *state,
                 scan_t **scan, uint64_t time_ms);
/* Asks a running read to end soon. */
void reader_stop(reader_t *self);
/* Stops a running read, waits for it, and discards the read and its result. */
void reader_reset(reader_t *self);

#endif

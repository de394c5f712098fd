/* reserve.h: checks of the free disk space, and the next segment of the journal. */
#ifndef DRAX_ACTORS_STORAGE_RESERVE_H
#define DRAX_ACTORS_STORAGE_RESERVE_H

#include "actors/storage/storage_actor.h"
#include "store/journal/journal.h"

typedef struct reserve {
    worker_job_t job;
    journal_reserve_t *segment; /* that the worker is creating */
    uint64_t retry_ms;
} reserve_t;

static inline bool reserve_running(const reserve_t *self) {
    return self->segment != NULL;
}

/* Takes the reserve back at a start, before a flush or a stop can postpone that. */
void storage_reserve_open(storage_actor_t *self);
void storage_reserve_turn(storage_actor_t *self, uint64_t now_ms);
uint64_t storage_reserve_deadline(const storage_actor_t *self, uint64_t now_ms);

#endif

/* scrub.h: checking the whole state, by a schedule (scrub.c) or for a client (verify.c). */
#ifndef DRAX_ACTORS_STORAGE_REPAIR_SCRUB_H
#define DRAX_ACTORS_STORAGE_REPAIR_SCRUB_H

#include "actors/storage/long_read.h"
#include "actors/storage/storage_actor.h"

typedef enum {
    SCRUB_IDLE,
    SCRUB_FILES, /* the flusher checks the files, and the state must stay open until it is done */
    SCRUB_RECORDS
} scrub_phase_t;

typedef struct scrub {
    scrub_phase_t phase;
    worker_job_t files_job;
    int files_code;
    state_snapshot_t *snapshot; /* NULL: no record was read yet */
    long_read_t read;
    uint64_t chunk, at_ms; /* the next one, and when */
    uint64_t attempts;     /* the passes that have begun since one last finished */
    /* Requests are numbered from 1. These are the last one that was made, that the current pass
     * serves, whose pass has ended, and whose pass found nothing wrong. */
    uint64_t requested, serves, ended, passed;
    uint64_t flush_index; /* the next requested pass waits for a flush of this index */
    uint64_t passed_s;    /* when a pass last found nothing wrong, since 1970; 0: never */
} scrub_t;

#define VERIFY_DIGESTS 4096u

/* The digests at the last `count` applied indexes, each at index % VERIFY_DIGESTS. */
typedef struct recent_digests {
    uint64_t values[VERIFY_DIGESTS];
    uint64_t count;
} recent_digests_t;

static inline bool scrub_checks_files(const scrub_t *self) {
    return self->phase == SCRUB_FILES;
}

static inline uint64_t scrub_passed_s(const scrub_t *self) {
    return self->passed_s;
}

void storage_scrub_open(storage_actor_t *self);
uint64_t storage_scrub_deadline(const storage_actor_t *self, uint64_t now_ms);
void storage_scrub_turn(storage_actor_t *self, uint64_t now_ms);
/* Makes a whole pass now. DRAX_EUNSOUND: the records do not match the digest. Other errors are
 * those of reading. Otherwise `*derived_sound` says whether the derived records are correct. */
int storage_scrub_all(storage_actor_t *self, bool *derived_sound);
/* Asks for a pass at full speed over all that is applied. Returns the number of the request. */
uint64_t storage_scrub_request(storage_actor_t *self);

/* Call this when a state was opened. */
void storage_digests_reset(storage_actor_t *self);
/* Call this after each entry. */
void storage_digest_keep(storage_actor_t *self);
int storage_verify_answer(storage_actor_t *self, const request_t *request, buffer_t *out);

#endif

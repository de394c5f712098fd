/* scan.h: reads that visit many keys. */
#ifndef DRAX_ACTORS_STORAGE_SCAN_H
#define DRAX_ACTORS_STORAGE_SCAN_H

#include "actors/storage/reader.h"
#include "actors/storage/storage_actor.h"

typedef struct storage_scans {
    scan_queue_t waiting;
    scan_queue_t long_scans; /* they need the reader */
    reader_t reader;
    size_t answered_bytes; /* since there last were no scans */
} storage_scans_t;

/* Queues a copy of `query`. If memory runs out, the request times out in the gateway. */
static inline void scans_add(storage_scans_t *self, const scan_t *query) {
    scan_t *scan = scan_new(query);
    if (scan)
        scan_queue_add(&self->waiting, &scan);
}

int storage_scan_turn(storage_actor_t *self, uint64_t now_ms);
uint64_t storage_scan_deadline(const storage_actor_t *self, uint64_t now_ms);
void storage_scans_clear(storage_actor_t *self);

#endif

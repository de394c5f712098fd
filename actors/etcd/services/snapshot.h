/* snapshot.h: what the calls of the method Snapshot share (snapshot.c). */
#ifndef DRAX_ACTORS_ETCD_SNAPSHOT_H
#define DRAX_ACTORS_ETCD_SNAPSHOT_H

#include <stdint.h>

#include "broker/log.h"

typedef struct snapshots snapshots_t;

/* Temporary files go to `directory`, and warnings to `log`; both are borrowed. A snapshot takes
 * about `memory_bytes`, or less, and some times the size of its largest pair. NULL: out of memory
 * or threads. */
snapshots_t *snapshots_new(const char *directory, const log_t *log, uint64_t memory_bytes);
/* Every call must have ended. */
void snapshots_destroy(snapshots_t **self);

/* A descriptor that becomes readable when snapshots_turn has work. It never changes. */
int snapshots_fd(const snapshots_t *self);
void snapshots_turn(snapshots_t *self);

#endif

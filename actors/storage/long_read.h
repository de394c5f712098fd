/* long_read.h: reads that must see one revision for longer than a turn.
 *
 * The actor's state changes with every entry. So long scans, the views of watches, snapshots and
 * the scrub all read the flushed state, which the store keeps unchanged for them:
 *
 *   waiting -- a flush --> ready -- long_read_begin --> open -- long_read_end --> ended
 *
 * An open read keeps old files and write buffers, and the store cannot be closed or reopened under
 * it. So the actor may end it at any time, and its client then has to start again.
 *
 * Owns: the request for that flush, and the list of open reads. Must not know: what is read.
 */
#ifndef DRAX_ACTORS_STORAGE_LONG_READ_H
#define DRAX_ACTORS_STORAGE_LONG_READ_H

#include <bsd/sys/queue.h>

#include "store/state/state.h"

/* Releases all that the reader holds of the state. */
typedef void long_read_close_fn(void *reader);

typedef struct long_read {
    long_read_close_fn *close; /* NULL: it is not open */
    void *reader;
    /* Both begin as UINT64_MAX, and the reader may set them at any time. */
    uint64_t end_ms;  /* it is ended then, because its client has gone silent */
    uint64_t log_pin; /* the journal keeps the entries after this index */
    bool for_peer;    /* a follower needs it to catch up */
    LIST_ENTRY(long_read) link;
} long_read_t;

/* A zeroed struct has no reads. */
typedef struct long_reads {
    LIST_HEAD(, long_read) open; /* the newest one first */
    uint64_t wanted_index;       /* a read waits until this index is flushed */
} long_reads_t;

/* Whether the flushed state includes `index`, which is applied. If not, a flush becomes due. */
bool long_read_ready(long_reads_t *self, const state_t *state, uint64_t index);
/* Call this when `reader` has taken hold of the state. `read` must not move until it has ended. */
void long_read_begin(long_reads_t *self, long_read_t *read, long_read_close_fn *close,
                     void *reader);
/* Calls its `close`, if it is open. */
void long_read_end(long_read_t *read);

bool long_reads_want_flush(const long_reads_t *self, const state_t *state);
/* The last index that the journal may drop. */
uint64_t long_reads_log_pin(const long_reads_t *self);
/* Ends the reads whose `end_ms` has come. */
void long_reads_expire(long_reads_t *self, uint64_t now_ms);
/* Ends reads to free disk space. Those for peers continue if another read is older, because the
 * oldest one keeps the most. Returns false if no read was open. */
bool long_reads_shed(long_reads_t *self);
void long_reads_end_all(long_reads_t *self);

#endif

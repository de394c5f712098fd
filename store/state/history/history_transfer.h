/* history_transfer.h: converts between the stored history and its portable form.
 *
 * A portable record has the keys, values and previous pairs of its changes in it. Snapshots carry
 * these, and releases before 0.4.0 also stored them.
 */
#ifndef DRAX_STORE_STATE_HISTORY_HISTORY_TRANSFER_H
#define DRAX_STORE_STATE_HISTORY_HISTORY_TRANSFER_H

#include "store/state/internal.h"

/* Gives the portable form of a record that is ready for history_next, and that counts as `kept`
 * bytes of the history. It is borrowed from `writer`. If it would exceed `bytes`, it lacks the
 * previous pairs. DRAX_ECOMPACTED: it is too large even so, or a key or a value was not kept. */
int history_export(state_t *state, const history_reader_t *record, uint64_t kept, size_t bytes,
                   history_writer_t *writer, slice_t *out);

/* Set `time_ms`, and zero the rest. */
typedef struct history_import {
    uint64_t time_ms;   /* stands for the time of the records, which have none */
    uint64_t unindexed; /* for meta_history_t */
    buffer_t record, version;
} history_import_t;

/* Adds the next record to the batch, and its previous pairs as versions. A record that is in the
 * stored form already stays as it is. DRAX_ECORRUPT, DRAX_ENOMEM. */
int history_import(history_import_t *self, kv_batch_t *batch, slice_t key, slice_t value);
void history_import_free(history_import_t *self);

#endif

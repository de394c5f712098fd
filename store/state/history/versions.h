/* versions.h: the replaced pairs that the history keeps, by key (store/record/version.h).
 *
 * Keeping a pair reads nothing. If the overlay has it, it is copied there. Otherwise the overlay
 * gets a link, and the flush lets the version take over the stored record, with its reference to
 * the value log.
 *
 * Must not know: which pairs are worth keeping, or for how long.
 *
 * Invariant: a link stands for the pair that its key had when the link's overlay was begun.
 */
#ifndef DRAX_STORE_STATE_HISTORY_VERSIONS_H
#define DRAX_STORE_STATE_HISTORY_VERSIONS_H

#include "store/record/version.h"
#include "store/state/internal.h"

/* Keeps the pair of `user`, whose record is about to be replaced. DRAX_ENOMEM. */
int version_keep(state_t *self, const user_t *user, moment_t ended);
/* Notes only that the key had a pair, so that a read that needs it fails. */
int version_omit(state_t *self, slice_t key, moment_t ended);

/* If this pair of a frozen overlay is a link, adds it to the batch and returns true. */
bool version_link_write(kv_batch_t *batch, slice_t key, slice_t value);

/* Gives the revision that wrote the pair of the version at which `walk` stands. DRAX_ECOMPACTED:
 * the pair was not kept. DRAX_ECORRUPT. */
int version_index(const merge_t *walk, uint64_t *index);

/* Finds versions. Set `state`, and zero the rest. The state must not change while it is in use. */
typedef struct versions {
    state_t *state;
    merge_t walk;
    index_key_t bound;
    record_key_t key; /* the stored data key of the version that was found */
    moment_t ended;
    uint64_t index; /* the revision that wrote its pair */
} versions_t;

/* Finds the first version of a data key that ended at `from` or later. DRAX_ENOTFOUND: there is
 * none. DRAX_ECOMPACTED: its pair was not kept; `ended` is set. */
int versions_find(versions_t *self, slice_t key, moment_t from);
/* Reads the pair that was found. Unless `whole`, its value may be cut. It is borrowed until the
 * next call or lookup. */
int versions_read(versions_t *self, bool whole, record_t *out);
void versions_close(versions_t *self);

/* Reads the version that ended exactly then, with errors and result as above. */
int version_read(state_t *self, slice_t key, moment_t ended, record_t *out);

#endif

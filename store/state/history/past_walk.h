/* past_walk.h: an ordered walk over the pairs that a span had at an older revision.
 *
 * A key that existed at revision R still has a record, or has versions. So the walk merges these
 * two ranges. The key's pair at R is its record if that is not newer than R, and otherwise its
 * first version that ended after R, if that is not newer than R either.
 *
 * Must not know: whether the history reaches back to R.
 */
#ifndef DRAX_STORE_STATE_HISTORY_PAST_WALK_H
#define DRAX_STORE_STATE_HISTORY_PAST_WALK_H

#include "store/state/history/versions.h"

typedef struct past_walk {
    key_cursor_t cursor; /* the pair at which it stands; its functions move upwards */
    state_t *state;
    uint64_t revision;
    uint64_t lost; /* after DRAX_ECOMPACTED: the revision that replaced the missing pair */

    const span_t *span;
    index_key_t low, high; /* the span, among versions */
    merge_t present, replaced;
    record_key_t replaced_key; /* the data key at which `replaced` stands */
    moment_t replaced_ended;   /* of the version at which it stands */
    record_key_t key;
    unsigned steps; /* that `replaced` has made over the versions of `key` */
    bool is_version;
    versions_t versions;
} past_walk_t;

/* `span` is borrowed. The caller closes the walk. */
void past_walk_open(past_walk_t *self, state_t *state, uint64_t revision, const span_t *span);
void past_walk_close(past_walk_t *self);

/* These move as the functions of merge.h do. DRAX_ECOMPACTED: a pair that it needs was not kept.
 * DRAX_EBUDGET. */
int past_walk_seek(past_walk_t *self, slice_t key, bool reverse);
int past_walk_next(past_walk_t *self);
/* Reads the pair, as versions_read does. */
int past_walk_read(past_walk_t *self, bool whole, record_t *out);

#endif

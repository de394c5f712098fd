/* memo.h: the part of a walk that reads the kv store. It memoizes moves, so that it reads a long
 * value only once.
 *
 * LevelDB reads and verifies a whole block to return one key. So a walk that wants only record
 * headers still reads every value of up to 64 KiB, and opens the file of each larger one. One
 * transaction may walk the same keys hundreds of times. So the moves to and just past long values
 * are kept in a memo, and later walks follow the memo instead of reading the kv store.
 *
 * Owns: a kv iterator. Must not know: the layers above it.
 *
 * Invariant: a memo belongs to one active overlay, and is emptied when the frozen overlay below it
 * is dropped. The kv store changes only at keys that the frozen overlay hides, so a walk gives the
 * same result with the memo as without it.
 */
#ifndef DRAX_STORE_OVERLAY_MEMO_H
#define DRAX_STORE_OVERLAY_MEMO_H

#include "store/overlay/overlay.h"

#define MEMO_HEAD_BYTES 64u /* the memo keeps this much of a value */

typedef struct memo_walk {
    kv_iterator_t *kv;
    kv_iterator_t **spare; /* receives `kv` when the walk is closed; NULL: destroy it */
    overlay_memo_t *memo;  /* NULL: no memo is used */
    unsigned near_long;    /* the number of further moves to remember */
    bool recalled;         /* the pair is from the memo, and `kv` is elsewhere */
    buffer_t move, pair;   /* the memo's key and value for the last move */
    /* The current pair. `value` may be only the first part of a value of `size` bytes. */
    bool valid;
    int error; /* why it is not valid; 0 at the end of the store */
    slice_t key, value;
    size_t size;
} memo_walk_t;

/* `spare` is as in merge_open. DRAX_ENOMEM. */
int memo_walk_open(memo_walk_t *self, kv_t *kv, kv_iterator_t **spare);
void memo_walk_close(memo_walk_t *self);
/* From now on the walk may return only the first bytes of values, and uses the memo of `overlay`
 * (NULL: no memo). `frozen` is the overlay below `overlay`, if there is one. */
void memo_walk_heads_only(memo_walk_t *self, overlay_t *overlay, overlay_t *frozen);
/* Stops using the memo, because the caller needs whole values after all. */
void memo_walk_bypass(memo_walk_t *self);
/* Reads the whole value into `value`. `key` stays valid. Returns `error`. */
int memo_walk_whole(memo_walk_t *self);

/* Moves to the first key >= `key` or, with `reverse`, to the last key < `key`. */
void memo_walk_seek(memo_walk_t *self, slice_t key, bool reverse);
/* Moves to the next key or, with `reverse`, to the previous one. The walk must be valid. */
void memo_walk_step(memo_walk_t *self, bool reverse);

#endif

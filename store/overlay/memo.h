/* memo.h: the kv side of a walk, which pays only once for passing a long value.
 *
 * LevelDB reads and verifies a whole block to show one key, so a walk that wants only record
 * headers still reads every value of up to 64 KiB, and opens the file of each larger one. One
 * transaction may walk the same keys hundreds of times. So the moves to and just past long values
 * are kept in a memo, and later walks follow it without asking the kv store.
 *
 * Owns: a kv iterator. Must not know: the layers above it.
 *
 * Invariant: a memo belongs to one active overlay, and is emptied when the frozen overlay below
 * that goes. The kv store changes only at keys which the frozen overlay hides, so what a memo
 * tells gives the same walk as what the store would tell.
 */
#ifndef DRAX_STORE_OVERLAY_MEMO_H
#define DRAX_STORE_OVERLAY_MEMO_H

#include "store/overlay/overlay.h"

#define MEMO_HEAD_BYTES 64u /* that a memo keeps of a value */

typedef struct memo_walk {
    kv_iterator_t *kv;
    kv_iterator_t **spare; /* where `kv` goes when the walk is closed; NULL: it is destroyed */
    overlay_memo_t *memo;  /* NULL: none is used */
    unsigned near_long;    /* so many more moves are kept */
    bool recalled;         /* the pair is from the memo, and `kv` stands elsewhere */
    buffer_t move, pair;   /* the memo's key and value for the last move */
    /* Where it stands. `value` may be only the head of `size` bytes. */
    bool valid;
    int error; /* why it is not valid; 0: it is at the end */
    slice_t key, value;
    size_t size;
} memo_walk_t;

/* `spare` is as in merge_open. DRAX_ENOMEM. */
int memo_walk_open(memo_walk_t *self, kv_t *kv, kv_iterator_t **spare);
void memo_walk_close(memo_walk_t *self);
/* From now on it shows heads, and uses the memo of `overlay` (NULL: none). `frozen` is the overlay
 * below that, if any. */
void memo_walk_heads_only(memo_walk_t *self, overlay_t *overlay, overlay_t *frozen);
/* Values are wanted after all, so from now on it leaves the memo alone. */
void memo_walk_bypass(memo_walk_t *self);
/* Makes `value` whole; `key` stays valid. Returns `error`. */
int memo_walk_whole(memo_walk_t *self);

/* To the first key >= `key` or, with `reverse`, to the last key < `key`. */
void memo_walk_seek(memo_walk_t *self, slice_t key, bool reverse);
/* To the next or the previous key. It must be valid. */
void memo_walk_step(memo_walk_t *self, bool reverse);

#endif

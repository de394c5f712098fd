/* memo.c: see memo.h. The memo is an overlay that serves as a hash table from moves to pairs.
 *
 *   move = "<" key | ">" key                to the last pair < key, or to the first >= key
 *   pair = size:u64 key_size:u32 key head   the pair at which that move ends
 */
#include "store/overlay/memo.h"

#include <assert.h>

#include "broker/error.h"
#include "store/bytes.h"

#define LONG_BYTES 2048u      /* a longer value is worth remembering */
#define NEAR_MOVES 256u       /* short pairs may share a block with the next long one */
#define MEMO_BYTES (4u << 20) /* about 25,000 moves; then the memo is emptied */
#define PAIR_FIXED_BYTES 12u

int memo_walk_open(memo_walk_t *self, kv_t *kv, kv_iterator_t **spare) {
    *self = (memo_walk_t){.kv = spare && *spare ? *spare : kv_iterator_new(kv), .spare = spare};
    if (spare)
        *spare = NULL;
    return self->kv ? 0 : DRAX_ENOMEM;
}

void memo_walk_close(memo_walk_t *self) {
    if (self->kv && self->spare && !*self->spare && !self->error) {
        kv_iterator_limit(self->kv, &(kv_limit_t){0});
        *self->spare = self->kv;
        self->kv = NULL;
    }
    kv_iterator_destroy(&self->kv);
    buffer_free(&self->move);
    buffer_free(&self->pair);
}

void memo_walk_heads_only(memo_walk_t *self, overlay_t *overlay, overlay_t *frozen) {
    kv_iterator_spare_large(self->kv);
    self->memo = overlay ? overlay_memo(overlay) : NULL;
    if (self->memo && self->memo->over_frozen != (frozen != NULL)) {
        overlay_destroy(&self->memo->moves);
        self->memo->over_frozen = frozen != NULL;
    }
}

void memo_walk_bypass(memo_walk_t *self) {
    self->memo = NULL;
}

/* ---- the memo ---- */

static slice_t move_of(const memo_walk_t *self) {
    return (slice_t){self->move.data, self->move.size};
}

/* There is no table until a walk has met a long value. */
static overlay_t *moves_of(const memo_walk_t *self) {
    return self->memo ? self->memo->moves : NULL;
}

/* The pair is copied, because another walk may empty the memo. */
static bool move_recall(memo_walk_t *self) {
    const overlay_node_t *node =
        moves_of(self) ? overlay_find(moves_of(self), move_of(self)) : NULL;
    if (!node)
        return false;
    slice_t pair = gaps_bound(&self->pair, overlay_node_value(node), false);
    if (self->pair.failed)
        return false;
    assert(pair.size >= PAIR_FIXED_BYTES);
    self->size = (size_t) be64_read(pair.data);
    self->key = (slice_t){pair.data + PAIR_FIXED_BYTES, be32_read(pair.data + 8)};
    self->value =
        (slice_t){self->key.data + self->key.size, pair.size - PAIR_FIXED_BYTES - self->key.size};
    self->valid = self->recalled = true;
    self->error = 0;
    return true;
}

static void move_keep(const memo_walk_t *self) {
    assert(self->valid && moves_of(self));
    size_t head = self->size < MEMO_HEAD_BYTES ? self->size : MEMO_HEAD_BYTES;
    uint8_t *pair =
        overlay_put(moves_of(self), NULL, move_of(self), PAIR_FIXED_BYTES + self->key.size + head);
    if (!pair)
        return;
    be64_write(pair, self->size);
    be32_write(pair + 8, (uint32_t) self->key.size);
    if (self->key.size)
        memcpy(pair + PAIR_FIXED_BYTES, self->key.data, self->key.size);
    if (head)
        memcpy(pair + PAIR_FIXED_BYTES + self->key.size, self->value.data, head);
    if (overlay_bytes(moves_of(self)) > MEMO_BYTES)
        overlay_destroy(&self->memo->moves);
}

/* Called after each move, to remember it if it is near a long value. `unknown` means that
 * self->move describes the move and the memo does not have it yet. */
static void move_note(memo_walk_t *self, bool unknown) {
    if (!self->memo || !self->valid)
        return;
    if (self->size > LONG_BYTES)
        self->near_long = NEAR_MOVES;
    if (!self->near_long)
        return;
    self->near_long--;
    if (!self->memo->moves)
        self->memo->moves = overlay_new();
    else if (unknown)
        move_keep(self);
}

/* ---- moves ---- */

static void pair_read(memo_walk_t *self) {
    self->recalled = false;
    self->valid = kv_iterator_valid(self->kv);
    self->error = self->valid ? 0 : kv_iterator_error(self->kv);
    if (!self->valid)
        return;
    self->key = kv_iterator_key(self->kv);
    self->value = kv_iterator_value(self->kv);
    self->size = kv_iterator_size(self->kv);
}

static void kv_seek(memo_walk_t *self, slice_t key, bool reverse) {
    (reverse ? kv_iterator_seek_before : kv_iterator_seek)(self->kv, key);
    pair_read(self);
}

static void kv_step(memo_walk_t *self, bool reverse) {
    (reverse ? kv_iterator_prev : kv_iterator_next)(self->kv);
    pair_read(self);
}

/* Seeks to `key`, or steps from it if `step` is set. Uses the memo if it has this move. */
static void move_make(memo_walk_t *self, slice_t key, bool reverse, bool step) {
    buffer_reset(&self->move);
    buffer_append(&self->move, reverse ? "<" : ">", 1);
    buffer_append(&self->move, key.data, key.size);
    if (step && !reverse)
        buffer_append(&self->move, "", 1);
    if (self->move.failed) {
        self->valid = false;
        self->error = DRAX_ENOMEM;
        return;
    }
    bool known = move_recall(self);
    if (!known && step && !self->recalled)
        kv_step(self, reverse);
    else if (!known)
        kv_seek(self, (slice_t){self->move.data + 1, self->move.size - 1}, reverse);
    move_note(self, !known);
}

void memo_walk_seek(memo_walk_t *self, slice_t key, bool reverse) {
    if (moves_of(self)) {
        move_make(self, key, reverse, false);
        return;
    }
    kv_seek(self, key, reverse);
    move_note(self, false);
}

void memo_walk_step(memo_walk_t *self, bool reverse) {
    if (moves_of(self) || self->recalled) {
        move_make(self, self->key, reverse, true);
        return;
    }
    kv_step(self, reverse);
    move_note(self, false);
}

int memo_walk_whole(memo_walk_t *self) {
    if (self->recalled) {
        slice_t key = self->key;
        kv_seek(self, key, false);
        if (!self->error && (!self->valid || kv_key_compare(self->key, key) != 0))
            self->error = DRAX_ECORRUPT;
    }
    if (!self->error)
        self->error = kv_iterator_whole(self->kv, &self->value);
    self->valid = !self->error;
    return self->error;
}

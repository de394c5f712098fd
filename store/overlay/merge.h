/* merge.h: one ordered walk over overlay, frozen overlay and kv store, in either direction.
 *
 * Owns: a kv iterator and two places in overlays. A key that several layers know is taken from the
 * first of them; tombstones hide what lies below. A walk is complete among the keys that begin with
 * the same byte as the one sought (overlay.h). While it is open the active overlay must not change.
 * The frozen one and kv may be merged by a flush meanwhile: the answers stay the same.
 *
 * A walk that steps over a long run of tombstones notes it with the active overlay (overlay_gaps),
 * and later walks jump over it. So an overlay must always be walked over the same pairs below it.
 */
#ifndef DRAX_STORE_MERGE_H
#define DRAX_STORE_MERGE_H

#include "store/overlay/overlay.h"

#define MERGE_LAYERS 2

typedef struct merge {
    overlay_t *layers[MERGE_LAYERS];     /* newest first; NULL: none */
    overlay_node_t *nodes[MERGE_LAYERS]; /* where each layer stands; NULL: at its end */
    kv_iterator_t *kv;
    kv_iterator_t **spare; /* receives `kv` when the walk is closed; NULL: destroy it */
    slice_t low; /* size 0: none */
    kv_limit_t high;
    bool reverse;
    uint8_t kind; /* the first byte of the keys among which it is complete */
    bool valid;
    slice_t key, value; /* of the pair the walk stands at, when `valid` */
    size_t size;        /* of the whole value, even if `value` is only its head */
} merge_t;

/* The walk stands nowhere at first. If memory runs out here, every seek fails with DRAX_ENOMEM.
 * Unless `spare` is NULL, the walk takes its kv iterator from `*spare` if there is one, and leaves
 * it there when it is closed. A seek near the previous one then reads no table block again. The
 * caller destroys `*spare` before `frozen` changes. */
void merge_open(merge_t *self, overlay_t *overlay, overlay_t *frozen, kv_t *kv,
                kv_iterator_t **spare);
void merge_close(merge_t *self);
/* From now on a walk upwards ends before the first key >= `high`, and one downwards before the
 * first key < `low`, without going over the deleted keys beyond. Size 0: no bound. Both are
 * borrowed. */
void merge_bound(merge_t *self, slice_t low, slice_t high);
/* The same for the keys that begin with `prefix`. */
void merge_bound_prefix(merge_t *self, slice_t prefix);
/* From now on `value` may be cut, but never to less than its first KV_HEAD_BYTES. */
void merge_heads_only(merge_t *self);
/* Makes `value` whole; slices into the head are no longer valid. 0, or the error of the kv
 * store. */
int merge_whole(merge_t *self);

/* Each returns 0, with `valid` telling whether there is a pair, or the error of the kv store. */
int merge_seek(merge_t *self, slice_t key);        /* upwards from the first key >= `key` */
int merge_seek_before(merge_t *self, slice_t key); /* downwards from the last key < `key` */
int merge_next(merge_t *self);                     /* one on, in the direction of the last seek */
/* Upwards to the pair with this key: quickly when it is the one where the walk stands, or the next.
 * DRAX_ENOTFOUND: there is none. */
int merge_find(merge_t *self, slice_t key);

#endif

/* bolt_read.c: see bolt.h. */
#include "store/etcd/bolt.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "store/bytes.h"

#define PAGE_MOST_BYTES ((size_t) 1 << 20)
/* So much of a node is read at once. The pairs beyond that are read one by one. */
#define NODE_AHEAD_BYTES ((size_t) 64 << 10)
#define FNV_BASIS UINT64_C(0xcbf29ce484222325)
#define FNV_PRIME UINT64_C(0x100000001b3)

/* A node on the way from the bucket's root to the present pair. */
typedef struct level {
    uint64_t offset, size;
    bool leaf;
    size_t count, next; /* of elements */
    uint64_t data_end;  /* in the node, of the pair before; pairs must not overlap */
    const uint8_t *elements;
    window_t window;
} level_t;

struct bolt_cursor {
    const bolt_t *bolt;
    level_t levels[BOLT_LEVELS];
    size_t depth;
    uint64_t bytes;
    window_t pair;
    buffer_t last_key;
    bool is_bucket;        /* the last pair is one, */
    uint64_t value_offset; /* and its value is here in the file */
};

static int damaged(const bolt_t *self, const char *what) {
    return conversion_damaged(self->file->conversion, what);
}

/* ---- the meta pages ---- */

uint64_t bolt_meta_checksum(const uint8_t meta[BOLT_META_BYTES]) {
    uint64_t hash = FNV_BASIS;
    for (size_t i = BOLT_HEADER_BYTES; i < BOLT_CHECKSUM_AT; i++)
        hash = (hash ^ meta[i]) * FNV_PRIME;
    return hash;
}

static int meta_read(const bolt_t *self, uint64_t offset, uint8_t out[BOLT_META_BYTES]) {
    window_t window = {0};
    slice_t bytes;
    int rc = spool_read(self->file, &window, offset, BOLT_META_BYTES, 0, &bytes);
    if (rc == 0)
        memcpy(out, bytes.data, bytes.size);
    buffer_free(&window.bytes);
    if (rc)
        return rc;
    if (le_read(out + BOLT_MAGIC_AT, 4) != BOLT_MAGIC ||
        le_read(out + BOLT_VERSION_AT, 4) != BOLT_VERSION ||
        le_read(out + BOLT_CHECKSUM_AT, 8) != bolt_meta_checksum(out))
        return damaged(self, "a meta page is invalid");
    return 0;
}

int bolt_open(bolt_t *self, spool_t *file, uint64_t size, size_t value_most_bytes) {
    uint8_t metas[2][BOLT_META_BYTES];
    *self = (bolt_t){.file = file, .value_most_bytes = value_most_bytes};
    int rc =
        size < BOLT_META_BYTES ? damaged(self, "it is too short") : meta_read(self, 0, metas[0]);
    if (rc)
        return rc;
    self->page_size = (size_t) le_read(metas[0] + BOLT_PAGE_SIZE_AT, 4);
    if (self->page_size < BOLT_PAGE_LEAST_BYTES || self->page_size > PAGE_MOST_BYTES ||
        size < 2 * self->page_size)
        return damaged(self, "its page size is invalid");
    rc = meta_read(self, self->page_size, metas[1]);
    if (rc)
        return rc;
    const uint8_t *meta =
        metas[le_read(metas[1] + BOLT_TXID_AT, 8) > le_read(metas[0] + BOLT_TXID_AT, 8)];
    self->pages = le_read(meta + BOLT_PAGES_AT, 8);
    self->directory = le_read(meta + BOLT_ROOT_AT, 8);
    return self->pages > size / self->page_size ? damaged(self, "pages are missing") : 0;
}

/* ---- nodes ---- */

/* Enters the node that takes `size` bytes of the file, which has them. */
static int node_enter(bolt_cursor_t *self, uint64_t offset, uint64_t size) {
    assert(self->depth < BOLT_LEVELS && size >= BOLT_HEADER_BYTES);
    const bolt_t *bolt = self->bolt;
    level_t *level = &self->levels[self->depth];
    size_t ahead = (size_t) MIN_OF(size, NODE_AHEAD_BYTES);
    slice_t bytes;
    self->bytes += size;
    if (self->bytes > bolt->pages * bolt->page_size)
        return damaged(bolt, "a page is used twice");
    int rc = spool_read(bolt->file, &level->window, offset, ahead, 0, &bytes);
    if (rc)
        return rc;
    uint64_t kind = le_read(bytes.data + BOLT_KIND_AT, 2);
    level->offset = offset;
    level->size = size;
    level->leaf = kind == BOLT_LEAF;
    level->count = (size_t) le_read(bytes.data + BOLT_COUNT_AT, 2);
    level->next = 0;
    level->data_end = BOLT_HEADER_BYTES + level->count * BOLT_ELEMENT_BYTES;
    if (level->data_end > size || (!level->leaf && (kind != BOLT_BRANCH || !level->count)))
        return damaged(bolt, "a page is invalid");
    rc = spool_read(bolt->file, &level->window, offset, (size_t) level->data_end, 0, &bytes);
    if (rc)
        return rc;
    level->elements = bytes.data + BOLT_HEADER_BYTES;
    self->depth++;
    return 0;
}

static int page_enter(bolt_cursor_t *self, uint64_t id) {
    const bolt_t *bolt = self->bolt;
    slice_t header;
    if (id < 2 || id >= bolt->pages || self->depth == BOLT_LEVELS)
        return damaged(bolt, "a reference to a page is invalid");
    uint64_t offset = id * bolt->page_size;
    int rc = spool_read(bolt->file, &self->levels[self->depth].window, offset, BOLT_HEADER_BYTES,
                        bolt->page_size, &header);
    if (rc)
        return rc;
    uint64_t overflow = le_read(header.data + BOLT_OVERFLOW_AT, 4);
    if (le_read(header.data, 8) != id || overflow >= bolt->pages - id)
        return damaged(bolt, "a page is invalid");
    return node_enter(self, offset, (1 + overflow) * bolt->page_size);
}

static int pair_read(bolt_cursor_t *self, level_t *leaf, size_t index, bolt_pair_t *out) {
    const bolt_t *bolt = self->bolt;
    assert(leaf->leaf && index < leaf->count);
    const uint8_t *element = leaf->elements + index * BOLT_ELEMENT_BYTES;
    uint64_t at = BOLT_HEADER_BYTES + index * BOLT_ELEMENT_BYTES + le_read(element + 4, 4);
    size_t key_size = (size_t) le_read(element + 8, 4);
    size_t value_size = (size_t) le_read(element + 12, 4);
    if (!key_size || key_size > BOLT_KEY_BYTES || at < leaf->data_end ||
        at + key_size + value_size > leaf->size)
        return damaged(bolt, "a pair lies outside its page");
    leaf->data_end = at + key_size + value_size;
    self->is_bucket = le_read(element, 4) & 1;
    self->value_offset = leaf->offset + at + key_size;
    size_t size = key_size + MIN_OF(value_size, bolt->value_most_bytes);
    window_t *window =
        window_has(&leaf->window, leaf->offset + at, size) ? &leaf->window : &self->pair;
    slice_t bytes;
    int rc = spool_read(bolt->file, window, leaf->offset + at, size, 0, &bytes);
    if (rc)
        return rc;
    *out =
        (bolt_pair_t){{bytes.data, key_size}, {bytes.data + key_size, size - key_size}, value_size};
    if (slice_compare(out->key, slice_of_buffer(&self->last_key)) <= 0)
        return damaged(bolt, "its keys are out of order");
    buffer_reset(&self->last_key);
    buffer_append(&self->last_key, out->key.data, out->key.size);
    return self->last_key.failed ? DRAX_ENOMEM : BOLT_PAIR;
}

/* ---- cursors ---- */

static int pair_next(bolt_cursor_t *self, bool last, bolt_pair_t *out) {
    while (self->depth) {
        level_t *level = &self->levels[self->depth - 1];
        if (level->next == level->count) {
            self->depth--;
            continue;
        }
        size_t index = last ? level->count - 1 : level->next;
        level->next = index + 1;
        if (level->leaf)
            return pair_read(self, level, index, out);
        int rc = page_enter(self, le_read(level->elements + index * BOLT_ELEMENT_BYTES + 8, 8));
        if (rc)
            return rc;
    }
    return BOLT_END;
}

int bolt_cursor_next(bolt_cursor_t *self, bolt_pair_t *out) {
    return pair_next(self, false, out);
}

int bolt_cursor_last(bolt_cursor_t *self, bolt_pair_t *out) {
    return pair_next(self, true, out);
}

static int bucket_enter(bolt_cursor_t *self, const char *name) {
    const slice_t wanted = slice_of_text(name);
    bolt_pair_t pair = {0};
    int rc = page_enter(self, self->bolt->directory);
    if (rc)
        return rc;
    while ((rc = pair_next(self, false, &pair)) == BOLT_PAIR &&
           slice_compare(pair.key, wanted) != 0) {
    }
    if (rc != BOLT_PAIR)
        return rc == BOLT_END ? DRAX_ENOTFOUND : rc;
    if (!self->is_bucket || pair.value.size < BOLT_BUCKET_BYTES)
        return damaged(self->bolt, "a bucket is invalid");
    self->depth = 0;
    self->bytes = 0;
    buffer_reset(&self->last_key);
    uint64_t root = le_read(pair.value.data, 8);
    if (root)
        return page_enter(self, root);
    if (pair.value_size < BOLT_BUCKET_BYTES + BOLT_HEADER_BYTES)
        return damaged(self->bolt, "a bucket is invalid");
    return node_enter(self, self->value_offset + BOLT_BUCKET_BYTES,
                      pair.value_size - BOLT_BUCKET_BYTES);
}

int bolt_cursor_open(bolt_cursor_t **out, const bolt_t *bolt, const char *bucket) {
    *out = calloc(1, sizeof **out);
    if (!*out)
        return DRAX_ENOMEM;
    (*out)->bolt = bolt;
    int rc = bucket_enter(*out, bucket);
    if (rc)
        bolt_cursor_close(out);
    return rc;
}

void bolt_cursor_close(bolt_cursor_t **self) {
    bolt_cursor_t *old = *self;
    *self = NULL;
    if (!old)
        return;
    for (size_t i = 0; i < BOLT_LEVELS; i++)
        buffer_free(&old->levels[i].window.bytes);
    buffer_free(&old->pair.bytes);
    buffer_free(&old->last_key);
    free(old);
}

uint64_t bolt_cursor_bytes(const bolt_cursor_t *self) {
    return self->bytes;
}

/* bolt_write.c: see bolt.h. A tree is built from its leaves up. Each level has one open node, and a
 * node that is written adds an element to the level above it.
 *
 * Invariants, which bbolt checks or relies on
 *  1. Every page is in a tree, or is the (empty) list of free pages.
 *  2. A branch has at least two children.
 */
#include "store/etcd/bolt.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/error.h"

#define FREELIST_PAGE 2U
/* A leaf takes a further page unless no more than this part of its size would stay unused. */
#define WASTE_DIVISOR 8U
#define BRANCH_LEAST 2U

typedef struct element {
    size_t key_size, value_size;
    uint64_t child;
} element_t;

typedef struct node {
    element_t *elements;
    size_t count, capacity;
    size_t size;   /* in the file, without the header */
    buffer_t data; /* keys and values; only the keys while nothing is written */
} node_t;

struct bolt_builder {
    size_t page_size;
    buffer_t *out;
    uint64_t pages;
    node_t levels[BOLT_LEVELS]; /* of the open bucket; the first is its leaf */
    node_t directory;
};

/* Appends zeroed pages, of which the first has this header. NULL: out of memory. */
static uint8_t *pages_append(buffer_t *out, size_t page_size, size_t pages, uint64_t id,
                             unsigned kind) {
    uint8_t *page = buffer_extend(out, pages * page_size);
    if (!page)
        return NULL;
    memset(page, 0, pages * page_size);
    le_write(page, 8, id);
    le_write(page + BOLT_KIND_AT, 2, kind);
    le_write(page + BOLT_OVERFLOW_AT, 4, pages - 1);
    return page;
}

void bolt_head_write(const bolt_layout_t *layout, buffer_t *out) {
    for (uint64_t id = 0; id < 2; id++) {
        uint8_t *page = pages_append(out, layout->page_size, 1, id, BOLT_META);
        if (!page)
            return;
        le_write(page + BOLT_MAGIC_AT, 4, BOLT_MAGIC);
        le_write(page + BOLT_VERSION_AT, 4, BOLT_VERSION);
        le_write(page + BOLT_PAGE_SIZE_AT, 4, layout->page_size);
        le_write(page + BOLT_ROOT_AT, 8, layout->directory);
        le_write(page + BOLT_FREELIST_AT, 8, FREELIST_PAGE);
        le_write(page + BOLT_PAGES_AT, 8, layout->pages);
        le_write(page + BOLT_TXID_AT, 8, id); /* bbolt writes transaction N to page N % 2 */
        le_write(page + BOLT_CHECKSUM_AT, 8, bolt_meta_checksum(page));
    }
}

/* ---- nodes ---- */

static size_t pages_of(const bolt_builder_t *self, size_t node_size) {
    return (BOLT_HEADER_BYTES + node_size + self->page_size - 1) / self->page_size;
}

static int node_add(const bolt_builder_t *self, node_t *node, slice_t key, slice_t value,
                    uint64_t child) {
    assert(key.size && key.size <= BOLT_KEY_BYTES && node->count < UINT16_MAX);
    if (!ARRAY_RESERVE(node->elements, node->capacity, node->count + 1))
        return DRAX_ENOMEM;
    node->elements[node->count++] = (element_t){key.size, value.size, child};
    node->size += BOLT_ELEMENT_BYTES + key.size + value.size;
    buffer_append(&node->data, key.data, key.size);
    if (self->out)
        buffer_append(&node->data, value.data, value.size);
    return node->data.failed ? DRAX_ENOMEM : 0;
}

static size_t data_size(const node_t *node, size_t count, bool values) {
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += node->elements[i].key_size + (values ? node->elements[i].value_size : 0);
    return size;
}

static void node_encode(const node_t *node, size_t count, bool buckets, uint8_t *page) {
    uint8_t *data = page + BOLT_HEADER_BYTES + count * BOLT_ELEMENT_BYTES;
    le_write(page + BOLT_COUNT_AT, 2, count);
    if (count)
        memcpy(data, node->data.data, data_size(node, count, true));
    for (size_t i = 0; i < count; i++) {
        const element_t *element = &node->elements[i];
        uint8_t *out = page + BOLT_HEADER_BYTES + i * BOLT_ELEMENT_BYTES;
        if (element->child) {
            le_write(out, 4, (uint64_t) (data - out));
            le_write(out + 4, 4, element->key_size);
            le_write(out + 8, 8, element->child);
        } else {
            le_write(out, 4, buckets);
            le_write(out + 4, 4, (uint64_t) (data - out));
            le_write(out + 8, 4, element->key_size);
            le_write(out + 12, 4, element->value_size);
        }
        data += element->key_size + element->value_size;
    }
}

/* Writes the node's first `count` elements as the next pages. */
static int node_write(bolt_builder_t *self, const node_t *node, size_t count, uint64_t *id) {
    size_t pages = pages_of(self, count * BOLT_ELEMENT_BYTES + data_size(node, count, true));
    unsigned kind = count && node->elements[0].child ? BOLT_BRANCH : BOLT_LEAF;
    assert(kind == BOLT_LEAF || count >= BRANCH_LEAST); /* invariant 2 */
    *id = self->pages;
    self->pages += pages;
    if (!self->out)
        return 0;
    uint8_t *page = pages_append(self->out, self->page_size, pages, *id, kind);
    if (!page)
        return DRAX_ENOMEM;
    node_encode(node, count, node == &self->directory, page);
    return 0;
}

static void node_drop(const bolt_builder_t *self, node_t *node, size_t count) {
    assert(count <= node->count);
    size_t kept_size = data_size(node, count, self->out != NULL);
    if (!count)
        return;
    node->size -= count * BOLT_ELEMENT_BYTES + data_size(node, count, true);
    node->count -= count;
    node->data.size -= kept_size;
    memmove(node->elements, node->elements + count, node->count * sizeof *node->elements);
    memmove(node->data.data, node->data.data + kept_size, node->data.size);
}

static void node_free(node_t *node) {
    free(node->elements);
    buffer_free(&node->data);
}

/* ---- trees ---- */

/* Writes the first `count` elements of a level as a child of the level above. */
static int level_flush(bolt_builder_t *self, size_t level, size_t count) {
    node_t *node = &self->levels[level];
    uint64_t id;
    assert(count && level + 1 < BOLT_LEVELS);
    int rc = node_write(self, node, count, &id);
    if (rc == 0)
        rc = node_add(self, node + 1, (slice_t){node->data.data, node->elements[0].key_size},
                      (slice_t){NULL, 0}, id);
    node_drop(self, node, count);
    return rc;
}

/* A full branch keeps its last children, so that the level's last node has enough of them. */
static int branches_flush(bolt_builder_t *self) {
    int rc = 0;
    for (size_t level = 1; rc == 0; level++) {
        const node_t *node = &self->levels[level];
        if (node->count < (size_t) 2 * BRANCH_LEAST || pages_of(self, node->size) == 1)
            break;
        rc = level_flush(self, level, node->count - BRANCH_LEAST);
    }
    return rc;
}

int bolt_builder_put(bolt_builder_t *self, slice_t key, slice_t value) {
    node_t *leaf = &self->levels[0];
    size_t unused = pages_of(self, leaf->size) * self->page_size - BOLT_HEADER_BYTES - leaf->size;
    int rc = 0;
    if (BOLT_ELEMENT_BYTES + key.size + value.size > unused && unused <= leaf->size / WASTE_DIVISOR)
        rc = level_flush(self, 0, leaf->count);
    if (rc == 0)
        rc = branches_flush(self);
    return rc ? rc : node_add(self, leaf, key, value, 0);
}

int bolt_builder_bucket_end(bolt_builder_t *self, const char *name) {
    uint8_t bucket[BOLT_BUCKET_BYTES] = {0};
    uint64_t root = 0;
    size_t level = 0;
    int rc = 0;
    for (; rc == 0 && self->levels[level + 1].count; level++)
        rc = level_flush(self, level, self->levels[level].count);
    node_t *top = &self->levels[level];
    if (rc == 0)
        rc = node_write(self, top, top->count, &root);
    if (rc)
        return rc;
    node_drop(self, top, top->count);
    le_write(bucket, 8, root);
    return node_add(self, &self->directory, slice_of_text(name), (slice_t){bucket, sizeof bucket},
                    0);
}

int bolt_builder_end(bolt_builder_t *self, bolt_layout_t *out) {
    assert(!self->levels[0].count);
    assert(!self->levels[1].count); /* invariant 1: the last bucket has been ended */
    int rc = node_write(self, &self->directory, self->directory.count, &out->directory);
    out->page_size = self->page_size;
    out->pages = self->pages;
    return rc;
}

bolt_builder_t *bolt_builder_new(size_t page_size, buffer_t *out) {
    assert(page_size >= BOLT_PAGE_LEAST_BYTES);
    if (out && !pages_append(out, page_size, 1, FREELIST_PAGE, BOLT_FREELIST))
        return NULL;
    bolt_builder_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->page_size = page_size;
    self->out = out;
    self->pages = FREELIST_PAGE + 1;
    return self;
}

void bolt_builder_destroy(bolt_builder_t **self) {
    bolt_builder_t *old = *self;
    *self = NULL;
    if (!old)
        return;
    for (size_t i = 0; i < BOLT_LEVELS; i++)
        node_free(&old->levels[i]);
    node_free(&old->directory);
    free(old);
}

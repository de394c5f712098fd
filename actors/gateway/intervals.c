/* intervals.c: see intervals.h.
 *
 * Invariant: the heights of a node's two subtrees differ by at most 1. So the recursion is at most
 * 24 levels deep for the 65,536 watches of a node.
 */
#include "actors/gateway/intervals.h"

#include <assert.h>
#include <stdbool.h>
#include <stdint.h>

static bool ends_after(const interval_t *self, slice_t key) {
    return !self->end.size || slice_compare(self->end, key) > 0;
}

/* The child of `node` below which `interval` belongs. Numbers order ranges with equal starts. */
static int side_of(const interval_t *node, const interval_t *interval) {
    int order = slice_compare(interval->start, node->start);
    return order ? order > 0 : interval->number > node->number;
}

static int height_of(const interval_t *node) {
    return node ? node->height : 0;
}

static void node_update(interval_t *node) {
    node->height = 1;
    node->furthest = node;
    for (int side = 0; side < 2; side++) {
        const interval_t *child = node->children[side];
        if (!child)
            continue;
        if (child->height >= node->height)
            node->height = child->height + 1;
        if (node->furthest->end.size && ends_after(child->furthest, node->furthest->end))
            node->furthest = child->furthest;
    }
}

/* Lifts the child on `side` above `node`. Like the next four, returns the subtree's new root. */
static interval_t *rotate(interval_t *node, int side) {
    interval_t *child = node->children[side];
    assert(child);
    node->children[side] = child->children[!side];
    child->children[!side] = node;
    node_update(node);
    node_update(child);
    return child;
}

static interval_t *balance(interval_t *node) {
    int side = height_of(node->children[1]) > height_of(node->children[0]);
    interval_t *child = node->children[side];
    assert(height_of(child) <= height_of(node->children[!side]) + 2); /* it was balanced before */
    if (!child || child->height < height_of(node->children[!side]) + 2) {
        node_update(node);
        return node;
    }
    if (height_of(child->children[!side]) > height_of(child->children[side]))
        node->children[side] = rotate(child, !side);
    return rotate(node, side);
}

static interval_t *node_add(interval_t *node, interval_t *interval) {
    if (!node)
        return balance(interval);
    int side = side_of(node, interval);
    node->children[side] = node_add(node->children[side], interval);
    return balance(node);
}

static interval_t *first_take(interval_t *node, interval_t **out) {
    if (!node->children[0]) {
        *out = node;
        return node->children[1];
    }
    node->children[0] = first_take(node->children[0], out);
    return balance(node);
}

static interval_t *node_remove(interval_t *node, const interval_t *interval) {
    assert(node);
    if (node != interval) {
        int side = side_of(node, interval);
        node->children[side] = node_remove(node->children[side], interval);
        return balance(node);
    }
    if (!node->children[1])
        return node->children[0];
    interval_t *successor;
    interval_t *right = first_take(node->children[1], &successor);
    successor->children[0] = node->children[0];
    successor->children[1] = right;
    return balance(successor);
}

void intervals_add(intervals_t *self, interval_t *interval) {
    interval->children[0] = interval->children[1] = NULL;
    interval->number = self->added++;
    self->root = node_add(self->root, interval);
}

void intervals_remove(intervals_t *self, interval_t *interval) {
    self->root = node_remove(self->root, interval);
}

static void node_find(interval_t *node, slice_t key,
                      void (*visit)(void *hint, interval_t *interval), void *hint) {
    for (; node && ends_after(node->furthest, key); node = node->children[1]) {
        node_find(node->children[0], key, visit, hint);
        if (slice_compare(node->start, key) > 0)
            return;
        if (ends_after(node, key))
            visit(hint, node);
    }
}

void intervals_find(const intervals_t *self, slice_t key,
                    void (*visit)(void *hint, interval_t *interval), void *hint) {
    node_find(self->root, key, visit, hint);
}

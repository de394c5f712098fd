/* selection.c: see selection.h. */
#include "actors/etcd/services/kv/selection.h"

#include <assert.h>
#include <stdlib.h>

static bool descends(const Etcd__RangeRequest *request) {
    return request->sort_order == ETCD__SORT_ORDER__DESCEND;
}

/* Whether the first `limit` keys of the native range are the result. */
static bool limit_is_native(const Etcd__RangeRequest *request) {
    return request->limit > 0 && sorts_by_key(request) && !request->min_mod_revision &&
           !request->max_mod_revision && !request->min_create_revision &&
           !request->max_create_revision;
}

static uint64_t taken(const selection_t *self) {
    return self->passed + self->pairs.count;
}

void selection_encode(const selection_t *self, encoder_t *out) {
    const slice_t last = {self->last.data, self->last.size};
    const Etcd__RangeRequest *request = self->request;
    span_t span = span_of(request->key, request->range_end);
    bool reverse = sorts_by_key(request) && descends(request);
    if (self->pages && reverse) {
        span.end = last;
    } else if (self->pages) {
        span.start = last;
        span.after = true;
    }
    encode_method(out, METHOD_RANGE, 2);
    encode_span(out, span);
    encode_options(out);
    encode_flag(out, request->count_only ? "count_only" : "full", true);
    if (request->count_only)
        return;
    encode_flag(out, "reverse", reverse);
    encode_flag(out, "keys_only",
                self->measures ||
                    (request->keys_only && request->sort_target != ETCD__SORT_TARGET__VALUE));
    encode_flag(out, "sizes", self->measures && !request->keys_only);
    if (limit_is_native(request))
        encode_number(out, "limit", request->limit - (int64_t) taken(self));
    if (self->pages || self->uncounted) {
        encode_option(out, "count");
        pack_bool(&out->bytes, false);
    }
}

static bool within(int64_t revision, int64_t least, int64_t most) {
    return revision >= least && (!most || revision <= most);
}

static bool passes_filters(const Etcd__RangeRequest *request, const Etcd__KeyValue *pair) {
    return within(pair->mod_revision, request->min_mod_revision, request->max_mod_revision) &&
           within(pair->create_revision, request->min_create_revision,
                  request->max_create_revision);
}

static int64_t sort_number(const Etcd__KeyValue *pair, Etcd__SortTarget target) {
    if (target == ETCD__SORT_TARGET__VERSION)
        return pair->version;
    return target == ETCD__SORT_TARGET__CREATE ? pair->create_revision : pair->mod_revision;
}

/* Pairs that are equal in the sort target stay in the order of their keys. */
static int pair_compare(const void *left_item, const void *right_item, void *hint) {
    const Etcd__RangeRequest *request = ((const selection_t *) hint)->request;
    const Etcd__KeyValue *left = *(Etcd__KeyValue *const *) left_item;
    const Etcd__KeyValue *right = *(Etcd__KeyValue *const *) right_item;
    int64_t order =
        request->sort_target == ETCD__SORT_TARGET__VALUE
            ? slice_compare(slice_of(left->value), slice_of(right->value))
            : sort_number(left, request->sort_target) - sort_number(right, request->sort_target);
    if (!order)
        return slice_compare(slice_of(left->key), slice_of(right->key));
    return (order < 0) == descends(request) ? 1 : -1;
}

static void sort_and_limit(selection_t *self) {
    const Etcd__RangeRequest *request = self->request;
    pair_list_t *pairs = &self->pairs;
    if (!sorts_by_key(request) && pairs->count > 1)
        qsort_r((void *) pairs->items, pairs->count, sizeof(Etcd__KeyValue *), pair_compare, self);
    if (request->limit > 0 && taken(self) > (uint64_t) request->limit) {
        pair_list_truncate(pairs, (size_t) ((uint64_t) request->limit - self->passed));
        self->more = true;
    }
}

/* Decides whether another page is needed, and drops the pairs that cannot be in the result. */
static void page_end(selection_t *self, bool range_continues) {
    const Etcd__RangeRequest *request = self->request;
    uint64_t limit = request->limit > 0 ? (uint64_t) request->limit : UINT64_MAX;
    uint64_t count = taken(self);
    if (limit_is_native(request) && count == limit)
        self->more = range_continues;
    self->complete = !range_continues || (sorts_by_key(request) && (self->more || count > limit));
    if (self->complete || count / 2 > limit)
        sort_and_limit(self);
    for (size_t i = 0; self->complete && request->keys_only && i < self->pairs.count; i++) {
        self->pairs.bytes -= self->pairs.items[i]->value.len;
        self->pairs.items[i]->value.len = 0;
    }
}

bool selection_add(selection_t *self, const fields_t *page) {
    assert(!self->complete);
    if (!self->pages++)
        self->count = field_number(page, "count");
    slice_t last = {NULL, 0};
    elements_t pairs = field_elements(page, "pairs");
    for (fields_t fields; elements_next_map(&pairs, &fields);) {
        Etcd__KeyValue pair = pair_of(&fields);
        last = slice_of(pair.key);
        if (self->measures)
            pair.value = (ProtobufCBinaryData){(size_t) field_number(&fields, "size"), NULL};
        if (passes_filters(self->request, &pair) && !pair_list_add(&self->pairs, &pair))
            return false;
    }
    page_end(self, last.size && field_number(page, "more"));
    buffer_reset(&self->last);
    if (!self->complete)
        buffer_append(&self->last, last.data, last.size);
    return !self->last.failed;
}

void selection_pass(selection_t *self) {
    assert(sorts_by_key(self->request));
    self->passed += self->pairs.count;
    pair_list_free(&self->pairs);
    self->pairs.borrows = true;
}

bool selection_fork(const selection_t *self, selection_t *out) {
    assert(!self->pairs.count);
    selection_clear(out);
    *out = *self;
    out->measures = true;
    out->pairs = (pair_list_t){.borrows = true};
    out->last = (buffer_t){0};
    if (self->last.size)
        buffer_append(&out->last, self->last.data, self->last.size);
    return !out->last.failed;
}

Etcd__RangeResponse selection_response(const selection_t *self) {
    Etcd__RangeResponse response = ETCD__RANGE_RESPONSE__INIT;
    response.kvs = self->pairs.items;
    response.n_kvs = self->pairs.count;
    response.count = (int64_t) self->count;
    response.more = self->more;
    return response;
}

void selection_clear(selection_t *self) {
    pair_list_free(&self->pairs);
    buffer_free(&self->last);
    *self = (selection_t){.request = self->request};
}

/* pairs.h: etcd's keys, ranges and key/value pairs, and their native forms. */
#ifndef DRAX_ACTORS_ETCD_PAIRS_H
#define DRAX_ACTORS_ETCD_PAIRS_H

#include "actors/etcd/services/encode.h"
#include "actors/etcd/services/fields.h"
#include "actors/etcd/transport/call.h"

/* Copies of pairs, in the form that a response needs. A list that is all zeros is empty. */
typedef struct pair_list {
    Etcd__KeyValue **items;
    size_t count, capacity;
    size_t bytes; /* the memory that the list takes, if it does not borrow */
    /* Keys and values stay in their message. That is for a list that is used only while the message
     * is there, because a copy would take up to 16 MiB that no limit counts. */
    bool borrows;
} pair_list_t;

static inline slice_t slice_of(ProtobufCBinaryData bytes) {
    return (slice_t) {bytes.len ? bytes.data : (const uint8_t *) "", bytes.len};
}

/* protobuf-c has no type for constant bytes, but does not change those of a response. */
static inline ProtobufCBinaryData binary_of(slice_t bytes) {
    return (ProtobufCBinaryData) {bytes.size, (uint8_t *) bytes.data};
}

/* The keys that etcd's `key` and `range_end` stand for. An empty key means the smallest one. */
span_t span_of(ProtobufCBinaryData key, ProtobufCBinaryData range_end);
/* A native full pair, or the pair of a change. It borrows from the message. */
Etcd__KeyValue pair_of(const fields_t *fields);

/* Appends a copy. Returns false if there is no memory. */
bool pair_list_add(pair_list_t *self, const Etcd__KeyValue *pair);
void pair_list_truncate(pair_list_t *self, size_t count);
void pair_list_free(pair_list_t *self);

#endif

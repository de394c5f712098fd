/* layout.h: the rows of kinds.h as data, for code that handles every kind of message. */
#ifndef DRAX_BROKER_MESSAGE_LAYOUT_H
#define DRAX_BROKER_MESSAGE_LAYOUT_H

#include "broker/message/message.h"

/* Indexes, terms and times: room above, so that adding to one never wraps. */
#define CODEC_INDEX_MAX ((uint64_t) 1 << 62)
#define CODEC_ID_MAX UINT32_MAX

/* fields.h gives the C type of each. */
typedef enum {
    ENCODE_NIL,
    ENCODE_U64,
    ENCODE_ENUM,
    ENCODE_BOOL,
    ENCODE_CODE,
    ENCODE_TEXT,
    ENCODE_MEMBERSHIP, /* see codec.h */
    ENCODE_WAITS,      /* [wait ...] */
    ENCODE_PAYLOAD,    /* a frame of its own, and no element of the body's array */
    ENCODE_ENTRIES,    /* see codec_entries.c */
    ENCODE_TERM_RUNS,  /* [index, term, index, term ...] */
    ENCODE_CONFIGS     /* [membership ...] */
} message_encoding_t;

typedef struct message_field {
    const char *name;
    size_t offset; /* within the body, like the other offsets */
    message_encoding_t encoding;
    bool begins_stamp;
    bool may_be_empty; /* a payload */
    uint64_t min, max; /* of a number; `max` is also the capacity of a text */
    /* If this number is 0, it begins a group of so many fields that is left out. Such groups come
     * last in the array, and their sizes share no bit, so the length tells which are present. */
    size_t optional;
    uint64_t header_bits; /* not 0: it travels in these bits of `to_boot`, and not in the array */
    size_t count_offset;  /* of a list's length */
    struct {
        bool fixed;
        size_t offset;
        uint64_t added;
    } first; /* see FIELD_BEGINS_AT */
} message_field_t;

typedef struct message_layout {
    size_t bytes; /* of the body's struct; 0 for MESSAGE_BARE */
    size_t count;
    const message_field_t *fields;
} message_layout_t;

/* Returns NULL if the kind has no row. */
const message_layout_t *message_layout(message_kind_t kind);

/* The member at `offset` in the body. Write to it only if the message is not const. */
static inline void *message_at(const message_t *self, size_t offset) {
    return (char *) self + offsetof(message_t, stamp) + offset;
}

/* The lowest of a field's `header_bits`, which must not be 0. */
static inline int message_header_shift(const message_field_t *field) {
    return __builtin_ctzll(field->header_bits);
}

/* The index at which the entries in `field` must begin, or 0 if any will do. */
uint64_t message_first_index(const message_t *self, const message_field_t *field);

#endif

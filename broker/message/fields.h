/* fields.h: the types of the fields in kinds.h. Include it through message.h.
 *
 * A field is MESSAGE_FIELD(declaration, descriptions). message.h builds the structs from the
 * declarations, and layout.c builds the codec's tables from the descriptions. One macro gives both,
 * so a field's C type and its encoding cannot disagree. Further arguments set options in
 * message_field_t (layout.h).
 */
#ifndef DRAX_BROKER_MESSAGE_FIELDS_H
#define DRAX_BROKER_MESSAGE_FIELDS_H

/* clang-format off */
/* NOLINTBEGIN(bugprone-macro-parentheses): the arguments are types and names of members */

/* The offset of a member in the row's struct. It compiles only if the member has this type. */
#define FIELD_OFFSET(type, member) _Generic(((body_t *) 0)->member, type: offsetof(body_t, member))
#define FIELD_DESCRIBE(type, member, ...)                                                          \
    {.name = #member, .offset = FIELD_OFFSET(type, member), .encoding = __VA_ARGS__},
#define FIELD_OF(type, name, ...) MESSAGE_FIELD(type name;, FIELD_DESCRIBE(type, name, __VA_ARGS__))
#define FIELD_UP_TO(most, name, ...) FIELD_OF(uint64_t, name, ENCODE_U64, .max = most, __VA_ARGS__)

#define FIELD_U64(...) FIELD_UP_TO(UINT64_MAX, __VA_ARGS__)
#define FIELD_INDEX(...) FIELD_UP_TO(CODEC_INDEX_MAX, __VA_ARGS__) /* also a term or a time */
#define FIELD_ID(...) FIELD_UP_TO(CODEC_ID_MAX, __VA_ARGS__)       /* of a node; 0: none */
#define FIELD_BOOL(name) FIELD_OF(bool, name, ENCODE_BOOL)
#define FIELD_CODE(name) FIELD_OF(int, name, ENCODE_CODE)          /* 0 or a DRAX_E... */
#define FIELD_ENUM(type, name, low, high)                                                          \
    MESSAGE_FIELD(type name;, FIELD_DESCRIBE(unsigned, name, ENCODE_ENUM, .min = low, .max = high))
#define FIELD_TEXT(name, bytes)                                                                    \
    MESSAGE_FIELD(char name[bytes];, FIELD_DESCRIBE(char *, name, ENCODE_TEXT, .max = bytes))
#define FIELD_NIL MESSAGE_FIELD(, {.name = "nil", .encoding = ENCODE_NIL},)
/* message.config, which is outside the body. */
#define FIELD_MEMBERSHIP MESSAGE_FIELD(, {.name = "config", .encoding = ENCODE_MEMBERSHIP},)
/* One for each member of the FIELD_MEMBERSHIP before it. */
#define FIELD_WAITS(name)                                                                          \
    MESSAGE_FIELD(learner_wait_t name[LIMIT_MEMBERS];,                                             \
                  FIELD_DESCRIBE(learner_wait_t *, name, ENCODE_WAITS))

/* ---- fields that travel in the header ----
 *
 * Release 0.1.0 drops a message whose body has an additional field, but it ignores `to_boot`
 * between nodes. So the codec puts these fields into the given bits of `to_boot`. They are 0 from a
 * release that does not know them, and they are not sent within a node. */

#define FIELD_BITS(low, high) ((UINT64_MAX << (low)) & (UINT64_MAX >> (63 - (high))))
#define FIELD_HEADER_U64(name, bits) FIELD_U64(name, .header_bits = (bits))
/* It is true only if its bits hold the number 1. */
#define FIELD_HEADER_BOOL(name, bits) FIELD_OF(bool, name, ENCODE_BOOL, .header_bits = (bits))

/* A hash of the Raft address and the ticket that the sender's log has for the receiver, below
 * MESSAGE_MARK_END; 0: it has none (actors/raft/superseded.c). */
#define FIELD_MEMBER_MARK FIELD_HEADER_U64(member_mark, FIELD_BITS(4, 29))
/* The sender runs on a copy, so this answer is weak (actors/raft/core/loss.h). */
#define FIELD_FROM_COPY FIELD_HEADER_BOOL(from_copy, FIELD_BITS(30, 30))

/* ---- fields that own memory, which message_clear frees ---- */

#define FIELD_PAYLOAD(name, ...) FIELD_OF(payload_t *, name, ENCODE_PAYLOAD, __VA_ARGS__)
#define FIELD_ENTRIES(name, ...) FIELD_OF(entries_t, name, ENCODE_ENTRIES, __VA_ARGS__)
/* An option of FIELD_ENTRIES: the first index must be the earlier field `base`, plus `added`. */
#define FIELD_BEGINS_AT(base, added) .first = {true, FIELD_OFFSET(uint64_t, base), added}
#define FIELD_LIST(type, name, count, encoding)                                                    \
    MESSAGE_FIELD(size_t count;, )                                                                 \
    FIELD_OF(type *, name, encoding, .count_offset = FIELD_OFFSET(size_t, count))
#define FIELD_TERM_RUNS(name, count) FIELD_LIST(term_run_t, name, count, ENCODE_TERM_RUNS)
#define FIELD_CONFIGS(name, count) FIELD_LIST(config_t, name, count, ENCODE_CONFIGS)

/* ---- structs within a body, whose fields are encoded as if they were the body's own ---- */

/* The digest of the state when `index` was applied; index 0: none. */
#define FIELD_DIGEST(name, ...)                                                                    \
    MESSAGE_FIELD(message_digest_t name;, FIELDS_OF_DIGEST(name., __VA_ARGS__))
#define FIELDS_OF_DIGEST(prefix, ...)                                                              \
    FIELD_INDEX(prefix index, __VA_ARGS__)                                                         \
    FIELD_U64(prefix digest)

/* An acknowledgement that this node's log matches that of the leader of `term`, up to `index`.
 * It is optional, so it must be the last field of the array. */
#define FIELD_ACK(name) MESSAGE_FIELD(message_ack_t name;, FIELDS_OF_ACK(name.))
#define FIELDS_OF_ACK(prefix)                                                                      \
    FIELD_ID(prefix to, .optional = 4) /* the leader; 0: there is no acknowledgement */            \
    FIELD_U64(prefix boot)             /* of the core that acknowledges */                         \
    FIELD_INDEX(prefix term)                                                                       \
    FIELD_INDEX(prefix index)

/* How far storage has come. The numbers are 0 while it has no state. */
#define FIELD_STAMP(name) MESSAGE_FIELD(message_stamp_t name;, FIELDS_OF_STAMP(name.))
#define FIELDS_OF_STAMP(prefix)                                                                    \
    FIELD_INDEX(prefix revision, .begins_stamp = true)                                             \
    FIELD_INDEX(prefix applied)                                                                    \
    FIELD_U64(prefix digest) /* of the state at `applied` */                                       \
    FIELD_BOOL(prefix no_space)                                                                    \
    FIELD_BOOL(prefix lacks_data) /* the node has never had the data, or has a fork's */

/* NOLINTEND(bugprone-macro-parentheses) */
/* clang-format on */

#endif

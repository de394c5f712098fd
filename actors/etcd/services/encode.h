/* encode.h: writes native requests, and the operations of a native transaction.
 *
 * Both consist of a method and its parameters: call encode_method, write the positional parameters
 * to `bytes`, call encode_options, and add the options.
 */
#ifndef DRAX_ACTORS_ETCD_ENCODE_H
#define DRAX_ACTORS_ETCD_ENCODE_H

#include "broker/pack/map.h"
#include "broker/rpc/rpc.h"

/* It must not move while options are added. */
typedef struct encoder {
    buffer_t bytes;
    map_t options; /* the latest map of options */
} encoder_t;

/* A range of keys. It borrows its bounds, which may be longer than any key. */
typedef struct span {
    slice_t start, end; /* an empty end means that there is no upper bound */
    bool single;        /* only the key `start` */
    bool after;         /* `start` itself is excluded */
} span_t;

void encode_method(encoder_t *self, method_t method, size_t positional);
/* Writes two positional parameters: the start and the end. */
void encode_span(encoder_t *self, span_t span);
/* Writes an etcd lease id as the native protocol's alias. */
void encode_alias(encoder_t *self, int64_t lease);
/* The same where a lease is required. The id 0 becomes a number that no lease has. */
void encode_lease(encoder_t *self, int64_t lease);

void encode_options(encoder_t *self);
/* Adds an option, whose value the caller writes next. A map has at most 13 options. */
void encode_option(encoder_t *self, const char *name);
/* Adds the option only if `value` is true. */
void encode_flag(encoder_t *self, const char *name, bool value);
/* Adds the option only if `value` is positive. */
void encode_number(encoder_t *self, const char *name, int64_t value);

/* Writes one comparison of a transaction. */
void encode_compare(encoder_t *self, slice_t key, const char *target, const char *relation,
                    int64_t operand);

/* The nearest integer of the native protocol. No revision, version or lease reaches the largest. */
uint64_t native_integer(int64_t value);

#endif

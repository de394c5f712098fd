/* fields.h: reads the maps and arrays of the native protocol's responses, in place.
 *
 * A field that is absent, nil, malformed or of another type reads as 0, false or empty. Everything
 * that is returned borrows from the message.
 */
#ifndef DRAX_ACTORS_ETCD_FIELDS_H
#define DRAX_ACTORS_ETCD_FIELDS_H

#include <stdbool.h>

#include "broker/pack/payload.h"

#define FIELDS_MAX 48u /* further fields of a map are ignored; `status` has the most, about 30 */

typedef struct fields {
    size_t count;
    struct {
        slice_t name, value;
    } at[FIELDS_MAX];
} fields_t;

/* The elements of an array that have not been read yet. */
typedef struct elements {
    size_t count;
    slice_t bytes;
} elements_t;

elements_t elements_open(slice_t array);
/* Each takes the next element, and returns false, 0 or nothing if none is left. */
slice_t elements_next(elements_t *self);
bool elements_next_map(elements_t *self, fields_t *out);
uint64_t elements_next_number(elements_t *self);
slice_t elements_next_bytes(elements_t *self);

/* Returns false if `map` is not a map. `out` then has no fields. */
bool fields_open(fields_t *out, slice_t map);
/* The encoded value of a field. */
slice_t field_value(const fields_t *self, const char *name);
uint64_t field_number(const fields_t *self, const char *name); /* also of true and false */
slice_t field_bytes(const fields_t *self, const char *name);   /* of a str or a bin */
elements_t field_elements(const fields_t *self, const char *name);
/* The etcd id of the lease in a pair or in a result: its `alias`, or else its number `lease`. */
int64_t field_lease(const fields_t *self);
/* Whether the field is the string `text`. */
bool field_is(const fields_t *self, const char *name, const char *text);

#endif

/* encoded.h: takes apart a request that this client has encoded.
 *
 * Unless a comment says otherwise, a slice is one whole msgpack value, borrowed from the request.
 * An empty slice stands for a value that is not there.
 */
#ifndef DRAX_CLI_FALLBACK_ENCODED_H
#define DRAX_CLI_FALLBACK_ENCODED_H

#include "cli/libdrax/call.h"

typedef struct encoded {
    slice_t head; /* all bytes before the options */
    slice_t method;
    size_t param_count; /* without the options */
    slice_t params[CALL_PARAMS];
    size_t option_count;
    slice_t options; /* their names and values, without the map's header */
} encoded_t;

encoded_t encoded_read(const buffer_t *request);

/* The items of an array, without its header. Empty for other values. */
slice_t encoded_items(slice_t value);
/* Takes the next value off `rest`. If that is beyond the protocol's limits, both become empty. */
slice_t encoded_take(slice_t *rest);

/* Takes the next option off `rest`, which starts as `options`. Its value follows its name directly.
 * Returns false at the end. */
bool encoded_option_next(slice_t *rest, slice_t *name, slice_t *value);
slice_t encoded_option(const encoded_t *self, const char *name);

/* The content of a string or of bytes, and of an unsigned integer. Empty or 0 for other values. */
slice_t encoded_bytes(slice_t value);
uint64_t encoded_number(slice_t value);
bool encoded_is_true(slice_t value);
bool encoded_is(slice_t value, const char *text);

#endif

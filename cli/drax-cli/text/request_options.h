/* request_options.h: adds a map of options to a request, and counts its entries. */
#ifndef DRAX_CLI_REQUEST_OPTIONS_H
#define DRAX_CLI_REQUEST_OPTIONS_H

#include "broker/base/slice.h"
#include "drax.h"

/* At most one value is set. An option whose values are all false, 0 or NULL is left out,
 * unless `zero` asks for the number 0. */
typedef struct request_option {
    const char *name;
    bool on;
    bool zero;
    uint64_t number;
    const char *text;
    slice_t key;
} request_option_t;

/* `options` ends with an entry whose name is NULL. If all are left out, no map is added. */
void request_options_add(drax_request_t *request, const request_option_t *options);

/* Calls a read method whose only argument is a key or a directory. Fails as drax_request_call. */
int request_read(drax_t *drax, const char *method, slice_t key, const request_option_t *options,
                 drax_result_t **out);

#endif

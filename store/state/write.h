/* write.h: delete_range, and writes that return the pairs they replace (write.c, previous.c). */
#ifndef DRAX_STORE_STATE_WRITE_H
#define DRAX_STORE_STATE_WRITE_H

#include "store/state/internal.h"

write_handler_t delete_range_apply;

/* Applies a request with the option `previous` through its handler. If that sets `out->written`,
 * the outcome has been appended to `answer`. In a transaction it can fail with DRAX_ETOOLARGE. */
int previous_apply(state_t *self, write_handler_t *handler, const request_t *request,
                   outcome_t *out, buffer_t *answer);

#endif

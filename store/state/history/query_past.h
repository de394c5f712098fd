/* query_past.h: the pairs as they were at an older revision, for the option `revision` of get and
 * range (docs/internals/history.md).
 *
 * Both functions return 0, or STATE_REFUSED after they have appended an outcome to `refusal`, or an
 * error as state_query does.
 */
#ifndef DRAX_STORE_STATE_HISTORY_QUERY_PAST_H
#define DRAX_STORE_STATE_HISTORY_QUERY_PAST_H

#include "store/state/reads/page.h"

/* As user_load, for the request's key. The record has no `due_ms`, and its lease may have ended. */
int past_pair_load(state_t *state, const request_t *request, user_t *out, buffer_t *refusal);
/* As range_page_fill. */
int past_page_fill(state_t *state, const request_t *request, page_t *page, uint64_t *count,
                   buffer_t *refusal);

#endif

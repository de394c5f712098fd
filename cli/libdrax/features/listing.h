/* listing.h: a call that reads all pages of a method (drax_options_all_pages_set).
 *
 *   first page --more--> next page --more--> ... --> the pages are joined
 *       ^----a pause---- the node has lost the view
 *
 * Invariants
 *  1. While the call is pending, `earlier` has the pages that were not handed over, including the
 *     latest, and `original` is the request as the caller made it.
 *  2. A call that drops its pages asks the node to close their view.
 */
#ifndef DRAX_CLI_LISTING_H
#define DRAX_CLI_LISTING_H

#include "cli/libdrax/call.h"

/* Makes a new call read all pages, if its method has any. Unless `options` have a timeout, each
 * page gets `timeout_ms`. Returns false if memory has run out. */
bool listing_begin(call_t *call, const drax_options_t *options, uint64_t timeout_ms,
                   listing_send_fn *send);

#endif

/* add.h: `add` as a loop of compare-and-swap, for a cluster below version 6 (see fallback.h).
 *
 *   add --UNKNOWN_METHOD--> get --> swap, in a transaction --> done
 *                            ^---a pause---conflict
 *
 * An earlier attempt of the `add` may have got no answer, and may be applied by a node that has
 * meanwhile finished the upgrade. So the first swap has the seq of the `add`. The cluster applies
 * whichever of the two requests comes first, and refuses the other. The amount is therefore never
 * added twice, and a node that restarts during the upgrade fails no call.
 */
#ifndef DRAX_CLI_FALLBACK_ADD_H
#define DRAX_CLI_FALLBACK_ADD_H

#include "cli/libdrax/call.h"

/* Takes the refusal of an `add`, as a `continues` does. */
bool add_answered(drax_t *client, call_t *call);

/* The same for a `txn`. One that has an `add` has no fallback. But its refusal is a TIMEOUT
 * after an unanswered attempt, which a node that had finished the upgrade may have applied. */
bool add_txn_answered(drax_t *client, call_t *call);

#endif

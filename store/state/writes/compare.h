/* compare.h: evaluates the compares of a transaction (PROTOCOL.md). It changes nothing.
 *
 * Invariant: what a compare costs, and how many keys it counts as, depend on the live keys alone.
 * So all nodes agree on whether it exceeds a limit.
 */
#ifndef DRAX_STORE_STATE_WRITES_COMPARE_H
#define DRAX_STORE_STATE_WRITES_COMPARE_H

#include "store/state/internal.h"

/* Sets `*hold` to whether all compares of the list hold, and stops at the first that does not.
 * Returns 0, DRAX_ETOOLARGE if they visit more than `keys_left` keys, DRAX_EBUDGET, or an error of
 * the kv store. */
int compares_check(state_t *self, slice_t compares, bool *hold);

#endif

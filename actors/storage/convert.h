/* convert.h: converts a state that a release before 0.4.0 has created, when the node starts.
 *
 * The state is copied, with its history, into the next state directory (state_rebuild). A state
 * that is known to be damaged is not converted. It is used as it is until it is replaced, like any
 * other damaged state (damage.h).
 *
 * Owns: the space that a conversion needs, and the order of its steps on disk. Must not know: what
 * the layouts are.
 *
 * Invariants
 *  1. If the space is too little from the start, nothing is written.
 *  2. The copy takes effect when CURRENT names it. Until then no record of the old state changes,
 *     so the old release can still open it, and the next start removes the copy.
 */
#ifndef DRAX_ACTORS_STORAGE_CONVERT_H
#define DRAX_ACTORS_STORAGE_CONVERT_H

#include "actors/storage/storage_actor.h"

/* Both functions are for a node whose state is in LevelDB, and do nothing unless that state is
 * outdated. `detail` must be empty, and receives a sentence on failure. */

/* Call this before anything in the data directory is opened. DRAX_ECONVERT: the volume has too
 * little space for the conversion. */
int storage_convert_check(const storage_options_t *options, char *detail, size_t detail_size);

/* Call this after storage_home_open. DRAX_ECONVERT: the volume has filled up, and the old state is
 * still in force. STORAGE_RESTART: the state has turned out to be damaged, and the next start deals
 * with that. Other errors are those of the file system and of storage_state_recover. */
[[nodiscard]] int storage_convert(storage_actor_t *self, char *detail, size_t detail_size);

#endif

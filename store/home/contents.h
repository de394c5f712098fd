/* contents.h: operations on all the files that a node keeps in its data directory.
 *
 * The directory itself is never renamed or changed, because it is often a mount point. Entries that
 * are not the node's are left alone, even if they have one of its names (entries.h). The caller
 * holds the locks of `home` (claim.h). On failure, `detail` gets a message unless it has one.
 */
#ifndef DRAX_STORE_HOME_CONTENTS_H
#define DRAX_STORE_HOME_CONTENTS_H

#include <stddef.h>

#include "store/home/owner.h"
#include "store/home/survey.h"

/* Moves the node's data into the first free subdirectory old-N of the data directory, and writes
 * that path to `out`. Afterwards the data directory counts as empty. `out` is "" if there was no
 * data. After an error the data is still in its place, or else it is in `out`, but not synced.
 * It refuses HOME_FOREIGN and an unfinished takeover or move, as a start does. */
[[nodiscard]] int home_set_aside(const layout_t *layout, char out[LIMIT_PATH_BYTES], char *detail,
                                 size_t detail_size);

/* Durably moves a node's data from the subdirectory `name` into the open directory `home`, after it
 * has synced both. Repeat the call after an interruption. Returns 0 or an errno. */
[[nodiscard]] int home_data_move_up(int home, const char *name);

/* Durably moves a node's data from the open data directory into its nested home, and the identity
 * last. Repeat the call after an interruption. Returns 0 or an errno. */
[[nodiscard]] int home_data_move_down(int data, const home_survey_t *survey);

/* Removes the lock and the reserve from an open folder that is no node's home any more. */
void home_spares_remove(int folder);

/* Durably gives the folder `name` of a takeover, and all that root has created in it, to `owner`.
 * Returns 0 or an errno. */
int home_tree_give(int parent, const char *name, owner_t owner);

/* The owner of the directory itself, or nobody if this process is not root. */
owner_t home_directory_owner(const char *home);

/* Gives `owner` the node's files that root has created, so that a node which runs as that user can
 * open them. Does nothing if root is not allowed to, as in some containers. Errors as of
 * error_of_errno. */
int home_owner_apply(const char *home, owner_t owner, char *detail, size_t detail_size);

#endif

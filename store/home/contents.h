/* contents.h: operations on all the files that a node keeps in its data directory.
 *
 * The directory itself is never renamed or changed, because it is often a mount point. Entries that
 * are not the node's, such as lost+found or a cluster secret file, are left alone. The caller holds
 * the locks of `home` (claim.h). On failure, `detail` gets a message unless it already has one.
 */
#ifndef DRAX_STORE_HOME_CONTENTS_H
#define DRAX_STORE_HOME_CONTENTS_H

#include <stdbool.h>
#include <stddef.h>

#include "broker/limits.h"

/* Moves the node's data into the first free subdirectory old-N, and writes that path to `out`.
 * Afterwards `home` counts as empty. `out` is "" if there was no data. DRAX_EIO: the data is
 * still in its place. */
int home_set_aside(const char *home, char out[LIMIT_PATH_BYTES], char *detail, size_t detail_size);

/* Whether the open directory `home` has anything that home_set_aside would move. Needs no lock. */
bool home_data_exists(int home);

/* Durably moves a node's data from the subdirectory `name` into the open directory `home`, after it
 * has synced both. Repeat the call after an interruption. DRAX_EIO, with errno. */
int home_data_move_up(int home, const char *name);

/* If this process is root and `home` belongs to another user, gives that user the node's files that
 * root has created, so that a node which runs as that user can open them. Does nothing if root is
 * not allowed to, as in some containers. DRAX_EIO. */
int home_owner_apply(const char *home, char *detail, size_t detail_size);

#endif

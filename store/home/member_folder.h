/* member_folder.h: what Drax keeps under the name of etcd's folder member/ (broker/layout.h).
 *
 * A note explains the directory to an operator. In the flat layout, it is the plain file `member`,
 * on which etcd fails to start. In the nested layout, it stands in the place of etcd's log.
 *
 * Invariant: the note is written after the home's lock. So a note without a lock or an identity
 * shows that a copy has missed the data.
 */
#ifndef DRAX_STORE_HOME_MEMBER_FOLDER_H
#define DRAX_STORE_HOME_MEMBER_FOLDER_H

#include "broker/layout.h"

#define ETCD_LOG_FOLDER ETCD_MEMBER_NAME "/wal"
#define NESTED_NOTE_NAME "README.drax"
#define NESTED_NOTE ETCD_LOG_FOLDER "/" NESTED_NOTE_NAME
/* How the note begins, in every release. */
#define NOTE_START "This directory has the data of Drax"

/* Durably creates the missing folders of a nested home in `data`. Returns 0 or an errno. */
[[nodiscard]] int member_folder_make(const char *data);

/* For a `data` whose nested home is empty or gone: removes the note, the link, and the folders that
 * are then empty. */
void member_folder_remove(const char *data);

/* Durably creates the note, unless it exists. DRAX_EEXIST: something else has its name. */
[[nodiscard]] int member_note_write(const layout_t *layout);

/* The path within `data` of the note of either layout, or NULL. */
const char *member_note_find(const char *data);

#endif

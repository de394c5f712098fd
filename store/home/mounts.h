/* mounts.h: keeps a disk that is not mounted from becoming a new, empty store.
 *
 * An empty mount point looks like a data directory that was emptied on purpose. So each start notes
 * the mount point of its store, in a folder on another file system (settings_t.mount_notes). A note
 * is a file whose name is a hash of the machine and the mount point. Its text is for the operator.
 *
 * A mount point is a directory on another device than its parent. The kernel's list of mounts would
 * not do, because systemd binds a service's directory onto itself, with or without the disk.
 */
#ifndef DRAX_STORE_HOME_MOUNTS_H
#define DRAX_STORE_HOME_MOUNTS_H

#include "broker/config/config.h"
#include "store/home/survey.h"

/* Notes the mount point of the existing home, if it can. Waits at most 2 s for the notes' disk. */
void home_mount_note(const settings_t *settings);

/* Returns DRAX_EAGAIN, with advice in `detail`, if the data directory has no store, and is below a
 * noted mount point on which nothing is mounted now. Changes nothing. */
int home_mount_check(const settings_t *settings, const home_survey_t *survey, char *detail,
                     size_t detail_size);

#endif

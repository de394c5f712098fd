/* restore.h: a home made from a snapshot that was saved to a file, for the first node of
 * another cluster. */
#ifndef DRAX_ACTORS_HOME_RESTORE_H
#define DRAX_ACTORS_HOME_RESTORE_H

#include "broker/config/config.h"
#include "store/etcd/conversion.h"

/* Where the new cluster's revision goes on. */
typedef struct revision_jump {
    uint64_t skip; /* this much above the file's */
    bool by_clock; /* and above the clock (state_revision_by_clock) */
} revision_jump_t;

/* `settings` names the home, which must hold no node, and where the node will be; `revision` gets
 * the new cluster's revision, which `jump` decides. After an error the home holds no node,
 * and `detail` gets a sentence when it was empty. DRAX_EIO; DRAX_ECORRUPT, DRAX_EVERSION,
 * DRAX_ETOOLARGE: the file. DRAX_EINUSE: the home is locked. DRAX_EEXIST: it is not empty.
 * DRAX_EAGAIN: its disk is not mounted.
 * DRAX_EINVAL: `skip` is too large. DRAX_ENOSPC, DRAX_ENOMEM, DRAX_EACCES.
 * If root calls it, the files belong to the owner of the directory
 * (home_owner_apply). */
[[nodiscard]] int home_restore(const settings_t *settings, const char *file, revision_jump_t jump,
                               const conversion_t *conversion, uint64_t *revision, char *detail,
                               size_t detail_size);

#endif

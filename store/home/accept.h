/* accept.h: decisions that an operator makes for a stopped node: accepting a data loss, and
 * confirming a restore.
 *
 * A node that has lost acknowledged entries, or may have, votes only in unanimous elections until a
 * leader has sent the entries again. That never happens if the other nodes are gone, or if a quorum
 * has lost the same entries. The operator can then give the entries up.
 */
#ifndef DRAX_STORE_HOME_ACCEPT_H
#define DRAX_STORE_HOME_ACCEPT_H

#include <stddef.h>
#include <stdint.h>

#include "store/fs/fs.h"

typedef struct home_acceptance {
    /* The index that the node's log message names: where the log once ended or, in doubt, where it
     * ends now. It keeps operators from accepting a different loss than the one they read about. */
    uint64_t index;
    uint64_t machine; /* home_machine */
    uint64_t wall_us; /* for raft_term_skip, like `random` */
    uint64_t random;
} home_acceptance_t;

/* The caller holds the locks of `home`. On failure `detail` gets a message. DRAX_ENOTFOUND: there
 * is no node, or no loss. DRAX_EINVAL: the index is wrong, or the node has forked. Also the errors
 * of the write-ahead log. */
[[nodiscard]] int home_loss_accept(const fs_t *fs, const char *home,
                                   const home_acceptance_t *acceptance, char *detail,
                                   size_t detail_size);

/* The operator wants this node's cluster, although the leader of another one calls its address.
 * Locks and `detail` as above. DRAX_ENOTFOUND: no node; errors of the file system. */
[[nodiscard]] int home_restore_confirm(const fs_t *fs, const char *home, char *detail,
                                       size_t detail_size);

#endif

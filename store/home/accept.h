/* accept.h: an operator gives up what a node's disk lost, or may have lost, of what the node had
 * acknowledged.
 *
 * Until then, or until a leader has sent it again, the node's vote counts only in a unanimous
 * election. That never happens if the other nodes are gone, or a quorum has lost the same entries. */
#ifndef DRAX_STORE_HOME_ACCEPT_H
#define DRAX_STORE_HOME_ACCEPT_H

#include <stddef.h>
#include <stdint.h>

#include "store/fs/fs.h"

typedef struct home_acceptance {
    /* The entry that the node's log names: where the log once ended, or in doubt where it ends now.
     * So nobody accepts another loss than the one they read of. */
    uint64_t index;
    uint64_t machine; /* home_machine */
    uint64_t random;  /* for raft_term_skip */
} home_acceptance_t;

/* The caller holds the home's locks. `detail` gets a sentence on failure. DRAX_ENOTFOUND: no node,
 * or nothing lost; DRAX_EINVAL: another entry; errors of the journal. */
int home_loss_accept(const fs_t *fs, const char *home, const home_acceptance_t *acceptance,
                     char *detail, size_t detail_size);

/* The operator wants this node's cluster, although the leader of another one calls its address.
 * Locks and `detail` as above. DRAX_ENOTFOUND: no node; errors of the file system. */
int home_restore_confirm(const fs_t *fs, const char *home, char *detail, size_t detail_size);

#endif

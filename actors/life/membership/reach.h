/* reach.h: keeps a loopback address out of a cluster that is on several machines, where it would
 * lead each machine to itself.
 *
 * Only the node itself knows where it listens and which addresses are its machine's, so it checks
 * before it asks for a change of the membership. Only Raft addresses count. A node that is on a
 * loopback address may block here to resolve host names, but only before it takes part in Raft.
 */
#ifndef DRAX_ACTORS_REACH_H
#define DRAX_ACTORS_REACH_H

#include "broker/config/config.h"

typedef struct reach_guard {
    const settings_t *settings; /* these two are borrowed */
    const log_t *log;
    bool loopback_only; /* settings_loopback_only */
    bool warned;
    char advice[SETTINGS_ADVICE_BYTES]; /* the reason for the last result other than 0 */
} reach_guard_t;

/* For a new node, which has learned of `members` from the peer at the numeric address `peer`.
 * Returns 0 if it can join them. DRAX_ECONFIG: this node's address must change. DRAX_EAGAIN: the
 * address of the members must change. */
int reach_join_check(reach_guard_t *self, const char *peer, const config_t *members);

/* For the member `id` at its start, before it announces its address. Returns 0 if it can go on.
 * DRAX_EINVAL: it would move to a loopback address. That may only be the fallback of a machine
 * whose network is not up yet, so a later start may succeed. DRAX_ECONFIG: it has no ports. */
int reach_member_check(reach_guard_t *self, uint64_t id, const config_t *members);

/* Logs one warning if the peer at the numeric address `peer` cannot reach this node. This is for
 * the cases that are not refused: a silent peer, a member that already has such an address, and a
 * new node whose operator has chosen the address, which may be a tunnel's. */
void reach_warn(reach_guard_t *self, const char *peer);

#endif

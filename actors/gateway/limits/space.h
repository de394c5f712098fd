/* space.h: which requests a gateway refuses while the cluster is low on space.
 *
 * Owns: that rule. Raft tells the gateway when a quorum of the nodes has no space left but its
 * reserve, or has reached its quota. Writes that add data are then refused before they enter the
 * log, so that the reserve stays for the writes that free space. Must not know: disks.
 */
#ifndef DRAX_ACTORS_GATEWAY_LIMITS_SPACE_H
#define DRAX_ACTORS_GATEWAY_LIMITS_SPACE_H

#include "broker/message/message.h"
#include "broker/rpc/rpc.h"

/* Whether a decoded request may make the state larger. A txn does if either branch has such a
 * write. */
bool request_adds_data(const request_t *request);

/* The reason for a refusal for lack of space. etcd's clients take REASON_NO_SPACE as final, so it
 * is REASON_ASIDE unless this node knows that no quorum has room. */
rpc_reason_t gateway_space_reason(const message_raft_status_t *raft, const config_t *members);

/* Why a decoded request is refused, in static storage; NULL if it is not. `raft` is the last status
 * that raft sent. */
const rpc_error_t *gateway_space_refusal(const message_raft_status_t *raft, const config_t *members,
                                         const request_t *request);

#endif

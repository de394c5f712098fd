/* token_lease.h: tells the cluster that a token is in use, and asks it about one that has lapsed.
 *
 * A token that is used beyond the first tenth of its TTL gets a lease with that TTL and without
 * keys. The lease belongs to the token's user, and its alias is a secret that every node derives
 * from the token. So a token outlives a restart, is valid at every node, and no node stores more
 * than a cache (token_uses.h).
 *
 * Invariants
 *  1. A lease is granted or renewed only for a token that was valid when it was used.
 *  2. No call waits for a lease to be written. If that fails, the token is extended only here.
 *  3. A token is refused as expired only after the cluster has said that it has no lease.
 */
#ifndef DRAX_ACTORS_ETCD_TOKEN_LEASE_H
#define DRAX_ACTORS_ETCD_TOKEN_LEASE_H

#include "actors/etcd/services/task.h"

typedef void token_resume_fn(context_t *context, call_t *call, const ProtobufCMessage *request);

/* The `share` of logins_t. `hint` is the context. */
bool token_lease_renew(void *hint, const token_t *token, int64_t lease);
/* Cancels the renewals that are under way. */
void token_leases_free(context_t *context);

/* Holds back a call without a task, whose token has lapsed, until the cluster has been asked about
 * the token. Then passes the call and its request to `resume`, unless the call has failed. */
void token_lease_ask(context_t *context, call_t *call, const ProtobufCMessage *request,
                     token_resume_fn *resume);

#endif

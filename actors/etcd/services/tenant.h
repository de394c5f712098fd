/* tenant.h: divides the calls, the connections and the memory of drax-etcd among its users, by the
 * rule in broker/message/share.h.
 *
 * A tenant is one password or one certificate name. The calls that need no login have a tenant for
 * each address, and all streams whose login was denied have one together. While authentication is
 * disabled, there is one tenant, which only the transport limits.
 *
 * A seat stands for the calls of one tenant on one connection.
 */
#ifndef DRAX_ACTORS_ETCD_TENANT_H
#define DRAX_ACTORS_ETCD_TENANT_H

#include "actors/etcd/services/login.h"

enum { TENANT_CALLS, TENANT_CONNECTIONS, TENANT_BYTES, TENANT_POOLS };

typedef struct seat seat_t;

/* Set `timeouts`, and leave the rest zero. */
typedef struct tenants {
    timeouts_t *timeouts;
    RB_HEAD(tenant_tree, tenant) tree;
    size_t used[TENANT_POOLS];
    buffer_t name;
} tenants_t;

/* All seats must have been left, and the native client destroyed. */
void tenants_free(tenants_t *self);

/* Counts a new call, and tells the transport whose it is. Returns NULL, or why it is refused. */
const failure_t *seat_take(seat_t **out, tenants_t *tenants, const login_t *login, call_t *call);
/* The call has ended, and holds no memory. */
void seat_leave(seat_t *self);
native_user_t *seat_user(seat_t *self);

bool seat_may_hold(const seat_t *self, const call_t *call, size_t more_bytes);
/* Takes note that the memory of a call has changed, whether or not that was allowed. */
void seat_hold(seat_t *self, size_t old_bytes, size_t new_bytes);

#endif

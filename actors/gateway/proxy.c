/* proxy.c: requests on the proxy socket, which drax-etcd makes on behalf of its clients.
 *
 * Only the node's own Unix user can open that socket, so the gateway believes the sender with which
 * each message begins. From there on, the request is treated like one that the user has sent: the
 * state checks its grants, and each pair of a connection and a sender has its own account.
 *
 * Invariant: the gateway, and not drax-etcd, decides whether a login is required. A message without
 * a sender never has the rights of an administrator while authentication is enabled.
 */
#include "actors/gateway/internal.h"

bool gateway_requires_logins(const gateway_actor_t *self) {
    return self->members.keyed || self->options.keys->on;
}

void gateway_proxy_sender_take(const gateway_actor_t *self, envelope_t *envelope,
                               slice_t *payload) {
    if (envelope->connection != CONNECTION_PROXY)
        return;
    sender_t sender = sender_take(payload);
    /* Without authentication there are no users, whatever a client's certificate says. */
    bool ignored = sender.kind == SENDER_USER && !gateway_requires_logins(self);
    envelope->sender = ignored ? (sender_t){.kind = SENDER_ANYBODY} : sender;
}

bool gateway_proxy_lacks_login(const gateway_actor_t *self, const envelope_t *envelope) {
    return envelope->connection == CONNECTION_PROXY && envelope->sender.kind == SENDER_ANYBODY &&
           gateway_requires_logins(self);
}

const rpc_error_t *gateway_proxy_objection(const gateway_actor_t *self,
                                           const envelope_t *envelope) {
    static const rpc_error_t no_login = {RPC_PERMISSION_DENIED, SENDER_NO_LOGIN_TEXT};
    static const rpc_error_t bad_name = {RPC_PERMISSION_DENIED, "no user can have this name"};
    if (gateway_proxy_lacks_login(self, envelope))
        return &no_login;
    bool bad = envelope->sender.name_size && !rpc_name_valid(sender_identity(&envelope->sender));
    return bad ? &bad_name : NULL;
}

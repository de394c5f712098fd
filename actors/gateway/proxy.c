/* proxy.c: requests on the proxy socket, which drax-etcd makes on behalf of its clients.
 *
 * Only the node's own Unix user can open that socket, so the gateway believes the sender with which
 * each message begins. From there on, the request is treated like one that the user has sent: the
 * state checks its grants, and each pair of an origin and a sender has its own account.
 *
 * Invariant: the gateway, and not drax-etcd, decides whether a login is required. A message without
 * a sender never has the rights of an administrator while authentication is enabled.
 */
#include "broker/message/proxy.h"
#include "actors/gateway/internal.h"

bool gateway_requires_logins(const gateway_actor_t *self) {
    return self->members.keyed || self->options.keys->on;
}

static void window_set(proxy_window_t *self, const envelope_t *envelope, uint64_t limit_bytes) {
    if (routing_id_compare(self->id, self->id_size, envelope->bytes + 2, envelope->id_size) != 0) {
        *self = (proxy_window_t){.id_size = envelope->id_size};
        memcpy(self->id, envelope->bytes + 2, envelope->id_size);
    }
    self->limit_bytes = limit_bytes;
}

bool gateway_proxy_take(gateway_actor_t *self, envelope_t *envelope, slice_t *payload) {
    uint64_t limit_bytes;
    if (envelope->connection != CONNECTION_PROXY)
        return true;
    if (proxy_window_read(*payload, &limit_bytes)) {
        window_set(&self->proxy, envelope, limit_bytes);
        return false;
    }
    envelope->id_size = envelope->size - 2;
    envelope->caller = proxy_caller_take(payload);
    sender_t sender = sender_take(payload);
    /* Without authentication there are no users, whatever a client's certificate says. */
    bool ignored = sender.kind == SENDER_USER && !gateway_requires_logins(self);
    envelope->sender = ignored ? (sender_t){.kind = SENDER_ANYBODY} : sender;
    return true;
}

bool gateway_proxy_lacks_login(const gateway_actor_t *self, const envelope_t *envelope) {
    return envelope->connection == CONNECTION_PROXY && envelope->sender.kind == SENDER_ANYBODY &&
           gateway_requires_logins(self);
}

const rpc_error_t *gateway_proxy_refusal(const gateway_actor_t *self, const envelope_t *envelope,
                                         const request_t *request) {
    static const rpc_error_t no_login = {RPC_PERMISSION_DENIED, SENDER_NO_LOGIN_TEXT,
                                         REASON_NO_LOGIN};
    static const rpc_error_t bad_name = {RPC_PERMISSION_DENIED, "no user can have this name",
                                         REASON_NONE};
    static const rpc_error_t reserved = {
        RPC_INVALID_ARGUMENT, "the options max_bytes, pin and pinned are only for drax-etcd",
        REASON_NONE};
    if (envelope->connection != CONNECTION_PROXY)
        return request->max_bytes || request->pin || request->pinned ? &reserved : NULL;
    if (gateway_proxy_lacks_login(self, envelope))
        return &no_login;
    bool bad = envelope->sender.name_size && !rpc_name_valid(sender_identity(&envelope->sender));
    return bad ? &bad_name : NULL;
}

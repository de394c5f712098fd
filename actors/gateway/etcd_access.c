/* etcd_access.c: the requests that the etcd port makes on behalf of its clients.
 *
 * The port puts its client's login into the envelope. From there on, the request is treated like
 * one that the user has sent: the state checks its grants, and each pair of a connection and a
 * sender has its own account.
 *
 * Invariants
 *  1. sender_admit decides who gets in, for each request. A call can outlast a policy, so the port
 *     only reports what a client has proved, and may refuse it early.
 *  2. The policy comes from the latest membership, which may be uncommitted or out of date. So the
 *     state checks again that a sender without a login is allowed (rights.c).
 *  3. That check is current only with a read index. So a starting node, which may have missed that
 *     logins were turned on, lets no guest read without one while it catches up.
 */
#include "actors/gateway/node.h"
#include "broker/message/etcd_request.h"

etcd_policy_t gateway_policy(const gateway_node_t *self) {
    if (!self->members.keyed)
        return self->options.keys->on ? self->last_policy : ETCD_POLICY_NONE;
    if (config_etcd_logins(&self->members))
        return ETCD_POLICY_LOGINS;
    /* A joining node first copies old memberships, from times when logins may have been off.
     * They may have a reservation of its id. */
    const member_t *own = config_member(&self->members, self->raft.node);
    return own && !member_is_reserved(own) ? ETCD_POLICY_GUESTS : ETCD_POLICY_UNKNOWN;
}

/* Returns whether the client gets in. If so, turns its login into the sender that it acts as. */
static bool sender_admit(etcd_policy_t policy, const call_info_t *caller, sender_t *sender) {
    if (sender->kind == SENDER_LOCAL || sender->kind == SENDER_NODE) /* the port itself */
        return true;
    switch (policy) {
    case ETCD_POLICY_NONE:
        *sender = (sender_t){.kind = SENDER_ANYBODY};
        return caller->trusted || !caller->address[0]; /* without an address, it is no client's */
    case ETCD_POLICY_GUESTS:
        if (!caller->trusted)
            return false;
        if (sender->kind == SENDER_ANYBODY)
            *sender = sender_named(slice_of_text(SENDER_NAME_GUEST));
        sender->guest = true;
        return true;
    case ETCD_POLICY_LOGINS:
        return sender->kind == SENDER_USER && !sender->guest;
    case ETCD_POLICY_UNKNOWN:
        break;
    }
    return false;
}

/* gateway_etcd_refusal reports a failure, once the request's msgid is known. */
void gateway_etcd_admit(const gateway_node_t *self, envelope_t *envelope) {
    if (envelope->connection == CONNECTION_ETCD)
        (void) sender_admit(gateway_policy(self), &envelope->caller, &envelope->sender);
}

bool gateway_etcd_excludes(const gateway_node_t *self, const envelope_t *envelope) {
    sender_t sender = envelope->sender;
    return envelope->connection == CONNECTION_ETCD &&
           (!sender_admit(gateway_policy(self), &envelope->caller, &sender) ||
            sender_compare(&sender, &envelope->sender) != 0);
}

/* Invariant 3. A snapshot, and a watch without a start revision, begin with a read index. */
static bool guest_must_wait(const gateway_node_t *self, const request_t *request) {
    bool unindexed = method_watches(request->method) ? request->from != 0 : request->stale;
    return request->sender.guest && unindexed && self->options.probes &&
           probe_awaits_log(&self->probe, &self->raft, &self->members);
}

const rpc_error_t *gateway_etcd_refusal(const gateway_node_t *self, const envelope_t *envelope,
                                        const request_t *request) {
    static const rpc_error_t no_login = {RPC_PERMISSION_DENIED, SENDER_NO_LOGIN_TEXT,
                                         REASON_NO_LOGIN};
    static const rpc_error_t starting = {RPC_UNAVAILABLE, "the node is starting", REASON_NONE};
    static const rpc_error_t bad_name = {RPC_PERMISSION_DENIED, "no user can have this name",
                                         REASON_NONE};
    static const rpc_error_t reserved = {
        RPC_INVALID_ARGUMENT, "the options max_bytes, pin and pinned are only for drax-etcd",
        REASON_NONE};
    if (envelope->connection != CONNECTION_ETCD)
        return request->max_bytes || request->pin || request->pinned ? &reserved : NULL;
    if (gateway_etcd_excludes(self, envelope))
        return gateway_policy(self) == ETCD_POLICY_UNKNOWN ? &starting : &no_login;
    if (guest_must_wait(self, request))
        return &starting;
    bool bad = envelope->sender.name_size && !rpc_name_valid(sender_identity(&envelope->sender));
    return bad && !envelope->sender.guest ? &bad_name : NULL;
}

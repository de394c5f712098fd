/* client_of.c: the gateway of a client instance (actors/raft/membership/client_instance.h).
 *
 * Until it has caught up, it refuses every call that needs data, because its copy is empty or old.
 * From the field `client_of` of its `status`, libdrax learns where to send those calls. */
#include "actors/gateway/internal.h"

void gateway_client_learn(gateway_actor_t *self, const message_t *message) {
    gateway_client_t *client = &self->node.client;
    const bool was_client = gateway_is_client(&self->node);
    client->of = message->client_of;
    config_assign(&client->members, message_config(message));
    self->node.probe.rests = gateway_is_client(&self->node);
    if (was_client || !gateway_is_client(&self->node))
        return;
    client->begun_ms = self->node.now_ms;
    client->end_ms = 0;
    /* Whatever waits here would wait in vain, so its client must ask a member. */
    gateway_events_stop(&self->watch);
    gateway_events_leave(&self->watch);
    gateway_watches_stop(&self->watch);
    gateway_locks_stop(&self->locks);
    gateway_requests_expire(self, self->node.now_ms + LIMIT_REQUEST_TIMEOUT_MS);
}

static bool needs_no_data(const request_t *request) {
    const method_kind_t kind = method_kind(request->method);
    if (kind == METHOD_KIND_WATCH || kind == METHOD_KIND_LOCK)
        return true;                              /* it is about the client's own connection */
    return request->sender.kind != SENDER_USER && /* only the state knows the users */
           (kind == METHOD_KIND_LOCAL || request->method == METHOD_MEMBER_ADD);
}

static const char *refusal_text(const gateway_node_t *node) {
    if (!node->client.of.leader)
        return "this node is a client instance, and no member with a leader answers";
    if (node->options.routed)
        return "this node is a client instance, and no member has served the call. Its program "
               "carries the connections, so other programs cannot reach the members through it";
    return "this node is a client instance, and no member has served the call";
}

/* A user who has found this node under the fleet's name learns the members, and nothing else. */
bool gateway_client_answer(const gateway_node_t *node, const request_t *request,
                           buffer_t *outcome) {
    if (!gateway_is_client(node) || needs_no_data(request))
        return false;
    if (request->method != METHOD_STATUS) {
        rpc_failure(outcome, RPC_UNAVAILABLE, refusal_text(node));
        return true;
    }
    rpc_success(outcome);
    map_t status = map_begin(outcome);
    map_str(&status, "standing", standing_name(STANDING_CLIENT));
    gateway_client_pack(node, &status);
    return true;
}

/* audit.c: checks the permissions of reads, and logs refusals and administrative actions.
 *
 * Only the node that received a request logs it. The two kinds of line have separate rate limits,
 * so that a flood of refusals cannot hide an administrative action.
 */
#include "actors/storage/internal.h"

static void span_turn(storage_actor_t *self, audit_span_t *span, const char *what) {
    if (self->now_ms < span->end_ms)
        return;
    if (span->left_out)
        log_warning(self->log, "%llu more %s were not logged", (unsigned long long) span->left_out,
                    what);
    *span = (audit_span_t){.end_ms = self->now_ms + AUDIT_SPAN_MS};
}

void storage_audit_turn(storage_actor_t *self) {
    span_turn(self, &self->audit.refusals, "refusals");
    span_turn(self, &self->audit.admin_actions, "administrative actions");
}

static bool has_room(audit_span_t *span, uint64_t most) {
    bool room = span->written < most;
    span->written += room;
    span->left_out += !room;
    return room;
}

void storage_audit(storage_actor_t *self, bool refusal, const char *line) {
    if (refusal && has_room(&self->audit.refusals, AUDIT_REFUSALS))
        log_warning(self->log, "denied: %s", line);
    else if (!refusal && has_room(&self->audit.admin_actions, AUDIT_DEEDS))
        log_info(self->log, "administration: %s", line);
}

/* Logs only the commands of this node's current gateway process, because a restart applies the
 * commands of earlier ones again. */
void storage_audit_command(void *hint, uint64_t node, uint64_t boot, bool refusal,
                           const char *line) {
    storage_actor_t *self = hint;
    uint64_t gateway = self->post->boot(self->post->self, ACTOR_GATEWAY);
    if (node == self->identity.node && gateway && boot >= gateway)
        storage_audit(self, refusal, line);
}

int storage_admit(storage_actor_t *self, const request_t *request, refusal_t *out) {
    int rc = state_admit(self->state, request, out);
    if (rc == STATE_REFUSED && out->code == RPC_PERMISSION_DENIED)
        storage_audit(self, true, out->text);
    if (rc == 0 && request->method == METHOD_SNAPSHOT && damage_has_lost_data(&self->damage)) {
        *out =
            (refusal_t){.code = RPC_UNAVAILABLE,
                        .text = "a snapshot would lack data that was damaged on this node's "
                                "disk. Restore a backup, or accept the loss: see drax-cli status"};
        return STATE_REFUSED;
    }
    if (rc || !storage_lost_touched(self, request))
        return rc;
    *out = (refusal_t){.code = RPC_UNAVAILABLE,
                       .text = "the request reads keys that were damaged on this node's "
                               "disk, and no other node has them"};
    return STATE_REFUSED;
}

int storage_admit_or_refuse(storage_actor_t *self, const request_t *request, buffer_t *out) {
    refusal_t refusal;
    int rc = storage_admit(self, request, &refusal);
    if (rc == STATE_REFUSED)
        rpc_failure_because(out, refusal.code, refusal.reason, refusal.text);
    return rc;
}

/* compact.c: the methods that move the ends of the history: compact raises the revision below which
 * reads and watches fail, and revision_raise raises the current revision.
 *
 * The floor is replicated, whereas each node keeps as much history as its own settings allow. So
 * the outcome depends only on the floor and the revision. history.c drops the records later.
 */
#include "store/state/internal.h"

void future_refuse(const state_t *self, buffer_t *out) {
    rpc_failure_with(out, RPC_INVALID_ARGUMENT, "the store has not reached this revision yet",
                     "revision", self->meta.revision);
}

int compact_apply(state_t *self, const request_t *request, outcome_t *out) {
    int rc = write_guard(self, request, &out->code);
    if (rc || out->code)
        return rc;
    if (request->revision > self->meta.revision) {
        *out = (outcome_t){.code = RPC_INVALID_ARGUMENT, .written = true};
        future_refuse(self, &self->outcome);
    } else if (request->revision <= self->meta.compacted) {
        *out = (outcome_t){.code = RPC_COMPACTED, .written = true};
        rpc_failure_with(&self->outcome, out->code,
                         "the history is already compacted up to this revision", "compacted",
                         self->meta.compacted);
    } else {
        self->meta.compacted = request->revision;
        out->revision = self->meta.revision;
    }
    return 0;
}

int revision_raise_apply(state_t *self, const request_t *request, outcome_t *out) {
    int rc = write_guard(self, request, &out->code);
    if (rc || out->code)
        return rc;
    if (request->revision > self->meta.revision) {
        history_skip(&self->history, self->meta.revision + 1, request->revision);
        self->history_apart = true; /* no event would tell live watches of the new revision */
        self->meta.revision = self->meta.raised = request->revision;
    }
    out->revision = self->meta.revision;
    return 0;
}

/* requests.c: routes a request through its stages (stage.h). It decides where a request goes first,
 * what an answer of storage means in each stage, and how a request ends when its time is over. */
#include "actors/gateway/internal.h"

/* ---- arriving ---- */

/* Whether the request names the place from which it continues, so that a read index would not
 * change what it gets. Native watches still take one: their clients resume them all at once, and
 * rely on its failure to leave a node that has no quorum. */
static bool continues(const envelope_t *envelope, const request_t *request) {
    if (method_watches(request->method))
        return request->from && envelope->connection == CONNECTION_ETCD;
    return request->view || (request->method == METHOD_SNAPSHOT && request->snapshot);
}

/* A node that has never had the data would say that keys do not exist. So it gives a stale read a
 * read index, for which the read waits. `verify` is about the node, like `ping` and `status`. */
static bool is_premature(const gateway_actor_t *self, const pending_t *pending) {
    return pending->stale && self->node.lacks_data && pending->kind == METHOD_KIND_READ &&
           pending->method != METHOD_VERIFY;
}

/* The state checks the user of a read or a write when it serves the request. So only these need a
 * check first: what the state never sees (senders.c), and what must not reach the log in vain. */
static bool needs_check(gateway_actor_t *self, const envelope_t *envelope,
                        const request_t *request) {
    if (request->sender.kind != SENDER_USER)
        return false;
    method_kind_t kind = method_kind(request->method); /* any txn counts as a write */
    if (kind == METHOD_KIND_WRITE)
        return gateway_write_needs_check(&self->order, envelope);
    return kind != METHOD_KIND_READ;
}

int gateway_request_open(gateway_actor_t *self, envelope_t **envelope, const request_t *request,
                         slice_t payload) {
    method_kind_t kind = request_kind(request);
    bool check = needs_check(self, *envelope, request);
    bool queries = check || kind == METHOD_KIND_READ;
    (*envelope)->irreplaceable = kind == METHOD_KIND_WRITE && !request->client.size &&
                                 (*envelope)->connection == CONNECTION_ETCD;
    slice_t command = gateway_command(&request->sender, payload, &self->command);
    payload_t *kept = queries && command.size ? payload_copy(command.data, command.size) : NULL;
    if (!command.size || (queries && !kept))
        return DRAX_ENOMEM;
    size_t size = command.size + ((*envelope)->size > GATEWAY_SMALL_BYTES ? (*envelope)->size : 0);
    pending_t *pending;
    int rc = pendings_open(self->pendings, envelope, request, kept, size,
                           self->node.now_ms + LIMIT_REQUEST_TIMEOUT_MS, &pending);
    payload_unref(&kept);
    if (rc)
        return rc;
    pending->stale =
        kind == METHOD_KIND_LOCAL || (kind == METHOD_KIND_READ && !check &&
                                      (request->stale || continues(pending->envelope, request)));
    if (self->store_known && is_premature(self, pending)) /* otherwise the answer's stamp tells */
        pending->stale = false;
    pending->taken_ms = self->node.taken_ms;
    pending->key = slow_log_key(request);
    pending->view = request->view;
    const gateway_options_t *options = &self->node.options;
    if (options->line && (request->method == METHOD_LOCK || request->has_view))
        pending->connection_id = options->line(options->hint, pending->envelope);
    if (method_watches(request->method))
        gateway_watch_begin(&self->watch, request);
    if (request->method == METHOD_LOCK)
        gateway_lock_begin(&self->locks, pending, request, self->node.now_ms);

    if (check)
        gateway_read(&self->reads, pending, STAGE_CHECK_QUEUED);
    else if (pending_is_ordered(pending))
        gateway_order(&self->order, pending, command);
    else if (kind == METHOD_KIND_READ)
        gateway_read(&self->reads, pending, STAGE_READ_QUEUED);
    else
        gateway_admin(self, pending, request, (slice_t){NULL, 0});
    return 0;
}

/* ---- storage's answers ---- */

static void user_confirmed(gateway_actor_t *self, pending_t *pending, slice_t name) {
    request_t request;
    rpc_error_t error;
    if (pending_is_ordered(pending)) /* its connection's writes go on together, in this turn */
        gateway_unknown_user_confirmed(&self->order, pending->account);
    else if (pending->kind == METHOD_KIND_LOCAL)
        pendings_stage_set(self->pendings, pending, STAGE_AWAITING_NODE);
    else if (command_decode(payload_slice(pending->request), &request, &error) == 0)
        gateway_admin(self, pending, &request, name);
}

/* The outcome is the name of the user, or a refusal. */
static void user_checked(gateway_actor_t *self, pending_t *pending, uint64_t token,
                         slice_t outcome) {
    unpack_t in = unpack_begin(outcome);
    slice_t name = unpack_str(&in);
    if (!in.code) {
        user_confirmed(self, pending, name);
    } else if (pending->stale && self->node.raft.leader) { /* the user may be new */
        pendings_index_require(self->pendings, pending);
        gateway_read(&self->reads, pending, STAGE_CHECK_QUEUED);
    } else {
        gateway_answer(&self->answers, token, outcome);
    }
}

/* A fleet with too few voters may be an old copy, so it answers no linearizable read of data. This
 * is checked at the answer, because a read may have come before the membership was known. */
static bool is_withheld(const gateway_actor_t *self, const pending_t *pending) {
    if (pending->stale || !gateway_too_few(&self->node))
        return false;
    const method_right_t right = method_right(pending->method);
    return right != METHOD_RIGHT_ANY_USER && right != METHOD_RIGHT_ADMIN &&
           right != METHOD_RIGHT_BACKUP;
}

/* A node that is behind may not know the user's rights or the start revision yet. So a watch that
 * its state refuses, or that starts beyond its next revision, is asked again with a read index. */
static void read_answered(gateway_actor_t *self, pending_t *pending, uint64_t token,
                          slice_t outcome) {
    const bool watches = method_watches(pending->method);
    const bool doubted =
        watches && pending->stale &&
        (rpc_outcome_code(outcome) != RPC_OK || pending->from > self->node.revision + 1);
    if (doubted || is_premature(self, pending)) {
        pendings_index_require(self->pendings, pending);
        gateway_read(&self->reads, pending, STAGE_READ_QUEUED);
    } else if (is_withheld(self, pending)) {
        if (watches)
            gateway_watch_orphan(&self->watch, outcome);
        gateway_fail(&self->answers, token, RPC_UNAVAILABLE, STANDING_PAUSED_TEXT);
    } else if (watches) {
        gateway_watch_answer(&self->watch, token, outcome);
    } else {
        gateway_answer(&self->answers, token, outcome);
    }
}

/* If the query is queued, this is the answer to an earlier copy. A watch, and the check of a
 * request that is not ordered, then wait for the answer to the queued copy. */
static void request_answered(gateway_actor_t *self, pending_t *pending, uint64_t token,
                             slice_t outcome) {
    gateway_read_served(&self->reads, pending);
    gateway_lists_answered(&self->lists, pending, outcome);
    switch (pending->stage) {
    case STAGE_CHECK_QUEUED:
        if (pending_is_ordered(pending))
            user_checked(self, pending, token, outcome);
        break;
    case STAGE_CHECKING:
        user_checked(self, pending, token, outcome);
        break;
    case STAGE_READ_QUEUED:
        if (method_watches(pending->method))
            gateway_watch_orphan(&self->watch, outcome);
        else if (!is_premature(self, pending) && !is_withheld(self, pending))
            gateway_answer(&self->answers, token, outcome);
        break;
    case STAGE_READING:
        read_answered(self, pending, token, outcome);
        break;
    case STAGE_COUNTING:
        gateway_count_ahead_answer(pending, outcome);
        break;
    case STAGE_FREE:
    case STAGE_ARRIVED:
    case STAGE_BEHIND_WRITES:
    case STAGE_WRITE_QUEUED:
    case STAGE_PROPOSED:
    case STAGE_LOCK_QUEUED:
    case STAGE_WITH_RAFT:
    case STAGE_AWAITING_NODE:
        break; /* a late or repeated answer */
    }
}

/* The request has ended, but its answer may have opened a view. */
static void orphan_answered(gateway_actor_t *self, slice_t outcome) {
    const uint64_t view = gateway_lists_orphan(&self->lists, outcome);
    if (view)
        gateway_storage_notify(&self->watch, PAST_END, view);
    else
        gateway_watch_orphan(&self->watch, outcome);
}

static void answers_give(gateway_actor_t *self, const payload_t *answers) {
    batch_t batch;
    uint64_t token;
    slice_t outcome;
    if (batch_open(&batch, payload_slice(answers)) != 0)
        return;
    while (batch_next(&batch, &token, &outcome) == 1) {
        pending_t *pending = pendings_find(self->pendings, token);
        if (outcome.size == 0)
            gateway_read_returned(&self->reads, pending);
        else if (pending)
            request_answered(self, pending, token, outcome);
        else if (token & GATEWAY_PROBE_TOKEN)
            probe_answered(&self->node.probe, token & ~GATEWAY_PROBE_TOKEN, self->node.now_ms);
        else
            orphan_answered(self, outcome);
    }
}

void gateway_storage_answered(gateway_actor_t *self, const message_answer_t *answers) {
    if (!answers->held_id || gateway_held_answers(&self->held, answers))
        answers_give(self, answers->payload);
}

void gateway_read_index(gateway_actor_t *self, const message_read_t *ready) {
    payload_t *answers = gateway_held_ready(&self->held, ready);
    if (answers)
        answers_give(self, answers);
    payload_unref(&answers);
}

/* ---- expiring ---- */

uint64_t gateway_requests_deadline(const gateway_actor_t *self) {
    const pending_t *oldest = pendings_oldest(self->pendings);
    return oldest ? oldest->deadline_ms : UINT64_MAX;
}

void gateway_requests_expire(gateway_actor_t *self, uint64_t at_ms) {
    const pending_t *pending;
    while ((pending = pendings_oldest(self->pendings)) && at_ms >= pending->deadline_ms) {
        uint64_t token = pendings_token(self->pendings, pending);
        if (pending->stage == STAGE_WITH_RAFT)
            gateway_fail(&self->answers, token, RPC_TIMEOUT,
                         "no result in time; the request may still take effect");
        else if (pending->stage == STAGE_AWAITING_NODE)
            gateway_local_answer(self, token);
        else
            gateway_expire(&self->answers, token, false,
                           gateway_read_waited(&self->reads, pending));
    }
}

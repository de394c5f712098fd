/* judge.c: each answer as it comes, against the reference; see history.h. */
#include "tests/sim/history/history_internal.h"

/* Refusals that come from the node, and not from the store. */
static bool refused_by_node(rpc_code_t code) {
    return code == RPC_UNAVAILABLE || code == RPC_TIMEOUT;
}

static void write_judge(history_t *self, operation_t *operation) {
    const reply_t *reply = &operation->reply;
    const replayed_t *replayed = replay_find(self->replay, operation->request.msgid);
    if (reply->code == RPC_TIMEOUT)
        return;
    if (reply->code == RPC_UNAVAILABLE) {
        if (replayed)
            history_violated(self, "refused for good", operation,
                             "UNAVAILABLE, and it is committed at %llu", U(replayed->index));
        return;
    }
    /* The write of a key that no user has is refused without the log. A ping needs only a user. */
    const request_t ping = {.method = METHOD_PING, .sender = operation->request.sender};
    if (!replayed && reply->code == RPC_PERMISSION_DENIED &&
        replay_ever(self->replay, &ping, false, operation->floor_index, 0))
        return;
    if (!replayed) {
        history_violated(self, "durable before acknowledged", operation,
                         "answered with %s, and not committed", rpc_code_name(reply->code));
        return;
    }
    if (!replayed->answered) {
        history_violated(self, "exact answers", operation, "%s, and it waits for the lock",
                         rpc_code_name(reply->code));
        return;
    }
    const char *differs = reply_differs(&replayed->answer, reply);
    if (differs)
        history_violated(self, "exact answers", operation, "%s is wrong at %llu: %s instead of %s",
                         differs, U(replayed->answered),
                         reply->code ? rpc_code_name(reply->code) : "done",
                         replayed->answer.code ? rpc_code_name(replayed->answer.code) : "done");
    if (!replayed->repeated && replayed->index <= operation->floor_index)
        history_violated(self, "real time", operation,
                         "committed at %llu, not after %llu, which was answered before it was sent",
                         U(replayed->index), U(operation->floor_index));
    if (replayed->answered > self->told_index)
        self->told_index = replayed->answered;
    if (reply->revision > self->told_revision)
        self->told_revision = reply->revision;
    if (reply->lease > self->told_lease)
        self->told_lease = reply->lease;
    if (operation->request.method == METHOD_COMPACT && reply->code == RPC_OK &&
        operation->request.revision > self->told_compacted)
        self->told_compacted = operation->request.revision;
}

/* Is there a revision from `low` on at which the read comes to this answer? */
static bool read_fits(const history_t *self, const operation_t *operation, uint64_t low) {
    const model_t *model = replay_model(self->replay);
    reply_t expected;
    for (uint64_t revision = model_revision(model); revision + 1 > low; revision--) {
        model_read(model, &operation->request, revision, &operation->reply, &expected);
        if (!reply_differs(&expected, &operation->reply))
            return true;
        if (revision == 0)
            break;
    }
    return false;
}

/* The keys of a lease change only with a revision, so they can be judged exactly. */
static void attached_judge(history_t *self, const operation_t *operation) {
    const reply_t *reply = &operation->reply;
    const request_t last = {
        .method = METHOD_GET, .key = reply->last, .sender = operation->request.sender};
    reply_t expected;
    model_lease_keys(replay_model(self->replay), &operation->request, reply->revision, &expected);
    if (!(reply->fields & REPLY_ATTACHED) || reply->keys != expected.keys ||
        reply->digest != expected.digest || reply->more != expected.more)
        history_violated(self, "exact answers", operation, "the keys are wrong at revision %llu",
                         U(reply->revision));
    if (reply->pairs && !replay_ever(self->replay, &last, true, operation->floor_index, 0))
        history_violated(self, "rights", operation, "it names a key that the user may not read");
}

/* A lease may end, or be renewed, without a revision: what can be said of it is little. Leases
 * are numbered in the order of their grants. */
static void lease_judge(history_t *self, const operation_t *operation) {
    const model_t *model = replay_model(self->replay);
    const reply_t *reply = &operation->reply;
    uint64_t id = operation->request.lease;
    if (reply->code == RPC_LEASE_NOT_FOUND && id <= operation->floor_lease &&
        model_lease_held(model, id))
        history_violated(self, "exact answers", operation, "lease %llu is there", U(id));
    if (reply->code == RPC_OK && (reply->lease != id || !model_lease_granted(model, id)))
        history_violated(self, "exact answers", operation, "lease %llu was never granted", U(id));
    if (reply->code == RPC_OK &&
        (reply->revision < operation->floor_revision || reply->revision > model_revision(model)))
        history_violated(self, "real time", operation, "of revision %llu", U(reply->revision));
    else if (reply->code == RPC_OK && operation->request.with_keys)
        attached_judge(self, operation);
}

/* Whether the node's own state may decide. Besides stale reads, it may accept a watch on the proxy
 * socket that does not start beyond its next revision. It may never refuse one. */
static bool may_be_stale(const operation_t *operation) {
    const request_t *request = &operation->request;
    const reply_t *reply = &operation->reply;
    bool resumed = method_watches(request->method) && request->from && request->sender.name_size;
    return request->stale || request->view ||
           (resumed && reply->code == RPC_OK && request->from <= reply->revision + 1);
}

/* A read at a revision, or a watch from one, that was served. */
static void floor_judge(history_t *self, const operation_t *operation, uint64_t revision) {
    rpc_code_t code = operation->reply.code;
    bool served = code == RPC_OK || code == RPC_KEY_NOT_FOUND;
    if (served && revision && revision < operation->floor_compacted && !may_be_stale(operation))
        history_violated(self, "compacted", operation, "revision %llu is served, below %llu",
                         U(revision), U(operation->floor_compacted));
}

/* Each node keeps as much history as it likes, but it can always serve the current revision. It may
 * also close a list's view, which has no oldest revision. */
static void compacted_judge(history_t *self, const operation_t *operation) {
    uint64_t asked = model_past_revision(&operation->request), oldest = operation->reply.detail;
    if (operation->request.has_view && !oldest)
        return;
    if (!asked || oldest <= asked || oldest > model_revision(replay_model(self->replay)))
        history_violated(self, "compacted", operation,
                         "revision %llu is refused, and %llu is said to be the oldest", U(asked),
                         U(oldest));
}

static void read_judge(history_t *self, operation_t *operation) {
    const reply_t *reply = &operation->reply;
    const model_t *model = replay_model(self->replay);
    uint64_t floor = operation->request.stale ? operation->floor_stale : operation->floor_revision;
    if (reply->code == RPC_INVALID_ARGUMENT &&
        replay_refuses_read(self->replay, &operation->request))
        return;
    if (reply->code == RPC_COMPACTED) {
        compacted_judge(self, operation);
        return;
    }
    floor_judge(self, operation, operation->request.revision);
    if (!(reply->fields & REPLY_REVISION)) {
        if (!read_fits(self, operation, floor))
            history_violated(self, "exact answers", operation,
                             "%s, which is true at no revision from %llu to %llu",
                             rpc_code_name(reply->code), U(floor), U(model_revision(model)));
        return;
    }
    if (reply->revision > model_revision(model)) {
        history_violated(self, "exact answers", operation, "of revision %llu, committed is %llu",
                         U(reply->revision), U(model_revision(model)));
        return;
    }
    if (reply->revision < floor)
        history_violated(self, operation->request.stale ? "stale reads" : "real time", operation,
                         "of revision %llu, after %llu was told", U(reply->revision), U(floor));
    reply_t expected;
    model_read(model, &operation->request, reply->revision, reply, &expected);
    const char *differs = reply_differs(&expected, reply);
    if (differs)
        history_violated(self, "exact answers", operation, "%s is wrong at revision %llu", differs,
                         U(reply->revision));
    if (!operation->request.stale && reply->revision > self->told_revision)
        self->told_revision = reply->revision;
}

/* A later page of a list is of the revision of the page before it, unless its view is gone. */
static void page_judge(history_t *self, const operation_t *operation) {
    const reply_t *reply = &operation->reply;
    const operation_t *before = operation;
    reply_t expected;
    if (reply->code == RPC_COMPACTED)
        return;
    do
        before--;
    while (before->reply.view != operation->request.view);
    if (reply->code || reply->revision != before->reply.revision) {
        history_violated(self, "one revision", operation, "a page of revision %llu follows %llu",
                         U(reply->revision), U(before->reply.revision));
        return;
    }
    model_read(replay_model(self->replay), &operation->request, reply->revision, reply, &expected);
    const char *differs = reply_differs(&expected, reply);
    if (differs)
        history_violated(self, "exact answers", operation, "%s is wrong at revision %llu", differs,
                         U(reply->revision));
}

/* ping and status: the revision alone. */
static void local_judge(history_t *self, const operation_t *operation) {
    const reply_t *reply = &operation->reply;
    if (reply->revision < operation->floor_stale)
        history_violated(self, "stale reads", operation, "of revision %llu, after %llu was told",
                         U(reply->revision), U(operation->floor_stale));
    if (reply->revision > model_revision(replay_model(self->replay)))
        history_violated(self, "exact answers", operation, "of revision %llu, committed is %llu",
                         U(reply->revision), U(model_revision(replay_model(self->replay))));
}

/* What a node has told must not be unsaid while it lives. */
static void stale_note(history_t *self, const operation_t *operation, uint64_t memory) {
    unsigned slot = operation->station.slot;
    if (!(operation->reply.fields & REPLY_REVISION) || operation->station.memory != memory ||
        memory == 0)
        return;
    if (self->stale[slot].memory != memory)
        self->stale[slot].revision = 0;
    self->stale[slot].memory = memory;
    if (operation->reply.revision > self->stale[slot].revision)
        self->stale[slot].revision = operation->reply.revision;
}

/* Of what is not in the log. True: it was denied, and tells no more. */
static bool rights_judge(history_t *self, const operation_t *operation) {
    const request_t *request = &operation->request;
    const reply_t *reply = &operation->reply;
    bool denied = reply->code == RPC_PERMISSION_DENIED;
    bool local = method_kind(request->method) == METHOD_KIND_LOCAL;
    if (reply->code == RPC_LEASE_NOT_FOUND)
        return false;
    if (denied && request->with_keys && request->sender.kind == SENDER_USER)
        return true; /* that depends on the keys that the lease had at an unknown revision */
    if (reply->code == RPC_INVALID_ARGUMENT && request->with_previous)
        return true; /* a watch on a node that does not keep previous pairs */
    uint64_t floor = local || may_be_stale(operation) ? 0 : operation->floor_index;
    if (!replay_ever(self->replay, request, !denied, floor, local ? 0 : reply->revision))
        history_violated(self, "rights", operation, "%s, which is right at no entry from %llu on",
                         denied ? "denied" : "served", U(floor));
    return denied;
}

/* True: the request needs a later cluster version than the first, and the node may not have known
 * of that yet. */
static bool level_judge(history_t *self, const operation_t *operation) {
    const reply_t *reply = &operation->reply;
    const unsigned needed = operation->request.version;
    if (needed < LEVEL_BOUNDS || refused_by_node(reply->code))
        return false;
    if ((reply->code == RPC_INVALID_ARGUMENT && !reply->detail) ||
        reply->code == RPC_UNKNOWN_METHOD)
        return replay_began_below(self->replay, needed) &&
               !replay_find(self->replay, operation->request.msgid);
    if (reply->code != RPC_PERMISSION_DENIED && replay_level(self->replay) < needed)
        history_violated(self, "levels", operation, "it is served at cluster version %llu",
                         U(replay_level(self->replay)));
    return false;
}

void judge_answer(history_t *self, operation_t *operation, uint64_t memory) {
    if (operation->station.memory != memory)
        operation->floor_stale = 0;
    if (level_judge(self, operation))
        return;
    switch (request_kind(&operation->request)) {
    case METHOD_KIND_WRITE:
        write_judge(self, operation);
        break;
    case METHOD_KIND_READ:
        if (refused_by_node(operation->reply.code) || rights_judge(self, operation))
            break;
        if (method_watches(operation->request.method)) /* watching.h judges what it tells */
            floor_judge(self, operation, operation->request.from);
        else if (operation->request.method == METHOD_LEASE_GET)
            lease_judge(self, operation);
        else if (operation->request.view)
            page_judge(self, operation);
        else
            read_judge(self, operation);
        break;
    case METHOD_KIND_LOCAL:
        if (operation->request.sender.kind == SENDER_USER && refused_by_node(operation->reply.code))
            break; /* it takes storage to know a user */
        if (!rights_judge(self, operation))
            local_judge(self, operation);
        break;
    case METHOD_KIND_WATCH:
        if (operation->reply.fields & REPLY_PROGRESS)
            local_judge(self, operation);
        break;
    case METHOD_KIND_LOCK:
    case METHOD_KIND_ADMIN:
        break; /* who is a member is not the store's business */
    }
    stale_note(self, operation, memory);
}

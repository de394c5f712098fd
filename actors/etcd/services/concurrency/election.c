/* election.c: the methods Proclaim, Resign, Leader and Observe. Campaign is in lock.c. */
#include "actors/etcd/services/concurrency/candidacy.h"

/* ---- Proclaim and Resign ---- */

static const failure_t *leader_check(const Etcd__LeaderKey *leader) {
    if (!leader)
        return &failure_election_leader_missing;
    if (!leader->key.len)
        return &failure_empty_key;
    return leader->key.len > LIMIT_KEY_BYTES ? &failure_key_too_long : NULL;
}

static void proclaim_answered(void *hint, const native_answer_t *answer) {
    if (!answer->code && !field_number(&answer->fields, "succeeded"))
        task_fail(hint, &failure_election_not_leader);
    else
        task_acknowledge(hint, answer);
}

static void proclaim_begin(task_t *task) {
    const Etcd__ProclaimRequest *request = task->message;
    const failure_t *failure = leader_check(request->leader);
    if (failure) {
        task_fail(task, failure);
        return;
    }
    Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
    put.key = request->leader->key;
    put.value = request->value;
    put.lease = request->leader->lease;
    put.ignore_lease = !put.lease; /* the key must not become permanent */
    /* The revision 0 would match a missing key. */
    int64_t created = request->leader->rev ? request->leader->rev : -1;
    candidacy_change_encode(&task->request.body, slice_of(put.key), created, &put);
    task_ask(task, NATIVE_WRITE, proclaim_answered);
}

const service_t proclaim_service = {.size = sizeof(task_t), .request = proclaim_begin};

static void resign_begin(task_t *task) {
    const Etcd__LeaderKey *leader = ((const Etcd__ResignRequest *) task->message)->leader;
    const failure_t *failure = leader_check(leader);
    if (failure) {
        task_fail(task, failure);
        return;
    }
    candidacy_change_encode(&task->request.body, slice_of(leader->key), leader->rev, NULL);
    task_ask(task, NATIVE_WRITE, task_acknowledge);
}

const service_t resign_service = {.size = sizeof(task_t), .request = resign_begin};

/* ---- Leader ---- */

static void leader_send(task_t *task, Etcd__KeyValue *pair, uint64_t revision) {
    Etcd__ResponseHeader header = node_header(&task->context->node, revision);
    Etcd__LeaderResponse response = ETCD__LEADER_RESPONSE__INIT;
    response.header = &header;
    response.kv = pair;
    call_send(task->call, &response.base);
}

static void leader_read(task_t *task, const failure_t *failure) {
    const reader_t *reader = (const reader_t *) task;
    if (failure || !reader->selection.pairs.count) {
        task_fail(task, failure ? failure : &failure_election_no_leader);
        return;
    }
    leader_send(task, reader->selection.pairs.items[0], reader->revision);
    task_finish(task);
}

static void leader_begin(task_t *task) {
    candidates_t *self = (candidates_t *) task;
    if (candidates_open(self, ((const Etcd__LeaderRequest *) task->message)->name, NULL))
        range_read(&self->reader, &self->range, leader_read);
}

const service_t leader_service = {
    .size = sizeof(candidates_t), .request = leader_begin, .release = candidates_release};

/* ---- Observe ---- */

/* An observer reads the leader, and then follows the queue's changes until that key is deleted. The
 * reader's selection holds the leader's key, or nothing while the queue is empty. */

/* Returns false if there is no memory. */
static bool leader_remember(pair_list_t *leader, const Etcd__KeyValue *pair) {
    Etcd__KeyValue key = ETCD__KEY_VALUE__INIT;
    pair_list_t copy = {0};
    key.key = pair->key;
    bool added = pair_list_add(&copy, &key);
    pair_list_free(leader);
    *leader = copy;
    return added;
}

static void observed_read(task_t *task, const failure_t *failure) {
    candidates_t *self = (candidates_t *) task;
    pair_list_t *leader = &self->reader.selection.pairs;
    if (failure) {
        task_fail(task, failure);
        return;
    }
    if (leader->count)
        leader_send(task, leader->items[0], self->reader.revision);
    if (leader->count && !leader_remember(leader, leader->items[0]))
        task_fail(task, &failure_no_memory);
    else
        candidates_watch(self, span_of(self->range.key, self->range.range_end));
}

/* Reads the leader again, but not before the client has caught up. */
static void observer_restart(candidates_t *self) {
    upstream_watch_close(&self->upstream);
    self->upstream.next = 0;
    if (!call_congested(self->reader.task.call))
        range_read(&self->reader, &self->range, observed_read);
}

static void observed_changed(void *hint, elements_t changes) {
    candidates_t *self = hint;
    task_t *task = hint;
    pair_list_t *leader = &self->reader.selection.pairs;
    if (changes.count && !call_reserve(task->call, changes.bytes.size)) {
        upstream_watch_rewind(&self->upstream, changes);
        return;
    }
    for (fields_t change; elements_next_map(&changes, &change);) {
        Etcd__KeyValue pair = pair_of(&change);
        if (leader->count &&
            slice_compare(slice_of(pair.key), slice_of(leader->items[0]->key)) != 0)
            continue;
        if (!field_is(&change, "type", "put") ||
            (!leader->count && !leader_remember(leader, &pair))) {
            observer_restart(self);
            return;
        }
        leader_send(task, &pair, (uint64_t) pair.mod_revision);
    }
    call_unreserve(task->call); /* the changes may all have been of other candidates */
    if (!call_congested(task->call))
        upstream_watch_resume(&self->upstream);
}

static void observed_lost(void *hint, uint64_t compacted, const native_answer_t *refusal) {
    if (compacted)
        observer_restart(hint);
    else
        task_fail_native(hint, refusal);
}

static void observe_begin(task_t *task) {
    static const upstream_watch_handler_t handler = {.changed = observed_changed,
                                                     .ended = observed_lost};
    candidates_t *self = (candidates_t *) task;
    if (candidates_open(self, ((const Etcd__LeaderRequest *) task->message)->name, &handler))
        observer_restart(self);
}

static void observe_drained(task_t *task) {
    candidates_t *self = (candidates_t *) task;
    if (self->upstream.next)
        upstream_watch_resume(&self->upstream);
    else if (task->request.state == REQUEST_IDLE)
        observer_restart(self);
}

const service_t observe_service = {.size = sizeof(candidates_t),
                                   .stream = true,
                                   .request = observe_begin,
                                   .drained = observe_drained,
                                   .release = candidates_release};

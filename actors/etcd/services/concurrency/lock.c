/* lock.c: the methods Lock and Campaign, which wait in a queue (candidacy.h), and Unlock.
 *
 *   grant a lease --> create the key --> read the key ahead <--> wait for its deletion
 *   if none is given                           | none
 *                                              +--> check that the own key still exists --> reply
 *
 * A call that fails or is cancelled deletes its key, so that it does not block the queue until its
 * lease ends. But a key that existed before and was not seen waiting is kept, because its owner may
 * be holding the lock. If the user has lost its rights meanwhile, the port itself deletes the key.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "actors/etcd/services/concurrency/candidacy.h"
#include "actors/etcd/services/kv/kv.h"

#define IMPLICIT_LEASE_MS 60000u /* etcd's, for a request without a lease */

/* In the last two states, the key is deleted if the call does not succeed. */
typedef enum {
    KEY_UNTOUCHED, /* it has not been created, or it existed before */
    KEY_JOINING,   /* the transaction that creates it is in progress */
    KEY_CREATED,
    KEY_WAITED /* it was seen behind another key, after the right to write it was checked */
} key_state_t;

typedef struct waiter {
    candidates_t candidates;
    buffer_t key;
    Etcd__PutRequest put; /* of the key */
    Etcd__RangeRequest own;
    key_state_t key_state;
    int64_t created; /* the revision that created the key */
    uint64_t joined; /* the revision of that transaction */
} waiter_t;

static task_t *task_of(waiter_t *self) {
    return &self->candidates.reader.task;
}

static const Etcd__CampaignRequest *campaign_of(waiter_t *self) {
    return task_of(self)->service == &campaign_service ? task_of(self)->message : NULL;
}

/* ---- leaving the queue ---- */

static void withdrawn(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    if (answer->code == RPC_PERMISSION_DENIED && task->requester.sender.kind != SENDER_LOCAL) {
        task->requester.sender = (sender_t){.kind = SENDER_LOCAL};
        task_abandon(task);
    } else {
        task_free(task); /* after a failure, the key goes with its lease */
    }
}

static bool waiter_abandoned(task_t *task) {
    waiter_t *self = (waiter_t *) task;
    if (self->key_state == KEY_JOINING && native_was_sent(&task->request))
        return true; /* join_answered comes back here */
    if (self->key_state != KEY_CREATED && self->key_state != KEY_WAITED)
        return false;
    upstream_watch_close(&self->candidates.upstream);
    native_cancel(&task->request);
    candidacy_change_encode(&task->request.body, slice_of(self->put.key), self->created, NULL);
    task_ask(task, NATIVE_WRITE, withdrawn);
    return true;
}

/* ---- waiting ---- */

static void lock_reply(waiter_t *self) {
    Etcd__ResponseHeader header =
        node_header(&task_of(self)->context->node, self->candidates.reader.revision);
    Etcd__LockResponse response = ETCD__LOCK_RESPONSE__INIT;
    response.header = &header;
    response.key = self->put.key;
    task_reply(task_of(self), &response.base);
}

static void campaign_reply(waiter_t *self) {
    Etcd__ResponseHeader header = node_header(&task_of(self)->context->node, self->joined);
    Etcd__LeaderKey leader = ETCD__LEADER_KEY__INIT;
    leader.name = campaign_of(self)->name;
    leader.key = self->put.key;
    leader.rev = self->created;
    leader.lease = self->put.lease;
    Etcd__CampaignResponse response = ETCD__CAMPAIGN_RESPONSE__INIT;
    response.header = &header;
    response.leader = &leader;
    task_reply(task_of(self), &response.base);
}

static void own_key_read(task_t *task, const failure_t *failure) {
    waiter_t *self = (waiter_t *) task;
    const pair_list_t *found = &self->candidates.reader.selection.pairs;
    if (failure || !found->count || found->items[0]->create_revision != self->created)
        task_fail(task, &failure_session_expired);
    else if (campaign_of(self))
        campaign_reply(self);
    else
        lock_reply(self);
}

static void own_key_find(waiter_t *self) {
    etcd__range_request__init(&self->own);
    self->own.key = self->put.key;
    self->own.keys_only = true;
    range_read(&self->candidates.reader, &self->own, own_key_read);
}

/* A full cluster or a full node cannot make the check. If the node has stepped aside for another
 * reason, it also refuses the read that follows. */
static void right_checked(void *hint, const native_answer_t *answer) {
    if (answer->code && answer->reason != REASON_NO_SPACE && answer->reason != REASON_ASIDE)
        task_fail_native(hint, answer);
    else
        own_key_find(hint);
}

/* Waiting needs only the right to read. This transaction needs the right to write the key, but its
 * compare never holds. */
static void right_check(waiter_t *self) {
    candidacy_change_encode(&task_of(self)->request.body, slice_of(self->put.key), -1, NULL);
    task_ask(task_of(self), NATIVE_REPEATABLE, right_checked);
}

static void ahead_read(task_t *task, const failure_t *failure) {
    waiter_t *self = (waiter_t *) task;
    const pair_list_t *found = &self->candidates.reader.selection.pairs;
    if (failure) {
        task_fail(task, failure);
    } else if (found->count) {
        self->key_state = KEY_WAITED;
        candidates_watch(&self->candidates,
                         (span_t){.start = slice_of(found->items[0]->key), .single = true});
    } else if (self->key_state == KEY_WAITED && task->context->node.authenticates) {
        right_check(self);
    } else {
        own_key_find(self);
    }
}

/* Finds the youngest key that is older than the waiter's. */
static void ahead_find(waiter_t *self) {
    Etcd__RangeRequest *range = &self->candidates.range;
    upstream_watch_close(&self->candidates.upstream);
    range->sort_order = ETCD__SORT_ORDER__DESCEND;
    range->keys_only = true;
    range->max_create_revision = self->created > 1 ? self->created - 1 : -1; /* 0 is no filter */
    range_read(&self->candidates.reader, range, ahead_read);
}

static void ahead_changed(void *hint, elements_t changes) {
    waiter_t *self = hint;
    for (fields_t change; elements_next_map(&changes, &change);) {
        if (!field_is(&change, "type", "put")) {
            ahead_find(self);
            return;
        }
    }
    upstream_watch_resume(&self->candidates.upstream);
}

static void ahead_lost(void *hint, uint64_t compacted, const native_answer_t *refusal) {
    waiter_t *self = hint;
    if (compacted)
        ahead_find(self);
    else
        task_fail_native(hint, refusal);
}

/* ---- joining the queue ---- */

static void value_changed(void *hint, const native_answer_t *answer) {
    if (answer->code)
        task_fail_native(hint, answer);
    else if (!field_number(&answer->fields, "succeeded"))
        task_fail(hint, &failure_election_not_leader);
    else
        ahead_find(hint);
}

/* The key as the transaction found it, if it existed. */
static Etcd__KeyValue existing_read(const fields_t *result) {
    fields_t fields;
    elements_t results = field_elements(result, "results");
    (void) elements_next_map(&results, &fields);
    return pair_of(&fields);
}

static void join_answered(void *hint, const native_answer_t *answer) {
    waiter_t *self = hint;
    task_t *task = hint;
    Etcd__KeyValue existing = existing_read(&answer->fields);
    bool created = field_number(&answer->fields, "succeeded");
    assert(self->key_state == KEY_JOINING);
    self->joined = field_number(&answer->fields, "revision");
    self->created = created ? (int64_t) self->joined : existing.create_revision;
    self->key_state = created ? KEY_CREATED : KEY_UNTOUCHED;
    if (!task->call) {
        task_abandon(task);
    } else if (answer->code) {
        task_fail_native(task, answer);
    } else if (!created && campaign_of(self) &&
               slice_compare(slice_of(existing.value), slice_of(self->put.value)) != 0) {
        candidacy_change_encode(&task->request.body, slice_of(self->put.key), self->created,
                                &self->put);
        task_ask(task, NATIVE_WRITE, value_changed);
    } else {
        ahead_find(self);
    }
}

static void join_encode(const waiter_t *self, encoder_t *out) {
    encode_method(out, METHOD_TXN, 3);
    pack_array(&out->bytes, 1);
    encode_compare(out, slice_of(self->put.key), "created", "=", 0);
    pack_array(&out->bytes, 1);
    pack_array(&out->bytes, 2);
    put_request_encode(&self->put, out);
    pack_array(&out->bytes, 1);
    pack_array(&out->bytes, 2);
    encode_method(out, METHOD_GET, 1);
    pack_bin(&out->bytes, self->put.key.data, self->put.key.len);
    encode_options(out);
    encode_flag(out, "full", true);
    encode_options(out);
}

static void join(waiter_t *self) {
    char lease[2 * sizeof(uint64_t) + 2];
    uint64_t id = (uint64_t) self->put.lease;
    bool negative = self->put.lease < 0; /* etcd writes the id with its sign */
    snprintf(lease, sizeof lease, "%s%" PRIx64, negative ? "-" : "", negative ? -id : id);
    buffer_append(&self->key, self->candidates.range.key.data, self->candidates.range.key.len);
    buffer_append(&self->key, lease, strlen(lease));
    if (self->key.failed) {
        task_fail(task_of(self), &failure_no_memory);
        return;
    }
    self->put.key = (ProtobufCBinaryData){self->key.size, self->key.data};
    assert(self->key_state == KEY_UNTOUCHED);
    self->key_state = KEY_JOINING;
    join_encode(self, &task_of(self)->request.body);
    task_ask(task_of(self), NATIVE_WRITE, join_answered);
}

static void lease_granted(void *hint, const native_answer_t *answer) {
    waiter_t *self = hint;
    self->put.lease = (int64_t) field_number(&answer->fields, "lease");
    if (answer->code)
        task_fail_native(hint, answer);
    else
        join(self);
}

static void waiter_begin(waiter_t *self, ProtobufCBinaryData name, int64_t lease,
                         ProtobufCBinaryData value) {
    static const upstream_watch_handler_t handler = {.changed = ahead_changed, .ended = ahead_lost};
    encoder_t *body = &task_of(self)->request.body;
    if (!candidates_open(&self->candidates, name, &handler))
        return;
    etcd__put_request__init(&self->put);
    self->put.lease = lease;
    self->put.value = value;
    if (lease) {
        join(self);
        return;
    }
    encode_method(body, METHOD_LEASE_GRANT, 1);
    pack_uint(&body->bytes, IMPLICIT_LEASE_MS);
    encode_options(body);
    task_ask(task_of(self), NATIVE_WRITE, lease_granted);
}

static void waiter_release(task_t *task) {
    buffer_free(&((waiter_t *) task)->key);
    candidates_release(task);
}

static void lock_begin(task_t *task) {
    const Etcd__LockRequest *request = task->message;
    waiter_begin((waiter_t *) task, request->name, request->lease, (ProtobufCBinaryData){0});
}

const service_t lock_service = {.size = sizeof(waiter_t),
                                .request = lock_begin,
                                .abandoned = waiter_abandoned,
                                .release = waiter_release};

static void campaign_begin(task_t *task) {
    const Etcd__CampaignRequest *request = task->message;
    waiter_begin((waiter_t *) task, request->name, request->lease, request->value);
}

const service_t campaign_service = {.size = sizeof(waiter_t),
                                    .request = campaign_begin,
                                    .abandoned = waiter_abandoned,
                                    .release = waiter_release};

/* ---- Unlock ---- */

static void unlock_begin(task_t *task) {
    Etcd__DeleteRangeRequest deletion = ETCD__DELETE_RANGE_REQUEST__INIT;
    deletion.key = ((const Etcd__UnlockRequest *) task->message)->key;
    if (!deletion.key.len) {
        task_fail(task, &failure_empty_key);
        return;
    }
    delete_request_encode(&deletion, &task->request.body);
    task_ask(task, NATIVE_WRITE, task_acknowledge);
}

const service_t unlock_service = {.size = sizeof(task_t), .request = unlock_begin};

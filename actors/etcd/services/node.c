/* node.c: see node.h. */
#include "actors/etcd/services/node.h"

#include "broker/base/minmax.h"

#define CUT_OFF_MS 3000u
#define PAUSE_MS 1000u /* more time between two turns is a pause of this process */
#define FIRST_RETRY_MS 250u

static void node_ask(node_t *self, native_request_t *request, native_answered_fn *answered) {
    native_ask(self->native, &self->requester, request, NATIVE_REPEATABLE, answered, self);
}

/* ---- the first revision ---- */

static void ready_set(node_t *self, bool ready) {
    self->ready = ready;
    native_admit(self->native, ready ? NEEDS_REVISION : NEEDS_CLUSTER);
}

static void first_written(void *hint, const native_answer_t *answer) {
    if (!answer->code && field_number(&answer->fields, "revision"))
        ready_set(hint, true);
}

static void first_operation_encode(encoder_t *body, method_t method) {
    pack_array(&body->bytes, 2);
    encode_method(body, method, method == METHOD_PUT ? 2 : 1);
    pack_str(&body->bytes, NODE_FIRST_KEY);
    if (method == METHOD_PUT)
        pack_str(&body->bytes, "");
    encode_options(body);
}

/* Every node sends the same `client` and `seq`, so the transaction is applied only once. */
static void first_write(node_t *self) {
    encoder_t *body = &self->first.body;
    encode_method(body, METHOD_TXN, 3);
    pack_array(&body->bytes, 1);
    encode_compare(body, slice_of_text(NODE_FIRST_KEY), "index", "=", 0);
    pack_array(&body->bytes, 2);
    first_operation_encode(body, METHOD_PUT);
    first_operation_encode(body, METHOD_DELETE);
    pack_array(&body->bytes, 0);
    encode_options(body);
    encode_option(body, "client");
    pack_str(&body->bytes, NODE_FIRST_KEY);
    encode_number(body, "seq", 1);
    node_ask(self, &self->first, first_written);
}

static void first_read_answered(void *hint, const native_answer_t *answer) {
    if (answer->code)
        return; /* a later turn starts over */
    if (field_number(&answer->fields, "revision"))
        ready_set(hint, true);
    else
        first_write(hint);
}

/* A node at revision 0 may merely be behind, so a linearizable read decides. */
static void first_read(node_t *self) {
    if (self->ready || !self->called || !self->cluster || self->first.state != REQUEST_IDLE ||
        self->timeouts->now_ms < self->first_ms)
        return;
    self->first_ms = self->timeouts->now_ms + FIRST_RETRY_MS;
    encode_method(&self->first.body, METHOD_EXISTS, 1);
    pack_str(&self->first.body.bytes, NODE_FIRST_KEY);
    encode_options(&self->first.body);
    node_ask(self, &self->first, first_read_answered);
}

void node_called(node_t *self) {
    self->called = true;
    first_read(self);
}

/* ---- the facts ---- */

static void raise_to(uint64_t *highest, uint64_t value) {
    *highest = MAX_OF(value, *highest);
}

void node_update(node_t *self, const gateway_facts_t *facts) {
    if (facts->cluster && facts->cluster != self->cluster) {
        self->cluster = facts->cluster;
        self->term = self->revision = 1;
        ready_set(self, false);
    }
    uint64_t passed_ms = MIN_OF(self->timeouts->now_ms - self->updated_ms, PAUSE_MS);
    self->updated_ms = self->timeouts->now_ms;
    self->leaderless_ms = self->leader || facts->leader ? 0 : self->leaderless_ms + passed_ms;
    if (facts->policy != ETCD_POLICY_UNKNOWN)
        self->authenticates = facts->policy == ETCD_POLICY_LOGINS;
    self->id = facts->node;
    self->leader = facts->leader;
    raise_to(&self->term, facts->term);
    raise_to(&self->revision, facts->revision);
    self->disk_awaited = facts->disk_awaited;
    self->availability = facts->availability;
    if (facts->cluster && facts->revision)
        ready_set(self, true);
    first_read(self);
}

void node_start(node_t *self) {
    self->requester = (requester_t){.sender.kind = SENDER_LOCAL, .needs = NEEDS_NOTHING};
    self->revision = 1;
    self->updated_ms = self->timeouts->now_ms;
}

void node_stop(node_t *self) {
    native_cancel(&self->first);
}

bool node_has_leader(const node_t *self) {
    return self->leader != 0;
}

bool node_is_cut_off(const node_t *self) {
    return self->leaderless_ms > CUT_OFF_MS ||
           (self->availability == AVAILABILITY_STALLED && !self->disk_awaited);
}

Etcd__ResponseHeader node_header(node_t *self, uint64_t revision) {
    Etcd__ResponseHeader header = ETCD__RESPONSE_HEADER__INIT;
    raise_to(&self->revision, revision);
    header.cluster_id = self->cluster;
    header.member_id = self->id;
    header.revision = (int64_t) (revision ? revision : self->revision);
    header.raft_term = self->term;
    return header;
}

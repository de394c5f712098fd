/* node.c: see node.h. */
#include "actors/etcd/services/node.h"

#include "broker/base/minmax.h"

/* Time without a leader is counted in polls, so that a pause of this process does not count. */
#define STARTING_POLL_MS 20u /* because gRPC clients are waiting */
#define SILENT_MS 1000u
#define CUT_OFF_MS 3000u
#define GATEWAY_DOWN_MS 10000u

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
        return; /* the next status starts over */
    if (field_number(&answer->fields, "revision"))
        ready_set(hint, true);
    else
        first_write(hint);
}

/* A node at revision 0 may merely be behind, so a linearizable read decides. */
static void first_read(node_t *self) {
    if (self->ready || !self->called || !self->cluster || self->first.state != REQUEST_IDLE)
        return;
    encode_method(&self->first.body, METHOD_EXISTS, 1);
    pack_str(&self->first.body.bytes, NODE_FIRST_KEY);
    encode_options(&self->first.body);
    node_ask(self, &self->first, first_read_answered);
}

void node_called(node_t *self) {
    self->called = true;
    first_read(self);
}

/* ---- the status ---- */

static void raise_to(uint64_t *highest, uint64_t value) {
    *highest = MAX_OF(value, *highest);
}

void node_update(node_t *self, const fields_t *status) {
    uint64_t cluster = field_number(status, "cluster"), revision = field_number(status, "revision");
    if (cluster && cluster != self->cluster) {
        self->cluster = cluster;
        self->term = self->revision = 1;
        ready_set(self, false);
    }
    if (field_bytes(status, "etcd_logins").size) {
        self->logins_known = true;
        self->authenticates = field_is(status, "etcd_logins", "on");
    }
    self->id = field_number(status, "node");
    self->version = field_number(status, "level");
    self->leader = field_number(status, "leader");
    raise_to(&self->term, field_number(status, "term"));
    raise_to(&self->revision, revision);
    self->disk_awaited = field_is(status, "storage", "waiting");
    self->unanswered_ms = 0;
    if (self->leader)
        self->leaderless_ms = 0;
    /* A restart of the gateway alone does not close the port. */
    availability_t availability = availability_parse(field_bytes(status, "availability"));
    if (availability != AVAILABILITY_STARTING || !availability_is_open(self->availability))
        self->availability = availability;
    if (cluster && revision)
        ready_set(self, true);
    first_read(self);
}

static void status_answered(void *hint, const native_answer_t *answer) {
    if (!answer->code)
        node_update(hint, &answer->fields);
}

static void status_ask(node_t *self) {
    encode_method(&self->status.body, METHOD_STATUS, 0);
    encode_options(&self->status.body);
    node_ask(self, &self->status, status_answered);
}

static void poll_due(void *hint) {
    node_t *self = hint;
    unsigned poll_ms =
        self->availability == AVAILABILITY_STARTING ? STARTING_POLL_MS : NODE_POLL_MS;
    timeout_start(&self->poll, self->timeouts, poll_ms, poll_due, self);
    if (self->status.state == REQUEST_IDLE)
        status_ask(self);
    if (self->leaderless_ms <= CUT_OFF_MS)
        self->leaderless_ms += poll_ms;
    /* If the actors are threads, a failed disk ends the gateway too, so it cannot report that. */
    if (self->unanswered_ms < GATEWAY_DOWN_MS)
        self->unanswered_ms += poll_ms;
    else if (availability_is_open(self->availability))
        self->availability = AVAILABILITY_STORAGE_DOWN;
    if (node_is_cut_off(self))
        self->leader_lost(self->hint);
}

void node_start(node_t *self) {
    self->requester = (requester_t){.sender.kind = SENDER_LOCAL, .needs = NEEDS_NOTHING};
    self->revision = 1;
    poll_due(self);
}

void node_stop(node_t *self) {
    timeout_stop(&self->poll);
    native_cancel(&self->status);
    native_cancel(&self->first);
}

bool node_has_leader(const node_t *self) {
    return self->leader && self->leaderless_ms <= SILENT_MS;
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

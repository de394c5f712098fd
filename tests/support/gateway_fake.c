/* gateway_fake.c: see gateway_fake.h. Failures in it are test failures: it asserts. */
#include "tests/support/gateway_fake.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zmq.h>

#include "broker/error.h"

#define FRAMES_MAX 8

static void *gateway_run(void *arg);

gateway_t *gateway_start(gateway_script_fn *script, unsigned port) {
    return gateway_start_as(script, port, &(gateway_status_t){0});
}

gateway_t *gateway_start_as(gateway_script_fn *script, unsigned port,
                            const gateway_status_t *status) {
    gateway_t *self = calloc(1, sizeof *self);
    assert(self);
    const int none = 0;
    char endpoint[64], control[64];
    size_t size = sizeof endpoint;
    self->script = script;
    self->status = *status;
    self->context = zmq_ctx_new();
    self->socket = zmq_socket(self->context, ZMQ_ROUTER);
    zmq_setsockopt(self->socket, ZMQ_LINGER, &none, sizeof none);
    snprintf(endpoint, sizeof endpoint, "tcp://127.0.0.1:%u", port);
    int rc = zmq_bind(self->socket, port ? endpoint : "tcp://127.0.0.1:*");
    assert(rc == 0);
    rc = zmq_getsockopt(self->socket, ZMQ_LAST_ENDPOINT, endpoint, &size);
    assert(rc == 0);
    snprintf(self->address, sizeof self->address, "%s", endpoint + strlen("tcp://"));
    snprintf(control, sizeof control, "inproc://control");
    self->control = zmq_socket(self->context, ZMQ_PAIR);
    rc = zmq_bind(self->control, control);
    assert(rc == 0);
    pthread_mutex_init(&self->lock, NULL);
    rc = pthread_create(&self->thread, NULL, gateway_run, self);
    assert(rc == 0);
    return self;
}

void gateway_stop(gateway_t **self) {
    gateway_t *gateway = *self;
    *self = NULL;
    zmq_send(gateway->control, "", 0, 0);
    pthread_join(gateway->thread, NULL);
    zmq_close(gateway->control);
    zmq_ctx_term(gateway->context);
    pthread_mutex_destroy(&gateway->lock);
    free(gateway);
}

static void request_log(gateway_t *self, const request_t *request, int decoded) {
    pthread_mutex_lock(&self->lock);
    if (decoded == DRAX_EAGAIN) { /* a notification */
        self->credit += request->credit;
        pthread_mutex_unlock(&self->lock);
        return;
    }
    if (decoded != 0)
        self->malformed++;
    assert(self->count < GATEWAY_LOG);
    gateway_entry_t *entry = &self->log[self->count++];
    entry->method = request->method;
    entry->seq = request->seq;
    entry->from = request->from;
    entry->watch = request->watch;
    entry->client_size = request->client.size;
    if (request->client.size > 0)
        memcpy(entry->client, request->client.data, request->client.size);
    size_t size =
        request->key.size < sizeof entry->key - 1 ? request->key.size : sizeof entry->key - 1;
    if (size > 0)
        memcpy(entry->key, request->key.data, size);
    pthread_mutex_unlock(&self->lock);
}

/* The envelope of a request, then the answer. */
static void answer_send(gateway_t *self, zmq_msg_t *frames, size_t count, const buffer_t *answer) {
    for (size_t i = 0; i + 1 < count; i++)
        zmq_send(self->socket, zmq_msg_data(&frames[i]), zmq_msg_size(&frames[i]), ZMQ_SNDMORE);
    if (self->extra_frame)
        zmq_send(self->socket, self->extra_frame, 1, ZMQ_SNDMORE);
    zmq_send(self->socket, answer->data, answer->size, 0);
}

static void status_pack(const gateway_status_t *status, uint32_t msgid, buffer_t *out) {
    size_t count = 0;
    while (count < GATEWAY_MEMBERS && status->members[count][0])
        count++;
    answer_begin(out, msgid, 7);
    pack_str(out, "version");
    pack_str(out, DRAX_VERSION);
    answer_number(out, "cluster", status->cluster);
    answer_number(out, "node", status->node);
    answer_number(out, "revision", status->revision);
    answer_number(out, "members_index", status->members_index);
    pack_str(out, "leader");
    if (status->leaderless)
        pack_nil(out);
    else
        pack_uint(out, 1);
    pack_str(out, "members");
    pack_array(out, count);
    for (size_t i = 0; i < count; i++) {
        pack_map(out, 2);
        answer_number(out, "id", i + 1);
        pack_str(out, "addr");
        pack_str(out, status->members[i]);
    }
}

static gateway_action_t members_answer(gateway_t *self, const request_t *request, buffer_t *out) {
    pthread_mutex_lock(&self->lock);
    bool known = self->status.cluster != 0;
    self->members_told += known;
    if (self->status.denied)
        answer_failure(out, request->msgid, "PERMISSION_DENIED", "no such user");
    else
        status_pack(&self->status, request->msgid, out);
    pthread_mutex_unlock(&self->lock);
    return known ? GATEWAY_ANSWER : GATEWAY_SILENT;
}

/* Answers one message; false when the gateway is to die. */
static bool request_serve(gateway_t *self) {
    zmq_msg_t frames[FRAMES_MAX];
    size_t count = 0;
    bool alive = true;
    do {
        assert(count < FRAMES_MAX);
        zmq_msg_init(&frames[count]);
        if (zmq_msg_recv(&frames[count], self->socket, 0) < 0)
            return true;
    } while (zmq_msg_more(&frames[count++]));
    slice_t payload = {zmq_msg_data(&frames[count - 1]), zmq_msg_size(&frames[count - 1])};
    request_t request;
    rpc_error_t error;
    buffer_t out = {0};
    int decoded = request_decode(payload, &request, &error);
    bool members = decoded == 0 && request.msgid == GATEWAY_MSGID_MEMBERS;
    gateway_script_fn *script = members ? members_answer : self->script;
    if (!members)
        request_log(self, &request, decoded);
    bool refused = decoded != 0 && decoded != DRAX_EAGAIN;
    if (refused)
        answer_failure(&out, request.msgid, rpc_code_name(error.code), error.text);
    self->payload = payload;
    gateway_action_t otherwise = refused ? GATEWAY_ANSWER : GATEWAY_SILENT;
    switch (decoded == 0 ? script(self, &request, &out) : otherwise) {
    case GATEWAY_ANSWER:
        for (int times = self->repeat ? 2 : 1; times > 0; times--)
            answer_send(self, frames, count, &out);
        for (size_t i = 0; i < self->follow_count; i++)
            answer_send(self, frames, count, &self->follow[i]);
        break;
    case GATEWAY_SILENT:
        break;
    case GATEWAY_DIE:
        alive = false;
        break;
    }
    for (size_t i = 0; i < count; i++)
        zmq_msg_close(&frames[i]);
    for (size_t i = 0; i < self->follow_count; i++)
        buffer_free(&self->follow[i]);
    self->follow_count = 0;
    buffer_free(&out);
    return alive;
}

static void *gateway_run(void *arg) {
    gateway_t *self = arg;
    void *control = zmq_socket(self->context, ZMQ_PAIR);
    int rc = zmq_connect(control, "inproc://control");
    assert(rc == 0);
    bool alive = true;
    for (;;) {
        zmq_pollitem_t items[] = {{.socket = control, .events = ZMQ_POLLIN},
                                  {.socket = self->socket, .events = ZMQ_POLLIN}};
        zmq_poll(items, alive ? 2 : 1, -1);
        if (items[0].revents)
            break;
        if (alive && items[1].revents && !request_serve(self)) {
            zmq_close(self->socket);
            alive = false;
        }
    }
    if (alive)
        zmq_close(self->socket);
    zmq_close(control);
    return NULL;
}

void gateway_status_set(gateway_t *self, const gateway_status_t *status) {
    pthread_mutex_lock(&self->lock);
    self->status = *status;
    pthread_mutex_unlock(&self->lock);
}

void gateway_members_set(gateway_t *self, uint64_t cluster, uint64_t index, const char *member) {
    gateway_status_t status = {.cluster = cluster, .members_index = index};
    status.node = strcmp(member, self->address) == 0 ? 1 : 2;
    snprintf(status.members[0], sizeof status.members[0], "%s", member);
    gateway_status_set(self, &status);
}

size_t gateway_members_told(gateway_t *self) {
    pthread_mutex_lock(&self->lock);
    size_t told = self->members_told;
    pthread_mutex_unlock(&self->lock);
    return told;
}

size_t gateway_count(gateway_t *self) {
    pthread_mutex_lock(&self->lock);
    size_t count = self->count;
    pthread_mutex_unlock(&self->lock);
    return count;
}

uint64_t gateway_credit(gateway_t *self) {
    pthread_mutex_lock(&self->lock);
    uint64_t credit = self->credit;
    pthread_mutex_unlock(&self->lock);
    return credit;
}

gateway_entry_t gateway_entry(gateway_t *self, size_t at) {
    pthread_mutex_lock(&self->lock);
    assert(at < self->count);
    gateway_entry_t entry = self->log[at];
    pthread_mutex_unlock(&self->lock);
    return entry;
}

void answer_begin(buffer_t *out, uint32_t msgid, size_t fields) {
    pack_array(out, 4);
    pack_uint(out, 1);
    pack_uint(out, msgid);
    pack_nil(out);
    pack_map(out, fields);
}

void answer_number(buffer_t *out, const char *name, uint64_t number) {
    pack_str(out, name);
    pack_uint(out, number);
}

void answer_failure(buffer_t *out, uint32_t msgid, const char *code, const char *text) {
    pack_array(out, 4);
    pack_uint(out, 1);
    pack_uint(out, msgid);
    pack_array(out, 2);
    pack_str(out, code);
    pack_str(out, text);
    pack_nil(out);
}

static void put_answer(const request_t *request, buffer_t *out) {
    answer_begin(out, request->msgid, 2);
    pack_str(out, "index");
    pack_uint(out, request->seq);
    pack_str(out, "revision");
    pack_uint(out, request->seq + 100);
}

static void pairs_answer(const request_t *request, buffer_t *out) {
    answer_begin(out, request->msgid, 4);
    pack_str(out, "pairs");
    pack_array(out, 2);
    for (unsigned i = 0; i < 2; i++) {
        pack_map(out, 3);
        pack_str(out, "key");
        pack_key(out, i ? "d/\xff" : "d/a", 3);
        pack_str(out, "value");
        pack_bin(out, "value", i ? 0 : 5);
        pack_str(out, "index");
        pack_uint(out, 7 + i);
    }
    pack_str(out, "more");
    pack_bool(out, true);
    pack_str(out, "count");
    pack_uint(out, 9);
    pack_str(out, "revision");
    pack_uint(out, 12);
}

gateway_action_t gateway_serve(gateway_t *self, const request_t *request, buffer_t *out) {
    (void) self;
    switch (request->method) {
    case METHOD_PUT:
    case METHOD_ATOMIC_PUT:
        put_answer(request, out);
        break;
    case METHOD_LIST:
    case METHOD_RANGE:
        pairs_answer(request, out);
        break;
    case METHOD_GET:
        answer_begin(out, request->msgid, 5);
        pack_str(out, "key");
        pack_key(out, request->key.data, request->key.size);
        pack_str(out, "value");
        pack_bin(out, "hello", 5);
        pack_str(out, "index");
        pack_uint(out, 3);
        pack_str(out, "revision");
        pack_uint(out, 4);
        pack_str(out, "ttl_ms");
        pack_uint(out, 500);
        break;
    default:
        answer_begin(out, request->msgid, 1);
        pack_str(out, "method");
        pack_str(out, method_name(request->method));
        break;
    }
    return GATEWAY_ANSWER;
}

gateway_action_t gateway_silent(gateway_t *self, const request_t *request, buffer_t *out) {
    (void) self, (void) request, (void) out;
    return GATEWAY_SILENT;
}

gateway_action_t gateway_die(gateway_t *self, const request_t *request, buffer_t *out) {
    (void) self, (void) request, (void) out;
    return GATEWAY_DIE;
}

gateway_action_t gateway_unavailable(gateway_t *self, const request_t *request, buffer_t *out) {
    (void) self;
    answer_failure(out, request->msgid, "UNAVAILABLE", "no leader");
    return GATEWAY_ANSWER;
}

gateway_action_t gateway_timeout(gateway_t *self, const request_t *request, buffer_t *out) {
    (void) self;
    answer_failure(out, request->msgid, "TIMEOUT", "too slow");
    return GATEWAY_ANSWER;
}

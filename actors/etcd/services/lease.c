/* lease.c: the methods of the Lease service. An etcd lease is a native lease. Its id is the native
 * number, or the native alias if the client has chosen it. */
#include <stdlib.h>

#include "actors/etcd/services/kv/pairs.h"
#include "actors/etcd/services/task.h"
#include "broker/base/array.h"
#include "broker/base/minmax.h"

#define TTL_MIN_S 2          /* etcd's with its default settings; a shorter TTL is raised to it */
#define TTL_MAX_S 9000000000 /* etcd's */
/* In flight for one stream, and so able to share a sync. Several times as many take so many syncs
 * of a slow disk that the last ones time out. */
#define RENEWALS_MAX 1024u
#define RENEWAL_BYTES 768u /* with the body of its native request, and that request's slot */

static void lease_request_encode(encoder_t *out, method_t method, int64_t lease) {
    encode_method(out, method, 1);
    encode_lease(out, lease);
    encode_options(out);
}

static int64_t field_seconds(const fields_t *fields, const char *name) {
    return (int64_t) (field_number(fields, name) / 1000);
}

/* ---- LeaseGrant and LeaseRevoke ---- */

static void grant_answered(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    const Etcd__LeaseGrantRequest *request = task->message;
    if (answer->code == RPC_KEY_EXISTS) {
        task_fail(task, &failure_lease_exists);
        return;
    }
    if (answer->code) {
        task_fail_native(task, answer);
        return;
    }
    Etcd__ResponseHeader header = task_header(task, &answer->fields);
    Etcd__LeaseResponse response = ETCD__LEASE_RESPONSE__INIT;
    response.header = &header;
    response.id = request->id ? request->id : field_lease(&answer->fields);
    response.ttl = field_seconds(&answer->fields, "ttl_ms");
    task_reply(task, &response.base);
}

static void grant_begin(task_t *task) {
    const Etcd__LeaseGrantRequest *request = task->message;
    encoder_t *body = &task->request.body;
    if (request->ttl > TTL_MAX_S) {
        task_fail(task, &failure_lease_too_long);
        return;
    }
    encode_method(body, METHOD_LEASE_GRANT, 1);
    pack_uint(&body->bytes, 1000 * (uint64_t) MAX_OF(request->ttl, TTL_MIN_S));
    encode_options(body);
    encode_flag(body, "full", true);
    if (request->id) {
        encode_option(body, "alias");
        encode_alias(body, request->id);
    }
    task_ask(task, NATIVE_WRITE, grant_answered);
}

const service_t lease_grant_service = {.size = sizeof(task_t), .request = grant_begin};

static void revoke_begin(task_t *task) {
    const Etcd__LeaseRequest *request = task->message;
    lease_request_encode(&task->request.body, METHOD_LEASE_REVOKE, request->id);
    task_ask(task, NATIVE_WRITE, task_acknowledge);
}

const service_t lease_revoke_service = {.size = sizeof(task_t), .request = revoke_begin};

/* ---- LeaseKeepAlive ---- */

/* A renewal goes through the log, so those of a stream overlap. Their responses stay in order. */
typedef struct renewal {
    struct keeper *keeper;
    native_request_t request;
    int64_t lease, ttl;
    uint64_t revision;
    STAILQ_ENTRY(renewal) link;
} renewal_t;

typedef struct keeper {
    task_t task;
    STAILQ_HEAD(, renewal) renewals;
    size_t count, kept_bytes;
    bool requests_ended;
} keeper_t;

static void renewal_drop_first(keeper_t *self) {
    renewal_t *renewal = STAILQ_FIRST(&self->renewals);
    STAILQ_REMOVE_HEAD(&self->renewals, link);
    self->count--;
    native_cancel(&renewal->request);
    free(renewal);
}

static void keeper_continue(keeper_t *self) {
    while (self->count && STAILQ_FIRST(&self->renewals)->request.state == REQUEST_IDLE) {
        const renewal_t *renewal = STAILQ_FIRST(&self->renewals);
        Etcd__ResponseHeader header = node_header(&self->task.context->node, renewal->revision);
        Etcd__LeaseResponse response = ETCD__LEASE_RESPONSE__INIT;
        response.header = &header;
        response.id = renewal->lease;
        response.ttl = renewal->ttl;
        call_send(self->task.call, &response.base);
        renewal_drop_first(self);
    }
    if (self->requests_ended && !self->count) {
        task_finish(&self->task);
        return;
    }
    bool fits = task_keep(&self->task, &self->kept_bytes, self->count * RENEWAL_BYTES);
    /* Watches and locks are refused without this memory, while renewals can wait. */
    size_t most = call_kept_is_short(self->task.call) ? RENEWALS_MAX / 16 : RENEWALS_MAX;
    call_pause(self->task.call, self->count >= most || !fits);
}

/* A renewal also answers the earlier ones of its lease that are still open. On a slow disk, one
 * that has timed out and is being retried would otherwise hold back all later responses, and the
 * client would give up a lease that was renewed. */
static void earlier_renewals_answer(const renewal_t *self) {
    renewal_t *earlier = STAILQ_FIRST(&self->keeper->renewals);
    for (; earlier != self; earlier = STAILQ_NEXT(earlier, link)) {
        if (earlier->lease != self->lease || earlier->request.state == REQUEST_IDLE)
            continue;
        native_cancel(&earlier->request);
        earlier->ttl = self->ttl;
        earlier->revision = self->revision;
    }
}

/* A lease that is gone is not an error: its TTL is 0. */
static void renewal_answered(void *hint, const native_answer_t *answer) {
    renewal_t *self = hint;
    if (answer->code && answer->code != RPC_LEASE_NOT_FOUND) {
        task_fail_native(&self->keeper->task, answer);
        return;
    }
    self->ttl = field_seconds(&answer->fields, "ttl_ms");
    self->revision = field_number(&answer->fields, "revision");
    earlier_renewals_answer(self);
    keeper_continue(self->keeper);
}

static void keep_alive_request(task_t *task) {
    keeper_t *self = (keeper_t *) task;
    const Etcd__LeaseRequest *request = task->message;
    renewal_t *renewal = calloc(1, sizeof *renewal);
    if (!renewal) {
        task_fail(task, &failure_no_memory);
        return;
    }
    if (!self->count++)
        STAILQ_INIT(&self->renewals);
    STAILQ_INSERT_TAIL(&self->renewals, renewal, link);
    renewal->keeper = self;
    renewal->lease = request->id;
    lease_request_encode(&renewal->request.body, METHOD_LEASE_KEEPALIVE, request->id);
    encode_flag(&renewal->request.body, "full", true);
    task_send(task, &renewal->request, NATIVE_REPEATABLE, renewal_answered, renewal);
    keeper_continue(self);
}

static void keep_alive_requests_ended(task_t *task) {
    keeper_t *self = (keeper_t *) task;
    self->requests_ended = true;
    keeper_continue(self);
}

static void keep_alive_release(task_t *task) {
    keeper_t *self = (keeper_t *) task;
    while (self->count)
        renewal_drop_first(self);
}

const service_t lease_keep_alive_service = {.size = sizeof(keeper_t),
                                            .stream = true,
                                            .access = ACCESS_RENEWAL,
                                            .request = keep_alive_request,
                                            .requests_ended = keep_alive_requests_ended,
                                            .release = keep_alive_release};

/* ---- LeaseTimeToLive ---- */

typedef struct inspection {
    task_t task;
    buffer_t names;            /* the attached keys, one after the other */
    ProtobufCBinaryData *keys; /* only their lengths, until the last page has arrived */
    size_t count, capacity, held_bytes;
} inspection_t;

static void inspection_answered(void *hint, const native_answer_t *answer);

static void inspection_ask(inspection_t *self, slice_t after) {
    const Etcd__LeaseTimeToLiveRequest *request = self->task.message;
    encoder_t *body = &self->task.request.body;
    lease_request_encode(body, METHOD_LEASE_GET, request->id);
    encode_flag(body, "with_keys", request->keys);
    if (after.size) {
        encode_option(body, "after");
        pack_bin(&body->bytes, after.data, after.size);
    }
    task_ask(&self->task, NATIVE_REPEATABLE, inspection_answered);
}

/* A lease that is gone is not an error: its TTL is -1. */
static void inspection_reply(inspection_t *self, const native_answer_t *answer) {
    Etcd__ResponseHeader header = task_header(&self->task, &answer->fields);
    Etcd__LeaseTimeToLiveResponse response = ETCD__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    response.header = &header;
    response.id = ((const Etcd__LeaseTimeToLiveRequest *) self->task.message)->id;
    response.ttl = answer->code ? -1 : field_seconds(&answer->fields, "ttl_ms");
    response.grantedttl = field_seconds(&answer->fields, "granted_ms");
    response.keys = self->keys;
    response.n_keys = answer->code ? 0 : self->count;
    for (size_t i = 0, offset = 0; i < self->count; offset += self->keys[i++].len)
        self->keys[i].data = self->names.data + offset;
    task_reply(&self->task, &response.base);
}

static void inspection_answered(void *hint, const native_answer_t *answer) {
    inspection_t *self = hint;
    if (answer->code && answer->code != RPC_LEASE_NOT_FOUND) {
        task_fail_native(&self->task, answer);
        return;
    }
    elements_t attached = field_elements(&answer->fields, "attached");
    bool room = ARRAY_RESERVE(self->keys, self->capacity, self->count + attached.count);
    slice_t key = {NULL, 0};
    while (room && attached.count) {
        key = elements_next_bytes(&attached);
        buffer_append(&self->names, key.data, key.size);
        self->keys[self->count++].len = key.size;
    }
    size_t bytes = self->names.capacity + self->capacity * sizeof *self->keys;
    if (!room || self->names.failed)
        task_fail(&self->task, &failure_no_memory);
    else if (!key.size || !field_number(&answer->fields, "more"))
        inspection_reply(self, answer);
    else if (task_hold(&self->task, &self->held_bytes, bytes))
        inspection_ask(self, key);
}

static void time_to_live_begin(task_t *task) {
    inspection_ask((inspection_t *) task, (slice_t){NULL, 0});
}

static void time_to_live_release(task_t *task) {
    inspection_t *self = (inspection_t *) task;
    buffer_free(&self->names);
    free(self->keys);
}

const service_t lease_time_to_live_service = {
    .size = sizeof(inspection_t), .request = time_to_live_begin, .release = time_to_live_release};

/* ---- LeaseLeases ---- */

typedef struct listing {
    task_t task;
    Etcd__LeaseStatus *leases;
    int64_t from; /* the native number at which the next page begins */
    size_t count, capacity, held_bytes;
} listing_t;

static void listing_answered(void *hint, const native_answer_t *answer);

static void listing_ask(task_t *task) {
    const listing_t *self = (const listing_t *) task;
    encoder_t *body = &task->request.body;
    encode_method(body, METHOD_LEASE_LIST, 0);
    encode_options(body);
    encode_flag(body, "full", true);
    encode_number(body, "from", self->from);
    task_ask(task, NATIVE_REPEATABLE, listing_answered);
}

static void listing_reply(listing_t *self, const fields_t *result) {
    Etcd__LeaseStatus **leases =
        (Etcd__LeaseStatus **) calloc(self->count + 1, sizeof(Etcd__LeaseStatus *));
    if (!leases) {
        task_fail(&self->task, &failure_no_memory);
        return;
    }
    for (size_t i = 0; i < self->count; i++)
        leases[i] = &self->leases[i];
    Etcd__ResponseHeader header = task_header(&self->task, result);
    Etcd__LeaseLeasesResponse response = ETCD__LEASE_LEASES_RESPONSE__INIT;
    response.header = &header;
    response.leases = leases;
    response.n_leases = self->count;
    task_reply(&self->task, &response.base);
    free((void *) leases);
}

static void listing_answered(void *hint, const native_answer_t *answer) {
    listing_t *self = hint;
    if (answer->code) {
        task_fail_native(&self->task, answer);
        return;
    }
    elements_t leases = field_elements(&answer->fields, "leases");
    if (!ARRAY_RESERVE(self->leases, self->capacity, self->count + leases.count)) {
        task_fail(&self->task, &failure_no_memory);
        return;
    }
    for (fields_t lease; elements_next_map(&leases, &lease); self->count++) {
        etcd__lease_status__init(&self->leases[self->count]);
        self->leases[self->count].id = field_lease(&lease);
        self->from = (int64_t) field_number(&lease, "lease") + 1;
    }
    if (!field_number(&answer->fields, "more"))
        listing_reply(self, &answer->fields);
    else if (task_hold(&self->task, &self->held_bytes, self->capacity * sizeof *self->leases))
        listing_ask(&self->task);
}

static void listing_release(task_t *task) {
    free(((listing_t *) task)->leases);
}

const service_t lease_leases_service = {
    .size = sizeof(listing_t), .request = listing_ask, .release = listing_release};

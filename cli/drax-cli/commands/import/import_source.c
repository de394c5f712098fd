/* import_source.c: reads keys and leases from etcd (see import_etcd.h). It never writes to etcd. */
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "actors/etcd/transport/etcd.pb-c.h"
#include "broker/base/array.h"
#include "broker/base/clock.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/import/import_etcd.h"

#define RETRY_PAUSE_MS 200
/* A page's size is not known in advance. So pages begin short, and grow while they are small. */
#define PAGE_FIRST_KEYS 16
#define PAGE_MOST_KEYS 1024
#define PAGE_SMALL_BYTES (2u << 20)
#define PAGE_SHRINK_FACTOR 16

#define PATH_ROW(id, name, shape, Request, request, grpc, json) [ETCD_METHOD_##id] = (grpc),
static const char *const paths[] = {ETCD_METHODS(PATH_ROW)};

/* ---- calls ---- */

static int exit_code(const migration_t *self, int status) {
    switch (status) {
    case GRPC_NO_SYSTEM:
        return EXIT_SYSTEM;
    case GRPC_MISCONFIGURED:
        return EXIT_CONFIG;
    case GRPC_UNREACHABLE:
    case GRPC_UNAVAILABLE:
        return EXIT_UNAVAILABLE;
    case GRPC_INVALID_ARGUMENT: /* etcd's code for a missing login, and for a wrong password */
        return self->reached ? EXIT_PROTOCOL : EXIT_DENIED;
    case GRPC_PERMISSION_DENIED:
    case GRPC_UNAUTHENTICATED:
        return EXIT_DENIED;
    default:
        return EXIT_PROTOCOL;
    }
}

static const char *advice(const migration_t *self, int code) {
    if (code == EXIT_DENIED)
        return self->settings->user ? " (check --etcd-user, and that the user may read all keys "
                                      "or those of --prefix)"
                                    : " (log in with --etcd-user)";
    bool connecting = !self->reached && (code == EXIT_CONFIG || code == EXIT_UNAVAILABLE);
    return connecting ? " (check the URL, and for TLS --etcd-ca, --etcd-cert and --etcd-key)" : "";
}

bool source_status_check(migration_t *self, int status) {
    if (status == GRPC_OK)
        return true;
    int code = exit_code(self, status);
    return migration_fail(self, code, "cannot read from etcd: %s%s", grpc_problem(self->etcd),
                          advice(self, code));
}

static int login(migration_t *self) {
    Etcd__AuthenticateRequest message = ETCD__AUTHENTICATE_REQUEST__INIT;
    message.name = (char *) self->settings->user;
    message.password = (char *) self->settings->password;
    const grpc_request_t request = {paths[ETCD_METHOD_AUTHENTICATE], &message.base,
                                    &etcd__authenticate_response__descriptor};
    int status;
    Etcd__AuthenticateResponse *response = grpc_call(self->etcd, &request, NULL, &status);
    if (!response) /* like etcdctl, it goes on if authentication is not enabled */
        return status == GRPC_FAILED_PRECONDITION ? GRPC_OK : status;
    free(self->token);
    self->token = strdup(response->token);
    grpc_response_free(response);
    return GRPC_OK;
}

bool source_login(migration_t *self) {
    return !self->settings->user || source_status_check(self, login(self));
}

/* Without authentication, etcd refuses a login with FAILED_PRECONDITION. */
bool source_checks_passwords(migration_t *self) {
    if (self->token)
        return true;
    int status;
    grpc_response_free(source_call(self, ETCD_METHOD_AUTHENTICATE, NULL,
                                   &etcd__authenticate_response__descriptor, &status));
    return status == GRPC_INVALID_ARGUMENT;
}

/* Whether a failed call may succeed later. An expired token is replaced. */
static bool call_prepare_retry(migration_t *self, int status) {
    if (status == GRPC_UNAUTHENTICATED && self->settings->user)
        status = login(self);
    return status == GRPC_OK || status == GRPC_UNAVAILABLE ||
           (status == GRPC_UNREACHABLE && self->reached);
}

void *source_call(migration_t *self, etcd_method_t method, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *response_type, int *status) {
    static const Etcd__Empty empty = ETCD__EMPTY__INIT;
    const grpc_request_t call = {paths[method], request ? request : &empty.base, response_type};
    uint64_t deadline_ms = clock_now_ms() + self->settings->etcd.timeout_ms;
    void *response;
    while (!(response = grpc_call(self->etcd, &call, self->token, status)) &&
           clock_now_ms() < deadline_ms && call_prepare_retry(self, *status) &&
           leases_renew_due(self))
        (void) poll(NULL, 0, RETRY_PAUSE_MS);
    self->reached = self->reached || response;
    return response;
}

void *source_read(migration_t *self, etcd_method_t method, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *response_type) {
    int status;
    void *response = source_call(self, method, request, response_type, &status);
    (void) source_status_check(self, status);
    return response;
}

/* ---- keys ---- */

/* etcd writes a missing bound as one zero byte. */
static ProtobufCBinaryData bound_field(const void *bound, size_t size) {
    return (ProtobufCBinaryData){.data = (uint8_t *) (size ? bound : ""), .len = size ? size : 1};
}

/* For all keys to import. */
static Etcd__RangeRequest range_request(const migration_t *self) {
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
    request.key = bound_field(self->start.bytes, self->start.size);
    request.range_end = bound_field(self->end.bytes, self->end.size);
    return request;
}

bool source_state_read(migration_t *self, source_state_t *out) {
    Etcd__RangeRequest request = range_request(self);
    request.count_only = true;
    Etcd__RangeResponse *response =
        source_read(self, ETCD_METHOD_RANGE, &request.base, &etcd__range_response__descriptor);
    if (!response)
        return false;
    out->revision = response->header ? (uint64_t) response->header->revision : 0;
    out->keys = (uint64_t) response->count;
    grpc_response_free(response);
    return out->revision || migration_fail(self, EXIT_PROTOCOL, "etcd did not send its revision");
}

typedef struct scan {
    Etcd__RangeRequest request; /* for the next page */
    uint8_t *next_key;          /* the bytes of request.key after the first page */
    size_t next_key_capacity;
    Etcd__RangeResponse *response;
    pairs_t page; /* borrows from `response` */
    bool more;
} scan_t;

/* The next page begins at the last key with a zero byte appended. */
static bool scan_advance(migration_t *self, scan_t *scan, slice_t last) {
    if (!ARRAY_RESERVE(scan->next_key, scan->next_key_capacity, last.size + 1))
        return migration_out_of_memory(self);
    memcpy(scan->next_key, last.data, last.size);
    scan->next_key[last.size] = 0;
    scan->request.key = bound_field(scan->next_key, last.size + 1);
    return true;
}

static bool page_fill(migration_t *self, scan_t *scan) {
    const Etcd__RangeResponse *response = scan->response;
    pairs_t *page = &scan->page;
    if (!ARRAY_RESERVE(page->items, page->capacity, response->n_kvs))
        return migration_out_of_memory(self);
    page->count = response->n_kvs;
    for (size_t i = 0; i < page->count; i++) {
        const Etcd__KeyValue *pair = response->kvs[i];
        page->items[i] = (pair_t){.key = grpc_bytes(pair->key),
                                  .value = grpc_bytes(pair->value),
                                  .lease = pair->lease,
                                  .created = (uint64_t) pair->create_revision,
                                  .modified = (uint64_t) pair->mod_revision};
    }
    scan->more = response->more && page->count;
    return !scan->more || scan_advance(self, scan, page->items[page->count - 1].key);
}

static bool page_read(migration_t *self, scan_t *scan) {
    Etcd__RangeRequest *request = &scan->request;
    int status;
    grpc_response_free(scan->response);
    while (!(scan->response = source_call(self, ETCD_METHOD_RANGE, &request->base,
                                          &etcd__range_response__descriptor, &status))) {
        if (status != GRPC_TOO_LARGE || request->limit == 1)
            return source_status_check(self, status);
        request->limit = (request->limit + PAGE_SHRINK_FACTOR - 1) / PAGE_SHRINK_FACTOR;
    }
    if (etcd__range_response__get_packed_size(scan->response) < PAGE_SMALL_BYTES &&
        request->limit < PAGE_MOST_KEYS)
        request->limit *= 2;
    return page_fill(self, scan);
}

bool source_pages_visit(migration_t *self, const source_state_t *state, source_page_fn *visit,
                        void *hint) {
    assert(state->revision); /* etcd would read each page at its newest revision */
    scan_t scan = {.request = range_request(self), .more = true};
    scan.request.revision = (int64_t) state->revision;
    scan.request.limit = PAGE_FIRST_KEYS;
    uint64_t keys = 0;
    bool ok = true;
    while (ok && scan.more && keys <= state->keys) {
        ok = page_read(self, &scan);
        keys += scan.page.count;
        ok = ok && visit(self, &scan.page, hint) && leases_renew_due(self);
    }
    free(scan.next_key);
    grpc_response_free(scan.response);
    free(scan.page.items);
    if (ok && keys != state->keys)
        return migration_fail(self, EXIT_PROTOCOL,
                              "etcd counted %" PRIu64 " keys, but sent %" PRIu64, state->keys,
                              keys);
    return ok;
}

/* ---- leases ---- */

bool source_lease_read(migration_t *self, int64_t id, source_lease_t *out) {
    Etcd__LeaseTimeToLiveRequest request = ETCD__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    request.id = id;
    Etcd__LeaseTimeToLiveResponse *response =
        source_read(self, ETCD_METHOD_LEASE_TIME_TO_LIVE, &request.base,
                    &etcd__lease_time_to_live_response__descriptor);
    if (!response)
        return false;
    *out = (source_lease_t){.left_s = response->ttl, .granted_s = (uint64_t) response->grantedttl};
    grpc_response_free(response);
    return true;
}

bool source_leases_visit(migration_t *self, source_lease_fn *visit) {
    Etcd__LeaseLeasesResponse *response =
        source_read(self, ETCD_METHOD_LEASE_LEASES, NULL, &etcd__lease_leases_response__descriptor);
    bool ok = response != NULL;
    for (size_t i = 0; ok && i < response->n_leases; i++)
        ok = visit(self, response->leases[i]->id);
    grpc_response_free(response);
    return ok;
}

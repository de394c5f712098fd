/* import_source.c: reads keys and leases from etcd (see import_etcd.h). It never writes to etcd. */
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/array.h"
#include "broker/base/clock.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/import/import_etcd.h"

#define RETRY_PAUSE_MS 200
/* A page's size is not known in advance. So pages begin short, and grow while they are small. */
#define PAGE_FIRST_KEYS 16u
#define PAGE_MOST_KEYS 1024u
#define PAGE_SMALL_BYTES (2u << 20)
#define PAGE_SHRINK_FACTOR 16u

/* The numbers of the fields in etcd's messages. */
enum { RESPONSE_HEADER = 1, HEADER_REVISION = 3 };
enum { LOGIN_NAME = 1, LOGIN_PASSWORD = 2, LOGIN_TOKEN = 2 };
enum { RANGE_KEY = 1, RANGE_END = 2, RANGE_LIMIT = 3, RANGE_REVISION = 4, RANGE_COUNT_ONLY = 9 };
enum { RANGE_PAIRS = 2, RANGE_MORE = 3, RANGE_COUNT = 4 };
enum { PAIR_KEY = 1, PAIR_CREATED = 2, PAIR_MODIFIED = 3, PAIR_VALUE = 5, PAIR_LEASE = 6 };
enum { LEASE_ID = 1, LEASE_LEFT = 3, LEASE_GRANTED = 4, LEASE_LIST = 2 };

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
    const migration_settings_t *settings = self->settings;
    protobuf_t request = {0};
    bytes_t response;
    protobuf_bytes_add(&request, LOGIN_NAME, settings->user, strlen(settings->user));
    protobuf_bytes_add(&request, LOGIN_PASSWORD, settings->password, strlen(settings->password));
    int status = grpc_call(self->etcd, "etcdserverpb.Auth/Authenticate", NULL, &request, &response);
    free(request.data);
    if (status != GRPC_OK) /* like etcdctl, it goes on if authentication is not enabled */
        return status == GRPC_FAILED_PRECONDITION ? GRPC_OK : status;
    bytes_t token = protobuf_bytes(response, LOGIN_TOKEN);
    free(self->token);
    self->token = strndup((const char *) token.data, token.size);
    return GRPC_OK;
}

bool source_login(migration_t *self) {
    return !self->settings->user || source_status_check(self, login(self));
}

/* Without authentication, etcd refuses a login with FAILED_PRECONDITION. */
bool source_checks_passwords(migration_t *self) {
    protobuf_t nobody = {0};
    bytes_t response;
    return self->token || source_call(self, "etcdserverpb.Auth/Authenticate", &nobody, &response) ==
                              GRPC_INVALID_ARGUMENT;
}

/* Whether a failed call may succeed later. An expired token is replaced. */
static bool call_prepare_retry(migration_t *self, int status) {
    if (status == GRPC_UNAUTHENTICATED && self->settings->user)
        status = login(self);
    return status == GRPC_OK || status == GRPC_UNAVAILABLE ||
           (status == GRPC_UNREACHABLE && self->reached);
}

int source_call(migration_t *self, const char *method, protobuf_t *request, bytes_t *response) {
    uint64_t deadline_ms = clock_now_ms() + self->settings->etcd.timeout_ms;
    int status;
    while ((status = grpc_call(self->etcd, method, self->token, request, response)) != GRPC_OK &&
           clock_now_ms() < deadline_ms && call_prepare_retry(self, status) &&
           leases_renew(self, false))
        (void) poll(NULL, 0, RETRY_PAUSE_MS);
    free(request->data);
    self->reached = self->reached || status == GRPC_OK;
    return status;
}

/* Copies a response, so that it outlives the next call. */
static bool response_keep(migration_t *self, bytes_t *response, protobuf_t *copy) {
    copy->size = 0;
    protobuf_append(copy, response->data, response->size);
    response->data = copy->data;
    return !copy->failed || migration_out_of_memory(self);
}

/* ---- keys ---- */

/* etcd writes a missing bound as one zero byte. */
static void bound_add(protobuf_t *request, unsigned field, const void *bound, size_t size) {
    protobuf_bytes_add(request, field, size ? bound : "", size ? size : 1);
}

static protobuf_t range_request(const migration_t *self, const void *start, size_t start_size) {
    protobuf_t request = {0};
    bound_add(&request, RANGE_KEY, start, start_size);
    bound_add(&request, RANGE_END, self->end.bytes, self->end.size);
    return request;
}

bool source_state_read(migration_t *self, source_state_t *out) {
    protobuf_t request = range_request(self, self->start.bytes, self->start.size);
    bytes_t response;
    protobuf_number_add(&request, RANGE_COUNT_ONLY, true);
    if (!source_status_check(self, source_call(self, "etcdserverpb.KV/Range", &request, &response)))
        return false;
    out->revision = protobuf_number(protobuf_bytes(response, RESPONSE_HEADER), HEADER_REVISION);
    out->keys = protobuf_number(response, RANGE_COUNT);
    return out->revision || migration_fail(self, EXIT_PROTOCOL, "etcd did not send its revision");
}

typedef struct scan {
    uint64_t revision, limit;
    protobuf_t next; /* the key at which the next page begins */
    protobuf_t response;
    pairs_t page;
    bool more;
} scan_t;

static int page_ask(migration_t *self, const scan_t *scan, bytes_t *response) {
    protobuf_t request = range_request(self, scan->next.data, scan->next.size);
    protobuf_number_add(&request, RANGE_LIMIT, scan->limit);
    protobuf_number_add(&request, RANGE_REVISION, scan->revision);
    request.failed = request.failed || scan->next.failed;
    return source_call(self, "etcdserverpb.KV/Range", &request, response);
}

static bool page_decode(migration_t *self, scan_t *scan, bytes_t response) {
    pairs_t *page = &scan->page;
    page->count = 0;
    scan->more = protobuf_number(response, RANGE_MORE);
    for (bytes_t pair; protobuf_next(&response, RANGE_PAIRS, &pair);) {
        if (!ARRAY_RESERVE(page->items, page->capacity, page->count + 1))
            return migration_out_of_memory(self);
        page->items[page->count++] = (pair_t){.key = protobuf_bytes(pair, PAIR_KEY),
                                              .value = protobuf_bytes(pair, PAIR_VALUE),
                                              .lease = (int64_t) protobuf_number(pair, PAIR_LEASE),
                                              .created = protobuf_number(pair, PAIR_CREATED),
                                              .modified = protobuf_number(pair, PAIR_MODIFIED)};
    }
    if (!page->count) {
        scan->more = false;
        return true;
    }
    bytes_t last = page->items[page->count - 1].key;
    scan->next.size = 0;
    protobuf_append(&scan->next, last.data, last.size);
    protobuf_append(&scan->next, "", 1);
    return true;
}

static bool page_read(migration_t *self, scan_t *scan) {
    bytes_t response;
    int status;
    while ((status = page_ask(self, scan, &response)) == GRPC_TOO_LARGE && scan->limit > 1)
        scan->limit = (scan->limit + PAGE_SHRINK_FACTOR - 1) / PAGE_SHRINK_FACTOR;
    if (!source_status_check(self, status) || !response_keep(self, &response, &scan->response))
        return false;
    if (response.size < PAGE_SMALL_BYTES && scan->limit < PAGE_MOST_KEYS)
        scan->limit *= 2;
    return page_decode(self, scan, response);
}

bool source_pages_visit(migration_t *self, const source_state_t *state, source_page_fn *visit,
                        void *hint) {
    scan_t scan = {.revision = state->revision, .limit = PAGE_FIRST_KEYS, .more = true};
    uint64_t keys = 0;
    bool ok = true;
    protobuf_append(&scan.next, self->start.bytes, self->start.size);
    while (ok && scan.more && keys <= state->keys) {
        ok = page_read(self, &scan);
        keys += scan.page.count;
        ok = ok && visit(self, &scan.page, hint) && leases_renew(self, false);
    }
    free(scan.next.data);
    free(scan.response.data);
    free(scan.page.items);
    if (ok && keys != state->keys)
        return migration_fail(self, EXIT_PROTOCOL,
                              "etcd counted %" PRIu64 " keys, but sent %" PRIu64, state->keys,
                              keys);
    return ok;
}

/* ---- leases ---- */

bool source_lease_read(migration_t *self, int64_t id, source_lease_t *out) {
    protobuf_t request = {0};
    bytes_t response;
    protobuf_number_add(&request, LEASE_ID, (uint64_t) id);
    if (!source_status_check(
            self, source_call(self, "etcdserverpb.Lease/LeaseTimeToLive", &request, &response)))
        return false;
    out->left_s = (int64_t) protobuf_number(response, LEASE_LEFT);
    out->granted_s = protobuf_number(response, LEASE_GRANTED);
    return true;
}

bool source_leases_visit(migration_t *self, source_lease_fn *visit) {
    protobuf_t request = {0}, copy = {0};
    bytes_t response;
    bool ok = source_status_check(
                  self, source_call(self, "etcdserverpb.Lease/LeaseLeases", &request, &response)) &&
              response_keep(self, &response, &copy);
    for (bytes_t lease; ok && protobuf_next(&response, LEASE_LIST, &lease);)
        ok = visit(self, (int64_t) protobuf_number(lease, LEASE_ID));
    free(copy.data);
    return ok;
}

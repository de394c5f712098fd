/* services.c: see services.h. Dispatches the transport's callbacks to the tasks. */
#include "actors/etcd/services/services.h"

#include <assert.h>
#include <stdlib.h>

#include "actors/etcd/services/auth/token_lease.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"

#define SNAPSHOT_MEMORY_DIVISOR 4U
#define NO_CLIENT_TEXT "cannot create the client of the gateway: out of memory or descriptors"

struct services {
    context_t context;
};

#define ROW(id, name, ...) [ETCD_METHOD_##id] = &name##_service,
static const service_t *const SERVICES[ETCD_METHOD_END] = {ETCD_METHODS(ROW)};
#undef ROW

static context_t *context_at(void *hint, uint64_t now_ms) {
    services_t *self = hint;
    self->context.timeouts.now_ms = now_ms;
    return &self->context;
}

static login_t login_of(context_t *context, const call_t *call) {
    return logins_check(&context->logins, call, SERVICES[call->method]->access,
                        context->node.authenticates, context->timeouts.now_ms, clock_wall_ms());
}

/* Returns NULL if the call has been refused. */
static task_t *task_begin(context_t *context, call_t *call, login_t login) {
    const service_t *service = SERVICES[call->method];
    if (login.denial && service->access != ACCESS_WATCH) {
        call_fail(call, login.denial->code, "%s", login.denial->text);
        return NULL;
    }
    /* Probes and logins are served even if the port has no place for their connection. */
    uint64_t user = login.denial ? 0 : logins_owner(&context->logins, &login, call);
    if (!login.open && !call_admit(call, user))
        return NULL;
    if (!login.open && !login.denial)
        node_called(&context->node);
    return task_new(context, service, call, &login);
}

static void request_serve(task_t *task, const ProtobufCMessage *request) {
    if (!task)
        return;
    task->message = request;
    const node_t *node = &task->context->node;
    /* The gateway cannot turn away a request that waits here for the first revision. */
    bool held_back = !node->ready && task->call->method != ETCD_METHOD_STATUS;
    if (task->call->needs_leader && node_is_cut_off(node))
        task_fail(task, &failure_no_leader);
    else if (held_back && availability_is_aside(node->availability))
        task_fail(task, &(failure_t){GRPC_UNAVAILABLE, availability_text(node->availability)});
    else
        task->service->request(task);
}

static void on_token_asked(context_t *context, call_t *call, const ProtobufCMessage *request) {
    request_serve(task_begin(context, call, login_of(context, call)), request);
}

static void on_request(void *hint, call_t *call, const ProtobufCMessage *request, uint64_t now_ms) {
    context_t *context = context_at(hint, now_ms);
    if (call->data) {
        logins_extend(&context->logins, call, clock_wall_ms());
        request_serve(call->data, request);
        return;
    }
    const login_t login = login_of(context, call);
    if (login.lapsed)
        token_lease_ask(context, call, request, on_token_asked);
    else
        request_serve(task_begin(context, call, login), request);
}

static void on_requests_ended(void *hint, call_t *call, uint64_t now_ms) {
    task_t *task = call->data;
    (void) context_at(hint, now_ms);
    if (task && task->service->requests_ended)
        task->service->requests_ended(task);
}

static void on_drained(void *hint, call_t *call, uint64_t now_ms) {
    task_t *task = call->data;
    (void) context_at(hint, now_ms);
    if (task)
        native_resume(&task->request);
    if (task && task->service->drained)
        task->service->drained(task);
}

static void on_cancel(void *hint, call_t *call, uint64_t now_ms) {
    (void) context_at(hint, now_ms);
    if (call->data && call->dismissed)
        task_free(call->data);
    else if (call->data)
        task_abandon(call->data);
}

static uint64_t on_owner(void *hint, const call_t *call) {
    const context_t *context = &((services_t *) hint)->context;
    return logins_claimed_owner(&context->logins, call, context->node.authenticates);
}

/* Without this, a client that watches a node that is cut off would never notice. */
static void leader_streams_end(context_t *context) {
    for (task_t *task = LIST_FIRST(&context->tasks), *next; task; task = next) {
        next = LIST_NEXT(task, link);
        if (task->service->stream && task->call && task->call->needs_leader)
            task_fail(task, &failure_no_leader);
    }
}

void services_reload(services_t *self) {
    context_t *context = &self->context;
    logins_reload(&context->logins);
    for (task_t *task = LIST_FIRST(&context->tasks), *next; task; task = next) {
        next = LIST_NEXT(task, link);
        if (task->call && task->service->access != ACCESS_OPEN &&
            logins_outdated(&context->logins, task->call, &task->requester.sender))
            task_fail(task, &failure_login_outdated);
    }
}

bool services_logins_required(const services_t *self) {
    return self->context.node.authenticates;
}

call_handler_t services_handler(services_t *self) {
    return (call_handler_t){.self = self,
                            .request = on_request,
                            .requests_ended = on_requests_ended,
                            .drained = on_drained,
                            .cancel = on_cancel,
                            .owner = on_owner};
}

int services_deliver(services_t *self, slice_t message, payload_t *holder) {
    return native_deliver(self->context.native, message, holder);
}

int services_snapshot_fd(const services_t *self) {
    return snapshots_fd(self->context.snapshots);
}

int services_hasher_fd(const services_t *self) {
    return hasher_fd(self->context.hasher);
}

void services_receive(services_t *self, const gateway_facts_t *facts, uint64_t now_ms) {
    context_t *context = context_at(self, now_ms);
    bool was_cut_off = node_is_cut_off(&context->node);
    node_update(&context->node, facts);
    if (!was_cut_off && node_is_cut_off(&context->node)) /* request_serve refuses later ones */
        leader_streams_end(context);
    native_receive(context->native);
}

void services_turn(services_t *self, uint64_t now_ms) {
    context_t *context = context_at(self, now_ms);
    snapshots_turn(context->snapshots);
    hasher_report(context->hasher);
    timeouts_run(&context->timeouts);
    native_send(context->native);
}

uint64_t services_deadline(const services_t *self, uint64_t now_ms) {
    uint64_t due_ms = timeouts_deadline(&self->context.timeouts);
    return native_busy(self->context.native) ? now_ms : MAX_OF(due_ms, now_ms);
}

/* Returns false, and logs why, if it fails. services_destroy then frees what has been created. */
static bool context_open(context_t *context, const settings_t *settings, native_gateway_t gateway,
                         stats_etcd_t *stats, const log_t *log, uint64_t memory_bytes) {
    if (!logins_open(&context->logins, settings, log, stats))
        return false;
    context->hasher = hasher_new();
    context->native =
        native_new(&(native_options_t){.gateway = gateway,
                                       .max_request_bytes = settings->max_request_bytes,
                                       .memory_bytes = memory_bytes,
                                       .timeouts = &context->timeouts,
                                       .hint = &context->upstream_watches,
                                       .notified = upstream_watches_notified,
                                       .orphaned = upstream_watches_orphaned});
    if (!context->hasher || !context->native) {
        log_error(log, NO_CLIENT_TEXT);
        return false;
    }
    context->snapshots = snapshots_new(settings->home, log, memory_bytes / SNAPSHOT_MEMORY_DIVISOR);
    if (!context->snapshots)
        log_error(log, "cannot start the thread for snapshots: out of memory or descriptors");
    return context->snapshots != NULL;
}

services_t *services_new(const settings_t *settings, native_gateway_t gateway, stats_etcd_t *stats,
                         const log_t *log, uint64_t memory_bytes, uint64_t now_ms) {
    services_t *self = calloc(1, sizeof *self);
    if (!self) {
        log_error(log, NO_CLIENT_TEXT);
        return NULL;
    }
    context_t *context = context_at(self, now_ms);
    if (!context_open(context, settings, gateway, stats, log, memory_bytes)) {
        services_destroy(&self);
        return NULL;
    }
    context->settings = settings;
    context->stats = stats;
    context->logins.share = token_lease_renew;
    context->logins.hint = context;
    context->upstream_watches.native = context->native;
    context->node = (node_t){.native = context->native, .timeouts = &context->timeouts};
    node_start(&context->node);
    return self;
}

void services_destroy(services_t **self_p) {
    services_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    context_t *context = &self->context;
    for (task_t *task; (task = LIST_FIRST(&context->tasks)) != NULL;) {
        assert(!task->call);
        task_free(task);
    }
    snapshots_destroy(&context->snapshots);
    hasher_destroy(&context->hasher);
    token_leases_free(context);
    node_stop(&context->node);
    upstream_watches_free(&context->upstream_watches);
    native_destroy(&context->native);
    free(self);
}

/* health.c: see health.h. */
#include "actors/etcd/transport/health.h"

static const problem_t success = {.code = GRPC_OK};

static Etcd__HealthCheckResponse status_of(bool known) {
    Etcd__HealthCheckResponse response = ETCD__HEALTH_CHECK_RESPONSE__INIT;
    response.status = known ? ETCD__HEALTH_CHECK_RESPONSE__STATUS__SERVING
                            : ETCD__HEALTH_CHECK_RESPONSE__STATUS__SERVICE_UNKNOWN;
    return response;
}

static void list_answer(stream_t *stream) {
    Etcd__HealthCheckResponse status = status_of(true);
    Etcd__HealthListEntry entry = ETCD__HEALTH_LIST_ENTRY__INIT, *entries[] = {&entry};
    entry.value = &status;
    Etcd__HealthListResponse response = ETCD__HEALTH_LIST_RESPONSE__INIT;
    response.statuses = entries;
    response.n_statuses = 1;
    call_send(&stream->call, &response.base);
    stream_end(stream, &success);
}

static void check_answer(stream_t *stream, const Etcd__HealthCheckRequest *request) {
    static const problem_t unknown = {GRPC_NOT_FOUND, "unknown service"};
    bool known = request->service[0] == '\0', watches = stream->shape != SHAPE_UNARY;
    Etcd__HealthCheckResponse response = status_of(known);
    if (known || watches)
        call_send(&stream->call, &response.base);
    if (!watches)
        stream_end(stream, known ? &success : &unknown);
}

void health_answer(stream_t *stream, const ProtobufCMessage *request) {
    if (request->descriptor == &etcd__health_check_request__descriptor)
        check_answer(stream, (const Etcd__HealthCheckRequest *) request);
    else
        list_answer(stream);
}

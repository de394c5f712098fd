/* problem.c: the refusals that gRPC and JSON have in common, and their HTTP statuses. */
#include "actors/etcd/transport/problem.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#include "actors/etcd/transport/bounds.h"

bool problem_set(problem_t *self, grpc_code_t code, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    self->code = code;
    (void) vsnprintf(self->text, sizeof self->text, format, arguments);
    va_end(arguments);
    return false;
}

bool problem_too_large(problem_t *self) {
    return problem_set(self, GRPC_INVALID_ARGUMENT, "etcdserver: request is too large");
}

bool problem_too_deep(problem_t *self) {
    return problem_set(self, GRPC_INVALID_ARGUMENT,
                       "drax: the request is nested more than %u levels deep", BOUND_DEPTH);
}

bool problem_too_many_fields(problem_t *self, size_t max_fields) {
    return problem_set(self, GRPC_INVALID_ARGUMENT, "drax: the request has more than %zu fields",
                       max_fields);
}

bool problem_no_memory(problem_t *self) {
    return problem_set(self, GRPC_UNAVAILABLE, "drax: out of memory");
}

unsigned problem_http_status(grpc_code_t code) {
    /* As in etcd 3.5. */
    static const unsigned statuses[GRPC_CODE_END] = {
        [GRPC_OK] = 200,
        [GRPC_CANCELLED] = 408,
        [GRPC_UNKNOWN] = 500,
        [GRPC_INVALID_ARGUMENT] = 400,
        [GRPC_DEADLINE_EXCEEDED] = 504,
        [GRPC_NOT_FOUND] = 404,
        [GRPC_ALREADY_EXISTS] = 409,
        [GRPC_PERMISSION_DENIED] = 403,
        [GRPC_RESOURCE_EXHAUSTED] = 429,
        [GRPC_FAILED_PRECONDITION] = 400,
        [GRPC_ABORTED] = 409,
        [GRPC_OUT_OF_RANGE] = 400,
        [GRPC_UNIMPLEMENTED] = 501,
        [GRPC_INTERNAL] = 500,
        [GRPC_UNAVAILABLE] = 503,
        [GRPC_DATA_LOSS] = 500,
        [GRPC_UNAUTHENTICATED] = 401,
    };
    assert(code < GRPC_CODE_END);
    return statuses[code];
}

const char *problem_http_reason(unsigned status) {
    static const struct {
        unsigned status;
        const char *reason;
    } reasons[] = {
        {200, "OK"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {408, "Request Timeout"},
        {409, "Conflict"},
        {415, "Unsupported Media Type"},
        {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"},
        {501, "Not Implemented"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
    };
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (reasons[i].status == status)
            return reasons[i].reason;
    return "Internal Server Error";
}

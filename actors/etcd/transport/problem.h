/* problem.h: why a call has failed, as the client is told. */
#ifndef DRAX_ACTORS_ETCD_PROBLEM_H
#define DRAX_ACTORS_ETCD_PROBLEM_H

#include "actors/etcd/transport/call.h"

#define PROBLEM_TEXT_BYTES 256u

typedef struct problem {
    grpc_code_t code;
    char text[PROBLEM_TEXT_BYTES];
} problem_t;

/* These return false, so that a function can fail with `return problem_set(...)`. */
bool problem_set(problem_t *self, grpc_code_t code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool problem_too_large(problem_t *self);
bool problem_too_deep(problem_t *self);
bool problem_too_many_fields(problem_t *self, size_t max_fields);
bool problem_no_memory(problem_t *self);

/* The status with which the JSON gateway reports a code. */
unsigned problem_http_status(grpc_code_t code);
/* The reason phrase of a status that the transport sends. Static storage. */
const char *problem_http_reason(unsigned status);

#endif

/* standby_request.c: drax_node_standby_request, which makes one call on a thread of its own. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/node/internal.h"
#include "broker/thread.h"

typedef struct asking {
    drax_t *store;
    drax_request_t *request;
    int fd;
} asking_t;

static void asking_destroy(asking_t *self) {
    drax_request_destroy(&self->request);
    drax_destroy(&self->store);
    if (self->fd >= 0)
        (void) close(self->fd);
    free(self);
}

/* A passing error gets no response, so that the program asks again. */
static void *asking_main(void *hint) {
    asking_t *self = hint;
    drax_result_t *result;
    char detail[LIMIT_LOG_LINE_BYTES] = "";
    size_t size = 0;
    const int error = drax_request_call(self->store, self->request, nullptr, &result);
    const char *text = drax_field_bytes(drax_field_find(drax_result_map(result), "text"), &size);
    if (error)
        drax_error_detail(self->store, detail, sizeof detail);
    if (error != DRAX_ERR_TIMEOUT && error != DRAX_ERR_UNAVAILABLE)
        dprintf(self->fd, "%d %s%.*s%c",
                error == DRAX_ERR_INVALID_ARGUMENT ? DRAX_ERR_USAGE : error, detail, (int) size,
                text ? text : "", '\0');
    drax_result_destroy(&result);
    asking_destroy(self);
    return nullptr;
}

int drax_node_standby_request(const drax_node_standby_t *standby, drax_standby_request_t request) {
    if (request != DRAX_STANDBY_METRICS && request != DRAX_STANDBY_KEY_RELOAD)
        return DRAX_ERR_UNKNOWN_METHOD;
    const method_t method = request == DRAX_STANDBY_METRICS ? METHOD_METRICS : METHOD_KEY_RELOAD;
    int pair[2] = {-1, -1};
    pthread_t thread;
    asking_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ERR_SYSTEM;
    const bool paired = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) == 0;
    self->fd = pair[1];
    self->request = drax_request_new(method_name(method), DRAX_READ);
    if (paired && fcntl(pair[0], F_SETFL, O_NONBLOCK) == 0 && self->request &&
        standby_store(standby, &self->store) == 0 && thread_start(&thread, asking_main, self)) {
        (void) pthread_detach(thread);
        return pair[0];
    }
    if (paired)
        (void) close(pair[0]);
    asking_destroy(self);
    return DRAX_ERR_SYSTEM;
}

/* direct.c: see direct.h. */
#include "actors/life/direct.h"

#include <string.h>

#include "broker/base/clock.h"

/* The buffer of a larger response is not kept for the next one. */
#define KEPT_BYTES (64u << 10)

void direct_open(direct_t *self, stats_t *stats) {
    *self = (direct_t){.queue = PTHREAD_MUTEX_INITIALIZER,
                       .lock = PTHREAD_MUTEX_INITIALIZER,
                       .metrics = &stats->gateway};
}

void direct_close(direct_t *self) {
    (void) pthread_mutex_destroy(&self->lock);
    (void) pthread_mutex_destroy(&self->queue);
    buffer_free(&self->response);
}

void direct_lend(direct_t *self, storage_actor_t *storage) {
    self->storage = storage;
}

void direct_reclaim(direct_t *self) {
    self->storage = NULL;
    pthread_mutex_lock(&self->lock); /* a get may be in progress */
    pthread_mutex_unlock(&self->lock);
}

void direct_allow(direct_t *self, gateway_bypass_t allowed) {
    self->gets = allowed.gets;
    self->revision = allowed.revision;
}

/* Whether every gateway would pass the request on, whatever its limit and its cluster version. */
static bool plain_get_decode(slice_t bytes, request_t *out) {
    rpc_error_t error;
    if (bytes.size > LIMIT_REQUEST_MIN_BYTES || request_decode(bytes, out, &error) != 0)
        return false;
    const bool reads_one_key = out->method == METHOD_GET || out->method == METHOD_EXISTS;
    return reads_one_key && !out->full && !out->revision && !out->as.size;
}

static slice_t decoded_answer(storage_actor_t *storage, gateway_bypass_t allowed,
                              const request_t *get, uint64_t now_ms, buffer_t *out) {
    const slice_t none = {NULL, 0};
    if (allowed.gets == GATEWAY_GETS_NONE || (!get->stale && allowed.gets != GATEWAY_GETS_ALL))
        return none;
    rpc_response(out, get->msgid, none);
    const size_t head = out->size;
    if (!storage_actor_get(storage, get, allowed.revision, now_ms, out))
        return none;
    return (slice_t){out->data + head, out->size - head};
}

slice_t direct_answer(storage_actor_t *storage, gateway_bypass_t allowed, slice_t request,
                      uint64_t now_ms, buffer_t *out) {
    request_t get;
    return plain_get_decode(request, &get) ? decoded_answer(storage, allowed, &get, now_ms, out)
                                           : (slice_t){NULL, 0};
}

slice_t direct_gateway_answer(void *hint, gateway_bypass_t allowed, slice_t request,
                              buffer_t *out) {
    direct_t *self = hint;
    if (!self->storage || pthread_mutex_trylock(&self->queue) != 0)
        return (slice_t){};
    pthread_mutex_lock(&self->lock);
    storage_actor_t *storage = self->storage;
    const slice_t outcome =
        storage ? direct_answer(storage, allowed, request, clock_now_ms(), out) : (slice_t){};
    pthread_mutex_unlock(&self->lock);
    pthread_mutex_unlock(&self->queue);
    return outcome;
}

static bool locked_get(direct_t *self, const request_t *get, zmq_msg_t *response) {
    storage_actor_t *storage = self->storage;
    if (!storage)
        return false;
    const uint64_t began_us = clock_now_us(); /* only now is it later than storage's last turn */
    buffer_t *out = &self->response;
    buffer_reset(out);
    const gateway_bypass_t allowed = {self->gets, self->revision};
    const slice_t outcome = decoded_answer(storage, allowed, get, began_us / 1000, out);
    if (!outcome.size || zmq_msg_init_size(response, out->size) != 0)
        return false;
    memcpy(zmq_msg_data(response), out->data, out->size);
    stats_gateway_t *metrics = self->metrics;
    stats_method_add(get->method == METHOD_GET ? &metrics->direct_gets : &metrics->direct_exists,
                     outcome, began_us);
    return true;
}

bool direct_get(direct_t *self, slice_t request, zmq_msg_t *response) {
    request_t get;
    if (!self->storage || !plain_get_decode(request, &get)) /* the first is invariant 3 */
        return false;
    pthread_mutex_lock(&self->queue);
    pthread_mutex_lock(&self->lock);
    bool answered = locked_get(self, &get, response);
    if (self->response.capacity > KEPT_BYTES)
        buffer_free(&self->response);
    pthread_mutex_unlock(&self->lock);
    pthread_mutex_unlock(&self->queue);
    return answered;
}

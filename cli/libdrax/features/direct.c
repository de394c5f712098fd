/* direct.c: offers a get to the node in this process, which may answer it on the calling thread. */
#include "broker/base/clock.h"
#include "cli/libdrax/client.h"
#include "cli/libdrax/result.h"

void drax_private_direct_set(drax_t *self, const embedded_hooks_t *hooks) {
    self->node = hooks;
}

static bool node_ask(drax_t *self, const char *method, slice_t key, const drax_options_t *options,
                     answer_t *out) {
    const call_spec_t spec = {.method = method,
                              .kind = CALL_READ,
                              .options = options,
                              .param_count = 1,
                              .params = {{PARAM_KEY, key, 0}}};
    call_t *call;
    zmq_msg_t response;
    if (call_new(&call, &spec, CALL_MSGID_NONE, &self->id, 0) != 0)
        return false;
    int cancel_state; /* a get may read a file while it keeps storage waiting */
    (void) pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    bool answered =
        self->node->get(self->released_hint, call->request.data, call->request.size, &response);
    (void) pthread_setcancelstate(cancel_state, NULL);
    call_destroy(&call);
    return answered && answer_decode(out, &response) == ANSWER_OK;
}

/* Returns whether the node may be asked. That happens without the client's lock, because busy
 * readers would keep the lock from the client's other calls. */
static bool client_prepare(drax_t *self) {
    client_enter(self); /* which clears `node` in a forked child */
    bool usable = self->node && !self->interrupted && client_refusal(self) == 0;
    /* Unless a thread drives the client, the calls send what was submitted, and follow watches. */
    bool attended = self->driven || self->threads_wanted > 0;
    if (usable && !attended && (self->unsent || clock_now_ms() != self->turned_ms))
        client_flush(self);
    client_exit(self);
    return usable;
}

static int read_try(drax_t *self, const char *method, slice_t key, const drax_options_t *options,
                    drax_result_t **out) {
    if (out)
        *out = NULL;
    pthread_testcancel(); /* as a call that waits does */
    answer_t answer;
    if (!self->node || !client_prepare(self) || !node_ask(self, method, key, options, &answer))
        return DRAX_WOULD_WAIT;
    if (answer.error) {
        client_enter(self);
        (void) detail_set(self, answer.error, answer.detail);
        client_exit(self);
    }
    if (out)
        *out = answer.result;
    else
        drax_result_destroy(&answer.result);
    return answer.error;
}

int drax_get_try(drax_t *self, const void *key, size_t key_size, const drax_options_t *options,
                 drax_result_t **out) {
    return read_try(self, "get", (slice_t){key, key_size}, options, out);
}

int drax_exists_try(drax_t *self, const void *key, size_t key_size, const drax_options_t *options,
                    drax_result_t **out) {
    return read_try(self, "exists", (slice_t){key, key_size}, options, out);
}

/* callbacks.c: see callbacks.h. Invariant: threads never wait for each other in a cycle. */
#include "cli/libdrax/async/callbacks.h"

#include <assert.h>

#include "cli/libdrax/runtime/cancel.h"

void callback_begin(callbacks_t *self, callback_t *callback, const void *of) {
    assert(of); /* NULL in `awaits` must match no callback */
    *callback = (callback_t){.next = self->first, .thread = pthread_self(), .of = of};
    self->first = callback;
    /* A cancelled thread would leave its stack in the list. */
    callback->cancel_state = cancel_exchange(PTHREAD_CANCEL_DISABLE);
}

void callback_end(callbacks_t *self, const callback_t *callback) {
    callback_t **at = &self->first;
    while (*at != callback) {
        assert(*at);
        at = &(*at)->next;
    }
    *at = callback->next;
    (void) cancel_exchange(callback->cancel_state);
    (void) pthread_cond_broadcast(&self->ended);
}

size_t callbacks_count(const callbacks_t *self, const void *of) {
    size_t count = 0;
    for (const callback_t *callback = self->first; callback; callback = callback->next)
        count += callback->of == of;
    return count;
}

static callback_t *innermost(const callbacks_t *self, pthread_t thread) {
    callback_t *callback = self->first;
    while (callback && !pthread_equal(callback->thread, thread))
        callback = callback->next;
    return callback;
}

static const callback_t *running(const callbacks_t *self, const void *of) {
    const callback_t *callback = self->first;
    while (callback && callback->of != of)
        callback = callback->next;
    return callback;
}

bool callbacks_inside(const callbacks_t *self) {
    return innermost(self, pthread_self()) != NULL;
}

static bool needs_this_thread(const callbacks_t *self, const void *of) {
    const callback_t *callback = running(self, of);
    while (callback && !pthread_equal(callback->thread, pthread_self()))
        callback = running(self, innermost(self, callback->thread)->awaits);
    return callback != NULL;
}

bool callbacks_await(callbacks_t *self, const void *of, pthread_mutex_t *lock) {
    if (needs_this_thread(self, of))
        return false;
    callback_t *own = innermost(self, pthread_self());
    assert(!own || !own->awaits); /* a thread waits for one object at a time */
    if (own)
        own->awaits = of;
    while (running(self, of))
        (void) pthread_cond_wait(&self->ended, lock);
    if (own)
        own->awaits = NULL;
    return true;
}

void callbacks_inherit(callbacks_t *self) {
    self->ended = (pthread_cond_t) PTHREAD_COND_INITIALIZER;
    for (callback_t **at = &self->first; *at;) {
        if (pthread_equal((*at)->thread, pthread_self()))
            at = &(*at)->next;
        else
            *at = (*at)->next;
    }
}

/* callbacks.h: tracks which of the application's callbacks are running, and on which threads.
 *
 * Owns: a list of records, each of which is on the stack of its thread. Must not know: what the
 * callbacks do. All functions require the client's lock.
 */
#ifndef DRAX_CLI_CALLBACKS_H
#define DRAX_CLI_CALLBACKS_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>

typedef struct callback {
    struct callback *next;
    pthread_t thread;
    int cancel_state;   /* of that thread, before the callback */
    const void *of;     /* a watch, a lock, or the client for a submitted call */
    const void *awaits; /* the object whose callback this thread waits for, or NULL */
} callback_t;

typedef struct callbacks {
    callback_t *first; /* newest first */
    pthread_cond_t ended;
} callbacks_t;

/* Call these before and after a callback, which itself must run without the lock. */
void callback_begin(callbacks_t *self, callback_t *callback, const void *of);
void callback_end(callbacks_t *self, const callback_t *callback);

size_t callbacks_count(const callbacks_t *self, const void *of);
/* Whether the calling thread is inside a callback. */
bool callbacks_inside(const callbacks_t *self);

/* Releases `lock` and waits until no callback of `of` is running. Returns false immediately if that
 * would deadlock, because the callback runs on the calling thread or on a thread that is waiting
 * for it here. */
bool callbacks_await(callbacks_t *self, const void *of, pthread_mutex_t *lock);

/* In the child of a fork, forgets the callbacks of all other threads. */
void callbacks_inherit(callbacks_t *self);

#endif

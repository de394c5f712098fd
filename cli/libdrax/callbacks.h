/* callbacks.h: which of the program's callbacks are running, and in which threads.
 *
 * Owns: a list of records that lie on those threads' stacks. Must not know: what is called back.
 * Everything is under the client's lock.
 */
#ifndef DRAX_CLI_CALLBACKS_H
#define DRAX_CLI_CALLBACKS_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>

typedef struct callback {
    struct callback *next;
    pthread_t thread;
    const void *of;     /* a watch, a lock; the client for a submitted call */
    const void *awaits; /* NULL, or whose callback this thread waits for */
} callback_t;

typedef struct callbacks {
    callback_t *first; /* the newest */
    pthread_cond_t ended;
} callbacks_t;

/* Around a callback, which needs the lock free. */
void callback_begin(callbacks_t *self, callback_t *callback, const void *of);
void callback_end(callbacks_t *self, const callback_t *callback);

size_t callbacks_count(const callbacks_t *self, const void *of);
/* Is the calling thread in a callback? */
bool callbacks_inside(const callbacks_t *self);

/* Waits, with `lock` free, until no callback of `of` runs. False, at once, when that could never
 * be: it runs in the calling thread, or in one that waits for the calling thread in this way. */
bool callbacks_await(callbacks_t *self, const void *of, pthread_mutex_t *lock);

/* In the child of a fork: forgets those of all other threads. */
void callbacks_inherit(callbacks_t *self);

#endif

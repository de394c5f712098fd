/* thread.h: threads beside an actor's own. */
#ifndef DRAX_BROKER_THREAD_H
#define DRAX_BROKER_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

/* Starts `run(hint)` on a thread that gets no signals: those are the host's, or the actor's. The
 * caller joins it. False when there is none to be had; `*out` then means nothing. */
bool thread_start(pthread_t *out, void *(*run)(void *), void *hint);

/* Initializes a condition variable for condition_wait. That cannot fail on Linux. */
void condition_init(pthread_cond_t *self);
/* As pthread_cond_wait, but returns false once clock_now_ms has reached `until_ms`. With
 * UINT64_MAX, there is no limit. */
bool condition_wait(pthread_cond_t *self, pthread_mutex_t *lock, uint64_t until_ms);

#endif

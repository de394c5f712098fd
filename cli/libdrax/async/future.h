/* future.h: calls whose outcome is kept until the program asks for it (drax_future_t).
 *
 * To the rest of the library, such a call is a submitted call with a special callback. The callback
 * never runs, because future_take receives the call in its place.
 *
 * Invariants
 *  1. No call refers to a future that has been destroyed.
 *  2. Requests leave the backlog in the order in which they came, and never after their deadline.
 */
#ifndef DRAX_CLI_FUTURE_H
#define DRAX_CLI_FUTURE_H

#include <sys/queue.h>

#include "cli/libdrax/call.h"

/* What the client calls, with its lock held. Futures are built on top of the client, so it reaches
 * them only through this table. */
typedef struct future_hooks {
    /* If this completed call belongs to a future, moves the outcome there, ends the call, and
     * returns true. */
    bool (*take)(drax_t *client, call_t *call);
    /* Submits requests from the backlog while there is room. */
    void (*admit)(drax_t *client);
    /* Fails all futures that have no outcome, in the child of a fork. */
    void (*disown)(drax_t *client);
} future_hooks_t;

/* The futures of one client. All zeros is the empty set. */
typedef struct futures {
    const future_hooks_t *hooks; /* NULL until the first future is created */
    LIST_HEAD(, drax_future) all;
    TAILQ_HEAD(, drax_future) backlog; /* requests that wait for room among the pending calls */
} futures_t;

/* As drax_future_request. With `awaited`, the caller goes on to drive the client in
 * drax_future_wait, so no other thread is woken to send the request. Without the client's lock. */
void future_request(drax_future_t *self, drax_request_t **request, drax_options_t **options,
                    bool awaited);

/* Of a future that has reported success, so it needs no lock. */
const drax_result_t *future_result(const drax_future_t *self);

/* Keeps the pages of a future's call for drax_future_wait. Its `arg` is the future. */
drax_page_fn future_page_take;

#endif

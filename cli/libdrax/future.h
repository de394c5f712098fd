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

/* The futures of one client. All zeros is the empty set. */
typedef struct futures {
    LIST_HEAD(, drax_future) all;
    TAILQ_HEAD(, drax_future) backlog; /* requests that wait for room among the pending calls */
} futures_t;

/* All of these need the client's lock. */

/* If this completed call belongs to a future, moves the outcome there, ends the call, and returns
 * true. */
bool future_take(drax_t *client, call_t *call);
/* Submits requests from the backlog while there is room. */
void futures_admit(drax_t *client);
/* Fails all futures that have no outcome, in the child of a fork. */
void futures_disown(drax_t *client);

#endif

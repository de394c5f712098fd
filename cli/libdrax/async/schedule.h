/* schedule.h: when a call, and the client as a whole, next need a turn of the router.
 *
 * All functions require the client's lock.
 */
#ifndef DRAX_CLI_SCHEDULE_H
#define DRAX_CLI_SCHEDULE_H

#include "cli/libdrax/client.h"

/* Sets the call's timer. It must be called whenever one of a pending call's times may have become
 * earlier. A timer that is too early does no harm. */
void schedule_call(drax_t *self, call_t *call);
/* Sets the timer again after it has fired in the turn at `now_ms`. */
void schedule_call_again(drax_t *self, call_t *call, uint64_t now_ms);
/* Gives the connection's calls more time, because a long message has moved on it. */
void schedule_deadlines_extend(drax_t *self, const connection_t *connection);

/* When the answer to a call that was sent counts as missing. */
uint64_t schedule_attempt_end(const call_t *call);
/* Whether lock_cancel is still to be sent for the call, at its `cancel_ms`. */
bool schedule_cancel_planned(const call_t *call);
/* The next time after the turn at `now_ms` at which a timer changes something. */
uint64_t schedule_next_ms(const drax_t *self, uint64_t now_ms);

#endif

/* usage.h: how much of the state's shared pools each user holds.
 *
 * A user may take more from a pool while it holds less than what is still free. So one user gets at
 * most half of a pool, and there is always room for the next user.
 *
 * Owns: the sums. They follow from the replicated records alone, so they are the same on all nodes
 * and may decide what an entry does. Each is added up when it is first needed, and kept exact from
 * then on. They are stored in an overlay because that can take back the changes of a transaction.
 */
#ifndef DRAX_STORE_STATE_USAGE_H
#define DRAX_STORE_STATE_USAGE_H

#include "broker/rpc/rpc.h"
#include "store/overlay/merge.h"
#include "store/record/record.h"

/* Smaller answers are not counted: their number is bounded, by client and by time. */
#define USAGE_SMALL_ANSWER_BYTES 1024u

/* All zero: nothing was added up yet. */
typedef struct usage {
    overlay_t *answers, *waiters; /* NULL: not added up */
} usage_t;

struct state;

/* Adds up what `request` may need, if that was not done yet. Not between changes_begin and its end.
 * Errors as of state_apply. */
int usage_prepare(struct state *state, const request_t *request);
/* May the session `client` store another large answer? After usage_prepare. */
bool usage_answer_fits(struct state *state, slice_t client);
/* May another request of `sender` wait for a lock? After usage_prepare. */
bool usage_waiter_fits(struct state *state, const sender_t *sender);

/* An answer of `size` bytes was stored (`change` 1) or forgotten (-1). DRAX_ENOMEM. */
int usage_answer_change(struct state *state, slice_t client, size_t size, int change);
/* A request began to wait (`change` 1) or waits no longer (-1). DRAX_ENOMEM. */
int usage_waiter_change(struct state *state, const waiter_t *waiter, int change);
/* Users have changed, so a waiter may belong to another user than before. */
void usage_users_changed(usage_t *self);

/* Calls overlay_begin, overlay_commit or overlay_rollback on the sums. */
void usage_each(usage_t *self, void (*call)(overlay_t *overlay));

static inline void usage_free(usage_t *self) {
    overlay_destroy(&self->answers);
    overlay_destroy(&self->waiters);
}

#endif

/* usage.h: how much of the state's shared pools each user holds.
 *
 * A user may take more from a pool while it holds less than what is still free. So one user gets at
 * most half of a pool, and there is always room for the next user.
 *
 * Owns: the sums. They depend only on the replicated records, so they are the same on all nodes and
 * may decide what an entry does. Each sum is computed when it is first needed, and kept exact from
 * then on. They are stored in an overlay because an overlay can roll back the changes of a
 * transaction.
 */
#ifndef DRAX_STORE_STATE_ACCESS_USAGE_H
#define DRAX_STORE_STATE_ACCESS_USAGE_H

#include "broker/rpc/rpc.h"
#include "store/overlay/merge.h"
#include "store/record/principal.h"
#include "store/record/record.h"

/* Smaller responses are not counted, because each client stores a limited number of them for a
 * limited time. */
#define USAGE_SMALL_ANSWER_BYTES 1024u

/* A zeroed struct has no sums yet. */
typedef struct usage {
    overlay_t *answers, *waiters; /* NULL: not computed yet */
} usage_t;

struct state;

/* Computes the sums that `request` may need, unless they exist. Must not be called between
 * changes_begin and changes_keep or changes_undo. Fails with the errors of state_apply. */
int usage_prepare(struct state *state, const request_t *request);
/* Whether the session `client` may store another large response. Call usage_prepare first. */
bool usage_answer_fits(struct state *state, slice_t client);
/* Whether another request of `sender` may wait for a lock. Call usage_prepare first. */
bool usage_waiter_fits(struct state *state, const sender_t *sender);
/* Whether a request of `user` waits for a lock. Call usage_prepare first. */
bool usage_user_waits(struct state *state, const principal_t *user);

typedef enum { USAGE_TAKE, USAGE_RELEASE } usage_change_t;
/* Reports that a response of `size` bytes was stored or dropped. DRAX_ENOMEM. */
int usage_answer_change(struct state *state, slice_t client, size_t size, usage_change_t change);
/* Reports that a request started or stopped waiting. DRAX_ENOMEM. */
int usage_waiter_change(struct state *state, const waiter_t *waiter, usage_change_t change);
/* Users have changed. If nobody waits, this frees the sums, which may name old public keys. */
void usage_users_changed(usage_t *self);

/* Calls overlay_begin, overlay_commit or overlay_rollback on the sums. */
void usage_each(usage_t *self, void (*call)(overlay_t *overlay));

static inline void usage_free(usage_t *self) {
    overlay_destroy(&self->answers);
    overlay_destroy(&self->waiters);
}

#endif

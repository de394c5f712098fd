/* notifier.h: wakes a program's waiters through file descriptors (drax_notifier_t).
 *
 * A notifier is the counterpart of waiter_t for a program that sleeps outside the library. It hears
 * of the same objects, through client_waiters_tell.
 *
 * Invariants
 *  1. A subscription is in one bucket of its client, and in one of the two lists of its notifier.
 *  2. A notifier's descriptor is readable exactly while its list `changed` is not empty.
 *  3. The child of a fork neither reads nor writes the descriptor of an inherited notifier, because
 *     the parent still uses it.
 */
#ifndef DRAX_CLI_NOTIFIER_H
#define DRAX_CLI_NOTIFIER_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/queue.h>

#include "drax.h"

typedef struct subscription {
    const void *object;
    drax_notifier_t *notifier;
    bool changed; /* which of the notifier's lists it is in */
    LIST_ENTRY(subscription) of_bucket;
    TAILQ_ENTRY(subscription) of_notifier;
} subscription_t;

struct drax_notifier {
    drax_t *client;
    int fd; /* an eventfd of the program */
    bool inherited;
    TAILQ_HEAD(, subscription) quiet, changed;
    LIST_ENTRY(drax_notifier) of_client;
};

typedef LIST_HEAD(subscriptions, subscription) subscriptions_t;

/* The notifiers of one client. All zeros is the empty set. */
typedef struct notifiers {
    LIST_HEAD(, drax_notifier) all;
    subscriptions_t *buckets; /* by object; drax_destroy frees them */
    size_t bucket_count, subscription_count;
} notifiers_t;

/* These are in subscription.c, and need the client's lock. */

/* The first subscription in the bucket of `object`, or NULL. */
subscription_t *notifiers_bucket_first(const notifiers_t *self, const void *object);
/* Puts a subscription into its bucket. Returns false if memory runs out. */
bool notifiers_insert(notifiers_t *self, subscription_t *subscription);
void notifiers_remove(notifiers_t *self, subscription_t *subscription);
/* Marks the subscription as changed, and makes its notifier's descriptor readable. */
void subscription_fire(subscription_t *self);
/* Reports `object` to the notifiers that it was added to. */
void notifiers_fire(notifiers_t *self, const void *object);
/* Silences all notifiers, in the child of a fork. */
void notifiers_disown(notifiers_t *self);

#endif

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

#include <sys/queue.h>

#define NOTIFIER_BUCKETS 251u /* a prime, because the keys are aligned addresses */

/* The notifiers of one client. All zeros is the empty set. */
typedef struct notifiers {
    LIST_HEAD(, drax_notifier) all;
    LIST_HEAD(, subscription) buckets[NOTIFIER_BUCKETS];
} notifiers_t;

/* Both need the client's lock. */

/* Reports `object` to the notifiers that it was added to. */
void notifiers_tell(notifiers_t *self, const void *object);
/* Silences all notifiers, in the child of a fork. */
void notifiers_disown(notifiers_t *self);

#endif

/* subscription.c: tells the notifiers of an object that it has changed; see notifier.h. */
#include <stdint.h>
#include <sys/eventfd.h>

#include "cli/libdrax/notifier.h"

size_t notifiers_bucket_of(const void *object) {
    return (uintptr_t) object % NOTIFIER_BUCKETS;
}

void subscription_fire(subscription_t *self) {
    drax_notifier_t *notifier = self->notifier;
    if (self->changed || notifier->inherited)
        return;
    if (TAILQ_EMPTY(&notifier->changed))
        (void) eventfd_write(notifier->fd, 1); /* the counter is 0, so this cannot fail */
    TAILQ_REMOVE(&notifier->quiet, self, of_notifier);
    TAILQ_INSERT_TAIL(&notifier->changed, self, of_notifier);
    self->changed = true;
}

void notifiers_tell(notifiers_t *self, const void *object) {
    subscription_t *each = LIST_FIRST(&self->buckets[notifiers_bucket_of(object)]);
    for (; each; each = LIST_NEXT(each, of_bucket))
        if (each->object == object)
            subscription_fire(each);
}

void notifiers_disown(notifiers_t *self) {
    for (drax_notifier_t *each = LIST_FIRST(&self->all); each; each = LIST_NEXT(each, of_client))
        each->inherited = true;
}

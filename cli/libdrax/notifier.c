/* notifier.c: see notifier.h. */
#include "cli/libdrax/notifier.h"

#include <stdlib.h>
#include <sys/eventfd.h>

#include "cli/libdrax/client.h"

typedef struct subscription {
    const void *object;
    struct drax_notifier *notifier;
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

static size_t bucket_of(const void *object) {
    return (uintptr_t) object % NOTIFIER_BUCKETS;
}

static void subscription_fire(subscription_t *self) {
    struct drax_notifier *notifier = self->notifier;
    if (self->changed || notifier->inherited)
        return;
    if (TAILQ_EMPTY(&notifier->changed))
        (void) eventfd_write(notifier->fd, 1); /* the counter is 0, so this cannot fail */
    TAILQ_REMOVE(&notifier->quiet, self, of_notifier);
    TAILQ_INSERT_TAIL(&notifier->changed, self, of_notifier);
    self->changed = true;
}

void notifiers_tell(notifiers_t *self, const void *object) {
    subscription_t *each = LIST_FIRST(&self->buckets[bucket_of(object)]);
    for (; each; each = LIST_NEXT(each, of_bucket))
        if (each->object == object)
            subscription_fire(each);
}

void notifiers_disown(notifiers_t *self) {
    for (struct drax_notifier *each = LIST_FIRST(&self->all); each;
         each = LIST_NEXT(each, of_client))
        each->inherited = true;
}

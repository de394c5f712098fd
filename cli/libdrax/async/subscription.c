/* subscription.c: tells the notifiers of an object that it has changed; see notifier.h. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/eventfd.h>

#include "cli/libdrax/async/notifier.h"

/* The number of buckets is always odd, because the objects are aligned addresses. */
#define BUCKETS_MIN 251u

static subscriptions_t *bucket_of(const notifiers_t *self, const void *object) {
    return &self->buckets[(uintptr_t) object % self->bucket_count];
}

static bool buckets_grow(notifiers_t *self) {
    size_t old_count = self->bucket_count, count = old_count ? 2 * old_count + 1 : BUCKETS_MIN;
    subscriptions_t *old = self->buckets, *buckets = calloc(count, sizeof *buckets);
    if (!buckets)
        return false;
    self->buckets = buckets;
    self->bucket_count = count;
    for (size_t i = 0; i < old_count; i++) {
        for (subscription_t *each = LIST_FIRST(&old[i]), *next; each; each = next) {
            next = LIST_NEXT(each, of_bucket);
            subscriptions_t *bucket = bucket_of(self, each->object);
            LIST_INSERT_HEAD(bucket, each, of_bucket);
        }
    }
    free(old);
    return true;
}

subscription_t *notifiers_bucket_first(const notifiers_t *self, const void *object) {
    return self->buckets ? LIST_FIRST(bucket_of(self, object)) : NULL;
}

bool notifiers_insert(notifiers_t *self, subscription_t *subscription) {
    if (self->subscription_count == self->bucket_count && !buckets_grow(self))
        return false;
    assert(self->subscription_count < self->bucket_count);
    subscriptions_t *bucket = bucket_of(self, subscription->object);
    LIST_INSERT_HEAD(bucket, subscription, of_bucket);
    self->subscription_count++;
    return true;
}

void notifiers_remove(notifiers_t *self, subscription_t *subscription) {
    assert(self->subscription_count > 0);
    LIST_REMOVE(subscription, of_bucket);
    self->subscription_count--;
}

void subscription_fire(subscription_t *self) {
    drax_notifier_t *notifier = self->notifier;
    if (self->changed || notifier->inherited)
        return;
    assert(!TAILQ_EMPTY(&notifier->quiet));
    if (TAILQ_EMPTY(&notifier->changed))
        (void) eventfd_write(notifier->fd, 1); /* the counter is 0, so this cannot fail */
    TAILQ_REMOVE(&notifier->quiet, self, of_notifier);
    TAILQ_INSERT_TAIL(&notifier->changed, self, of_notifier);
    self->changed = true;
}

void notifiers_fire(notifiers_t *self, const void *object) {
    subscription_t *each = notifiers_bucket_first(self, object);
    for (; each; each = LIST_NEXT(each, of_bucket))
        if (each->object == object)
            subscription_fire(each);
}

void notifiers_disown(notifiers_t *self) {
    for (drax_notifier_t *each = LIST_FIRST(&self->all); each; each = LIST_NEXT(each, of_client))
        each->inherited = true;
}

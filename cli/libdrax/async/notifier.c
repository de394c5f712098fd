/* notifier.c: the functions of drax.h for notifiers; see notifier.h. */
#include "cli/libdrax/async/notifier.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/eventfd.h>

#include "cli/libdrax/client.h"

static void subscription_reset(subscription_t *self) {
    drax_notifier_t *notifier = self->notifier;
    if (!self->changed)
        return;
    assert(!TAILQ_EMPTY(&notifier->changed));
    TAILQ_REMOVE(&notifier->changed, self, of_notifier);
    TAILQ_INSERT_TAIL(&notifier->quiet, self, of_notifier);
    self->changed = false;
    eventfd_t count;
    if (TAILQ_EMPTY(&notifier->changed) && !notifier->inherited)
        (void) eventfd_read(notifier->fd, &count);
}

static void subscription_free(subscription_t *self) {
    subscription_reset(self);
    TAILQ_REMOVE(&self->notifier->quiet, self, of_notifier);
    notifiers_remove(&self->notifier->client->notifiers, self);
    free(self);
}

static subscription_t *subscription_find(const drax_notifier_t *self, const void *object) {
    subscription_t *each = notifiers_bucket_first(&self->client->notifiers, object);
    while (each && (each->object != object || each->notifier != self))
        each = LIST_NEXT(each, of_bucket);
    return each;
}

int drax_notifier_new(drax_t *self, int fd, drax_notifier_t **out) {
    *out = NULL;
    drax_notifier_t *notifier = calloc(1, sizeof *notifier);
    if (!notifier)
        return client_fail(self, DRAX_ERR_NO_MEMORY);
    notifier->fd = fd;
    notifier->client = self;
    TAILQ_INIT(&notifier->quiet);
    TAILQ_INIT(&notifier->changed);
    client_enter(self);
    LIST_INSERT_HEAD(&self->notifiers.all, notifier, of_client);
    client_exit(self);
    *out = notifier;
    return 0;
}

void drax_notifier_destroy(drax_notifier_t **self_p) {
    drax_notifier_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    client_enter(self->client);
    TAILQ_CONCAT(&self->quiet, &self->changed, of_notifier);
    for (subscription_t *each = TAILQ_FIRST(&self->quiet), *next; each; each = next) {
        next = TAILQ_NEXT(each, of_notifier);
        notifiers_remove(&self->client->notifiers, each);
        free(each);
    }
    LIST_REMOVE(self, of_client);
    client_exit(self->client);
    free(self);
}

static int subscription_add(drax_notifier_t *self, const void *object) {
    subscription_t *added = calloc(1, sizeof *added);
    if (!added)
        return DRAX_ERR_NO_MEMORY;
    added->object = object;
    added->notifier = self;
    if (!notifiers_insert(&self->client->notifiers, added)) {
        free(added);
        return DRAX_ERR_NO_MEMORY;
    }
    TAILQ_INSERT_TAIL(&self->quiet, added, of_notifier);
    return 0;
}

int drax_notifier_add(drax_notifier_t *self, const void *object) {
    client_enter(self->client);
    int error = object && !self->inherited ? 0 : DRAX_ERR_USAGE;
    if (error == 0 && !subscription_find(self, object))
        error = subscription_add(self, object);
    (void) detail_set(self->client, error, NULL);
    client_exit(self->client);
    return error;
}

void drax_notifier_remove(drax_notifier_t *self, const void *object) {
    client_enter(self->client);
    subscription_t *found = subscription_find(self, object);
    if (found)
        subscription_free(found);
    client_exit(self->client);
}

const void *drax_notifier_next(drax_notifier_t *self) {
    client_enter(self->client);
    subscription_t *first = TAILQ_FIRST(&self->changed);
    assert(!first || (first->changed && first->notifier == self));
    const void *object = first ? first->object : NULL;
    if (first)
        subscription_reset(first);
    client_exit(self->client);
    return object;
}

void drax_notify(drax_t *self, const void *object) {
    client_enter(self);
    notifiers_fire(&self->notifiers, object);
    drax_notifier_t *each = object ? NULL : LIST_FIRST(&self->notifiers.all);
    for (; each; each = LIST_NEXT(each, of_client))
        while (!each->inherited && !TAILQ_EMPTY(&each->quiet))
            subscription_fire(TAILQ_FIRST(&each->quiet));
    client_exit(self);
}

/* queue.c: see queue.h. */
#include "broker/link/queue.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "broker/error.h"

typedef struct item {
    message_t message;
    STAILQ_ENTRY(item) next;
} item_t;

struct link_queue {
    pthread_mutex_t lock; /* protects the fields below */
    STAILQ_HEAD(, item) items;
    size_t counts[ACTOR_END]; /* per sender, so that no sender uses up another's space */
    _Atomic size_t count;     /* also read without the lock */
};

int link_queue_push(link_queue_t *self, message_t *message) {
    assert((unsigned) message->actor < ACTOR_END);
    item_t *item = malloc(sizeof *item);
    int rc = item ? 0 : DRAX_ENOMEM;
    pthread_mutex_lock(&self->lock);
    if (self->counts[message->actor] == LIMIT_LINK_QUEUE)
        rc = DRAX_EAGAIN;
    if (rc == 0) {
        item->message = *message;
        STAILQ_INSERT_TAIL(&self->items, item, next);
        self->counts[message->actor]++;
        self->count++;
    }
    pthread_mutex_unlock(&self->lock);
    if (rc) {
        message_clear(message);
        free(item);
        return rc;
    }
    memset(message, 0, sizeof *message);
    return 0;
}

int link_queue_pop(link_queue_t *self, message_t *out) {
    if (link_queue_is_empty(self))
        return DRAX_EAGAIN;
    pthread_mutex_lock(&self->lock);
    item_t *item = STAILQ_FIRST(&self->items);
    STAILQ_REMOVE_HEAD(&self->items, next);
    assert(self->counts[item->message.actor] > 0);
    self->counts[item->message.actor]--;
    self->count--;
    pthread_mutex_unlock(&self->lock);
    *out = item->message;
    free(item);
    return 0;
}

int link_queue_new(link_queue_t **out) {
    *out = NULL;
    link_queue_t *self = malloc(sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    *self = (link_queue_t){.lock = PTHREAD_MUTEX_INITIALIZER};
    STAILQ_INIT(&self->items);
    *out = self;
    return 0;
}

void link_queue_destroy(link_queue_t **self_p) {
    link_queue_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    for (message_t message; link_queue_pop(self, &message) == 0;)
        message_clear(&message);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

bool link_queue_is_empty(const link_queue_t *self) {
    return self->count == 0;
}

/* views.c: see views.h. */
#include "store/kv/views.h"

#include <assert.h>
#include <stddef.h>

#include "broker/base/minmax.h"

void views_init(views_t *self) {
    pthread_mutex_init(&self->lock, NULL);
    TAILQ_INIT(&self->open);
    self->mark = 0;
}

void views_free(views_t *self) {
    assert(TAILQ_EMPTY(&self->open));
    pthread_mutex_destroy(&self->lock);
}

void view_open(views_t *self, view_t *view) {
    pthread_mutex_lock(&self->lock);
    view->mark = self->mark;
    view->reach = UINT32_MAX;
    TAILQ_INSERT_TAIL(&self->open, view, link);
    pthread_mutex_unlock(&self->lock);
}

void view_narrow(views_t *self, view_t *view, uint32_t reach) {
    pthread_mutex_lock(&self->lock);
    assert(reach <= view->reach);
    view->reach = reach;
    pthread_mutex_unlock(&self->lock);
}

void view_close(views_t *self, view_t *view) {
    pthread_mutex_lock(&self->lock);
    TAILQ_REMOVE(&self->open, view, link);
    pthread_mutex_unlock(&self->lock);
}

uint64_t views_mark(views_t *self) {
    pthread_mutex_lock(&self->lock);
    uint64_t mark = ++self->mark;
    pthread_mutex_unlock(&self->lock);
    return mark;
}

uint64_t views_passed(views_t *self) {
    pthread_mutex_lock(&self->lock);
    const view_t *oldest = TAILQ_FIRST(&self->open);
    uint64_t mark = oldest ? oldest->mark : UINT64_MAX;
    pthread_mutex_unlock(&self->lock);
    return mark;
}

uint32_t views_reach(views_t *self, uint64_t mark) {
    uint32_t reach = 0;
    pthread_mutex_lock(&self->lock);
    for (const view_t *view = TAILQ_FIRST(&self->open); view && view->mark < mark;
         view = TAILQ_NEXT(view, link))
        reach = MAX_OF(view->reach, reach);
    pthread_mutex_unlock(&self->lock);
    return reach;
}

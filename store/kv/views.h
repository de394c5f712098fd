/* views.h: the readers that have a store open, in the order in which they began.
 *
 * A reader may still see what was deleted after it began. So a file is removed only when the
 * readers that began while it was in use have ended. All functions are thread-safe.
 */
#ifndef DRAX_STORE_KV_VIEWS_H
#define DRAX_STORE_KV_VIEWS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

typedef struct view {
    TAILQ_ENTRY(view) link;
    uint64_t mark;  /* the last one before it was opened */
    uint32_t reach; /* the newest segment of the value log that it may read */
} view_t;

typedef struct views {
    pthread_mutex_t lock;
    TAILQ_HEAD(, view) open;
    uint64_t mark;
} views_t;

void views_init(views_t *self);
void views_free(views_t *self); /* none may be open */

void view_open(views_t *self, view_t *view);
/* A new view may read any segment. Call this once what it sees cannot change any more. */
void view_narrow(views_t *self, view_t *view, uint32_t reach);
void view_close(views_t *self, view_t *view);

/* Returns a number for the present moment, which is greater than 0 and than all earlier ones. */
uint64_t views_mark(views_t *self);
/* The last mark that no open view is older than. UINT64_MAX: no view is open. */
uint64_t views_passed(views_t *self);
/* The greatest reach of the open views that are older than `mark`; 0: there are none. */
uint32_t views_reach(views_t *self, uint64_t mark);

static inline bool views_any(views_t *self) {
    return views_passed(self) != UINT64_MAX;
}

#endif

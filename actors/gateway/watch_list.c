/* watch_list.c: tells storage which keys are watched, so that it neither loads nor sends the values
 * of other keys. Under Kubernetes, each node has the watches of only some resources.
 *
 * The list only saves work, and no watch depends on it. Storage still sends the key of every
 * change, and a watch that gets a key without its event falls behind and reads the history. That
 * happens only to changes that were already on their way when the watch began.
 *
 * A list is sent only after more unwatched changes than there are watches, which pays for it. So a
 * node whose watches come and go all the time, or cover all changes, does without a list.
 */
#include "actors/gateway/watch.h"

#define UNWATCHED_LEAST 32U

/* Each filter belongs to one group, and is counted at the group's first watch. */
static const filter_t *own_filter(const watch_t *watch) {
    return TAILQ_FIRST(&watch->group->watches) == watch ? &watch->group->filter : NULL;
}

static bool list_fits(watches_t *table) {
    size_t count = 0, bytes = 0;
    for (watch_t *watch = watches_first(table); watch; watch = watches_next(table, watch)) {
        const filter_t *filter = own_filter(watch);
        count += filter != NULL;
        bytes += filter ? filter->key.size + filter->end.size : 0;
    }
    return count <= PAST_LIST_FILTERS && bytes <= PAST_LIST_BYTES;
}

static void list_send(gateway_watches_t *self) {
    watches_t *table = self->table;
    gateway_storage_notify(self, PAST_LIST_BEGIN, 0);
    for (watch_t *watch = watches_first(table); watch; watch = watches_next(table, watch))
        if (own_filter(watch))
            gateway_storage_tell(
                self, &(past_question_t){.kind = PAST_LIST_ADD, .filter = watch->group->filter});
    gateway_storage_notify(self, PAST_LIST_END, 0);
    self->list = WATCH_LIST_EXACT;
}

void gateway_watch_list_unwatched(gateway_watches_t *self) {
    if (self->list == WATCH_LIST_EXACT ||
        ++self->unwatched < UNWATCHED_LEAST + watches_count(self->table))
        return;
    self->unwatched = 0;
    if (list_fits(self->table))
        list_send(self);
}

void gateway_watch_list_withdraw(gateway_watches_t *self) {
    gateway_storage_notify(self, PAST_LIST_BEGIN, 0); /* a list that has no end */
    self->list = WATCH_LIST_NONE;
}

void gateway_watch_list_opened(gateway_watches_t *self, const watch_t *watch) {
    if (!own_filter(watch))
        return;
    if (self->list != WATCH_LIST_NONE)
        gateway_watch_list_withdraw(self);
    self->unwatched = 0;
}

void gateway_watch_list_closing(gateway_watches_t *self, const watch_t *watch) {
    if (self->list == WATCH_LIST_EXACT && own_filter(watch) && !TAILQ_NEXT(watch, in_group))
        self->list = WATCH_LIST_STALE;
}

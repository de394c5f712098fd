/* history_events.h: turns the changes of a history record into events.
 *
 * An event is a change of one key with its values. So a bulk deletion becomes an event for each of
 * its keys, and values are looked up by key, but only once the key is known to be wanted.
 */
#ifndef DRAX_STORE_STATE_HISTORY_HISTORY_EVENTS_H
#define DRAX_STORE_STATE_HISTORY_HISTORY_EVENTS_H

#include "store/state/history/history_bulk.h"

/* Set the fields down to `hint`, and zero the others. */
typedef struct events {
    state_t *state;
    /* An event has its previous pair only with the form EVENT_PREVIOUS, and if that was kept. */
    filter_t filter;
    uint64_t from;          /* earlier revisions are left out */
    history_skip_fn *skips; /* may be NULL */
    history_event_fn *visit;
    void *hint;

    uint64_t revision; /* of the change that was looked at last */
    history_change_t change;
    versions_t versions;
} events_t;

/* Visits the events of a record that is ready for history_next, until `visit` does not return 0.
 * DRAX_ECOMPACTED: a key or a value of `revision` was not kept. */
int events_each(events_t *self, history_reader_t *record);
void events_close(events_t *self);

#endif

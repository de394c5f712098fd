/* events.h: turns the changes of a native notification into etcd's watch responses. */
#ifndef DRAX_ACTORS_ETCD_EVENTS_H
#define DRAX_ACTORS_ETCD_EVENTS_H

#include "actors/etcd/services/task.h"

/* Which events one watch gets, and in which form. */
typedef struct event_options {
    int64_t watch_id;
    bool no_put, no_delete;
    bool fragment; /* a response above the request size limit may be split */
    /* The events of this revision have no previous pair, because etcd's Compact discards those. */
    uint64_t compacted;
} event_options_t;

/* About the memory that events_send takes. */
size_t events_bytes(elements_t changes);
/* Sends the changes that pass the filters. As in etcd, those up to the revision `past` share a
 * response, and each later revision has its own. A response's header has a revision up to which
 * the watch has been sent everything, and `*sent` is raised to it. Returns false, and ends the
 * task, if there is no memory. */
bool events_send(task_t *task, const event_options_t *options, elements_t changes, uint64_t past,
                 uint64_t *sent);

#endif

/* options.h: what a host program set for its nodes. */
#ifndef DRAX_ACTORS_NODE_OPTIONS_H
#define DRAX_ACTORS_NODE_OPTIONS_H

#include "broker/config/config.h"
#include "drax_node.h"
#include "store/etcd/conversion.h"

struct drax_node_options {
    settings_pair_t *pairs; /* their texts are owned */
    size_t count;
    bool unbound;
    drax_node_route_fn *route;
    void *route_hint;
    drax_node_log_fn *log; /* NULL: none */
    void *log_hint;
    drax_node_ended_fn *ended; /* NULL: none */
    void *ended_hint;
    drax_node_progress_fn *progress; /* NULL: none */
    void *progress_hint;
};

/* Passes warnings to the log of the options, which are borrowed, and progress to their function. */
observer_t node_options_observer(const drax_node_options_t *self);

#endif

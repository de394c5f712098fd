/* standing.h: where a node stands in its cluster. It is the only definition of "ready" and "spare".
 *
 * The gateway gathers the facts of its own node (actors/gateway/readiness.c), and a fleet's leader
 * those of each member (actors/raft/membership/seats.c). All others only read a result. The Raft
 * core never reads one. docs/internals/architecture.md draws the standings.
 *
 * Invariant: nothing here has a side effect, or depends on an earlier standing.
 */
#ifndef DRAX_BROKER_BASE_STANDING_H
#define DRAX_BROKER_BASE_STANDING_H

#include "broker/base/slice.h"

/* Why a paused node refuses calls. */
#define STANDING_PAUSED_TEXT                                                                       \
    "the store pauses until more instances join, because it has too few voters. If other "         \
    "instances run, this data directory may be a copy, for example from an image"

typedef enum {
    STANDING_STARTING,
    STANDING_SEEKING,     /* it has no cluster yet */
    STANDING_CATCHING_UP, /* the cluster cannot count on it */
    STANDING_PROMOTABLE,  /* a learner that is fit to vote, while a vote is wanted */
    STANDING_SPARE,       /* a learner that is fit to vote, in a fleet that has all its voters */
    STANDING_VOTER,
    STANDING_PAUSED, /* it has caught up, but its fleet has too few voters to serve */
    STANDING_LEAVING,
    STANDING_REMOVED,
    STANDING_EXCLUDED,
    STANDING_CLIENT, /* its cluster is full, so the members serve its calls */
    STANDING_END
} standing_t;

/* A `problem` is no fact, because it may be a mere warning. */
typedef struct standing_facts {
    bool starting;
    bool excluded; /* it is a copy or a fork, or has met a second cluster */
    bool seeking;
    bool unlisted; /* the latest membership lacks it */
    bool stopping;
    bool votes;    /* it is a voter, in a membership that is committed */
    bool has_data; /* it has had the data once; until then, it serves no stale read either */
    bool keeps_up;
    bool lacks_acknowledged; /* its disk may have lost what it has acknowledged */
    bool damaged, no_space;
    bool cluster_full; /* no quorum of the voters has space */
    bool vote_wanted;  /* the cluster is no fleet, or has lacked a voter since it joined */
    bool too_few;      /* its fleet has fewer than N - 1 voters */
} standing_facts_t;

standing_t standing_of(const standing_facts_t *facts);

/* Whether a rolling update may stop the next node. For a client instance, `has_leader` also says
 * that the members have had the data. */
static inline bool standing_is_ready(standing_t self, bool has_leader) {
    return has_leader &&
           (self == STANDING_VOTER || self == STANDING_SPARE || self == STANDING_CLIENT);
}

static inline bool standing_may_inherit(standing_t self) {
    return self == STANDING_PROMOTABLE || self == STANDING_SPARE;
}

/* Its name in `status`. An unknown name is parsed as STANDING_END. */
const char *standing_name(standing_t self);
standing_t standing_parse(slice_t name);

#endif

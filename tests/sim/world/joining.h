/* joining.h: what a machine keeps for the seeker of its raft process (joining.c). */
#ifndef DRAX_TESTS_SIM_JOINING_H
#define DRAX_TESTS_SIM_JOINING_H

#include "actors/raft/membership/seeker.h"

/* The connection to one peer. */
typedef struct join_line {
    struct machine *machine;
    size_t peer;
    unsigned slot;
    uint64_t connection; /* 0: none */
} join_line_t;

typedef struct joining {
    settings_t settings;           /* as far as the seeker needs them */
    char peers[LIMIT_PEERS_BYTES]; /* --peer, as the node's status shows it */
    seeker_t *seeker;              /* NULL until the first turn of a raft process */
    join_line_t lines[SETTINGS_PEERS_MAX];
    bool resolved;        /* the seeker has looked the fleet's name up in this turn */
    bool met;             /* a member of a cluster has answered that process */
    unsigned client_disk; /* `disks` + 1, if the node was a client instance with that disk */
    uint32_t listed;      /* the slots, as bits, of the last lookup that found any */
    uint32_t seen;        /* those, and the slots of its peers after that lookup */
    uint64_t reserved_id; /* the last one that a node at this slot was given, on any disk */
} joining_t;

#endif

/* schedule.c: draws the shape of a cluster and its faults from a seed.
 *
 * Each seed allows only some kinds of faults (swarm testing: Groce et al., 2012): a run in which
 * everything happens at once leaves no room for what only happens when something does not.
 */
#include "tests/sim/faults/schedule.h"

#include <stdlib.h>
#include <string.h>

#include "broker/message/message.h"
#include "tests/sim/faults/schedule_internal.h"
#include "tests/sim/world/world.h"

#define SCHEDULE_FIRST_MS 50u
#define SCHEDULE_MIN_MS 3000u
#define SCHEDULE_MAX_MS 8000u

/* How many seeds have nodes that move, and how often. */
#define MOVES_IN_1000 150u
#define MOVES_MAX 4u
#define SCHEDULE_MOVES_STREAM 9u
/* How many begin as the release before. */
#define OLD_IN_1000 200u
#define SCHEDULE_RELEASE_STREAM 10u
/* How many have a node whose state goes wrong. */
#define DIFFER_IN_1000 250u
#define SCHEDULE_DIFFER_STREAM 11u
/* How many have a disk that loses what it had synced. */
#define FORGET_IN_1000 300u
#define SCHEDULE_FORGET_STREAM 14u
#define FORGET_CUT_MS 1000u
/* How many have connections of storage that lag or fail, and how often. */
#define SIDE_LINKS_IN_1000 140u
#define SIDE_LINKS_MAX 4u
#define SCHEDULE_SIDE_LINK_STREAM 15u
/* How many have actors that stall within their turns, and how often. */
#define STALLS_IN_1000 100u
#define STALLS_MAX 2u
#define SCHEDULE_STALLS_STREAM 50u
/* In how many hours pass, and how soon somebody else leads after them. Such a run costs as much
 * as ten others, and more with each node. */
#define HOURS_IN_1000 310u
#define HOURS_MANY_NODES_IN_1000 30u
/* In how many others it is only minutes, which ends the shorter limits and not the longer ones. */
#define MINUTES_IN_1000 60u
#define MINUTES_MAX 12u
#define HOURS_LEADER_MS 2000u
#define SCHEDULE_HOURS_STREAM 16u

/* In how many each node is given the list of all, and how many early faults there are at the most. */
#define LISTED_IN_1000 200u
#define LISTED_FAULTS_MAX 5u
#define LISTED_FAULTS_MS 3000u
#define SCHEDULE_LISTED_STREAM 17u

#define KEYED_IN_1000 120u
#define SCHEDULE_KEYED_STREAM 23u

#define EXTENDED_IN_1000 300u
#define SCHEDULE_EXTENDED_STREAM 40u

#define GROUP_COMMIT_IN_1000 500u
#define SCHEDULE_GROUP_COMMIT_STREAM 41u

/* Half of the seeds use the sync thread: for all syncs, or for half of them. */
#define SCHEDULE_SYNC_THREAD_STREAM 47u

typedef enum {
    AIM_LINKS, /* two sets of slots */
    AIM_SLOT,
    AIM_NONE
} aim_t;

/* How a kind of fault is drawn: ranges of what it takes. */
typedef struct draw {
    uint32_t weight;
    aim_t aim;
    uint32_t lasts_from, lasts_to; /* milliseconds */
    uint32_t value_from, value_to;
} draw_t;

static const draw_t draws[FAULT_KINDS] = {
    [FAULT_LOSS] = {4, AIM_LINKS, 100, 3000, 10, 600},
    [FAULT_DUPLICATE] = {3, AIM_LINKS, 100, 3000, 10, 500},
    [FAULT_REORDER] = {3, AIM_LINKS, 100, 3000, 10, 500},
    [FAULT_DELAY] = {3, AIM_LINKS, 100, 3000, 2, 400},
    [FAULT_PARTITION] = {8, AIM_LINKS, 50, 3500, 0, 0},
    [FAULT_ONE_WAY] = {6, AIM_LINKS, 50, 3500, 0, 0},
    [FAULT_FLAP] = {3, AIM_LINKS, 500, 3000, 20, 600},
    [FAULT_RESET] = {3, AIM_LINKS, 0, 0, 0, 0},
    [FAULT_CROSSTALK] = {3, AIM_NONE, 200, 3000, 1, 30},
    [FAULT_CLIENTS] = {3, AIM_SLOT, 0, 0, 0, 0},
    [FAULT_POWER] = {10, AIM_SLOT, 1, 2500, 0, 40},
    [FAULT_KILL_NODE] = {6, AIM_SLOT, 1, 1500, 0, 40},
    [FAULT_KILL] = {10, AIM_SLOT, 0, 0, 0, 40},
    [FAULT_PAUSE] = {6, AIM_SLOT, 5, 2500, 0, 0},
    [FAULT_STOP] = {4, AIM_SLOT, 1, 1500, 0, 0},
    [FAULT_CLOCK] = {3, AIM_SLOT, 0, 0, 1, 6000},
    [FAULT_WALL_CLOCK] = {3, AIM_SLOT, 0, 0, 1, 20000},
    [FAULT_WRITE_ERROR] = {3, AIM_SLOT, 0, 0, 1, 60},
    [FAULT_SYNC_ERROR] = {4, AIM_SLOT, 0, 0, 1, 60},
    [FAULT_STATE_ERROR] = {3, AIM_SLOT, 0, 0, 1, 6},
    [FAULT_FULL] = {4, AIM_SLOT, 100, 3000, 0, 60000},
    [FAULT_SLOW] = {4, AIM_SLOT, 100, 2500, 1, 600},
    [FAULT_FLIP] = {4, AIM_SLOT, 1, 1000, 0, 0},
    [FAULT_CUT] = {2, AIM_SLOT, 1, 1000, 0, 0},
    [FAULT_SPOIL] = {2, AIM_SLOT, 1, 1000, 0, 0},
    [FAULT_WIPE] = {3, AIM_SLOT, 1, 1000, 0, 0},
    [FAULT_ADD] = {3, AIM_NONE, 0, 0, 0, 0},
    [FAULT_REMOVE] = {3, AIM_SLOT, 0, 0, 0, 0},
    [FAULT_REPLACE] = {3, AIM_SLOT, 200, 2500, 0, 0},
    [FAULT_PROMOTE] = {1, AIM_SLOT, 0, 0, 0, 0},
    [FAULT_TRANSFER] = {4, AIM_SLOT, 0, 0, 0, 0},
    [FAULT_FORGET] = {0, AIM_SLOT, 1, 1000, 0, 0},         /* drawn apart */
    [FAULT_DIFFER] = {0, AIM_SLOT, 0, 0, 1, 1000000},      /* drawn apart */
    [FAULT_MOVE] = {0, AIM_SLOT, 1, 1500, 0, 0},           /* drawn apart */
    [FAULT_SIDE_LINK] = {0, AIM_SLOT, 100, 3500, 0, 400},  /* drawn apart */
    [FAULT_COPY] = {0, AIM_SLOT, 0, 0, 0, 1500},           /* drawn apart */
    [FAULT_HOURS] = {0, AIM_SLOT, 100, 3000, 20, 150},     /* drawn apart */
    [FAULT_MOVE_ALL] = {0, AIM_SLOT, 1, 3000, 0, 0},       /* drawn apart */
    [FAULT_OLD_HOME] = {0, AIM_SLOT, 1, 500, 1, 2500},     /* drawn apart */
    [FAULT_FOREIGN_HOME] = {0, AIM_SLOT, 500, 4000, 0, 0}, /* drawn apart */
    [FAULT_NO_HOME] = {0, AIM_SLOT, 1, 1000, 1, 1000},     /* drawn apart */
    [FAULT_STALL] = {0, AIM_SLOT, 400, 2500, 200, 600},    /* drawn apart */
    [FAULT_SLOW_LOG] = {0, AIM_SLOT, 400, 2500, 200, 900}, /* drawn apart */
    [FAULT_ROAM] = {0, AIM_NONE, 600, 2000, 3, 20},        /* drawn apart */
    /* fleet_draw.c draws these */
    [FAULT_STOP_SEVERAL] = {0, AIM_SLOT, 1, 3000, 0, 0},
    [FAULT_VANISH] = {0, AIM_SLOT, 1, 3000, 0, 0},
    [FAULT_RETURN] = {0, AIM_SLOT, 4000, 12000, 0, 1500},
    [FAULT_DEPLOY] = {0, AIM_NONE, 0, 0, 1, 3},
    [FAULT_SETTING] = {0, AIM_SLOT, 1, 1500, 0, 0},
    [FAULT_NAME_GAP] = {0, AIM_LINKS, 500, 4000, 0, 0},
    /* rollbacks_draw.c draws this */
    [FAULT_ROLLBACK] = {0, AIM_SLOT, 1, 2000, 1500, 4000},
};

/* ---- crowds ---- */

/* Some faults only do harm when they follow each other closely: a good part of the seeds has many
 * of a few kinds that go together. */
#define CROWD_KINDS 8u
#define CROWD_IN_1000 500u
#define CROWD_KIND_IN_1000 750u

static const fault_kind_t crowds[][CROWD_KINDS] = {
    {FAULT_PARTITION, FAULT_ONE_WAY, FAULT_FLAP, FAULT_LOSS, FAULT_RESET, FAULT_PAUSE, FAULT_KILL,
     FAULT_TRANSFER},
    {FAULT_POWER, FAULT_KILL, FAULT_KILL_NODE, FAULT_WRITE_ERROR, FAULT_SYNC_ERROR, FAULT_FULL,
     FAULT_SLOW, FAULT_PARTITION},
    {FAULT_ADD, FAULT_REMOVE, FAULT_REPLACE, FAULT_TRANSFER, FAULT_PARTITION, FAULT_ONE_WAY,
     FAULT_KILL, FAULT_POWER},
    {FAULT_WIPE, FAULT_FLIP, FAULT_POWER, FAULT_KILL, FAULT_PARTITION, FAULT_TRANSFER, FAULT_SLOW,
     FAULT_REPLACE},
};

static void crowd_draw(stream_t *random, uint32_t *weights) {
    const fault_kind_t *crowd = crowds[stream_range(random, 0, sizeof crowds / sizeof crowds[0])];
    memset(weights, 0, FAULT_KINDS * sizeof *weights);
    for (size_t i = 0; i < CROWD_KINDS; i++)
        if (stream_chance(random, CROWD_KIND_IN_1000))
            weights[crowd[i]] = draws[crowd[i]].weight;
}

/* ---- the shape ---- */

static void shape_draw(schedule_t *self, stream_t *random, uint32_t nodes) {
    static const uint32_t sizes[] = {1, 3, 3, 3, 3, 3, 5, 5, 7};
    self->nodes = nodes ? nodes : sizes[stream_range(random, 0, sizeof sizes / sizeof sizes[0])];
    self->formed = stream_chance(random, 700);
    self->ends_ms = between(random, SCHEDULE_MIN_MS, SCHEDULE_MAX_MS);
    self->segment_bytes = between(random, 4, 12) * 1024;
    self->keep_bytes = skewed(random, 512, 32768);
    self->chunk_bytes = skewed(random, 256, 16384);
    self->users = between(random, 1, 4);
    self->pause_us = skewed(random, 40000, 800000);
    self->latency_us = skewed(random, 50, 10000);
    self->jitter_us = skewed(random, 1, 5000);
    self->sync_us = skewed(random, 50, 5000);
    self->drift = skewed(random, 0, 20000);
    self->codec = 8;
    self->keep_revisions = skewed(random, 1, 100000);
}

/* ---- faults ---- */

/* A set of slots on each side: one against all others, a split, or one against one. */
static void sides_draw(fault_t *fault, stream_t *random, uint32_t nodes) {
    uint32_t all = (1u << WORLD_SLOTS) - 1;
    uint32_t one =
        stream_chance(random, 500) ? SCHEDULE_LEADER_BIT : 1u << stream_range(random, 0, nodes);
    switch (stream_range(random, 0, 4)) {
    case 0:
        fault->target = one;
        fault->other = 1u << stream_range(random, 0, nodes);
        break;
    case 1: {
        uint32_t side = between(random, 0, all);
        fault->target = side;
        fault->other = all & ~side;
        break;
    }
    case 2: /* to the one: for faults that have a direction */
        fault->target = all;
        fault->other = one;
        break;
    default:
        fault->target = one;
        fault->other = all;
        break;
    }
}

void aim_draw(fault_t *fault, stream_t *random, uint32_t nodes) {
    switch (draws[fault->kind].aim) {
    case AIM_LINKS:
        sides_draw(fault, random, nodes);
        break;
    case AIM_SLOT: /* now and then one that joined later */
        fault->target = stream_chance(random, 350)   ? SCHEDULE_LEADER
                        : stream_chance(random, 150) ? between(random, 0, WORLD_SLOTS - 1)
                                                     : (uint32_t) stream_range(random, 0, nodes);
        break;
    case AIM_NONE:
        break;
    }
}

static void other_draw(fault_t *fault, stream_t *random) {
    switch (fault->kind) {
    case FAULT_POWER:
        fault->other = between(random, 0, 1);
        break;
    case FAULT_KILL:
        fault->other = between(random, ACTOR_STORAGE, ACTOR_GATEWAY);
        break;
    case FAULT_PAUSE:
    case FAULT_STALL:
    case FAULT_SLOW_LOG:
        fault->other =
            stream_chance(random, 500) ? 0 : between(random, ACTOR_STORAGE, ACTOR_GATEWAY);
        break;
    case FAULT_SIDE_LINK:
        fault->other =
            stream_chance(random, 500) ? ACTOR_NONE : between(random, ACTOR_RAFT, ACTOR_GATEWAY);
        break;
    default:
        break;
    }
}

fault_t fault_draw(stream_t *random, fault_kind_t kind, uint32_t nodes, uint32_t ends_ms) {
    const draw_t *draw = &draws[kind];
    fault_t fault = {.kind = kind, .at_ms = between(random, SCHEDULE_FIRST_MS, ends_ms - 100)};
    aim_draw(&fault, random, nodes);
    other_draw(&fault, random);
    fault.lasts_ms = skewed(random, draw->lasts_from, draw->lasts_to);
    fault.value = skewed(random, draw->value_from, draw->value_to);
    return fault;
}

static int fault_order(const void *a, const void *b) {
    const fault_t *first = a, *second = b;
    if (first->at_ms != second->at_ms)
        return first->at_ms < second->at_ms ? -1 : 1;
    return memcmp(first, second, sizeof *first); /* no padding: all fields have 4 bytes */
}

void schedule_sort(schedule_t *self) {
    qsort(self->faults, self->count, sizeof self->faults[0], fault_order);
}

/* From a stream of their own: what seeds without a move do stays as it was. */
static void moves_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_MOVES_STREAM);
    size_t count = stream_chance(&random, MOVES_IN_1000) ? between(&random, 1, MOVES_MAX) : 0;
    while (count-- > 0)
        self->faults[self->count++] = fault_draw(&random, FAULT_MOVE, self->nodes, self->ends_ms);
}

/* Likewise: a cluster that was founded by an earlier release, whose nodes are replaced one by one
 * as faults end them. */
static void release_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_RELEASE_STREAM);
    if (stream_chance(&random, OLD_IN_1000))
        self->old_ms = between(&random, 1000, self->ends_ms);
}

/* One node at the most: a majority must have the right one. */
static void differ_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_DIFFER_STREAM);
    if (self->nodes >= 3 && !self->old_ms && stream_chance(&random, DIFFER_IN_1000))
        self->faults[self->count++] = fault_draw(&random, FAULT_DIFFER, self->nodes, self->ends_ms);
}

static void side_links_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_SIDE_LINK_STREAM);
    size_t count =
        stream_chance(&random, SIDE_LINKS_IN_1000) ? between(&random, 1, SIDE_LINKS_MAX) : 0;
    while (count-- > 0) {
        fault_t *fault = &self->faults[self->count++];
        *fault = fault_draw(&random, FAULT_SIDE_LINK, self->nodes, self->ends_ms);
        fault->value = stream_chance(&random, 300) ? 0 : fault->value;
    }
}

/* A user roams meanwhile, to see what the nodes make of half a turn's messages. */
static void stalls_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_STALLS_STREAM);
    size_t count = stream_chance(&random, STALLS_IN_1000) ? between(&random, 1, STALLS_MAX) : 0;
    while (count-- > 0) {
        fault_kind_t kind = stream_chance(&random, 600) ? FAULT_STALL : FAULT_SLOW_LOG;
        fault_t stall = fault_draw(&random, kind, self->nodes, self->ends_ms);
        fault_t roam = fault_draw(&random, FAULT_ROAM, self->nodes, self->ends_ms);
        roam.at_ms = stall.at_ms;
        self->faults[self->count++] = stall;
        self->faults[self->count++] = roam;
    }
}

/* Early in the run, so that much follows. Then the leader's raft ends: the next one shows what
 * clocks and sessions have come to. Not with the release before, which applies late writes. */
static void hours_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_HOURS_STREAM);
    uint32_t share = self->nodes > 3 ? HOURS_MANY_NODES_IN_1000 : HOURS_IN_1000;
    bool long_time = stream_chance(&random, share);
    if (self->nodes < 3 || self->old_ms || !(long_time || stream_chance(&random, MINUTES_IN_1000)))
        return;
    fault_t hours = fault_draw(&random, FAULT_HOURS, self->nodes, self->ends_ms / 2);
    hours.value = stream_chance(&random, 800) ? skewed(&random, 62, 150) : hours.value;
    if (!long_time)
        hours.value = skewed(&random, 1, MINUTES_MAX);
    fault_t kill = {.kind = FAULT_KILL, .target = SCHEDULE_LEADER, .other = ACTOR_RAFT};
    kill.at_ms = hours.at_ms + between(&random, 1, HOURS_LEADER_MS);
    self->ends_ms += HOURS_LEADER_MS;
    self->faults[self->count++] = hours;
    self->faults[self->count++] = kill;
}

/* Nodes die, and lose their disks, while the cluster is founded: above all the one that founds it. */
static void listed_draw(schedule_t *self) {
    static const fault_kind_t kinds[] = {FAULT_WIPE, FAULT_WIPE, FAULT_POWER, FAULT_KILL_NODE,
                                         FAULT_KILL, FAULT_STOP, FAULT_PAUSE};
    stream_t random = stream_new(self->seed, SCHEDULE_LISTED_STREAM);
    if (self->nodes < 3 || self->old_ms || !stream_chance(&random, LISTED_IN_1000))
        return;
    self->listed = 1;
    self->formed = stream_chance(&random, 200);
    size_t count = self->formed ? 0 : between(&random, 0, LISTED_FAULTS_MAX);
    while (count-- > 0) {
        fault_kind_t kind = kinds[stream_range(&random, 0, sizeof kinds / sizeof kinds[0])];
        fault_t fault = fault_draw(&random, kind, self->nodes, LISTED_FAULTS_MS);
        if (stream_chance(&random, 500) || fault.target == SCHEDULE_LEADER)
            fault.target = 0;
        self->faults[self->count++] = fault;
    }
}

static void keyed_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_KEYED_STREAM);
    self->keyed = !self->old_ms && stream_chance(&random, KEYED_IN_1000);
}

static void group_commit_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_GROUP_COMMIT_STREAM);
    if (stream_chance(&random, GROUP_COMMIT_IN_1000))
        self->group_commit_ms = stream_chance(&random, 500) ? 1 : between(&random, 1, 50);
}

static void sync_thread_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_SYNC_THREAD_STREAM);
    if (stream_chance(&random, 500))
        self->sync_thread = stream_chance(&random, 500) ? 1000 : 500;
}

static void extended_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_EXTENDED_STREAM);
    self->extended = stream_chance(&random, EXTENDED_IN_1000) ? between(&random, 1, 2) : 0;
}

/* It does harm only when few others have what is lost: one node is cut off before, and the leader
 * dies. */
static void forget_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_FORGET_STREAM);
    if (self->nodes < 3 || !stream_chance(&random, FORGET_IN_1000))
        return;
    fault_t forget = fault_draw(&random, FAULT_FORGET, self->nodes, self->ends_ms);
    forget.at_ms += FORGET_CUT_MS;
    forget.target = (uint32_t) stream_range(&random, 0, self->nodes);
    forget.other = between(&random, 0, 1);
    fault_t cut = {.kind = FAULT_PARTITION,
                   .at_ms = forget.at_ms - between(&random, 1, FORGET_CUT_MS - 1),
                   .target = 1u << (forget.target + 1) % self->nodes,
                   .other = (1u << WORLD_SLOTS) - 1,
                   .lasts_ms = FORGET_CUT_MS};
    fault_t death = {.kind = FAULT_KILL_NODE,
                     .at_ms = forget.at_ms,
                     .target = SCHEDULE_LEADER,
                     .lasts_ms = between(&random, 1, 3 * FORGET_CUT_MS)};
    self->faults[self->count++] = forget;
    self->faults[self->count++] = cut;
    self->faults[self->count++] = death;
    if (self->ends_ms < forget.at_ms + 3 * FORGET_CUT_MS)
        self->ends_ms = forget.at_ms + 3 * FORGET_CUT_MS;
}

uint32_t schedule_far_us(const schedule_t *self, unsigned from, unsigned to) {
    bool apart = from != to && ((self->far_slots >> from | self->far_slots >> to) & 1);
    return apart ? self->far_us : 0;
}

bool schedule_has(const schedule_t *self, fault_kind_t kind) {
    for (size_t i = 0; i < self->count; i++)
        if (self->faults[i].kind == kind)
            return true;
    return false;
}

uint32_t schedule_doubt_ms(const schedule_t *self) {
    bool forgets = schedule_has(self, FAULT_FORGET) || schedule_has(self, FAULT_OLD_HOME) ||
                   schedule_has(self, FAULT_FLIP) || schedule_has(self, FAULT_CUT) ||
                   schedule_has(self, FAULT_ROLLBACK);
    return forgets && !self->impatient ? 8000 : 2000;
}

uint32_t schedule_voters_most(const schedule_t *self) {
    return self->voters > self->other_voters ? self->voters : self->other_voters;
}

uint32_t schedule_voters_least(const schedule_t *self) {
    return self->other_slots && self->other_voters < self->voters ? self->other_voters
                                                                  : self->voters;
}

bool schedule_is_orderly(const schedule_t *self) {
    for (size_t i = 0; i < self->count; i++) {
        const fault_t *fault = &self->faults[i];
        const bool stops = fault->kind == FAULT_STOP_SEVERAL && fault->other != SEVERAL_RESTART;
        const bool waits = self->stop_wait_ms >= SCHEDULE_PATIENT_MS;
        /* A client instance can take a member's place only while that waits. */
        const bool needs_wait = fault->kind == FAULT_SLOW || self->members_max ||
                                (stops && fault->other == SEVERAL_DELETED);
        if (needs_wait && !waits)
            return false;
        if (!stops && fault->kind != FAULT_DEPLOY && fault->kind != FAULT_ROAM &&
            fault->kind != FAULT_SLOW && fault->kind != FAULT_TWIN)
            return false;
    }
    return self->formed && !self->other_slots;
}

void schedule_draw(schedule_t *self, uint64_t seed, uint32_t nodes, bool fleet) {
    stream_t shape = stream_new(seed, 3), random = stream_new(seed, 4);
    uint32_t weights[FAULT_KINDS], total = 0;
    memset(self, 0, sizeof *self);
    self->seed = seed;
    shape_draw(self, &shape, nodes);
    if (fleet)
        fleet_shape_draw(self, nodes);
    else
        release_draw(self);
    uint32_t allowed = between(&random, 100, 1000);
    for (fault_kind_t kind = 0; kind < FAULT_FORGET; kind++)
        weights[kind] = stream_chance(&random, allowed) ? draws[kind].weight : 0;
    size_t count = skewed(&random, 2, 30);
    if (stream_chance(&random, CROWD_IN_1000)) {
        crowd_draw(&random, weights);
        count = between(&random, 15, 45);
    }
    for (fault_kind_t kind = 0; kind < FAULT_FORGET; kind++)
        total += weights[kind];
    count = total ? count : 0;
    while (self->count < count) {
        uint32_t at = (uint32_t) stream_range(&random, 0, total);
        fault_kind_t kind = 0;
        while (at >= weights[kind])
            at -= weights[kind++];
        self->faults[self->count++] = fault_draw(&random, kind, self->nodes, self->ends_ms);
    }
    lingering_draw(self);
    churn_draw(self);
    stalls_draw(self);
    moves_draw(self);
    differ_draw(self);
    forget_draw(self);
    side_links_draw(self);
    hours_draw(self);
    listed_draw(self);
    stories_draw(self);
    if (fleet)
        fleet_faults_draw(self);
    keyed_draw(self);
    extended_draw(self);
    group_commit_draw(self);
    sync_thread_draw(self);
    schedule_sort(self);
}

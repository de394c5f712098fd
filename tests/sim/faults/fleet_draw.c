/* fleet_draw.c: draws the runs with the setting `voters`.
 *
 * Such a run keeps the faults or the story that its seed has drawn, and gets a fleet's faults too.
 * Some runs have only those, because a quorum that is often down replaces nobody. Others play a
 * story of their own. In two, nothing happens but orderly stops, and then the quorum must never be
 * lost.
 *
 * A third of all seeds are large fleets, whose limit of members is lower than their number of
 * nodes. That limit also makes their name a sampled one.
 */
#include "broker/base/minmax.h"
#include "tests/sim/faults/schedule_internal.h"
#include "tests/sim/world/world.h"

#define FLEETS_IN_1000 360U
#define LARGE_IN_1000 333U
#define LARGE_STREAM 57U
#define FLEET_SHAPE_STREAM 51U
#define FLEET_FAULTS_STREAM 52U
#define FLEET_TIE_STREAM 56U
#define TIES_IN_1000 30U /* of the fleets with three voters */
#define ORDERLY_IN_1000 120U
#define DELETION_IN_1000 150U
#define BOOTSTRAP_IN_1000 100U /* each share is of the runs that are left */
#define NEWCOMERS_IN_1000 50U
#define DISASTER_IN_1000 40U
#define SCALE_IN_IN_1000 250U /* of the large fleets that leave enough client instances */
#define ORPHANS_IN_1000 50U
#define ALONE_IN_1000 400U
#define COPY_UNSEEN_IN_1000 400U
#define STORY_ENDS_MS 4000U
#define ALONE_ENDS_MS 6000U
#define EVENTS_MAX 4U
#define COMPANIONS_MAX 2U
#define EVENT_FAULTS_MAX (3U + COMPANIONS_MAX) /* with a roaming user and a gap in the name */
/* The leader acts at once on a stop, and two election timeouts after a failure. */
#define COMPANION_LATER_MS 2500U
#define NAME_LAG_MAX_MS 2000U

bool fleet_is_drawn(uint64_t seed) {
    stream_t random = stream_new(seed, FLEET_SHAPE_STREAM), large = stream_new(seed, LARGE_STREAM);
    return stream_chance(&random, FLEETS_IN_1000) || stream_chance(&large, LARGE_IN_1000);
}

/* All of its nodes have the setting, because no other could wait for room. */
static void large_shape_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, LARGE_STREAM);
    if (!stream_chance(&random, LARGE_IN_1000))
        return;
    self->voters = self->other_voters = self->voters == 5 ? 5 : 3;
    self->other_slots = 0;
    self->members_max = self->voters + 1 + (self->voters == 3 && stream_chance(&random, 250));
    const uint32_t clients = between(&random, 1, 3);
    self->nodes = MIN_OF(self->members_max + clients, WORLD_SLOTS - 2);
}

void fleet_shape_draw(schedule_t *self, uint32_t nodes) {
    static const uint32_t values[] = {3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 5, 5, 5, 7};
    static const uint32_t spares[] = {0, 0, 0, 0, 1, 1, 1, 1, 2, 3};
    stream_t random = stream_new(self->seed, FLEET_SHAPE_STREAM);
    (void) stream_chance(&random, FLEETS_IN_1000);
    self->voters = values[stream_range(&random, 0, sizeof values / sizeof *values)];
    self->other_voters = self->voters;
    if (stream_chance(&random, 250)) {
        const uint32_t different = self->voters == 5 ? 3 : 5;
        self->other_voters = stream_chance(&random, 500) ? 0 : different;
        self->other_slots = between(&random, 1, (1U << WORLD_SLOTS) - 1);
    }
    if (nodes && nodes < schedule_voters_most(self))
        self->voters = self->other_voters = 3;
    const uint32_t least = schedule_voters_most(self);
    const uint32_t more = spares[stream_range(&random, 0, sizeof spares / sizeof *spares)];
    self->nodes = nodes ? nodes : least + (least > 3 ? more / 2 : more);
    self->named = stream_chance(&random, 800);
    self->name_lag_ms = stream_chance(&random, 800) ? between(&random, 1, NAME_LAG_MAX_MS) : 0;
    self->existing = stream_chance(&random, 500);
    self->reused = 500 * between(&random, 0, 2);
    self->stop_wait_ms = stream_chance(&random, 750) ? skewed(&random, 500, 8000) : 0;
    self->kernels = stream_chance(&random, 500) ? between(&random, 1, self->nodes + 1) : 0;
    if (!nodes)
        large_shape_draw(self);
}

static uint32_t node_draw(stream_t *random) {
    return stream_chance(random, 350) ? SCHEDULE_LEADER
                                      : SCHEDULE_NTH + between(random, 0, WORLD_SLOTS - 1);
}

static fault_t *fault_add(schedule_t *self, stream_t *random, fault_kind_t kind, uint32_t at_ms) {
    fault_t *fault = &self->faults[self->count++];
    *fault = fault_draw(random, kind, self->nodes, self->ends_ms);
    fault->at_ms = at_ms < self->ends_ms ? at_ms : self->ends_ms - 1;
    if (kind >= FAULT_CLIENTS && kind != FAULT_NAME_GAP)
        fault->target = node_draw(random);
    return fault;
}

static void companion_draw(schedule_t *self, stream_t *random, const fault_t *event) {
    static const fault_kind_t kinds[] = {
        FAULT_STALL, FAULT_PAUSE, FAULT_SLOW,      FAULT_KILL,    FAULT_KILL_NODE, FAULT_POWER,
        FAULT_POWER, FAULT_MOVE,  FAULT_PARTITION, FAULT_ONE_WAY, FAULT_DELAY,     FAULT_TRANSFER};
    const fault_kind_t kind = kinds[stream_range(random, 0, sizeof kinds / sizeof *kinds)];
    const uint32_t later_ms = stream_chance(random, 500) ? between(random, 0, COMPANION_LATER_MS)
                                                         : between(random, 0, 100);
    fault_t *fault = fault_add(self, random, kind, event->at_ms + later_ms);
    if (kind >= FAULT_CLIENTS && stream_chance(random, 400))
        fault->target = event->target;
}

static void event_draw(schedule_t *self, stream_t *random, uint32_t from_ms, uint32_t to_ms) {
    static const fault_kind_t kinds[] = {FAULT_STOP_SEVERAL, FAULT_STOP_SEVERAL, FAULT_VANISH,
                                         FAULT_VANISH,       FAULT_RETURN,       FAULT_RETURN,
                                         FAULT_DEPLOY,       FAULT_REMOVE,       FAULT_ADD};
    fault_kind_t kind = kinds[stream_range(random, 0, sizeof kinds / sizeof *kinds)];
    if (self->other_slots && stream_chance(random, 250))
        kind = FAULT_SETTING;
    fault_t *event = fault_add(self, random, kind, between(random, from_ms, to_ms));
    if (kind == FAULT_STOP_SEVERAL) {
        event->value = between(random, 2, self->nodes);
        event->other = stream_chance(random, 500)
                           ? SEVERAL_RESTART
                           : between(random, SEVERAL_SCALE_IN, SEVERAL_DELETED);
        if (stream_chance(random, 400)) /* the last call comes first, or nearly so */
            event->lasts_ms += between(random, self->stop_wait_ms / 3, self->stop_wait_ms);
    } else if (kind == FAULT_VANISH) {
        event->other = between(random, 0, 1);
    } else if (kind == FAULT_RETURN) {
        event->other = between(random, AWAY_POWER, AWAY_PAUSE);
    }
    if (stream_chance(random, 200))
        (void) fault_add(self, random, FAULT_ROAM, event->at_ms);
    if (self->named && stream_chance(random, 200))
        (void) fault_add(self, random, FAULT_NAME_GAP, event->at_ms);
    for (uint32_t left = between(random, 0, COMPANIONS_MAX); left; left--)
        companion_draw(self, random, event);
}

void fleet_events_draw(schedule_t *self, stream_t *random, uint32_t count, uint32_t from_ms,
                       uint32_t to_ms) {
    for (; count && self->count + EVENT_FAULTS_MAX < SCHEDULE_FAULTS; count--)
        event_draw(self, random, from_ms, to_ms);
}

static void faults_drop(schedule_t *self, uint32_t ends_ms) {
    self->count = 0;
    self->ends_ms = ends_ms;
    self->far_slots = self->far_us = self->impatient = 0;
}

static void orderly_draw(schedule_t *self, stream_t *random) {
    faults_drop(self, ALONE_ENDS_MS);
    self->formed = 1;
    self->other_slots = 0;
    self->other_voters = self->voters;
    if (self->members_max)
        self->stop_wait_ms = SCHEDULE_PATIENT_MS;
    if (stream_chance(random, 400)) {
        fault_t *scale_in = fault_add(self, random, FAULT_STOP_SEVERAL, 50);
        scale_in->value = self->nodes;
        scale_in->other = SEVERAL_SCALE_IN;
    }
    (void) fault_add(self, random, FAULT_DEPLOY, between(random, 50, 1000));
    (void) fault_add(self, random, FAULT_ROAM, between(random, 50, 3000));
}

/* The voters need 25 s to hand over if every sync is slow. */
static void slow_disks_draw(schedule_t *self, stream_t *random) {
    const uint32_t sync_ms = between(random, 50, 500);
    self->stop_wait_ms = 25000;
    for (uint32_t slot = 0; slot < self->nodes; slot++) {
        fault_t *slow = fault_add(self, random, FAULT_SLOW, 0);
        slow->target = slot;
        slow->value = sync_ms;
        slow->lasts_ms = self->ends_ms = 15000;
    }
}

/* Any subset of the instances is deleted at once. If one stays, their replacements may come too
 * late, so that the fleet dips to a single voter. */
static void deletion_draw(schedule_t *self, stream_t *random) {
    faults_drop(self, ALONE_ENDS_MS);
    self->formed = 1;
    self->other_slots = 0;
    self->other_voters = self->voters;
    self->stop_wait_ms = SCHEDULE_PATIENT_MS;
    self->name_drops = self->named && stream_chance(random, 500);
    const bool dips = stream_chance(random, 400);
    if (!dips && stream_chance(random, 200))
        slow_disks_draw(self, random);
    fault_t *deletion = fault_add(self, random, FAULT_STOP_SEVERAL, between(random, 50, 1000));
    deletion->other = SEVERAL_DELETED;
    deletion->value = self->nodes - dips;
    if (stream_chance(random, 400))
        deletion->value = between(random, 2, deletion->value);
    deletion->lasts_ms = dips ? between(random, 4000, 11000) : skewed(random, 0, 3000);
    if (dips)
        self->ends_ms = deletion->lasts_ms + STORY_ENDS_MS;
    if (dips && self->named && stream_chance(random, 500)) {
        fault_t *twin = fault_add(self, random, FAULT_TWIN, deletion->at_ms);
        twin->value = skewed(random, 0, 5000);
        twin->other = between(random, 0, 1);
    }
    (void) fault_add(self, random, FAULT_ROAM, between(random, 50, self->ends_ms / 2));
}

/* The nodes disagree on who belongs to the name while they bootstrap, and some stand still. */
static void bootstrap_draw(schedule_t *self, stream_t *random) {
    static const fault_kind_t kinds[] = {FAULT_NAME_GAP, FAULT_NAME_GAP, FAULT_NAME_GAP,
                                         FAULT_STALL,    FAULT_PAUSE,    FAULT_SLOW,
                                         FAULT_KILL,     FAULT_VANISH,   FAULT_PARTITION};
    faults_drop(self, STORY_ENDS_MS);
    self->formed = 0;
    for (uint32_t left = between(random, 2, 8); left; left--) {
        const fault_kind_t kind = kinds[stream_range(random, 0, sizeof kinds / sizeof *kinds)];
        fault_t *fault = fault_add(self, random, kind, skewed(random, 0, 1500));
        if (fault->target == SCHEDULE_LEADER && kind != FAULT_NAME_GAP && kind != FAULT_PARTITION)
            fault->target = 0; /* there is no leader yet, and this is the lowest address */
    }
}

/* Enough new instances for a cluster lose sight of the old ones, before or after they met them. */
static void newcomers_draw(schedule_t *self, stream_t *random) {
    const uint32_t old = (1U << self->nodes) - 1, others = ((1U << WORLD_SLOTS) - 1) & ~old;
    faults_drop(self, STORY_ENDS_MS);
    self->formed = 1;
    for (uint32_t i = 0; i < self->voters; i++)
        (void) fault_add(self, random, FAULT_ADD, between(random, 500, 600));
    fault_t *gap = fault_add(self, random, FAULT_NAME_GAP, 400);
    if (stream_chance(random, 600))
        gap->at_ms = between(random, 600, 1500);
    gap->target = others;
    gap->other = old;
    gap->lasts_ms = STORY_ENDS_MS;
    /* Without a leader, they are not admitted. */
    fault_t *cut = fault_add(self, random, FAULT_PARTITION, 400);
    cut->target = cut->other = old;
    cut->lasts_ms = between(random, 0, STORY_ENDS_MS);
}

/* More instances vanish than the cluster can do without, perhaps all. */
static void disaster_draw(schedule_t *self, stream_t *random) {
    faults_drop(self, STORY_ENDS_MS);
    self->formed = 1;
    for (uint32_t slot = between(random, 0, self->nodes / 2); slot < self->nodes; slot++) {
        fault_t *fault = fault_add(self, random, FAULT_VANISH, 500 + skewed(random, 0, 2500));
        fault->target = slot;
        fault->value = 1;
    }
}

/* A scale-in stops exactly the members, so the client instances must take the data over. */
static void members_stop_draw(schedule_t *self, stream_t *random) {
    faults_drop(self, ALONE_ENDS_MS);
    self->formed = 1;
    self->stop_wait_ms = SCHEDULE_PATIENT_MS;
    self->name_drops = self->named && stream_chance(random, 500);
    fault_t *scale_in = fault_add(self, random, FAULT_STOP_SEVERAL, between(random, 50, 2500));
    scale_in->value = self->members_max;
    scale_in->other = SEVERAL_MEMBERS;
    (void) fault_add(self, random, FAULT_ROAM, scale_in->at_ms);
}

/* Only the client instances know that there was a cluster. */
static void orphans_draw(schedule_t *self, stream_t *random) {
    faults_drop(self, ALONE_ENDS_MS);
    self->formed = 1;
    self->existing = 0;
    fault_t *loss = &self->faults[self->count++];
    *loss = (fault_t){.at_ms = between(random, 1500, 2500), .kind = FAULT_ORPHANS};
    loss->lasts_ms = skewed(random, 0, 2000);
    loss->value = stream_chance(random, 700) ? skewed(random, 1, 2000) : 0;
}

/* The original is removed while it runs, so that it and its copy both ask to return. */
static void original_remove(schedule_t *self, stream_t *random) {
    const fault_t copy = self->faults[0];
    const uint32_t at_ms = copy.at_ms + between(random, 0, 3000);
    fault_add(self, random, FAULT_REMOVE, at_ms)->target = copy.target;
}

/* One voter's state goes wrong, and another voter fails before that is noticed. The tie ends if
 * that voter returns, and must be reported if it has vanished. False: not in this seed. */
static bool tie_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, FLEET_TIE_STREAM);
    if (schedule_voters_most(self) != 3 || !stream_chance(&random, TIES_IN_1000))
        return false;
    faults_drop(self, ALONE_ENDS_MS);
    self->formed = 1;
    self->scrub_rare = stream_chance(&random, 700); /* a scrub would end the tie */
    const uint32_t slot = between(&random, 0, 2), at_ms = between(&random, 500, 1500);
    fault_add(self, &random, FAULT_DIFFER, at_ms)->target = slot;
    const fault_kind_t kind = stream_chance(&random, 500) ? FAULT_VANISH : FAULT_RETURN;
    fault_t *failure = fault_add(self, &random, kind, at_ms + skewed(&random, 1, 1000));
    failure->target = (slot + 1) % 3;
    failure->value = 1;
    return true;
}

/* False: the seed has none of these stories. */
static bool story_draw(schedule_t *self, stream_t *random) {
    const bool enough_clients =
        self->members_max && self->nodes >= self->members_max + self->voters;
    if (enough_clients && stream_chance(random, SCALE_IN_IN_1000))
        members_stop_draw(self, random);
    else if (self->members_max && stream_chance(random, ORPHANS_IN_1000))
        orphans_draw(self, random);
    else if (stream_chance(random, ORDERLY_IN_1000))
        orderly_draw(self, random);
    else if (stream_chance(random, DELETION_IN_1000))
        deletion_draw(self, random);
    else if (self->named && stream_chance(random, BOOTSTRAP_IN_1000))
        bootstrap_draw(self, random);
    else if (self->named && self->nodes <= 4 && stream_chance(random, NEWCOMERS_IN_1000))
        newcomers_draw(self, random);
    else if (stream_chance(random, DISASTER_IN_1000))
        disaster_draw(self, random);
    else
        return false;
    return true;
}

void fleet_faults_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, FLEET_FAULTS_STREAM);
    self->listed = 1;
    if (tie_draw(self) || story_draw(self, &random))
        return;
    if (stream_chance(&random, ALONE_IN_1000))
        faults_drop(self, ALONE_ENDS_MS);
    if (schedule_has(self, FAULT_COPY)) {
        if (stream_chance(&random, 700))
            original_remove(self, &random);
        /* A copy that cannot tell that it is one would lose writes if it took the place of its
         * original. rollbacks_draw.c has the runs in which writes may be lost. */
        if (stream_chance(&random, COPY_UNSEEN_IN_1000))
            return;
        self->faults[0].other = 1;
    }
    fleet_events_draw(self, &random, between(&random, 1, EVENTS_MAX), 50, self->ends_ms * 2 / 3);
    if (self->named && !self->formed && self->count < SCHEDULE_FAULTS &&
        stream_chance(&random, 500))
        (void) fault_add(self, &random, FAULT_NAME_GAP, between(&random, 0, 1000));
}

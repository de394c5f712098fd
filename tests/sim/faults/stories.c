/* stories.c: a story is a schedule of a few related faults, for bugs that show only if little else
 * is wrong. Each story has its own random stream. If a seed draws several, the last one is used.
 * The constants ..._IN_1000 say how many of 1,000 seeds draw a story.
 */
#include "actors/raft/raft_actor.h"
#include "tests/sim/faults/schedule_internal.h"
#include "tests/sim/world/world.h"

/* Only disks have faults, and those last long. */
#define DISKS_IN_1000 60u
#define DISKS_MAX 3u
#define DISKS_ENDS_MS 12000u
#define SCHEDULE_DISKS_STREAM 12u
/* Only the leader's disk is slow. */
#define SLOW_LEADER_IN_1000 50u
#define SLOW_LEADER_ENDS_MS 25000u
#define SCHEDULE_SLOW_LEADER_STREAM 13u
/* Some nodes are far from the others, and little else happens. */
#define FAR_IN_1000 40u
#define FAR_ENDS_MS 25000u
#define SCHEDULE_FAR_STREAM 21u
/* A data directory is copied, and other nodes crash. */
#define COPIES_IN_1000 90u
#define COPIES_DEATHS_MAX 4u
#define COPIES_ENDS_MS 9000u
#define SCHEDULE_COPIES_STREAM 18u
/* A copy takes the place of an original that is cut off, and the network divides between them. */
#define TAKEOVER_IN_1000 40u
#define TAKEOVER_SPLITS 2u
#define TAKEOVER_ENDS_MS 14000u
#define SCHEDULE_TAKEOVER_STREAM 27u
/* A data directory is restored from an older copy. */
#define OLD_HOMES_IN_1000 80u
#define OLD_HOMES_ENDS_MS 8000u
#define SCHEDULE_OLD_HOMES_STREAM 19u
/* All nodes move at once, and some crash meanwhile. */
#define MOVE_ALL_IN_1000 40u
#define MOVE_ALL_DEATHS_MAX 3u
#define MOVE_ALL_ENDS_MS 9000u
#define SCHEDULE_MOVE_ALL_STREAM 20u
/* A node starts without its own data directory, and nodes crash meanwhile. */
#define STRANGERS_IN_1000 80u
#define STRANGERS_DEATHS_MAX 6u
#define STRANGERS_DEATHS_MS 2500u
#define STRANGERS_ENDS_MS 5000u
#define SCHEDULE_STRANGERS_STREAM 22u
/* A cluster outgrows its --peer list, whose nodes then lose their disks. */
#define OUTGROWN_IN_1000 15u
#define OUTGROWN_ADDED 4u
#define OUTGROWN_ENDS_MS 5000u
#define SCHEDULE_OUTGROWN_STREAM 24u
/* A disk loses writes, and the nodes that have them stay down for longer than the wait. */
#define IMPATIENT_IN_1000 25u
#define IMPATIENT_AWAY_MIN_MS 3000u
#define IMPATIENT_AWAY_MAX_MS 8000u
#define SCHEDULE_IMPATIENT_STREAM 25u
/* Nodes return with room for only one state, and nodes crash while they catch up. */
#define CRAMPED_IN_1000 20u
#define CRAMPED_DEATHS_MAX 3u
#define CRAMPED_BACK_MS 5000u
#define CRAMPED_ENDS_MS 16000u
#define SCHEDULE_CRAMPED_STREAM 26u

/* Replaces the faults drawn so far with `count` faults in a fully formed cluster. */
static void story_begin(schedule_t *self, uint32_t ends_ms, size_t count) {
    self->old_ms = 0;
    self->formed = 1;
    self->ends_ms = ends_ms;
    self->count = count;
}

/* A node or one of its processes crashes, or is paused. */
static fault_t death_draw(stream_t *random, uint32_t nodes, uint32_t ends_ms) {
    static const fault_kind_t kinds[] = {FAULT_POWER, FAULT_KILL_NODE, FAULT_KILL, FAULT_PAUSE};
    fault_kind_t kind = kinds[stream_range(random, 0, sizeof kinds / sizeof kinds[0])];
    return fault_draw(random, kind, nodes, ends_ms);
}

/* A leader's reaction to its disk shows only if the other nodes are healthy. */
static void disks_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_DISKS_STREAM);
    if (!stream_chance(&random, DISKS_IN_1000))
        return;
    self->old_ms = 0;
    self->ends_ms = DISKS_ENDS_MS;
    self->count = between(&random, 1, DISKS_MAX);
    for (size_t i = 0; i < self->count; i++) {
        bool full = stream_chance(&random, 700);
        self->faults[i] = (fault_t){.at_ms = between(&random, 500, DISKS_ENDS_MS / 2),
                                    .kind = full ? FAULT_FULL : FAULT_SLOW,
                                    .lasts_ms = between(&random, 3000, DISKS_ENDS_MS),
                                    .value = skewed(&random, 0, full ? 60000 : 600)};
        aim_draw(&self->faults[i], &random, self->nodes);
    }
}

/* Users write steadily but little, so it takes long until a disk counts as slow. */
static void slow_leader_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_SLOW_LEADER_STREAM);
    if (self->nodes < 3 || !stream_chance(&random, SLOW_LEADER_IN_1000))
        return;
    self->old_ms = 0;
    self->ends_ms = SLOW_LEADER_ENDS_MS;
    self->users = 3;
    self->pause_us = 200000;
    self->count = 1;
    self->faults[0] = (fault_t){.at_ms = 500,
                                .kind = FAULT_SLOW,
                                .target = SCHEDULE_LEADER,
                                .lasts_ms = SLOW_LEADER_ENDS_MS,
                                .value = between(&random, 60, 300)};
}

/* Some nodes are cut off after the copy is taken, so only a bare majority has the writes that the
 * copy lacks. In one variant the leader crashes at the restore, and the restored node could elect a
 * leader with the nodes that were cut off. In the other, the leader lives and those nodes stay
 * away, so it must resend entries that the restored node had acknowledged. */
static void old_homes_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_OLD_HOMES_STREAM);
    if (self->nodes < 3 || !stream_chance(&random, OLD_HOMES_IN_1000))
        return;
    uint32_t target = (uint32_t) stream_range(&random, 0, self->nodes);
    uint32_t leader = (target + 1) % self->nodes, cut = 0;
    for (uint32_t i = 0; i < (self->nodes - 1) / 2; i++)
        cut |= 1u << (target + 2 + i) % self->nodes;
    uint32_t at_ms = between(&random, 1000, 2000), age_ms = between(&random, 20, 2000);
    story_begin(self, OLD_HOMES_ENDS_MS, 4);
    self->faults[0] = (fault_t){.at_ms = 100, .kind = FAULT_TRANSFER, .target = leader};
    self->faults[1] = (fault_t){.at_ms = at_ms,
                                .kind = FAULT_OLD_HOME,
                                .target = target,
                                .lasts_ms = between(&random, 1, 500),
                                .value = age_ms};
    self->faults[2] = (fault_t){.at_ms = at_ms,
                                .kind = FAULT_PARTITION,
                                .target = cut,
                                .other = (1u << WORLD_SLOTS) - 1,
                                .lasts_ms = age_ms + between(&random, 0, 100)};
    self->faults[3] = (fault_t){.at_ms = at_ms + age_ms,
                                .kind = FAULT_KILL_NODE,
                                .target = leader,
                                .lasts_ms = between(&random, 1, 3000)};
    if (stream_chance(&random, 300)) {
        self->faults[2].lasts_ms = OLD_HOMES_ENDS_MS - at_ms;
        self->count--;
    }
}

/* Either one of the initial nodes is far away and is made the leader, or the nodes that join later
 * are far away. A near node's disk may be slow or full for a while. Users write all the time. */
static void far_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_FAR_STREAM);
    if (self->nodes < 3 || !stream_chance(&random, FAR_IN_1000))
        return;
    story_begin(self, FAR_ENDS_MS, 1);
    self->users = 4;
    self->pause_us = 40000;
    self->chunk_bytes = 65536; /* large, because each chunk takes a round trip */
    self->far_us = between(&random, 80, 130) * 1000;
    self->far_slots = 1u << stream_range(&random, 0, self->nodes);
    self->faults[0] = (fault_t){.at_ms = 1000, .kind = FAULT_ADD};
    if (stream_chance(&random, 300)) {
        self->far_slots = ((1u << WORLD_SLOTS) - 1) & ~((1u << self->nodes) - 1);
        return;
    }
    uint32_t far = 0;
    while (!(self->far_slots >> far & 1))
        far++;
    self->faults[self->count++] = (fault_t){.at_ms = 2000, .kind = FAULT_TRANSFER, .target = far};
    if (stream_chance(&random, 500))
        return;
    bool full = stream_chance(&random, 500);
    self->faults[self->count++] = (fault_t){.at_ms = between(&random, 3000, 16000),
                                            .kind = full ? FAULT_FULL : FAULT_SLOW,
                                            .target = (far + 1) % self->nodes,
                                            .lasts_ms = between(&random, 1000, 10000),
                                            .value = full ? 0 : between(&random, 60, 300)};
}

/* Leaders change while the copy runs. The original node gets no faults, because copying a data
 * directory and then stopping the original is a move. */
static void copies_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_COPIES_STREAM);
    if (self->nodes < 3 || !stream_chance(&random, COPIES_IN_1000))
        return;
    uint32_t original = (uint32_t) stream_range(&random, 0, self->nodes);
    story_begin(self, COPIES_ENDS_MS, 1 + between(&random, 1, COPIES_DEATHS_MAX));
    self->faults[0] = (fault_t){.at_ms = between(&random, 100, 2000),
                                .kind = FAULT_COPY,
                                .target = original,
                                .value = between(&random, 0, 1500)};
    for (size_t i = 1; i < self->count; i++) {
        uint32_t other = original + 1 + (uint32_t) stream_range(&random, 0, self->nodes - 1);
        self->faults[i] =
            (fault_t){.at_ms = between(&random, 500, COPIES_ENDS_MS - 1000),
                      .kind = stream_chance(&random, 500) ? FAULT_POWER : FAULT_KILL_NODE,
                      .target = other % self->nodes,
                      .lasts_ms = between(&random, 50, 3000)};
    }
}

/* The copy knows that it is one. It runs at the last slot, which is free. */
static void takeover_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_TAKEOVER_STREAM);
    if (self->nodes < 3 || !stream_chance(&random, TAKEOVER_IN_1000))
        return;
    const uint32_t all = (1u << WORLD_SLOTS) - 1, copy = 1u << (WORLD_SLOTS - 1);
    const uint32_t slot = (uint32_t) stream_range(&random, 0, self->nodes), original = 1u << slot;
    uint32_t at_ms = between(&random, 500, 1500), lasts_ms = between(&random, 2000, 3500);
    story_begin(self, TAKEOVER_ENDS_MS, 0);
    self->faults[self->count++] = (fault_t){.at_ms = at_ms - between(&random, 0, 400),
                                            .kind = FAULT_COPY,
                                            .target = slot,
                                            .other = 1,
                                            .value = between(&random, 0, 1000)};
    for (uint32_t side = original, left = TAKEOVER_SPLITS + 1; left; left--) {
        self->faults[self->count++] = (fault_t){.at_ms = at_ms,
                                                .kind = FAULT_PARTITION,
                                                .target = side,
                                                .other = all & ~side,
                                                .lasts_ms = lasts_ms};
        at_ms += between(&random, 500, lasts_ms);
        lasts_ms = between(&random, 3000, 4500);
        side = (between(&random, 0, all) | original) & ~copy;
    }
    if (stream_chance(&random, 300))
        self->faults[self->count++] = death_draw(&random, self->nodes, TAKEOVER_ENDS_MS);
}

static void move_all_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_MOVE_ALL_STREAM);
    if (!stream_chance(&random, MOVE_ALL_IN_1000))
        return;
    story_begin(self, MOVE_ALL_ENDS_MS, 1 + between(&random, 0, MOVE_ALL_DEATHS_MAX));
    self->faults[0] = fault_draw(&random, FAULT_MOVE_ALL, self->nodes, MOVE_ALL_ENDS_MS / 2);
    for (size_t i = 1; i < self->count; i++)
        self->faults[i] = death_draw(&random, self->nodes, MOVE_ALL_ENDS_MS);
}

/* The founder is cut off for so long that it serves again. Then it has to stop a second time. */
static void calls_end_draw(schedule_t *self, stream_t *random) {
    fault_t *founder = &self->faults[0];
    founder->other = 2;
    fault_t cut = {.at_ms = founder->at_ms + founder->lasts_ms + between(random, 1000, 2000),
                   .kind = FAULT_PARTITION,
                   .target = 1u << founder->target,
                   .other = (1u << WORLD_SLOTS) - 1,
                   .lasts_ms = RAFT_FOREIGN_MS + between(random, 0, 1000)};
    self->faults[self->count++] = cut;
    self->ends_ms = cut.at_ms + cut.lasts_ms;
}

/* Most crashes hit the stranger, while it changes clusters. With five nodes, two may have data
 * directories of the same foreign cluster. They are then a quorum of it, and one of them leads
 * it. */
static void strangers_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_STRANGERS_STREAM);
    if (self->nodes < 3 || !stream_chance(&random, STRANGERS_IN_1000))
        return;
    story_begin(self, STRANGERS_ENDS_MS, 1 + between(&random, 0, STRANGERS_DEATHS_MAX));
    fault_kind_t kind = stream_chance(&random, 350) ? FAULT_FOREIGN_HOME : FAULT_NO_HOME;
    fault_t first = fault_draw(&random, kind, self->nodes, 1000);
    first.target = between(&random, 0, 2);
    first.other = kind == FAULT_NO_HOME && stream_chance(&random, 500);
    self->faults[0] = first;
    for (size_t i = 1; i < self->count; i++) {
        self->faults[i] = death_draw(&random, self->nodes, STRANGERS_DEATHS_MS);
        self->faults[i].at_ms += first.at_ms;
        if (stream_chance(&random, 700))
            self->faults[i].target = first.target;
    }
    if (first.other && stream_chance(&random, 400))
        calls_end_draw(self, &random);
    if (kind == FAULT_FOREIGN_HOME && self->nodes >= 5) {
        first.target = (first.target + 1) % 3;
        self->faults[self->count++] = first;
    }
}

/* Three nodes become seven. If the three lose their disks at about the same time, they find only
 * each other. Otherwise they join through one that is left. */
static void outgrown_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_OUTGROWN_STREAM);
    if (self->nodes != 3 || !stream_chance(&random, OUTGROWN_IN_1000))
        return;
    story_begin(self, OUTGROWN_ENDS_MS, 0);
    self->listed = 1;
    self->far_slots = self->far_us = 0;
    for (uint32_t i = 0; i < OUTGROWN_ADDED; i++)
        self->faults[self->count++] = (fault_t){.at_ms = 100, .kind = FAULT_ADD};
    for (uint32_t slot = 0; slot < self->nodes; slot++)
        self->faults[self->count++] = (fault_t){.at_ms = 2500 + skewed(&random, 0, 1000),
                                                .kind = FAULT_WIPE,
                                                .target = slot,
                                                .lasts_ms = between(&random, 1, 1000)};
}

/* A bare majority has the last writes, because the other nodes are cut off. One node of that
 * majority loses the writes in a power loss, and the rest crash. They return before or after the
 * wait has ended. */
static void impatient_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_IMPATIENT_STREAM);
    if (self->nodes < 3 || !stream_chance(&random, IMPATIENT_IN_1000))
        return;
    uint32_t target = (uint32_t) stream_range(&random, 0, self->nodes), cut = 0;
    uint32_t at_ms = between(&random, 1500, 2000), cut_ms = between(&random, 20, 1000);
    uint32_t away_ms = between(&random, IMPATIENT_AWAY_MIN_MS, IMPATIENT_AWAY_MAX_MS);
    story_begin(self, at_ms + away_ms + 2000, 3);
    self->impatient = 1;
    self->far_slots = self->far_us = 0;
    for (uint32_t i = 1; i <= self->nodes / 2; i++) {
        cut |= 1u << (target + self->nodes - i) % self->nodes;
        self->faults[self->count++] = (fault_t){.at_ms = at_ms + 1,
                                                .kind = FAULT_KILL_NODE,
                                                .target = (target + i) % self->nodes,
                                                .lasts_ms = away_ms + between(&random, 0, 500)};
    }
    self->faults[0] =
        (fault_t){.at_ms = 100, .kind = FAULT_TRANSFER, .target = (target + 1) % self->nodes};
    self->faults[1] = (fault_t){.at_ms = at_ms - cut_ms,
                                .kind = FAULT_PARTITION,
                                .target = cut,
                                .other = (1u << WORLD_SLOTS) - 1,
                                .lasts_ms = cut_ms + 100};
    self->faults[2] = (fault_t){.at_ms = at_ms,
                                .kind = FAULT_FORGET,
                                .target = target,
                                .other = 1,
                                .lasts_ms = between(&random, 1000, 1500)};
}

/* A node deletes its state about five seconds after it has returned. */
static void cramped_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, SCHEDULE_CRAMPED_STREAM);
    if (self->nodes < 3 || !stream_chance(&random, CRAMPED_IN_1000))
        return;
    story_begin(self, CRAMPED_ENDS_MS, 0);
    self->users = 3;
    self->pause_us = 40000;
    self->segment_bytes = 4096;
    self->keep_bytes = 1024;
    self->chunk_bytes = 512;
    for (uint32_t slot = 0; slot < self->nodes / 2; slot++) {
        self->faults[self->count++] = (fault_t){.at_ms = CRAMPED_BACK_MS - 2000,
                                                .kind = FAULT_KILL_NODE,
                                                .target = slot,
                                                .lasts_ms = 2000};
        self->faults[self->count++] = (fault_t){.at_ms = 2000,
                                                .kind = FAULT_FULL,
                                                .target = slot,
                                                .other = 1,
                                                .lasts_ms = CRAMPED_ENDS_MS};
    }
    for (uint32_t left = between(&random, 0, CRAMPED_DEATHS_MAX); left; left--) {
        fault_t death = death_draw(&random, self->nodes, CRAMPED_ENDS_MS);
        death.at_ms = CRAMPED_BACK_MS + between(&random, 4000, 8000);
        self->faults[self->count++] = death;
    }
}

void stories_draw(schedule_t *self) {
    disks_draw(self);
    slow_leader_draw(self);
    cramped_draw(self);
    far_draw(self);
    copies_draw(self);
    takeover_draw(self);
    old_homes_draw(self);
    move_all_draw(self);
    strangers_draw(self);
    outgrown_draw(self);
    impatient_draw(self);
}

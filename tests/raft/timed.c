/* timed.c: see the header. */
#include "tests/raft/timed.h"

#include <stdlib.h>

#include "tests/support/test.h"

static void violation_report(void *context, const char *line) {
    const timed_t *self = context;
    fail_msg("seed %llu: %s", (unsigned long long) self->sim.seed, line);
}

timed_t *timed_new(unsigned voters, uint64_t seed, uint64_t sync_ms) {
    timed_t *self = calloc(1, sizeof *self);
    if (!self)
        abort();
    sim_init(&self->sim, seed);
    self->sim.fail = violation_report;
    self->sim.trace_context = self;
    self->sim.thrifty = true;
    sim_cluster(&self->sim, voters);
    for (unsigned id = 1; id <= voters; id++)
        self->disks[id].sync_ms = sync_ms;
    return self;
}

void timed_destroy(timed_t **self) {
    sim_clear(&(*self)->sim);
    free(*self);
    *self = NULL;
}

/* Returns true if the disk finished something. */
static bool disk_work(timed_t *self, sim_node_t *node) {
    timed_disk_t *disk = &self->disks[node->id];
    if (self->sim.now_ms < disk->paused_ms)
        return false;
    if (!disk->syncing && node->fetch_count) {
        sim_fetched(&self->sim, node);
        return true;
    }
    if (!disk->syncing) {
        disk->syncing = node->write_count;
        disk->done_ms = self->sim.now_ms + disk->sync_ms;
    }
    if (!disk->syncing || self->sim.now_ms < disk->done_ms)
        return false;
    sim_written(&self->sim, node, disk->syncing);
    disk->syncing = 0;
    return true;
}

static void network_work(timed_t *self) {
    while (self->sim.net_count) {
        const message_t *message = &self->sim.net[0];
        if (message->from == self->loses_entries && message->kind == MESSAGE_APPEND &&
            message->append.entries.count)
            sim_lose(&self->sim, 0);
        else
            sim_deliver(&self->sim, 0);
    }
}

static void settle(timed_t *self) {
    for (bool moved = true; moved;) {
        moved = false;
        network_work(self);
        for (uint64_t id = 1; id <= SIM_NODES; id++)
            if (sim_node(&self->sim, id))
                moved |= disk_work(self, &self->sim.nodes[id]);
    }
}

void timed_run(timed_t *self, uint64_t duration_ms) {
    settle(self);
    for (uint64_t past_ms = 0; past_ms < duration_ms; past_ms += TIMED_STEP_MS) {
        self->sim.now_ms += TIMED_STEP_MS;
        for (uint64_t id = 1; id <= SIM_NODES; id++)
            if (sim_node(&self->sim, id))
                sim_tick(&self->sim, &self->sim.nodes[id]);
        settle(self);
    }
}

sim_node_t *timed_leader_await(timed_t *self, uint64_t limit_ms) {
    settle(self);
    for (uint64_t past_ms = 0; past_ms <= limit_ms; past_ms += TIMED_STEP_MS) {
        sim_node_t *leader = sim_leader(&self->sim);
        if (leader && raft_commit(leader->core) == raft_last_index(leader->core))
            return leader;
        timed_run(self, TIMED_STEP_MS);
    }
    violation_report(self, "no leader has committed its log in time");
    abort();
}

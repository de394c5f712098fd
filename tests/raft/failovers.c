/* failovers.c: measures how long simulated clusters are without a leader after losing theirs.
 *
 *   raft_failovers SEEDS
 *
 * A failover needs a second round if it ends an election timeout or more after the first
 * follower has given up its leader.
 */
#include <stdio.h>
#include <stdlib.h>

#include "tests/raft/sim.h"

#define STEP_MS 2U
#define SYNC_MS 10U
#define SEEDS_MAX 100000U
#define GIVE_UP_MS 30000U
#define NOTICE_SPREAD_MS 150U

typedef struct setup {
    unsigned voters;
    unsigned delay_ms; /* the longest time that a message takes */
    bool noticed;      /* each follower sees its connection break, within NOTICE_SPREAD_MS */
} setup_t;

typedef struct failover {
    uint64_t took_ms;
    bool second_round;
} failover_t;

static void violation_report(void *context, const char *line) {
    (void) context;
    (void) fprintf(stderr, "%s\n", line);
    abort();
}

/* Reads make the leader contact its followers at different times. */
static uint64_t leader_run(sim_t *sim, unsigned *random) {
    for (unsigned steps = 100 + (unsigned) rand_r(random) % 50; steps > 0 || !sim_leader(sim);) {
        sim_node_t *leader = sim_leader(sim);
        if (leader && steps-- % 2)
            (void) sim_read(sim, leader);
        sim_run(sim, 10, STEP_MS);
    }
    return sim_leader(sim)->id;
}

/* A winner that a rival's later term is about to depose does not count. */
static bool all_follow(sim_t *sim, unsigned voters) {
    const sim_node_t *leader = sim_leader(sim);
    for (unsigned id = 1; leader && id <= voters; id++) {
        const sim_node_t *node = sim_node(sim, id);
        if (node && raft_leader(node->core) != leader->id)
            return false;
    }
    return leader;
}

static failover_t failover_run(sim_t *sim, const setup_t *setup, unsigned random) {
    uint64_t notice_ms[SIM_NODES + 1] = {0}, standing_ms = 0, took_ms = 0;
    sim_cluster(sim, setup->voters);
    for (unsigned id = 1; id <= setup->voters; id++) {
        sim->nodes[id].slow_ms = SYNC_MS;
        sim->far_ms[id] = (unsigned) rand_r(&random) % (setup->delay_ms / 2 + 1);
        notice_ms[id] = (unsigned) rand_r(&random) % NOTICE_SPREAD_MS;
    }
    const uint64_t lost = leader_run(sim, &random);
    sim_crash(sim, lost, 0);
    for (; !all_follow(sim, setup->voters) && took_ms < GIVE_UP_MS; took_ms += STEP_MS) {
        bool standing = standing_ms > 0;
        for (unsigned id = 1; id <= setup->voters; id++) {
            sim_node_t *node = sim_node(sim, id);
            /* The break arrives after the leader's last messages. */
            uint64_t due_ms = notice_ms[id] + sim->far_ms[id] + sim->far_ms[lost] + STEP_MS;
            if (node && setup->noticed && due_ms / STEP_MS == took_ms / STEP_MS) {
                raft_peer_down(node->core, lost);
                sim_process(sim, node);
            }
            standing |= node && !raft_leader(node->core);
        }
        standing_ms += standing ? STEP_MS : 0;
        sim_run(sim, STEP_MS, STEP_MS);
    }
    return (failover_t){took_ms, standing_ms >= RAFT_ELECTION_TIMEOUT_MS};
}

static int time_order(const void *a, const void *b) {
    return (*(const uint64_t *) a > *(const uint64_t *) b) -
           (*(const uint64_t *) a < *(const uint64_t *) b);
}

static void row_print(const setup_t *setup, unsigned seeds) {
    static sim_t sim;
    static uint64_t times_ms[SEEDS_MAX];
    unsigned second_rounds = 0;
    for (unsigned seed = 1; seed <= seeds; seed++) {
        sim_init(&sim, seed);
        sim.fail = violation_report;
        sim.thrifty = true;
        sim.clocked_terms = true;
        const failover_t failover = failover_run(&sim, setup, seed);
        sim_clear(&sim);
        times_ms[seed - 1] = failover.took_ms;
        second_rounds += failover.second_round;
    }
    qsort(times_ms, seeds, sizeof *times_ms, time_order);
    printf(
        "%u voters, %-7s delay up to %3u ms: second round %4.1f%%, median %4llu ms, p99 %4llu ms\n",
        setup->voters, setup->noticed ? "crash," : "silent,", setup->delay_ms,
        100.0 * second_rounds / seeds, (unsigned long long) times_ms[seeds / 2],
        (unsigned long long) times_ms[seeds * 99 / 100]);
}

int main(int argc, char **argv) {
    static const unsigned delays_ms[] = {0, 10, 80};
    const unsigned long seeds = argc == 2 ? strtoul(argv[1], NULL, 10) : 0;
    if (seeds < 1 || seeds > SEEDS_MAX) {
        (void) fprintf(stderr, "usage: raft_failovers SEEDS, from 1 to %u\n", SEEDS_MAX);
        return 64;
    }
    for (unsigned voters = 3; voters <= 5; voters += 2)
        for (unsigned noticed = 0; noticed < 2; noticed++)
            for (size_t i = 0; i < sizeof delays_ms / sizeof *delays_ms; i++)
                row_print(&(setup_t){voters, delays_ms[i], noticed}, (unsigned) seeds);
    return 0;
}

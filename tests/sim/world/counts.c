/* counts.c: the figures of runs, added up and told. */
#include <inttypes.h>

#include "tests/sim/world/counts.h"

#define COUNTS_FIELDS (sizeof(counts_t) / sizeof(uint64_t))

void counts_add(counts_t *self, const counts_t *more) {
    uint64_t *to = (uint64_t *) self; /* all fields are uint64_t */
    const uint64_t *from = (const uint64_t *) more;
    for (size_t i = 0; i < COUNTS_FIELDS; i++)
        to[i] += from[i];
}

static void faults_print(const counts_t *self, FILE *out) {
    uint64_t all = 0;
    for (fault_kind_t kind = 0; kind < FAULT_KINDS; kind++)
        all += self->faults[kind];
    fprintf(out, "faults %" PRIu64 ":", all);
    for (fault_kind_t kind = 0; kind < FAULT_KINDS; kind++)
        if (self->faults[kind])
            fprintf(out, " %s %" PRIu64, fault_name(kind), self->faults[kind]);
    fputs("\nin so many of the seeds:", out);
    for (fault_kind_t kind = 0; kind < FAULT_KINDS; kind++)
        if (self->struck[kind])
            fprintf(out, " %s %.1f%%", fault_name(kind),
                    100 * (double) self->struck[kind] / (double) self->runs);
    fputc('\n', out);
}

static void limits_print(const counts_t *self, FILE *out) {
    fprintf(out,
            "the power-loss wait ended in %" PRIu64 " runs; %" PRIu64
            " nodes stopped with another history\n",
            self->waits_ended, self->forked);
    fprintf(out,
            "%" PRIu64 " rollbacks of a quorum, %" PRIu64 " of them undetected; %" PRIu64
            " nodes accepted a loss\n",
            self->rollbacks, self->rollbacks_unseen, self->losses_accepted);
    fprintf(out,
            "%" PRIu64 " leaders paused for a minute or more, %" PRIu64
            " runs outlasted their sessions, %" PRIu64 " second clusters served again\n",
            self->leaders_paused, self->sessions_ended, self->calls_ended);
}

static void fleets_print(const counts_t *self, FILE *out) {
    fprintf(out,
            "%" PRIu64 " runs with voters, and %" PRIu64 " of the events: %" PRIu64
            " with a name, %" PRIu64 " with differing values\n",
            self->fleets, self->fleet_steps, self->fleets_named, self->fleets_mixed);
    fprintf(out,
            "their leaders removed %" PRIu64 " voters and %" PRIu64 " spares, and promoted %" PRIu64
            "; %" PRIu64 " nodes returned, %" PRIu64 " of them copies\n",
            self->voters_removed, self->spares_removed, self->promotions, self->returns,
            self->copies_returned);
    fprintf(out,
            "%" PRIu64 " voters released, %" PRIu64 " removals paused a fleet, %" PRIu64
            " voters demoted, %" PRIu64 " copies of an only voter\n",
            self->released, self->shrunk, self->demotions, self->twins);
    fprintf(out,
            "%" PRIu64 " instances stopped for good, %" PRIu64 " deploys finished, %" PRIu64
            " addresses reused\n",
            self->retired, self->deploys, self->addresses_reused);
    fprintf(out,
            "%" PRIu64 " large fleets: %" PRIu64 " client instances began, %" PRIu64
            " of them former members; %" PRIu64 " became members\n",
            self->fleets_large, self->clients_begun, self->members_turned, self->clients_joined);
}

void counts_print(const counts_t *self, double cpu_s, FILE *out) {
    double simulated_s = (double) self->simulated_us / 1e6;
    fprintf(
        out,
        "%" PRIu64
        " seeds, %.2f simulated hours in %.1f s of one core: %.0f times faster than real time\n",
        self->runs, simulated_s / 3600, cpu_s, cpu_s > 0 ? simulated_s / cpu_s : 0);
    fprintf(out,
            "%" PRIu64 " operations, %" PRIu64 " messages, %" PRIu64 " turns, %" PRIu64
            " syncs, %" PRIu64 " events\n",
            self->operations, self->messages, self->turns, self->syncs, self->steps);
    fprintf(out,
            "%" PRIu64 " elections, %" PRIu64 " snapshots installed, %" PRIu64
            " processes ended badly, %" PRIu64 " power losses, %" PRIu64 " restarts\n",
            self->elections, self->snapshots, self->process_crashes, self->power_losses,
            self->restarts);
    fprintf(out, "%" PRIu64 " direct gets\n", self->direct_gets);
    fprintf(out, "%" PRIu64 " stalls within a turn\n", self->stalls);
    fprintf(out,
            "a leader removed itself in %" PRIu64 " runs, and left one member in %" PRIu64 "\n",
            self->leaders_left, self->leaders_left_one);
    fprintf(out, "the cluster version rose by itself in %" PRIu64 " runs\n", self->raised);
    fprintf(out, "%" PRIu64 " states deleted for a snapshot\n", self->discards);
    fprintf(out, "%" PRIu64 " joins with a reserved id, %" PRIu64 " such answers lost\n",
            self->reserved_joins, self->reserved_answers_lost);
    fprintf(out,
            "%" PRIu64 " joins, %" PRIu64 " removals, %" PRIu64 " transfers, %" PRIu64
            " upgrades, %" PRIu64 " damaged disks refused, %" PRIu64 " disks wiped, %" PRIu64
            " nodes moved\n",
            self->joins, self->removals, self->transfers, self->upgrades, self->refusals,
            self->wipes, self->moves);
    fprintf(out,
            "%" PRIu64 " locks granted, %" PRIu64 " of them to who had waited, %" PRIu64
            " refused, %" PRIu64 " requests done under a fence\n",
            self->granted, self->handed_on, self->refused, self->fenced);
    fprintf(out,
            "%" PRIu64 " runs with keys: %" PRIu64 " elections, %" PRIu64 " revokes, %" PRIu64
            " requests denied\n",
            self->keyed, self->keyed_elections, self->revoked, self->denied);
    fprintf(out,
            "%" PRIu64 " times a majority was up amid faults, and wrote; %" PRIu64
            " leaders with a slow disk handed over\n",
            self->served, self->slow_ended);
    fprintf(out,
            "%.0f ms without a leader after the last fault, on average; more than 2 s in %" PRIu64
            " runs\n",
            self->runs ? (double) self->leaderless_us / 1e3 / (double) self->runs : 0,
            self->leaderless_long);
    fprintf(out, "%" PRIu64 " second clusters founded by an outdated --peer list\n",
            self->second_clusters);
    limits_print(self, out);
    fleets_print(self, out);
    outcomes_print(self->outcomes, out);
    faults_print(self, out);
}

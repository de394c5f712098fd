/* cluster.c: findings about the cluster as a whole, including how to recover from quorum loss. */
#include <stdlib.h>

#include "cli/drax-cli/doctor/doctor.h"
#include "cli/drax-cli/text/words.h"

/* A leader counts as distant if its quorum round-trip time is at least twice another voter's, plus
 * this margin. */
#define DISTANT_MARGIN_MS 30

typedef struct summary {
    bool upgrade_due;
    bool shielded;        /* a member runs, but cannot be asked (collector.h) */
    bool log_unknown;     /* a member runs, but does not report its log */
    const json_t *newest; /* the responding member that has the newest log */
} summary_t;

static bool log_newer(const json_t *a, const json_t *b) {
    static const char *const order[] = {"status.vitals.last_term", "status.vitals.last_index",
                                        "status.commit"};
    for (size_t i = 0; i < sizeof order / sizeof *order; i++)
        if (json_number_at(a, order[i]) != json_number_at(b, order[i]))
            return json_number_at(a, order[i]) > json_number_at(b, order[i]);
    return !b;
}

static summary_t summary_make(const json_t *report) {
    summary_t summary = {.upgrade_due = true};
    const json_t *member;
    for (size_t i = 0; (member = doctor_member(report, i)); i++) {
        bool shielded = json_at(member, "shielded");
        summary.shielded = summary.shielded || shielded;
        if (shielded || status_lacks_ids(json_at(member, "status")))
            summary.log_unknown = true;
        if (!shielded && !json_number_at(member, "status.upgrade_due"))
            summary.upgrade_due = false;
        if (doctor_answers(member) && log_newer(member, summary.newest))
            summary.newest = member;
    }
    return summary;
}

static void voters_judge(doctor_t *self, int voters) {
    if (!voters || voters % 2)
        return;
    json_t *finding =
        doctor_find(self, "voters", NULL,
                    "the number of voters is even: %d voters tolerate no more failures than %d",
                    voters, voters - 1);
    doctor_advise_change(self, finding, "Add a node, or remove one with drax-cli member remove ID");
}

/* The shortage must be in both reports, because replacing a voter takes only a moment. */
static void fleet_judge(doctor_t *self, const verdict_t *verdict) {
    if (!self->has_leader || verdict->running >= verdict->wanted ||
        verdict_of_cluster(self->before).running >= verdict->wanted)
        return;
    doctor_find(self, "voters", NULL,
                "only %d of the %d wanted voters respond. Start more instances, or bring back the "
                "ones that are down. A learner becomes a voter when it has caught up",
                verdict->running, verdict->wanted);
}

static long long quorum_rtt_ms(const json_t *member) {
    return json_number_at(member, "status.vitals.quorum_rtt_ms");
}

static void distance_judge(doctor_t *self) {
    const json_t *member, *leader = NULL, *nearest = NULL;
    for (size_t i = 0; (member = doctor_member(self->report, i)); i++) {
        if (json_text_is(member, "status.role", "leader"))
            leader = member;
        else if (json_text_is(member, "role", "voter") && quorum_rtt_ms(member) &&
                 !json_number_at(member, "status.no_space") &&
                 (!nearest || quorum_rtt_ms(member) < quorum_rtt_ms(nearest)))
            nearest = member;
    }
    if (leader && nearest &&
        quorum_rtt_ms(leader) >= 2 * quorum_rtt_ms(nearest) + DISTANT_MARGIN_MS)
        doctor_find(self, "distance", leader,
                    "the leader needs %lld ms to reach a quorum, but %s needs only %lld ms. For "
                    "faster writes, run drax-cli leader transfer %lld",
                    quorum_rtt_ms(leader), json_text_at(nearest, "addr"), quorum_rtt_ms(nearest),
                    json_number_at(nearest, "id"));
}

/* These commands delete nothing, and each runs only if the previous one succeeded. They write only
 * inside the data directory, because it may be a mount point in a read-only file system. */
static json_t *rescue_commands(const json_t *status) {
    const char *path = json_text_at(status, "home");
    char *home = words_quote(path[0] ? path : "/path/of/its/home");
    char *addr = words_quote(json_text_at(status, "addr"));
    char *raft_addr = words_quote(json_text_at(status, "raft_addr"));
    json_t *commands = NULL;
    if (home && addr && raft_addr)
        commands = json_pack("[o,s,s,s,o]", json_sprintf("home=$(realpath -e %s) &&", home),
                             "snapshot=\"$home/rescued.snapshot\" &&",
                             "drax-cli snapshot save \"$snapshot\" --home \"$home\" &&",
                             "draxd set-aside --home \"$home\" &&",
                             json_sprintf("drax-cli snapshot restore \"$snapshot\" \"$home\" %s %s",
                                          addr, raft_addr));
    free(home);
    free(addr);
    free(raft_addr);
    return commands;
}

#define RESCUE_WARNING(nodes)                                                                      \
    "do this only if the data of the other " nodes " is permanently lost. Of the " nodes           \
    " that respond, this one has the newest log. "

/* An instance can lose its data directory when it stops, so it is saved while it runs. */
static void fleet_rescue_add(doctor_t *self, const json_t *member) {
    doctor_find(self, "rescue", member,
                "%sDo not stop or delete it yet. Run drax-cli snapshot save FILE --home DATA_DIR "
                "there, and copy the file to a safe place. Then restore the fleet from that file "
                "(see FLEETS.md)",
                RESCUE_WARNING("instances"));
}

static void rescue_add(doctor_t *self, const json_t *member) {
    json_t *finding =
        doctor_find(self, "rescue", member,
                    "%sStop all nodes and run the following commands on this node, as root or as "
                    "the node's user. Then start it as before. On the other nodes, run draxd "
                    "set-aside --home DATA_DIR and start them with %s",
                    RESCUE_WARNING("nodes"), doctor_join_flags(self));
    if (json_object_set_new(finding, "commands", rescue_commands(json_at(member, "status"))))
        self->incomplete = true;
}

void doctor_judge(doctor_t *self) {
    summary_t summary = summary_make(self->report);
    const verdict_t verdict = verdict_of_cluster(self->report);
    bool lost = verdict.kind == VERDICT_NO_QUORUM;
    const json_t *member;
    self->has_leader = verdict_has_leader(&verdict);
    self->fleet = verdict.wanted != 0;
    if (!doctor_member(self->report, 0) && json_at(self->report, "status.problem"))
        doctor_find(self, "problem", NULL, "%s", json_text_at(self->report, "status.problem"));
    else if (lost)
        doctor_find(self, "majority", NULL,
                    "the cluster has lost quorum and cannot accept writes: it needs %d of %d "
                    "voters. Bring back the members listed below",
                    verdict.quorum, verdict.voters);
    else if (!self->has_leader)
        doctor_find(self, "leader", NULL,
                    "the cluster has no leader and cannot accept writes. Fix the problems listed "
                    "below, and check the nodes' logs");
    /* The node that was asked may be no member, or respond only on its local socket. */
    doctor_availability_judge(self, json_at(self->report, "status"));
    for (size_t i = 0; (member = doctor_member(self->report, i)); i++)
        doctor_member_judge(self, member);
    for (size_t i = 0; (member = doctor_member(self->report, i)); i++)
        doctor_pools_judge(self, member);
    for (size_t i = 0; (member = doctor_member(self->report, i)); i++)
        doctor_settings_judge(self, member);
    if (self->fleet)
        fleet_judge(self, &verdict);
    else
        voters_judge(self, verdict.voters);
    if (self->has_leader && summary.upgrade_due)
        doctor_find(self, "level", NULL,
                    "%s the new release, but its new features are still off. When you "
                    "are sure that you will not downgrade, run drax-cli upgrade finish",
                    summary.shielded ? "this node runs" : "all nodes run");
    distance_judge(self);
    /* Advise no rescue if a running member cannot report its log, which may be the newest. */
    if (!lost || !summary.newest || summary.log_unknown || self->anonymous)
        return;
    if (self->fleet)
        fleet_rescue_add(self, summary.newest);
    else
        rescue_add(self, summary.newest);
}

/* seats.c: see seats.h. */
#include "actors/raft/seats.h"

#include "broker/base/minmax.h"

#define SILENT_TIMEOUTS 2u
/* A learner that dies keeps its last `keeps_up`, so it must also have answered this recently. */
#define PROMPT_MS (3 * (uint64_t) RAFT_HEARTBEAT_MS)

#define REASON_ROW(reason, action, text) [SEATS_##reason] = {SEATS_##action, text},
static const struct {
    seats_action_t action;
    const char *text;
} reasons[] = {SEATS_REASONS(REASON_ROW)};

/* The members by kind. Each id names one member of that kind, and is 0 if there is none. */
typedef struct census {
    size_t wanted;     /* N */
    size_t voters;     /* how many there are */
    size_t staying;    /* how many of them answer and are not stopping */
    bool lacks_notice; /* some member answers, but has sent no notice */
    bool notice_due;   /* some voter has not yet had the time to send one */
    bool leader_stops; /* `stopping_voter` is the leader, so no other voter is known to stop */
    uint64_t silent_voter, stopping_voter, staying_follower;
    uint64_t spare; /* a learner that can take a seat */
    uint64_t plain; /* a learner that keeps up, and has proved to lack the setting */
    uint64_t stopping_learner, silent_learner;
} census_t;

static bool is_silent(const seats_facts_t *facts, const seats_member_t *member) {
    return member->quiet_ms >= SILENT_TIMEOUTS * facts->election_timeout_ms;
}

/* The core measures only whether learners keep up. A notice does not say why it is not sound. */
standing_t seats_standing(const seats_facts_t *facts, const seats_member_t *member) {
    const bool keeps_up = member->quiet_ms < PROMPT_MS && (member->voter || member->keeps_up);
    return standing_of(&(standing_facts_t){.stopping = member->notice.stopping,
                                           .votes = member->voter,
                                           .has_data = keeps_up,
                                           .keeps_up = keeps_up,
                                           .lacks_acknowledged = !member->notice.sound,
                                           .no_space = member->no_space,
                                           .cluster_full = facts->full,
                                           .vote_wanted = facts->vacancy});
}

/* A raised election timeout does not lengthen this wait, because a stop has only RAFT_LEAVE_MS. */
static bool is_notice_due(const seats_facts_t *facts, const seats_member_t *member) {
    const uint64_t wait_ms = MIN_OF(facts->election_timeout_ms, RAFT_ELECTION_TIMEOUT_MS);
    return !member->notice.voters && MAX_OF(member->known_ms, member->quiet_ms) < wait_ms;
}

static void voter_count(census_t *census, const seats_facts_t *facts,
                        const seats_member_t *member) {
    census->voters++;
    census->notice_due |= is_notice_due(facts, member);
    if (is_silent(facts, member)) {
        census->silent_voter = member->id;
    } else if (member->notice.stopping) {
        if (!member->leader || !census->stopping_voter) {
            census->stopping_voter = member->id;
            census->leader_stops = member->leader;
        }
    } else {
        census->staying++;
        const bool weak = seats_standing(facts, member) != STANDING_VOTER || member->no_space;
        if (!member->leader && (!census->staying_follower || weak))
            census->staying_follower = member->id;
    }
}

static void learner_count(census_t *census, const seats_facts_t *facts,
                          const seats_member_t *member) {
    bool overdue = !member->notice.voters && member->known_ms >= SEATS_LEARNER_MS;
    const standing_t standing = seats_standing(facts, member);
    if (standing == STANDING_LEAVING)
        census->stopping_learner = member->id;
    else if (is_silent(facts, member) && member->quiet_ms >= SEATS_LEARNER_MS)
        census->silent_learner = member->id;
    else if (standing_may_inherit(standing) && (!member->no_space || !census->spare))
        census->spare = member->id; /* invariant 6 */
    else if (member->keeps_up && member->quiet_ms < PROMPT_MS && overdue)
        census->plain = member->id;
}

static census_t census_take(const seats_facts_t *facts) {
    census_t census = {0};
    for (size_t i = 0; i < facts->count; i++) {
        const seats_member_t *member = &facts->members[i];
        if (member->reservation)
            continue; /* no node has that id yet, and only its operator knows when one will */
        if (!is_silent(facts, member)) {
            census.wanted = MAX_OF(census.wanted, member->notice.voters);
            census.lacks_notice |= !member->notice.voters;
        }
        if (member->voter)
            voter_count(&census, facts, member);
        else
            learner_count(&census, facts, member);
    }
    return census;
}

static seats_step_t step(seats_reason_t reason, uint64_t id) {
    return (seats_step_t){.action = reasons[reason].action, .reason = reason, .id = id};
}

/* Without a member's notice, N may be greater than it seems, as it is for each new leader. */
static bool has_extra_voter(const census_t *census) {
    return census->voters > census->wanted && !census->lacks_notice;
}

/* The next step that changes the voters. */
static seats_step_t voters_step(const census_t *census, bool join_waits) {
    if (has_extra_voter(census) && census->silent_voter)
        return step(SEATS_EXTRA_SILENT, census->silent_voter);
    /* A new leader knows only of its own stop. If it handed over at once, voters that stop together
     * would pass the leadership around, and nobody would be replaced. */
    if (census->voters > census->wanted && census->leader_stops && census->notice_due)
        return step(SEATS_NONE, 0);
    if (census->voters > census->wanted && census->stopping_voter)
        return step(SEATS_EXTRA_STOPPING, census->stopping_voter);
    if (has_extra_voter(census))
        return step(SEATS_EXTRA, census->staying_follower);

    if (census->voters == census->wanted && census->silent_voter && census->spare)
        return step(SEATS_REPLACED, census->silent_voter);
    if (census->voters == census->wanted && census->silent_voter && join_waits)
        return step(SEATS_REPLACED_BY_JOINER, census->silent_voter);

    if (census->staying < census->wanted && census->spare)
        return step(SEATS_VACANCY, census->spare);
    if (census->plain)
        return step(SEATS_NO_SETTING, census->plain);
    return step(SEATS_NONE, 0);
}

seats_step_t seats_next(const seats_facts_t *facts) {
    const census_t census = census_take(facts);
    const seats_step_t of_voters = voters_step(&census, facts->join_waits);
    if (of_voters.action != SEATS_NOTHING && !facts->disputed)
        return of_voters;
    if (census.stopping_learner)
        return step(SEATS_LEARNER_STOPPING, census.stopping_learner);
    if (census.silent_learner)
        return step(SEATS_LEARNER_SILENT, census.silent_learner);
    return step(SEATS_NONE, 0);
}

const char *seats_reason_text(seats_reason_t reason) {
    return reasons[reason].text;
}

bool seats_admit(const seats_facts_t *facts, uint64_t waited_ms) {
    const census_t census = census_take(facts);
    if (facts->disputed)
        return false;
    if (census.voters != census.wanted && !has_extra_voter(&census))
        return true; /* no silent voter would be removed, so waiting could last forever */
    for (size_t i = 0; i < facts->count; i++) {
        const seats_member_t *member = &facts->members[i];
        if (member->voter && !member->leader && member->quiet_ms >= waited_ms)
            return false;
    }
    return true;
}

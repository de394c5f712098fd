/* seats.c: see seats.h. */
#include "actors/raft/membership/seats.h"

#include "broker/base/minmax.h"

#define SILENT_TIMEOUTS 2u
/* A learner that dies keeps its last `keeps_up`, so it must also have answered this recently. */
#define PROMPT_MS (3 * (uint64_t) RAFT_HEARTBEAT_MS)

#define REASON_ROW(reason, action, text) [SEATS_##reason] = {SEATS_##action, text},
static const struct {
    seats_action_t action;
    const char *text;
} reasons[] = {SEATS_REASONS(REASON_ROW)};

/* The first choice among the members of one kind. */
typedef struct choice {
    uint64_t id; /* 0: there is none */
    unsigned rank;
} choice_t;

/* The bits of the ranks, from the least important. */
enum { STOPPING_FOLLOWS = 1, STOPPING_LAST_CALL = 2, STOPPING_GOES = 4 };
enum { FOLLOWER_WEAK = 1, FOLLOWER_CROWDED = 2 };
enum { SPARE_APART = 1, SPARE_HAS_SPACE = 2 };

/* The members by kind. Each id names one member of that kind, and is 0 if there is none. */
typedef struct census {
    size_t wanted;     /* N */
    size_t voters;     /* how many there are */
    size_t staying;    /* how many of them answer and are not stopping */
    size_t certain;    /* how many of those are certain (is_certain) */
    bool last_call;    /* some voter that answers has made its last call */
    bool may_serve_on; /* some voter that stays may lack the setting, and then would not pause */
    bool lacks_notice; /* some member answers, but has sent no notice */
    bool notice_due;   /* some voter has not yet had the time to send one */
    choice_t stopping; /* the voter to remove */
    choice_t follower; /* the voter to demote, which stays */
    choice_t spare;    /* the learner to promote */
    uint64_t silent_voter;
    uint64_t plain; /* a learner that keeps up, and has proved to lack the setting */
    uint64_t stopping_learner, silent_learner;
    uint64_t late_learner; /* it has been silent for half of its time */
    bool learner_answers;
} census_t;

static void choice_offer(choice_t *self, uint64_t id, unsigned rank) {
    if (!self->id || rank > self->rank)
        *self = (choice_t){id, rank};
}

static bool is_silent(const seats_facts_t *facts, const seats_member_t *member) {
    return member->quiet_ms >= SILENT_TIMEOUTS * facts->election_timeout_ms;
}

static bool is_prompt(const seats_member_t *member) {
    return member->quiet_ms < PROMPT_MS;
}

/* The core measures only whether learners keep up. A notice does not say why it is not sound. */
standing_t seats_standing(const seats_facts_t *facts, const seats_member_t *member) {
    const bool keeps_up = is_prompt(member) && (member->voter || member->keeps_up);
    return standing_of(&(standing_facts_t){.stopping = member->notice.stop != SEATS_STAYS,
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

/* Whether another voter that stays runs on the member's machine. */
static bool is_beside_voter(const seats_facts_t *facts, const seats_member_t *member) {
    for (size_t i = 0; i < facts->count; i++) {
        const seats_member_t *other = &facts->members[i];
        if (other != member && other->voter && other->notice.stop == SEATS_STAYS &&
            member->notice.machine && other->notice.machine == member->notice.machine)
            return true;
    }
    return false;
}

/* Whether it is a voter that stays, has just answered, and has said that it is sound. */
static bool is_certain(const seats_facts_t *facts, const seats_member_t *member) {
    return seats_standing(facts, member) == STANDING_VOTER && is_prompt(member);
}

static void voter_count(census_t *census, const seats_facts_t *facts,
                        const seats_member_t *member) {
    const seats_stop_t stop = member->notice.stop;
    census->voters++;
    census->notice_due |= is_notice_due(facts, member);
    if (is_silent(facts, member)) {
        census->silent_voter = member->id;
    } else if (stop != SEATS_STAYS) {
        census->last_call |= member->notice.last_call;
        choice_offer(&census->stopping, member->id,
                     (stop == SEATS_GOES ? STOPPING_GOES : 0) |
                         (member->notice.last_call ? STOPPING_LAST_CALL : 0) |
                         (member->leader ? 0 : STOPPING_FOLLOWS));
    } else {
        const bool certain = is_certain(facts, member);
        census->staying++;
        census->certain += certain;
        census->may_serve_on |= !member->notice.voters;
        if (!member->leader)
            choice_offer(&census->follower, member->id,
                         (is_beside_voter(facts, member) ? FOLLOWER_CROWDED : 0) |
                             (!certain || member->no_space ? FOLLOWER_WEAK : 0));
    }
}

static unsigned spare_rank(const seats_facts_t *facts, const seats_member_t *member) {
    const bool apart = member->notice.machine && !is_beside_voter(facts, member);
    return (member->no_space ? 0 : SPARE_HAS_SPACE) | (apart ? SPARE_APART : 0);
}

static void learner_count(census_t *census, const seats_facts_t *facts,
                          const seats_member_t *member) {
    bool overdue = !member->notice.voters && member->known_ms >= SEATS_LEARNER_MS;
    const standing_t standing = seats_standing(facts, member);
    census->learner_answers |= !is_silent(facts, member);
    if (is_silent(facts, member) && member->quiet_ms >= SEATS_LEARNER_MS / 2)
        census->late_learner = member->id;
    if (standing == STANDING_LEAVING)
        census->stopping_learner = member->id;
    else if (is_silent(facts, member) && member->quiet_ms >= SEATS_LEARNER_MS)
        census->silent_learner = member->id;
    else if (standing_may_inherit(standing))
        choice_offer(&census->spare, member->id, spare_rank(facts, member));
    else if (member->keeps_up && is_prompt(member) && overdue)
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

/* A new leader knows only of its own stop. If it handed over at once, voters that stop together
 * would pass the leadership around, and nobody would be replaced. And a voter whose notice is due
 * may be one that goes (invariant 7). */
static seats_step_t stopping_step(const census_t *census, seats_reason_t reason) {
    const unsigned rank = census->stopping.rank;
    const bool comes_first = (rank & STOPPING_GOES) && (rank & STOPPING_FOLLOWS);
    return census->notice_due && !comes_first ? step(SEATS_NONE, 0)
                                              : step(reason, census->stopping.id);
}

/* Whether the quorum is about to end with a voter that nobody has replaced. */
static bool must_shrink(const census_t *census) {
    return census->last_call && 2 * census->staying <= census->voters && census->certain &&
           !census->may_serve_on;
}

/* One of the voters that share a machine is demoted after this promotion, as an extra voter. */
static bool may_spread(const census_t *census) {
    return census->voters == census->wanted && census->certain == census->voters &&
           !census->lacks_notice && (census->follower.rank & FOLLOWER_CROWDED) &&
           census->spare.rank == (SPARE_HAS_SPACE | SPARE_APART);
}

/* The next step that changes the voters. */
static seats_step_t voters_step(const census_t *census, bool join_waits) {
    if (has_extra_voter(census) && census->silent_voter)
        return step(SEATS_EXTRA_SILENT, census->silent_voter);
    if (census->voters > census->wanted && census->stopping.id)
        return stopping_step(census, SEATS_EXTRA_STOPPING);
    if (has_extra_voter(census))
        return step(SEATS_EXTRA, census->follower.id);

    if (census->voters == census->wanted && census->silent_voter && census->spare.id)
        return step(SEATS_REPLACED, census->silent_voter);
    /* A joiner needs time. If a voter goes meanwhile, the quorum needs the silent one back. */
    if (census->voters == census->wanted && census->silent_voter && join_waits &&
        !(census->stopping.rank & STOPPING_GOES))
        return step(SEATS_REPLACED_BY_JOINER, census->silent_voter);

    if (census->staying < census->wanted && census->spare.id)
        return step(SEATS_VACANCY, census->spare.id);
    if (must_shrink(census))
        return census->silent_voter ? step(SEATS_SHRINK, census->silent_voter)
                                    : stopping_step(census, SEATS_SHRINK);
    if (census->plain)
        return step(SEATS_NO_SETTING, census->plain);
    return may_spread(census) ? step(SEATS_SPREAD, census->spare.id) : step(SEATS_NONE, 0);
}

/* An instance that stops while it joins leaves a member that does not answer. In a scale-in, such
 * members can take all the room that an heir needs. But a joiner with a slow disk looks the same,
 * so nothing else shortens a learner's time. */
static bool lacks_room_for_heir(const seats_facts_t *facts, const census_t *census) {
    return facts->no_room && census->staying < census->wanted && !census->learner_answers;
}

seats_step_t seats_next(const seats_facts_t *facts) {
    const census_t census = census_take(facts);
    const seats_step_t of_voters = voters_step(&census, facts->join_waits);
    const bool held = facts->disputed || (facts->rivalled && of_voters.action == SEATS_PROMOTE);
    if (of_voters.action != SEATS_NOTHING && !held)
        return of_voters;
    if (census.stopping_learner)
        return step(SEATS_LEARNER_STOPPING, census.stopping_learner);
    if (census.silent_learner)
        return step(SEATS_LEARNER_SILENT, census.silent_learner);
    if (census.late_learner && lacks_room_for_heir(facts, &census))
        return step(SEATS_LEARNER_SILENT, census.late_learner);
    return step(SEATS_NONE, 0);
}

const char *seats_reason_text(seats_reason_t reason) {
    return reasons[reason].text;
}

/* A voter that died a moment before the stop still looks alive, so only later answers count. */
bool seats_release(const seats_facts_t *facts, const seats_member_t *member) {
    size_t voters = 0, staying = 0;
    for (size_t i = 0; i < facts->count; i++) {
        const seats_member_t *other = &facts->members[i];
        voters += other->voter;
        staying += is_certain(facts, other) && (other->leader || other->quiet_ms < member->stop_ms);
    }
    return !facts->changing && (!member->voter || 2 * staying > voters);
}

bool seats_admit(const seats_facts_t *facts, uint64_t waited_ms) {
    const census_t census = census_take(facts);
    if (facts->disputed || facts->rivalled)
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

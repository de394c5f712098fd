/* seats.h: which change of the membership a leader with the setting `voters` makes next.
 *
 * Owns: that policy. N is the greatest setting among the members that answer. Further members are
 * spares: learners that have all the data. Must not know: messages, the core, and whether a change
 * is safe right now, which fleet.c checks as for an operator's request.
 *
 * Invariants
 *  1. These functions have no side effects.
 *  2. Only a last call leaves fewer than N - 1 voters, which have the same quorum as N. The cluster
 *     then pauses (raft_too_few), but it can still admit and promote.
 *  3. Among N voters, a silent one is removed before a spare is promoted, so that the quorum never
 *     grows beside a dead voter. A stopping voter is removed only after that promotion.
 *  4. A member that answers and may lack the setting is not removed, because it would not return.
 *  5. While the voters' states differ without a majority, the voters stay as they are. A silent
 *     voter may be able to break the tie, and a new one may have copied the wrong state. Nobody
 *     joins either, or a deploy would go on to stop voters that cannot be replaced.
 *  6. A full cluster still replaces its voters, because members fill up together, and a delete
 *     needs a quorum too. A learner with space inherits before a learner without.
 *  7. A stopping voter is released only if a quorum stays. A voter that goes is removed before one
 *     that waits, because it still answers, and so would be counted towards the remaining quorum.
 *  8. Spreading ends, because each swap puts a voter on a machine that had none.
 */
#ifndef DRAX_ACTORS_RAFT_SEATS_H
#define DRAX_ACTORS_RAFT_SEATS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/base/standing.h"
#include "broker/limits.h"

/* A learner gets this long to answer, and to send its first notice. */
#define SEATS_LEARNER_MS 10000u

/* How far a member's stop has come. Within one boot, it only advances. */
typedef enum {
    SEATS_STAYS,
    SEATS_WAITS, /* for its release or its removal */
    SEATS_GOES   /* it was released, or waits no longer */
} seats_stop_t;

/* What a member says about itself. The leader's own is always known. */
typedef struct seats_notice {
    uint32_t voters;  /* its setting; 0: no notice has come since it started */
    uint32_t machine; /* the same for all members on one kernel; 0: unknown */
    seats_stop_t stop;
    bool last_call; /* its stop-wait is nearly over, or over */
    bool sound;     /* it knows of no damage and no loss */
} seats_notice_t;

typedef struct seats_member {
    uint64_t id;
    bool voter, leader, reservation;
    bool keeps_up, no_space;
    uint64_t quiet_ms; /* since it last answered; 0 for the leader */
    uint64_t known_ms; /* since this leader first heard it, or heard that it has restarted */
    uint64_t stop_ms;  /* if it is stopping: since this leader heard of that */
    seats_notice_t notice;
} seats_member_t;

typedef struct seats_facts {
    seats_member_t members[LIMIT_MEMBERS];
    size_t count;
    uint64_t election_timeout_ms;
    bool join_waits; /* seats_admit holds a node back */
    bool vacancy;    /* there are fewer voters than the leader's own setting says */
    bool no_room;    /* no further member fits */
    bool full;       /* no quorum of the voters has space */
    bool disputed;   /* the voters' states differ, and none has a majority */
    bool rivalled;   /* there are too few voters, and a copy of this cluster may run as well */
    bool changing;   /* as raft_change_pending, so an earlier membership may come back */
} seats_facts_t;

typedef enum { SEATS_NOTHING, SEATS_PROMOTE, SEATS_DEMOTE, SEATS_REMOVE } seats_action_t;

/* ROW(reason, action, the text for the log) */
#define SEATS_REASONS(ROW)                                                                         \
    ROW(NONE, NOTHING, "")                                                                         \
    ROW(EXTRA_SILENT, REMOVE, "it does not answer, and there are enough other voters")             \
    ROW(EXTRA_STOPPING, REMOVE, "it is stopping, and there are enough other voters")               \
    ROW(EXTRA, DEMOTE, "there are too many voters")                                                \
    ROW(REPLACED, REMOVE, "it does not answer, and a spare can replace it")                        \
    ROW(REPLACED_BY_JOINER, REMOVE, "it does not answer, and another node asks to join")           \
    ROW(VACANCY, PROMOTE, "a voter is missing or is stopping")                                     \
    ROW(SHRINK, REMOVE, "nobody has replaced it, and the voters that stay need a quorum")          \
    ROW(SPREAD, PROMOTE, "two voters share a machine")                                             \
    ROW(NO_SETTING, PROMOTE, "it runs without the setting voters")                                 \
    ROW(LEARNER_STOPPING, REMOVE, "it is stopping")                                                \
    ROW(LEARNER_SILENT, REMOVE, "it does not answer")

#define SEATS_REASON_ENUM(reason, ...) SEATS_##reason,
typedef enum { SEATS_REASONS(SEATS_REASON_ENUM) } seats_reason_t;

typedef struct seats_step {
    seats_action_t action;
    seats_reason_t reason;
    uint64_t id; /* the member, which may be a leader that is stopping */
} seats_step_t;

/* Where a member stands, as far as the leader knows. */
standing_t seats_standing(const seats_facts_t *facts, const seats_member_t *member);

seats_step_t seats_next(const seats_facts_t *facts);
const char *seats_reason_text(seats_reason_t reason);

/* Whether `member`, which is stopping, may end before it is removed. */
bool seats_release(const seats_facts_t *facts, const seats_member_t *member);

/* Whether to add a node that has asked `waited_ms` ago. With N voters, each of them must have
 * answered since, so that a new instance is not ready while a dead voter still has its seat. */
bool seats_admit(const seats_facts_t *facts, uint64_t waited_ms);

#endif

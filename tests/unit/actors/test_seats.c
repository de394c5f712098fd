/* test_seats.c: the leader's policy for `voters`, by examples and for all small memberships. */
#include <string.h>

#include "actors/raft/membership/seats.h"
#include "broker/base/minmax.h"
#include "tests/support/test.h"

#define TIMEOUT_MS 800u
#define SILENT_MS (2ull * TIMEOUT_MS)

/* One letter for each member, whose id is its position from 1. The first is the leader. Capitals
 * are voters. By default, a member is healthy, keeps up, and has `voters 3`. */
static seats_member_t member_of(char letter) {
    seats_member_t member = {.voter = letter <= 'Z',
                             .keeps_up = true,
                             .known_ms = SEATS_LEARNER_MS - 1,
                             .stop_ms = SILENT_MS,
                             .notice = {.voters = 3, .sound = true}};
    switch (letter | ' ') {
    case 'v': /* as it should be */
        break;
    case 'q': /* quiet, but not yet silent */
        member.quiet_ms = SILENT_MS - 1;
        break;
    case 'd': /* dead */
        member.quiet_ms = SILENT_MS;
        break;
    case 'g': /* gone for long */
        member.quiet_ms = SEATS_LEARNER_MS;
        break;
    case 's': /* it is stopping, and goes */
        member.notice.stop = SEATS_GOES;
        break;
    case 'w':
        member.notice.stop = SEATS_WAITS;
        break;
    case 'c':
        member.notice.stop = SEATS_WAITS;
        member.notice.last_call = true;
        break;
    case 't': /* its time is over */
        member.notice.stop = SEATS_GOES;
        member.notice.last_call = true;
        break;
    case 'u': /* its setting is unknown */
        member.notice = (seats_notice_t){0};
        break;
    case 'j': /* this leader has only just heard it, and its notice is under way */
        member.notice = (seats_notice_t){0};
        member.known_ms = TIMEOUT_MS - 1;
        break;
    case 'o': /* it has run without the setting for long */
        member.notice = (seats_notice_t){0};
        member.known_ms = SEATS_LEARNER_MS;
        break;
    case 'f': /* it wants five */
        member.notice.voters = 5;
        break;
    case 'x': /* it wanted five, and is dead */
        member.notice.voters = 5;
        member.quiet_ms = SILENT_MS;
        break;
    case 'b': /* behind */
        member.keeps_up = false;
        break;
    case 'n':
        member.no_space = true;
        break;
    case 'l': /* it knows of a loss */
        member.notice.sound = false;
        break;
    case 'r':
        member = (seats_member_t){.reservation = true, .quiet_ms = UINT32_MAX};
        break;
    default:
        fail();
    }
    return member;
}

static seats_facts_t facts_of(const char *letters) {
    seats_facts_t facts = {.count = strlen(letters), .election_timeout_ms = TIMEOUT_MS};
    for (size_t i = 0; i < facts.count; i++) {
        facts.members[i] = member_of(letters[i]);
        facts.members[i].id = i + 1;
    }
    facts.members[0].leader = true;
    return facts;
}

static seats_step_t step_of(const char *letters, bool join_waits) {
    seats_facts_t facts = facts_of(letters);
    facts.join_waits = join_waits;
    return seats_next(&facts);
}

#define STEP_WHILE(join_waits, letters, expected, member)                                          \
    do {                                                                                           \
        assert_int_equal(step_of(letters, join_waits).reason, SEATS_##expected);                   \
        assert_int_equal(step_of(letters, join_waits).id, member);                                 \
    } while (0)
#define STEP(...) STEP_WHILE(false, __VA_ARGS__)

static bool admits(const char *letters, uint64_t waited_ms) {
    const seats_facts_t facts = facts_of(letters);
    return seats_admit(&facts, waited_ms);
}

static void the_greatest_setting_that_answers_counts(void **state) {
    (void) state;
    STEP("VVVVF", NONE, 0);
    STEP("VVFv", VACANCY, 4);
    STEP("VVVVX", EXTRA_SILENT, 5);
}

static void extra_voters_go_silent_first_and_the_leader_last(void **state) {
    (void) state;
    STEP("VDSVV", EXTRA_SILENT, 2);
    STEP("VVSV", EXTRA_STOPPING, 3);
    STEP("SSVV", EXTRA_STOPPING, 2);
    STEP("SVVV", EXTRA_STOPPING, 1);
    STEP("VVVV", EXTRA, 2);
    STEP("VVNV", EXTRA, 3);
}

static void a_stopping_leader_first_learns_who_else_stops(void **state) {
    (void) state;
    STEP("SVVJv", NONE, 0);
    STEP("SSVJ", EXTRA_STOPPING, 2);
    STEP("SVVVj", EXTRA_STOPPING, 1);
    seats_facts_t facts = facts_of("SVVJ");
    facts.members[3].known_ms++; /* it lacks the setting */
    assert_int_equal(seats_next(&facts).id, 1);
    facts.members[3].known_ms = 0;
    facts.members[3].quiet_ms = TIMEOUT_MS; /* it is dead */
    assert_int_equal(seats_next(&facts).id, 1);
}

/* Otherwise the leader would exit with its vote, and leave a dead voter among the other three. */
static void a_long_election_timeout_does_not_use_up_a_leaders_stop(void **state) {
    (void) state;
    seats_facts_t facts = facts_of("SVVJ");
    facts.election_timeout_ms = 10000;
    facts.members[3].known_ms = 0;
    facts.members[3].quiet_ms = TIMEOUT_MS - 1;
    assert_int_equal(seats_next(&facts).reason, SEATS_NONE);
    facts.members[3].quiet_ms++;
    assert_int_equal(seats_next(&facts).reason, SEATS_EXTRA_STOPPING);
    assert_int_equal(seats_next(&facts).id, 1);
}

static void a_member_without_a_notice_protects_all_but_stopping_voters(void **state) {
    (void) state;
    STEP("VVVU", NONE, 0);
    STEP("VVVDu", NONE, 0);
    STEP("VVSU", EXTRA_STOPPING, 3);
}

static void a_learner_without_the_setting_is_promoted_as_before(void **state) {
    (void) state;
    STEP("VVVu", NONE, 0);
    STEP("VVVo", NO_SETTING, 4);
}

static void a_silent_voter_goes_before_its_replacement_is_promoted(void **state) {
    (void) state;
    STEP("VVQv", NONE, 0);
    STEP("VVDv", REPLACED, 3);
    STEP("VVv", VACANCY, 3);
    STEP("VVG", NONE, 0);
    STEP("FFFDf", VACANCY, 5); /* below N, nobody is removed */
}

static void only_a_healthy_spare_takes_a_seat(void **state) {
    (void) state;
    for (const char *unfit = "qdbnlu"; *unfit; unfit++) {
        STEP(((char[]){'V', 'V', 'D', *unfit, 0}), NONE, 0);
        STEP(((char[]){'V', 'V', *unfit, 0}), NONE, 0);
    }
    STEP("VVs", LEARNER_STOPPING, 3);
}

static seats_step_t full_step_of(const char *letters) {
    seats_facts_t facts = facts_of(letters);
    facts.full = true;
    return seats_next(&facts);
}

static void a_full_cluster_replaces_its_voters(void **state) {
    (void) state;
    assert_int_equal(full_step_of("NNDn").reason, SEATS_REPLACED);
    assert_int_equal(full_step_of("NNn").reason, SEATS_VACANCY);
    assert_int_equal(full_step_of("NNSn").reason, SEATS_VACANCY);
    for (const char *unfit = "qdblu"; *unfit; unfit++)
        assert_int_equal(full_step_of((char[]){'N', 'N', 'D', *unfit, 0}).reason, SEATS_NONE);
}

static void a_learner_with_space_inherits_first(void **state) {
    (void) state;
    assert_int_equal(full_step_of("NNvnn").id, 3);
    assert_int_equal(full_step_of("NNnvn").id, 4);
    assert_int_equal(full_step_of("NNnnv").id, 5);
}

static void only_a_learner_that_could_inherit_is_a_spare(void **state) {
    (void) state;
    seats_facts_t facts = facts_of("VVVvnqdblus");
    assert_int_equal(seats_standing(&facts, &facts.members[3]), STANDING_SPARE);
    for (size_t i = 4; i < facts.count; i++)
        assert_false(standing_may_inherit(seats_standing(&facts, &facts.members[i])));
    facts.full = true;
    assert_int_equal(seats_standing(&facts, &facts.members[4]), STANDING_SPARE);
    facts.vacancy = true;
    assert_int_equal(seats_standing(&facts, &facts.members[3]), STANDING_PROMOTABLE);
}

static void a_stopping_voter_is_replaced_before_it_goes(void **state) {
    (void) state;
    STEP("VVS", NONE, 0);
    STEP("VVSv", VACANCY, 4);
}

static void learners_that_are_gone_are_removed(void **state) {
    (void) state;
    STEP("VVVd", NONE, 0);
    STEP("VVVg", LEARNER_SILENT, 4);
    STEP("VVVs", LEARNER_STOPPING, 4);
    STEP("VVVr", NONE, 0);
}

static void a_join_waits_for_every_voter(void **state) {
    (void) state;
    assert_false(admits("VVV", 0));
    assert_true(admits("VVV", 1));
    assert_true(admits("VVVd", 1));
    assert_false(admits("VVQ", SILENT_MS - 1));
    assert_false(admits("VVVQ", SILENT_MS - 1));
    assert_true(admits("VQ", 1));
    assert_true(admits("VVUD", 1));
}

static void a_join_takes_the_seat_of_a_silent_voter(void **state) {
    (void) state;
    STEP_WHILE(true, "VVQ", NONE, 0);
    STEP_WHILE(true, "VVD", REPLACED_BY_JOINER, 3);
    STEP_WHILE(true, "FFFD", NONE, 0);
    STEP_WHILE(true, "VWD", REPLACED_BY_JOINER, 3);
    STEP_WHILE(true, "VSD", NONE, 0);
}

static void a_voter_that_could_break_a_tie_keeps_its_seat(void **state) {
    (void) state;
    seats_facts_t facts = facts_of("VVDv");
    facts.disputed = facts.join_waits = true;
    assert_int_equal(seats_next(&facts).reason, SEATS_NONE);
}

/* An instance that is not ready halts a deploy. */
static void nobody_joins_during_a_tie(void **state) {
    (void) state;
    seats_facts_t facts = facts_of("VV");
    assert_true(seats_admit(&facts, 1));
    facts.disputed = true;
    assert_false(seats_admit(&facts, 1));
}

/* Otherwise a few deploys would fill the cluster. */
static void a_tie_does_not_keep_learners_that_have_gone(void **state) {
    (void) state;
    seats_facts_t facts = facts_of("VVDvg");
    facts.disputed = true;
    assert_int_equal(seats_next(&facts).reason, SEATS_LEARNER_SILENT);
}

/* The last of the `letters` becomes a learner that has never answered. */
static bool makes_room(const char *letters, uint64_t quiet_ms, bool no_room) {
    seats_facts_t facts = facts_of(letters);
    facts.members[facts.count - 1] = (seats_member_t){.id = facts.count, .quiet_ms = quiet_ms};
    facts.no_room = no_room;
    return seats_next(&facts).reason == SEATS_LEARNER_SILENT;
}

static void a_learner_that_never_came_soon_makes_room(void **state) {
    (void) state;
    assert_true(makes_room("WWWd", SEATS_LEARNER_MS / 2, true));
    assert_false(makes_room("WWWd", SEATS_LEARNER_MS / 2 - 1, true));
    assert_false(makes_room("WWWd", SEATS_LEARNER_MS - 1, false));
    assert_false(makes_room("VVVd", SEATS_LEARNER_MS - 1, true));
    assert_false(makes_room("WWWbd", SEATS_LEARNER_MS - 1, true));
}

/* Its snapshot was older than its own addition, so it has stopped without a notice. */
static void a_learner_that_came_and_went_soon_makes_room(void **state) {
    (void) state;
    seats_facts_t facts = facts_of("WWWd");
    facts.members[3].quiet_ms = facts.members[3].known_ms = SEATS_LEARNER_MS / 2;
    facts.no_room = true;
    assert_int_equal(seats_next(&facts).reason, SEATS_LEARNER_SILENT);
}

/* ---- stops ---- */

static bool releases(const char *letters, size_t member) {
    const seats_facts_t facts = facts_of(letters);
    return seats_release(&facts, &facts.members[member - 1]);
}

static void a_voter_is_released_only_if_a_quorum_stays(void **state) {
    (void) state;
    assert_true(releases("VVW", 3));
    assert_true(releases("WVV", 1));
    assert_true(releases("FFFWW", 4));
    assert_false(releases("VVWW", 3));
    assert_false(releases("VW", 2));
    for (const char *doubtful = "WCSQDUJL"; *doubtful; doubtful++)
        assert_false(releases((char[]){'V', *doubtful, 'W', 'v', 0}, 3));
}

static void a_release_needs_answers_from_after_the_stop(void **state) {
    (void) state;
    seats_facts_t facts = facts_of("VVW");
    facts.members[1].quiet_ms = facts.members[2].stop_ms = 20;
    assert_false(seats_release(&facts, &facts.members[2]));
    facts.members[1].quiet_ms--;
    assert_true(seats_release(&facts, &facts.members[2]));
}

static void a_learner_is_released_unless_its_promotion_can_come_back(void **state) {
    (void) state;
    seats_facts_t facts = facts_of("WWWw");
    assert_true(seats_release(&facts, &facts.members[3]));
    facts.changing = true;
    assert_false(seats_release(&facts, &facts.members[3]));
}

/* Without member 2, the released voters 3 and 4 would be half of the rest. */
static void a_voter_that_goes_is_removed_before_one_that_waits(void **state) {
    (void) state;
    STEP("VWSSV", EXTRA_STOPPING, 3);
    STEP("SWVV", EXTRA_STOPPING, 1);
    STEP("VWCV", EXTRA_STOPPING, 3);
    STEP("VWVJV", NONE, 0);
}

static void a_last_call_shrinks_the_voters_to_a_quorum_that_stays(void **state) {
    (void) state;
    STEP("VWD", NONE, 0);
    STEP("VCD", SHRINK, 3);
    STEP("VCS", SHRINK, 3);
    STEP("VC", SHRINK, 2);
    STEP("VT", SHRINK, 2);
    STEP("VS", NONE, 0);
    STEP("CV", SHRINK, 1);
    STEP("FFCDD", SHRINK, 5);
    STEP("FFCD", SHRINK, 4);
    STEP("FFC", NONE, 0);
    STEP("VCv", VACANCY, 3);
    STEP("VCQ", NONE, 0); /* it may only be slow */
}

static void a_last_call_needs_a_sound_voter_that_stays(void **state) {
    (void) state;
    STEP("CCC", NONE, 0);
    STEP("CCL", NONE, 0);
    STEP("CCU", NONE, 0);
}

/* Without the setting, it would go on taking writes with too few voters. */
static void a_last_call_needs_a_notice_from_every_voter_that_stays(void **state) {
    (void) state;
    STEP("FCCCV", SHRINK, 2);
    STEP("FCCCU", NONE, 0);
    STEP("FCCCO", NONE, 0);
}

static void a_cluster_that_may_be_a_copy_does_not_grow(void **state) {
    (void) state;
    seats_facts_t facts = facts_of("Vv");
    assert_true(seats_admit(&facts, 1));
    assert_int_equal(seats_next(&facts).reason, SEATS_VACANCY);
    facts.rivalled = true;
    assert_false(seats_admit(&facts, 1));
    assert_int_equal(seats_next(&facts).reason, SEATS_NONE);
    facts = facts_of("FCC");
    facts.rivalled = true;
    assert_int_equal(seats_next(&facts).reason, SEATS_SHRINK);
}

/* ---- machines ---- */

/* `machines` has a digit for each member, which is 0 if its machine is unknown. */
static seats_facts_t placed_facts_of(const char *letters, const char *machines) {
    seats_facts_t facts = facts_of(letters);
    for (size_t i = 0; i < facts.count; i++)
        facts.members[i].notice.machine = (uint32_t) (machines[i] - '0');
    return facts;
}

#define STEP_ON(letters, machines, expected, member)                                               \
    do {                                                                                           \
        const seats_facts_t placed = placed_facts_of(letters, machines);                           \
        assert_int_equal(seats_next(&placed).reason, SEATS_##expected);                            \
        assert_int_equal(seats_next(&placed).id, member);                                          \
    } while (0)

static void voters_spread_over_machines(void **state) {
    (void) state;
    STEP_ON("VVvvv", "12231", VACANCY, 4);
    STEP_ON("VVVvv", "12213", SPREAD, 5);
    STEP_ON("VVVV", "1231", EXTRA, 4);
    STEP_ON("VNVV", "1233", EXTRA, 3);
    STEP_ON("VVVv", "1234", NONE, 0);
    STEP_ON("VVVv", "1122", NONE, 0);
    STEP_ON("VVVv", "0003", NONE, 0);
    STEP_ON("VVVv", "1120", NONE, 0);
    STEP_ON("VVQv", "1123", NONE, 0);
}

static void spreading_ends_with_as_many_machines_as_possible(void **state) {
    (void) state;
    enum { MEMBERS = 5, MACHINES = 4 };
    for (unsigned number = 0; number < 1U << 2 * MEMBERS; number++) {
        char machines[MEMBERS];
        for (size_t i = 0; i < MEMBERS; i++)
            machines[i] = (char) ('1' + (number >> 2 * i) % MACHINES);
        seats_facts_t facts = placed_facts_of("VVVvv", machines);
        seats_step_t step;
        for (unsigned steps = 0; (step = seats_next(&facts)).action != SEATS_NOTHING; steps++) {
            assert_true(steps < 4);
            facts.members[step.id - 1].voter = step.action == SEATS_PROMOTE;
        }
        unsigned all = 0, voting = 0;
        for (size_t i = 0; i < MEMBERS; i++) {
            all |= 1U << facts.members[i].notice.machine;
            voting |= (unsigned) facts.members[i].voter << facts.members[i].notice.machine;
        }
        assert_int_equal(__builtin_popcount(voting), MIN_OF(__builtin_popcount(all), 3));
    }
}

/* ---- all small memberships ---- */

static void invariants_check(const char *letters, bool join_waits) {
    const seats_facts_t facts = facts_of(letters);
    const seats_step_t step = step_of(letters, join_waits);
    size_t voters = 0, wanted = strpbrk(letters, "Ff") ? 5 : 3;
    for (size_t i = 0; i < facts.count; i++)
        voters += facts.members[i].voter;
    if (join_waits && strchr(letters, 'D') && !strchr(letters, 'S') && !seats_admit(&facts, 1))
        assert_int_equal(step.action, SEATS_REMOVE); /* or the join would wait forever */
    if (step.action == SEATS_NOTHING)
        return;
    const char letter = letters[step.id - 1];
    assert_true(seats_reason_text(step.reason)[0]);
    if (step.action == SEATS_PROMOTE) {
        assert_non_null(strchr("vfo", letter));
        assert_false(letter != 'o' && voters == wanted && strchr(letters, 'D'));
        return;
    }
    assert_null(strchr("Uuvfbr", letter));
    assert_int_equal(step.action == SEATS_DEMOTE, letter == 'V' || letter == 'F');
    if (step.reason == SEATS_SHRINK)
        assert_non_null(strchr(letters, 'C'));
    else if (facts.members[step.id - 1].voter)
        assert_true(voters > wanted || (voters == wanted && letter == 'D'));
}

static void no_membership_breaks_an_invariant(void **state) {
    (void) state;
    static const char kinds[] = "VDSCUFvdgsuofbr";
    enum { KINDS = sizeof kinds - 1, MOST = 6 };
    for (size_t count = 1, all = 1; count <= MOST; count++, all *= KINDS) {
        for (size_t number = 0; number < all; number++) {
            char letters[MOST + 1] = {number % 2 ? 'S' : 'V'};
            for (size_t i = 1, rest = number; i < count; i++, rest /= KINDS)
                letters[i] = kinds[rest % KINDS];
            invariants_check(letters, false);
            letters[0] = 'V';
            invariants_check(letters, true);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_greatest_setting_that_answers_counts),
        cmocka_unit_test(extra_voters_go_silent_first_and_the_leader_last),
        cmocka_unit_test(a_stopping_leader_first_learns_who_else_stops),
        cmocka_unit_test(a_long_election_timeout_does_not_use_up_a_leaders_stop),
        cmocka_unit_test(a_member_without_a_notice_protects_all_but_stopping_voters),
        cmocka_unit_test(a_learner_without_the_setting_is_promoted_as_before),
        cmocka_unit_test(a_silent_voter_goes_before_its_replacement_is_promoted),
        cmocka_unit_test(only_a_healthy_spare_takes_a_seat),
        cmocka_unit_test(a_full_cluster_replaces_its_voters),
        cmocka_unit_test(a_learner_with_space_inherits_first),
        cmocka_unit_test(only_a_learner_that_could_inherit_is_a_spare),
        cmocka_unit_test(a_stopping_voter_is_replaced_before_it_goes),
        cmocka_unit_test(learners_that_are_gone_are_removed),
        cmocka_unit_test(a_join_waits_for_every_voter),
        cmocka_unit_test(a_join_takes_the_seat_of_a_silent_voter),
        cmocka_unit_test(a_voter_that_could_break_a_tie_keeps_its_seat),
        cmocka_unit_test(nobody_joins_during_a_tie),
        cmocka_unit_test(a_tie_does_not_keep_learners_that_have_gone),
        cmocka_unit_test(a_learner_that_never_came_soon_makes_room),
        cmocka_unit_test(a_learner_that_came_and_went_soon_makes_room),
        cmocka_unit_test(a_voter_is_released_only_if_a_quorum_stays),
        cmocka_unit_test(a_release_needs_answers_from_after_the_stop),
        cmocka_unit_test(a_learner_is_released_unless_its_promotion_can_come_back),
        cmocka_unit_test(a_voter_that_goes_is_removed_before_one_that_waits),
        cmocka_unit_test(a_last_call_shrinks_the_voters_to_a_quorum_that_stays),
        cmocka_unit_test(a_last_call_needs_a_sound_voter_that_stays),
        cmocka_unit_test(a_last_call_needs_a_notice_from_every_voter_that_stays),
        cmocka_unit_test(a_cluster_that_may_be_a_copy_does_not_grow),
        cmocka_unit_test(voters_spread_over_machines),
        cmocka_unit_test(spreading_ends_with_as_many_machines_as_possible),
        cmocka_unit_test(no_membership_breaks_an_invariant),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

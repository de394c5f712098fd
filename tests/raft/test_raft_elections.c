/* test_raft_elections.c: elections on slow disks, the election timeout, and refused votes. */
#include "actors/raft/core/loss.h"
#include "tests/raft/core_helper.h"
#include "tests/raft/timed.h"
#include "tests/support/test.h"

#define SEEDS 10U
#define TIMEOUT_MS ((uint64_t) RAFT_ELECTION_TIMEOUT_MS)

static void slow_disks_elect_a_leader(void **state) {
    (void) state;
    static const uint64_t syncs_ms[] = {500, 900, 2000, 4000};
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        for (unsigned voters = 1; voters <= 5; voters++)
            for (size_t i = 0; i < sizeof syncs_ms / sizeof *syncs_ms; i++) {
                timed_t *cluster = timed_new(voters, seed, syncs_ms[i]);
                timed_leader_await(cluster, 5000 + 12 * syncs_ms[i]);
                timed_destroy(&cluster);
            }
}

/* The nodes with fast disks are one short of a quorum, and time out before the others answer. */
static void fast_candidates_wait_for_slow_voters(void **state) {
    (void) state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        for (unsigned voters = 3; voters <= 5; voters += 2) {
            timed_t *cluster = timed_new(voters, seed, 3000);
            for (unsigned id = 1; id <= voters / 2; id++)
                cluster->disks[id].sync_ms = 0;
            timed_leader_await(cluster, 40000);
            timed_destroy(&cluster);
        }
}

/* Makes node 1 a candidate in its next term. Returns how long it waits for votes that never come,
 * and checks that it repeats its request meanwhile. */
static uint64_t round_fail(raft_t *core, uint64_t *now_ms) {
    message_t grant = core_message(MESSAGE_PRE_VOTE_RESULT, 2, raft_term(core) + 1);
    grant.vote_result.granted = true;
    core_step(core, grant);
    core_write(core);
    for (uint64_t began_ms = *now_ms;;) {
        assert_in_range(raft_deadline_ms(core) - *now_ms, TIMEOUT_MS, 2 * TIMEOUT_MS);
        *now_ms = raft_deadline_ms(core);
        raft_tick(core, *now_ms);
        const raft_ready_t *ready = raft_ready(core);
        if (core_sent(ready, MESSAGE_PRE_VOTE, 2))
            return *now_ms - began_ms;
        assert_non_null(core_sent(ready, MESSAGE_VOTE, 2));
    }
}

static void rounds_grow_up_to_eight_timeouts(void **state) {
    (void) state;
    static const uint64_t timeouts[] = {1, 2, 4, 8, 8, 8};
    raft_t *core = core_follower(3, CORE_BEGIN_MS);
    uint64_t now_ms = raft_deadline_ms(core);
    raft_tick(core, now_ms);
    for (size_t i = 0; i < sizeof timeouts / sizeof *timeouts; i++)
        assert_in_range(round_fail(core, &now_ms), timeouts[i] * TIMEOUT_MS,
                        (timeouts[i] + 2) * TIMEOUT_MS);
    raft_destroy(&core);
}

/* The longest wait for an election among many seeds. No wait may be shorter than the timeout. */
static uint64_t longest_wait_ms(bool leader_known) {
    uint64_t longest_ms = 0;
    raft_options_t options = core_options;
    for (options.seed = 1; options.seed <= 100; options.seed++) {
        raft_t *core;
        assert_int_equal(raft_new(&core, &options, &core_empty, CORE_BEGIN_MS), 0);
        if (leader_known)
            core_step(core, core_message(MESSAGE_HEARTBEAT, 2, 2));
        uint64_t wait_ms = raft_deadline_ms(core) - CORE_BEGIN_MS;
        assert_true(wait_ms >= TIMEOUT_MS);
        longest_ms = wait_ms > longest_ms ? wait_ms : longest_ms;
        raft_destroy(&core);
    }
    return longest_ms;
}

static void the_first_election_starts_sooner_than_a_retry(void **state) {
    (void) state;
    assert_in_range(longest_wait_ms(true), TIMEOUT_MS * 5 / 4, TIMEOUT_MS * 3 / 2);
    assert_in_range(longest_wait_ms(false), TIMEOUT_MS * 7 / 4, TIMEOUT_MS * 2);
}

static void only_a_sudden_disconnect_shortens_a_long_timeout(void **state) {
    (void) state;
    raft_options_t options = core_options;
    options.election_timeout_ms = 5000;
    raft_t *core;
    assert_int_equal(raft_new(&core, &options, &core_empty, CORE_BEGIN_MS), 0);
    core_step(core, core_message(MESSAGE_HEARTBEAT, 2, 2));
    raft_tick(core, CORE_BEGIN_MS + 1200);
    raft_peer_down(core, 2);
    assert_int_equal(raft_leader(core), 2);

    core_step(core, core_message(MESSAGE_HEARTBEAT, 2, 2));
    raft_peer_down(core, 2);
    assert_int_equal(raft_leader(core), 0);
    raft_destroy(&core);
}

/* It may have voted in a later term, of which this leader has not heard. */
static void a_node_that_may_have_lost_a_vote_waits_out_a_timeout(void **state) {
    (void) state;
    raft_options_t options = core_options;
    options.election_timeout_ms = 5000;
    raft_boot_t boot = core_empty;
    boot.doubt = RAFT_DOUBT_POWER;
    raft_t *core;
    assert_int_equal(raft_new(&core, &options, &boot, CORE_BEGIN_MS), 0);
    raft_tick(core, CORE_BEGIN_MS + 5000 - 1);
    core_step(core, core_message(MESSAGE_HEARTBEAT, 2, 2));
    assert_int_equal(raft_leader(core), 0);
    raft_tick(core, CORE_BEGIN_MS + 5000);
    core_step(core, core_message(MESSAGE_HEARTBEAT, 2, 2));
    assert_int_equal(raft_leader(core), 2);
    raft_destroy(&core);
}

static void a_node_does_not_give_up_while_it_ignores_leaders(void **state) {
    (void) state;
    raft_options_t options = core_options;
    options.doubt_ms = 100;
    raft_boot_t boot = core_empty;
    boot.doubt = RAFT_DOUBT_POWER;
    raft_t *core;
    assert_int_equal(raft_new(&core, &options, &boot, CORE_BEGIN_MS), 0);
    core_step(core, core_message(MESSAGE_PRE_VOTE, 2, 2));
    for (uint64_t ms = 10; ms < TIMEOUT_MS + 200; ms += 10) {
        raft_tick(core, CORE_BEGIN_MS + ms);
        (void) raft_ready(core);
        assert_int_equal(raft_loss(core) == RAFT_LOSS_GIVEN_UP, ms >= TIMEOUT_MS + 100);
    }
    raft_destroy(&core);
}

static void ask(raft_t *core, message_kind_t kind, uint64_t from, uint64_t term, uint64_t last) {
    message_t request = core_message(kind, from, term);
    request.vote.last_index = last;
    request.vote.last_term = 1;
    core_step(core, request);
}

static void refusal_expect(raft_t *core, uint64_t candidate, raft_refusal_reason_t reason) {
    raft_refusal_t refusal;
    assert_true(raft_refusal_next(core, &refusal));
    assert_int_equal(refusal.candidate, candidate);
    assert_int_equal(refusal.reason, reason);
}

static void refusals_are_reported_once_with_their_reason(void **state) {
    (void) state;
    raft_refusal_t refusal;
    raft_t *core = core_follower(3, CORE_BEGIN_MS);
    ask(core, MESSAGE_PRE_VOTE, 2, 2, CORE_LAST - 1);
    ask(core, MESSAGE_PRE_VOTE, 9, 2, CORE_LAST);
    refusal_expect(core, 2, RAFT_REFUSAL_OLD_LOG);
    refusal_expect(core, 9, RAFT_REFUSAL_NOT_MEMBER);
    ask(core, MESSAGE_PRE_VOTE, 2, 2, CORE_LAST - 1);
    ask(core, MESSAGE_VOTE, 3, 3, CORE_LAST); /* granted */
    assert_false(raft_refusal_next(core, &refusal));

    ask(core, MESSAGE_VOTE, 2, 3, CORE_LAST);
    refusal_expect(core, 2, RAFT_REFUSAL_VOTED);
    ask(core, MESSAGE_VOTE, 2, 2, CORE_LAST);
    refusal_expect(core, 2, RAFT_REFUSAL_OLD_TERM);
    assert_true(raft_ready(core)->write); /* the vote, which stays unwritten */
    raft_tick(core, CORE_BEGIN_MS + TIMEOUT_MS + 1);
    ask(core, MESSAGE_PRE_VOTE, 2, 4, CORE_LAST);
    refusal_expect(core, 2, RAFT_REFUSAL_WRITING);
    core_step(core, core_message(MESSAGE_HEARTBEAT, 3, 3));
    ask(core, MESSAGE_VOTE, 2, 4, CORE_LAST);
    refusal_expect(core, 2, RAFT_REFUSAL_HAS_LEADER);
    assert_false(raft_refusal_next(core, &refusal));
    raft_destroy(&core);
}

/* Node 1 restarts with the log of CORE_LAST entries. */
static raft_t *restarted(const raft_options_t *options, config_t *config, raft_doubt_t doubt) {
    const term_run_t runs[] = {{0, 0}, {1, 1}};
    const raft_boot_t boot = {.term = 1,
                              .first_index = 1,
                              .last_index = CORE_LAST,
                              .commit = 1,
                              .doubt = doubt,
                              .runs = runs,
                              .run_count = 2,
                              .configs = config,
                              .config_count = 1};
    raft_t *core;
    assert_int_equal(raft_new(&core, options, &boot, CORE_BEGIN_MS), 0);
    return core;
}

static bool grants_pre_vote(raft_t *core, uint64_t candidate, uint64_t last) {
    core_write(core);
    ask(core, MESSAGE_PRE_VOTE, candidate, raft_term(core) + 1, last);
    const message_t *answer = core_sent(raft_ready(core), MESSAGE_PRE_VOTE_RESULT, candidate);
    assert_non_null(answer);
    return answer->vote_result.granted;
}

/* Voter 2 refuses every pre-vote and never stands, as a node without its membership does. */
static void a_voter_that_objects_is_awaited_for_a_limited_time(void **state) {
    (void) state;
    config_t config = core_config(3);
    raft_t *core = restarted(&core_options, &config, RAFT_DOUBT_POWER);
    uint64_t waited_ms = 0;
    do {
        waited_ms += RAFT_HEARTBEAT_MS;
        assert_true(waited_ms <= RAFT_DOUBT_MS + 5 * TIMEOUT_MS);
        raft_tick(core, CORE_BEGIN_MS + waited_ms);
        core_step(core, core_message(MESSAGE_PRE_VOTE_RESULT, 2, raft_term(core)));
    } while (!grants_pre_vote(core, 3, CORE_LAST));
    assert_true(waited_ms >= RAFT_DOUBT_MS + 4 * TIMEOUT_MS);
    raft_destroy(&core);
}

/* Runs until the power-loss wait ends. Returns whether the node then campaigns without delay. */
static bool hurries_after_giving_up(raft_t *core, uint64_t *now_ms) {
    uint64_t end_ms = *now_ms + RAFT_DOUBT_MS + 5 * TIMEOUT_MS;
    while (raft_loss(core) != RAFT_LOSS_GIVEN_UP) {
        *now_ms += RAFT_HEARTBEAT_MS;
        assert_true(*now_ms < end_ms);
        raft_tick(core, *now_ms);
        if (raft_role(core) != RAFT_LEADER)
            ask(core, MESSAGE_PRE_VOTE, 2, raft_term(core) + 1, CORE_LAST);
        core_write(core);
    }
    *now_ms += TIMEOUT_MS / 2;
    raft_tick(core, *now_ms);
    return raft_role(core) == RAFT_CANDIDATE;
}

static void election_win(raft_t *core) {
    message_t grant = core_message(MESSAGE_PRE_VOTE_RESULT, 2, raft_term(core) + 1);
    grant.vote_result.granted = true;
    core_step(core, grant);
    core_write(core);
    grant.kind = MESSAGE_VOTE_RESULT;
    core_step(core, grant);
    core_write(core);
    assert_int_equal(raft_role(core), RAFT_LEADER);
}

/* Node 3 has given up too, and has skipped more terms, so it deposes the first leader at once. */
static void a_leader_that_is_deposed_at_once_causes_no_second_wait(void **state) {
    (void) state;
    for (uint64_t leader = 1; leader <= 2; leader++) {
        config_t config = core_config(3);
        raft_t *core = restarted(&core_options, &config, RAFT_DOUBT_POWER);
        uint64_t now_ms = CORE_BEGIN_MS;
        assert_true(hurries_after_giving_up(core, &now_ms));
        if (leader == 1)
            election_win(core);
        else
            core_step(core, core_message(MESSAGE_HEARTBEAT, leader, raft_term(core) + 1));
        core_write(core);
        assert_int_equal(raft_leader(core), leader);
        const uint64_t term = raft_term(core) + 1000;
        core_step(core, core_message(MESSAGE_APPEND_RESULT, 3, term));
        core_write(core);
        assert_int_equal(raft_leader(core), 0);
        assert_int_equal(raft_term(core), term);
        assert_true(loss_may_campaign(core));
        raft_destroy(&core);
    }
}

static void a_lasting_leader_restarts_the_wait(void **state) {
    (void) state;
    config_t config = core_config(3);
    raft_t *core = restarted(&core_options, &config, RAFT_DOUBT_POWER);
    uint64_t now_ms = CORE_BEGIN_MS;
    assert_true(hurries_after_giving_up(core, &now_ms));
    const uint64_t term = raft_term(core) + 1;
    for (uint64_t ms = 0; ms < 4 * TIMEOUT_MS; ms += RAFT_HEARTBEAT_MS) {
        raft_tick(core, now_ms + ms);
        core_step(core, core_message(MESSAGE_HEARTBEAT, 2, term));
        core_write(core);
    }
    assert_int_equal(raft_loss(core), RAFT_LOSS_POSSIBLE);
    raft_destroy(&core);
}

static void a_node_that_led_without_recovering_lets_others_go_first(void **state) {
    (void) state;
    config_t config = core_config(3);
    raft_t *core = restarted(&core_options, &config, RAFT_DOUBT_POWER);
    uint64_t now_ms = CORE_BEGIN_MS;
    assert_true(hurries_after_giving_up(core, &now_ms));
    election_win(core);
    now_ms += 4 * TIMEOUT_MS; /* with no election for this long, the wait begins again */
    raft_tick(core, now_ms);
    core_write(core);
    assert_int_equal(raft_loss(core), RAFT_LOSS_POSSIBLE);
    assert_false(hurries_after_giving_up(core, &now_ms));
    raft_tick(core, now_ms + 2 * TIMEOUT_MS);
    assert_int_equal(raft_role(core), RAFT_CANDIDATE);
    raft_destroy(&core);
}

static void a_node_without_the_time_campaigns_only_after_hearing_a_leader(void **state) {
    (void) state;
    config_t config = core_config(3);
    const raft_boot_t boot = {.term = 1,
                              .first_index = CORE_LAST + 1,
                              .last_index = CORE_LAST,
                              .commit = CORE_LAST,
                              .time_lost = true,
                              .runs = &(term_run_t){CORE_LAST, 1},
                              .run_count = 1,
                              .configs = &config,
                              .config_count = 1};
    raft_t *core;
    assert_int_equal(raft_new(&core, &core_options, &boot, CORE_BEGIN_MS), 0);
    raft_tick(core, CORE_BEGIN_MS + 2 * TIMEOUT_MS);
    assert_int_equal(raft_role(core), RAFT_FOLLOWER);
    core_step(core, core_message(MESSAGE_HEARTBEAT, 2, 1));
    raft_tick(core, CORE_BEGIN_MS + 4 * TIMEOUT_MS);
    assert_int_equal(raft_role(core), RAFT_CANDIDATE);
    raft_destroy(&core);
}

/* Node 1 sent the promotion of learner 2, and crashed before it had written that entry itself. */
static void an_only_voter_elects_no_leader_that_it_would_refuse(void **state) {
    (void) state;
    raft_options_t options = core_options;
    options.patient = true;
    config_t config = core_config(2);
    config.members[1].role = MEMBER_LEARNER;
    raft_t *core = restarted(&options, &config, RAFT_DOUBT_NONE);
    assert_true(raft_refuses_leader(core, 2, 2));
    assert_false(grants_pre_vote(core, 2, CORE_LAST + 1));
    refusal_expect(core, 2, RAFT_REFUSAL_ONLY_VOTER);
    ask(core, MESSAGE_VOTE, 2, 2, CORE_LAST + 1);
    assert_int_equal(raft_vote(core), 0);

    raft_tick(core, raft_deadline_ms(core));
    core_write(core);
    assert_int_equal(raft_role(core), RAFT_LEADER);
    raft_destroy(&core);
}

/* A weak vote travels as a refusal, so only a full pre-vote names the next term. */
static void vote_comes(raft_t *core, message_kind_t kind, uint64_t from, vote_t vote) {
    bool full = vote == VOTE_FULL;
    message_t answer = core_message(kind, from, raft_term(core));
    if (full && kind == MESSAGE_PRE_VOTE_RESULT)
        answer.term++;
    answer.vote_result.granted = full;
    answer.vote_result.weak_vote = full ? 0 : vote;
    core_step(core, answer);
    core_write(core);
}

/* The refusal may have been meant for a copy of this node, which has an older log. */
static void a_granted_pre_vote_replaces_a_refusal(void **state) {
    (void) state;
    raft_t *core = core_follower(3, CORE_BEGIN_MS);
    raft_tick(core, raft_deadline_ms(core));
    vote_comes(core, MESSAGE_PRE_VOTE_RESULT, 2, VOTE_REFUSED);
    assert_int_equal(raft_term(core), 1);
    vote_comes(core, MESSAGE_PRE_VOTE_RESULT, 2, VOTE_FULL);
    assert_int_equal(raft_term(core), 2);
    raft_destroy(&core);
}

/* Node 3 stands first, and node 2 follows at once. Returns whether node 2 gets the pre-vote. */
static bool second_candidate_is_granted(bool has_refused) {
    timed_t *cluster = timed_new(3, 1, 0);
    sim_t *sim = &cluster->sim;
    raft_t *core = sim->nodes[3].core;
    raft_tick(core, raft_deadline_ms(core));
    message_t request = *core_sent(raft_ready(core), MESSAGE_PRE_VOTE, 2); /* the logs are equal */
    request.from = 2;
    request.to = 3;
    message_t refusal = core_message(MESSAGE_PRE_VOTE_RESULT, 2, raft_term(core));
    refusal.to = 3;
    refusal.cluster = SIM_CLUSTER;
    if (has_refused)
        core_step(core, refusal);
    core_step(core, request);
    bool granted = core_sent(raft_ready(core), MESSAGE_PRE_VOTE_RESULT, 2)->vote_result.granted;
    timed_destroy(&cluster);
    return granted;
}

static void a_node_that_has_refused_is_no_rival(void **state) {
    (void) state;
    assert_false(second_candidate_is_granted(false));
    assert_true(second_candidate_is_granted(true));
}

/* Node 1 is the only voter, and has lost power. It hears that node `leader` leads in term 2, but
 * gets no entry of that term. Node 2 is its learner. */
static raft_t *only_voter_that_heard(uint64_t leader) {
    config_t config = core_config(2);
    config.members[1].role = MEMBER_LEARNER;
    raft_t *core = restarted(&core_options, &config, RAFT_DOUBT_POWER);
    core_step(core, core_message(MESSAGE_HEARTBEAT, leader, 2));
    core_write(core);
    assert_int_equal(raft_leader(core), leader);
    return core;
}

static bool wins_with_its_learner_after_hearing(uint64_t leader) {
    raft_t *core = only_voter_that_heard(leader);
    raft_tick(core, CORE_BEGIN_MS + 2 * TIMEOUT_MS);
    assert_int_equal(raft_role(core), RAFT_CANDIDATE);
    vote_comes(core, MESSAGE_PRE_VOTE_RESULT, 2, VOTE_UNSURE);
    vote_comes(core, MESSAGE_VOTE_RESULT, 2, VOTE_UNSURE);
    bool wins = raft_role(core) == RAFT_LEADER;
    raft_destroy(&core);
    return wins;
}

/* The learner has lost power too, and with it the only entry of its term. */
static void all_members_elect_a_leader_after_the_short_term_of_a_learner(void **state) {
    (void) state;
    assert_true(wins_with_its_learner_after_hearing(2));
    assert_false(wins_with_its_learner_after_hearing(9)); /* an unknown leader proves a loss */
}

/* Node 2 keeps asking for a pre-vote, with a log that ends at `last`. Returns how long the full
 * vote took, or UINT64_MAX if it did not come within two power-loss waits. */
static uint64_t full_vote_wait_ms(raft_t *core, uint64_t last) {
    for (uint64_t ms = 0; ms < 2 * (uint64_t) RAFT_DOUBT_MS; ms += RAFT_HEARTBEAT_MS) {
        raft_tick(core, CORE_BEGIN_MS + ms);
        if (grants_pre_vote(core, 2, last))
            return ms;
    }
    return UINT64_MAX;
}

/* No election is unanimous if the learner's log names a member that has never started. */
static void an_only_voter_gives_up_only_for_a_longer_log(void **state) {
    (void) state;
    raft_t *core = only_voter_that_heard(2);
    assert_in_range(full_vote_wait_ms(core, CORE_LAST + 1), RAFT_DOUBT_MS,
                    RAFT_DOUBT_MS + 2 * TIMEOUT_MS);
    const log_end_t longer = {1, CORE_LAST + 1};
    assert_int_equal(loss_vote(core, longer), VOTE_FULL);
    core_step(core, core_message(MESSAGE_HEARTBEAT, 2, raft_term(core) + 1));
    core_write(core);
    assert_int_equal(loss_vote(core, longer), VOTE_UNSURE); /* any leader restarts its wait */
    raft_destroy(&core);

    core = only_voter_that_heard(2);
    assert_int_equal(full_vote_wait_ms(core, CORE_LAST), UINT64_MAX);
    assert_int_not_equal(raft_role(core), RAFT_LEADER);
    raft_destroy(&core);
}

/* The membership was lost with the state, so any number of members may have the lost entries. */
static void a_node_without_its_membership_waits_before_it_votes(void **state) {
    (void) state;
    raft_t *core = core_new(&(raft_boot_t){.term = 1,
                                           .first_index = CORE_LAST + 1,
                                           .last_index = CORE_LAST,
                                           .commit = CORE_LAST,
                                           .doubt = RAFT_DOUBT_POWER,
                                           .runs = &(term_run_t){CORE_LAST, 1},
                                           .run_count = 1});
    assert_in_range(full_vote_wait_ms(core, CORE_LAST), RAFT_DOUBT_MS,
                    RAFT_DOUBT_MS + 2 * TIMEOUT_MS);
    raft_destroy(&core);
}

/* Two targets would campaign at once, and split the vote. */
static void a_transfer_keeps_a_target_that_was_told_to_campaign(void **state) {
    (void) state;
    raft_t *core = core_leader(3);
    core_acknowledge(core, 3, CORE_LAST + 1);
    assert_int_equal(raft_transfer(core, 0), 0);
    assert_non_null(core_sent(raft_ready(core), MESSAGE_TIMEOUT_NOW, 3));

    core_acknowledge(core, 2, CORE_LAST + 1); /* a new transfer would now choose node 2 */
    assert_int_equal(raft_transfer(core, 0), 0);
    assert_null(core_sent(raft_ready(core), MESSAGE_TIMEOUT_NOW, 2));
    raft_destroy(&core);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(slow_disks_elect_a_leader),
        cmocka_unit_test(fast_candidates_wait_for_slow_voters),
        cmocka_unit_test(rounds_grow_up_to_eight_timeouts),
        cmocka_unit_test(the_first_election_starts_sooner_than_a_retry),
        cmocka_unit_test(only_a_sudden_disconnect_shortens_a_long_timeout),
        cmocka_unit_test(a_node_that_may_have_lost_a_vote_waits_out_a_timeout),
        cmocka_unit_test(a_node_does_not_give_up_while_it_ignores_leaders),
        cmocka_unit_test(refusals_are_reported_once_with_their_reason),
        cmocka_unit_test(a_voter_that_objects_is_awaited_for_a_limited_time),
        cmocka_unit_test(a_leader_that_is_deposed_at_once_causes_no_second_wait),
        cmocka_unit_test(a_lasting_leader_restarts_the_wait),
        cmocka_unit_test(a_node_without_the_time_campaigns_only_after_hearing_a_leader),
        cmocka_unit_test(a_node_that_led_without_recovering_lets_others_go_first),
        cmocka_unit_test(an_only_voter_elects_no_leader_that_it_would_refuse),
        cmocka_unit_test(a_granted_pre_vote_replaces_a_refusal),
        cmocka_unit_test(a_node_that_has_refused_is_no_rival),
        cmocka_unit_test(all_members_elect_a_leader_after_the_short_term_of_a_learner),
        cmocka_unit_test(an_only_voter_gives_up_only_for_a_longer_log),
        cmocka_unit_test(a_node_without_its_membership_waits_before_it_votes),
        cmocka_unit_test(a_transfer_keeps_a_target_that_was_told_to_campaign),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

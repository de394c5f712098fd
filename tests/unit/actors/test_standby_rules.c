/* test_standby_rules.c: the decisions of a standby. test_node_shared.c has real ones. */
#include "actors/node/standby_rules.h"
#include "drax.h"
#include "tests/support/test.h"

#define NOW_MS 5000U

static const standby_facts_t NO_NODE = {.now_ms = NOW_MS, .same_place = true, .has_room = true};

static standby_action_t action_in(standby_state_t state, uint64_t until_ms, standby_facts_t facts) {
    return standby_decide((standby_phase_t){state, until_ms}, &facts).action;
}

static void only_some_states_take_over(void **state) {
    (void) state;
    standby_facts_t crowded = NO_NODE;
    crowded.has_room = false;
    assert_int_equal(action_in(STANDBY_READY, 0, NO_NODE), STANDBY_TAKE_OVER);
    assert_int_equal(action_in(STANDBY_READY, 0, crowded), STANDBY_KEEP_REPORT);
    assert_int_equal(action_in(STANDBY_PORT_WAIT, NOW_MS + 1, NO_NODE), STANDBY_TAKE_OVER);
    assert_int_equal(action_in(STANDBY_PAUSED, NOW_MS + 1, NO_NODE), STANDBY_KEEP_REPORT);
    assert_int_equal(action_in(STANDBY_PAUSED, NOW_MS, NO_NODE), STANDBY_TAKE_OVER);
    assert_int_equal(action_in(STANDBY_BARRED, NOW_MS, NO_NODE), STANDBY_KEEP_REPORT);
    assert_int_equal(action_in(STANDBY_RUNNING, 0, NO_NODE), STANDBY_REPORT_RUNNING);
}

static void a_live_node_is_reported_unless_it_serves_another_store(void **state) {
    (void) state;
    for (standby_state_t from = STANDBY_READY; from <= STANDBY_BARRED; from++) {
        const standby_phase_t phase = {from, NOW_MS + 1};
        standby_facts_t facts = {.now_ms = NOW_MS, .same_place = true, .live = true};
        standby_decision_t decision = standby_decide(phase, &facts);
        assert_int_equal(decision.action, STANDBY_REPORT_RUNNING);
        const bool stays = from == STANDBY_RUNNING || from == STANDBY_PAUSED;
        assert_int_equal(decision.next.state, stays ? from : STANDBY_READY);
        facts.same_place = false;
        decision = standby_decide(phase, &facts);
        assert_int_equal(decision.action, STANDBY_REPORT_GONE);
        assert_int_equal(decision.next.state, from);
    }
}

static void a_port_is_awaited_only_once(void **state) {
    (void) state;
    const uint64_t end_ms = NOW_MS + STANDBY_PORT_WAIT_MS;
    standby_phase_t phase = {.state = STANDBY_READY};
    phase = standby_after_start(phase, DRAX_ERR_IN_USE, false, NOW_MS);
    phase = standby_after_start(phase, DRAX_ERR_IN_USE, false, end_ms - 1);
    assert_int_equal(phase.state, STANDBY_PORT_WAIT);
    phase = standby_after_start(phase, DRAX_ERR_IN_USE, false, end_ms);
    assert_int_equal(phase.state, STANDBY_PAUSED);
    assert_int_equal(phase.until_ms, end_ms + STANDBY_PAUSE_MS);
    phase = standby_after_start(phase, DRAX_ERR_IN_USE, false, phase.until_ms);
    assert_int_equal(phase.state, STANDBY_PAUSED);
    assert_int_equal(standby_after_start(phase, 0, false, end_ms).state, STANDBY_RUNNING);
    assert_int_equal(standby_after_start(phase, DRAX_ERR_STORAGE, true, end_ms).state,
                     STANDBY_BARRED);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_some_states_take_over),
        cmocka_unit_test(a_live_node_is_reported_unless_it_serves_another_store),
        cmocka_unit_test(a_port_is_awaited_only_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

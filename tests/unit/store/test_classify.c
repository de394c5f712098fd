/* test_classify.c: the kinds that follow from facts which tests/start does not combine. */
#include "broker/error.h"
#include "store/home/survey.h"
#include "tests/support/test.h"

static home_seen_t vacant(void) {
    return (home_seen_t){.layout = layout_of("/d", "/d"),
                         .enterable = true,
                         .identity.rc = DRAX_ENOTFOUND,
                         .etcd.nested_home_free = true};
}

static void a_nested_home_beside_a_store_is_a_move_only_before_any_start(void **state) {
    (void) state;
    for (unsigned bits = 0; bits < 4; bits++) {
        home_seen_t seen = vacant();
        seen.identity = (identity_seen_t){.cluster = 1, .node = 1, .unstarted = bits & 1};
        seen.etcd = (etcd_seen_t){.nested_home = true, .nested_home_free = bits & 2};
        const home_survey_t survey = home_classify(&seen);
        assert_int_equal(survey.kind, bits == 3 ? HOME_HALF_NESTED : HOME_TWO_STORES);
        assert_int_equal(survey.may_nest, bits == 3);
    }
}

static void a_foreign_entry_comes_before_a_takeover(void **state) {
    (void) state;
    home_seen_t seen = vacant();
    seen.etcd.database = seen.etcd.member_data = true;
    assert_int_equal(home_classify(&seen).kind, HOME_ETCD_ALONE);
    seen.entries.obstacle = (obstacle_t){.path = "state/{home}"};
    const home_survey_t survey = home_classify(&seen);
    char detail[40];
    assert_int_equal(home_survey_check(&survey, detail, sizeof detail), DRAX_ECONFIG);
    assert_string_equal(detail, "/d/state/{home} was not created by Drax");
}

static void a_note_names_the_home_that_it_lacks(void **state) {
    (void) state;
    home_seen_t seen = vacant();
    seen.etcd.note = "member/wal/README.drax";
    seen.etcd.note_nested = true;
    const home_survey_t survey = home_classify(&seen);
    assert_int_equal(survey.kind, HOME_ONLY_NOTE);
    assert_string_equal(survey.home.text, "/d/member/snap/db");
    seen.etcd.note_has_lock = true; /* a first start was interrupted */
    assert_int_equal(home_classify(&seen).kind, HOME_EMPTY);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_nested_home_beside_a_store_is_a_move_only_before_any_start),
        cmocka_unit_test(a_foreign_entry_comes_before_a_takeover),
        cmocka_unit_test(a_note_names_the_home_that_it_lacks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

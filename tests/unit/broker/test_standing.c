/* test_standing.c: the standing of a node, for every combination of facts. */
#include "broker/base/standing.h"
#include "tests/support/test.h"

#define FACTS 14U
static_assert(sizeof(standing_facts_t) == FACTS, "facts_of must set every fact");

static standing_facts_t facts_of(unsigned bits) {
    return (standing_facts_t){.starting = bits & 1U << 0,
                              .excluded = bits & 1U << 1,
                              .seeking = bits & 1U << 2,
                              .unlisted = bits & 1U << 3,
                              .stopping = bits & 1U << 4,
                              .votes = bits & 1U << 5,
                              .has_data = bits & 1U << 6,
                              .keeps_up = bits & 1U << 7,
                              .lacks_acknowledged = bits & 1U << 8,
                              .damaged = bits & 1U << 9,
                              .no_space = bits & 1U << 10,
                              .cluster_full = bits & 1U << 11,
                              .vote_wanted = bits & 1U << 12,
                              .too_few = bits & 1U << 13};
}

/* Each standing has its own condition here, so that no order of the rules is assumed. */
static bool holds(standing_t standing, const standing_facts_t *f) {
    const bool in_cluster = !f->excluded && !f->starting && !f->seeking;
    const bool stays = in_cluster && !f->unlisted && !f->stopping;
    const bool counts = stays && !f->lacks_acknowledged;
    const bool voter = counts && f->votes && (f->keeps_up || f->no_space || f->damaged);
    const bool heir = counts && !f->votes && f->has_data && f->keeps_up && !f->damaged &&
                      (!f->no_space || f->cluster_full);
    const bool conditions[STANDING_END] = {
        [STANDING_EXCLUDED] = f->excluded,
        [STANDING_STARTING] = !f->excluded && f->starting,
        [STANDING_SEEKING] = !f->excluded && !f->starting && f->seeking,
        [STANDING_REMOVED] = in_cluster && f->unlisted && f->has_data,
        [STANDING_LEAVING] = in_cluster && !f->unlisted && f->stopping,
        [STANDING_VOTER] = voter && !f->too_few,
        [STANDING_PAUSED] = voter && f->too_few,
        [STANDING_SPARE] = heir && !f->vote_wanted && !f->too_few,
        [STANDING_PROMOTABLE] = heir && (f->vote_wanted || f->too_few),
        [STANDING_CATCHING_UP] =
            (stays && !voter && !heir) || (in_cluster && f->unlisted && !f->has_data),
    };
    return conditions[standing];
}

static void every_combination_of_facts_has_exactly_its_standing(void **state) {
    (void) state;
    for (unsigned bits = 0; bits < 1U << FACTS; bits++) {
        const standing_facts_t facts = facts_of(bits);
        for (standing_t each = 0; each < STANDING_END; each++)
            if (holds(each, &facts) != (standing_of(&facts) == each))
                fail_msg("the facts %#x give %s", bits, standing_name(standing_of(&facts)));
    }
}

static void only_a_voter_a_spare_or_a_client_with_a_leader_is_ready(void **state) {
    (void) state;
    for (standing_t each = 0; each < STANDING_END; each++) {
        assert_false(standing_is_ready(each, false));
        assert_int_equal(standing_is_ready(each, true), each == STANDING_VOTER ||
                                                            each == STANDING_SPARE ||
                                                            each == STANDING_CLIENT);
    }
}

static void each_name_is_parsed_to_its_standing(void **state) {
    (void) state;
    for (standing_t each = 0; each < STANDING_END; each++)
        assert_int_equal(standing_parse(slice_of_text(standing_name(each))), each);
    assert_int_equal(standing_parse(slice_of_text("")), STANDING_END);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_combination_of_facts_has_exactly_its_standing),
        cmocka_unit_test(only_a_voter_a_spare_or_a_client_with_a_leader_is_ready),
        cmocka_unit_test(each_name_is_parsed_to_its_standing),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_client_timers.c: random operations on libdrax's set of timers, against a simple model. */
#include <stdlib.h>

#include "cli/libdrax/async/timers.h"
#include "tests/support/test.h"

#define TIMERS 100u
#define STEPS 50000u
#define TIMES 200u /* few, so that many timers have the same time */

typedef struct {
    timer_entry_t timer;
    uint64_t at_ms; /* UINT64_MAX while it is not set */
} owner_t;

static uint64_t model_next_ms(const owner_t *owners) {
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; i < TIMERS; i++)
        next_ms = owners[i].at_ms < next_ms ? owners[i].at_ms : next_ms;
    return next_ms;
}

static void test_the_earliest_timer_is_always_found(void **state) {
    (void) state;
    static owner_t owners[TIMERS];
    timers_t timers = {0};
    unsigned seed = 1;
    for (size_t i = 0; i < TIMERS; i++)
        owners[i].at_ms = UINT64_MAX;
    for (unsigned step = 0; step < STEPS; step++) {
        uint64_t now_ms = (unsigned) rand_r(&seed) % TIMES;
        owner_t *owner = timers_due(&timers, now_ms);
        assert_int_equal(owner != NULL, model_next_ms(owners) <= now_ms);
        assert_true(!owner || owner->at_ms == model_next_ms(owners));
        if (!owner || rand_r(&seed) % 2)
            owner = &owners[(unsigned) rand_r(&seed) % TIMERS];
        owner->at_ms = rand_r(&seed) % 4 ? (unsigned) rand_r(&seed) % TIMES : UINT64_MAX;
        if (owner->at_ms == UINT64_MAX)
            timers_clear(&timers, &owner->timer);
        else
            timers_set(&timers, &owner->timer, owner, owner->at_ms);
        assert_int_equal(timers_next_ms(&timers), model_next_ms(owners));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_earliest_timer_is_always_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

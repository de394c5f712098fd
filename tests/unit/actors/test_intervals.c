/* test_intervals.c: the interval tree finds the same ranges as a linear search, and stays flat. */
#include <stdlib.h>

#include "actors/gateway/intervals.h"
#include "broker/message/past.h"
#include "tests/support/test.h"

#define RANGES 300u

typedef struct range {
    interval_t interval;
    uint8_t start[2], end[2];
    bool added, found;
} range_t;

static unsigned random_below(uint64_t *seed, unsigned bound) {
    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned) (*seed >> 33) % bound;
}

/* There are few different keys, so that equal and empty bounds are common. */
static slice_t key_random(uint64_t *seed, uint8_t bytes[2]) {
    bytes[0] = (uint8_t) random_below(seed, 8);
    bytes[1] = (uint8_t) random_below(seed, 4);
    return (slice_t){bytes, random_below(seed, 16) ? 1 + random_below(seed, 2) : 0};
}

static void range_found(void *hint, interval_t *interval) {
    range_t *range = (range_t *) interval;
    (void) hint;
    assert_false(range->found);
    range->found = true;
}

static void search_check(const intervals_t *set, range_t *ranges, slice_t key) {
    intervals_find(set, key, range_found, NULL);
    for (range_t *range = ranges; range < ranges + RANGES; range++) {
        filter_t filter = {FILTER_RANGE, range->interval.start, range->interval.end, EVENT_PLAIN};
        assert_int_equal(range->found, range->added && filter_covers(&filter, key));
        range->found = false;
    }
}

static void it_finds_what_a_linear_search_finds(void **state) {
    static range_t ranges[RANGES];
    intervals_t set = {0};
    uint64_t seed = 1;
    uint8_t key[2];
    (void) state;
    for (unsigned step = 0; step < 5000; step++) {
        range_t *range = &ranges[random_below(&seed, RANGES)];
        range->added = !range->added;
        if (range->added) {
            range->interval.start = key_random(&seed, range->start);
            range->interval.end = key_random(&seed, range->end);
            intervals_add(&set, &range->interval);
        } else {
            intervals_remove(&set, &range->interval);
        }
        search_check(&set, ranges, key_random(&seed, key));
    }
}

static void ranges_that_come_in_order_make_a_flat_tree(void **state) {
    enum { COUNT = 65536 };
    range_t *ranges = calloc(COUNT, sizeof *ranges);
    intervals_t set = {0};
    (void) state;
    assert_non_null(ranges);
    for (unsigned i = 0; i < COUNT; i++) {
        ranges[i].start[0] = (uint8_t) (i >> 8);
        ranges[i].start[1] = (uint8_t) i;
        ranges[i].interval.start = (slice_t){ranges[i].start, 2};
        intervals_add(&set, &ranges[i].interval);
    }
    assert_in_range(set.root->height, 17, 24);
    for (unsigned i = 0; i < COUNT - 100; i++)
        intervals_remove(&set, &ranges[i].interval);
    assert_in_range(set.root->height, 7, 9);
    free(ranges);
}

static void descent_check(void *hint, interval_t *interval) {
    const interval_t **last = hint;
    assert_ptr_equal(interval, --*last);
}

static void equal_ranges_are_found_in_the_order_of_adding(void **state) {
    interval_t equal[5] = {0};
    const interval_t *last = equal + 5;
    intervals_t set = {0};
    (void) state;
    for (size_t i = 5; i > 0; i--)
        intervals_add(&set, &equal[i - 1]);
    intervals_find(&set, slice_of_text("k"), descent_check, &last);
    assert_ptr_equal(last, equal);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_finds_what_a_linear_search_finds),
        cmocka_unit_test(ranges_that_come_in_order_make_a_flat_tree),
        cmocka_unit_test(equal_ranges_are_found_in_the_order_of_adding),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Array growth and the clocks. test_pack.c checks UTF-8 validation against every code point. */
#include "broker/base/array.h"
#include "broker/base/clock.h"
#include "broker/base/utf8.h"

#include <stdlib.h>
#include <time.h>

#include "tests/support/memory_refused.h"
#include "tests/support/test.h"

static bool refusing;
static size_t allocations;

bool memory_refused(void) {
    allocations++;
    return refusing;
}

static void appending_keeps_the_elements_and_rarely_allocates(void **state) {
    (void) state;
    size_t *items = NULL, capacity = 0;
    allocations = 0;
    assert_true(ARRAY_RESERVE(items, capacity, 0));
    assert_null(items);
    for (size_t i = 0; i < 1024; i++) {
        assert_true(ARRAY_RESERVE(items, capacity, i + 1));
        items[i] = i;
    }
    assert_int_equal(allocations, 8); /* 8, 16, ... 1024 elements */
    assert_true(ARRAY_RESERVE(items, capacity, 5000));
    assert_int_equal(capacity, 8192);
    for (size_t i = 0; i < 1024; i++)
        assert_int_equal(items[i], i);
    free(items);
}

static void a_failed_allocation_leaves_the_array_unchanged(void **state) {
    (void) state;
    int *items = NULL;
    size_t capacity = 0;
    assert_true(ARRAY_RESERVE(items, capacity, 8));
    const int *before = items;
    refusing = true;
    bool fits = ARRAY_RESERVE(items, capacity, 8), grew = ARRAY_RESERVE(items, capacity, 9);
    refusing = false;
    assert_true(fits);
    assert_false(grew);
    assert_ptr_equal(items, before);
    assert_int_equal(capacity, 8);
    free(items);
}

static void a_size_that_overflows_is_refused_without_allocating(void **state) {
    (void) state;
    uint64_t *words = NULL;
    char *bytes = NULL;
    size_t capacity = 0;
    allocations = 0;
    assert_false(ARRAY_RESERVE(words, capacity, SIZE_MAX / sizeof *words + 1));
    assert_false(ARRAY_RESERVE(bytes, capacity, SIZE_MAX));
    assert_int_equal(allocations, 0);
    assert_int_equal(capacity, 0);
}

static uint64_t system_time(clockid_t clock, uint64_t ns_per_unit) {
    struct timespec now;
    assert_int_equal(clock_gettime(clock, &now), 0);
    return ((uint64_t) now.tv_sec * 1000000000u + (uint64_t) now.tv_nsec) / ns_per_unit;
}

static void each_clock_has_the_right_source_and_unit(void **state) {
    (void) state;
    const struct {
        uint64_t (*read)(void);
        clockid_t source;
        uint64_t ns_per_unit;
    } clocks[] = {
        {clock_now_ms, CLOCK_MONOTONIC, 1000000}, {clock_now_us, CLOCK_MONOTONIC, 1000},
        {clock_now_ns, CLOCK_MONOTONIC, 1},       {clock_boot_ms, CLOCK_BOOTTIME, 1000000},
        {clock_wall_ms, CLOCK_REALTIME, 1000000}, {clock_wall_us, CLOCK_REALTIME, 1000},
    };
    for (size_t i = 0; i < sizeof clocks / sizeof *clocks; i++) {
        uint64_t before = system_time(clocks[i].source, clocks[i].ns_per_unit);
        uint64_t now = clocks[i].read();
        uint64_t after = system_time(clocks[i].source, clocks[i].ns_per_unit);
        assert_in_range(now, before, after);
    }
}

static void a_step_is_one_whole_character(void **state) {
    (void) state;
    const uint8_t text[] = "a\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80";
    for (size_t at = 0, size = 1; size <= 4; at += size++) {
        assert_int_equal(utf8_step(text + at, sizeof text - at), size);
        if (size > 1)
            assert_int_equal(utf8_step(text + at, size - 1), 0);
    }
    assert_true(utf8_valid(NULL, 0));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(appending_keeps_the_elements_and_rarely_allocates),
        cmocka_unit_test(a_failed_allocation_leaves_the_array_unchanged),
        cmocka_unit_test(a_size_that_overflows_is_refused_without_allocating),
        cmocka_unit_test(each_clock_has_the_right_source_and_unit),
        cmocka_unit_test(a_step_is_one_whole_character),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

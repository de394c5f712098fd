/* A counted map has the same bytes as one whose count was known in advance. */
#include "broker/pack/map.h"
#include "tests/support/test.h"

static void nested_maps_of_every_size_equal_pack_map(void **state) {
    (void) state;
    for (size_t count = 0; count <= 300; count++) {
        buffer_t counted = {0}, known = {0};
        pack_array(&counted, 1);
        pack_array(&known, 1);
        map_t outer = map_begin(&counted);
        pack_map(&known, count);
        for (size_t i = 0; i < count; i++) {
            map_t inner = map_begin(map_entry(&outer, "inner"));
            pack_str(&known, "inner");
            pack_map(&known, i % 20);
            for (size_t j = 0; j < i % 20; j++) {
                map_uint(&inner, "number", i * j);
                pack_named(&known, "number", i * j);
            }
        }
        assert_false(counted.failed);
        assert_int_equal(counted.size, known.size);
        assert_memory_equal(counted.data, known.data, known.size);
        buffer_free(&counted);
        buffer_free(&known);
    }
}

static void a_failed_buffer_is_left_alone(void **state) {
    (void) state;
    buffer_t out = {.failed = true};
    map_t map = map_begin(&out);
    for (size_t i = 0; i < 20; i++)
        map_bool(&map, "flag", true);
    assert_true(out.failed);
    assert_int_equal(out.size, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nested_maps_of_every_size_equal_pack_map),
        cmocka_unit_test(a_failed_buffer_is_left_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

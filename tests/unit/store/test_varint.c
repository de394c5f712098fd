/* test_varint.c: the one varint reader, and the stricter rule for stored records. */
#include "store/bytes.h"
#include "tests/support/test.h"

#define NINE_FULL 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff

static void round_trip(uint64_t number) {
    uint8_t bytes[VARINT_BYTES + 1] = {0};
    size_t size = varint_write(bytes, number);
    uint64_t found = 0;
    slice_t rest = {bytes, size + 1};
    assert_int_equal(varint_take(&rest, &found), 0);
    assert_true(found == number && rest.data == bytes + size && rest.size == 1);

    rest = (slice_t){bytes, size - 1};
    assert_int_equal(varint_read(&rest.data, &rest.size, &found), 0);
    assert_true(rest.data == bytes && rest.size == size - 1);
}

static void numbers_of_every_length_are_read_only_if_complete(void **state) {
    (void) state;
    for (unsigned bit = 0; bit < 64; bit++) {
        round_trip(UINT64_C(1) << bit);
        round_trip(UINT64_MAX >> bit);
    }
    round_trip(0);
}

static void only_a_record_refuses_more_than_64_bits(void **state) {
    (void) state;
    static const uint8_t wide[] = {NINE_FULL, 0x03};
    uint64_t found = 0;
    slice_t rest = {wide, sizeof wide};
    assert_int_equal(varint_take(&rest, &found), DRAX_ECORRUPT);
    assert_int_equal(varint_read(&rest.data, &rest.size, &found), VARINT_BYTES);
    assert_true(found == UINT64_MAX);
}

static void eleven_bytes_are_refused(void **state) {
    (void) state;
    static const uint8_t longer[] = {NINE_FULL, 0x80, 0x00};
    uint64_t found;
    slice_t rest = {longer, sizeof longer};
    assert_int_equal(varint_read(&rest.data, &rest.size, &found), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_of_every_length_are_read_only_if_complete),
        cmocka_unit_test(only_a_record_refuses_more_than_64_bits),
        cmocka_unit_test(eleven_bytes_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

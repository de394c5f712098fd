/* test_decimal.c: what counts as a number for `add`. */
#include "broker/base/decimal.h"
#include "tests/support/test.h"

static void numbers_are_read_and_written(void **state) {
    (void) state;
    const struct {
        const char *text, *shortest;
    } cases[] = {{"-0", "0"},
                 {" \t+007 \r\n", "7"},
                 {"9223372036854775807", "9223372036854775807"},
                 {"-9223372036854775808", "-9223372036854775808"},
                 {"0000000000000000000000000000001", "1"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char digits[DECIMAL_BYTES];
        int64_t number;
        assert_true(decimal_parse(slice_of_text(cases[i].text), &number));
        const slice_t text = decimal_write(number, digits);
        assert_int_equal(slice_compare(text, slice_of_text(cases[i].shortest)), 0);
    }
}

static void other_text_is_refused(void **state) {
    (void) state;
    const char *const texts[] = {"",
                                 " ",
                                 "-",
                                 "+-1",
                                 "- 1",
                                 "1 1",
                                 "1\t",
                                 "1.5",
                                 "0x10",
                                 "9223372036854775808",
                                 "-9223372036854775809",
                                 "00000000000000000000000000000001"};
    int64_t number = 5;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_false(decimal_parse(slice_of_text(texts[i]), &number));
    assert_false(decimal_parse((slice_t){(const uint8_t *) "1", 2}, &number)); /* with its NUL */
    assert_int_equal(number, 5);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_are_read_and_written),
        cmocka_unit_test(other_text_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_etcd_terms.c: advice is reworded once, and users' text is not. */
#include "broker/text/etcd_terms.h"
#include "tests/support/test.h"

static void reworded(const char *text, const char *expected) {
    char out[512];
    assert_string_equal(etcd_terms(out, sizeof out, text), expected);
    assert_string_equal(etcd_terms(out, sizeof out, expected), expected);
}

static void flags_and_commands(void **state) {
    (void) state;
    reworded("the node's --key FILE (--etcd-ca), or its peer's --etcd",
             "the node's DRAX_KEY=FILE (--trusted-ca-file), or its peer's --listen-client-urls");
    reworded("raise --quota quota_bytes=1", "raise --quota-backend-bytes quota_bytes=1");
    reworded("run draxd accept-loss 7", "run draxd accept-loss 7 --home DATA_DIR");
    reworded("run drax-cli doctor id=1",
             "run drax-cli doctor. drax-cli reaches the member with --endpoints DATA_DIR id=1");
}

static void users_text_stays(void **state) {
    (void) state;
    static const char *const texts[] = {"", "'a --key b' is no flag", "/data/--key: no such file",
                                        "slow request: key=a --key draxd set-aside"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        reworded(texts[i], texts[i]);
}

static void a_long_result_is_cut(void **state) {
    (void) state;
    char out[9];
    assert_string_equal(etcd_terms(out, sizeof out, "--etcd --etcd"), "--listen");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(flags_and_commands),
        cmocka_unit_test(users_text_stays),
        cmocka_unit_test(a_long_result_is_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_own.c: a node finds itself among its peers by their host names, and starts even if the name
 * server does not respond. */
#include <time.h>

#include "broker/config/config.h"
#include "broker/location.h"
#include "tests/support/name_server.h"
#include "tests/support/test.h"

static settings_t load(char *peers) {
    settings_t settings;
    char detail[256];
    char *argv[] = {"draxd", "--home", "/tmp/h", "--peer", peers, NULL};
    assert_int_equal(settings_load_here(&settings, 5, argv, detail, sizeof detail), 0);
    return settings;
}

static void test_own_name(void **state) {
    (void) state;
    name_server_set("me.test", "127.0.1.1");
    name_server_set("far.test", "203.0.113.1,203.0.113.2");
    settings_t settings = load("me.test:2400,far.test:2380");
    assert_string_equal(settings.advertise, "me.test:2400");
    assert_false(settings.unplaced);
}

static void test_silent_name_server(void **state) {
    (void) state;
    name_server_silence(true);
    time_t begin = time(NULL);
    settings_t settings = load("me.test:2400,far.test:2380,other.test:2380");
    assert_true(time(NULL) - begin < 2 * LOCATION_START_MS / 1000); /* one wait for all names */
    assert_true(settings.unplaced);
    name_server_silence(false);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_own_name),
        cmocka_unit_test(test_silent_name_server),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_etcd_login.c: the limits on failed logins and on their lines in the log. */
#include <stdio.h>
#include <stdlib.h>

#include "actors/etcd/services/auth/login.h"
#include "tests/support/test.h"

typedef struct fixture {
    settings_t settings;
    log_t log;
    stats_etcd_t stats;
    logins_t logins;
    unsigned lines;
    char line[LIMIT_LOG_LINE_BYTES]; /* the last one */
} fixture_t;

static const call_t attacker = {.connection = 1, .peer = "192.0.2.1"};
static const call_t neighbour = {.connection = 2, .peer = "192.0.2.1"};
static const call_t other_address = {.connection = 3, .peer = "192.0.2.2"};

static void logged(void *hint, log_level_t level, const char *actor, const char *text) {
    fixture_t *self = hint;
    (void) level;
    (void) actor;
    self->lines++;
    snprintf(self->line, sizeof self->line, "%s", text);
}

static int fixture_open(void **state) {
    fixture_t *self = *state = calloc(1, sizeof *self);
    self->log = (log_t){.level = LOG_LEVEL_INFO, .actor = "etcd", .sink = logged, .hint = self};
    assert_true(logins_open(&self->logins, &self->settings, &self->log, &self->stats));
    self->logins.seed = 1; /* with which the two addresses do not displace each other */
    return 0;
}

static int fixture_close(void **state) {
    free(*state);
    return 0;
}

static void a_client_that_waits_gets_two_attempts_a_second(void **state) {
    logins_t *logins = &((fixture_t *) *state)->logins;
    uint64_t now_ms = 0;
    for (unsigned i = 0; i < 105; i++)
        now_ms += logins_penalty_ms(logins, &attacker, now_ms);
    assert_int_equal(now_ms, 50000);
    assert_int_equal(logins_penalty_ms(logins, &attacker, now_ms + 2500), 0);
}

static void a_flood_delays_only_its_own_address(void **state) {
    logins_t *logins = &((fixture_t *) *state)->logins;
    for (unsigned i = 0; i < 1000; i++)
        assert_in_range(logins_penalty_ms(logins, &attacker, 0), 0, 2000);
    assert_int_equal(logins_penalty_ms(logins, &neighbour, 0), 2000);
    assert_int_equal(logins_penalty_ms(logins, &other_address, 0), 0);
}

static void a_flood_does_not_hide_other_failures_in_the_log(void **state) {
    fixture_t *self = *state;
    for (unsigned i = 0; i < 1000; i++)
        logins_log_failure(&self->logins, &attacker, "why", "app", 0);
    assert_int_equal(self->lines, 10);
    logins_log_failure(&self->logins, &other_address, "why", "app", 0);
    assert_string_equal(self->line, "failed login: why address=192.0.2.2 unlogged=990 user=app");
    assert_int_equal(metric_get(&self->stats.logins_failed), 1001);
}

static void many_addresses_do_not_flood_the_log(void **state) {
    fixture_t *self = *state;
    for (unsigned i = 0; i < 1000; i++) {
        call_t call = {0};
        snprintf(call.peer, sizeof call.peer, "2001:db8::%x", i);
        logins_log_failure(&self->logins, &call, "why", "app", 0);
    }
    assert_int_equal(self->lines, 100);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_open, fixture_close)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_client_that_waits_gets_two_attempts_a_second),
        TEST(a_flood_delays_only_its_own_address),
        TEST(a_flood_does_not_hide_other_failures_in_the_log),
        TEST(many_addresses_do_not_flood_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_log_relay.c: a callback that falls behind stops nobody, and learns what it has missed. */
#include <semaphore.h>
#include <stdio.h>

#include "actors/node/log_relay.h"
#include "tests/support/test.h"

typedef struct {
    sem_t go;
    unsigned count;
    char last[128];
} taken_t;

static void line_take(void *hint, drax_log_level_t, const char *, const char *text) {
    taken_t *self = hint;
    if (self->count++ == 0)
        (void) sem_wait(&self->go);
    snprintf(self->last, sizeof self->last, "%s", text);
}

static void lines_beyond_the_limit_are_counted(void **) {
    static taken_t taken;
    static log_relay_t relay;
    assert_int_equal(sem_init(&taken.go, 0, 0), 0);
    log_relay_open(&relay, line_take, &taken);
    for (uint64_t i = 0; i < LOG_RELAY_LINES + 7; i++)
        log_relay_sink(&relay, LOG_LEVEL_INFO, "raft", "a line");
    assert_int_equal(sem_post(&taken.go), 0);
    log_relay_flush(&relay);
    assert_int_equal(taken.count, LOG_RELAY_LINES + 1);
    assert_non_null(strstr(taken.last, "dropped 7 log lines"));
    log_relay_sink(&relay, LOG_LEVEL_INFO, "raft", "a later line");
    log_relay_flush(&relay);
    assert_string_equal(taken.last, "a later line");
}

int main() {
    const struct CMUnitTest tests[] = {cmocka_unit_test(lines_beyond_the_limit_are_counted)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

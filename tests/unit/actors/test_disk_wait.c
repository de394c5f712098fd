/* test_disk_wait.c: which sleeps count as a wait for the disk. tests/chaos/test_stall.py has a real
 * disk. */
#include <sched.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actors/draxd/disk_wait.h"
#include "broker/thread.h"
#include "tests/support/test.h"

#define ATTEMPTS 20000

static int gate[2];

static int gate_wait(void *unused) {
    char byte;
    (void) unused;
    return read(gate[0], &byte, 1) != 1;
}

/* With CLONE_VFORK, the caller sleeps uninterruptibly until the child ends. */
static void *sleeper_main(void *unused) {
    static _Alignas(16) char stack[1 << 16];
    (void) gate_wait(unused);
    (void) waitpid(clone(gate_wait, stack + sizeof stack, CLONE_VFORK | SIGCHLD, NULL), NULL, 0);
    return NULL;
}

static bool is_seen(bool waits, stats_t *stats) {
    for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
        (void) usleep(1000);
        if (disk_wait_check(stats, 7) == waits)
            return true;
    }
    return false;
}

static void only_an_uninterruptible_sleep_counts(void **unused) {
    (void) unused;
    static stats_t stats;
    pthread_t sleeper;
    assert_int_equal(pipe(gate), 0);
    assert_true(thread_start(&sleeper, sleeper_main, NULL));
    assert_true(is_seen(false, NULL));
    assert_int_equal(write(gate[1], "1", 1), 1);
    bool seen = is_seen(true, &stats);
    assert_int_equal(write(gate[1], "2", 1), 1);
    assert_int_equal(pthread_join(sleeper, NULL), 0);
    assert_true(seen);
    assert_int_equal(metric_get(&stats.disk_wait_ms), 7);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_an_uninterruptible_sleep_counts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

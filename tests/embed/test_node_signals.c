/* test_node_signals.c: how the node of a fleet starts and stops: start-wait, stop-wait and SIGTERM.
 * bindings/python/tests/test_signals.py has the same for Python. */
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

constexpr size_t VOTERS = 3;
/* A node that is not needed is released within this time. */
constexpr uint64_t RELEASE_MS = 1500;
constexpr uint64_t LOCK_TTL_MS = 2000;

typedef struct {
    node_folder_t *folder;
    drax_node_options_t *options[VOTERS];
    drax_node_t *nodes[VOTERS];
} fleet_t;

static void set(drax_node_options_t *options, const char *name, const char *value) {
    assert_int_equal(drax_node_options_set(options, name, value), 0);
}

static fleet_t fleet_new(node_folder_t *folder, const char *stop_wait) {
    fleet_t self = {.folder = folder};
    char addrs[VOTERS][32];
    for (size_t i = 0; i < VOTERS; i++)
        self.options[i] = node_options(folder, (char[]){(char) ('a' + i), '\0'}, nullptr, addrs[i]);
    for (size_t i = 0; i < VOTERS; i++) {
        set(self.options[i], "voters", "3");
        set(self.options[i], "stop-wait", stop_wait);
        for (size_t peer = 0; peer < VOTERS; peer++)
            set(self.options[i], "peer", addrs[peer]);
    }
    return self;
}

/* Starts the nodes from `first` on. */
static void fleet_start(fleet_t *self, size_t first) {
    for (size_t i = first; i < VOTERS; i++)
        assert_int_equal(drax_node_start(&self->nodes[i], self->options[i], nullptr, 0), 0);
    for (size_t i = first; i < VOTERS; i++)
        assert_int_equal(drax_node_voters_wait(self->nodes[i], VOTERS, NODE_WAIT_MS), 0);
}

static void fleet_stop(fleet_t *self) {
    for (size_t i = 0; i < VOTERS; i++) {
        if (self->nodes[i])
            drax_node_hurry(self->nodes[i]);
        drax_node_stop(&self->nodes[i]);
    }
}

static void fleet_end(fleet_t *self) {
    fleet_stop(self);
    for (size_t i = 0; i < VOTERS; i++)
        drax_node_options_destroy(&self->options[i]);
}

static void mentions(const char *text, const char *part) {
    if (!strstr(text, part))
        fail_msg("expected \"%s\" in: %s", part, text);
}

/* ---- stopping ---- */

static void a_needed_voter_stays_until_it_is_hurried(void **state) {
    fleet_t fleet = fleet_new(*state, "5min");
    fleet_start(&fleet, 0);
    assert_true(drax_node_leave(fleet.nodes[0], NODE_WAIT_MS));
    assert_false(drax_node_leave(fleet.nodes[1], 9000)); /* longer than any other stop may take */
    drax_node_explain(fleet.nodes[1], fleet.folder->detail, sizeof fleet.folder->detail);
    mentions(fleet.folder->detail, "the node is stopping");
    drax_t *store = node_store(fleet.nodes[2]);
    value_put(store, "quorum", "kept");
    drax_destroy(&store);
    drax_node_hurry(fleet.nodes[1]);
    assert_true(drax_node_leave(fleet.nodes[1], 10000));
    fleet_end(&fleet);
}

static void only_the_last_standby_stays(void **state) {
    fleet_t fleet = fleet_new(*state, "5min");
    drax_node_standby_t *standbys[2];
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(
            drax_node_standby_start(&standbys[i], fleet.options[0], nullptr, 0, nullptr, 0), 0);
    fleet_start(&fleet, 1);
    drax_node_stop(&fleet.nodes[1]);
    /* The second one stops while the node still runs in the first. */
    (void) drax_node_standby_leave(standbys[0], 20);
    (void) drax_node_standby_leave(standbys[1], 0);
    const bool first_left = drax_node_standby_leave(standbys[0], 10000);
    assert_true(first_left || drax_node_standby_leave(standbys[1], 0)); /* if it was faster */
    drax_node_standby_t *last = standbys[first_left];
    assert_false(drax_node_standby_leave(last, RELEASE_MS));
    drax_t *store = node_store(fleet.nodes[2]);
    value_put(store, "quorum", "kept");
    drax_destroy(&store);
    drax_node_standby_hurry(last);
    assert_true(drax_node_standby_leave(last, 10000));
    for (size_t i = 0; i < 2; i++)
        drax_node_standby_stop(&standbys[i]);
    fleet_end(&fleet);
}

/* ---- starting ---- */

static void only_a_node_without_the_data_waits(void **state) {
    fleet_t fleet = fleet_new(*state, "0");
    char *detail = fleet.folder->detail, log[4096] = "";
    int lines[2];
    assert_int_equal(pipe2(lines, O_NONBLOCK), 0);
    drax_node_options_log_pipe_set(fleet.options[0], lines[1]);
    set(fleet.options[0], "log-level", "warning");
    set(fleet.options[0], "start-wait", "2s");
    assert_int_equal(
        drax_node_start(&fleet.nodes[0], fleet.options[0], detail, DRAX_NODE_DETAIL_BYTES),
        DRAX_ERR_TIMEOUT);
    assert_null(fleet.nodes[0]);
    mentions(detail, "the node is not ready after 2 s (start-wait): ");
    assert_true(read(lines[0], log, sizeof log - 1) > 0);
    mentions(log, "warning gateway: the start waits up to 2 s (start-wait)");
    drax_node_standby_t *standby;
    assert_int_equal(drax_node_standby_start(&standby, fleet.options[0], nullptr, 0, nullptr, 0),
                     DRAX_ERR_TIMEOUT);

    set(fleet.options[0], "start-wait", "20s");
    for (size_t i = VOTERS; i-- > 0;)
        assert_int_equal(drax_node_start(&fleet.nodes[i], fleet.options[i], nullptr, 0), 0);
    assert_int_equal(drax_node_ready_wait(fleet.nodes[0], 0), 0);
    fleet_stop(&fleet);
    assert_int_equal(drax_node_start(&fleet.nodes[0], fleet.options[0], nullptr, 0), 0);
    assert_int_equal(drax_node_ready_wait(fleet.nodes[0], 0), DRAX_ERR_TIMEOUT);
    fleet_end(&fleet);
    close(lines[0]);
    close(lines[1]);
}

/* If this start returned, a plain probe would pass, and a deploy would stop the real fleet. */
static void a_single_store_waits_for_a_second_voter(void **state) {
    fleet_t fleet = fleet_new(*state, "0");
    char *detail = fleet.folder->detail;
    drax_node_options_t *single = node_options(fleet.folder, "a", nullptr, nullptr);
    drax_node_options_unbound_set(single, true);
    drax_node_t *node = node_up(fleet.folder, single);
    drax_t *store = node_store(node);
    value_put(store, "from", "the image");
    drax_destroy(&store);
    drax_node_stop(&node);
    drax_node_options_destroy(&single);

    set(fleet.options[0], "start-wait", "2s");
    assert_int_equal(
        drax_node_start(&fleet.nodes[0], fleet.options[0], detail, DRAX_NODE_DETAIL_BYTES),
        DRAX_ERR_TIMEOUT);
    set(fleet.options[0], "start-wait", "20s");
    for (size_t i = VOTERS; i-- > 0;) {
        set(fleet.options[i], "existing", "on");
        assert_int_equal(drax_node_start(&fleet.nodes[i], fleet.options[i], nullptr, 0), 0);
    }
    assert_int_equal(drax_node_ready_wait(fleet.nodes[0], 0), 0);
    fleet_end(&fleet);
}

/* ---- SIGTERM, in a child ---- */

static int child_status(pid_t child) {
    int status;
    for (uint64_t end_ms = clock_ms() + NODE_WAIT_MS; waitpid(child, &status, WNOHANG) == 0;) {
        if (clock_ms() > end_ms)
            kill(child, SIGKILL);
        (void) poll(nullptr, 0, 10);
    }
    return status;
}

static bool ended_by_sigterm(pid_t child) {
    const int status = child_status(child);
    return WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM;
}

static pid_t child_run(void (*run)(fleet_t *), fleet_t *fleet) {
    const pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        setenv("CMOCKA_TEST_ABORT", "1", 1);
        (void) signal(SIGTERM, SIG_DFL);
        run(fleet);
        _exit(0);
    }
    return child;
}

static void holder_run(fleet_t *fleet) {
    fleet_start(fleet, 0);
    const pid_t worker = fork();
    if (worker == 0) {
        (void) raise(SIGTERM);
        _exit(0);
    }
    assert_true(ended_by_sigterm(worker));
    drax_t *store = node_store(fleet->nodes[0]);
    assert_int_equal(drax_thread_start(store, DRAX_THREAD_DRIVES), 0);
    drax_lock_t *lock;
    assert_int_equal(drax_lock_new(store, DRAX_TEXT("job"), LOCK_TTL_MS, nullptr, 0, &lock), 0);
    assert_int_equal(drax_lock_take(lock, NODE_WAIT_MS), 0);
    (void) raise(SIGTERM);
    (void) raise(SIGTERM);
    (void) poll(nullptr, 0, (int) (LOCK_TTL_MS * 3 / 2));
    assert_true(drax_lock_held(lock));
    value_put(store, "still", "served");
    assert_int_equal(chdir(fleet->folder->top), 0);
    assert_true(creat("exiting", 0600) >= 0);
    exit(0);
}

static void sigterm_keeps_the_locks_until_it_ends_the_process(void **state) {
    fleet_t fleet = fleet_new(*state, "5s");
    assert_true(ended_by_sigterm(child_run(holder_run, &fleet)));
    char path[128];
    snprintf(path, sizeof path, "%s/exiting", fleet.folder->top);
    assert_int_equal(access(path, F_OK), 0);
    fleet_end(&fleet);
}

static volatile sig_atomic_t handled;

static void own_handler(int) {
    handled = 1;
}

static void sigterm_send(void *, drax_log_level_t, const char *, const char *text) {
    if (strstr(text, "the start waits"))
        kill(getpid(), SIGTERM);
}

static void lonely_start(fleet_t *fleet) {
    set(fleet->options[0], "start-wait", "5min");
    drax_node_options_log_set(fleet->options[0], sigterm_send, nullptr);
    assert_int_equal(drax_node_start(&fleet->nodes[0], fleet->options[0], nullptr, 0), 0);
}

static void handler_run(fleet_t *fleet) {
    (void) signal(SIGTERM, own_handler);
    lonely_start(fleet);
    drax_node_stop(&fleet->nodes[0]);
    assert_true(handled && signal(SIGTERM, SIG_DFL) == own_handler);
}

static void blocked_run(fleet_t *fleet) {
    sigset_t only;
    sigemptyset(&only);
    sigaddset(&only, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &only, nullptr);
    lonely_start(fleet);
    drax_node_stop(&fleet->nodes[0]);
    assert_int_equal(sigtimedwait(&only, nullptr, &(struct timespec){}), SIGTERM);
}

static void sigterm_ends_the_start_wait(void **state) {
    fleet_t fleet = fleet_new(*state, "5min");
    assert_true(ended_by_sigterm(child_run(lonely_start, &fleet))); /* it must not return */
    assert_int_equal(child_status(child_run(handler_run, &fleet)), 0);
    assert_int_equal(child_status(child_run(blocked_run, &fleet)), 0);
    fleet_end(&fleet);
}

static void a_node_without_voters_leaves_sigterm_alone(void **state) {
    drax_node_options_t *options = node_options(*state, "a", nullptr, nullptr);
    (void) signal(SIGTERM, SIG_DFL);
    drax_node_t *node = node_up(*state, options);
    assert_true(signal(SIGTERM, SIG_DFL) == SIG_DFL);
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
}

int main() {
#define T(name) cmocka_unit_test_setup_teardown(name, node_folder_setup, node_folder_teardown)
    /* Those that fork come first, while this process has no thread. */
    const struct CMUnitTest tests[] = {T(sigterm_keeps_the_locks_until_it_ends_the_process),
                                       T(sigterm_ends_the_start_wait),
                                       T(a_node_without_voters_leaves_sigterm_alone),
                                       T(a_needed_voter_stays_until_it_is_hurried),
                                       T(only_the_last_standby_stays),
                                       T(only_a_node_without_the_data_waits),
                                       T(a_single_store_waits_for_a_second_voter)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

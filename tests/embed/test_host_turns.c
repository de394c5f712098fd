/* test_host_turns.c: a caller takes its node's turns, and its thread stays safe.
 *
 * This program replaces fdatasync, to see which thread syncs, and to make a sync hang.
 */
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/embed/host_helper.h"

enum { PUTS = 200, SHORT_MS = 300, LOCK_TTL_MS = 6000, SMALL_STACK = 96 << 10 };

static thread_local unsigned own_syncs;
static thread_local bool hangs_here, raises_here, in_sync;
static atomic_bool hangs_anywhere;
static atomic_int hanging, handled, handled_in_sync;
static sem_t disk;

/* It skips the sync, because a slow disk would end the shortcut that is tested here. */
DRAX_API int fdatasync(int) {
    own_syncs++;
    in_sync = true;
    if (raises_here) {
        (void) raise(SIGUSR1);
        (void) raise(SIGXFSZ); /* as the kernel does at RLIMIT_FSIZE */
    }
    if (hangs_here || hangs_anywhere) {
        hanging++;
        while (sem_wait(&disk) != 0) /* a cancellation point, as the real call is */
            ;
        sem_post(&disk);
    }
    in_sync = false;
    return 0;
}

static int single_open(void **state, bool unbound, drax_node_log_fn *log) {
    static node_single_t single;
    single = (node_single_t){};
    hanging = 0;
    hangs_anywhere = false;
    if (sem_init(&disk, 0, 0) != 0 || node_folder_setup((void **) &single.folder) != 0)
        return -1;
    single.options = node_options(single.folder, "data", nullptr, nullptr);
    drax_node_options_unbound_set(single.options, unbound);
    drax_node_options_log_set(single.options, log, &single);
    single.node = node_up(single.folder, single.options);
    single.store = node_store(single.node);
    value_put(single.store, "k", "first");
    *state = &single;
    return 0;
}

static int portless_setup(void **state) {
    return single_open(state, true, nullptr);
}

static int ports_setup(void **state) {
    return single_open(state, false, nullptr);
}

static int teardown(void **state) {
    node_single_t *self = *state;
    sem_post(&disk);
    drax_destroy(&self->store);
    drax_node_stop(&self->node);
    drax_node_options_destroy(&self->options);
    return node_folder_teardown((void **) &self->folder);
}

static int put(drax_t *store, const drax_options_t *options) {
    return drax_put(store, DRAX_TEXT("k"), DRAX_TEXT("v"), options, nullptr);
}

/* Returns how many of the puts were synced by this thread. */
static unsigned puts_make(drax_t *store, const drax_options_t *options) {
    own_syncs = 0;
    for (unsigned i = 0; i < PUTS; i++)
        assert_int_equal(put(store, options), 0);
    return own_syncs;
}

/* ---- who takes storage's turn ---- */

static void a_patient_caller_syncs_its_own_puts(void **state) {
    node_single_t *self = *state;
    assert_true(puts_make(self->store, nullptr) > 0);
    drax_options_t *hurried = drax_options_new();
    drax_options_timeout_set(hurried, 4000);
    assert_int_equal(puts_make(self->store, hurried), 0);
    drax_options_destroy(&hurried);
}

/* Another client's put may be due at any moment. */
static void *status_main(void *store) {
    while (!hanging)
        if (drax_status(store, nullptr, nullptr) != 0)
            return store;
    return own_syncs ? store : nullptr;
}

static void status_does_not_sync_for_another_client(void **state) {
    node_single_t *self = *state;
    drax_t *other = node_store(self->node);
    const pthread_t thread = host_thread(status_main, other);
    drax_options_t *hurried = drax_options_new();
    drax_options_timeout_set(hurried, 4000);
    for (unsigned round = 0; round < 10; round++)
        (void) puts_make(self->store, hurried);
    hanging = 1;
    void *failure;
    assert_int_equal(pthread_join(thread, &failure), 0);
    assert_null(failure);
    drax_options_destroy(&hurried);
    drax_destroy(&other);
}

static void an_event_loop_does_not_sync(void **state) {
    node_single_t *self = *state;
    own_syncs = 0;
    for (unsigned i = 0; i < PUTS; i++) {
        atomic_int error = 1;
        assert_int_equal(drax_put_submit(self->store, "k", 1, "v", 1, nullptr, error_store, &error),
                         0);
        while (error == 1)
            assert_true(drax_poll(self->store, NODE_WAIT_MS) >= 0);
        assert_int_equal(error, 0);
    }
    assert_int_equal(own_syncs, 0);
}

static void a_caller_of_a_node_with_ports_does_not_sync(void **state) {
    assert_int_equal(puts_make(((node_single_t *) *state)->store, nullptr), 0);
}

/* ---- a sync that hangs ---- */

/* Puts until this thread itself has met the disk that hangs. */
static void *hang_main(void *store) {
    hangs_here = true;
    while (!hanging)
        if (put(store, nullptr) != 0)
            return store;
    return nullptr;
}

static pthread_t hang_begin(drax_t *store) {
    const pthread_t thread = host_thread(hang_main, store);
    count_await(&hanging, 1);
    return thread;
}

static void hang_end(pthread_t thread, void *expected) {
    void *outcome;
    sem_post(&disk);
    assert_int_equal(pthread_join(thread, &outcome), 0);
    assert_ptr_equal(outcome, expected);
}

/* Only storage's work has to wait. */
static void others_expect_served(drax_t *store) {
    drax_options_t *hurried = drax_options_new();
    drax_options_timeout_set(hurried, SHORT_MS);
    assert_int_equal(put(store, hurried), DRAX_ERR_TIMEOUT);
    drax_options_destroy(&hurried);
    for (unsigned i = 0; i < PUTS; i++)
        assert_int_equal(drax_status(store, nullptr, nullptr), 0);
}

static void a_callers_sync_holds_up_no_other_thread(void **state) {
    node_single_t *self = *state;
    const pthread_t thread = hang_begin(self->store);
    others_expect_served(self->store);
    hang_end(thread, nullptr);
}

static void a_sync_of_the_node_holds_up_only_storage(void **state) {
    node_single_t *self = *state;
    hangs_anywhere = true;
    others_expect_served(self->store);
    assert_true(hanging > 0);
}

/* The renewal is due during the hang, and must be on its way when the disk returns. */
static void a_lock_is_renewed_beside_a_callers_sync(void **state) {
    node_single_t *self = *state;
    drax_lock_t *lock = host_lock(self->store, "lock", LOCK_TTL_MS);
    assert_int_equal(drax_lock_take(lock, 0), 0);
    const pthread_t thread = hang_begin(self->store);
    for (bool sent = false; !sent; usleep(20'000)) {
        char *metrics;
        assert_int_equal(drax_node_metrics(self->node, &metrics), 0);
        sent = strstr(metrics, "_pending 2\n") != nullptr;
        free(metrics);
        assert_true(drax_lock_held(lock));
    }
    hang_end(thread, nullptr);
    assert_int_equal(drax_lock_release(lock), 0);
    drax_lock_destroy(&lock);
}

/* ---- the caller's thread ---- */

static void *puts_main(void *store) {
    return puts_make(store, nullptr) ? store : nullptr;
}

static void a_small_stack_takes_no_turns(void **state) {
    pthread_attr_t small;
    pthread_t thread;
    void *synced;
    assert_int_equal(pthread_attr_init(&small), 0);
    assert_int_equal(pthread_attr_setstacksize(&small, SMALL_STACK), 0);
    assert_int_equal(pthread_create(&thread, &small, puts_main, ((node_single_t *) *state)->store),
                     0);
    assert_int_equal(pthread_join(thread, &synced), 0);
    assert_int_equal(pthread_attr_destroy(&small), 0);
#ifndef __SANITIZE_THREAD__ /* which enlarges every stack */
    assert_null(synced);
#endif
}

static void signal_note(int) {
    handled++;
    handled_in_sync += in_sync;
}

static void signals_wait_for_the_end_of_a_turn(void **state) {
    struct sigaction before;
    assert_int_equal(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = signal_note}, &before),
                     0);
    raises_here = true;
    const unsigned syncs = puts_make(((node_single_t *) *state)->store, nullptr);
    raises_here = false;
    assert_int_equal(sigaction(SIGUSR1, &before, nullptr), 0);
    assert_true(syncs > 0 && handled > 0);
    assert_int_equal(handled_in_sync, 0);
}

static void *endless_main(void *store) {
    hangs_here = true;
    while (put(store, nullptr) == 0)
        ;
    return nullptr;
}

static void a_cancelled_caller_ends_its_turn(void **state) {
    node_single_t *self = *state;
    const pthread_t thread = host_thread(endless_main, self->store);
    count_await(&hanging, 1);
    assert_int_equal(pthread_cancel(thread), 0);
    hang_end(thread, PTHREAD_CANCELED);
    value_put(self->store, "k", "after");
}

static void *lock_main(void *lock) {
    (void) drax_lock_take(lock, DRAX_FOREVER);
    return nullptr;
}

/* One of them drives the client, and the others wait for that one. */
static void cancelled_waits_leave_the_client_usable(void **state) {
    node_single_t *self = *state;
    drax_lock_t *locks[3];
    pthread_t threads[3];
    for (size_t i = 0; i < 3; i++)
        locks[i] = host_lock(self->store, "lock", HOST_TTL_MS);
    assert_int_equal(drax_lock_take(locks[0], 0), 0);
    hangs_anywhere = true;
    threads[0] = host_thread(endless_main, self->store);
    count_await(&hanging, 1);
    for (size_t i = 1; i < 3; i++)
        threads[i] = host_thread(lock_main, locks[i]);
    usleep(SHORT_MS * 1000);
    for (size_t i = 3; i-- > 0;) {
        void *outcome;
        assert_int_equal(pthread_cancel(threads[i]), 0);
        assert_int_equal(pthread_join(threads[i], &outcome), 0);
        assert_ptr_equal(outcome, PTHREAD_CANCELED);
    }
    sem_post(&disk);
    assert_int_equal(drax_lock_release(locks[0]), 0);
    assert_int_equal(drax_lock_take(locks[0], NODE_WAIT_MS),
                     0); /* the others have left the queue */
    for (size_t i = 0; i < 3; i++)
        drax_lock_destroy(&locks[i]);
}

static void *end_wait_main(void *node) {
    (void) drax_node_end_wait(node, DRAX_FOREVER, nullptr, 0);
    return nullptr;
}

static void cancellation_test(void *outcome, int error, const char *, const drax_result_t *) {
    (void) pthread_cancel(pthread_self());
    pthread_testcancel();
    *(atomic_int *) outcome = error;
}

static atomic_int callback_outcome = 1;

static void *poll_main(void *store) {
    if (drax_put_submit(store, "k", 1, "v", 1, nullptr, cancellation_test, &callback_outcome) == 0)
        while (drax_poll(store, NODE_WAIT_MS) >= 0)
            ;
    return nullptr;
}

/* The teardown shows that the node and the client can still end. */
static void a_wait_for_the_node_and_a_callback_survive_cancellation(void **state) {
    node_single_t *self = *state;
    const pthread_t threads[] = {host_thread(end_wait_main, self->node),
                                 host_thread(poll_main, self->store)};
    assert_int_equal(pthread_cancel(threads[0]), 0);
    for (size_t i = 0; i < 2; i++) {
        void *outcome;
        assert_int_equal(pthread_join(threads[i], &outcome), 0);
        assert_ptr_equal(outcome, PTHREAD_CANCELED);
    }
    assert_int_equal(callback_outcome, 0);
}

static void a_fork_beside_a_callers_turn_harms_nobody(void **state) {
    node_single_t *self = *state;
    const pthread_t thread = hang_begin(self->store);
    const pid_t child = fork();
    if (child == 0) {
        drax_destroy(&self->store);
        drax_node_stop(&self->node);
        _exit(0);
    }
    child_await(child);
    hang_end(thread, nullptr);
    value_put(self->store, "k", "after");
}

/* ---- log callbacks ---- */

static _Atomic(drax_t *) log_store;
static atomic_int lines_stored;
static pthread_mutex_t logger = PTHREAD_MUTEX_INITIALIZER;

static void log_into_store(void *, drax_log_level_t, const char *, const char *text) {
    pthread_mutex_lock(&logger);
    pthread_mutex_unlock(&logger);
    drax_t *store = log_store;
    if (store && drax_put(store, DRAX_TEXT("log"), DRAX_TEXT(text), nullptr, nullptr) == 0)
        lines_stored++;
}

static int logging_setup(void **state) {
    return single_open(state, true, log_into_store);
}

static void *slow_disk_main(void *) {
    count_await(&hanging, 1);
    usleep(1'100'000);
    sem_post(&disk);
    return nullptr;
}

/* Storage warns of a slow sync in the turn that this caller takes, while it holds the logger. */
static void a_log_callback_may_call_the_node_and_take_the_callers_lock(void **state) {
    node_single_t *self = *state;
    log_store = self->store;
    const pthread_t thread = host_thread(slow_disk_main, nullptr);
    pthread_mutex_lock(&logger);
    const void *failure = hang_main(self->store);
    hangs_here = false;
    pthread_mutex_unlock(&logger);
    assert_int_equal(pthread_join(thread, nullptr), 0);
    assert_null(failure);
    count_await(&lines_stored, 1);
    drax_node_stop(&self->node); /* before the store, which the callback uses */
}

int main() {
#define PORTLESS(test) cmocka_unit_test_setup_teardown(test, portless_setup, teardown)
#define WITH_PORTS(test) cmocka_unit_test_setup_teardown(test, ports_setup, teardown)
    const struct CMUnitTest tests[] = {
        PORTLESS(a_patient_caller_syncs_its_own_puts),
        PORTLESS(status_does_not_sync_for_another_client),
        PORTLESS(an_event_loop_does_not_sync),
        WITH_PORTS(a_caller_of_a_node_with_ports_does_not_sync),
        PORTLESS(a_callers_sync_holds_up_no_other_thread),
        WITH_PORTS(a_sync_of_the_node_holds_up_only_storage),
        PORTLESS(a_lock_is_renewed_beside_a_callers_sync),
        PORTLESS(a_small_stack_takes_no_turns),
        PORTLESS(signals_wait_for_the_end_of_a_turn),
        PORTLESS(a_cancelled_caller_ends_its_turn),
        WITH_PORTS(cancelled_waits_leave_the_client_usable),
        PORTLESS(a_wait_for_the_node_and_a_callback_survive_cancellation),
        PORTLESS(a_fork_beside_a_callers_turn_harms_nobody),
        cmocka_unit_test_setup_teardown(a_log_callback_may_call_the_node_and_take_the_callers_lock,
                                        logging_setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

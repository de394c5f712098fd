/* test_host_leases.c: keepers, the grants of a shared lock, who holds a lock, and what the bindings
 * need of calls and watches. Deadlines pass by advancing the client's clock, not by waiting. */
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "tests/embed/host_helper.h"

#define DETAIL_BYTES 256

static atomic_long slept_s;

/* libdrax finds this function before libc's. The node runs in another process. */
__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *out) {
    int rc = (int) syscall(SYS_clock_gettime, clock, out);
    if (clock == CLOCK_BOOTTIME)
        out->tv_sec += slept_s;
    return rc;
}

/* For the client, its leases have expired. For the node they have not. */
static void machine_sleep(void) {
    slept_s += HOST_TTL_MS / 1000 + 1;
}

static uint64_t lease_grant(drax_t *drax, uint64_t ttl_ms) {
    drax_result_t *result;
    assert_int_equal(drax_lease_grant(drax, ttl_ms, NULL, &result), 0);
    uint64_t lease = drax_result_lease(result);
    drax_result_destroy(&result);
    return lease;
}

static void callbacks_run(drax_t *drax) {
    while (drax_pending(drax) > 0)
        assert_true(drax_poll(drax, NODE_WAIT_MS) >= 0);
}

/* ---- keepers ---- */

typedef struct {
    drax_t *drax;
    atomic_int count;
    char detail[DETAIL_BYTES];
} loss_t;

static void on_lost(void *arg, drax_keeper_t *keeper) {
    loss_t *self = arg;
    drax_error_detail(self->drax, self->detail, sizeof self->detail);
    self->count += drax_keeper_alive(keeper) ? 100 : 1;
}

static drax_keeper_t *keeper_started(loss_t *loss, uint64_t lease) {
    drax_keeper_t *keeper;
    assert_int_equal(drax_keeper_new(loss->drax, lease, &keeper), 0);
    drax_keeper_lost_set(keeper, on_lost, loss);
    assert_false(drax_keeper_alive(keeper));
    assert_int_equal(drax_keeper_start(keeper, NULL, NULL), 0);
    return keeper;
}

static uint64_t lease_left_ms(drax_t *drax, uint64_t lease) {
    drax_result_t *result;
    assert_int_equal(drax_lease_get(drax, lease, NULL, &result), 0);
    uint64_t left_ms = drax_result_ttl_ms(result);
    drax_result_destroy(&result);
    return left_ms;
}

static void test_the_library_thread_renews_and_notices_a_revocation(void **state) {
    const uint64_t ttl_ms = 6000;
    loss_t loss = {.drax = host_client(state)};
    drax_t *other = host_client(state);
    assert_int_equal(drax_thread_start(loss.drax, DRAX_THREAD_CALLS_BACK), 0);
    uint64_t lease = lease_grant(loss.drax, ttl_ms);
    drax_keeper_t *keeper = keeper_started(&loss, lease);
    /* The remaining time falls to two thirds, until a renewal makes it jump up. */
    for (uint64_t before_ms = ttl_ms, left_ms;
         (left_ms = lease_left_ms(other, lease)) <= before_ms + ttl_ms / 30; before_ms = left_ms)
        (void) usleep(50 * 1000);
    assert_true(drax_keeper_alive(keeper));
    assert_int_equal(drax_lease_revoke(other, lease, NULL, NULL), 0);
    count_await(&loss.count, 1);
    assert_int_equal(drax_keeper_start(keeper, NULL, NULL), DRAX_ERR_LEASE_NOT_FOUND);
    drax_keeper_destroy(&keeper);
    assert_int_equal(loss.count, 1);
    drax_destroy(&other);
    drax_destroy(&loss.drax);
}

static void test_a_lease_is_lost_at_its_local_deadline(void **state) {
    loss_t loss = {.drax = host_client(state)};
    drax_keeper_t *keeper = keeper_started(&loss, lease_grant(loss.drax, HOST_TTL_MS));
    assert_true(drax_keeper_alive(keeper));
    assert_int_equal(drax_keeper_start(keeper, NULL, NULL), DRAX_ERR_USAGE);
    machine_sleep();
    assert_false(drax_keeper_alive(keeper));
    assert_int_equal(drax_poll(loss.drax, NODE_WAIT_MS), 1);
    assert_int_equal(loss.count, 1);
    assert_string_equal(loss.detail, "the lease could not be renewed in time");

    drax_result_t *result;
    assert_int_equal(drax_keeper_start(keeper, NULL, &result), 0);
    assert_int_equal(drax_result_ttl_ms(result), HOST_TTL_MS);
    assert_true(drax_keeper_alive(keeper));
    drax_result_destroy(&result);
    drax_destroy(&loss.drax); /* it ends the keeper */
}

static void test_a_submitted_start_always_completes(void **state) {
    drax_t *drax = host_client(state);
    uint64_t lease = lease_grant(drax, HOST_TTL_MS);
    drax_keeper_t *keepers[3];
    atomic_int errors[3] = {1, 1, 1};
    assert_int_equal(drax_keeper_new(drax, 0, &keepers[0]), DRAX_ERR_USAGE);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(drax_keeper_new(drax, lease, &keepers[i]), 0);
    assert_int_equal(drax_keeper_submit(keepers[0], NULL, error_store, &errors[0]), 0);
    assert_int_equal(drax_keeper_submit(keepers[1], NULL, error_store, &errors[1]), 0);
    drax_keeper_destroy(&keepers[1]);
    callbacks_run(drax);
    assert_true(drax_keeper_alive(keepers[0]));
    assert_int_equal(drax_keeper_submit(keepers[2], NULL, error_store, &errors[2]), 0);
    drax_destroy(&drax);
    assert_int_equal(errors[0], 0);
    assert_int_equal(errors[1], DRAX_ERR_INTERRUPTED);
    assert_int_equal(errors[2], DRAX_ERR_CLOSED);
}

/* ---- grants ---- */

static int put_fenced(drax_t *drax, const char *lock, uint64_t token) {
    drax_options_t *options = drax_options_new();
    assert_int_equal(drax_options_fence_set(options, DRAX_TEXT(lock), token), 0);
    int error = drax_put(drax, DRAX_TEXT("result"), DRAX_TEXT("v"), options, NULL);
    drax_options_destroy(&options);
    return error;
}

static void test_an_expired_lock_has_no_token_and_can_be_taken_again(void **state) {
    drax_t *drax = host_client(state);
    drax_lock_t *lock = host_lock(drax, "paused", HOST_TTL_MS);
    drax_options_t *options = drax_options_new();
    assert_int_equal(drax_lock_take(lock, 0), 0);
    uint64_t first = drax_lock_token(lock);
    machine_sleep();
    assert_int_equal(drax_lock_token(lock), 0);
    assert_int_equal(drax_lock_fence(lock, options), DRAX_ERR_LOCK_LOST);
    assert_int_equal(drax_lock_take(lock, 0), 0);
    assert_true(drax_lock_token(lock) > first);
    drax_options_destroy(&options);
    drax_destroy(&drax);
}

static void test_a_lost_grant_cannot_use_the_next_one(void **state) {
    drax_t *drax = host_client(state);
    drax_lock_t *lock = host_lock(drax, "shared", HOST_TTL_MS);
    uint64_t first, second;
    assert_int_equal(drax_lock_take_grant(lock, 0, &first), 0);
    assert_int_equal(drax_lock_take_grant(lock, 0, &second), DRAX_ERR_USAGE);
    assert_int_equal(second, 0);
    machine_sleep();
    assert_int_equal(drax_lock_take_grant(lock, 0, &second), 0);

    assert_int_equal(put_fenced(drax, "shared", first), DRAX_ERR_LOCK_LOST);
    assert_int_equal(drax_lock_release_grant(lock, first), DRAX_ERR_LOCK_LOST);
    assert_int_equal(put_fenced(drax, "shared", second), 0);
    assert_int_equal(drax_lock_release_grant(lock, second), 0);
    assert_int_equal(drax_lock_release_grant(lock, second), DRAX_ERR_LOCK_LOST);
    drax_destroy(&drax);
}

/* ---- holders ---- */

static void leader_expect(drax_election_t *election, bool elected) {
    drax_leader_t leader;
    assert_int_equal(drax_election_observe(election, NODE_WAIT_MS, &leader), 0);
    assert_int_equal(leader.elected, elected);
    assert_int_equal(leader.name_size, elected ? strlen("ann") : 0);
}

static void test_a_key_that_outlives_its_lock_names_no_leader(void **state) {
    drax_t *drax = host_client(state);
    drax_election_t *election;
    drax_result_t *holder;
    drax_lock_t *lock = host_lock(drax, "office", HOST_TTL_MS);
    value_put(drax, "office", "ann");
    assert_int_equal(drax_election_new(drax, DRAX_TEXT("office"), &election), 0);
    leader_expect(election, false);
    assert_int_equal(drax_election_campaign(election, DRAX_TEXT("bob"), HOST_TTL_MS, 0),
                     DRAX_ERR_KEY_EXISTS);
    assert_int_equal(drax_lock_take(lock, 0), 0);
    leader_expect(election, true);
    assert_int_equal(drax_lock_holder(drax, DRAX_TEXT("office"), NULL, &holder), 0);
    assert_memory_equal(drax_result_value(holder, NULL), "ann", strlen("ann"));
    assert_int_equal(drax_result_lease(holder), drax_lock_token(lock));
    drax_result_destroy(&holder);

    assert_int_equal(drax_lock_release(lock), 0);
    leader_expect(election, false);
    value_expect(drax, "office", "ann");
    assert_int_equal(drax_lock_holder(drax, DRAX_TEXT("office"), NULL, &holder),
                     DRAX_ERR_KEY_NOT_FOUND);
    assert_null(holder);
    drax_election_destroy(&election);
    drax_destroy(&drax);
}

static void test_an_ordinary_lease_is_no_lock(void **state) {
    drax_t *drax = host_client(state);
    drax_options_t *options = drax_options_new();
    atomic_int error = 1;
    drax_options_lease_set(options, lease_grant(drax, HOST_TTL_MS));
    assert_int_equal(drax_put(drax, DRAX_TEXT("leased"), DRAX_TEXT("v"), options, NULL), 0);
    assert_int_equal(drax_lock_holder_submit(drax, DRAX_TEXT("leased"), NULL, error_store, &error),
                     0);
    callbacks_run(drax);
    assert_int_equal(error, DRAX_ERR_KEY_NOT_FOUND);
    drax_options_destroy(&options);
    drax_destroy(&drax);
}

/* ---- cancelling, and the ends of revisions ---- */

static void test_cancel_ends_only_the_calls_with_that_argument(void **state) {
    drax_t *drax = host_client(state);
    drax_lock_t *held = host_lock(drax, "busy", HOST_TTL_MS);
    drax_lock_t *wanted = host_lock(drax, "busy", HOST_TTL_MS);
    atomic_int cancelled = 1, other = 1, waiting = 1;
    assert_int_equal(drax_lock_take(held, 0), 0);
    assert_int_equal(drax_lock_submit(wanted, DRAX_FOREVER, error_store, &waiting), 0);
    assert_int_equal(
        drax_put_submit(drax, DRAX_TEXT("never"), DRAX_TEXT("v"), NULL, error_store, &cancelled),
        0);
    assert_int_equal(
        drax_put_submit(drax, DRAX_TEXT("once"), DRAX_TEXT("v"), NULL, error_store, &other), 0);
    assert_true(drax_cancel(drax, &cancelled));
    assert_false(drax_cancel(drax, &cancelled));
    assert_true(drax_cancel(drax, &waiting));
    callbacks_run(drax);
    assert_int_equal(cancelled, DRAX_ERR_INTERRUPTED);
    assert_int_equal(waiting, DRAX_ERR_INTERRUPTED);
    assert_int_equal(other, 0);
    assert_int_equal(drax_get(drax, DRAX_TEXT("never"), NULL, NULL), DRAX_ERR_KEY_NOT_FOUND);
    assert_int_equal(drax_lock_release(held), 0);
    assert_int_equal(drax_lock_take(held, NODE_WAIT_MS), 0); /* nobody is left in the queue */
    drax_destroy(&drax);
}

static void event_expect(drax_watch_t *watch, drax_event_type_t type, bool revision_ends) {
    drax_event_t event;
    assert_int_equal(drax_watch_next(watch, NODE_WAIT_MS, &event), 0);
    assert_int_equal(event.type, type);
    assert_int_equal(drax_watch_revision_ends(watch), revision_ends);
}

static void test_a_watch_reports_the_end_of_a_revision(void **state) {
    drax_t *drax = host_client(state);
    drax_watch_t *watch;
    drax_txn_t *txn = drax_txn_new();
    value_put(drax, "dir/a", "1");
    assert_int_equal(drax_watch_tree(drax, DRAX_TEXT("dir"), 0, &watch), 0);
    event_expect(watch, DRAX_EVENT_CURRENT, false);
    event_expect(watch, DRAX_EVENT_SYNCED, true);
    drax_txn_delete(txn, DRAX_THEN, DRAX_TEXT("dir/a"));
    drax_txn_put(txn, DRAX_THEN, DRAX_TEXT("dir/b"), DRAX_TEXT("2"), NULL);
    assert_int_equal(drax_txn_call(drax, txn, NULL, NULL), 0);
    value_put(drax, "dir/c", "3");
    event_expect(watch, DRAX_EVENT_DELETE, false);
    event_expect(watch, DRAX_EVENT_PUT, true);
    event_expect(watch, DRAX_EVENT_PUT, true);
    drax_txn_destroy(&txn);
    drax_destroy(&drax);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_library_thread_renews_and_notices_a_revocation),
        cmocka_unit_test(test_a_lease_is_lost_at_its_local_deadline),
        cmocka_unit_test(test_a_submitted_start_always_completes),
        cmocka_unit_test(test_an_expired_lock_has_no_token_and_can_be_taken_again),
        cmocka_unit_test(test_a_lost_grant_cannot_use_the_next_one),
        cmocka_unit_test(test_a_key_that_outlives_its_lock_names_no_leader),
        cmocka_unit_test(test_an_ordinary_lease_is_no_lock),
        cmocka_unit_test(test_cancel_ends_only_the_calls_with_that_argument),
        cmocka_unit_test(test_a_watch_reports_the_end_of_a_revision),
    };
    return cmocka_run_group_tests(tests, host_setup, host_teardown);
}

/* test_client_identity.c: when libdrax stays with its cluster, and when it moves to another one.
 * Time passes by advancing the clock, not by waiting. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "drax.h"
#include "drax_node.h"
#include "tests/support/gateway_fake.h"
#include "tests/support/ports.h"
#include "tests/support/test.h"

#define NODES 3u
#define LINEAGE(number) ((uint64_t) (number) << 32)
#define HOME (LINEAGE(1) + 7)
#define OTHER 8u /* in the lower bits of every other cluster's id */
#define WAIT_S 30
#define WAIT_MS (WAIT_S * UINT64_C(1000))
#define HOUR_MS UINT64_C(3600000)
#define TRY_MS 20u
#define PATIENCE_S 10 /* of a client, before it follows a restore */

static atomic_long skipped_s;

/* libdrax finds this function before libc's. */
__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *out) {
    int rc = (int) syscall(SYS_clock_gettime, clock, out);
    if (clock == CLOCK_MONOTONIC || clock == CLOCK_BOOTTIME)
        out->tv_sec += skipped_s;
    return rc;
}

typedef struct {
    unsigned ports[NODES];
    char addresses[NODES][64];
    gateway_t *nodes[NODES]; /* NULL: down */
    drax_t *drax;
} fixture_t;

static bool is_key(const request_t *request, const char *key) {
    return request->key.size == strlen(key) && memcmp(request->key.data, key, strlen(key)) == 0;
}

/* The index in a response is HOME or OTHER. HOME never responds about the key "open". */
static gateway_action_t serve(gateway_t *self, const request_t *request, buffer_t *out) {
    pthread_mutex_lock(&self->lock);
    uint64_t cluster = self->status.cluster;
    bool leaderless = self->status.leaderless;
    pthread_mutex_unlock(&self->lock);
    if (leaderless)
        return gateway_unavailable(self, request, out);
    if (cluster == HOME && is_key(request, "open"))
        return GATEWAY_SILENT;
    answer_begin(out, request->msgid, 5);
    answer_number(out, "index", cluster == HOME ? HOME : OTHER);
    answer_number(out, "ttl_ms", HOUR_MS);
    answer_number(out, "token", self->count);
    answer_number(out, "watch", self->count);
    answer_number(out, "next", 100);
    return GATEWAY_ANSWER;
}

static void node_stop(fixture_t *f, size_t at) {
    if (f->nodes[at])
        gateway_stop(&f->nodes[at]);
}

static void node_start(fixture_t *f, size_t at, gateway_status_t status) {
    node_stop(f, at);
    f->nodes[at] = gateway_start_as(serve, f->ports[at], &status);
}

/* The status of node `at` in the cluster HOME, whose members are the first `count` nodes. */
static gateway_status_t home(const fixture_t *f, size_t at, size_t count) {
    gateway_status_t status = {.cluster = HOME, .node = at + 1, .members_index = 10 - count};
    memcpy(status.members, f->addresses, count * sizeof *f->addresses);
    return status;
}

static gateway_status_t wiped(const fixture_t *f, size_t at) {
    gateway_status_t status = {.cluster = LINEAGE(2) + OTHER, .node = 1, .members_index = 1};
    memcpy(status.members[0], f->addresses[at], sizeof *f->addresses);
    return status;
}

static gateway_status_t restored(const fixture_t *f, size_t at) {
    gateway_status_t status = wiped(f, at);
    status.cluster = LINEAGE(1) + OTHER;
    return status;
}

static gateway_status_t refusing(gateway_status_t status) {
    status.leaderless = true;
    return status;
}

static void home_start(fixture_t *f, size_t count) {
    for (size_t at = 0; at < count; at++)
        node_start(f, at, home(f, at, count));
}

static void all_stop(fixture_t *f) {
    for (size_t at = 0; at < NODES; at++)
        node_stop(f, at);
}

/* The client is given the first `count` addresses. */
static void client_start(fixture_t *f, size_t count, bool discovery) {
    char endpoints[sizeof f->addresses] = "", *end = endpoints;
    for (size_t at = 0; at < count; at++)
        end = stpcpy(stpcpy(end, at > 0 ? "," : ""), f->addresses[at]);
    drax_destroy(&f->drax);
    assert_int_equal(drax_new(&f->drax, endpoints), 0);
    drax_discovery_set(f->drax, discovery);
}

/* Which cluster serves a read, or 0. */
static uint64_t reader(fixture_t *f, uint64_t timeout_ms) {
    drax_result_t *result;
    assert_int_equal(drax_timeout_set(f->drax, timeout_ms), 0);
    if (drax_get(f->drax, DRAX_TEXT("k"), NULL, &result) != 0)
        return 0;
    uint64_t cluster = drax_result_index(result);
    drax_result_destroy(&result);
    return cluster;
}

static void home_use(fixture_t *f, size_t members, size_t given, bool discovery) {
    home_start(f, members);
    client_start(f, given, discovery);
    assert_int_equal(reader(f, WAIT_MS), HOME);
}

/* Makes calls for well over the client's patience, and until it has met the node often enough to
 * have tried every other address in between. */
static void shunned_expect(fixture_t *f, size_t at) {
    time_t end = time(NULL) + WAIT_S;
    for (unsigned seconds = 0; seconds < 2 * PATIENCE_S || gateway_members_told(f->nodes[at]) < 4;
         seconds++, skipped_s++) {
        assert_int_not_equal(reader(f, TRY_MS), OTHER);
        assert_int_equal(gateway_count(f->nodes[at]), 0);
        assert_true(time(NULL) < end);
    }
}

/* Returns the seconds that were skipped until then. */
static unsigned move_await(fixture_t *f) {
    unsigned seconds = 0;
    for (time_t end = time(NULL) + WAIT_S; reader(f, TRY_MS) != OTHER; seconds++, skipped_s++)
        assert_true(time(NULL) < end);
    return seconds;
}

static int setup(void **state) {
    static fixture_t f;
    for (size_t at = 0; at < NODES; at++) {
        f.ports[at] = port_reserve();
        snprintf(f.addresses[at], sizeof f.addresses[at], "127.0.0.1:%u", f.ports[at]);
    }
    *state = &f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    drax_destroy(&f->drax);
    all_stop(f);
    return 0;
}

/* ---- staying ---- */

static void test_another_cluster_gets_nothing_however_long_the_members_are_down(void **state) {
    fixture_t *f = *state;
    for (unsigned kind = 0; kind < 4; kind++) {
        bool discovery = kind & 1;
        home_use(f, NODES, kind & 2 ? NODES : 1, discovery);
        all_stop(f);
        node_start(f, 0, wiped(f, 0));
        shunned_expect(f, 0);
        home_start(f, NODES);
        assert_int_equal(reader(f, WAIT_MS), HOME);
    }
}

static void test_the_error_names_the_other_cluster(void **state) {
    fixture_t *f = *state;
    char detail[256], expected[256];
    home_use(f, NODES, NODES, true);
    all_stop(f);
    node_start(f, 0, wiped(f, 0));
    shunned_expect(f, 0);
    assert_int_equal(drax_timeout_set(f->drax, 1500), 0); /* enough for another attempt */
    assert_int_equal(drax_put(f->drax, DRAX_TEXT("k"), DRAX_TEXT("v"), NULL, NULL),
                     DRAX_ERR_UNAVAILABLE);
    drax_error_detail(f->drax, detail, sizeof detail);
    snprintf(expected, sizeof expected,
             "%s: the node belongs to another cluster (8589934600), and no member of this "
             "client's cluster (4294967303) responds; if the cluster was rebuilt, restart this "
             "client",
             f->addresses[0]);
    assert_string_equal(detail, expected);
}

static void test_a_member_without_a_quorum_outweighs_a_restore(void **state) {
    fixture_t *f = *state;
    home_use(f, NODES, 1, true);
    all_stop(f);
    node_start(f, 2, home(f, 2, NODES));
    assert_int_equal(reader(f, WAIT_MS), HOME);
    gateway_status_t leaderless = refusing(home(f, 2, NODES));
    gateway_status_set(f->nodes[2], &leaderless);
    node_start(f, 0, restored(f, 0));
    shunned_expect(f, 0);
}

static void test_a_node_that_refuses_does_not_displace_the_members(void **state) {
    fixture_t *f = *state;
    home_use(f, NODES, 1, true);
    all_stop(f);
    node_start(f, 0, refusing(restored(f, 0)));
    shunned_expect(f, 0);
    node_start(f, 2, home(f, 2, NODES));
    assert_int_equal(reader(f, WAIT_MS), HOME);
}

static void test_a_node_that_refuses_does_not_bind_a_new_client(void **state) {
    fixture_t *f = *state;
    home_start(f, NODES);
    node_start(f, 0, refusing(wiped(f, 0)));
    for (int discovery = 0; discovery < 2; discovery++) {
        client_start(f, 2, discovery);
        assert_int_equal(reader(f, WAIT_MS), HOME);
    }
}

static void test_a_removed_members_address_is_never_followed(void **state) {
    fixture_t *f = *state;
    home_use(f, NODES, NODES, true);
    all_stop(f);
    node_start(f, 0, home(f, 0, 2));
    assert_int_equal(reader(f, WAIT_MS), HOME);
    node_stop(f, 0);
    node_start(f, 2, restored(f, 2));
    shunned_expect(f, 2);
}

static void test_a_learned_address_does_not_stand_for_a_wiped_node(void **state) {
    fixture_t *f = *state;
    gateway_status_t behind_proxy = wiped(f, 1);
    behind_proxy.cluster = HOME;
    node_start(f, 0, behind_proxy);
    node_start(f, 1, wiped(f, 1));
    client_start(f, 1, true);
    assert_int_equal(reader(f, WAIT_MS), HOME);
    node_stop(f, 0);
    shunned_expect(f, 1);
}

static void test_a_denial_counts_only_if_no_member_serves(void **state) {
    fixture_t *f = *state;
    gateway_status_t denying = wiped(f, 0);
    denying.denied = true;
    home_use(f, 2, 1, true);
    node_stop(f, 0);
    assert_int_equal(reader(f, WAIT_MS), HOME);
    node_start(f, 0, denying);
    shunned_expect(f, 0);
    assert_int_equal(reader(f, WAIT_MS), HOME);
    node_stop(f, 1);
    assert_int_equal(drax_get(f->drax, DRAX_TEXT("k"), NULL, NULL), DRAX_ERR_PERMISSION_DENIED);
    assert_int_equal(gateway_count(f->nodes[0]), 0);
}

static void test_the_restore_of_another_cluster_is_not_followed(void **state) {
    fixture_t *f = *state;
    gateway_status_t unrelated = wiped(f, 0);
    unrelated.revision = DRAX_NODE_SKIP_DEFAULT;
    home_use(f, NODES, NODES, true);
    all_stop(f);
    node_start(f, 0, unrelated);
    shunned_expect(f, 0);
}

static void test_a_restored_copy_at_a_learned_address_is_not_followed(void **state) {
    fixture_t *f = *state;
    home_use(f, NODES, 1, true);
    all_stop(f);
    node_start(f, 1, restored(f, 1));
    shunned_expect(f, 1);
}

static void test_a_client_without_discovery_notices_new_members(void **state) {
    fixture_t *f = *state;
    home_use(f, 1, 1, false);
    gateway_status_t grown = home(f, 0, NODES);
    grown.members_index = 20;
    gateway_status_set(f->nodes[0], &grown);
    size_t told = gateway_members_told(f->nodes[0]);
    for (unsigned i = 0; i < 20; i++, skipped_s += i % 10 == 5 ? 2 : 0)
        assert_int_equal(reader(f, WAIT_MS), HOME);
    assert_in_range(gateway_members_told(f->nodes[0]) - told, 1, 15); /* not with every call */
    node_start(f, 0, wiped(f, 0));
    shunned_expect(f, 0);
}

/* ---- moving ---- */

static void test_a_wiped_single_node_is_followed(void **state) {
    fixture_t *f = *state;
    for (int discovery = 0; discovery < 2; discovery++) {
        home_use(f, 1, 1, discovery);
        node_start(f, 0, wiped(f, 0));
        assert_int_equal(reader(f, PATIENCE_S * 1000 - 1000), OTHER);
    }
}

static void test_a_rebuilt_cluster_is_followed(void **state) {
    fixture_t *f = *state;
    home_use(f, NODES, 1, true);
    for (size_t at = 0; at < NODES; at++)
        node_start(f, at, wiped(f, 0));
    assert_int_equal(reader(f, PATIENCE_S * 1000 - 1000), OTHER);
}

static void test_a_restore_on_one_machine_is_followed_after_a_wait(void **state) {
    fixture_t *f = *state;
    gateway_status_t kinds[] = {restored(f, 1), wiped(f, 1)};
    kinds[1].cluster = OTHER; /* of a snapshot that does not name its cluster */
    kinds[1].revision = DRAX_NODE_SKIP_DEFAULT;
    for (size_t kind = 0; kind < sizeof kinds / sizeof *kinds; kind++) {
        home_use(f, NODES, NODES, kind == 0);
        all_stop(f);
        skipped_s += 2L * PATIENCE_S; /* which does not count, because it has not tried */
        node_start(f, 1, kinds[kind]);
        time_t begin = time(NULL);
        unsigned skipped = move_await(f);
        assert_true(skipped + time(NULL) - begin + 1 >= PATIENCE_S);
    }
}

static void test_the_client_does_not_return_to_the_cluster_that_it_left(void **state) {
    fixture_t *f = *state;
    home_use(f, NODES, NODES, true);
    all_stop(f);
    node_start(f, 0, restored(f, 0));
    (void) move_await(f);
    node_stop(f, 0);
    node_start(f, 1, home(f, 1, NODES));
    shunned_expect(f, 1);
}

static void test_a_removed_node_does_not_hold_the_client_back(void **state) {
    fixture_t *f = *state;
    home_use(f, 2, NODES, true);
    all_stop(f);
    node_start(f, 2, refusing(home(f, 2, 2)));
    node_start(f, 0, restored(f, 0));
    (void) move_await(f);
}

static void outcome_keep(void *arg, int error, const char *detail, const drax_result_t *result) {
    (void) detail, (void) result;
    *(int *) arg = error;
}

static size_t requests_count(gateway_t *gateway, method_t method) {
    size_t count = 0;
    for (size_t i = 0; i < gateway_count(gateway); i++)
        count += gateway_entry(gateway, i).method == method;
    return count;
}

static void test_nothing_of_the_old_cluster_is_carried_over(void **state) {
    fixture_t *f = *state;
    drax_keeper_t *keeper;
    drax_lock_t *held, *releasing, *awaited;
    drax_watch_t *watch;
    drax_event_t event;
    int put = 1, release = 1, take = 1;
    home_use(f, 1, 1, true);
    assert_int_equal(drax_keeper_new(f->drax, 1, &keeper), 0);
    assert_int_equal(drax_keeper_start(keeper, NULL, NULL), 0);
    assert_int_equal(drax_lock_new(f->drax, DRAX_TEXT("a"), HOUR_MS, NULL, 0, &held), 0);
    assert_int_equal(drax_lock_take(held, 0), 0);
    assert_int_equal(drax_lock_new(f->drax, DRAX_TEXT("b"), HOUR_MS, NULL, 0, &releasing), 0);
    assert_int_equal(drax_lock_take(releasing, 0), 0);
    assert_int_equal(drax_lock_new(f->drax, DRAX_TEXT("open"), HOUR_MS, NULL, 0, &awaited), 0);
    assert_int_equal(drax_lock_submit(awaited, DRAX_FOREVER, outcome_keep, &take), 0);
    assert_int_equal(drax_watch(f->drax, DRAX_TEXT("k"), 0, &watch), 0);
    assert_int_equal(drax_watch_next(watch, WAIT_MS, &event), 0);
    assert_int_equal(
        drax_put_submit(f->drax, DRAX_TEXT("open"), DRAX_TEXT("v"), NULL, outcome_keep, &put), 0);
    assert_int_equal(reader(f, WAIT_MS), HOME);

    node_start(f, 0, wiped(f, 0));
    assert_int_equal(drax_lock_release_submit(releasing, outcome_keep, &release), 0);
    while (drax_pending(f->drax) > 0)
        assert_true(drax_poll(f->drax, WAIT_MS) >= 0);
    assert_int_equal(put, DRAX_ERR_TIMEOUT);
    assert_int_equal(release, DRAX_ERR_LOCK_LOST);
    assert_int_equal(take, 0);
    assert_false(drax_keeper_alive(keeper));
    assert_false(drax_lock_held(held));
    assert_int_equal(drax_watch_next(watch, WAIT_MS, &event), DRAX_ERR_COMPACTED);
    assert_int_equal(drax_lock_take(held, 0), 0);
    const method_t unwanted[] = {METHOD_PUT, METHOD_UNLOCK, METHOD_LEASE_REVOKE,
                                 METHOD_LEASE_KEEPALIVE};
    for (size_t i = 0; i < sizeof unwanted / sizeof *unwanted; i++)
        assert_int_equal(requests_count(f->nodes[0], unwanted[i]), 0);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_another_cluster_gets_nothing_however_long_the_members_are_down),
        T(test_the_error_names_the_other_cluster),
        T(test_a_member_without_a_quorum_outweighs_a_restore),
        T(test_a_node_that_refuses_does_not_displace_the_members),
        T(test_a_node_that_refuses_does_not_bind_a_new_client),
        T(test_a_removed_members_address_is_never_followed),
        T(test_a_learned_address_does_not_stand_for_a_wiped_node),
        T(test_a_denial_counts_only_if_no_member_serves),
        T(test_the_restore_of_another_cluster_is_not_followed),
        T(test_a_restored_copy_at_a_learned_address_is_not_followed),
        T(test_a_client_without_discovery_notices_new_members),
        T(test_a_wiped_single_node_is_followed),
        T(test_a_rebuilt_cluster_is_followed),
        T(test_a_restore_on_one_machine_is_followed_after_a_wait),
        T(test_the_client_does_not_return_to_the_cluster_that_it_left),
        T(test_a_removed_node_does_not_hold_the_client_back),
        T(test_nothing_of_the_old_cluster_is_carried_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

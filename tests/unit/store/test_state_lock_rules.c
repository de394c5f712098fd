/* test_state_lock_rules.c: what cluster version 6 has brought to locks. test_state_lock.c has the
 * rules that all versions share, and those of the earlier ones. */
#include <stdio.h>
#include <string.h>

#include "store/record/meta.h"
#include "tests/unit/store/state_helper.h"

#define SETTLED(want) assert_string_equal(world_settled(world), want)
#define LOCK(key, options) "'lock', ['" key "', {'ttl_ms': 500" options "}]"
#define UNLOCK(key, token) "'unlock', ['" key "', " #token "]"
#define FENCED(key, value, token, options)                                                         \
    "'put', ['" key "', '" value "', {'fence': ['" key "', " #token "]" options "}]"
#define GET(key) "'get', ['" key "']"
#define VALUE ", 'value': 'me'"
#define ONCE(client) ", 'client': '" client "', 'seq': 1"
#define RESUME(waiter) "[\"resume\", [" #waiter "]]"

constexpr uint64_t PATIENCE_MS = 500 + LIMIT_WAITER_GRACE_MS;

/* The first lease is granted early, so that the tokens are small: they begin at 2. */
static int setup_at(void **state, unsigned level) {
    const int rc = world_bounded_setup(state);
    if (rc == 0) {
        world_apply(*state, "'lease_grant', [900000]");
        world_level(*state, level, false);
    }
    return rc;
}

static int setup(void **state) {
    return setup_at(state, CLUSTER_VERSION_6);
}

static int setup_unfinished(void **state) {
    return setup_at(state, CLUSTER_VERSION_5);
}

static void assert_has(const char *text, const char *part) {
    if (!strstr(text, part))
        fail_msg("%s lacks %s", text, part);
}

/* ---- a lock and its key ---- */

static void data_that_a_lock_would_change_is_refused(void **state) {
    world_t *world = *state;
    world_apply(world, "'put', ['plain', 'v']");
    world_apply(world, "'put', ['ttl', '', {'ttl_ms': 300}]");
    world_apply(world, "'put', ['leased', '', {'lease': 1}]");
    APPLY(LOCK("plain", VALUE), "KEY_EXISTS");
    APPLY(LOCK("ttl", ""), "KEY_EXISTS");
    APPLY(LOCK("ttl", VALUE), "KEY_EXISTS");
    APPLY(LOCK("leased", ""), "KEY_EXISTS");
    APPLY(LOCK("leased", VALUE), "KEY_EXISTS");
    QUERY(GET("ttl"), "{key: \"ttl\", value: '', index: 2, revision: 3, ttl_ms: 300}");
}

static void locked_data_stays_and_shows_no_expiry(void **state) {
    world_t *world = *state;
    world_apply(world, "'put', ['d/data', 'v']");
    world_apply(world, LOCK("d/data", ""));
    world_apply(world, LOCK("d/own", ""));
    QUERY(GET("d/data"), "{key: \"d/data\", value: 'v', index: 2, revision: 3, lease: 2}");
    QUERY("'list', ['d', {'lives': true, 'keys_only': true}]",
          "{pairs: [{key: \"d/data\", index: 2}, "
          "{key: \"d/own\", index: 3, ttl_ms: 500, lock: true}], more: false, revision: 3}");
    assert_int_equal(world_expire(world, 500), 2);
    QUERY(GET("d/data"), "{key: \"d/data\", value: 'v', index: 4, revision: 4}");
    QUERY(GET("d/own"), "KEY_NOT_FOUND");
}

static void an_empty_key_ends_only_with_a_lock_that_has_a_value(void **state) {
    world_t *world = *state;
    world_apply(world, "'put', ['k', '']");
    world_apply(world, LOCK("k", ""));
    world_apply(world, UNLOCK("k", 2));
    QUERY(GET("k"), "{key: \"k\", value: '', index: 3, revision: 3}");
    APPLY(LOCK("k", VALUE), "{token: 3, lease: 3, revision: 4}");
    world_apply(world, UNLOCK("k", 3));
    QUERY(GET("k"), "KEY_NOT_FOUND");
}

static void a_fenced_write_makes_data_of_a_placeholder(void **state) {
    world_t *world = *state;
    world_apply(world, LOCK("written", ""));
    world_apply(world, LOCK("leased", ""));
    world_apply(world, LOCK("leader", VALUE));
    world_apply(world, LOCK("undone", ""));
    world_apply(world, FENCED("written", "data", 2, ""));
    world_apply(world, FENCED("leased", "note", 3, ", 'lease': 3"));
    world_apply(world, FENCED("leader", "renamed", 4, ""));
    APPLY("'txn', [[], [[" FENCED("undone", "data", 5, "") "], [" GET("none") "]], []]",
          "KEY_NOT_FOUND");
    assert_int_equal(world_expire(world, 500), 4);
    QUERY("'list', ['']",
          "{pairs: [{key: \"written\", value: 'data', index: 8}], more: false, revision: 8}");
}

static void a_handover_checks_the_key_again(void **state) {
    world_t *world = *state;
    world_apply(world, LOCK("k", ""));
    APPLY(LOCK("k", VALUE ONCE("a")), "waits 1");
    APPLY(LOCK("k", ""), "waits 2");
    world_apply(world, FENCED("k", "data", 2, ""));
    world_apply(world, UNLOCK("k", 2));
    SETTLED("1 KEY_EXISTS; 2 {token: 3, lease: 3, revision: 3}; ");
    QUERY(GET("k"), "{key: \"k\", value: 'data', index: 3, revision: 3, lease: 3}");
    APPLY(LOCK("k", VALUE ONCE("a")), "KEY_EXISTS"); /* stored, or else it would wait */
}

/* ---- etcd's locks ---- */

static void an_etcd_candidate_and_a_lock_refuse_each_other(void **state) {
    world_t *world = *state;
    world_apply(world, "'put', ['job/1', '', {'lease': 1}]");
    APPLY(LOCK("job", ""), "KEY_EXISTS");
    world_apply(world, "'put', ['job/1', '']"); /* no candidate without its lease */
    APPLY(LOCK("job", ""), "{token: 2, lease: 2, revision: 3}");
    APPLY("'put', ['job/1', '', {'lease': 1}]", "CANNOT_LOCK");
    APPLY("'txn', [[], [['atomic_put', ['job/1', '', 2, {'lease': 1}]]], []]", "CANNOT_LOCK");
    APPLY("'put', ['job/01', '', {'lease': 1}]", "{index: 4, revision: 4}");
    APPLY("'put', ['job/x/1', '', {'lease': 1}]", "{index: 5, revision: 5}");
    world_apply(world, "'put', ['other/x/1', '', {'lease': 1}]");
    APPLY(LOCK("other", ""), "{token: 3, lease: 3, revision: 7}");
}

static void a_candidate_has_the_signed_etcd_id(void **state) {
    world_t *world = *state;
    world_apply(world,
                "'lease_grant', [9000, {'alias': b'\\xff\\xff\\xff\\xff\\xff\\xff\\xff\\xf6'}]");
    world_apply(world, "'put', ['job/2', '', {'lease': 2}]");
    world_apply(world, "'put', ['task/-a', '', {'lease': 2}]");
    APPLY(LOCK("job", ""), "{token: 3, lease: 3, revision: 3}");
    APPLY(LOCK("task", ""), "KEY_EXISTS");
}

/* ---- waiters ---- */

static void unconfirmed_waiters_are_passed_over(void **state) {
    world_t *world = *state;
    world_apply(world, "'lock', ['k', {'ttl_ms': 90000}]");
    APPLY(LOCK("k", ONCE("dead")), "waits 1");
    APPLY(LOCK("k", ONCE("resumed")), "waits 2");
    APPLY(LOCK("k", ONCE("retried")), "waits 3");
    world->time_ms = 1;
    world_apply(world, RESUME(2));
    APPLY(LOCK("k", ONCE("retried") ", 'host': 'h', 'pid': 7, 'heartbeat_ms': 500"), "waits 3");
    world->time_ms = PATIENCE_MS + 1;
    world_apply(world, UNLOCK("k", 2));
    SETTLED("1 TIMEOUT; 2 {token: 3, lease: 3, revision: 2}; ");
    APPLY(LOCK("k", ONCE("dead")), "waits 4");
    world_apply(world, UNLOCK("k", 3));
    SETTLED("3 {token: 4, lease: 4, revision: 3}; ");
}

static void any_number_of_dead_waiters_ends_at_one_handover(void **state) {
    world_t *world = *state;
    world_apply(world, "'lock', ['k', {'ttl_ms': 9000}]");
    world_add(world, LOCK("k", ""), 2000);
    assert_string_equal(world_commit(world), "waits*2000");
    assert_int_equal(world_expire(world, 9000), 1);
    QUERY("'lock_list', ['', '']", "{locks: [], more: false, revision: 2}");
}

static void a_confirmation_is_small_and_travels_with_snapshots(void **state) {
    world_t *world = *state;
    world_apply(world, "'lock', ['k', {'ttl_ms': 90000}]");
    APPLY(LOCK("k", ", 'value': 'x'*3000"), "waits 1");
    world_flush(world);
    world->time_ms = 5000;
    world_apply(world, RESUME(1));
    world_t follower;
    world_install(world, &follower, (transfer_t){.chunk_bytes = 4096, .scrub = true});
    assert_in_range(state_flush_bytes(world->state), 1, 2000);
    follower.time_ms = 5000 + PATIENCE_MS;
    world_apply(&follower, UNLOCK("k", 2));
    assert_string_equal(world_settled(&follower), "1 {token: 3, lease: 3, revision: 2}; ");
    world_flush(&follower);
    kv_t *scrubbed = snapshot_transfer(follower.state, (transfer_t){4096, NULL, true});
    kv_close(&scrubbed);
    world_close(&follower);
}

/* ---- lock_list ---- */

static void holders_and_waiters_are_listed(void **state) {
    world_t *world = *state;
    world_apply(world, LOCK("b", ", 'host': 'one', 'pid': 11"));
    world_apply(world, LOCK("a", ""));
    world->time_ms = 100;
    world_apply(world, LOCK("b", ", 'host': 'two', 'pid': 22"));
    world_flush(world);
    world->time_ms = 130;
    QUERY("'lock_list', ['', '']",
          "{locks: [{key: \"b\", token: 2, holder: {host: \"one\", pid: 11, age_ms: 130}, "
          "waiters: [{host: \"two\", pid: 22, age_ms: 30}], waiting: 1}, "
          "{key: \"a\", token: 3, holder: {age_ms: 130}, waiters: [], waiting: 0}], "
          "more: false, revision: 2}");
    world_apply(world, UNLOCK("b", 2));
    static const char *const only_b[] = {"'lock_list', ['b', false]", "'lock_list', ['b', 'c']",
                                         "'lock_list', ['', '', {'from': 4}]"};
    for (size_t i = 0; i < sizeof only_b / sizeof *only_b; i++)
        QUERY(only_b[i], "{locks: [{key: \"b\", token: 4, holder: {host: \"two\", pid: 22, "
                         "age_ms: 0}, waiters: [], waiting: 0}], more: false, revision: 3}");
    QUERY("'lock_list', ['b', false, {'from': 5}]", "{locks: [], more: false, revision: 3}");
}

static void long_queues_and_many_locks_are_cut(void **state) {
    world_t *world = *state;
    char command[100];
    world_add(world, LOCK("k", ", 'pid': 1"), 2 + LIMIT_WAITERS_LISTED);
    world_commit(world);
    size_t parties = 0;
    const char *listed = world_query(world, "'lock_list', ['k', false]");
    assert_has(listed, "waiting: 101");
    for (; (listed = strstr(listed, "pid: ")) != NULL; listed++)
        parties++;
    assert_int_equal(parties, 1 + LIMIT_WAITERS_LISTED);
    for (unsigned i = 0; i < 300; i++) {
        snprintf(command, sizeof command, "'lock', ['0'*%u, {'ttl_ms': 500}]", LIMIT_KEY_BYTES - i);
        world_apply(world, command);
    }
    assert_has(world_query(world, "'lock_list', ['0', '1']"), "more: true");
    assert_has(world_query(world, "'lock_list', ['0', '1', {'from': 200}]"), "more: false");
}

static void a_party_names_its_user(void **state) {
    world_t *world = *state;
    world_level(world, CLUSTER_VERSION_6, true);
    world->sender = (sender_t){.kind = SENDER_LOCAL};
    world_apply(world, "'user_add', ['ann', {'write': ['k']}]");
    world->sender = sender_named(slice_of_text("ann"));
    world_apply(world, LOCK("k", ""));
    assert_has(world_query(world, "'lock_list', ['k', false]"), "{age_ms: 0, user: \"ann\"}");
    assert_true(world_admits(world, "ann", "'lock_list', ['k', false]"));
    assert_false(world_admits(world, "ann", "'lock_list', ['', '']"));
}

/* ---- the upgrade ---- */

static void earlier_locks_and_waiters_keep_their_rules(void **state) {
    world_t *world = *state;
    world_apply(world, "'put', ['ttl', 'v', {'ttl_ms': 300}]");
    world_apply(world, "'put', ['own/1', '', {'lease': 1}]");
    APPLY(LOCK("ttl", ""), "{token: 2, lease: 2, revision: 3}");
    APPLY(LOCK("own", ""), "{token: 3, lease: 3, revision: 4}");
    APPLY(LOCK("ttl", VALUE), "waits 1");
    assert_has(world_query(world, "'lock_list', ['ttl', false]"), "holder: {}, waiters: [{}]");
    QUERY("'list', ['', {'lives': true, 'keys_only': true, 'after': 'p'}]",
          "{pairs: [{key: \"ttl\", index: 3}], more: false, revision: 4}");

    world_level(world, CLUSTER_VERSION_6, false);
    QUERY(GET("ttl"), "{key: \"ttl\", value: 'v', index: 3, revision: 4, ttl_ms: 500, lease: 2}");
    world_apply(world, FENCED("own", "lost", 3, ""));
    assert_int_equal(world_expire(world, 2 * PATIENCE_MS), 2);
    SETTLED("1 {token: 4, lease: 4, revision: 6}; ");
    QUERY(GET("own"), "KEY_NOT_FOUND");
    world_apply(world, UNLOCK("ttl", 4));
    QUERY(GET("ttl"), "{key: \"ttl\", value: 'me', index: 7, revision: 7}");
}

static void a_backup_claims_version_6_only_from_then_on(void **state) {
    (void) state;
    for (uint64_t level = CLUSTER_VERSION_5; level <= CLUSTER_VERSION_6; level++) {
        meta_t meta = {.cluster = 9, .config = {.index = 1, .level = level, .count = 1}}, read;
        buffer_t bytes = {};
        meta.config.keyed = meta.config.etcd_open = level == CLUSTER_VERSION_6;
        meta.config.members[0] = (member_t){.id = 1, MEMBER_VOTER, "h:1", "h:2"};
        meta_encode_backup(&meta, &bytes);
        assert_int_equal(meta_decode(&read, (slice_t){bytes.data, bytes.size}), 0);
        assert_int_equal(read.config.level, level == CLUSTER_VERSION_6 ? level : CLUSTER_VERSION_3);
        assert_int_equal(read.config.etcd_open, meta.config.etcd_open);
        assert_int_equal(read.cluster, 9);
        buffer_free(&bytes);
    }
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(data_that_a_lock_would_change_is_refused),
        TEST(locked_data_stays_and_shows_no_expiry),
        TEST(an_empty_key_ends_only_with_a_lock_that_has_a_value),
        TEST(a_fenced_write_makes_data_of_a_placeholder),
        TEST(a_handover_checks_the_key_again),
        TEST(an_etcd_candidate_and_a_lock_refuse_each_other),
        TEST(a_candidate_has_the_signed_etcd_id),
        TEST(unconfirmed_waiters_are_passed_over),
        TEST(any_number_of_dead_waiters_ends_at_one_handover),
        TEST(a_confirmation_is_small_and_travels_with_snapshots),
        TEST(holders_and_waiters_are_listed),
        TEST(long_queues_and_many_locks_are_cut),
        TEST(a_party_names_its_user),
        cmocka_unit_test_setup_teardown(earlier_locks_and_waiters_keep_their_rules,
                                        setup_unfinished, world_teardown),
        cmocka_unit_test(a_backup_claims_version_6_only_from_then_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

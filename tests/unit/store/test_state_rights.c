/* test_state_rights.c: grants of a prefix, the rights to compact and to take backups, the rights
 * that leases and locks need, senders that are names, and the requests of the etcd API. */
#include <stdio.h>
#include <string.h>

#include "store/state/internal.h"
#include "tests/unit/store/state_helper.h"

#define ZEROS "00000000000000000000000000000000000000000000000000000000000000"
#define COUNT(array) (sizeof(array) / sizeof *(array))
#define DENIED "PERMISSION_DENIED"
#define REFUSED "INVALID_ARGUMENT"

/* The error code, or "OK". */
static const char *code(const char *outcome) {
    return outcome[0] == '{' ? "OK" : outcome;
}

/* Makes a write as the user with this name, or as the local administrator for NULL. */
static const char *apply(world_t *world, const char *name, const char *call) {
    world->sender = name ? sender_named(slice_of_text(name)) : (sender_t){.kind = SENDER_LOCAL};
    return world_apply(world, call);
}

static const char *admin(world_t *world, const char *call) {
    return code(apply(world, NULL, call));
}

static int setup(void **state) {
    int rc = world_bounded_setup(state);
    if (rc == 0)
        world_level(*state, LEVEL_BOUNDS, true);
    return rc;
}

/* ---- what a prefix covers ---- */

static void a_prefix_covers_exactly_its_keys(void **state) {
    static const struct {
        const char *prefix, *start, *end;
        bool covered;
    } cases[] = {{"ab", "ab", "ac", true},          {"ab", "abc", "abd", true},
                 {"ab", "ab", "aca", false},        {"ab", "ab", "b", false},
                 {"ab", "ab", "", false},           {"ab", "a", "abc", false},
                 {"ab", "", "ac", false},           {"a\xff", "a\xff", "b", true},
                 {"a\xff", "a\xff", "bb", false},   {"a\xff", "a\xff", "", false},
                 {"\xff", "\xff", "", true},        {"\xff\xff", "\xff", "", false},
                 {"\xff", "\xff", "\xff\xff", true}};
    (void) state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        const right_t right = {.path = slice_of_text(cases[i].prefix), .prefix = true};
        const reach_t range = {REACH_RANGE, slice_of_text(cases[i].start),
                               slice_of_text(cases[i].end)};
        assert_int_equal(reach_within(&range, &right), cases[i].covered);
    }
}

/* Each call accesses the keys that start with "tra". All others in it start with "own". */
static void each_feature_needs_its_right(void **state) {
    static const char *const reads[] = {
        "'get', ['traefik', {'revision': 1, 'full': true}]",
        "'range', ['tra', 'trb', {'revision': 1}]",
        "'range', ['traefik', false, {'count_only': true}]",
        "'list', ['traefik', {'shallow': true}]",
        "'watch_range', ['tra', 'trb', {'previous': true, 'from': 1}]",
        "'history_tree', ['tra']",
        "'txn', [[['tra', 'trb', 'version', '>', 0]], [], []]",
        "'txn', [[], [], [['txn', [[['tra', 'trb', 'created', '=', 0]], [], []]]]]",
        "'txn', [[], [['put', ['own', '']], ['txn', [[], [], [['range', ['tra', 'trb']]]]]], []]"};
    static const char *const writes[] = {
        "'put', ['traefik', 'v', {'previous': true}]",
        "'put', ['tra', '', {'keep_value': true, 'keep_lease': true}]",
        "'delete_range', ['tra', 'trb', {'previous': true}]", "'delete_tree', ['tra']",
        "'txn', [[], [], [['txn', [[], [], [['txn', [[], [], [['put', ['tra', '']]]]]]]]]]"};
    world_t *world = *state;
    admin(world, "'user_add', ['none', {'write': ['own', 'tr'], 'write_prefix': ['traefik/x']}]");
    admin(world, "'user_add', ['reader', {'write': ['own'], 'read_prefix': ['tra']}]");
    admin(world, "'user_add', ['writer', {'write': ['own'], 'write_prefix': ['tra']}]");
    for (size_t i = 0; i < COUNT(reads) + COUNT(writes); i++) {
        const char *call = i < COUNT(reads) ? reads[i] : writes[i - COUNT(reads)];
        assert_false(world_admits(world, "none", call));
        assert_int_equal(world_admits(world, "reader", call), i < COUNT(reads));
        assert_true(world_admits(world, "writer", call));
        assert_false(world_admits(world, "unknown", call));
    }
    assert_false(
        world_admits(world, "writer", "'txn', [[['tra', 'u', 'version', '>', 0]], [], []]"));
    assert_false(
        world_admits(world, "writer", "'txn', [[['tra', '', 'version', '>', 0]], [], []]"));
    assert_false(world_admits(world, "writer", "'watch_range', ['tra', '']"));
}

static void a_lease_belongs_to_its_user(void **state) {
    static const char *const calls[] = {
        "'lease_get', [1, {'with_keys': true}]", "'lease_keepalive', [1]", "'lease_revoke', [1]",
        "'put', ['k', '', {'lease': 1}]",
        "'txn', [[], [], [['txn', [[], [], [['put', ['k', '', {'lease': 1}]]]]]]]"};
    world_t *world = *state;
    admin(world, "'user_add', ['owner', {'write': ['/'], 'keys': ['01" ZEROS "']}]");
    admin(world, "'user_add', ['other', {'write': ['/']}]");
    world->sender = (sender_t){.kind = SENDER_USER, .key = {{1}}};
    world_apply(world, "'lease_grant', [5000]");
    for (size_t i = 0; i < COUNT(calls); i++) {
        assert_true(world_admits(world, "owner", calls[i]));
        assert_false(world_admits(world, "other", calls[i]));
    }
}

static void compacting_needs_its_own_right(void **state) {
    world_t *world = *state;
    admin(world, "'user_add', ['u', {'write': ['/']}]");
    for (int i = 0; i < 3; i++)
        apply(world, "u", "'put', ['k', 'v']");
    assert_string_equal(apply(world, "u", "'compact', [1]"), DENIED);
    assert_non_null(
        strstr(apply(world, NULL, "'user_grant', ['u', {'compact': true}]"), "compact: true"));
    assert_string_equal(code(apply(world, "u", "'compact', [2]")), "OK");
    assert_null(strstr(apply(world, NULL, "'user_revoke', ['u', {'compact': true}]"), "compact"));
    assert_string_equal(apply(world, "u", "'compact', [3]"), DENIED);
    admin(world, "'user_grant', ['u', {'admin': true}]");
    assert_string_equal(admin(world, "'user_revoke', ['u', {'compact': true}]"), REFUSED);
}

static void the_right_to_take_backups_gives_nothing_else(void **state) {
    static const char *const refused[] = {"'get', ['k']",
                                          "'put', ['.drax/other', '']",
                                          "'delete_tree', ['.drax']",
                                          "'list', ['/']",
                                          "'compact', [1]",
                                          "'user_list', []",
                                          "'member_remove', [1]",
                                          "'lease_list', []"};
    world_t *world = *state;
    admin(world, "'user_add', ['writer', {'write': ['/'], 'compact': true}]");
    assert_false(world_admits(world, "writer", "'snapshot', [0, 0]"));
    assert_non_null(
        strstr(apply(world, NULL, "'user_add', ['u', {'backup': true}]"), "backup: true"));
    assert_true(world_admits(world, "u", "'snapshot', [0, 0]"));
    assert_true(world_admits(world, "u", "'put', ['.drax/backup', '']"));
    assert_true(world_admits(world, "u", "'lock', ['.drax/backup-lock', {'ttl_ms': 1000}]"));
    for (size_t i = 0; i < COUNT(refused); i++)
        assert_false(world_admits(world, "u", refused[i]));
    assert_null(strstr(apply(world, NULL, "'user_revoke', ['u', {'backup': true}]"), "backup"));
    assert_false(world_admits(world, "u", "'snapshot', [0, 0]"));
    assert_false(world_admits(world, "u", "'put', ['.drax/backup', '']"));
}

/* ---- leases and locks do not reach beyond grants ---- */

#define RENEW "'lease_keepalive', [1]"

static void a_lease_needs_the_right_to_write_its_keys(void **state) {
    world_t *world = *state;
    admin(world, "'user_add', ['u', {'write': ['a', 'b']}]");
    apply(world, "u", "'lease_grant', [5000]");
    apply(world, "u", "'put', ['a/k', '', {'lease': 1}]");
    apply(world, "u", "'put', ['b/k', '', {'lease': 1}]");
    admin(world, "'user_revoke', ['u', {'write': ['b']}]");
    assert_string_equal(apply(world, "u", RENEW), DENIED);
    assert_string_equal(apply(world, "u", "'lease_revoke', [1]"), DENIED);
    assert_true(world_admits(world, "u", "'lease_get', [1]"));
    assert_string_equal(admin(world, RENEW), "OK");
    admin(world, "'user_grant', ['u', {'write_prefix': ['b/k']}]");
    assert_string_equal(code(apply(world, "u", RENEW)), "OK");
    admin(world, "'put', ['c', '', {'lease': 1}]");
    assert_string_equal(apply(world, "u", RENEW), DENIED);
    admin(world, "'put', ['c', '']");
    assert_string_equal(code(apply(world, "u", "'lease_revoke', [1]")), "OK");
}

static void a_lease_from_before_authentication_needs_it_too(void **state) {
    world_t *world = *state;
    world_level(world, LEVEL_BOUNDS, false);
    admin(world, "'user_add', ['writer', {'write': ['k']}]");
    admin(world, "'user_add', ['reader', {'read': ['k']}]");
    admin(world, "'lease_grant', [5000]");
    admin(world, "'put', ['k', '', {'lease': 1}]");
    world_level(world, LEVEL_BOUNDS, true);
    assert_true(world_admits(world, "writer", "'lease_revoke', [1]"));
    assert_false(world_admits(world, "reader", "'lease_revoke', [1]"));
}

static void attach(world_t *world, const char *key, const char *options) {
    char call[64];
    snprintf(call, sizeof call, "'put', ['%s', '', {%s}]", key, options);
    assert_string_equal(admin(world, call), "OK");
}

static void a_key_between_two_grants_is_not_skipped(void **state) {
    static const char *const inside[] = {"b", "b/x", "d", "dz", "f\xff", "f\xff\xff", "\xff"};
    static const char *const outside[] = {"a", "b.", "b0", "c", "e", "f", "g", "\xfe"};
    world_t *world = *state;
    admin(world, "'user_add', ['u', {'read': ['/'], 'write': ['b'], "
                 "'write_prefix': ['d', 'f\xff', '\xff']}]");
    apply(world, "u", "'lease_grant', [5000]");
    admin(world, "'lease_grant', [5000]");
    attach(world, "z", "'lease': 2");
    for (size_t i = 0; i < COUNT(inside); i++)
        attach(world, inside[i], "'lease': 1");
    world_flush(world);
    for (size_t i = 0; i < COUNT(outside); i++) {
        assert_true(world_admits(world, "u", RENEW));
        attach(world, outside[i], "'lease': 1");
        assert_false(world_admits(world, "u", RENEW));
        attach(world, outside[i], "");
    }
}

/* Nodes clear the records of such keys at different times, and must still agree. */
static void keys_that_were_deleted_in_bulk_do_not_count(void **state) {
    world_t *world = *state;
    state_bulk_delete_set(world->state, 2);
    admin(world, "'user_add', ['u', {'write': ['z']}]");
    apply(world, "u", "'lease_grant', [5000]");
    attach(world, "z", "'lease': 1");
    world_fill(world, "gone/", 20, "\"\", {\"lease\": 1}");
    world_flush(world);
    assert_false(world_admits(world, "u", RENEW));
    admin(world, "'delete_tree', ['gone']");
    assert_true(world->state->tombstones.count > 0);
    assert_true(world_admits(world, "u", RENEW));
}

static uint64_t renewal_effort(world_t *world) {
    uint64_t before = state_effort(world->state);
    assert_true(world_admits(world, "u", RENEW));
    return state_effort(world->state) - before;
}

static void a_renewal_does_not_visit_every_key(void **state) {
    world_t *world = *state;
    admin(world, "'user_add', ['u', {'write': ['a']}]");
    apply(world, "u", "'lease_grant', [5000]");
    attach(world, "a/first", "'lease': 1");
    uint64_t of_one_key = renewal_effort(world);
    world_fill(world, "a/", 2000, "\"\", {\"lease\": 1}");
    assert_int_equal(renewal_effort(world), of_one_key);
}

/* These release the lock on l/k, whose token is 1. */
static const char *const releases[] = {
    "'unlock', ['l/k', 1]",
    "'delete', ['l/k', {'fence': ['l/k', 1]}]",
    "'atomic_delete', ['l/k', 1, {'fence': ['l/k', 1]}]",
    "'delete_tree', ['l', {'fence': ['l/k', 1]}]",
    "'txn', [[], [['delete', ['l/k']]], [], {'fence': ['l/k', 1]}]",
    "'txn', [[], [], [['delete', ['l/k', {'fence': ['l/k', 1]}]]]]"};

static void lock_prepare(world_t *world) {
    admin(world, "'user_add', ['holder', {'write': ['l', 'own']}]");
    admin(world, "'user_add', ['other', {'write': ['l']}]");
    apply(world, "holder", "'lock', ['l/k', {'ttl_ms': 5000}]");
    apply(world, "holder", "'put', ['own', '', {'lease': 1}]");
}

static void only_its_holder_releases_a_lock_or_writes_its_key(void **state) {
    static const char *const writes[] = {
        "'put', ['l/k', '', {'fence': ['l/k', 1]}]",
        "'delete_range', ['l/a', 'l/z', {'fence': ['l/k', 1]}]",
        "'delete_range', ['l/k', false, {'fence': ['l/k', 1]}]",
        "'txn', [[], [['txn', [[], [['put', ['l/k', '']]], []]]], [], {'fence': ['l/k', 1]}]"};
    world_t *world = *state;
    lock_prepare(world);
    for (size_t i = 0; i < COUNT(releases) + COUNT(writes); i++) {
        const char *call = i < COUNT(writes) ? writes[i] : releases[i - COUNT(writes)];
        assert_true(world_admits(world, "holder", call));
        assert_string_equal(apply(world, "other", call), DENIED);
    }
    assert_true(world_admits(world, "other", "'put', ['l/data', '', {'fence': ['l/k', 1]}]"));
    assert_true(world_admits(world, "other", "'delete_tree', ['l/data', {'fence': ['l/k', 1]}]"));
    assert_string_equal(apply(world, "other", "'unlock', ['l/k', 2]"), "LOCK_LOST");
    assert_string_equal(admin(world, releases[0]), "OK");
}

static void releasing_a_lock_needs_the_right_to_write_its_leases_keys(void **state) {
    world_t *world = *state;
    lock_prepare(world);
    admin(world, "'user_revoke', ['holder', {'write': ['own']}]");
    for (size_t i = 0; i < COUNT(releases); i++)
        assert_string_equal(apply(world, "holder", releases[i]), DENIED);
    assert_string_equal(apply(world, "holder", RENEW), DENIED);
    assert_true(world_admits(world, "holder", "'put', ['l/k', '', {'fence': ['l/k', 1]}]"));
}

static void a_transaction_cannot_use_the_fence_of_the_next_holder(void **state) {
    world_t *world = *state;
    lock_prepare(world);
    assert_string_equal(apply(world, "other", "'lock', ['l/k', {'ttl_ms': 5000}]"), "waits 1");
    assert_string_equal(apply(world, "holder",
                              "'txn', [[], [['delete', ['l/k', {'fence': ['l/k', 1]}]], "
                              "['delete', ['l/k', {'fence': ['l/k', 2]}]]], []]"),
                        "LOCK_LOST");
}

static void cluster_version_1_keeps_its_rules_for_leases_and_locks(void **state) {
    world_t *world = *state;
    world_level(world, LEVEL_BOUNDS - 1, true);
    admin(world, "'user_add', ['holder', {'write': ['l', 'own'], 'keys': ['01" ZEROS "']}]");
    admin(world, "'user_add', ['other', {'write': ['l'], 'keys': ['02" ZEROS "']}]");
    world->sender = (sender_t){.kind = SENDER_USER, .key = {{1}}};
    world_apply(world, "'lock', ['l/k', {'ttl_ms': 5000}]");
    world_apply(world, "'put', ['own', '', {'lease': 1}]");
    admin(world, "'user_revoke', ['holder', {'write': ['own']}]");
    assert_true(world_admits(world, "holder", RENEW));
    for (size_t i = 0; i < COUNT(releases); i++)
        assert_true(world_admits(world, "other", releases[i]));
}

/* ---- changing grants ---- */

static void a_revoked_right_is_gone_whichever_grant_gave_it(void **state) {
    world_t *world = *state;
    admin(world, "'user_add', ['u', {'write': ['app'], 'write_prefix': ['app', 'app/x']}]");
    assert_string_equal(admin(world, "'user_revoke', ['u', {'read': ['app']}]"), REFUSED);
    assert_string_equal(admin(world, "'user_revoke', ['u', {'read_prefix': ['app/x']}]"), REFUSED);
    assert_string_equal(admin(world, "'user_revoke', ['u', {'read_prefix': ['b']}]"), REFUSED);
    assert_string_equal(admin(world, "'user_revoke', ['u', {'write_prefix': ['ap']}]"), "OK");
    assert_false(world_admits(world, "u", "'put', ['app/x', '']"));
    assert_true(world_admits(world, "u", "'get', ['apple']"));
    assert_string_equal(
        admin(world, "'user_revoke', ['u', {'read': ['app'], 'read_prefix': ['app']}]"), "OK");
    assert_false(world_admits(world, "u", "'get', ['app/x']"));
}

static void a_trailing_slash_is_part_of_a_prefix(void **state) {
    world_t *world = *state;
    admin(world, "'user_add', ['u', {'read_prefix': ['app/', '/']}]");
    assert_true(world_admits(world, "u", "'list', ['app']"));
    assert_true(world_admits(world, "u", "'get', ['/registry']"));
    assert_false(world_admits(world, "u", "'get', ['app']"));
    assert_false(world_admits(world, "u", "'list', ['/']"));
}

static void a_retry_must_name_the_same_rights(void **state) {
    world_t *world = *state;
    admin(world, "'user_add', ['u', {'client': 'c', 'seq': 1}]");
    assert_string_equal(admin(world, "'user_add', ['u', {'client': 'c', 'seq': 1}]"), "OK");
    assert_string_equal(
        admin(world, "'user_add', ['u', {'client': 'c', 'seq': 1, 'read_prefix': ['p']}]"),
        REFUSED);
}

/* ---- names ---- */

static void removing_a_user_ends_the_waiters_that_name_it(void **state) {
    const char *lock = "'lock', ['l', {'ttl_ms': 1000}]";
    world_t *world = *state;
    admin(world, "'user_add', ['u', {'write': ['l']}]");
    admin(world, lock);
    assert_string_equal(apply(world, "u", lock), "waits 1");
    usage_free(&world->state->usage); /* as after a restart */
    admin(world, "'user_remove', ['u']");
    assert_string_equal(world_settled(world), "1 PERMISSION_DENIED; ");
    assert_string_equal(apply(world, "u", lock), DENIED " {reason: 5}");
}

static void a_malformed_name_is_no_sender(void **state) {
    static const uint8_t whole[] = {0xc1, 4, 2, 'a', 'b', 0x90}, empty[] = {0xc1, 4, 0, 0x90};
    static const uint8_t too_long[4 + LIMIT_USER_NAME_BYTES] = {0xc1, 4, LIMIT_USER_NAME_BYTES + 1};
    slice_t wrong[] = {{whole, 2}, {whole, 4}, {empty, sizeof empty}, {too_long, sizeof too_long}};
    (void) state;
    for (size_t i = 0; i < COUNT(wrong); i++) {
        size_t size = wrong[i].size;
        assert_int_equal(sender_take(&wrong[i]).kind, SENDER_ANYBODY);
        assert_int_equal(wrong[i].size, size);
    }
    slice_t bytes = {whole, sizeof whole};
    const sender_t taken = sender_take(&bytes), expected = sender_named(slice_of_text("ab"));
    assert_int_equal(sender_compare(&taken, &expected), 0);
    assert_int_equal(bytes.size, 1);
}

/* ---- records ---- */

static void a_user_of_release_0_2_keeps_its_bytes(void **state) {
    static const uint8_t stored[] = {0, 0, 0, 0, 0, 0, 0, 9, 1, 0, 1, 3, 'a', 'p', 'p', 0, 0};
    principal_t user;
    buffer_t written = {0};
    (void) state;
    assert_int_equal(principal_parse(slice_of_text("au"), (slice_t){stored, sizeof stored}, &user),
                     0);
    assert_true(user.admin && !user.compact && user.right_count == 2);
    assert_true(user.rights[0].write && !user.rights[0].prefix && !user.rights[1].write);
    principal_write(&user, &written);
    assert_int_equal(written.size, sizeof stored);
    assert_memory_equal(written.data, stored, sizeof stored);
    buffer_free(&written);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_prefix_covers_exactly_its_keys),
        TEST(each_feature_needs_its_right),
        TEST(a_lease_belongs_to_its_user),
        TEST(compacting_needs_its_own_right),
        TEST(the_right_to_take_backups_gives_nothing_else),
        TEST(a_lease_needs_the_right_to_write_its_keys),
        TEST(a_lease_from_before_authentication_needs_it_too),
        TEST(a_key_between_two_grants_is_not_skipped),
        TEST(keys_that_were_deleted_in_bulk_do_not_count),
        TEST(a_renewal_does_not_visit_every_key),
        TEST(only_its_holder_releases_a_lock_or_writes_its_key),
        TEST(releasing_a_lock_needs_the_right_to_write_its_leases_keys),
        TEST(a_transaction_cannot_use_the_fence_of_the_next_holder),
        TEST(cluster_version_1_keeps_its_rules_for_leases_and_locks),
        TEST(a_revoked_right_is_gone_whichever_grant_gave_it),
        TEST(a_trailing_slash_is_part_of_a_prefix),
        TEST(a_retry_must_name_the_same_rights),
        TEST(removing_a_user_ends_the_waiters_that_name_it),
        TEST(a_malformed_name_is_no_sender),
        TEST(a_user_of_release_0_2_keeps_its_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_state_roles.c: roles, chosen passwords, and the names of cluster version 3. */
#include <stdio.h>
#include <string.h>

#include "store/state/internal.h"
#include "tests/support/message_random.h"
#include "tests/unit/store/state_helper.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define DENIED "PERMISSION_DENIED"
#define REFUSED "INVALID_ARGUMENT"
#define NO_ROLE "KEY_NOT_FOUND {reason: 8}"
#define NOT_GRANTED "INVALID_ARGUMENT {reason: 9}"
#define HASH "$2a$04$abcdefghijklmnopqrstuvABCDEFGHIJKLMNOPQRSTUVWXYZ01234"
#define PRINTF __attribute__((format(printf, 3, 4)))

/* Makes a write as this user, or as the local administrator for NULL. Returns "OK" or the code. */
PRINTF static const char *apply(world_t *world, const char *name, const char *format, ...) {
    char call[2000];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(call, sizeof call, format, arguments);
    va_end(arguments);
    world->sender = name ? sender_named(slice_of_text(name)) : (sender_t){.kind = SENDER_LOCAL};
    const char *outcome = world_apply(world, call);
    return outcome[0] == '{' ? "OK" : outcome;
}

#define ADMIN(...) assert_string_equal(apply(world, NULL, __VA_ARGS__), "OK")
#define FAILS(code, ...) assert_string_equal(apply(world, NULL, __VA_ARGS__), code)

/* The cluster version that the request needs, or -1 if it is malformed. */
static int version_of(const char *call) {
    buffer_t bytes = {0};
    request_t decoded;
    rpc_error_t error;
    call_pack(&bytes, call);
    int rc = request_decode((slice_t){bytes.data, bytes.size}, &decoded, &error);
    buffer_free(&bytes);
    return rc ? -1 : (int) decoded.level;
}

static const principal_t *user_of(world_t *world, const char *name) {
    return principals_named(&world->state->principals, slice_of_text(name));
}

/* The user u has the role r, which has no grants. */
static int setup(void **state) {
    int rc = world_bounded_setup(state);
    if (rc)
        return rc;
    world_t *world = *state;
    world_level(world, CLUSTER_VERSION_3, true);
    ADMIN("'role_add', ['r']");
    ADMIN("'user_add', ['u', {'roles': ['r']}]");
    return 0;
}

/* ---- what roles cover ---- */

/* In ascending order. No key lies between a bound and the same bound with a zero byte. */
static const slice_t bounds[] = {
    {(const uint8_t *) "\0", 1},  {(const uint8_t *) "a", 1},  {(const uint8_t *) "a\0", 2},
    {(const uint8_t *) "a/", 2},  {(const uint8_t *) "a0", 2}, {(const uint8_t *) "b", 1},
    {(const uint8_t *) "b\0", 2}, {(const uint8_t *) "c", 1},  {(const uint8_t *) "", 0}};
#define SEGMENTS (COUNT(bounds) - 1) /* the keys from one bound to the next */

/* Adds a role with random grants, and marks the segments that they cover. */
static void random_role_add(roles_t *roles, slice_t name, uint64_t *seed,
                            bool covered[2][SEGMENTS]) {
    buffer_t grants = {0};
    record_key_t key;
    size_t count = 0;
    for (uint64_t left = random_next(seed) % 5; left; left--) {
        size_t first = random_next(seed) % SEGMENTS;
        size_t end = first + 1 + random_next(seed) % (SEGMENTS - first) % 3;
        bool single = (first == 1 || first == 5) && end == first + 1 && random_next(seed) % 2;
        uint64_t right = 1 + random_next(seed) % 3;
        const range_grant_t grant = {bounds[first], single ? bounds[SEGMENTS] : bounds[end], single,
                                     right & 1, right & 2};
        buffer_t changed = {0};
        if (role_put((slice_t){grants.data, grants.size}, &grant, &changed) >
            count) { /* a new range */
            count++;
            buffer_reset(&grants);
            buffer_append(&grants, changed.data, changed.size);
            for (size_t i = first; i < end; i++) {
                covered[false][i] |= grant.read;
                covered[true][i] |= grant.write;
            }
        }
        buffer_free(&changed);
    }
    record_key_role(&key, name);
    assert_int_equal(roles_add(roles, record_key(&key), (slice_t){grants.data, grants.size}), 0);
    buffer_free(&grants);
}

static void coverage_check(roles_t *roles, const principal_t *user, const bool *covered,
                           bool write) {
    for (size_t first = 0; first < SEGMENTS; first++) {
        const reach_t key = {.kind = REACH_KEY, .key = bounds[first]};
        assert_int_equal(roles_allow(roles, user, &key, write), covered[first]);
        bool all = true;
        for (size_t end = first + 1; end <= SEGMENTS; end++) {
            all &= covered[end - 1];
            const reach_t range = {REACH_RANGE, first ? bounds[first] : slice_of_text(""),
                                   bounds[end]};
            assert_int_equal(roles_allow(roles, user, &range, write), all);
        }
    }
    const reach_t directory = {.kind = REACH_PREFIX, .key = slice_of_text("a/")};
    assert_int_equal(roles_allow(roles, user, &directory, write), covered[3]);
}

static void random_grants_cover_what_a_model_says(void **state) {
    static const char *const names[] = {"x", "y", "z"};
    (void) state;
    for (uint64_t round = 1; round <= 3000; round++) {
        uint64_t seed = round;
        bool covered[2][SEGMENTS] = {{false}};
        principal_t user = {0};
        roles_t roles = {0};
        for (size_t i = 0; i < COUNT(names); i++) {
            random_role_add(&roles, slice_of_text(names[i]), &seed, covered);
            assert_true(principal_role_add(&user, slice_of_text(names[i])));
        }
        coverage_check(&roles, &user, covered[false], false);
        coverage_check(&roles, &user, covered[true], true);
        roles_free(&roles);
    }
}

static void writing_alone_reveals_nothing(void **state) {
    static const char *const allowed[] = {"'put', ['a/k', 'v']", "'delete', ['a/k']",
                                          "'delete_tree', ['a']", "'delete_range', ['a', 'b']",
                                          "'txn', [[], [['put', ['a/k', 'v']]], []]"};
    static const char *const revealing[] = {
        "'get', ['a/k']",
        "'range', ['a', 'b']",
        "'watch', ['a/k']",
        "'history', ['a/k']",
        "'put', ['a/k', 'v', {'previous': true}]",
        "'put', ['a/k', 'v', {'fence': ['a/l', 1]}]",
        "'delete_range', ['a', 'b', {'previous': true}]",
        "'atomic_put', ['a/k', 'v', 1]",
        "'atomic_delete', ['a/k', 1]",
        "'lock', ['a/k', {'ttl_ms': 1000}]",
        "'txn', [[['a/k', 'value', '=', 'v']], [], []]",
        "'txn', [[], [], [['txn', [[], [['put', ['a/k', 'v', {'previous': true}]]], []]]]]"};
    world_t *world = *state;
    ADMIN("'role_grant', ['r', 'a', 'b', {'right': 'write_only'}]");
    for (size_t i = 0; i < COUNT(allowed); i++)
        assert_true(world_admits(world, "u", allowed[i]));
    for (size_t i = 0; i < COUNT(revealing); i++)
        if (world_admits(world, "u", revealing[i]))
            fail_msg("%s", revealing[i]);
    ADMIN("'user_grant', ['u', {'read_prefix': ['a']}]");
    for (size_t i = 0; i < COUNT(revealing); i++)
        assert_true(world_admits(world, "u", revealing[i]));
}

static void a_shared_lease_needs_only_the_right_to_write_its_keys(void **state) {
    world_t *world = *state;
    assert_string_equal(apply(world, "u", "'lease_grant', [9000, {'shared': true}]"), DENIED);
    ADMIN("'lease_grant', [9000, {'shared': true}]");
    unsigned long long lease = world->state->meta.granted;
    for (const char *key = "acx"; *key; key++)
        ADMIN("'put', ['%c', 'v', {'lease': %llu}]", *key, lease);
    ADMIN("'role_grant', ['r', 'a', false, {'right': 'write'}]");
    ADMIN("'role_grant', ['r', 'a', 'c', {'right': 'write'}]");
    ADMIN("'role_grant', ['r', 'd', '', {'right': 'write_only'}]");
    assert_string_equal(apply(world, "u", "'lease_keepalive', [%llu]", lease), DENIED);
    ADMIN("'role_grant', ['r', 'c', false, {'right': 'write'}]");
    assert_string_equal(apply(world, "u", "'lease_keepalive', [%llu]", lease), "OK");
    ADMIN("'lease_grant', [9000]");
    assert_string_equal(apply(world, "u", "'lease_keepalive', [%llu]", lease + 1), DENIED);
}

static void adding_to_a_shared_lease_needs_that_right_from_version_4(void **state) {
    world_t *world = *state;
    ADMIN("'lease_grant', [9000, {'shared': true}]");
    unsigned long long lease = world->state->meta.granted;
    ADMIN("'put', ['a', 'v', {'lease': %llu}]", lease);
    ADMIN("'role_grant', ['r', 'b', '', {'right': 'write'}]");
    assert_string_equal(apply(world, "u", "'put', ['b', 'v', {'lease': %llu}]", lease), "OK");
    world_level(world, CLUSTER_VERSION_4, true);
    assert_string_equal(apply(world, "u", "'put', ['c', 'v', {'lease': %llu}]", lease), DENIED);
    ADMIN("'delete', ['a']");
    assert_string_equal(apply(world, "u", "'put', ['c', 'v', {'lease': %llu}]", lease), "OK");

    /* The lease's keys are walked for a transaction's first put, and not again for its second. */
    char put[80], txn[200];
    uint64_t efforts[2];
    snprintf(put, sizeof put, "['put', ['d', 'v', {'lease': %llu}]]", lease);
    for (size_t i = 0; i < COUNT(efforts); i++) {
        uint64_t before = state_effort(world->state);
        snprintf(txn, sizeof txn, "'txn', [[], [%s], [%s]]", put, i ? put : "");
        assert_true(world_admits(world, "u", txn));
        efforts[i] = state_effort(world->state) - before;
    }
    assert_true(efforts[1] < 2 * efforts[0]);
}

static void a_waiter_loses_its_turn_with_its_role(void **state) {
    world_t *world = *state;
    ADMIN("'role_grant', ['r', 'l', false, {'right': 'write'}]");
    ADMIN("'lock', ['l', {'ttl_ms': 1000}]");
    assert_string_equal(apply(world, "u", "'lock', ['l', {'ttl_ms': 1000}]"), "waits 1");
    ADMIN("'role_grant', ['r', 'l', false, {'right': 'write_only'}]");
    ADMIN("'unlock', ['l', %llu]", (unsigned long long) world->state->meta.granted);
    assert_string_equal(world_settled(world), "1 PERMISSION_DENIED; ");
}

static void the_option_as_ignores_roles(void **state) {
    const char *get = "'get', ['k', {'as': 'u'}]";
    world_t *world = *state;
    ADMIN("'user_add', ['boss', {'admin': true}]");
    ADMIN("'role_grant', ['r', '', '', {'right': 'read'}]");
    assert_false(world_admits(world, "boss", get));
    ADMIN("'user_grant', ['u', {'read': ['k']}]");
    assert_true(world_admits(world, "boss", get));
}

/* ---- changes ---- */

static void a_new_role_with_an_old_name_has_no_users(void **state) {
    world_t *world = *state;
    ADMIN("'user_add', ['v', {'roles': ['r', 'root']}]");
    ADMIN("'role_remove', ['r']");
    ADMIN("'role_add', ['r']");
    ADMIN("'role_grant', ['r', '', '', {'right': 'read'}]");
    assert_false(world_admits(world, "u", "'get', ['k']") ||
                 world_admits(world, "u", "'role_get', ['r']"));
    assert_true(user_of(world, "v")->admin && !user_of(world, "v")->role_count);
    FAILS(REFUSED " {reason: 10}", "'role_remove', ['root']");
    ADMIN("'user_revoke', ['v', {'roles': ['root']}]");
    assert_false(user_of(world, "v")->admin);
}

static void a_refused_change_changes_nothing(void **state) {
    world_t *world = *state;
    ADMIN("'role_grant', ['r', 'a', 'c', {'right': 'read'}]");
    uint64_t digest = world->state->principals.digest;
    FAILS("KEY_EXISTS", "'role_add', ['r']");
    FAILS(NO_ROLE, "'user_grant', ['u', {'admin': true, 'roles': ['none']}]");
    FAILS(NO_ROLE, "'role_grant', ['none', 'a', 'b', {'right': 'read'}]");
    FAILS(NOT_GRANTED, "'user_revoke', ['u', {'roles': ['r', 'root']}]");
    FAILS(NOT_GRANTED, "'role_revoke', ['r', 'a', 'b']");
    FAILS(REFUSED, "'role_grant', ['r', 'b', 'a', {'right': 'read'}]");
    FAILS(REFUSED, "'role_grant', ['r', '%01025d', '', {'right': 'read'}]", 0);
    assert_int_equal(world->state->principals.digest, digest);
    assert_string_equal(world_query(world, "'role_get', ['r']"),
                        "{name: \"r\", grants: [{start: \"a\", end: \"c\", right: \"read\"}]}");
}

static void the_limits_hold(void **state) {
    world_t *world = *state;
    for (unsigned i = 1; i <= LIMIT_ROLES; i++)
        FAILS(i < LIMIT_ROLES ? "OK" : "TOO_LARGE", "'role_add', ['%u']", i);
    for (unsigned i = 1; i <= LIMIT_USER_ROLES; i++)
        FAILS(i < LIMIT_USER_ROLES ? "OK" : REFUSED, "'user_grant', ['u', {'roles': ['%u']}]", i);
    for (unsigned i = 0; i <= LIMIT_ROLE_GRANTS; i++)
        FAILS(i < LIMIT_ROLE_GRANTS ? "OK" : "TOO_LARGE",
              "'role_grant', ['r', '%u', false, {'right': 'read'}]", i);
    ADMIN("'role_grant', ['r', '0', false, {'right': 'write'}]");
}

static void a_retry_must_name_the_same_change(void **state) {
#define GRANT "'role_grant', ['%s', 'k', false, {'right': '%s', 'client': 'c', 'seq': 1}]"
    world_t *world = *state;
    ADMIN(GRANT, "r", "read");
    ADMIN(GRANT, "r", "read");
    FAILS(REFUSED, GRANT, "r", "write");
    FAILS(REFUSED, GRANT, "s", "read");
}

static void setting_a_password_ends_the_logins_of_the_old_one(void **state) {
    const char *set = "'user_password', ['u', {'password_hash': '" HASH "'}]";
    world_t *world = *state;
    principals_t *all = &world->state->principals;
    ADMIN("%s", set);
    const sender_t old = {.kind = SENDER_USER, .key = principal_password_key(user_of(world, "u"))};
    ADMIN("'user_grant', ['u', {'read': ['a']}]");
    assert_ptr_equal(principals_find(all, &old), user_of(world, "u"));
    FAILS(REFUSED, "'user_grant', ['u', {'keys': ['%s']}]", curve_hex(&old.key).text);
    FAILS(REFUSED, "'user_add', ['v', {'keys': ['%s']}]", curve_hex(&old.key).text);
    assert_null(strstr(world_query(world, "'user_get', ['u']"), "$2a"));
    assert_non_null(strstr(world_query(world, "'user_get', ['u', {'full': true}]"), "$2a"));
    ADMIN("%s", set);
    assert_null(principals_find(all, &old));
    ADMIN("'user_password', ['u']");
    assert_int_equal(user_of(world, "u")->password.size, 0);
}

/* ---- requests and records ---- */

static void what_is_new_needs_cluster_version_3(void **state) {
    (void) state;
    assert_int_equal(version_of("'user_add', ['a.b@c']"), 1);
    assert_int_equal(version_of("'user_add', ['system:node:w1']"), 3);
    assert_int_equal(version_of("'user_remove', ['*.example.org']"), 3);
    assert_int_equal(version_of("'user_revoke', ['u', {'roles': ['r']}]"), 3);
    assert_int_equal(version_of("'user_add', ['u', {'password_hash': '" HASH "'}]"), 3);
    assert_int_equal(version_of("'lease_grant', [1, {'shared': false}]"), 3);
    assert_int_equal(version_of("'user_add', ['u', {'password_hash': 'secret'}]"), -1);
    assert_int_equal(version_of("'role_grant', ['r', 'a', 'b']"), -1);
    assert_int_equal(version_of("'role_add', ['@r']"), -1);
    assert_false(rpc_password_hash_valid(
        slice_of_text("$2a$17$abcdefghijklmnopqrstuvABCDEFGHIJKLMNOPQRSTUVWXYZ01234")));
}

static void a_name_is_text(void **state) {
    static const char *const wrong[] = {"",          "@local", "a\nb", "a\x7f",
                                        "a\xc2\x9b", "a\xff",  "\xc2"};
    (void) state;
    for (size_t i = 0; i < COUNT(wrong); i++)
        assert_false(rpc_name_valid(slice_of_text(wrong[i])));
    const slice_t name = slice_of_text("../J\xc3\xb6 by=x\\");
    assert_true(rpc_name_valid(name));
    assert_string_equal(rpc_name_shown(name).text, "../J\\xc3\\xb6\\x20by=x\\x5c");
}

static void a_cut_record_is_noticed(void **state) {
    principal_t user = {.name = slice_of_text("u"), .password = slice_of_text(HASH)}, parsed;
    buffer_t bytes = {0};
    (void) state;
    assert_true(principal_role_add(&user, slice_of_text("y")) &&
                principal_role_add(&user, slice_of_text("x")));
    principal_write(&user, &bytes);
    for (size_t size = 0; size <= bytes.size; size++)
        assert_int_equal(principal_parse(slice_of_text("au"), (slice_t){bytes.data, size}, &parsed),
                         size < bytes.size ? DRAX_ECORRUPT : 0);
    assert_true(parsed.role_count == 2 && parsed.roles[0].data[0] == 'x');
    buffer_reset(&bytes);
    range_grant_write(
        &(range_grant_t){.start = slice_of_text("a"), .end = slice_of_text("b"), .read = true},
        &bytes);
    role_t role;
    for (size_t size = 1; size <= bytes.size; size++)
        assert_int_equal(role_parse(slice_of_text("rr"), (slice_t){bytes.data, size}, &role),
                         size < bytes.size ? DRAX_ECORRUPT : 0);
    buffer_free(&bytes);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(random_grants_cover_what_a_model_says),
        TEST(writing_alone_reveals_nothing),
        TEST(a_shared_lease_needs_only_the_right_to_write_its_keys),
        TEST(adding_to_a_shared_lease_needs_that_right_from_version_4),
        TEST(a_waiter_loses_its_turn_with_its_role),
        TEST(the_option_as_ignores_roles),
        TEST(a_new_role_with_an_old_name_has_no_users),
        TEST(a_refused_change_changes_nothing),
        TEST(the_limits_hold),
        TEST(a_retry_must_name_the_same_change),
        TEST(setting_a_password_ends_the_logins_of_the_old_one),
        TEST(what_is_new_needs_cluster_version_3),
        TEST(a_name_is_text),
        TEST(a_cut_record_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

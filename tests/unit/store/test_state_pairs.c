/* test_state_pairs.c: full pairs, delete_range, the options of put, compares on created and lease,
 * the keys of a lease, and shallow lists. */
#include <stdio.h>
#include <string.h>

#include "store/state/internal.h"
#include "tests/unit/store/state_helper.h"

#define ZEROS "00000000000000000000000000000000000000000000000000000000000000"
#define KEEP "['put', ['k', '', {'keep_value': true}]]"
#define WRITE(method, params, expected) assert_string_equal(apply(world, method, params), expected)
#define READ(method, params, expected) assert_string_equal(query(world, method, params), expected)

/* The text of a request. In `params`, single quotes stand for double quotes. */
static const char *request(const char *method, const char *params) {
    static char text[512];
    snprintf(text, sizeof text, "'%s', [%s]", method, params);
    return text;
}

/* An outcome without its quotes, so that the expected texts need no escapes. */
static const char *unquoted(const char *outcome) {
    static char text[1024];
    size_t size = 0;
    for (; *outcome && size + 1 < sizeof text; outcome++)
        if (*outcome != '"' && *outcome != '\'')
            text[size++] = *outcome;
    text[size] = '\0';
    return text;
}

static const char *apply(world_t *world, const char *method, const char *params) {
    return unquoted(world_apply(world, request(method, params)));
}

static const char *query(world_t *world, const char *method, const char *params) {
    return unquoted(world_query(world, request(method, params)));
}

/* Puts each of the space-separated keys, with the value "v". */
static void keys_put(world_t *world, const char *keys) {
    char params[64];
    while (*keys) {
        int size = (int) strcspn(keys, " ");
        snprintf(params, sizeof params, "b'%.*s', 'v'", size, keys);
        apply(world, "put", params);
        keys += size + (keys[size] == ' ');
    }
}

/* ---- reads ---- */

static void full_pairs_have_created_version_and_lease(void **state) {
    world_t *world = *state;
    keys_put(world, "d/a d/b");
    WRITE("lease_grant", "5000, {'full': true}", "{lease: 1, ttl_ms: 5000, revision: 2}");
    apply(world, "put", "'d/a', '', {'lease': 1}");
    WRITE("lease_keepalive", "1, {'full': true}", "{lease: 1, ttl_ms: 5000, revision: 3}");
    for (int flushed = 0; flushed < 2; flushed++, world_flush(world)) {
        READ("get", "'d/b'", "{key: d/b, value: v, index: 2, revision: 3}");
        READ("get", "'d/a', {'full': true}",
             "{key: d/a, value: , index: 3, created: 1, version: 2, revision: 3, ttl_ms: 5000, "
             "lease: 1}");
        READ("range", "'', '', {'full': true}",
             "{pairs: [{key: d/a, value: , index: 3, created: 1, version: 2, lease: 1}, "
             "{key: d/b, value: v, index: 2, created: 2, version: 1}], count: 2, more: false, "
             "revision: 3}");
        READ("list", "'d', {'full': true, 'keys_only': true, 'lives': true, 'limit': 1}",
             "{pairs: [{key: d/a, index: 3, created: 1, version: 2, lease: 1, ttl_ms: 5000, "
             "lock: false}], more: true, revision: 3}");
        READ("range", "'d/a', false, {'full': true, 'keys_only': true}",
             "{pairs: [{key: d/a, index: 3, created: 1, version: 2, lease: 1}], count: 1, "
             "more: false, revision: 3}");
    }
    assert_non_null(strstr(query(world, "lease_list", "{'full': true}"), "revision: 3}"));
}

static void a_range_of_one_key_may_be_empty(void **state) {
    world_t *world = *state;
    keys_put(world, "a a\\x00 ab");
    READ("range", "'a', false",
         "{pairs: [{key: a, value: v, index: 1}], count: 1, more: false, revision: 3}");
    READ("range", "'a', false, {'count_only': true}",
         "{pairs: [], count: 1, more: false, revision: 3}");
    READ("range", "'aa', false", "{pairs: [], count: 0, more: false, revision: 3}");
    world_add(world,
              request("txn", "[], [['range', ['a', false]], ['delete_range', ['b', false]]], []"),
              4000);
    assert_string_equal(world_commit(world), "OK*4000"); /* neither costs as much as a scan */
}

static void a_whole_range_is_complete_or_refused(void **state) {
    world_t *world = *state;
    world_fill(world, "k", 3, "\"x\"*1000000");
    assert_non_null(strstr(query(world, "range", "'', ''"), "more: true"));
    assert_non_null(strstr(query(world, "range", "'', '', {'whole': true}"), "more: false"));
    assert_non_null(
        strstr(query(world, "range", "'', '', {'whole': true, 'limit': 2}"), "3, more: true"));
    world_fill(world, "l", 14, "\"x\"*1000000");
    READ("range", "'', '', {'whole': true}", "TOO_LARGE");
    WRITE("txn", "[], [['put', ['z', '']], ['range', ['', '', {'whole': true}]]], []", "TOO_LARGE");
    WRITE("delete_range", "'', '', {'previous': true}", "TOO_LARGE");
    WRITE("txn", "[], [['delete_range', ['', '', {'previous': true}]]], []", "TOO_LARGE");
    assert_int_equal(state_keys(world->state), 17);
}

static void a_shallow_list_has_one_entry_for_each_subdirectory(void **state) {
    world_t *world = *state;
    keys_put(world, "d/ d//x d/a d/a/ d/a/b/c d/a0 /r/x / e");
    READ("list", "'d', {'shallow': true, 'keys_only': true}",
         "{pairs: [{key: d/, index: 1}, {key: d//, directory: true}, {key: d/a, index: 3}, "
         "{key: d/a/, directory: true}, {key: d/a0, index: 6}], more: false, revision: 9}");
    READ("list", "'/', {'shallow': true, 'keys_only': true}",
         "{pairs: [{key: /, index: 8}, {key: /r/, directory: true}, {key: d/, directory: true}, "
         "{key: e, index: 9}], more: false, revision: 9}");
    READ("list", "'d', {'shallow': true, 'limit': 1, 'after': 'd/a'}",
         "{pairs: [{key: d/a/, directory: true}], more: true, revision: 9}");
    READ("list", "'d', {'shallow': true, 'after': 'd/a/'}",
         "{pairs: [{key: d/a0, value: v, index: 6}], more: false, revision: 9}");
    READ("list", "'none', {'shallow': true}", "KEY_NOT_FOUND");
}

static void a_shallow_list_pays_for_subdirectories_but_not_for_their_keys(void **state) {
    world_t *world = *state;
    char prefix[16];
    world_fill(world, "d/big/", 5000, "\"v\"");
    uint64_t effort = state_effort(world->state);
    READ("list", "'d', {'shallow': true}",
         "{pairs: [{key: d/big/, directory: true}], more: false, revision: 5000}");
    assert_in_range(state_effort(world->state) - effort, 0, 4 * EFFORT_WALK_BYTES);
    for (unsigned i = 0; i < 600; i++) {
        snprintf(prefix, sizeof prefix, "d/%u/", i);
        world_fill(world, prefix, 1, "\"v\"");
    }
    world_add(world,
              request("txn", "[], [['put', ['w', '']], ['list', ['d', {'shallow': true}]]], []"),
              2);
    assert_string_equal(world_commit(world), "OK*1 UNAVAILABLE*1");
}

static void lease_get_lists_the_keys_in_pages(void **state) {
    world_t *world = *state;
    apply(world, "lease_grant", "5000");
    apply(world, "lease_grant", "5000");
    world_fill(world, "k", 4, "\"v\", {\"lease\": 1}");
    apply(world, "put", "'k000001', 'v', {'lease': 2}");
    READ("lease_get", "1, {'with_keys': true, 'limit': 2}",
         "{lease: 1, ttl_ms: 5000, granted_ms: 5000, keys: 3, attached: [k000000, k000002], "
         "more: true, revision: 5}");
    READ("lease_get", "1, {'with_keys': true, 'after': 'k000002'}",
         "{lease: 1, ttl_ms: 5000, granted_ms: 5000, keys: 3, attached: [k000003], more: false, "
         "revision: 5}");
    READ("lease_get", "3, {'with_keys': true}", "LEASE_NOT_FOUND");
}

/* ---- writes ---- */

static void delete_range_takes_any_bounds(void **state) {
    world_t *world = *state;
    for (uint64_t bulk_keys = 1; bulk_keys <= BULK_DELETE_KEYS; bulk_keys *= BULK_DELETE_KEYS) {
        char expected[64];
        state_bulk_delete_set(world->state, bulk_keys);
        keys_put(world, "\\x00 a b b\\x00 c \\xff \\xff\\xff");
        unsigned long long revision = state_revision(world->state);
        static const struct {
            const char *bounds;
            unsigned deleted;
        } cases[] = {{"'c', 'a'", 0},   {"'b', 'b'", 0}, {"'x', false", 0},
                     {"'b', false", 1}, {"'b', 'c'", 1}, {"b'\\xff', ''", 2},
                     {"'', 'a'", 1},    {"'', ''", 2},   {"'', ''", 0}};
        for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
            revision += cases[i].deleted != 0;
            snprintf(expected, sizeof expected, "{deleted: %u, revision: %llu}", cases[i].deleted,
                     revision);
            WRITE("delete_range", cases[i].bounds, expected);
        }
    }
}

static void delete_range_in_a_transaction_is_atomic(void **state) {
    world_t *world = *state;
    keys_put(world, "a b c");
    WRITE("txn", "[], [['delete_range', ['a', 'c']], ['get', ['a']]], []", "KEY_NOT_FOUND");
    WRITE("txn",
          "[], [['delete_range', ['x', 'y']], ['delete_range', ['a', 'c']], "
          "['delete_range', ['b', '', {'previous': true}]]], []",
          "{succeeded: true, results: [{deleted: 0, revision: 3}, {deleted: 2, revision: 4}, "
          "{deleted: 1, previous: [{key: c, value: v, index: 3, created: 3, version: 1}], "
          "revision: 4}], revision: 4}");
}

static void delete_range_respects_locks(void **state) {
    world_t *world = *state;
    keys_put(world, "a");
    apply(world, "lock", "'l', {'ttl_ms': 1000}");
    WRITE("delete_range", "'', ''", "CANNOT_LOCK");
    WRITE("delete_range", "'l', false, {'previous': true}", "CANNOT_LOCK");
    WRITE("delete_range", "'a', false, {'fence': ['l', 9]}", "LOCK_LOST");
    WRITE("delete_range", "'', '', {'fence': ['l', 1]}", "{deleted: 2, revision: 3}");
    READ("lease_get", "1", "LEASE_NOT_FOUND");
}

static void put_keeps_the_value_or_the_lease(void **state) {
    world_t *world = *state;
    apply(world, "lease_grant", "5000");
    WRITE("put", "'k', '', {'keep_value': true}", "KEY_NOT_FOUND");
    WRITE("put", "'k', 'v', {'keep_lease': true}", "KEY_NOT_FOUND");
    WRITE("put", "'k', '', {'keep_value': true, 'lease': 2}", "LEASE_NOT_FOUND");
    apply(world, "put", "'k', 'one'");
    world_flush(world);
    apply(world, "put", "'k', '', {'keep_value': true, 'lease': 1}");
    WRITE("put", "'k', 'two', {'keep_lease': true, 'previous': true}",
          "{index: 3, previous: {key: k, value: one, index: 2, created: 1, version: 2, lease: 1}, "
          "revision: 3}");
    READ("get", "'k'", "{key: k, value: two, index: 3, revision: 3, ttl_ms: 5000, lease: 1}");
    apply(world, "put", "'k', '', {'keep_value': true, 'ttl_ms': 100}");
    world->time_ms += 40;
    apply(world, "put", "'k', '', {'keep_value': true, 'keep_lease': true}");
    READ("get", "'k'", "{key: k, value: two, index: 5, revision: 5, ttl_ms: 60}");
    assert_int_equal(world_expire(world, world->time_ms + 60), 1);
    assert_int_equal(state_keys(world->state), 0);
}

static void a_retry_gets_the_same_previous_pairs(void **state) {
    world_t *world = *state;
    for (int again = 0; again < 2; again++) {
        WRITE("put", "'k', 'v', {'previous': true, 'client': 'c', 'seq': 1}",
              "{index: 1, previous: nil, revision: 1}");
        WRITE("delete_range", "'k', false, {'previous': true, 'client': 'c', 'seq': 2}",
              "{deleted: 1, previous: [{key: k, value: v, index: 1, created: 1, version: 1}], "
              "revision: 2}");
    }
    WRITE("put", "'k', 'v', {'client': 'c', 'seq': 1}", "INVALID_ARGUMENT");
    WRITE("delete_range", "'k', '', {'previous': true, 'client': 'c', 'seq': 2}",
          "INVALID_ARGUMENT");
}

static void reading_old_values_counts_against_the_budget(void **state) {
    world_t *world = *state;
    apply(world, "put", "'k', 'x'*1048576");
    world_add(world, request("put", "'k', '', {'keep_value': true}"), 20);
    world_add(world, request("put", "'k', '', {'previous': true}"), 1);
    world_add(world, request("delete_range", "'k', false, {'previous': true}"), 1);
    assert_string_equal(world_commit(world), "OK*8 UNAVAILABLE*14");
    assert_int_equal(state_revision(world->state), 9);
}

static void a_transaction_keeps_a_limited_amount_of_values(void **state) {
    world_t *world = *state;
    apply(world, "put", "'k', 'x'*12800000");
    assert_non_null(strstr(apply(world, "txn", "[], [" KEEP ", " KEEP "], []"), "revision: 2}"));
    WRITE("txn", "[], [" KEEP ", " KEEP ", " KEEP "], []", "TOO_LARGE");
}

static void stored_previous_pairs_are_bounded(void **state) {
    world_t *world = *state;
    char params[96];
    apply(world, "put", "'k', 'x'*1048576");
    assert_int_equal(
        usage_prepare(world->state,
                      &(request_t){.with_previous = true, .client = {(const uint8_t *) "c", 1}}),
        0);
    assert_int_equal(usage_answer_change(world->state, (slice_t){NULL, 0},
                                         LIMIT_ANSWERS_BYTES / 2 - (1u << 20), USAGE_TAKE),
                     0);
    for (unsigned seq = 1; seq <= 2; seq++) {
        snprintf(params, sizeof params,
                 "'k', '', {'keep_value': true, 'previous': true, 'client': 'c', 'seq': %u}", seq);
        world_add(world, request("put", params), 1);
    }
    assert_string_equal(world_commit(world), "OK*1 UNAVAILABLE*1");
    assert_int_equal(state_revision(world->state), 2);
}

static void compares_see_created_and_lease(void **state) {
    static const struct {
        const char *compare;
        bool holds;
    } cases[] = {{"'k', 'created', '=', 2", true}, {"'k', 'created', '>', 2", false},
                 {"'k', 'created', '<', 3", true}, {"'k', 'created', '!=', 2", false},
                 {"'k', 'lease', '=', 1", true},   {"'k', 'lease', '<', 1", false},
                 {"'k', 'lease', '>', 0", true},   {"'a', 'lease', '!=', 0", false},
                 {"'x', 'created', '=', 0", true}, {"'x', 'lease', '=', 0", true}};
    world_t *world = *state;
    char params[64];
    keys_put(world, "a k");
    apply(world, "lease_grant", "5000");
    apply(world, "put", "'k', 'v', {'lease': 1}");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        snprintf(params, sizeof params, "[[%s]], [], []", cases[i].compare);
        bool holds = strstr(query(world, "txn", params), "succeeded: true") != NULL;
        assert_int_equal(holds, cases[i].holds);
    }
}

static void grants_are_checked(void **state) {
    const sender_t user = {.kind = SENDER_USER, .key = {{1}}}, admin = {.kind = SENDER_LOCAL};
    world_t *world = *state;
    world_level(world, LEVEL_BOUNDS, true);
    world->sender = admin;
    apply(world, "user_add", "'u', {'write': ['w'], 'read': ['r'], 'keys': ['01" ZEROS "']}");
    world->sender = user;
    WRITE("delete_range", "'w/', 'w0'", "{deleted: 0, revision: 0}");
    WRITE("delete_range", "'w', false", "{deleted: 0, revision: 0}");
    WRITE("delete_range", "'w/', ''", "PERMISSION_DENIED");
    WRITE("delete_range", "'w', 'w0'", "PERMISSION_DENIED");
    WRITE("delete_range", "'r/a', 'r/b'", "PERMISSION_DENIED");
    WRITE("txn", "[], [], [['delete_range', ['r/a', false]]]", "PERMISSION_DENIED");
    WRITE("txn", "[], [['range', ['x', false]], ['put', ['w', '']]], []", "PERMISSION_DENIED");
    apply(world, "lease_grant", "5000");
    world->sender = admin;
    apply(world, "put", "'secret', 'v', {'lease': 1}");
    world->sender = user;
    READ("lease_get", "1, {'with_keys': true}", "PERMISSION_DENIED");
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_bounded_setup, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(full_pairs_have_created_version_and_lease),
        TEST(a_range_of_one_key_may_be_empty),
        TEST(a_whole_range_is_complete_or_refused),
        TEST(a_shallow_list_has_one_entry_for_each_subdirectory),
        TEST(a_shallow_list_pays_for_subdirectories_but_not_for_their_keys),
        TEST(lease_get_lists_the_keys_in_pages),
        TEST(delete_range_takes_any_bounds),
        TEST(delete_range_in_a_transaction_is_atomic),
        TEST(delete_range_respects_locks),
        TEST(put_keeps_the_value_or_the_lease),
        TEST(a_retry_gets_the_same_previous_pairs),
        TEST(reading_old_values_counts_against_the_budget),
        TEST(a_transaction_keeps_a_limited_amount_of_values),
        TEST(stored_previous_pairs_are_bounded),
        TEST(compares_see_created_and_lease),
        TEST(grants_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

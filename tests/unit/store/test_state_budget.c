/* test_state_budget.c: the work of an entry is bounded, in the same way on all nodes. */
#include <stdio.h>
#include <stdlib.h>

#include "store/state/internal.h"
#include "tests/support/message_random.h"
#include "tests/unit/store/state_helper.h"

#define WRITE "[\"put\", [\"w\", \"1\"]]"
#define TXN(operations) CALL("txn", "[], [" WRITE ", " operations "], []")
#define ONCE(operations, seq)                                                                      \
    CALL("txn", "[], [" WRITE ", " operations "], [], {\"client\": \"c\", \"seq\": " seq "}")
#define COUNT "[\"range\", [\"d/\", \"d0\", {\"limit\": 1}]]"
#define GET_LARGE "[\"get\", [\"large\"]]"
#define PUT_LARGE CALL("put", "\"large\", \"x\"*1048576")

static void requests_beyond_the_budget_are_refused_and_change_nothing(void **state) {
    world_t *world = *state;
    world_fill(world, "d/", 20000, "\"v\"");
    uint64_t revision = state_revision(world->state);
    world_add(world, TXN(COUNT), 50);
    world_add(world, ONCE(COUNT, "1"), 1);
    world_add(world, CALL("delete_tree", "\"d\""), 1);
    world_add(world, TXN("[\"get\", [\"d/000001\"]]"), 1); /* a cheap one is still served */
    world_add(world, CALL("put", "\"k\", \"v\""), 1);
    assert_string_equal(world_commit(world), "OK*2 UNAVAILABLE*50 OK*2");
    assert_int_equal(state_revision(world->state), revision + 4);
    assert_int_equal(state_keys(world->state), 20002);
    world_add(world, ONCE(COUNT, "1"), 1); /* the refusal was not stored */
    assert_string_equal(world_commit(world), "OK*1");
}

static void a_request_always_fits_on_its_own(void **state) {
    world_t *world = *state;
    world_apply(world, PUT_LARGE);
    world_add(world,
              TXN(GET_LARGE "," GET_LARGE "," GET_LARGE "," GET_LARGE "," GET_LARGE "," GET_LARGE
                            "," GET_LARGE "," GET_LARGE "," GET_LARGE "," GET_LARGE),
              2);
    assert_string_equal(world_commit(world), "OK*1 UNAVAILABLE*1");
    const buffer_t *last =
        &world->state->outcome; /* drax-etcd repeats it for as long as it takes */
    assert_non_null(memmem(last->data, last->size, "reason\1", 7));
}

static void refusals_cost_a_bounded_effort_too(void **state) {
    world_t *world = *state;
    world_apply(world, PUT_LARGE);
    world_flush(world);
    uint64_t effort = state_effort(world->state);
    world_add(world, TXN(GET_LARGE), 4000);
    assert_string_equal(world_commit(world), "OK*8 UNAVAILABLE*3992");
    assert_in_range(state_effort(world->state) - effort, 8u << 20, 24u << 20);
}

static void scans_that_find_nothing_count(void **state) {
    world_t *world = *state;
    world_add(world, CALL("delete_tree", "\"d\""), 2000);
    assert_string_equal(world_commit(world), "KEY_NOT_FOUND*1024 UNAVAILABLE*976");
}

/* Each lock writes the key's value again, and history keeps a copy of it. */
static void locks_of_large_values_count(void **state) {
    world_t *world = *state;
    char unlock[64];
    world_apply(world, PUT_LARGE);
    for (unsigned token = 1; token <= 100; token++) {
        snprintf(unlock, sizeof unlock, CALL("unlock", "\"large\", %u"), token);
        world_add(world, CALL("lock", "\"large\", {\"ttl_ms\": 1000, \"wait_ms\": 0}"), 1);
        world_add(world, unlock, 1);
    }
    const char *codes = world_commit(world);
    assert_ptr_equal(strstr(codes, "OK*8 UNAVAILABLE*1 LOCK_LOST*1"), codes);
    assert_in_range(state_overlay_bytes(world->state), 0, 12u << 20);
    assert_int_equal(world->state->meta.granted, 4);
    assert_int_equal(world->state->meta.leases, 0);
}

/* The request was applied earlier, so its retry must not get UNAVAILABLE. */
static void stored_answers_count_when_they_are_given_again(void **state) {
    world_t *world = *state;
    world_apply(world, PUT_LARGE);
    world_add(world, ONCE(GET_LARGE, "1"), 100);
    assert_string_equal(world_commit(world), "OK*8 TIMEOUT*92");
    assert_int_equal(state_revision(world->state), 2);
}

static void sign_count(void *hint) {
    ++*(unsigned *) hint;
}

static void an_older_cluster_applies_everything_and_feeds_the_watchdog(void **state) {
    world_t *world = *state;
    unsigned signs = 0;
    world_level(world, LEVEL_BOUNDS - 1, false);
    world_fill(world, "d/", 5000, "\"v\"");
    state_busy_set(world->state, sign_count, &signs);
    world_add(world, TXN("[\"list\", [\"d\", {\"keys_only\": true}]]"), 30);
    assert_string_equal(world_commit(world), "OK*30");
    assert_true(signs >= 30);
}

/* ---- deletions in a transaction ---- */

static void a_transaction_takes_no_memory_for_the_keys_it_deletes(void **state) {
    world_t *world = *state;
    char prefix[2010] = "a/";
    memset(prefix + 2, 'x', 2000);
    world_fill(world, prefix, 2000, "\"v\"");
    prefix[0] = 'b';
    world_fill(world, prefix, 2000, "\"v\"");
    world_flush(world);
    state_history_bound(world->state, 1u << 20);
    world_add(world,
              TXN("[\"put\", [\"a/before\", \"\"]], [\"delete_tree\", [\"a\"]], "
                  "[\"delete_tree\", [\"b\"]], [\"put\", [\"a/after\", \"\"]]"),
              1);
    assert_string_equal(world_commit(world), "OK*1");
    assert_in_range(state_overlay_bytes(world->state), 0, 1u << 20);
    assert_string_equal(
        world_query(world, CALL("range", "\"a\", \"c\", {\"keys_only\": true}")),
        "{pairs: [{key: \"a/after\", index: 4001}], count: 1, more: false, revision: 4001}");
    world_flush(world);
    assert_int_not_equal(world->state->tombstones.items[1]->number, 0);
    while (state_clears(world->state))
        assert_int_equal(state_clear(world->state, 1000), 0);
    world_flush(world);
    assert_false(world->state->meta.tombstones);
}

/* The outcome must match release 0.2.0, whose nodes apply the same entries. That release finds a
 * lock only in a complete step of 1,024 keys that is within the limit. */
static void too_many_keys_and_a_lock_fail_as_in_release_0_2(void **state) {
    world_t *world = *state;
    world_fill(world, "d/", LIMIT_TXN_KEYS + 1, "\"\"");
    world_apply(world, CALL("lock", "\"d/099328\", {\"ttl_ms\": 1000}"));
    assert_string_equal(world_apply(world, TXN("[\"delete_tree\", [\"d\"]]")), "TOO_LARGE");
    world_apply(world, CALL("lock", "\"d/099327\", {\"ttl_ms\": 1000}"));
    assert_string_equal(world_apply(world, TXN("[\"delete_tree\", [\"d\"]]")), "CANNOT_LOCK");
}

/* Deleted keys do not count against the budget, so they must not cause work again and again. */
static void deletions_pay_once_for_keys_that_are_gone(void **state) {
    world_t *world = *state;
    world_apply(world, CALL("lease_grant", "1000"));
    world_fill(world, "d/", 5000, "\"v\", {\"lease\": 1}");
    world_apply(world, CALL("lease_revoke", "1"));
    world_add(world, CALL("delete_tree", "\"c\""), 250);
    world_add(world, CALL("delete_tree", "\"d\""), 250);
    assert_string_equal(world_commit(world), "KEY_NOT_FOUND*500");
    assert_in_range(world->state->tombstones.skipped, 5000, 6000);
}

/* ---- all nodes decide alike ---- */

static void command_random(uint64_t *seed, char *out, size_t size) {
    static const char *const forms[] = {
        CALL("delete_tree", "\"%c\""),
        TXN("[\"delete_tree\", [\"%c\"]]"),
        TXN("[\"delete_tree\", [\"%c\"]], [\"range\", [\"\", \"\", {\"limit\": 2}]], "
            "[\"get\", [\"missing\"]]"),
        TXN("[\"range\", [\"%c\", \"\", {\"count_only\": true}]]"),
        TXN("[\"range\", [\"\", \"%c0\", {\"limit\": 100, \"reverse\": true}]]"),
        TXN("[\"list\", [\"%c\", {\"keys_only\": true}]]"),
        TXN("[\"put\", [\"%c/new\", \"\"]], [\"range\", [\"\", \"\", {\"limit\": 1}]]"),
        TXN("[\"txn\", [[[\"%c\", \"\", \"index\", \">\", 0]], [[\"list\", [\"a\"]]], []]]"),
        CALL("txn", "[[\"%c\", \"e\", \"value\", \"=\", \"v\"]], [" WRITE "], []"),
        CALL("lock", "\"%c/000100\", {\"ttl_ms\": 1000, \"wait_ms\": 0}"),
    };
    const char *form = forms[random_next(seed) % (sizeof forms / sizeof *forms)];
    const char *mark = strstr(form, "%c");
    snprintf(out, size, "%.*s%c%s", (int) (mark - form), form, (int) ('a' + random_next(seed) % 4),
             mark + 2);
}

static void block_random(world_t *world, uint64_t seed) {
    char command[512], prefix[] = "a/";
    prefix[0] = (char) ('a' + random_next(&seed) % 4);
    world_fill(world, prefix, (unsigned) (1 + random_next(&seed) % 400), "\"v\"");
    world_add(world, TXN(GET_LARGE), 7 + random_next(&seed) % 2);
    for (unsigned i = 0; i < 12; i++) {
        command_random(&seed, command, sizeof command);
        world_add(world, command, 1);
    }
}

/* One of the two states always deletes in bulk, has cached counts, and sometimes clears and
 * flushes. */
static void the_cost_does_not_depend_on_the_node(void **state) {
    world_t *world = *state, other;
    unsigned refusals = 0;
    world_open(&other, kv_in_memory());
    world_level(&other, LEVEL_BOUNDS, false);
    state_bulk_delete_set(other.state, 3);
    world_apply(world, PUT_LARGE);
    world_apply(&other, PUT_LARGE);
    for (uint64_t round = 1; round <= 60; round++) {
        world_query(&other, CALL("range", "\"\", \"\", {\"count_only\": true}"));
        block_random(world, round);
        block_random(&other, round);
        counts_free(&world->state->counts);
        const char *codes = world_commit(world);
        refusals += strstr(codes, "UNAVAILABLE") != NULL;
        assert_string_equal(world_commit(&other), codes);
        assert_int_equal(other.state->budget.cost, world->state->budget.cost);
        assert_int_equal(other.state->results.size, world->state->results.size);
        assert_memory_equal(other.state->results.data, world->state->results.data,
                            world->state->results.size);
        assert_true(state_digest(other.state) == state_digest(world->state));
        assert_int_equal(state_clear(other.state, 100), 0);
        if (round % 7 == 0)
            world_flush(&other);
    }
    assert_true(refusals > 10);
    world_close(&other);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_bounded_setup, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(requests_beyond_the_budget_are_refused_and_change_nothing),
        TEST(a_request_always_fits_on_its_own),
        TEST(refusals_cost_a_bounded_effort_too),
        TEST(scans_that_find_nothing_count),
        TEST(locks_of_large_values_count),
        TEST(stored_answers_count_when_they_are_given_again),
        TEST(an_older_cluster_applies_everything_and_feeds_the_watchdog),
        TEST(a_transaction_takes_no_memory_for_the_keys_it_deletes),
        TEST(too_many_keys_and_a_lock_fail_as_in_release_0_2),
        TEST(deletions_pay_once_for_keys_that_are_gone),
        TEST(the_cost_does_not_depend_on_the_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

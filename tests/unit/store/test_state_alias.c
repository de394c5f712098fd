/* test_state_alias.c: what an import from etcd needs: aliases of leases, and revision_raise. */
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "broker/message/block.h"
#include "store/state/internal.h"
#include "tests/support/old_block.h"
#include "tests/unit/store/state_helper.h"

/* The alias 'lease-id', and the aliases that are small numbers. */
#define NAMED "b'lease-id'"
#define SMALL(hex) "b'\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x" hex "'"

/* Also checks the derived records, as the scrub does. */
static void snapshot_install(world_t *from, world_t *to) {
    const history_source_t log = {from, world_entry};
    world_install(from, to, (transfer_t){.chunk_bytes = 4096, .history = &log, .scrub = true});
}

/* ---- aliases ---- */

static void an_alias_names_a_lease_until_it_ends(void **state) {
    world_t *world = *state, other;
    APPLY("'lease_grant', [1000, {'alias': " NAMED "}]", "{lease: 1, ttl_ms: 1000}");
    APPLY("'put', ['k', 'v', {'lease': " NAMED "}]", "{index: 1, revision: 1}");
    snapshot_install(world, &other);
    assert_string_equal(world_apply(&other, "'lease_grant', [1000, {'alias': " NAMED "}]"),
                        "KEY_EXISTS");
    assert_string_equal(
        world_query(&other, "'lease_get', [" NAMED "]"),
        "{lease: 1, alias: 'lease-id', ttl_ms: 1000, granted_ms: 1000, keys: 1, revision: 1}");
    assert_string_equal(world_query(&other, "'get', ['k']"),
                        "{key: \"k\", value: 'v', index: 1, revision: 1, ttl_ms: 1000, lease: 1}");
    world_close(&other);

    assert_int_equal(world_expire(world, world->time_ms + 1000), 1);
    APPLY("'lease_keepalive', [" NAMED "]", "LEASE_NOT_FOUND");
    APPLY("'lease_grant', [5, {'alias': " NAMED "}]", "{lease: 2, ttl_ms: 5}");
    APPLY("'lease_revoke', [2]", "{revision: 2}");
    snapshot_install(world, &other);
    assert_string_equal(
        world_query(&other, "'get', ['k', {'revision': 1, 'full': true}]"),
        "{key: \"k\", value: 'v', index: 1, created: 1, version: 1, revision: 2, lease: 1, "
        "alias: 'lease-id'}");
    world_close(&other);
}

static void numbers_and_aliases_never_collide(void **state) {
    world_t *world = *state;
    APPLY("'lease_grant', [9]", "{lease: 1, ttl_ms: 9}");
    APPLY("'lease_grant', [9, {'alias': " SMALL("01") "}]", "KEY_EXISTS");
    APPLY("'lease_grant', [9, {'alias': " SMALL("05") "}]", "{lease: 2, ttl_ms: 9}");
    /* etcd clients know the lease with the number 2 as 5, so 2 is free for them. */
    APPLY("'lease_keepalive', [" SMALL("02") "]", "LEASE_NOT_FOUND");
    APPLY("'lease_grant', [9, {'alias': " SMALL("02") "}]", "{lease: 3, ttl_ms: 9}");
    APPLY("'lease_keepalive', [" SMALL("02") "]", "{lease: 3, ttl_ms: 9}");
    APPLY("'lease_keepalive', [" SMALL("01") "]", "{lease: 1, ttl_ms: 9}");
    APPLY("'lease_grant', [9, {'alias': " SMALL("06") "}]", "{lease: 4, ttl_ms: 9}");
    APPLY("'lock', ['a', {'ttl_ms': 9}]", "{token: 10, lease: 10, revision: 1}");
    APPLY("'lock', ['b', {'ttl_ms': 9}]", "{token: 11, lease: 11, revision: 2}");
}

static void a_retry_must_name_the_same_alias(void **state) {
    world_t *world = *state;
    for (int i = 0; i < 2; i++)
        APPLY("'lease_grant', [9, {'alias': " NAMED ", 'client': 'c', 'seq': 1}]",
              "{lease: 1, ttl_ms: 9}");
    APPLY("'lease_grant', [9, {'client': 'c', 'seq': 1}]", "INVALID_ARGUMENT");
    APPLY("'lease_keepalive', [1, {'client': 'c', 'seq': 2}]", "{lease: 1, ttl_ms: 9}");
    APPLY("'lease_keepalive', [" SMALL("01") ", {'client': 'c', 'seq': 2}]", "INVALID_ARGUMENT");
}

static void a_large_lease_is_counted_ahead_by_its_alias(void **state) {
    world_t *world = *state;
    buffer_t revoke = {0}, command = {0}, block = {0};
    request_t request;
    rpc_error_t error;
    deletion_t deletion;
    state_applied_t applied;
    state_bulk_delete_set(world->state, 2);
    world_apply(world, "'lease_grant', [9, {'alias': " NAMED "}]");
    world_fill(world, "k", 100, "\"v\", {\"lease\": 1}");
    call_pack(&revoke, "'lease_revoke', [" NAMED "]");
    assert_int_equal(request_decode((slice_t){revoke.data, revoke.size}, &request, &error), 0);
    assert_true(request_deletion(&request, &deletion));
    count_ahead_write(&command, &deletion);
    block_begin(&block, WORLD_NODE, 1, world->seq + 1, world->seq, 1);
    block_add(&block, (slice_t){command.data, command.size});
    world->seq++;
    assert_int_equal(world_block(world, &block, &applied), 0);
    assert_non_null(world->state->precount);
    assert_int_equal(world->state->precount->lease, 1);
    world_apply(world, "'lease_revoke', [" NAMED "]");
    assert_int_equal(state_keys(world->state), 0);
    buffer_free(&revoke);
    buffer_free(&command);
    buffer_free(&block);
}

/* ---- revision_raise ---- */

/* The number of changes from this revision on, or -1 if it is compacted. */
static int changes_count(world_t *world, uint64_t from) {
    history_query_t query = {.filter = {.keys = FILTER_PREFIX, .key = {(const uint8_t *) "k", 1}},
                             .from = from,
                             .bytes = SIZE_MAX,
                             .scan_bytes = SIZE_MAX};
    history_page_t page;
    buffer_t events = {0};
    int rc = state_history(world->state, &query, &(history_source_t){world, world_entry}, &events,
                           &page);
    buffer_free(&events);
    if (rc == DRAX_ECOMPACTED)
        return -1;
    assert_int_equal(rc, 0);
    assert_int_equal(page.next, state_revision(world->state) + 1);
    return (int) page.count;
}

static void raised_check(world_t *world) {
    static const struct {
        uint64_t from;
        int count;
    } cases[] = {{1, 3}, {2, 2}, {500, 2}, {1001, 2}, {1002, 1}, {3001, 1}, {3002, 0}, {9000, 0}};
    world_flush(world);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(changes_count(world, cases[i].from), cases[i].count);
    QUERY("'get', ['k', {'revision': 1000}]", "{key: \"k\", value: '1', index: 1, revision: 9000}");
    QUERY("'get', ['k', {'revision': 2500}]",
          "{key: \"k\", value: '2', index: 1001, revision: 9000}");
}

static void the_history_passes_over_skipped_revisions(void **state) {
    world_t *world = *state, other;
    state_history_keep(world->state, 1u << 20, 10);
    world_apply(world, "'put', ['k', '1']");
    /* One record that begins with a skip, and has two more between its changes. */
    world_add(world, "'revision_raise', [1000]", 1);
    world_add(world, "'put', ['k', '2']", 1);
    world_add(world, "'revision_raise', [2000]", 1);
    world_add(world, "'revision_raise', [3000]", 1);
    world_add(world, "'put', ['k', '3']", 1);
    assert_string_equal(world_commit(world), "OK*5");
    APPLY("'revision_raise', [9000]", "{revision: 9000}");
    APPLY("'revision_raise', [5]", "{revision: 9000}");
    raised_check(world);
    snapshot_install(world, &other);
    state_history_keep(other.state, 1u << 20, 10);
    raised_check(&other);
    world_close(&other);

    for (int i = 0; i < 10; i++)
        world_apply(world, "'put', ['k', '4']");
    world_flush(world);
    assert_int_equal(changes_count(world, 9000), -1);
    assert_int_equal(changes_count(world, 9001), 10);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_past_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_alias_names_a_lease_until_it_ends),
        TEST(numbers_and_aliases_never_collide),
        TEST(a_retry_must_name_the_same_alias),
        TEST(a_large_lease_is_counted_ahead_by_its_alias),
        TEST(the_history_passes_over_skipped_revisions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_state_past.c: previous pairs in the history, reads at an older revision, and compact. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "store/state/internal.h"
#include "tests/unit/store/state_helper.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

/* One page of the events of `prefix` as text, with its `next`; or COMPACTED with that. */
static const char *events_of(world_t *world, const char *prefix, event_form_t form, uint64_t from) {
    static char text[2048];
    history_source_t source = {world, world_entry};
    history_query_t query = {
        .filter = {FILTER_PREFIX, {(const uint8_t *) prefix, strlen(prefix)}, {NULL, 0}, form},
        .from = from,
        .bytes = SIZE_MAX,
        .scan_bytes = SIZE_MAX};
    history_page_t page;
    buffer_t events = {0}, outcome = {0};
    int rc = state_history(world->state, &query, &source, &events, &page);
    assert_true(rc == 0 || rc == DRAX_ECOMPACTED);
    pack_nil(&outcome);
    pack_array(&outcome, page.count);
    buffer_append(&outcome, events.data, events.size);
    outcome_text(&world->text, (slice_t){outcome.data, outcome.size});
    snprintf(text, sizeof text, "%s %u", rc ? "COMPACTED" : (const char *) world->text.data,
             (unsigned) page.next);
    buffer_free(&events);
    buffer_free(&outcome);
    return text;
}

static void values_put(world_t *world, const char *prefix, unsigned count, size_t bytes) {
    char *command = malloc(bytes + 128);
    assert_non_null(command);
    for (unsigned i = 0; i < count; i++) {
        size_t at = (size_t) snprintf(command, 100, "[0, 1, \"put\", [\"%s%02u\", \"", prefix, i);
        memset(command + at, 'v', bytes);
        memcpy(command + at + bytes, "\"]]", 4);
        world_apply(world, command);
    }
    free(command);
}

/* ---- events ---- */

#define K_1 "{value: '1', index: 1, created: 1, version: 1}"
#define K_2 "{value: '2', index: 2, created: 1, version: 2, lease: 1}"

static void events_have_full_and_previous_pairs(void **state) {
    world_t *world = *state;
    for (uint64_t bulk_keys = 1; bulk_keys <= 2; bulk_keys++) {
        world_teardown(state);
        world_past_setup(state);
        state_bulk_delete_set(world->state, bulk_keys);
        world_apply(world, "'lease_grant', [100]");
        world_apply(world, "'put', ['k', '1']");
        world_flush(world);
        world_apply(world, "'put', ['k', '2', {'lease': 1}]");
        assert_int_equal(world_expire(world, 5000), 1);
        assert_string_equal(
            events_of(world, "", EVENT_PREVIOUS, 1),
            "[{type: \"put\", key: \"k\", value: '1', index: 1, created: 1, version: 1, "
            "previous: nil}, {type: \"put\", key: \"k\", value: '2', index: 2, created: 1, "
            "version: 2, lease: 1, previous: " K_1 "}, "
            "{type: \"expire\", key: \"k\", index: 3, previous: " K_2 "}] 4");
        assert_string_equal(events_of(world, "", EVENT_PLAIN, 2),
                            "[{type: \"put\", key: \"k\", value: '2', index: 2}, "
                            "{type: \"expire\", key: \"k\", index: 3}] 4");
    }
}

static void a_page_ends_before_a_revision_that_lacks_a_previous_pair(void **state) {
    world_t *world = *state;
    state_history_previous_set(world->state, false);
    world_apply(world, "'put', ['a/k', '1']");
    world_apply(world, "'txn', [[], [['put', ['a/new', '1']], ['put', ['a/k', '2']]], []]");
    state_history_previous_set(world->state, true);
    world_apply(world, "'put', ['b', '1']");
    assert_string_equal(events_of(world, "a/", EVENT_PREVIOUS, 1),
                        "[{type: \"put\", key: \"a/k\", value: '1', index: 1, created: 1, "
                        "version: 1, previous: nil}] 2");
    assert_string_equal(events_of(world, "a/", EVENT_PREVIOUS, 2), "COMPACTED 3");
    assert_string_equal(events_of(world, "c/", EVENT_PREVIOUS, 1), "[] 4");
    assert_non_null(strstr(events_of(world, "a/", EVENT_FULL, 2), "version: 2}] 4"));
    QUERY("'get', ['a/k', {'revision': 1}]", "COMPACTED {compacted: 2}");
    QUERY("'range', ['a', 'b', {'revision': 1}]", "COMPACTED {compacted: 2}");
    QUERY("'get', ['b', {'revision': 2}]", "KEY_NOT_FOUND");
}

/* Release 0.2.0 must still be able to read the history. */
static void nothing_more_is_kept_before_cluster_version_2(void **state) {
    world_t *world = *state;
    world_close(world);
    world_past_open(world);
    state_bulk_delete_set(world->state, 1);
    world_apply(world, "'put', ['a/k', '1']");
    world_apply(world, "'delete_tree', ['a']");
    assert_int_equal(state_clear(world->state, 10), 0);
    world_level(world, LEVEL_BOUNDS, false);
    assert_string_equal(events_of(world, "", EVENT_FULL, 1), "COMPACTED 2");
    assert_string_equal(events_of(world, "", EVENT_PREVIOUS, 2), "COMPACTED 3");
    QUERY("'get', ['a/k', {'revision': 1}]", "COMPACTED {compacted: 2}");
}

static void an_entry_keeps_a_bounded_amount_of_previous_values(void **state) {
    world_t *world = *state;
    for (uint64_t bulk_keys = 1; bulk_keys <= 100; bulk_keys += 99) {
        world_teardown(state);
        world_past_setup(state);
        state_bulk_delete_set(world->state, bulk_keys);
        state_history_keep(world->state, 25000, 1);
        values_put(world, "a/", 8, 10000);
        world_apply(world, "'put', ['b', '1']");
        world_flush(world); /* the puts are trimmed, so the history does not need their values */
        state_history_keep(world->state, 25000, 100);
        APPLY("'delete_tree', ['a']", "{deleted: 8, revision: 10}");
        assert_int_equal(state_clear(world->state, 10), 0);
        assert_in_range(state_history_status(world->state).bytes, 1, 25000);
        assert_string_equal(events_of(world, "a/", EVENT_PREVIOUS, 10), "COMPACTED 11");
        assert_non_null(strstr(events_of(world, "a/", EVENT_PLAIN, 10), "a/07"));
        QUERY("'range', ['a/', 'a0', {'revision': 9}]", "COMPACTED {compacted: 10}");
        QUERY("'range', ['b', '', {'revision': 8, 'count_only': true}]",
              "{pairs: [], count: 0, more: false, revision: 10}");
    }
}

/* ---- reads ---- */

static unsigned random_below(uint64_t *seed, unsigned bound) {
    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned) (*seed >> 33) % bound;
}

/* In each call, K stands for a random key, D for a directory, L for a recent lease, and N for a
 * number. */
static const char *const writes[] = {
    "'put', ['K', 'N']",
    "'put', ['K', 'N']",
    "'put', ['K', 'N', {'ttl_ms': 30}]",
    "'put', ['K', 'N', {'lease': L}]",
    "'put', ['K', 'N', {'lease': L}]",
    "'txn', [[], [['put', ['K', 'N']], ['put', ['K', 'N']], ['put', ['K', '']]], []]",
    "'txn', [[], [['put', ['K', 'N']], ['delete_tree', ['D']], ['put', ['K', 'N']]], []]",
    "'txn', [[], [['put', ['K', 'N']], ['delete', ['K']]], []]",
    "'delete', ['K']",
    "'delete_range', ['K', 'K']",
    "'lease_grant', [200]",
    "'lease_revoke', [L]",
    "'lock', ['K', {'ttl_ms': 40, 'value': 'N'}]",
};

/* Each lacks the end of its options. */
static const char *const reads[] = {
    "'range', ['', '', {'full': true",
    "'range', ['a/2', 'b/3', {'limit': 2",
    "'range', ['a/1', '', {'limit': 3, 'reverse': true, 'keys_only': true, 'full': true",
    "'range', ['b', 'c', {'count_only': true",
    "'range', ['', 'b', {'limit': 1, 'count': false",
    "'range', ['a/1', false, {'full': true",
    "'range', ['b/2', false, {'keys_only': true",
};

static const char *write_random(const world_t *world, uint64_t *seed) {
    static char call[256];
    size_t size = 0;
    for (const char *at = writes[random_below(seed, COUNT(writes))]; *at; at++) {
        unsigned number = random_below(seed, 1000), granted = (unsigned) world->state->meta.granted;
        char directory = (char) ('a' + number % 2), *to = call + size;
        size +=
            (size_t) (*at == 'K'   ? snprintf(to, 16, "%c/%u", directory, number / 2 % 6)
                      : *at == 'D' ? snprintf(to, 16, "%c", directory)
                      : *at == 'L' ? snprintf(to, 16, "%u", granted > 1 ? granted - number % 2 : 1)
                      : *at == 'N' ? snprintf(to, 16, "%u", number)
                                   : snprintf(to, 16, "%c", *at));
    }
    return call;
}

/* The answer to a read at `revision` (0: now), without the store's revision. Free it. */
static char *read_text(world_t *world, size_t read, uint64_t revision) {
    char call[256];
    if (revision)
        snprintf(call, sizeof call, "%s, 'revision': %u}]", reads[read], (unsigned) revision);
    else
        snprintf(call, sizeof call, "%s}]", reads[read]);
    char *text = strdup(world_query(world, call));
    assert_non_null(text);
    char *end = strstr(text, "revision: ");
    assert_non_null(end);
    *end = '\0';
    return text;
}

#define REVISIONS 120u

typedef char *answers_t[REVISIONS + 1][COUNT(reads)];

static void answers_check(world_t *world, answers_t answers) {
    for (uint64_t revision = 1; revision <= state_revision(world->state); revision++) {
        for (size_t read = 0; read < COUNT(reads); read++) {
            char *text = read_text(world, read, revision);
            assert_string_equal(text, answers[revision][read]);
            free(text);
        }
    }
}

static void step_random(world_t *world, uint64_t *seed) {
    unsigned what = random_below(seed, 20);
    if (what == 0)
        world_flush(world);
    else if (what == 1)
        assert_int_equal(state_clear(world->state, 2), 0);
    else if (what < 4)
        world_expire(world, world->time_ms + 20);
    else
        world_apply(world, write_random(world, seed));
}

/* Opens `to` as a follower does after it has received a snapshot. */
static void snapshot_install(world_t *from, world_t *to) {
    const history_source_t log = {from, world_entry};
    world_install(from, to, (transfer_t){.chunk_bytes = 4096, .history = &log});
}

static void seed_check(world_t *world, uint64_t seed) {
    answers_t answers = {{0}};
    world_t other;
    kv_t *kv;
    state_bulk_delete_set(world->state, seed % 2 ? 2 : 1000);
    for (uint64_t revision = 0; revision < REVISIONS; revision = state_revision(world->state)) {
        step_random(world, &seed);
        if (state_revision(world->state) > revision)
            for (size_t read = 0; read < COUNT(reads); read++)
                answers[revision + 1][read] = read_text(world, read, 0);
    }
    answers_check(world, answers);
    snapshot_install(world, &other);
    answers_check(&other, answers);
    world_close(&other);
    assert_int_equal(state_pin(world->state, &kv), 0); /* as for a long read, or after a restart */
    world_open(&other, kv);
    answers_check(&other, answers);
    world_close(&other);
    for (size_t i = 0; i < (REVISIONS + 1) * COUNT(reads); i++)
        free(answers[i / COUNT(reads)][i % COUNT(reads)]);
}

static void a_read_at_a_revision_gives_what_a_read_gave_then(void **state) {
    for (uint64_t seed = 1; seed <= 6; seed++) {
        world_teardown(state);
        world_past_setup(state);
        seed_check(*state, seed);
    }
}

static void a_get_at_a_revision_names_a_lease_that_has_ended(void **state) {
    world_t *world = *state;
    world_apply(world, "'lease_grant', [100]");
    world_apply(world, "'put', ['k', '1', {'lease': 1}]");
    QUERY("'get', ['k', {'revision': 1}]",
          "{key: \"k\", value: '1', index: 1, revision: 1, lease: 1}");
    world_apply(world, "'lease_revoke', [1]");
    QUERY("'get', ['k', {'revision': 1, 'full': true}]",
          "{key: \"k\", value: '1', index: 1, created: 1, version: 1, revision: 2, lease: 1}");
    QUERY("'get', ['k', {'revision': 2}]", "KEY_NOT_FOUND");
    QUERY("'get', ['k', {'revision': 3}]", "INVALID_ARGUMENT {revision: 2}");
}

static void large_values_come_in_the_same_pages_as_then(void **state) {
    world_t *world = *state;
    values_put(world, "a/", 12, 300000);
    char *then = read_text(world, 0, 0);
    assert_non_null(strstr(then, "count: 12, more: true"));
    values_put(world, "a/", 2, 1);
    world_apply(world, "'delete_range', ['a/03', '']");
    char *now = read_text(world, 0, 12);
    assert_string_equal(now, then);
    free(now);
    free(then);
}

static void a_range_with_many_later_keys_interrupts_a_read(void **state) {
    world_t *world = *state;
    buffer_t bytes = {0}, out = {0};
    request_t request;
    rpc_error_t error;
    world_apply(world, "'put', ['b', '1']");
    world_fill(world, "a/", 2000, "\"1\"");
    call_pack(&bytes, "'range', ['a/', 'a0', {'revision': 1}]");
    assert_int_equal(request_decode((slice_t){bytes.data, bytes.size}, &request, &error), 0);
    assert_true(request_scans(&request));
    uint64_t before = state_effort(world->state);
    assert_int_equal(state_query_slice(world->state, &request, 0, 200000, &out), DRAX_EBUDGET);
    assert_in_range(state_effort(world->state) - before, 200000, 400000);
    assert_int_equal(out.size, 0);
    buffer_free(&bytes);
    buffer_free(&out);
}

static void only_a_transaction_without_writes_reads_the_past(void **state) {
    world_t *world = *state;
    world_apply(world, "'put', ['k', '1']");
    world_apply(world, "'put', ['k', '2']");
    QUERY("'txn', [[], [['get', ['k', {'revision': 1}]]], []]",
          "{succeeded: true, results: [{key: \"k\", value: '1', index: 1, revision: 2}], "
          "revision: 2}");
    APPLY("'txn', [[], [['put', ['k', '3']], ['get', ['k', {'revision': 1}]]], []]",
          "INVALID_ARGUMENT {requested: 1}");
    assert_int_equal(state_revision(world->state), 2);
}

static void the_digest_does_not_depend_on_what_is_kept(void **state) {
    world_t *world = *state;
    world_t other;
    uint64_t seed = 7, same = 7;
    world_past_open(&other);
    world_level(&other, LEVEL_BOUNDS, false);
    state_history_previous_set(other.state, false);
    state_history_keep(other.state, 100, 5);
    for (int i = 0; i < 500; i++) {
        step_random(world, &seed);
        step_random(&other, &same);
        assert_int_equal(state_digest(world->state), state_digest(other.state));
    }
    char *outcome = strdup(world_apply(world, "'compact', [2]"));
    assert_string_equal(world_apply(&other, "'compact', [2]"), outcome);
    free(outcome);
    world_close(&other);
}

/* ---- compact ---- */

static void floor_check(world_t *world) {
    assert_int_equal(state_history_first(world->state), 3);
    QUERY("'get', ['k00', {'revision': 2}]", "COMPACTED {compacted: 3}");
    QUERY("'range', ['', '', {'revision': 3, 'count_only': true}]",
          "{pairs: [], count: 3, more: false, revision: 5}");
    QUERY("'watch', ['k00', {'from': 2}]", "COMPACTED {compacted: 3}");
    assert_string_equal(events_of(world, "k02", EVENT_PLAIN, 2), "COMPACTED 3");
    assert_string_equal(events_of(world, "k02", EVENT_PLAIN, 3),
                        "[{type: \"put\", key: \"k02\", value: 'v', index: 3}] 6");
    APPLY("'compact', [3]", "COMPACTED {compacted: 3}");
}

static void compact_sets_a_floor_that_a_snapshot_carries(void **state) {
    world_t *world = *state, other;
    values_put(world, "k", 5, 1);
    APPLY("'compact', [6]", "INVALID_ARGUMENT {revision: 5}");
    APPLY("'compact', [3, {'client': 'c', 'seq': 1}]", "{revision: 5}");
    APPLY("'compact', [3, {'client': 'c', 'seq': 1}]", "{revision: 5}");
    APPLY("'compact', [4, {'client': 'c', 'seq': 1}]", "INVALID_ARGUMENT");
    floor_check(world);
    snapshot_install(world, &other);
    assert_int_equal(world->state->oldest.first, 3); /* the flush has dropped the older records */
    floor_check(world);
    floor_check(&other);
    world_close(&other);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_past_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(events_have_full_and_previous_pairs),
        TEST(a_page_ends_before_a_revision_that_lacks_a_previous_pair),
        TEST(nothing_more_is_kept_before_cluster_version_2),
        TEST(an_entry_keeps_a_bounded_amount_of_previous_values),
        TEST(a_read_at_a_revision_gives_what_a_read_gave_then),
        TEST(a_get_at_a_revision_names_a_lease_that_has_ended),
        TEST(large_values_come_in_the_same_pages_as_then),
        TEST(a_range_with_many_later_keys_interrupts_a_read),
        TEST(only_a_transaction_without_writes_reads_the_past),
        TEST(the_digest_does_not_depend_on_what_is_kept),
        TEST(compact_sets_a_floor_that_a_snapshot_carries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_state_range_tombstones.c: keys that are deleted in bulk do not exist, whether or not their
 * records have been removed yet. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "broker/message/block.h"
#include "store/state/internal.h"
#include "store/state/snapshot.h"
#include "tests/support/message_random.h"
#include "tests/support/old_block.h"
#include "tests/unit/store/state_helper.h"

#define ROUNDS 6
#define STEPS 600
#define KEYS 9u

static const char all[] = "[0, 1, \"range\", [\"\", \"\"]]";

/* ---- a state that deletes in bulk, and a twin that deletes key by key ---- */

typedef struct pair {
    temp_dir_t dir;
    world_t bulk, twin;
    uint64_t seed;
} pair_t;

static void bulk_state_open(pair_t *self, bool create) {
    uint64_t seq = self->bulk.seq;
    world_open(&self->bulk, kv_on_disk(self->dir.path, create));
    state_bulk_delete_set(self->bulk.state, 1 + random_next(&self->seed) % 4);
    self->bulk.seq = seq;
}

static void pair_open(pair_t *self, uint64_t seed) {
    *self = (pair_t){.seed = seed};
    temp_dir_make(&self->dir);
    bulk_state_open(self, true);
    world_open(&self->twin, kv_in_memory());
    state_bulk_delete_set(self->twin.state, UINT64_MAX);
}

static void pair_close(pair_t *self) {
    world_close(&self->bulk);
    world_close(&self->twin);
    temp_dir_remove(&self->dir);
}

static unsigned roll(pair_t *self, unsigned sides) {
    return (unsigned) (random_next(&self->seed) % sides);
}

static void key_random(pair_t *self, char out[16]) {
    static const char *const directories[] = {"", "a/", "a/b/", "a0", "c/"};
    snprintf(out, 16, "%s%u", directories[roll(self, 5)], roll(self, KEYS));
}

static void directory_random(pair_t *self, char out[16]) {
    static const char *const names[] = {"a", "a/b", "c", "a/3"};
    snprintf(out, 16, "%s", names[roll(self, 4)]);
}

/* One of the most recent leases, which may have ended. */
static unsigned lease_random(pair_t *self) {
    unsigned granted = (unsigned) self->twin.state->meta.granted;
    return (granted > 5 ? granted - 5 : 1) + roll(self, 6);
}

/* A random write that is also allowed in a transaction. */
static int write_random(pair_t *self, char *out, size_t size) {
    char key[16], end[16], directory[16];
    key_random(self, key);
    key_random(self, end);
    directory_random(self, directory);
    unsigned lease = lease_random(self);
    switch (roll(self, 10)) {
    case 8:
        return snprintf(out, size, "\"delete_range\", [\"%s\", \"%s\", {\"previous\": true}]", key,
                        roll(self, 8) ? end : "");
    case 9:
        return snprintf(out, size,
                        "\"put\", [\"%s\", \"\", {\"keep_value\": true, \"keep_lease\": true}]",
                        key);
    case 0:
        return snprintf(out, size, "\"delete\", [\"%s\"]", key);
    case 1:
        return snprintf(out, size, "\"delete_tree\", [\"%s\"]", directory);
    case 2:
        return snprintf(out, size, "\"put\", [\"%s\", \"t\", {\"ttl_ms\": %u}]", key,
                        1 + roll(self, 60));
    case 3:
    case 4:
        return snprintf(out, size, "\"put\", [\"%s\", \"l\", {\"lease\": %u}]", key, lease);
    case 5:
        return snprintf(out, size, "\"atomic_put\", [\"%s\", \"n\", nil]", key);
    default:
        return snprintf(out, size, "\"put\", [\"%s\", \"v%u\"]", key, roll(self, 100));
    }
}

static void command_random(pair_t *self, char *out, size_t size) {
    char write[128], other[128], key[16];
    key_random(self, key);
    switch (roll(self, 16)) {
    case 0:
        snprintf(out, size, "[0, 1, \"lease_grant\", [%u]]", 20 + roll(self, 200));
        return;
    case 1:
        snprintf(out, size, "[0, 1, \"lease_revoke\", [%u]]", lease_random(self));
        return;
    case 2:
        snprintf(out, size, "[0, 1, \"lock\", [\"%s\", {\"ttl_ms\": 30, \"wait_ms\": 0}]]", key);
        return;
    case 3:
        write_random(self, write, sizeof write);
        write_random(self, other, sizeof other);
        snprintf(out, size, "[0, 1, \"txn\", [[], [[%s], [%s]], []]]", write, other);
        return;
    default:
        write_random(self, write, sizeof write);
        snprintf(out, size, "[0, 1, %s]", write);
    }
}

static void query_same(pair_t *self, const char *query) {
    char *expected = strdup(world_query(&self->twin, query));
    assert_string_equal(world_query(&self->bulk, query), expected);
    free(expected);
}

static void same(pair_t *self) {
    char query[128], key[16], directory[16];
    state_t *state = self->bulk.state, *twin = self->twin.state;
    assert_true(state_digest(state) == state_digest(twin));
    assert_int_equal(state_keys(state), state_keys(twin));
    assert_int_equal(state_revision(state), state_revision(twin));
    assert_int_equal(state_has_expiries(state), state_has_expiries(twin));
    key_random(self, key);
    directory_random(self, directory);
    snprintf(query, sizeof query, "[0, 1, \"get\", [\"%s\"]]", key);
    query_same(self, query);
    snprintf(query, sizeof query, "[0, 1, \"list\", [\"%s\", {\"after\": \"%s\"}]]", directory,
             key);
    query_same(self, query);
    snprintf(query, sizeof query, "[0, 1, \"range\", [\"%s\", \"\", {\"limit\": 3}]]", key);
    query_same(self, query);
    snprintf(query, sizeof query, "[0, 1, \"range\", [\"\", \"%s\", {\"reverse\": true}]]", key);
    query_same(self, query);
    snprintf(query, sizeof query, "[0, 1, \"lease_get\", [%u, {\"with_keys\": true}]]",
             lease_random(self));
    query_same(self, query);
    snprintf(query, sizeof query, "[0, 1, \"list\", [\"%s\", {\"shallow\": true}]]",
             roll(self, 2) ? directory : "");
    query_same(self, query);
    snprintf(query, sizeof query, "[0, 1, \"watch_tree\", [\"%s\"]]", directory);
    query_same(self, query);
}

/* An entry with one command that changes nothing. */
static void nothing_apply(world_t *world, const deletion_t *counted) {
    buffer_t block = {0}, command = {0};
    state_applied_t applied;
    if (counted)
        count_ahead_write(&command, counted);
    else
        pack_bin(&command, "", 0);
    block_begin(&block, WORLD_NODE, 1, world->seq + 1, world->seq, 1);
    block_add(&block, (slice_t){command.data, command.size});
    world->seq++;
    assert_int_equal(world_block(world, &block, &applied), 0);
    assert_false(applied.skipped || applied.changed);
    buffer_free(&block);
    buffer_free(&command);
}

/* Announces the deletion of a directory or a lease. Only one of the two states counts its keys. */
static void count_ahead(pair_t *self) {
    char directory[16];
    bool ready;
    directory_random(self, directory);
    deletion_t deletion = {.directory = {(const uint8_t *) directory, strlen(directory)}};
    if (roll(self, 2))
        deletion = (deletion_t){.lease = lease_random(self)};
    assert_int_equal(state_count_ahead(self->bulk.state, &deletion, UINT64_MAX, &ready), 0);
    nothing_apply(&self->bulk, &deletion);
    nothing_apply(&self->twin, NULL);
}

/* Applies the same expiry entry to both states, although only one would count the keys first. */
static void expire(pair_t *self) {
    buffer_t block = {0};
    state_applied_t applied;
    size_t count;
    assert_int_equal(state_expire_block(self->twin.state, self->twin.time_ms, 0, &block, &count),
                     0);
    assert_int_equal(world_block(&self->twin, &block, &applied), 0);
    assert_int_equal(world_block(&self->bulk, &block, &applied), 0);
    buffer_free(&block);
}

/* Does random background work between two entries, which must not change anything. */
static void between(pair_t *self) {
    if (roll(self, 2) == 0)
        assert_int_equal(state_precount(self->bulk.state), 0);
    if (roll(self, 4) == 0)
        assert_int_equal(state_clear(self->bulk.state, 1 + roll(self, 5)), 0);
    if (roll(self, 30) == 0)
        world_flush(&self->bulk);
    if (roll(self, 100) == 0) {
        world_flush(&self->bulk);
        world_close(&self->bulk);
        bulk_state_open(self, false);
    }
}

static void both_apply(pair_t *self, const char *command) {
    char *expected = strdup(world_apply(&self->twin, command));
    assert_string_equal(world_apply(&self->bulk, command), expected);
    free(expected);
}

/* Counts a range ahead, and deletes it after some other commands. */
static void counted_range_delete(pair_t *self) {
    char start[16], end[16], command[512];
    key_random(self, start);
    key_random(self, end);
    const deletion_t deletion = {.is_range = true,
                                 .start = {(const uint8_t *) start, strlen(start)},
                                 .end = {(const uint8_t *) end, strlen(end)}};
    precount_destroy(&self->bulk.state->precount); /* a node counts for one deletion at a time */
    nothing_apply(&self->bulk, &deletion);
    nothing_apply(&self->twin, NULL);
    assert_non_null(self->bulk.state->precount);
    for (unsigned i = roll(self, 4); i > 0; i--) {
        assert_int_equal(state_precount(self->bulk.state), 0);
        command_random(self, command, sizeof command);
        both_apply(self, command);
    }
    snprintf(command, sizeof command, "[0, 1, \"delete_range\", [\"%s\", \"%s\"]]", start, end);
    both_apply(self, command);
}

static void pair_step(pair_t *self) {
    char command[512];
    self->bulk.time_ms = ++self->twin.time_ms;
    if (roll(self, 8) == 0)
        expire(self);
    if (roll(self, 8) == 0)
        count_ahead(self);
    if (roll(self, 40) == 0)
        counted_range_delete(self);
    command_random(self, command, sizeof command);
    both_apply(self, command);
}

/* Checks that a snapshot has the same contents as the state. */
static void snapshot_same(pair_t *self) {
    world_t copy;
    world_install(&self->bulk, &copy, (transfer_t){.chunk_bytes = 1000});
    copy.time_ms = self->twin.time_ms;
    assert_true(state_digest(copy.state) == state_digest(self->twin.state));
    assert_string_equal(world_query(&copy, all), world_query(&self->twin, all));
    world_close(&copy);
}

static size_t pairs_count(state_t *state) {
    size_t count = 0;
    kv_iterator_t *at = kv_iterator_new(state->kv);
    assert_non_null(at);
    for (kv_iterator_seek(at, (slice_t){(const uint8_t *) "", 1}); kv_iterator_valid(at);
         kv_iterator_next(at))
        count += strchr("bdgklnoptuwx", kv_iterator_key(at).data[0]) != NULL;
    kv_iterator_destroy(&at);
    return count;
}

/* Checks that no records are left over after clearing. */
static void cleared_same(pair_t *self) {
    while (state_clears(self->bulk.state))
        assert_int_equal(state_clear(self->bulk.state, 1 + roll(self, 9)), 0);
    same(self);
    world_flush(&self->bulk);
    world_flush(&self->twin);
    assert_int_equal(pairs_count(self->bulk.state), pairs_count(self->twin.state));
}

static void bulk_deletion_matches_deleting_key_by_key(void **state) {
    (void) state;
    size_t bulk_deleted = 0;
    for (uint64_t round = 1; round <= ROUNDS; round++) {
        pair_t pair;
        pair_open(&pair, round);
        for (int i = 0; i < STEPS; i++) {
            pair_step(&pair);
            bulk_deleted += state_clears(pair.bulk.state);
            same(&pair);
            between(&pair);
        }
        snapshot_same(&pair);
        cleared_same(&pair);
        pair_close(&pair);
    }
    assert_in_range(bulk_deleted, ROUNDS * STEPS / 20, ROUNDS * STEPS);
}

/* Some of the lease's keys are written again or detached from it after they were counted. */
static void a_lease_that_changes_is_counted_again(void **state) {
    (void) state;
    for (uint64_t round = 1; round <= 40; round++) {
        pair_t pair;
        char command[96];
        pair_open(&pair, round);
        both_apply(&pair, "[0, 1, \"lease_grant\", [60000]]");
        for (unsigned i = 0; i < 30; i++) {
            snprintf(command, sizeof command, "[0, 1, \"put\", [\"%u\", \"v\", {\"lease\": 1}]]",
                     i);
            both_apply(&pair, command);
        }
        nothing_apply(&pair.bulk, &(deletion_t){.lease = 1});
        nothing_apply(&pair.twin, NULL);
        for (unsigned i = 0; i < 10; i++) {
            static const char *const writes[] = {"\"delete\", [\"%u\"]", "\"put\", [\"%u\", \"w\"]",
                                                 "\"put\", [\"%u\", \"w\", {\"lease\": 1}]"};
            char write[64];
            snprintf(write, sizeof write, writes[roll(&pair, 3)], roll(&pair, 40));
            snprintf(command, sizeof command, "[0, 1, %s]", write);
            both_apply(&pair, command);
            assert_int_equal(state_precount(pair.bulk.state), 0);
        }
        both_apply(&pair, "[0, 1, \"lease_revoke\", [1]]");
        same(&pair);
        pair_close(&pair);
    }
}

/* A transaction releases a lock whose lease has many keys, and then fails. */
static void a_deletion_is_rolled_back(void **state) {
    world_t world;
    (void) state;
    world_open(&world, kv_in_memory());
    state_bulk_delete_set(world.state, 2);
    assert_string_equal(world_apply(&world, "[0, 1, \"lock\", [\"l\", {\"ttl_ms\": 60000}]]"),
                        "{token: 1, lease: 1, revision: 1}");
    world_apply(&world, "[0, 1, \"put\", [\"a\", \"v\", {\"lease\": 1}]]");
    world_apply(&world, "[0, 1, \"put\", [\"b\", \"v\", {\"lease\": 1}]]");
    char *before = strdup(world_query(&world, all));
    assert_string_equal(
        world_apply(&world, "[0, 1, \"txn\", [[], [[\"delete\", [\"l\", {\"fence\": [\"l\", 1]}]], "
                            "[\"delete\", [\"none\"]]], []]]"),
        "KEY_NOT_FOUND");
    assert_string_equal(world_query(&world, all), before);
    assert_false(state_clears(world.state));
    free(before);
    world_close(&world);
}

/* ---- what it costs ---- */

static void many_put(world_t *world, unsigned count, const char *options) {
    char command[128];
    for (unsigned i = 0; i < count; i++) {
        snprintf(command, sizeof command, "[0, 1, \"put\", [\"d/%06u\", \"v\"%s]]", i, options);
        world_apply(world, command);
    }
    world_flush(world);
}

static void signs_count(void *hint) {
    ++*(unsigned *) hint;
}

static void a_deletion_takes_no_memory_for_its_keys(void **state) {
    const char *const cases[][3] = {
        {"", "[0, 1, \"delete_range\", [\"c\", \"e\"]]", "{deleted: 20000, revision: 20001}"},
        {"", "[0, 1, \"delete_tree\", [\"d\"]]", "{deleted: 20000, revision: 20001}"},
        {", {\"lease\": 1}", "[0, 1, \"lease_revoke\", [1]]", "{revision: 20001}"}};
    (void) state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        world_t world;
        unsigned signs = 0;
        world_open(&world, kv_in_memory());
        world_apply(&world, "[0, 1, \"lease_grant\", [60000]]");
        many_put(&world, 20000, cases[i][0]);
        state_busy_set(world.state, signs_count, &signs);
        size_t before = state_overlay_bytes(world.state);
        assert_string_equal(world_apply(&world, cases[i][1]), cases[i][2]);
        /* The history keeps the names. Tombstones would take more than as much again. */
        assert_in_range(state_overlay_bytes(world.state) - before, 0, 20000 * 15);
        assert_in_range(signs, 10, 11); /* calls that feed the watchdog */
        assert_string_equal(world_query(&world, "[0, 1, \"list\", [\"d\"]]"), "KEY_NOT_FOUND");
        while (state_clears(world.state))
            assert_int_equal(state_clear(world.state, 1000), 0);
        world_close(&world);
    }
}

/* The lease ends once its keys are counted, or when waiting longer would make it late. */
static void a_large_lease_is_counted_before_it_ends(void **state) {
    (void) state;
    for (unsigned late = 0; late < 2; late++) {
        world_t world;
        world_open(&world, kv_in_memory());
        state_bulk_delete_set(world.state, 10);
        world_apply(&world, "[0, 1, \"lease_grant\", [1000]]");
        many_put(&world, 100, ", {\"lease\": 1}");
        uint64_t due_ms = world.time_ms + 1000;
        assert_int_equal(world_expire(&world, due_ms), 1); /* tells the nodes to count */
        assert_int_equal(state_keys(world.state), 100);
        assert_int_equal(world_expire(&world, due_ms), 0);
        world_apply(&world, "[0, 1, \"put\", [\"d/000003\", \"v\"]]"); /* on no lease any more */
        while (!late && state_precounts(world.state))
            assert_int_equal(state_precount(world.state), 0);
        assert_int_equal(world_expire(&world, due_ms + (late ? 200 : 0)), 1);
        assert_int_equal(state_keys(world.state), 1);
        assert_string_equal(world_query(&world, "[0, 1, \"lease_get\", [1]]"), "LEASE_NOT_FOUND");
        world_close(&world);
    }
}

/* Each chunk is one turn of the storage actor, so it must not walk over all deleted records. */
static void a_snapshot_passes_deleted_records_in_steps(void **state) {
    world_t world;
    state_snapshot_t *snapshot;
    state_staging_t *staging;
    payload_t *chunk;
    bool last = false;
    size_t empty = 0;
    (void) state;
    world_open(&world, kv_in_memory());
    many_put(&world, 20000, "");
    world_apply(&world, "[0, 1, \"delete_tree\", [\"d\"]]");
    world_flush(&world);
    kv_t *staged = kv_in_memory();
    assert_int_equal(state_staging_open(&staging, &staged), 0);
    assert_int_equal(state_snapshot_open(world.state, &snapshot), 0);
    for (uint64_t i = 0; !last; i++) {
        assert_int_equal(state_snapshot_read(snapshot, i, 1000, &chunk, &last), 0);
        assert_int_equal(state_staging_add(staging, i, payload_slice(chunk), last), 0);
        empty += payload_size(chunk) == CHUNK_HEAD_BYTES;
        payload_unref(&chunk);
    }
    assert_in_range(empty, 40, 400);
    state_snapshot_close(&snapshot);
    assert_int_equal(state_staging_finish(&staging, &staged), 0);
    kv_close(&staged);
    world_close(&world);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bulk_deletion_matches_deleting_key_by_key),
        cmocka_unit_test(a_lease_that_changes_is_counted_again),
        cmocka_unit_test(a_deletion_is_rolled_back),
        cmocka_unit_test(a_deletion_takes_no_memory_for_its_keys),
        cmocka_unit_test(a_snapshot_passes_deleted_records_in_steps),
        cmocka_unit_test(a_large_lease_is_counted_before_it_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

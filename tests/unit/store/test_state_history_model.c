/* test_state_history_model.c: the indexed history against a simple model, on LevelDB.
 *
 * A plain state applies the same log. It has no index, deletes key by key and is never flushed, and
 * the model is the list of its live events. Every old read and every resumed watch that the history
 * promises must then give what that list says, whatever was flushed, cleared, trimmed or cleaned.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "store/state/internal.h"
#include "tests/support/message_random.h"
#include "tests/unit/store/state_helper.h"

#define KEYS 12U
#define STEPS 400U
#define EVENTS ((size_t) STEPS * 2 * KEYS)
#define VALUE_BYTES 200U
#define COUNT(array) (sizeof(array) / sizeof *(array))

/* In key order. Some are prefixes of others, or differ in a zero byte. */
static const struct {
    const char *text; /* for text_msgpack */
    const char *bytes;
    size_t size;
} keys[KEYS] = {
    {"a/1", "a/1", 3},        {"a/1\\x00", "a/1\0", 4}, {"a/1\\x00x", "a/1\0x", 5},
    {"a/1\\x01", "a/1\1", 4}, {"a/2", "a/2", 3},        {"a/3", "a/3", 3},
    {"b/1", "b/1", 3},        {"b/10", "b/10", 4},      {"b/2", "b/2", 3},
    {"b/3", "b/3", 3},        {"b/4", "b/4", 3},        {"c", "c", 1},
};

typedef struct event {
    history_change_t change; /* its `previous` comes from the model */
    size_t key;
    uint8_t value[VALUE_BYTES];
} event_t;

typedef struct trial {
    uint64_t seed;
    temp_dir_t directory;
    kv_t *kv; /* of `world`, which owns it */
    world_t world, plain;
    entries_t log, plain_log;
    bool frozen;
    bool fickle; /* its settings change at each start, so a reader may get COMPACTED */
    uint64_t keep_revisions;
    event_t events[EVENTS];
    size_t count, bulk_steps;
} trial_t;

static size_t below(trial_t *self, size_t bound) {
    return (size_t) (random_next(&self->seed) % bound);
}

static slice_t key_of(size_t key) {
    return (slice_t){(const uint8_t *) keys[key].bytes, keys[key].size};
}

/* ---- the model ---- */

/* The put that gave the key its pair at `revision`, or NULL. */
static const history_change_t *pair_at(const trial_t *self, size_t key, uint64_t revision) {
    for (size_t i = self->count; i-- > 0;) {
        const event_t *event = &self->events[i];
        if (event->key == key && event->change.revision <= revision)
            return event->change.type == HISTORY_PUT ? &event->change : NULL;
    }
    return NULL;
}

static int event_note(void *hint, const history_change_t *change) {
    trial_t *self = hint;
    event_t *event = &self->events[self->count];
    assert_true(self->count < EVENTS && change->value.size <= VALUE_BYTES);
    for (event->key = 0; slice_compare(key_of(event->key), change->key) != 0; event->key++)
        assert_true(event->key + 1 < KEYS);
    const history_change_t *before = pair_at(self, event->key, change->revision);
    event->change = *change;
    event->change.key = key_of(event->key);
    event->change.value.data = event->value;
    if (change->value.size)
        memcpy(event->value, change->value.data, change->value.size);
    if (before)
        event->change.previous =
            (history_previous_t){before->revision, before->full, before->value};
    self->count++;
    return 0;
}

/* ---- steps ---- */

static void world_reopen(trial_t *self, bool create) {
    const kv_leveldb_sizes_t sizes = {.large = 80, .buffer = 64U << 10, .no_upkeep = true};
    uint64_t seq = self->world.seq, time_ms = self->world.time_ms;
    if (!create)
        world_close(&self->world);
    assert_int_equal(
        kv_leveldb_open_sized(&self->kv, self->directory.path, create, fs_posix(), &sizes), 0);
    world_open(&self->world, self->kv);
    state_t *state = self->world.state;
    self->world.seq = seq;
    self->world.time_ms = time_ms;
    self->world.log = &self->log;
    state_history_previous_set(state, !self->fickle || below(self, 3));
    state_history_keep(
        state, self->fickle && below(self, 2) ? 300 + below(self, 2000) : JOURNAL_KEEP_BYTES,
        self->keep_revisions);
    state_bulk_delete_set(state, 2);
    if (create)
        world_level(&self->world, LEVEL_BOUNDS, false);
    if (create)
        world_flush(&self->world);
    for (state_applied_t applied; state_applied(state) < self->log.count;)
        assert_int_equal(state_apply(state, &self->log.items[state_applied(state)], &applied), 0);
}

/* K stands for a key, D for a directory, L for a lease and V for a value. */
static const char *const writes[] = {
    "'put', ['K', V]",
    "'put', ['K', V]",
    "'txn', [[], [['put', ['K', V]], ['put', ['K', V]], ['put', ['K', V]], ['put', ['K', V]]], []]",
    "'txn', [[], [['put', ['K', V, {'lease': L}]], ['put', ['K', V, {'lease': L}]]], []]",
    "'txn', [[], [['put', ['K', V, {'lease': L}]], ['put', ['K', V, {'lease': L}]]], []]",
    "'txn', [[], [['put', ['K', V]], ['delete_tree', ['D']], ['put', ['K', V]]], []]",
    ("'txn', [[], [['delete_range', ['K', 'K']], ['put', ['K', V]], "
     "['delete_range', ['K', '']]], []]"),
    "'txn', [[], [['delete_tree', ['D']], ['put', ['K', V]], ['delete', ['none']]], []]",
    "'delete', ['K']",
    "'delete_range', ['K', 'K']",
    "'lease_grant', [60000]",
    "'lease_revoke', [L]",
    "'lock', ['c', {'ttl_ms': 60000}]",
    ("'txn', [[], [['put', ['K', V, {'lease': L}]], ['put', ['K', V, {'lease': L}]], "
     "['delete', ['c']], ['delete_range', ['K', '']]], [], {'fence': ['c', L]}]"),
};

static void write_make(trial_t *self, char *out, size_t size) {
    size_t used = (size_t) snprintf(out, size, "[0, 1, ");
    for (const char *at = writes[below(self, COUNT(writes))]; *at; at++) {
        char *to = out + used;
        size_t left = size - used;
        uint64_t lease = self->plain.state->meta.granted;
        if (*at == 'K')
            used += (size_t) snprintf(to, left, "%s", keys[below(self, KEYS)].text);
        else if (*at == 'D')
            used += (size_t) snprintf(to, left, "%c", "ab"[below(self, 2)]);
        else if (*at == 'L')
            used += (size_t) snprintf(to, left, "%u", lease ? (unsigned) lease : 1);
        else if (*at == 'V')
            used += (size_t) snprintf(to, left, "\"%c\"*%zu", (char) ('a' + below(self, 26)),
                                      1 + below(self, VALUE_BYTES));
        else
            used += (size_t) snprintf(to, left, "%c", *at == '\'' ? '"' : *at);
    }
    (void) snprintf(out + used, size - used, "]");
}

static void both_apply(trial_t *self, const char *command) {
    uint64_t revision = state_revision(self->plain.state);
    const char *expected = world_apply(&self->plain, command);
    assert_string_equal(world_apply(&self->world, command), expected);
    const entry_t *entry = &self->plain_log.items[self->plain_log.count - 1];
    if (state_revision(self->plain.state) > revision)
        assert_int_equal(state_changes(self->plain.state, entry, NULL, event_note, self), 0);
    self->bulk_steps += self->world.state->tombstones.count > 0;
}

/* Each half of a flush is a step of its own, so that reads meet the frozen overlay. */
static void flush_step(trial_t *self) {
    state_t *state = self->world.state;
    if (!self->frozen) {
        self->frozen = state_freeze(state) == 0;
        return;
    }
    assert_int_equal(state_flush_write(state), 0);
    if (below(self, 4) == 0) { /* the write counts as failed, and is repeated */
        assert_int_equal(state_thaw(state, DRAX_EIO), DRAX_EIO);
        assert_int_equal(state_freeze(state), 0);
        return;
    }
    assert_int_equal(state_thaw(state, 0), 0);
    self->frozen = false;
}

static void step(trial_t *self) {
    char command[512];
    size_t what = below(self, 40);
    uint64_t revision = state_revision(self->plain.state);
    if (what < 5) {
        flush_step(self);
    } else if (what < 9) {
        assert_int_equal(state_clear(self->world.state, 1 + below(self, 3)), 0);
    } else if (what == 9) {
        assert_int_equal(kv_leveldb_clean(self->kv), 0);
    } else if (what == 10 && !self->frozen) {
        world_reopen(self, false);
    } else if (what == 12) {
        const history_source_t source = {&self->world, world_entry};
        state_t *state = self->world.state;
        assert_int_equal(state_history_settle(state, state_flushed(state), 500, &source), 0);
    } else if (what == 11 && revision > 20) {
        (void) snprintf(command, sizeof command, "[0, 1, \"compact\", [%u]]",
                        (unsigned) (revision - 20));
        both_apply(self, command);
    } else {
        write_make(self, command, sizeof command);
        both_apply(self, command);
    }
}

/* ---- checks ---- */

static void watch_check(trial_t *self, world_t *world, uint64_t from) {
    size_t low = below(self, KEYS), high = below(self, KEYS + 1);
    history_query_t query = {.filter = {.keys = below(self, 3) ? FILTER_RANGE : FILTER_KEY,
                                        .key = key_of(low),
                                        .end = high < KEYS ? key_of(high) : (slice_t){NULL, 0},
                                        .form = (event_form_t) below(self, 3)},
                             .from = from,
                             .bytes = 1 + below(self, 2000),
                             .scan_bytes = 1 + below(self, 2000)};
    buffer_t expected = {0}, all = {0}, events = {0};
    for (const event_t *event = self->events; event < self->events + self->count; event++)
        if (event->change.revision >= from &&
            event->change.revision <= state_revision(world->state) &&
            filter_covers(&query.filter, event->change.key))
            history_change_pack(&expected, &event->change, query.filter.form);
    for (history_page_t page; query.from <= state_revision(world->state); query.from = page.next) {
        buffer_reset(&events);
        int rc = state_history(world->state, &query, &(history_source_t){&self->world, world_entry},
                               &events, &page);
        if (rc == DRAX_ECOMPACTED && self->fickle && query.filter.form == EVENT_PREVIOUS) {
            expected.size = all.size < expected.size ? all.size : expected.size;
            break;
        }
        assert_int_equal(rc, 0);
        assert_true(page.next > query.from);
        buffer_append(&all, events.data, events.size);
    }
    assert_int_equal(all.size, expected.size);
    if (all.size)
        assert_memory_equal(all.data, expected.data, all.size);
    buffer_free(&expected);
    buffer_free(&all);
    buffer_free(&events);
}

static void read_check(trial_t *self, world_t *world, uint64_t revision) {
    size_t low = below(self, KEYS), high = low + 1 + below(self, KEYS - low), count = 0, shown = 0;
    const request_t request = {.method = METHOD_RANGE,
                               .key = key_of(low),
                               .end = high < KEYS ? key_of(high) : (slice_t){NULL, 0},
                               .single = high == low + 1,
                               .limit = 1 + below(self, 5),
                               .reverse = below(self, 2),
                               .revision = revision};
    buffer_t pairs = {0}, expected = {0}, got = {0};
    for (size_t i = low; i < high; i++) {
        const history_change_t *put =
            pair_at(self, request.reverse ? low + high - 1 - i : i, revision);
        if (!put || count++ >= request.limit)
            continue;
        pack_map(&pairs, 3);
        pack_str(&pairs, "key");
        pack_key(&pairs, put->key.data, put->key.size);
        pack_str(&pairs, "value");
        pack_bin(&pairs, put->value.data, put->value.size);
        pack_named(&pairs, "index", put->revision);
        shown++;
    }
    rpc_success(&expected);
    pack_map(&expected, 4);
    pack_str(&expected, "pairs");
    pack_array(&expected, shown);
    buffer_append(&expected, pairs.data, pairs.size);
    pack_named(&expected, "count", count);
    pack_str(&expected, "more");
    pack_bool(&expected, count > shown);
    pack_named(&expected, "revision", state_revision(world->state));

    assert_int_equal(state_query(world->state, &request, 0, &got), 0);
    outcome_text(&pairs, (slice_t){got.data, got.size});
    if (!self->fickle || !strstr((const char *) pairs.data, "COMPACTED")) {
        assert_int_equal(got.size, expected.size);
        assert_memory_equal(got.data, expected.data, got.size);
    }
    buffer_free(&pairs);
    buffer_free(&expected);
    buffer_free(&got);
}

static void history_check(trial_t *self, world_t *world, unsigned times) {
    uint64_t revision = state_revision(world->state), first = state_history_first(world->state);
    uint64_t promised = revision > self->keep_revisions ? revision - self->keep_revisions + 1 : 1;
    assert_true(self->fickle || first <= promised || first == world->state->meta.compacted);
    for (unsigned i = 0; first <= revision && i < times; i++) {
        watch_check(self, world, first + below(self, revision - first + 1));
        read_check(self, world, first + below(self, revision - first + 1));
    }
}

/* The scrub finds nothing wrong, and a follower gets the whole history. */
static void snapshot_check(trial_t *self) {
    const history_source_t log = {&self->world, world_entry};
    const transfer_t how = {.chunk_bytes = 2048, .history = &log, .scrub = true};
    world_t follower;
    world_open(&follower, snapshot_transfer(self->world.state, how));
    history_check(self, &follower, 10);
    world_close(&follower);
}

/* Once everything is trimmed, no pair of the history's index may be left. */
static void leftovers_check(trial_t *self) {
    state_t *state = self->world.state;
    state_history_keep(state, 0, 0);
    both_apply(self, "[0, 1, \"lease_grant\", [1000]]");
    for (unsigned round = 0; round < 2; round++) {
        while (state_clears(state))
            assert_int_equal(state_clear(state, 100), 0);
        state_touch(state);
        world_flush(&self->world);
    }
    kv_iterator_t *at = kv_iterator_new(self->kv);
    for (kv_iterator_seek(at, (slice_t){NULL, 0}); kv_iterator_valid(at); kv_iterator_next(at))
        assert_null(strchr("fhiv", kv_iterator_key(at).data[0]));
    kv_iterator_destroy(&at);
}

static void trial_run(trial_t *self) {
    temp_dir_make(&self->directory);
    world_reopen(self, true);
    world_open(&self->plain, kv_in_memory());
    self->plain.log = &self->plain_log;
    world_level(&self->plain, LEVEL_BOUNDS, false);

    for (unsigned i = 0; i < STEPS; i++) {
        step(self);
        history_check(self, &self->world, 2);
        if (i % 50 == 49 && state_flushed(self->world.state) > 1)
            snapshot_check(self);
    }
    while (self->frozen)
        flush_step(self);
    leftovers_check(self);

    world_close(&self->world);
    world_close(&self->plain);
    entries_clear(&self->log);
    entries_clear(&self->plain_log);
    assert_int_equal(fs_posix()->remove_tree(fs_posix()->self, self->directory.path), 0);
}

static void the_history_gives_what_the_model_gives(void **state) {
    const char *wanted = getenv("DRAX_TEST_SEEDS");
    size_t events = 0, bulk_steps = 0;
    (void) state;
    for (uint64_t seed = 1; seed <= (wanted ? strtoull(wanted, NULL, 10) : 9); seed++) {
        trial_t *trial = calloc(1, sizeof *trial);
        assert_non_null(trial);
        trial->seed = seed;
        trial->fickle = seed % 3 == 0;
        trial->keep_revisions = seed % 2 ? 30 : 1000;
        trial_run(trial);
        events += trial->count;
        bulk_steps += trial->bulk_steps;
        free(trial);
    }
    assert_true(events > STEPS && bulk_steps > STEPS / 10);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_history_gives_what_the_model_gives)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_state_history.c: the state remembers every change, once and in order, for as long as it
 * promises: after crashes and replays too. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "broker/message/block.h"
#include "store/state/internal.h"
#include "tests/support/message_random.h"
#include "tests/support/old_block.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/store/state_helper.h"

#define ALL SIZE_MAX

static filter_t filter_of(const char *key, bool tree) {
    return (filter_t){.keys = tree ? FILTER_PREFIX : FILTER_KEY,
                      .key = {(const uint8_t *) key, strlen(key)}};
}

/* All pages from `from` on, joined, as text; the number of pages. */
static size_t history_text(world_t *world, history_query_t query, buffer_t *text) {
    history_source_t source = {world, world_entry};
    history_page_t page;
    buffer_t events = {0}, all = {0}, outcome = {0};
    size_t pages = 0, count = 0;
    uint64_t revision = state_revision(world->state);
    do {
        buffer_reset(&events);
        assert_int_equal(state_history(world->state, &query, &source, &events, &page), 0);
        assert_true(page.next > query.from || page.next > revision);
        query.from = page.next;
        buffer_append(&all, events.data, events.size);
        count += page.count;
        pages++;
    } while (query.from <= revision);
    pack_nil(&outcome);
    pack_array(&outcome, count);
    buffer_append(&outcome, all.data, all.size);
    outcome_text(text, (slice_t){outcome.data, outcome.size});
    buffer_free(&events);
    buffer_free(&all);
    buffer_free(&outcome);
    return pages;
}

static void history_expected(world_t *world, const char *key, bool tree, uint64_t from,
                             const char *wanted) {
    buffer_t text = {0};
    history_query_t query = {filter_of(key, tree), from, ALL, ALL, false};
    assert_int_equal(history_text(world, query, &text), 1);
    assert_string_equal((const char *) text.data, wanted);
    buffer_free(&text);
}

/* Nine commands: revisions 1 to 6. */
static void story_apply(world_t *world) {
    world->time_ms = 1000;
    world_apply(world, "[0, 1, \"put\", [\"a/x\", \"1\"]]");
    world_apply(world, "[0, 1, \"put\", [\"a/y\", \"2\", {\"ttl_ms\": 100}]]");
    world_apply(world, "[0, 1, \"atomic_put\", [\"a/x\", \"no\", 7]]"); /* refused */
    world_apply(world, "[0, 1, \"atomic_put\", [\"a/x\", \"3\", 1]]");
    world_apply(world, "[0, 1, \"put\", [\"b\", \"4\"]]");
    world_apply(world, "[0, 1, \"delete\", [\"none\"]]"); /* refused */
    assert_int_equal(world_expire(world, 2000), 1);
    world_apply(world, "[0, 1, \"put\", [\"a/z\", \"5\"]]");
    world_apply(world, "[0, 1, \"delete_tree\", [\"a\"]]");
}

#define A_1 "{type: \"put\", key: \"a/x\", value: '1', index: 1}"
#define A_2 "{type: \"put\", key: \"a/y\", value: '2', index: 2}"
#define A_3 "{type: \"put\", key: \"a/x\", value: '3', index: 3}"
#define B_4 "{type: \"put\", key: \"b\", value: '4', index: 4}"
#define A_5 "{type: \"expire\", key: \"a/y\", index: 5}"
#define A_6 "{type: \"put\", key: \"a/z\", value: '5', index: 6}"
#define A_7 "{type: \"delete\", key: \"a/x\", index: 7}, {type: \"delete\", key: \"a/z\", index: 7}"
#define STORY A_1 ", " A_2 ", " A_3 ", " B_4 ", " A_5 ", " A_6 ", " A_7

static void world_begin(world_t *world, kv_t *kv) {
    world_open(world, kv);
    world->log = &world->own_log;
}

static void every_change_is_told(void **state) {
    world_t world;
    (void) state;
    world_begin(&world, kv_in_memory());
    assert_int_equal(state_history_first(world.state), 1);
    assert_int_equal(state_history_index(world.state), UINT64_MAX);
    story_apply(&world);
    assert_int_equal(state_history_first(world.state), 1);
    assert_int_equal(state_history_index(world.state), 1);
    history_expected(&world, "", true, 1, "[" STORY "]");
    history_expected(&world, "", true, 4, "[" B_4 ", " A_5 ", " A_6 ", " A_7 "]");
    history_expected(&world, "a/", true, 1,
                     "[" A_1 ", " A_2 ", " A_3 ", " A_5 ", " A_6 ", " A_7 "]");
    history_expected(&world, "a/x", false, 2,
                     "[" A_3 ", {type: \"delete\", key: \"a/x\", index: 7}]");
    history_expected(&world, "a/", false, 1, "[]");
    history_expected(&world, "a", false, 1, "[]");
    history_expected(&world, "", true, 8, "[]");
    history_expected(&world, "", true, 1000, "[]");
    world_close(&world);
}

/* Many keys that end with their lease are told of in one go, and as what they are. */
static void what_ends_with_a_lease_is_told(void **state) {
    (void) state;
    for (unsigned expires = 0; expires < 2; expires++) {
        world_t world;
        world_begin(&world, kv_in_memory());
        state_bulk_delete_set(world.state, 2);
        world_apply(&world, "[0, 1, \"lease_grant\", [1000]]");
        world_apply(&world, "[0, 1, \"put\", [\"a\", \"1\", {\"lease\": 1}]]");
        world_apply(&world, "[0, 1, \"put\", [\"bb\", \"2\", {\"lease\": 1}]]");
        world_apply(&world, "[0, 1, \"put\", [\"c\", \"3\", {\"lease\": 1}]]");
        if (expires)
            assert_int_equal(world_expire(&world, 2000), 1);
        else
            world_apply(&world, "[0, 1, \"lease_revoke\", [1]]");
        history_expected(&world, "", true, 4,
                         expires ? "[{type: \"expire\", key: \"a\", index: 4}, "
                                   "{type: \"expire\", key: \"bb\", index: 4}, "
                                   "{type: \"expire\", key: \"c\", index: 4}]"
                                 : "[{type: \"delete\", key: \"a\", index: 4}, "
                                   "{type: \"delete\", key: \"bb\", index: 4}, "
                                   "{type: \"delete\", key: \"c\", index: 4}]");
        world_close(&world);
    }
}

static void what_a_transaction_takes_back_is_not_told(void **state) {
    world_t world;
    (void) state;
    world_begin(&world, kv_in_memory());
    world_apply(&world,
                "[0, 1, \"txn\", [[], [[\"put\", [\"k\", \"1\"]], [\"delete\", [\"no\"]]], []]]");
    assert_int_equal(state_history_index(world.state), UINT64_MAX); /* no record at all */
    world_apply(
        &world,
        "[0, 1, \"txn\", [[], [[\"put\", [\"k\", \"2\"]], [\"put\", [\"l\", \"3\"]]], []]]");
    history_expected(&world, "", true, 1,
                     "[{type: \"put\", key: \"k\", value: '2', index: 1}, "
                     "{type: \"put\", key: \"l\", value: '3', index: 1}]");
    world_close(&world);
}

static void pages_end_between_revisions(void **state) {
    world_t world;
    buffer_t text = {0};
    (void) state;
    world_begin(&world, kv_in_memory());
    story_apply(&world);
    history_query_t query = {filter_of("", true), 1, 1, ALL, false};
    assert_int_equal(history_text(&world, query, &text), 7);
    assert_string_equal((const char *) text.data, "[" STORY "]");
    query = (history_query_t){filter_of("b", false), 1, ALL, 1, false}; /* a record a page */
    stretches_free(&world.state->stretches);
    assert_int_equal(history_text(&world, query, &text), 7);
    assert_string_equal((const char *) text.data, "[" B_4 "]");
    buffer_free(&text);
    world_close(&world);
}

/* A block of many commands is one record; pages may end within it. */
static void a_block_of_many_is_told_from_its_middle(void **state) {
    world_t world;
    state_applied_t applied;
    buffer_t block = {0}, command = {0}, text = {0};
    (void) state;
    world_begin(&world, kv_in_memory());
    block_begin(&block, WORLD_NODE, 1, 1, 0, 5);
    for (int i = 1; i <= 5; i++) {
        char line[64];
        snprintf(line, sizeof line, "[0, 1, \"put\", [\"k\", \"%d\"]]", i);
        buffer_reset(&command);
        text_msgpack(&command, line);
        block_add(&block, (slice_t){command.data, command.size});
    }
    assert_int_equal(world_block(&world, &block, &applied), 0);
    assert_true(applied.changed);
    history_expected(&world, "k", false, 4,
                     "[{type: \"put\", key: \"k\", value: '4', index: 4}, "
                     "{type: \"put\", key: \"k\", value: '5', index: 5}]");
    history_query_t query = {filter_of("", true), 2, 1, ALL, false};
    assert_int_equal(history_text(&world, query, &text), 4);
    buffer_free(&block);
    buffer_free(&command);
    buffer_free(&text);
    world_close(&world);
}

static int deletion_note(void *names, const history_change_t *change) {
    assert_int_equal(change->type, HISTORY_DELETE);
    assert_int_equal(change->revision, 7);
    buffer_append(names, change->key.data, change->key.size);
    return 0;
}

static void the_last_entrys_changes_are_at_hand(void **state) {
    world_t world;
    buffer_t names = {0};
    (void) state;
    world_begin(&world, kv_in_memory());
    story_apply(&world);
    assert_int_equal(state_changes(world.state, &world.log->items[world.log->count - 1], NULL,
                                   deletion_note, &names),
                     0);
    assert_int_equal(names.size, 6);
    assert_memory_equal(names.data, "a/xa/z", 6);
    buffer_free(&names);
    world_close(&world);
}

static void open_again(world_t *world, const char *directory) {
    const entries_t *log = world->log;
    state_close(&world->state);
    kv_t *kv = kv_on_disk(directory, false);
    assert_int_equal(state_open(&world->state, &kv), 0);
    while (state_applied(world->state) < log->count) {
        state_applied_t applied;
        const entry_t *entry = &log->items[state_applied(world->state)];
        assert_int_equal(state_apply(world->state, entry, &applied), 0);
    }
}

/* ---- without the log ---- */

/* A log of which entries up to `gone` are not there any more. */
typedef struct short_log {
    world_t *world;
    uint64_t gone;
    unsigned reads;
} short_log_t;

static int short_log_entry(void *hint, uint64_t index, slice_t *payload) {
    const short_log_t *self = hint;
    assert_true(index > self->gone);
    return world_entry(self->world, index, payload);
}

static void history_text_short(world_t *world, uint64_t gone, buffer_t *text) {
    short_log_t log = {.world = world, .gone = gone};
    history_source_t source = {&log, short_log_entry};
    history_query_t query = {
        filter_of("", true), state_history_first(world->state), ALL, ALL, false};
    history_page_t page;
    buffer_t events = {0}, outcome = {0};
    assert_int_equal(state_history(world->state, &query, &source, &events, &page), 0);
    assert_int_equal(page.next, state_revision(world->state) + 1);
    pack_nil(&outcome);
    pack_array(&outcome, page.count);
    buffer_append(&outcome, events.data, events.size);
    outcome_text(text, (slice_t){outcome.data, outcome.size});
    buffer_free(&events);
    buffer_free(&outcome);
}

static void records_can_do_without_the_log(void **state) {
    (void) state;
    temp_dir_t directory;
    world_t world;
    buffer_t text = {0};
    temp_dir_make(&directory);
    world_begin(&world, kv_on_disk(directory.path, true));
    story_apply(&world); /* nine entries; the third and the sixth changed nothing */
    history_source_t source = {&world, world_entry};
    assert_int_equal(state_history_settle(world.state, 5, 1, &source), 0);
    assert_int_equal(state_history_index(world.state), 2); /* one, as `bytes` says */
    assert_int_equal(state_history_settle(world.state, 5, ALL, &source), 0);
    assert_int_equal(state_history_index(world.state), 7);
    history_text_short(&world, 6, &text);
    assert_string_equal((const char *) text.data, "[" STORY "]");
    world_flush(&world);
    open_again(&world, directory.path);
    assert_int_equal(state_history_first(world.state), 1);
    assert_int_equal(state_history_index(world.state), 7);
    history_text_short(&world, 6, &text);
    assert_string_equal((const char *) text.data, "[" STORY "]");
    assert_int_equal(state_history_settle(world.state, 1000, ALL, &source), 0);
    assert_int_equal(state_history_index(world.state), 7); /* until that is flushed */
    history_text_short(&world, 1000, &text);
    assert_string_equal((const char *) text.data, "[" STORY "]");
    world_apply(&world, "[0, 1, \"put\", [\"a/x\", \"6\"]]");
    assert_int_equal(state_history_index(world.state), 7);
    world_flush(&world);
    assert_int_equal(state_history_index(world.state), 10);
    buffer_free(&text);
    world_close(&world);
    temp_dir_remove(&directory);
}

/* Settled beside a flush that is to be tried again, records would come to the disk only with the
 * flush after that one, while the journal is compacted after this one. */
static void a_held_flush_settles_nothing(void **state) {
    (void) state;
    world_t world;
    world_begin(&world, kv_in_memory());
    history_source_t source = {&world, world_entry};
    story_apply(&world);
    world_flush(&world);
    world_apply(&world, "[0, 1, \"put\", [\"b\", \"6\"]]");
    assert_int_equal(state_freeze(world.state), 0);
    assert_int_equal(state_thaw(world.state, DRAX_ENOSPC), DRAX_ENOSPC);
    size_t before = state_overlay_bytes(world.state);
    assert_int_equal(state_history_settle(world.state, 1000, ALL, &source), 0);
    assert_int_equal(state_overlay_bytes(world.state), before);
    world_flush(&world);
    assert_int_equal(state_history_index(world.state), 1);
    assert_int_equal(state_history_settle(world.state, 1000, ALL, &source), 0);
    assert_int_equal(state_history_index(world.state), 1);
    world_apply(&world, "[0, 1, \"put\", [\"b\", \"7\"]]");
    world_flush(&world);
    assert_int_equal(state_history_index(world.state), 11);
    world_close(&world);
}

/* What a record counts goes with it: nothing is forgotten too early. */
static void copied_records_count_as_before(void **state) {
    (void) state;
    world_t world;
    world_begin(&world, kv_in_memory());
    history_source_t source = {&world, world_entry};
    story_apply(&world); /* its changes have 4, 4, 4, 2, 3, 4 and 6 bytes */
    state_history_keep(world.state, 22, JOURNAL_KEEP_REVISIONS);
    world_flush(&world);
    assert_int_equal(state_history_first(world.state), 2);
    assert_int_equal(state_history_settle(world.state, 1000, ALL, &source), 0);
    world_apply(&world, "[0, 1, \"put\", [\"b\", \"6\"]]");
    world_flush(&world); /* 21 after the second */
    assert_int_equal(state_history_first(world.state), 2);
    world_apply(&world, "[0, 1, \"put\", [\"b\", \"7\"]]");
    world_flush(&world);
    assert_int_equal(state_history_first(world.state), 3);
    world_close(&world);
}

/* The state of a snapshot of `world`, whose log is gone up to `gone`. */
static void snapshot_take(world_t *world, uint64_t gone, world_t *out) {
    short_log_t log = {.world = world, .gone = gone};
    history_source_t source = {&log, short_log_entry};
    world_install(world, out,
                  (transfer_t){.chunk_bytes = 200, .history = gone == ALL ? NULL : &source});
    out->log = world->log;
}

static int counted_entry(void *hint, uint64_t index, slice_t *payload) {
    short_log_t *self = hint;
    self->reads++;
    return short_log_entry(self, index, payload);
}

/* The history record of a small write can refer to a large log entry. */
static void a_chunk_reads_few_large_log_entries(void **state) {
    (void) state;
    world_t world;
    short_log_t counted = {.world = &world};
    state_snapshot_t *snapshot;
    payload_t *chunk;
    bool last;
    world_begin(&world, kv_in_memory());
    for (int i = 0; i < 20; i++)
        world_apply(&world, "[0, 1, \"txn\", [[], [[\"put\", [\"a\", \"1\"]]], "
                            "[[\"put\", [\"a\", \"v\"*100000]]]]]");
    world_flush(&world);
    assert_int_equal(state_snapshot_open(world.state, &snapshot), 0);
    state_snapshot_history(snapshot, &(history_source_t){&counted, counted_entry});
    assert_int_equal(state_snapshot_read(snapshot, 0, 10000, &chunk, &last), 0);
    assert_int_equal(counted.reads, 1);
    payload_unref(&chunk);
    state_snapshot_close(&snapshot);
    world_close(&world);
}

/* The limit counts from the newest write, which is not in the snapshot if it is not flushed. */
static void a_limited_history_has_its_last_record(void **state) {
    (void) state;
    world_t world;
    state_snapshot_t *snapshot;
    payload_t *chunk;
    bool last;
    world_begin(&world, kv_in_memory());
    world_apply(&world, "[0, 1, \"put\", [\"deleted\", \"older\"]]");
    world_apply(&world, "[0, 1, \"delete\", [\"deleted\"]]");
    world_flush(&world);
    world_apply(&world, "[0, 1, \"put\", [\"late\", \"v\"]]");
    assert_int_equal(state_snapshot_open(world.state, &snapshot), 0);
    state_snapshot_history(snapshot, &(history_source_t){&world, world_entry});
    state_snapshot_history_limit(snapshot, 1);
    assert_int_equal(state_snapshot_read(snapshot, 0, 10000, &chunk, &last), 0);
    const slice_t bytes = payload_slice(chunk);
    assert_non_null(memmem(bytes.data, bytes.size, "deleted", strlen("deleted")));
    assert_null(memmem(bytes.data, bytes.size, "older", strlen("older")));
    payload_unref(&chunk);
    state_snapshot_close(&snapshot);
    world_close(&world);
}

static void a_snapshot_carries_the_history(void **state) {
    (void) state;
    world_t world, other;
    buffer_t text = {0};
    world_begin(&world, kv_in_memory());
    story_apply(&world);
    snapshot_take(&world, 0, &other);
    assert_int_equal(state_history_first(other.state), 1);
    assert_int_equal(state_history_index(other.state), UINT64_MAX);
    history_text_short(&other, 1000, &text); /* it has no log at all */
    assert_string_equal((const char *) text.data, "[" STORY "]");
    world_apply(&other, "[0, 1, \"put\", [\"b\", \"6\"]]");
    history_text_short(&other, 9, &text);
    assert_string_equal((const char *) text.data,
                        "[" STORY ", {type: \"put\", key: \"b\", value: '6', index: 8}]");
    world_close(&world);
    world_close(&other);
    buffer_free(&text);
}

/* Without a log nothing can be told, and that is what the receiver says. */
static void a_snapshot_without_a_log_has_no_history(void **state) {
    (void) state;
    world_t world, other;
    world_begin(&world, kv_in_memory());
    story_apply(&world);
    snapshot_take(&world, ALL, &other);
    assert_int_equal(state_history_first(other.state), 8);
    world_apply(&other, "[0, 1, \"put\", [\"b\", \"6\"]]");
    assert_int_equal(state_history_first(other.state), 8);
    history_expected(&other, "b", false, 8, "[{type: \"put\", key: \"b\", value: '6', index: 8}]");
    world_close(&world);
    world_close(&other);
}

/* ---- crashes ---- */

static void command_random(char out[128], uint64_t *seed) {
    char key[8];
    uint64_t number = random_next(seed) % 20;
    snprintf(key, sizeof key, "%c/%u", 'a' + (int) (number / 5), (unsigned) (number % 5));
    switch (random_next(seed) % 6) {
    case 0:
        snprintf(out, 128, "[0, 1, \"delete\", [\"%s\"]]", key);
        break;
    case 1:
        snprintf(out, 128, "[0, 1, \"delete_tree\", [\"%c\"]]", key[0]);
        break;
    case 2:
        snprintf(out, 128, "[0, 1, \"put\", [\"%s\", \"ttl\", {\"ttl_ms\": 30}]]", key);
        break;
    default:
        snprintf(out, 128, "[0, 1, \"put\", [\"%s\", \"%u\"]]", key,
                 (unsigned) random_next(seed) % 1000);
    }
}

/* One world crashes and replays, with a real store below; the other never does. */
static void a_replay_tells_the_same(void **state) {
    (void) state;
    temp_dir_t directory;
    world_t steady, crashing;
    buffer_t one = {0}, other = {0};
    uint64_t seed = 5;
    temp_dir_make(&directory);
    world_begin(&crashing, kv_on_disk(directory.path, true));
    world_begin(&steady, kv_in_memory());
    for (int i = 0; i < 600; i++) {
        char command[128];
        command_random(command, &seed);
        crashing.time_ms = steady.time_ms = steady.time_ms + 5;
        world_apply(&steady, command);
        world_apply(&crashing, command);
        if (i % 7 == 0)
            assert_int_equal(world_expire(&steady, steady.time_ms),
                             world_expire(&crashing, steady.time_ms));
        if (random_next(&seed) % 20 == 0)
            world_flush(&crashing);
        if (random_next(&seed) % 50 == 0)
            open_again(&crashing, directory.path);
    }
    history_query_t query = {filter_of("", true), 1, ALL, ALL, false};
    history_text(&steady, query, &one);
    history_text(&crashing, query, &other);
    assert_true(one.size > 10000);
    assert_string_equal((const char *) one.data, (const char *) other.data);
    assert_int_equal(state_history_first(crashing.state), 1);
    assert_int_equal(state_history_index(crashing.state), state_history_index(steady.state));
    world_close(&steady);
    world_close(&crashing);
    buffer_free(&one);
    buffer_free(&other);
    temp_dir_remove(&directory);
}

/* ---- what is kept ---- */

/* A block of `count` puts of `size` bytes. */
static void puts_apply(world_t *world, unsigned count, size_t size) {
    state_applied_t applied;
    buffer_t block = {0}, command = {0}, value = {0};
    char line[64];
    for (size_t i = 0; i < size; i++)
        buffer_append(&value, "x", 1);
    text_msgpack(&command, "[0, 1, \"put\", []]");
    command.size--; /* the empty array: two values follow */
    pack_array(&command, 2);
    snprintf(line, sizeof line, "k");
    pack_str(&command, line);
    pack_bin(&command, value.data, value.size);
    block_begin(&block, WORLD_NODE, 1, world->seq + 1, world->seq, count);
    world->seq++;
    for (unsigned i = 0; i < count; i++)
        block_add(&block, (slice_t){command.data, command.size});
    assert_int_equal(world_block(world, &block, &applied), 0);
    buffer_free(&block);
    buffer_free(&command);
    buffer_free(&value);
}

static void compacted_expected(world_t *world, uint64_t from) {
    history_query_t query = {filter_of("k", false), from, ALL, ALL, false};
    history_source_t source = {world, world_entry};
    history_page_t page;
    buffer_t out = {0};
    assert_int_equal(state_history(world->state, &query, &source, &out, &page), DRAX_ECOMPACTED);
    buffer_free(&out);
}

/* The log begins later than the state remembers: watches are told so, and the rest goes on. */
static void history_ends_where_the_log_begins(void **state) {
    (void) state;
    temp_dir_t directory;
    world_t world;
    buffer_t text = {0};
    temp_dir_make(&directory);
    world_begin(&world, kv_on_disk(directory.path, true));
    story_apply(&world);
    world_flush(&world);
    assert_int_equal(state_history_forget(world.state, 1), 0);
    assert_int_equal(state_history_first(world.state), 1);
    assert_int_equal(state_history_forget(world.state, 5), 0);
    assert_int_equal(state_history_first(world.state), 4);
    assert_int_equal(state_history_index(world.state), 5);
    compacted_expected(&world, 3);
    history_text_short(&world, 4, &text);
    assert_string_equal((const char *) text.data, "[" B_4 ", " A_5 ", " A_6 ", " A_7 "]");
    open_again(&world, directory.path); /* that was not flushed: it is found again */
    assert_int_equal(state_history_index(world.state), 1);
    assert_int_equal(state_history_forget(world.state, 10), 0);
    assert_int_equal(state_history_first(world.state), 8);
    assert_int_equal(state_history_index(world.state), UINT64_MAX);
    world_apply(&world, "[0, 1, \"put\", [\"b\", \"6\"]]");
    world_flush(&world);
    open_again(&world, directory.path);
    assert_int_equal(state_history_first(world.state), 8);
    assert_int_equal(state_history_index(world.state), 10);
    buffer_free(&text);
    world_close(&world);
    temp_dir_remove(&directory);
}

static void history_reaches_back_100000_revisions(void **state) {
    world_t world;
    (void) state;
    world_begin(&world, kv_in_memory());
    for (unsigned i = 0; i < JOURNAL_KEEP_REVISIONS / 100 + 1; i++)
        puts_apply(&world, 100, 1);
    assert_int_equal(state_history_first(world.state), 1);
    world_flush(&world); /* the first block has exactly so many after it */
    assert_int_equal(state_history_first(world.state), 101);
    assert_int_equal(state_history_index(world.state), 2);
    compacted_expected(&world, 100);
    puts_apply(&world, 99, 1); /* the next one: one too few */
    world_flush(&world);
    assert_int_equal(state_history_first(world.state), 101);
    puts_apply(&world, 1, 1);
    world_flush(&world);
    assert_int_equal(state_history_first(world.state), 201);
    buffer_t text = {0};
    history_query_t query = {filter_of("none", false), 201, ALL, ALL, false};
    history_text(&world, query, &text);
    buffer_free(&text);
    world_close(&world);
}

static void history_reaches_back_64_mib(void **state) {
    world_t world;
    (void) state;
    world_begin(&world, kv_in_memory());
    const unsigned count = JOURNAL_KEEP_BYTES >> 20;
    for (unsigned i = 0; i < count; i++)
        puts_apply(&world, 1, (1u << 20) - 1); /* with its key a MiB */
    world_flush(&world);
    assert_int_equal(state_history_first(world.state), 1);
    puts_apply(&world, 1, (1u << 20) - 2); /* a byte too little after the first */
    world_flush(&world);
    assert_int_equal(state_history_first(world.state), 1);
    puts_apply(&world, 1, 1);
    world_flush(&world);
    assert_int_equal(state_history_first(world.state), 2);
    compacted_expected(&world, 1);
    world_close(&world);
}

/* So many small records cannot all go with one flush. */
static void forgetting_takes_turns(void **state) {
    world_t world;
    (void) state;
    world_begin(&world, kv_in_memory());
    for (unsigned i = 0; i < 3000; i++)
        puts_apply(&world, 1, 1);
    world_flush(&world);
    for (unsigned i = 0; i < JOURNAL_KEEP_REVISIONS / 4000; i++)
        puts_apply(&world, 4000, 1);
    uint64_t before = state_history_first(world.state);
    for (int i = 0; i < 3; i++) {
        world_flush(&world);
        uint64_t first = state_history_first(world.state);
        assert_true(first > before && first <= 3001);
        assert_true(first - before < 1200);
        compacted_expected(&world, first - 1);
        before = first;
        puts_apply(&world, 1, 1);
    }
    assert_int_equal(before, 3001);
    world_close(&world);
}

static void what_is_kept_is_known_after_a_start(void **state) {
    (void) state;
    temp_dir_t directory;
    world_t world;
    temp_dir_make(&directory);
    world_begin(&world, kv_on_disk(directory.path, true));
    for (unsigned i = 0; i < 102; i++)
        puts_apply(&world, 1000, 1);
    world_flush(&world);
    assert_int_equal(state_history_first(world.state), 2001);
    open_again(&world, directory.path);
    assert_int_equal(state_history_first(world.state), 2001);
    assert_int_equal(state_history_index(world.state), 3);
    puts_apply(&world, 1000, 1); /* the total goes on: nothing is forgotten too early */
    world_flush(&world);
    assert_int_equal(state_history_first(world.state), 3001);
    world_close(&world);
    temp_dir_remove(&directory);
}

/* ---- what one block deletes ---- */

/* Keys of 4,000 bytes in a directory. */
static void long_keys_put(world_t *world, char directory, unsigned count) {
    static char command[4200], tail[3990];
    memset(tail, 'x', sizeof tail - 1);
    for (unsigned i = 0; i < count; i++) {
        snprintf(command, sizeof command, "[0, 1, \"put\", [\"%c/%08u%s\", \"v\"]]", directory, i,
                 tail);
        world_apply(world, command);
    }
}

/* Two commands in one block; the first revision that they make. */
static uint64_t both_apply(world_t *world, const char *first, const char *second) {
    const char *const commands[] = {first, second};
    uint64_t revision = state_revision(world->state) + 1;
    buffer_t block = {0}, command = {0};
    state_applied_t applied;
    block_begin(&block, WORLD_NODE, 1, world->seq + 1, world->seq, 2);
    for (size_t i = 0; i < 2; i++) {
        buffer_reset(&command);
        text_msgpack(&command, commands[i]);
        block_add(&block, (slice_t){command.data, command.size});
    }
    world->seq++;
    assert_int_equal(world_block(world, &block, &applied), 0);
    assert_true(applied.changed);
    assert_int_equal(state_revision(world->state), revision + 1);
    const entry_t *entry = &world->log->items[world->log->count - 1];
    assert_int_equal(state_changes(world->state, entry, NULL, deletion_note, NULL), DRAX_ECOMPACTED);
    buffer_free(&block);
    buffer_free(&command);
    return revision;
}

static size_t events_count(world_t *world, uint64_t from) {
    history_source_t source = {world, world_entry};
    history_query_t query = {
        .filter.keys = FILTER_PREFIX, .from = from, .bytes = ALL, .scan_bytes = ALL};
    history_page_t page;
    buffer_t events = {0};
    assert_int_equal(state_history(world->state, &query, &source, &events, &page), 0);
    assert_int_equal(page.next, state_revision(world->state) + 1);
    buffer_free(&events);
    return page.count;
}

static void large_changes_of_a_block_stand_apart(void **state) {
    world_t world;
    (void) state;
    world_begin(&world, kv_in_memory());
    long_keys_put(&world, 'a', 1200); /* 4.8 MB */
    long_keys_put(&world, 'b', 1100);
    uint64_t revision =
        both_apply(&world, "[0, 1, \"delete_tree\", [\"a\"]]", "[0, 1, \"delete_tree\", [\"b\"]]");
    assert_int_equal(events_count(&world, revision), 2300);
    assert_int_equal(events_count(&world, revision + 1), 1100);
    world_close(&world);
}

static void a_deletion_that_is_too_large_ends_only_the_readers_of_its_range(void **state) {
    world_t world;
    (void) state;
    world_begin(&world, kv_in_memory());
    long_keys_put(&world, 'a', 17000); /* 68 MB */
    assert_int_equal(state_history_first(world.state), 1);
    world_apply(&world, "[0, 1, \"txn\", [[], [[\"delete_tree\", [\"a\"]], "
                        "[\"atomic_put\", [\"b\", \"v\", 7]]], []]]"); /* refused at its end */
    assert_int_equal(state_history_first(world.state), 1);
    uint64_t revision =
        both_apply(&world, "[0, 1, \"delete_tree\", [\"a\"]]", "[0, 1, \"put\", [\"b\", \"v\"]]");
    assert_int_equal(state_history_first(world.state), 1);
    assert_int_equal(events_count(&world, revision + 1), 1);
    history_query_t query = {filter_of("a/", true), revision, ALL, ALL, false};
    history_page_t page;
    buffer_t text = {0};
    assert_int_equal(state_history(world.state, &query, &(history_source_t){&world, world_entry},
                                   &text, &page),
                     DRAX_ECOMPACTED);
    assert_int_equal(page.next, revision + 1);
    history_expected(&world, "b", false, revision,
                     "[{type: \"put\", key: \"b\", value: 'v', index: 17002}]");
    world_close(&world);
}

/* Damage is an error, and no search without end. */
static void history_that_ends_early_is_damage(void **unused) {
    (void) unused;
    world_t world;
    temp_dir_t dir;
    kv_t *kv;
    state_t *state;
    temp_dir_make(&dir);
    assert_int_equal(kv_leveldb_open(&kv, dir.path, true), 0);
    world_open(&world, kv);
    world_apply(&world, "[0, 1, \"put\", [\"a/x\", \"1\"]]");
    world_apply(&world, "[0, 1, \"delete_tree\", [\"a\"]]");
    assert_int_equal(state_history_forget(world.state, 2), 0);
    world.state->meta.revision += 8;
    world_apply(&world, "[0, 1, \"lease_grant\", [60000]]");
    world_flush(&world);
    world_close(&world);
    assert_int_equal(kv_leveldb_open(&kv, dir.path, false), 0);
    assert_int_equal(state_open(&state, &kv), DRAX_ECORRUPT);
    temp_dir_remove(&dir);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_change_is_told),
        cmocka_unit_test(what_ends_with_a_lease_is_told),
        cmocka_unit_test(what_a_transaction_takes_back_is_not_told),
        cmocka_unit_test(pages_end_between_revisions),
        cmocka_unit_test(a_block_of_many_is_told_from_its_middle),
        cmocka_unit_test(the_last_entrys_changes_are_at_hand),
        cmocka_unit_test(records_can_do_without_the_log),
        cmocka_unit_test(a_held_flush_settles_nothing),
        cmocka_unit_test(history_ends_where_the_log_begins),
        cmocka_unit_test(copied_records_count_as_before),
        cmocka_unit_test(a_limited_history_has_its_last_record),
        cmocka_unit_test(a_snapshot_carries_the_history),
        cmocka_unit_test(a_chunk_reads_few_large_log_entries),
        cmocka_unit_test(a_snapshot_without_a_log_has_no_history),
        cmocka_unit_test(a_replay_tells_the_same),
        cmocka_unit_test(history_reaches_back_100000_revisions),
        cmocka_unit_test(history_reaches_back_64_mib),
        cmocka_unit_test(forgetting_takes_turns),
        cmocka_unit_test(what_is_kept_is_known_after_a_start),
        cmocka_unit_test(history_that_ends_early_is_damage),
        cmocka_unit_test(large_changes_of_a_block_stand_apart),
        cmocka_unit_test(a_deletion_that_is_too_large_ends_only_the_readers_of_its_range),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

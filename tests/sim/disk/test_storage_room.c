/* test_storage_room.c: a storage actor receives a snapshot on a simulated disk that has room for
 * only one state (actors/storage/room.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>

#include "actors/storage/internal.h"
#include "broker/message/block.h"
#include "tests/sim/disk/disk.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/fake_post.h"

#define NODE 5u
#define VOTE 6u
#define VALUE_BYTES 3000
#define FREE_BYTES (64u << 20)
#define FITS_ALONE (FREE_BYTES + 1)
#define ATTEMPTS 20u /* one a second */

typedef struct node {
    disk_t *disk;
    fake_post_t post;
    storage_actor_t *storage;
    uint64_t keep_bytes, volume_bytes;
    uint64_t now_ms, seq, last;
} node_t;

static void synced(void *hint, const char *path) {
    (void) hint;
    (void) path;
}

static uint64_t wall_s(void) {
    return 1;
}

static void deliver(node_t *self, message_t *message) {
    message->actor = ACTOR_RAFT;
    storage_actor_ops.receive(self->storage, message, self->now_ms);
}

static int restart(node_t *self) {
    static const log_t log = {LOG_LEVEL_ERROR, "storage", log_nothing, NULL};
    const storage_options_t options = {.home = ".",
                                       .fs = disk_fs(self->disk),
                                       .post = &self->post.post,
                                       .log = &log,
                                       .kv_open = disk_kv_open,
                                       .kv_cut = disk_kv_cut,
                                       .kv_hint = self->disk,
                                       .segment_bytes = 8192,
                                       .chunk_bytes = 4096,
                                       .keep_bytes = self->keep_bytes,
                                       .volume_bytes = self->volume_bytes,
                                       .wall_s = wall_s};
    char detail[512];
    storage_actor_destroy(&self->storage);
    int rc = storage_actor_new(&self->storage, &options, detail, sizeof detail);
    if (rc == 0)
        deliver(self, &(message_t){.kind = MESSAGE_OPEN});
    return rc;
}

static int turn(node_t *self, uint64_t after_ms) {
    self->now_ms += after_ms;
    int rc = storage_actor_ops.turn(self->storage, self->now_ms);
    return rc == STORAGE_RESTART ? restart(self) : rc;
}

static void put(node_t *self) {
    buffer_t block = {0}, command = {0};
    char text[VALUE_BYTES + 64];
    uint64_t index = ++self->last;
    (void) snprintf(text, sizeof text, "[0, 1, \"put\", [\"k%u\", \"%0*u\"]]", (unsigned) index % 3,
                    VALUE_BYTES, (unsigned) index);
    text_msgpack(&command, text);
    block_begin(&block, NODE, 1000, index, index - 1, 1);
    block_add(&block, (slice_t){command.data, command.size});
    entry_t entry = {.index = index, .term = 1, .time_ms = index, .kind = ENTRY_BLOCK};
    entry.payload = buffer_take(&block);
    message_t message = {
        .kind = MESSAGE_WRITE,
        .write = {
            .seq = ++self->seq, .has_hard_state = true, .term = 1, .vote = VOTE, .commit = index}};
    assert_int_equal(entries_push(&message.write.entries, &entry), 0);
    deliver(self, &message);
    assert_int_equal(turn(self, 0), 0);
    entry_clear(&entry);
    buffer_free(&block);
    buffer_free(&command);
}

static void node_init(node_t *self, unsigned puts, uint64_t seed) {
    self->now_ms = 100000;
    self->disk = disk_new(&(disk_options_t){.seed = seed, .synced = synced});
    fake_post_init(&self->post, ACTOR_STORAGE);
    assert_int_equal(restart(self), 0);
    deliver(self, &(message_t){.kind = MESSAGE_FORMAT, .format = {.cluster = 77, .node = NODE}});
    deliver(self, &(message_t){.kind = MESSAGE_OPEN});
    while (self->last < puts)
        put(self);
    assert_int_equal(turn(self, STATE_FLUSH_MS), 0);
    disk_cramp(self->disk, FREE_BYTES);
}

static void node_clear(node_t *self) {
    storage_actor_destroy(&self->storage);
    fake_post_clear(&self->post);
    disk_destroy(&self->disk);
}

/* One transfer, a second later, in which the leader reports `needed_bytes`. Returns 0 if the
 * snapshot was installed. */
static int attempt(node_t *self, node_t *leader, uint64_t needed_bytes) {
    message_snapshot_t staged = {.code = turn(self, 1000)};
    for (uint64_t chunk = 0; !staged.code && !staged.last; chunk++) {
        deliver(leader, &(message_t){
                            .kind = MESSAGE_SNAPSHOT_FETCH,
                            .snapshot = {.peer = NODE, .session = staged.session, .chunk = chunk}});
        message_t *sent = fake_post_find(&leader->post, MESSAGE_SNAPSHOT_CHUNK);
        assert_true(sent->snapshot.state_bytes >= state_disk_bytes(leader->storage->state));
        sent->snapshot.state_bytes = needed_bytes;
        fake_post_skip(&self->post);
        deliver(self, sent);
        int rc = turn(self, 0);
        if (rc)
            return rc;
        staged = fake_post_find(&self->post, MESSAGE_SNAPSHOT_STAGED)->snapshot;
    }
    return staged.code;
}

static bool catches_up(node_t *self, node_t *leader, uint64_t needed_bytes) {
    for (unsigned i = 0; i < ATTEMPTS && !disk_stopped(self->disk); i++)
        if (attempt(self, leader, needed_bytes) == 0)
            return true;
    return false;
}

static void state_stays(node_t *self, node_t *leader, uint64_t needed_bytes) {
    assert_false(catches_up(self, leader, needed_bytes));
    assert_int_equal(self->storage->phase, STORAGE_SERVING);
    assert_int_equal(self->storage->current.number, 1);
}

/* ---- tests ---- */

static void the_state_stays_if_dropping_the_history_is_enough(void **state) {
    (void) state;
    node_t node = {.volume_bytes = 1u << 20}, leader = {.keep_bytes = 1};
    node_init(&node, 500, 1);
    node_init(&leader, 510, 1);
    assert_int_equal(attempt(&node, &leader, FITS_ALONE), DRAX_ENOSPC);
    assert_int_equal(state_history_first(node.storage->state), 1);
    for (unsigned i = 0; i < ATTEMPTS && journal_first_index(node.storage->journal) < 100; i++)
        assert_int_equal(attempt(&node, &leader, FITS_ALONE), DRAX_EAGAIN);
    assert_true(state_history_first(node.storage->state) >= 100);
    disk_room(node.disk);
    assert_true(catches_up(&node, &leader, FITS_ALONE));
    assert_int_equal(node.storage->current.number, 2);
    assert_false(storage_room_wanted(node.storage));
    node_clear(&node);
    node_clear(&leader);
}

static void the_state_stays_unless_all_conditions_hold(void **state) {
    (void) state;
    node_t node = {.keep_bytes = 1}, leader = {.keep_bytes = 1};
    node_init(&node, 10, 1);
    node_init(&leader, 20, 1);
    uint64_t most = FREE_BYTES + state_disk_bytes(node.storage->state);
    state_stays(&node, &leader, 0); /* no sound quorum, or a leader of release 0.4.0 */
    state_stays(&node, &leader, 2 * most);
    assert_int_equal(node.storage->room.step, ROOM_KEEPING);
    state_stays(&node, &leader, most + 1); /* it would fit only without the log */
    assert_int_equal(node.storage->room.step, ROOM_TRIMMED);
    state_stays(&node, &leader, 0);
    state_stays(&node, &leader, FREE_BYTES / 2); /* something else had filled the disk */
    storage_damage_found(node.storage, DRAX_ECORRUPT);
    state_stays(&node, &leader, FITS_ALONE);
    node_clear(&node);
    node_clear(&leader);
}

static void the_state_goes_if_the_snapshot_fits_only_by_the_estimate(void **state) {
    (void) state;
    node_t node = {.keep_bytes = 1}, leader = {.keep_bytes = 1};
    node_init(&node, 10, 1);
    node_init(&leader, 20, 1);
    assert_true(catches_up(&node, &leader, FREE_BYTES));
    node_clear(&node);
    node_clear(&leader);
}

/* Cuts the power within the `nth` disk call. Returns false if the node had caught up before. */
static bool power_cut_survive(node_t *leader, uint64_t nth, fs_crash_t how, unsigned *lost_count) {
    node_t node = {.keep_bytes = 1};
    node_init(&node, 10, nth);
    disk_stop(node.disk, nth);
    bool done = catches_up(&node, leader, FITS_ALONE), cut = disk_stopped(node.disk);
    assert_true(done || cut);
    disk_detach(node.disk);
    storage_actor_destroy(&node.storage);
    disk_attach(node.disk);
    disk_crash(node.disk, how);
    assert_int_equal(restart(&node), 0);
    assert_int_equal(node.storage->identity.node, NODE);
    assert_int_equal(journal_vote(node.storage->journal), VOTE);
    bool lost = node.storage->phase == STORAGE_STATE_LOST;
    uint64_t repaired_s = node.storage->damage.note.repaired_s; /* the cut may have torn a flush */
    assert_true(!repaired_s || node.storage->current.number == 1);
    *lost_count += lost;
    if (journal_last_index(node.storage->journal) == node.last)
        assert_true(catches_up(&node, leader, FITS_ALONE));
    assert_int_equal(state_digest(node.storage->state), state_digest(leader->storage->state));
    assert_int_equal(node.storage->damage.note.repaired_s, repaired_s);
    node_clear(&node);
    return cut;
}

static void the_power_fails_at_every_step(void **state) {
    (void) state;
    node_t leader = {.keep_bytes = 1};
    node_init(&leader, 20, 1);
    for (fs_crash_t how = FS_CRASH_LOSE; how <= FS_CRASH_RANDOM; how++) {
        unsigned lost_count = 0;
        for (uint64_t nth = 1; power_cut_survive(&leader, nth, how, &lost_count);)
            nth++;
        assert_true(lost_count >= 5);
    }
    node_clear(&leader);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_state_stays_if_dropping_the_history_is_enough),
        cmocka_unit_test(the_state_stays_unless_all_conditions_hold),
        cmocka_unit_test(the_state_goes_if_the_snapshot_fits_only_by_the_estimate),
        cmocka_unit_test(the_power_fails_at_every_step),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_storage_room.c: a storage actor receives a snapshot on a simulated disk that has room for
 * only one state (actors/storage/room.h). */
#include "tests/sim/disk/disk.h"
#include "tests/unit/actors/storage_fixture.h"

#define VOTE 6u
#define FREE_BYTES (64u << 20)
#define FITS_ALONE (FREE_BYTES + 1)
#define ATTEMPTS 20u /* one a second */

static void synced(void *hint, const char *path) {
    (void) hint;
    (void) path;
}

static uint64_t wall_s(void) {
    return 1;
}

static disk_t *disk_of(const fixture_t *self) {
    return self->options.kv_hint;
}

static int reopen(fixture_t *self) {
    storage_actor_destroy(&self->storage);
    int rc = start(self);
    if (rc == 0)
        comes(self, ACTOR_RAFT, &(message_t){.kind = MESSAGE_OPEN});
    return rc;
}

static int turn_after(fixture_t *self, uint64_t after_ms) {
    self->now_ms += after_ms;
    int rc = storage_actor_ops.turn(self->storage, self->now_ms);
    return rc == STORAGE_RESTART ? reopen(self) : rc;
}

/* Of the node's options, only `keep_bytes` and `volume_bytes` stay. */
static void node_init(fixture_t *self, unsigned puts, uint64_t seed) {
    disk_t *disk = disk_new(&(disk_options_t){.seed = seed, .synced = synced});
    fixture_init(self, (storage_options_t){.home = ".",
                                           .fs = disk_fs(disk),
                                           .kv_open = disk_kv_open,
                                           .kv_cut = disk_kv_cut,
                                           .kv_hint = disk,
                                           .segment_bytes = 8192,
                                           .chunk_bytes = 4096,
                                           .keep_bytes = self->options.keep_bytes,
                                           .volume_bytes = self->options.volume_bytes,
                                           .wall_s = wall_s});
    self->vote = VOTE;
    assert_int_equal(reopen(self), 0);
    format_comes(self, CLUSTER);
    open_now(self);
    for (unsigned index = 1; index <= puts; index++) {
        next_put_comes(self, index % 3, 1);
        turn(self);
    }
    assert_int_equal(turn_after(self, STATE_FLUSH_MS), 0);
    disk_cramp(disk_of(self), FREE_BYTES);
}

static void node_clear(fixture_t *self) {
    disk_t *disk = disk_of(self);
    fixture_clear(self);
    disk_destroy(&disk);
}

/* One transfer, a second later, in which the leader reports `needed_bytes`. Returns 0 if the
 * snapshot was installed. */
static int attempt(fixture_t *self, fixture_t *leader, uint64_t needed_bytes) {
    message_snapshot_t staged = {.code = turn_after(self, 1000)};
    for (uint64_t chunk = 0; !staged.code && !staged.last; chunk++) {
        message_t *sent = chunk_fetched(leader, NODE, staged.session, chunk);
        assert_true(sent->snapshot.state_bytes >= state_disk_bytes(leader->storage->state));
        sent->snapshot.state_bytes = needed_bytes;
        fake_post_skip(&self->post);
        comes(self, ACTOR_RAFT, sent);
        int rc = turn_after(self, 0);
        if (rc)
            return rc;
        staged = fake_post_find(&self->post, MESSAGE_SNAPSHOT_STAGED)->snapshot;
    }
    return staged.code;
}

static bool catches_up(fixture_t *self, fixture_t *leader, uint64_t needed_bytes) {
    for (unsigned i = 0; i < ATTEMPTS && !disk_stopped(disk_of(self)); i++)
        if (attempt(self, leader, needed_bytes) == 0)
            return true;
    return false;
}

static void state_stays(fixture_t *self, fixture_t *leader, uint64_t needed_bytes) {
    assert_false(catches_up(self, leader, needed_bytes));
    assert_int_equal(self->storage->phase, STORAGE_SERVING);
    assert_int_equal(self->storage->current.number, 1);
}

/* ---- tests ---- */

static void the_state_stays_if_dropping_the_history_is_enough(void **state) {
    (void) state;
    fixture_t node = {.options.volume_bytes = 1u << 20}, leader = {.options.keep_bytes = 1};
    node_init(&node, 500, 1);
    node_init(&leader, 510, 1);
    assert_int_equal(attempt(&node, &leader, FITS_ALONE), DRAX_ENOSPC);
    assert_int_equal(state_history_first(node.storage->state), 1);
    for (unsigned i = 0; i < ATTEMPTS && journal_first_index(node.storage->journal) < 100; i++)
        assert_int_equal(attempt(&node, &leader, FITS_ALONE), DRAX_EAGAIN);
    assert_true(state_history_first(node.storage->state) >= 100);
    disk_room(disk_of(&node));
    assert_true(catches_up(&node, &leader, FITS_ALONE));
    assert_int_equal(node.storage->current.number, 2);
    assert_false(storage_room_wanted(node.storage));
    node_clear(&node);
    node_clear(&leader);
}

static void trimming_holds_up_no_snapshot_that_surely_fits(void **state) {
    (void) state;
    fixture_t node = {.options.keep_bytes = 1}, leader = {.options.keep_bytes = 1};
    node_init(&node, 10, 1);
    node_init(&leader, 20, 1);
    assert_int_equal(attempt(&node, &leader, FITS_ALONE), DRAX_ENOSPC);
    assert_int_equal(attempt(&node, &leader, FITS_ALONE), DRAX_EAGAIN);
    assert_int_equal(attempt(&node, &leader, 0), DRAX_EAGAIN); /* the earlier figure counts */
    disk_room(disk_of(&node));
    assert_int_equal(attempt(&node, &leader, 0), 0);
    node_clear(&node);
    node_clear(&leader);
}

static void the_state_stays_unless_all_conditions_hold(void **state) {
    (void) state;
    fixture_t node = {.options.keep_bytes = 1}, leader = {.options.keep_bytes = 1};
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
    fixture_t node = {.options.keep_bytes = 1}, leader = {.options.keep_bytes = 1};
    node_init(&node, 10, 1);
    node_init(&leader, 20, 1);
    assert_true(catches_up(&node, &leader, FREE_BYTES));
    node_clear(&node);
    node_clear(&leader);
}

/* Cuts the power within the `nth` disk call. Returns false if the node had caught up before. */
static bool power_cut_survive(fixture_t *leader, uint64_t nth, fs_crash_t how,
                              unsigned *lost_count) {
    fixture_t node = {.options.keep_bytes = 1};
    node_init(&node, 10, nth);
    disk_stop(disk_of(&node), nth);
    bool done = catches_up(&node, leader, FITS_ALONE), cut = disk_stopped(disk_of(&node));
    assert_true(done || cut);
    disk_detach(disk_of(&node));
    storage_actor_destroy(&node.storage);
    disk_attach(disk_of(&node));
    disk_crash(disk_of(&node), how);
    assert_int_equal(reopen(&node), 0);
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
    fixture_t leader = {.options.keep_bytes = 1};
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
        cmocka_unit_test(trimming_holds_up_no_snapshot_that_surely_fits),
        cmocka_unit_test(the_state_stays_unless_all_conditions_hold),
        cmocka_unit_test(the_state_goes_if_the_snapshot_fits_only_by_the_estimate),
        cmocka_unit_test(the_power_fails_at_every_step),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

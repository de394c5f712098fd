/* test_storage_sync.c: what storage does, and must not do, while its sync thread is at work.
 *
 * The workers are deferred, so a sync runs only when the test or storage waits for it. The last
 * test has real threads.
 */
#include <stdatomic.h>
#include <string.h>

#include "broker/base/availability.h"
#include "tests/unit/actors/storage_fixture.h"

#define SEGMENT_BYTES 65536u

static fs_t fs;
static atomic_uint_fast64_t disk_ms;
static uint64_t sync_ms; /* how long each takes */
static bool sync_fails;
static unsigned cached_appends;

static uint64_t disk_clock_ms(void) {
    return disk_ms;
}

static int sync_played(fs_file_t *file) {
    (void) file;
    disk_ms += sync_ms;
    return sync_fails ? DRAX_EIO : 0;
}

static int append_counted(fs_file_t *file, struct iovec *parts, int count, uint64_t offset) {
    cached_appends++;
    return fs_posix()->append_cached(file, parts, count, offset);
}

static void node_start(fixture_t *f, worker_mode_t workers) {
    fixture_init(f, (storage_options_t){.fs = &fs,
                                        .clock_ms = disk_clock_ms,
                                        .machine = 1,
                                        .workers = workers,
                                        .slow_disk = true,
                                        .keep_bytes = SEGMENT_BYTES,
                                        .segment_bytes = SEGMENT_BYTES});
    assert_int_equal(start(f), 0);
    format_comes(f, CLUSTER);
    open_now(f);
}

static entry_t put_entry(uint64_t index, uint64_t term) {
    return block_entry(index, term, NODE, index, index - 1, "[0, 1, \"put\", [\"k\", \"v\"]]");
}

/* An entry that storage is to acknowledge to the leader, and a turn. */
static void entry_given(fixture_t *f, uint64_t index, uint64_t term, uint64_t commit) {
    entry_t entry = put_entry(index, term);
    message_t message = {.kind = MESSAGE_WRITE, .write = {.seq = ++f->seq, .commit = commit}};
    message.write.ack = (message_ack_t){.to = NODE + 1, .boot = 7, .term = term, .index = index};
    assert_int_equal(entries_push(&message.write.entries, &entry), 0);
    entry_clear(&entry);
    comes(f, ACTOR_RAFT, &message);
    turn(f);
}

static void get_comes(fixture_t *f) {
    message_t message = {.kind = MESSAGE_QUERY};
    message.query.payload = text_batch(1, "[0, 1, \"get\", [\"k\", {\"stale\": true}]]");
    comes(f, ACTOR_GATEWAY, &message);
}

static void doubt_comes(fixture_t *f) {
    comes(f, ACTOR_RAFT, &(message_t){.kind = MESSAGE_CLOCK, .clock.doubt = RAFT_DOUBT_COPY});
}

static bool syncing(const fixture_t *f) {
    return worker_waiting(f->storage->syncer);
}

static void sync_ends(fixture_t *f) {
    assert_true(syncing(f));
    worker_wait(f->storage->syncer);
    turn(f);
}

static size_t acknowledgements(const fixture_t *f) {
    return fake_post_waiting(&f->post, MESSAGE_APPEND_RESULT);
}

/* Entries 1 and 2 of term 1 are synced, and not committed. The current term is 2. */
static int setup(void **state) {
    static fixture_t fixture;
    fixture_t *f = *state = &fixture;
    fs = *fs_posix();
    fs.sync = sync_played;
    fs.append_cached = append_counted;
    sync_ms = 0;
    sync_fails = false;
    node_start(f, WORKER_DEFERRED);
    while (f->last < 2) {
        entry_t entry = put_entry(++f->last, 1);
        write_comes(f, &entry, 2, 0);
    }
    turn(f);
    sync_ends(f);
    fake_post_skip(&f->post);
    return 0;
}

static int teardown(void **state) {
    fixture_clear(*state);
    return 0;
}

/* ---- which thread syncs ---- */

static bool syncs_on_the_thread(fixture_t *f, uint64_t takes_ms) {
    sync_ms = takes_ms;
    cached_appends = 0;
    entry_given(f, ++f->last, 1, 0);
    bool on_thread = syncing(f);
    assert_int_equal(cached_appends, on_thread);
    if (on_thread)
        sync_ends(f);
    return on_thread;
}

static void only_a_slow_disk_is_synced_on_the_thread(void **state) {
    fixture_t *f = *state;
    f->storage->options.slow_disk = false;
    for (unsigned i = 0; i < STORAGE_LONG_SYNCS; i++)
        assert_false(syncs_on_the_thread(f, STORAGE_LONG_SYNC_MS));
    assert_true(syncs_on_the_thread(f, STORAGE_LONG_SYNC_MS - 1));
    assert_false(syncs_on_the_thread(f, STORAGE_SLOW_SYNC_MS));
    assert_true(syncs_on_the_thread(f, 0));
}

static void storage_waits_for_an_overdue_sync(void **state) {
    fixture_t *f = *state;
    entry_given(f, 3, 1, 0);
    entry_given(f, 4, 1, 0);
    f->now_ms += SYNC_OVERDUE_MS - 1;
    turn(f);
    assert_true(syncing(f));
    assert_int_equal(storage_actor_ops.deadline(f->storage, f->now_ms), f->now_ms + 1);
    f->now_ms++;
    turn(f);
    assert_false(syncing(f));
    assert_int_equal(storage_actor_ops.deadline(f->storage, f->now_ms), f->now_ms);
}

/* ---- what counts during a sync ---- */

static void only_synced_entries_are_applied_and_acknowledged(void **state) {
    fixture_t *f = *state;
    get_comes(f);
    entry_given(f, 3, 1, 0);
    commit_comes(f, 3);
    get_comes(f);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_ANSWER), 2);
    assert_int_equal(storage_applied(f->storage), 2);
    assert_int_equal(commit_note_index(f->storage->apply.note), 2);
    assert_int_equal(acknowledgements(f), 0);
    sync_ends(f);
    assert_int_equal(storage_applied(f->storage), 3);
    assert_int_equal(acknowledgements(f), 1);
}

static void a_new_write_waits_for_its_own_sync(void **state) {
    fixture_t *f = *state;
    entry_given(f, 3, 1, 0);
    entry_given(f, 4, 1, 4);
    for (uint64_t index = 3; index <= 4; index++) {
        assert_int_equal(storage_applied(f->storage), index - 1);
        sync_ends(f);
        assert_int_equal(acknowledgements(f), 1);
        assert_int_equal(fake_post_find(&f->post, MESSAGE_APPEND_RESULT)->append_result.index,
                         index);
    }
}

/* The first entry of term 2 is at `index`, and is committed if this node has it. */
static void new_term_check(fixture_t *f, uint64_t index) {
    entry_given(f, index, 2, index);
    entry_given(f, index + 1, 2, index + 1);
    assert_int_equal(storage_applied(f->storage), 0);
    sync_ends(f);
    assert_int_equal(storage_applied(f->storage), index);
}

static void a_replacement_is_not_applied(void **state) {
    new_term_check(*state, 2);
}

static void entries_of_an_earlier_term_are_not_applied(void **state) {
    new_term_check(*state, 3);
}

static void a_vote_is_not_reported(void **state) {
    fixture_t *f = *state;
    write_comes(f, NULL, 3, 0);
    entry_given(f, 3, 3, 0);
    f->storage->written_changed = true; /* for example, because the disk has filled up */
    turn(f);
    assert_int_equal(fake_post_find(&f->post, MESSAGE_WRITTEN)->written.seq, f->seq - 2);
    assert_int_equal(f->storage->loss.mark.term, 2);
    sync_ends(f);
    assert_int_equal(fake_post_find(&f->post, MESSAGE_WRITTEN)->written.seq, f->seq);
    assert_int_equal(f->storage->loss.mark.term, 3);
}

static void nothing_of_a_failed_sync_counts(void **state) {
    fixture_t *f = *state;
    entry_given(f, 3, 1, 3);
    fake_post_skip(&f->post);
    sync_fails = true;
    worker_wait(f->storage->syncer);
    sync_fails = false;
    doubt_comes(f);
    comes(f, ACTOR_RAFT, &(message_t){.kind = MESSAGE_OPEN});
    assert_int_equal(storage_actor_ops.turn(f->storage, f->now_ms), DRAX_EIO);
    fake_post_expect(&f->post, MESSAGE_DISK_FAILED);
    assert_int_equal(storage_committed(f->storage), 2);
    assert_int_equal(f->storage->loss.mark.last_index, 2);
}

/* ---- what waits for a sync ---- */

static void a_new_raft_waits(void **state) {
    fixture_t *f = *state;
    entry_given(f, 3, 1, 0);
    entry_given(f, 4, 1, 0);
    assert_int_equal(open_now(f)->last_index, 3);
    assert_false(syncing(f));
    f->now_ms += STORAGE_WRITTEN_MS;
    turn(f);
    assert_int_equal(fake_post_find(&f->post, MESSAGE_WRITTEN)->written.seq, 0);
}

static void the_note_of_a_doubt_waits(void **state) {
    fixture_t *f = *state;
    entry_given(f, 3, 1, 0);
    doubt_comes(f);
    assert_false(syncing(f));
    assert_int_equal(sync_machine_doubt(f->storage->loss.mark.machine), RAFT_DOUBT_COPY);
}

static void a_compaction_waits(void **state) {
    fixture_t *f = *state;
    while (journal_first_index(f->storage->journal) == 1) {
        assert_in_range(f->last, 0, 100);
        worker_wait(f->storage->syncer);
        next_put_comes(f, 0, 10);
        f->now_ms += FLUSHED_MS;
        turn(f);
        assert_true(syncing(f));
        worker_wait(f->storage->flusher);
        assert_int_equal(syncing(f), journal_first_index(f->storage->journal) == 1);
    }
    assert_true(storage_write_deadline(f->storage) <= f->now_ms); /* to report that sync */
}

static void a_snapshot_waits(void **state) {
    fixture_t *f = *state, leader;
    node_start(&leader, WORKER_INLINE);
    while (leader.last < 9)
        next_put_comes(&leader, 0, 1);
    turn(&leader);
    leader.now_ms += FLUSHED_MS;
    turn(&leader);
    message_t chunk = *chunk_fetched(&leader, NODE, 0, 0);
    chunk.snapshot.payload = payload_ref(chunk.snapshot.payload);
    fixture_clear(&leader);
    entry_given(f, 3, 1, 0);
    comes(f, ACTOR_RAFT, &chunk);
    worker_wait(f->storage->flusher);
    assert_true(syncing(f));
    turn(f);
    assert_false(syncing(f));
    assert_int_equal(open_now(f)->first_index, 10);
}

static void a_stop_waits_for_one_sync(void **state) {
    fixture_t *f = *state;
    entry_given(f, 3, 1, 0);
    worker_wait(f->storage->reserver);
    storage_actor_ops.stop(f->storage, f->now_ms);
    entry_given(f, 4, 1, 0);
    assert_false(storage_actor_ops.stopped(f->storage));
    sync_ends(f);
    assert_true(storage_actor_ops.stopped(f->storage));
}

static void an_actor_that_ends_acknowledges_nothing(void **state) {
    fixture_t *f = *state;
    entry_given(f, 3, 1, 0);
    storage_actor_destroy(&f->storage);
    assert_int_equal(acknowledgements(f), 0);
}

/* For ThreadSanitizer: reads, fetches, flushes and compactions meet syncs on the real thread. */
static void the_thread_works_beside_everything_else(void **state) {
    fixture_t *f = *state;
    fixture_clear(f);
    fs.sync = fs_posix()->sync;
    node_start(f, WORKER_THREAD);
    while (f->last < 60) {
        next_put_comes(f, 0, 3);
        turn(f);
        assert_true(writes_unsynced(&f->storage->writes));
        get_comes(f);
        comes(f, ACTOR_RAFT, &(message_t){.kind = MESSAGE_FETCH, .fetch.from = f->last});
        turn(f);
        for (unsigned i = 0; i < STORAGE_WORKERS; i++)
            worker_wait(storage_actor_worker(f->storage, i));
        f->now_ms += FLUSHED_MS / 4;
    }
    assert_true(journal_first_index(f->storage->journal) > 1);
    next_put_comes(f, 0, 1);
    turn(f);
    restart(f); /* during a sync */
    assert_int_equal(open_now(f)->last_index, f->last);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(only_a_slow_disk_is_synced_on_the_thread),
        T(storage_waits_for_an_overdue_sync),
        T(only_synced_entries_are_applied_and_acknowledged),
        T(a_new_write_waits_for_its_own_sync),
        T(a_replacement_is_not_applied),
        T(entries_of_an_earlier_term_are_not_applied),
        T(a_vote_is_not_reported),
        T(nothing_of_a_failed_sync_counts),
        T(a_new_raft_waits),
        T(the_note_of_a_doubt_waits),
        T(a_compaction_waits),
        T(a_snapshot_waits),
        T(a_stop_waits_for_one_sync),
        T(an_actor_that_ends_acknowledges_nothing),
        T(the_thread_works_beside_everything_else),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_storage_recover.c: a storage actor whose state was damaged or lost while it was down. The
 * state is rebuilt from the journal if possible, and an incomplete state is never used. */
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/error.h"
#include "tests/unit/actors/storage_fixture.h"

static void node_init(fixture_t *f, uint64_t keep_bytes) {
    fixture_init(f, (storage_options_t){.fs = fs_posix(),
                                        .machine = 1,
                                        .segment_bytes = 4096, /* one put fills it */
                                        .keep_bytes = keep_bytes});
    assert_int_equal(start(f), 0);
    format_comes(f, CLUSTER);
    assert_true(open_now(f)->formatted);
}

/* Commits `count` more entries. Each writes one of three keys `times` times. */
static void puts_come(fixture_t *f, unsigned count, unsigned times) {
    for (unsigned i = 0; i < count; i++) {
        next_put_comes(f, i % 3, times);
        turn(f);
    }
}

static void puts_flush(fixture_t *f, unsigned count) {
    puts_come(f, count, 1);
    f->now_ms += FLUSHED_MS;
    turn(f);
    assert_int_equal(state_flushed(f->storage->state), f->last);
}

/* ---- damage ---- */

/* Overwrites bytes near the end of LevelDB's newest log. */
static void log_end_damage(const fixture_t *f) {
    file_overwrite(temp_dir_last(&f->home, "state/*/*.log"), -40, "\xa5\xa5\xa5\xa5");
}

/* Restarts, applies the committed entries, and checks that the digest is unchanged. */
static void restart_expected(fixture_t *f, uint64_t applied, uint64_t digest) {
    assert_int_equal(start(f), 0);
    assert_int_equal(state_applied(f->storage->state), applied);
    assert_int_equal(open_now(f)->last_index, f->last);
    for (int i = 0; i < 10; i++)
        turn(f);
    assert_int_equal(state_applied(f->storage->state), f->last);
    assert_int_equal(state_digest(f->storage->state), digest);
}

static uint64_t stop(fixture_t *f) {
    uint64_t digest = f->storage->state ? state_digest(f->storage->state) : 0;
    crash(f, FS_CRASH_KEEP);
    return digest;
}

/* A majority has the node's digest, plus `difference`, at its last entry. */
static void outvoted(fixture_t *f, uint64_t difference) {
    message_t message = {.kind = MESSAGE_DIGEST,
                         .digest = {f->last, state_digest(f->storage->state) + difference}};
    comes(f, ACTOR_RAFT, &message);
    assert_int_equal(storage_actor_ops.turn(f->storage, f->now_ms), STORAGE_RESTART);
    restart(f);
    assert_int_equal(state_applied(f->storage->state), 0);
    assert_int_equal(open_now(f)->doubt, RAFT_DOUBT_NONE);
}

/* ---- tests ---- */

static void a_rebuilt_state_that_agrees_goes_on(void **state) {
    fixture_t f;
    (void) state;
    node_init(&f, 0);
    puts_flush(&f, 5);
    outvoted(&f, 0);
    puts_come(&f, 5, 1);
    assert_int_equal(state_applied(f.storage->state), f.last);
    assert_int_equal(open_now(&f)->doubt, RAFT_DOUBT_NONE);
    fixture_clear(&f);
}

static void a_rebuilt_state_that_differs_again_stops_the_node(void **state) {
    fixture_t f;
    (void) state;
    node_init(&f, 0);
    puts_flush(&f, 5);
    outvoted(&f, 1);
    commit_comes(&f, f.last);
    assert_int_equal(storage_actor_ops.turn(f.storage, f.now_ms), STORAGE_RESTART);
    for (int again = 0; again < 2; again++) {
        restart(&f);
        const message_opened_t *opened = open_now(&f);
        assert_int_equal(opened->doubt, RAFT_DOUBT_FORKED);
        assert_int_equal(opened->last_index, f.last);
        assert_int_equal(opened->first_index, 1);
    }
    fixture_clear(&f);
}

/* The overlay stays small, and no time passes. */
static void few_keys_written_often_leave_little_to_replay(void **state) {
    const unsigned times = 300, count = STATE_FLUSH_LOG_BYTES / (times * PUT_BYTES);
    fixture_t f;
    (void) state;
    node_init(&f, 0);
    f.storage->options.quota_bytes = 8u << 20; /* the log does not count against it */
    puts_come(&f, count - 5, times);
    assert_int_equal(state_flushed(f.storage->state), 0);
    puts_come(&f, 10, times);
    assert_in_range(state_flushed(f.storage->state), count - 5, f.last - 1);
    fixture_clear(&f);
}

static void a_damaged_flush_comes_from_the_journal(void **state) {
    (void) state;
    fixture_t f;
    node_init(&f, 0);
    puts_flush(&f, 5);
    puts_flush(&f, 4);
    uint64_t digest = stop(&f);
    log_end_damage(&f);
    restart_expected(&f, 5, digest);
    assert_non_null(strstr(f.logged.warning, "the state was damaged"));
    puts_flush(&f, 2);
    digest = stop(&f);
    restart_expected(&f, 11, digest);
    assert_string_equal(f.logged.warning, "");
    fixture_clear(&f);
}

static void a_lost_state_is_made_again(void **state) {
    (void) state;
    static const char *const lost[] = {"state/00000001", "state/00000001/CURRENT", "state"};
    for (size_t i = 0; i < sizeof lost / sizeof *lost; i++) {
        fixture_t f;
        node_init(&f, 0);
        puts_flush(&f, 5);
        uint64_t digest = stop(&f);
        remove_below(&f, lost[i]);
        restart_expected(&f, 0, digest);
        assert_non_null(strstr(f.logged.warning, "rebuilt from the write-ahead log"));
        puts_flush(&f, 2);
        digest = stop(&f);
        restart_expected(&f, 7, digest);
        fixture_clear(&f);
    }
}

/* The first restart turns LevelDB's log into a table. */
static void a_state_that_lacks_a_file_is_made_again(void **state) {
    (void) state;
    static const char *const lost[] = {"state/*/*.log", "state/*/*.ldb", "state/*/MANIFEST-*"};
    for (size_t i = 0; i < sizeof lost / sizeof *lost; i++) {
        fixture_t f;
        node_init(&f, 0);
        puts_flush(&f, 5);
        restart_expected(&f, 5, stop(&f));
        puts_flush(&f, 2);
        uint64_t digest = stop(&f);
        assert_int_equal(unlink(temp_dir_first(&f.home, lost[i])), 0);
        restart_expected(&f, 0, digest);
        assert_non_null(strstr(f.logged.warning, "rebuilt from the write-ahead log"));
        fixture_clear(&f);
    }
}

/* Passes the next chunk of a snapshot of `leader` to `f`, and returns storage's response. */
static message_snapshot_t chunk_pull(fixture_t *f, fixture_t *leader, uint64_t session,
                                     uint64_t chunk) {
    message_t *got = chunk_fetched(leader, NODE, session, chunk);
    assert_int_equal(got->snapshot.code, 0);
    comes(f, ACTOR_RAFT, got);
    turn(f);
    const message_t *staged = fake_post_find(&f->post, MESSAGE_SNAPSHOT_STAGED);
    assert_non_null(staged);
    return staged->snapshot;
}

static void snapshot_pull(fixture_t *f, fixture_t *leader) {
    message_snapshot_t staged = {0};
    for (uint64_t chunk = 0; !staged.last; chunk++) {
        staged = chunk_pull(f, leader, staged.session, chunk);
        assert_int_equal(staged.code, 0);
    }
}

/* A stale read gets no answer, however long it waits. */
static void silence_expected(fixture_t *f) {
    payload_t *get = text_batch(42, "[0, 1, \"get\", [\"k0\", {\"stale\": true}]]");
    comes(f, ACTOR_GATEWAY, &(message_t){.kind = MESSAGE_QUERY, .query = {.payload = get}});
    for (int i = 0; i < 5; i++, f->now_ms += 1000)
        turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_ANSWER), 0);
}

/* The journal no longer has the entries that the state had applied, so only the leader can help. */
static void a_state_that_nothing_makes_up_comes_from_the_leader(void **state) {
    (void) state;
    fixture_t f, leader;
    node_init(&f, 1);
    node_init(&leader, 0);
    puts_flush(&leader, 5);
    puts_flush(&f, 5);
    puts_flush(&f, 4);
    assert_int_equal(journal_first_index(f.storage->journal), 9);
    uint64_t digest = stop(&f);
    log_end_damage(&f);
    remove_below(&f, "commit"); /* as a power loss may */
    for (int life = 0; life < 2; life++) {
        assert_int_equal(start(&f), 0);
        assert_non_null(strstr(f.logged.error, "the state ends at 5"));
        assert_non_null(strstr(f.logged.error, "saved snapshot"));
        storage_actor_ops.neighbour(f.storage, ACTOR_GATEWAY, f.now_ms);
        const message_opened_t *opened = open_now(&f);
        assert_int_equal(opened->first_index, 9);
        assert_int_equal(opened->last_index, 9);
        assert_int_equal(opened->config_count, 0);
        turn(&f);
        assert_int_equal(f.storage->phase, STORAGE_STATE_LOST);
        assert_int_equal(fake_post_waiting(&f.post, MESSAGE_SNAPSHOT_FETCH), 1);
        assert_int_equal(fake_post_waiting(&f.post, MESSAGE_STORE_STATUS), 0);
        silence_expected(&f);
        assert_int_equal(fake_post_waiting(&f.post, MESSAGE_STORE_STATUS), 1); /* for `problem` */
        assert_int_equal(chunk_pull(&f, &leader, 0, 0).code, DRAX_EEXIST);     /* too old */
        if (life == 0)
            (void) stop(&f);
    }
    puts_flush(&leader, 3);
    snapshot_pull(&f, &leader);
    assert_int_equal(state_applied(f.storage->state), 8);
    assert_int_equal(open_now(&f)->last_index, 9); /* what it acknowledged is still there */
    commit_comes(&f, 9);
    turn(&f);
    assert_int_equal(state_digest(f.storage->state), digest);
    (void) stop(&f);
    restart_expected(&f, 8, digest);
    fixture_clear(&f);
    fixture_clear(&leader);
}

/* A new node of an old fleet gets such a log within a second, before it has flushed its state. */
static void a_log_with_very_many_memberships_opens(void **state) {
    (void) state;
    fixture_t f;
    config_t config = {.count = 1, .members = {{.id = NODE, MEMBER_VOTER, "a:1", "a:2"}}};
    message_t message = {.kind = MESSAGE_WRITE};
    node_init(&f, 1);
    message.write.seq = ++f.seq;
    for (size_t i = 0; i <= LIMIT_OPENED_CONFIGS; i++) {
        entry_t entry = {.index = ++f.last, .term = 1, .kind = ENTRY_CONFIG, .config = &config};
        config.index = f.last;
        assert_int_equal(entries_push(&message.write.entries, &entry), 0);
    }
    comes(&f, ACTOR_RAFT, &message);
    turn(&f);
    restart(&f);
    const message_opened_t *opened = open_now(&f);
    assert_true(opened->config_count >= 2); /* the last one may still be truncated */
    for (size_t i = 0; i < opened->config_count; i++)
        assert_int_equal(opened->configs[i].index, f.last + 1 - opened->config_count + i);
    assert_int_equal(opened->commit, opened->configs[0].index);
    fixture_clear(&f);
}

/* Without a membership it could not stand, and nobody else may have its last entries. */
static void a_node_without_its_state_knows_the_members(void **state) {
    (void) state;
    fixture_t f;
    config_t config = {.index = 1,
                       .count = 2,
                       .members = {{.id = NODE, MEMBER_VOTER, "a:1", "a:2"},
                                   {.id = NODE + 1, MEMBER_VOTER, "b:1", "b:2"}}};
    node_init(&f, 1);
    entry_t entry = {.index = ++f.last, .term = 1, .kind = ENTRY_CONFIG, .config = &config};
    message_t message = {.kind = MESSAGE_WRITE, .write = {.seq = ++f.seq}};
    assert_int_equal(entries_push(&message.write.entries, &entry), 0);
    comes(&f, ACTOR_RAFT, &message);
    puts_flush(&f, 5);
    puts_flush(&f, 4);
    turn(&f);
    (void) stop(&f);
    remove_below(&f, "state");
    assert_int_equal(start(&f), 0);
    const message_opened_t *opened = open_now(&f);
    assert_true(opened->first_index > 2);
    assert_int_equal(opened->config_count, 1);
    assert_int_equal(config_voters(opened->configs), 2);
    assert_false(opened->time_lost);
    assert_int_equal(journal_reset(f.storage->journal, f.last, 1), 0); /* as a snapshot does */
    assert_true(open_now(&f)->time_lost);
    fixture_clear(&f);
}

/* A bit of the last entry flips: the journal then ends before it, though it was synced. */
static void journal_end_damage(const fixture_t *f) {
    char digits[32];
    char content[8192];
    glob_t found;
    int length = snprintf(digits, sizeof digits, "%016llu", (unsigned long long) f->last);
    assert_int_equal(glob(temp_dir_path(&f->home, "journal/*.seg"), 0, NULL, &found), 0);
    unsigned hits = 0;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        int fd = open(found.gl_pathv[i], O_RDWR | O_CLOEXEC);
        ssize_t size = pread(fd, content, sizeof content, 0);
        assert_true(size > 0);
        const char *at = memmem(content, (size_t) size, digits, (size_t) length);
        if (at) {
            assert_int_equal(pwrite(fd, "1", 1, at - content), 1);
            hits++;
        }
        close(fd);
    }
    globfree(&found);
    assert_int_equal(hits, 1);
}

static void a_journal_without_its_end_goes_on_from_the_state(void **state) {
    (void) state;
    fixture_t f;
    node_init(&f, 0);
    puts_flush(&f, 5);
    uint64_t digest = stop(&f);
    journal_end_damage(&f);
    assert_int_equal(start(&f), 0);
    const message_opened_t *opened = open_now(&f);
    assert_int_equal(opened->first_index, 6);
    assert_int_equal(opened->last_index, 5);
    assert_int_equal(opened->lost_index, 0); /* nothing is lost */
    assert_int_equal(state_digest(f.storage->state), digest);
    puts_flush(&f, 1);
    digest = stop(&f);
    restart_expected(&f, 6, digest);
    fixture_clear(&f);
}

static void without_a_journal_too_it_is_refused(void **state) {
    (void) state;
    fixture_t f;
    node_init(&f, 0);
    puts_flush(&f, 5);
    (void) stop(&f);
    remove_below(&f, "state/00000001");
    remove_below(&f, "journal");
    assert_int_equal(fs_posix()->mkdir(fs_posix()->self, temp_dir_path(&f.home, "journal")), 0);
    assert_int_equal(start(&f), DRAX_ECORRUPT);
    fixture_clear(&f);
}

/* The state is not ahead of an empty journal here, so the node would look like a new one. */
static void an_emptied_journal_is_refused_before_the_first_flush_too(void **state) {
    (void) state;
    fixture_t f;
    node_init(&f, 0);
    puts_come(&f, 1, 1);
    assert_int_equal(state_flushed(f.storage->state), 0);
    (void) stop(&f);
    assert_int_equal(fs_empty(fs_posix(), temp_dir_path(&f.home, "journal")), 0);
    assert_int_equal(start(&f), DRAX_ECORRUPT);
    assert_non_null(strstr(f.detail, "has lost all its segments"));
    assert_int_equal(rmdir(temp_dir_path(&f.home, "journal")), 0); /* it is still empty */
    fixture_clear(&f);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_flush_comes_from_the_journal),
        cmocka_unit_test(a_rebuilt_state_that_agrees_goes_on),
        cmocka_unit_test(a_rebuilt_state_that_differs_again_stops_the_node),
        cmocka_unit_test(few_keys_written_often_leave_little_to_replay),
        cmocka_unit_test(a_lost_state_is_made_again),
        cmocka_unit_test(a_state_that_lacks_a_file_is_made_again),
        cmocka_unit_test(a_state_that_nothing_makes_up_comes_from_the_leader),
        cmocka_unit_test(a_journal_without_its_end_goes_on_from_the_state),
        cmocka_unit_test(a_log_with_very_many_memberships_opens),
        cmocka_unit_test(a_node_without_its_state_knows_the_members),
        cmocka_unit_test(without_a_journal_too_it_is_refused),
        cmocka_unit_test(an_emptied_journal_is_refused_before_the_first_flush_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

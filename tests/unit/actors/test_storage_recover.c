/* test_storage_recover.c: a storage actor whose state was damaged or lost while it was down. The
 * state is rebuilt from the journal if possible, and an incomplete state is never used. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actors/storage/internal.h"
#include "broker/error.h"
#include "broker/message/block.h"
#include "tests/support/kv_helper.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/fake_post.h"

#define FLUSHED_MS (STATE_FLUSH_MS + 100u)
#define NODE 5u
#define VALUE_BYTES 3000 /* one fills a segment */

typedef struct fixture {
    temp_dir_t home;
    fake_post_t post;
    storage_actor_t *storage;
    log_t log;
    char detail[512], warned[512], failed[512];
    uint64_t now_ms, keep_bytes;
    uint64_t seq, last; /* of WRITEs, and the last entry */
} fixture_t;

static void log_keep(void *hint, log_level_t level, const char *actor, const char *text) {
    fixture_t *f = hint;
    (void) actor;
    if (level == LOG_LEVEL_WARNING)
        (void) snprintf(f->warned, sizeof f->warned, "%s", text);
    if (level == LOG_LEVEL_ERROR)
        (void) snprintf(f->failed, sizeof f->failed, "%s", text);
}

static int start(fixture_t *f) {
    storage_options_t options = {.home = f->home.path,
                                 .fs = fs_posix(),
                                 .post = &f->post.post,
                                 .log = &f->log,
                                 .seed = 3,
                                 .machine = 1,
                                 .segment_bytes = 4096,
                                 .keep_bytes = f->keep_bytes};
    f->warned[0] = '\0';
    return storage_actor_new(&f->storage, &options, f->detail, sizeof f->detail);
}

static void comes(fixture_t *f, message_t *message) {
    message->actor = ACTOR_RAFT;
    message->from_boot = f->post.boots[ACTOR_RAFT];
    storage_actor_ops.receive(f->storage, message, f->now_ms);
}

static const message_opened_t *open_now(fixture_t *f) {
    message_t message = {.kind = MESSAGE_OPEN};
    f->seq = 0;
    comes(f, &message);
    const message_t *opened = fake_post_find(&f->post, MESSAGE_OPENED);
    assert_non_null(opened);
    return &opened->opened;
}

static void fixture_init(fixture_t *f, uint64_t keep_bytes) {
    *f = (fixture_t){.now_ms = 100000, .keep_bytes = keep_bytes};
    f->log = (log_t){LOG_LEVEL_WARNING, "storage", log_keep, f};
    temp_dir_make(&f->home);
    fake_post_init(&f->post, ACTOR_STORAGE);
    assert_int_equal(start(f), 0);
    message_t message = {.kind = MESSAGE_FORMAT, .format = {.cluster = 77, .node = NODE}};
    comes(f, &message);
    assert_true(open_now(f)->formatted);
}

static void fixture_clear(fixture_t *f) {
    storage_actor_destroy(&f->storage);
    fake_post_clear(&f->post);
    temp_dir_remove(&f->home);
}

static void turn(fixture_t *f) {
    assert_int_equal(storage_actor_ops.turn(f->storage, f->now_ms), 0);
}

/* Commits `count` more entries. Each writes one of three keys `times` times. */
static void puts_come(fixture_t *f, unsigned count, unsigned times) {
    for (unsigned i = 0; i < count; i++) {
        buffer_t block = {0}, command = {0};
        char text[VALUE_BYTES + 64];
        uint64_t index = ++f->last;
        (void) snprintf(text, sizeof text, "[0, 1, \"put\", [\"k%u\", \"%0*llu\"]]", i % 3,
                        VALUE_BYTES, (unsigned long long) index);
        text_msgpack(&command, text);
        block_begin(&block, NODE, 1000, index, index - 1, times);
        for (unsigned j = 0; j < times; j++)
            block_add(&block, (slice_t){command.data, command.size});
        entry_t entry = {.index = index, .term = 1, .time_ms = index, .kind = ENTRY_BLOCK};
        entry.payload = buffer_take(&block);
        message_t message = {
            .kind = MESSAGE_WRITE,
            .write = {.seq = ++f->seq, .has_hard_state = true, .term = 1, .commit = index}};
        assert_int_equal(entries_push(&message.write.entries, &entry), 0);
        entry_clear(&entry);
        comes(f, &message);
        turn(f);
        buffer_free(&block);
        buffer_free(&command);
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
    char pattern[512];
    glob_t found;
    (void) snprintf(pattern, sizeof pattern, "%s/state/*/*.log", f->home.path);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    int fd = open(found.gl_pathv[found.gl_pathc - 1], O_RDWR | O_CLOEXEC);
    struct stat status;
    assert_int_equal(fstat(fd, &status), 0);
    assert_int_equal(pwrite(fd, "\xa5\xa5\xa5\xa5", 4, status.st_size - 40), 4);
    close(fd);
    globfree(&found);
}

static void remove_below(const fixture_t *f, const char *name) {
    char path[512];
    (void) snprintf(path, sizeof path, "%s/%s", f->home.path, name);
    assert_int_equal(fs_posix()->remove_tree(fs_posix()->self, path), 0);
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
    storage_actor_destroy(&f->storage);
    fake_post_skip(&f->post);
    return digest;
}

/* ---- tests ---- */

/* The overlay stays small, and no time passes. */
static void few_keys_written_often_leave_little_to_replay(void **state) {
    const unsigned times = 300, count = STATE_FLUSH_LOG_BYTES / (times * VALUE_BYTES);
    fixture_t f;
    (void) state;
    fixture_init(&f, 0);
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
    fixture_init(&f, 0);
    puts_flush(&f, 5);
    puts_flush(&f, 4);
    uint64_t digest = stop(&f);
    log_end_damage(&f);
    restart_expected(&f, 5, digest);
    assert_non_null(strstr(f.warned, "the state was damaged"));
    puts_flush(&f, 2);
    digest = stop(&f);
    restart_expected(&f, 11, digest);
    assert_string_equal(f.warned, "");
    fixture_clear(&f);
}

static void a_lost_state_is_made_again(void **state) {
    (void) state;
    static const char *const lost[] = {"state/00000001", "state/00000001/CURRENT", "state"};
    for (size_t i = 0; i < sizeof lost / sizeof *lost; i++) {
        fixture_t f;
        fixture_init(&f, 0);
        puts_flush(&f, 5);
        uint64_t digest = stop(&f);
        remove_below(&f, lost[i]);
        restart_expected(&f, 0, digest);
        assert_non_null(strstr(f.warned, "rebuilt from the write-ahead log"));
        puts_flush(&f, 2);
        digest = stop(&f);
        restart_expected(&f, 7, digest);
        fixture_clear(&f);
    }
}

/* The first restart turns LevelDB's log into a table. */
static void a_state_that_lacks_a_file_is_made_again(void **state) {
    (void) state;
    static const char *const lost[] = {"*.log", "*.ldb", "MANIFEST-*"};
    for (size_t i = 0; i < sizeof lost / sizeof *lost; i++) {
        char pattern[512];
        glob_t found;
        fixture_t f;
        fixture_init(&f, 0);
        puts_flush(&f, 5);
        restart_expected(&f, 5, stop(&f));
        puts_flush(&f, 2);
        uint64_t digest = stop(&f);
        (void) snprintf(pattern, sizeof pattern, "%s/state/*/%s", f.home.path, lost[i]);
        assert_int_equal(glob(pattern, 0, NULL, &found), 0);
        assert_int_equal(unlink(found.gl_pathv[0]), 0);
        globfree(&found);
        restart_expected(&f, 0, digest);
        assert_non_null(strstr(f.warned, "rebuilt from the write-ahead log"));
        fixture_clear(&f);
    }
}

/* Passes the next chunk of a snapshot of `leader` to `f`, and returns storage's response. */
static message_snapshot_t chunk_pull(fixture_t *f, fixture_t *leader, uint64_t session,
                                     uint64_t chunk) {
    message_t message = {.kind = MESSAGE_SNAPSHOT_FETCH,
                         .snapshot = {.peer = NODE, .session = session, .chunk = chunk}};
    comes(leader, &message);
    message_t *got = fake_post_find(&leader->post, MESSAGE_SNAPSHOT_CHUNK);
    assert_non_null(got);
    assert_int_equal(got->snapshot.code, 0);
    message = *got;
    *got = (message_t){0};
    comes(f, &message);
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
    buffer_t batch = {0}, request = {0};
    text_msgpack(&request, "[0, 1, \"get\", [\"k0\", {\"stale\": true}]]");
    batch_begin(&batch, 1);
    batch_add(&batch, 42, (slice_t){request.data, request.size});
    message_t message = {.kind = MESSAGE_QUERY,
                         .actor = ACTOR_GATEWAY,
                         .from_boot = f->post.boots[ACTOR_GATEWAY],
                         .query = {.payload = buffer_take(&batch)}};
    storage_actor_ops.receive(f->storage, &message, f->now_ms);
    buffer_free(&batch);
    buffer_free(&request);
    for (int i = 0; i < 5; i++, f->now_ms += 1000)
        turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_ANSWER), 0);
}

/* The journal no longer has the entries that the state had applied, so only the leader can help. */
static void a_state_that_nothing_makes_up_comes_from_the_leader(void **state) {
    (void) state;
    fixture_t f, leader;
    fixture_init(&f, 1);
    fixture_init(&leader, 0);
    puts_flush(&leader, 5);
    puts_flush(&f, 5);
    puts_flush(&f, 4);
    assert_int_equal(journal_first_index(f.storage->journal), 9);
    uint64_t digest = stop(&f);
    log_end_damage(&f);
    remove_below(&f, "commit"); /* as a power loss may */
    for (int life = 0; life < 2; life++) {
        assert_int_equal(start(&f), 0);
        assert_non_null(strstr(f.failed, "the state ends at 5"));
        assert_non_null(strstr(f.failed, "saved snapshot"));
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
    message_t commit = {.kind = MESSAGE_WRITE, .write = {.commit = 9}};
    comes(&f, &commit);
    turn(&f);
    assert_int_equal(state_digest(f.storage->state), digest);
    (void) stop(&f);
    restart_expected(&f, 8, digest);
    fixture_clear(&f);
    fixture_clear(&leader);
}

/* Without a membership it could not stand, and nobody else may have its last entries. */
static void a_node_without_its_state_knows_the_members(void **state) {
    (void) state;
    fixture_t f;
    config_t config = {
        .index = 1,
        .count = 2,
        .members = {{NODE, MEMBER_VOTER, "a:1", "a:2"}, {NODE + 1, MEMBER_VOTER, "b:1", "b:2"}}};
    fixture_init(&f, 1);
    entry_t entry = {.index = ++f.last, .term = 1, .kind = ENTRY_CONFIG, .config = &config};
    message_t message = {.kind = MESSAGE_WRITE, .write = {.seq = ++f.seq}};
    assert_int_equal(entries_push(&message.write.entries, &entry), 0);
    comes(&f, &message);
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
    fixture_clear(&f);
}

/* A bit of the last entry flips: the journal then ends before it, though it was synced. */
static void journal_end_damage(const fixture_t *f) {
    char pattern[512], digits[32];
    char content[8192];
    glob_t found;
    (void) snprintf(pattern, sizeof pattern, "%s/journal/*.seg", f->home.path);
    int length = snprintf(digits, sizeof digits, "%016llu", (unsigned long long) f->last);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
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
    fixture_init(&f, 0);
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
    char path[512];
    fixture_init(&f, 0);
    puts_flush(&f, 5);
    (void) stop(&f);
    remove_below(&f, "state/00000001");
    remove_below(&f, "journal");
    (void) snprintf(path, sizeof path, "%s/journal", f.home.path);
    assert_int_equal(fs_posix()->mkdir(fs_posix()->self, path), 0);
    assert_int_equal(start(&f), DRAX_ECORRUPT);
    fixture_clear(&f);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_flush_comes_from_the_journal),
        cmocka_unit_test(few_keys_written_often_leave_little_to_replay),
        cmocka_unit_test(a_lost_state_is_made_again),
        cmocka_unit_test(a_state_that_lacks_a_file_is_made_again),
        cmocka_unit_test(a_state_that_nothing_makes_up_comes_from_the_leader),
        cmocka_unit_test(a_journal_without_its_end_goes_on_from_the_state),
        cmocka_unit_test(a_node_without_its_state_knows_the_members),
        cmocka_unit_test(without_a_journal_too_it_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

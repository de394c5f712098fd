/* storage_fixture.c: see storage_fixture.h. */
#include "tests/unit/actors/storage_fixture.h"

#include <stdio.h>

void fixture_init(fixture_t *f, storage_options_t options) {
    *f = (fixture_t){.options = options, .now_ms = 100000, .vote = NODE};
    f->log = (log_t){LOG_LEVEL_WARNING, "storage", log_keep, &f->logged};
    fake_post_init(&f->post, ACTOR_STORAGE);
    f->options.post = &f->post.post;
    f->options.log = &f->log;
    f->options.seed = 3;
    if (!options.home) {
        temp_dir_make(&f->home);
        f->options.home = f->home.path;
    }
}

void fixture_init_faulty(fixture_t *f, uint64_t seed, storage_options_t options) {
    fs_faulty_t *disk = fs_faulty_new(seed);
    const fs_t *fs = options.fs = fs_faulty_fs(disk);
    assert_int_equal(fs->mkdir(fs->self, HOME), 0);
    assert_int_equal(fs->sync_dir(fs->self, ""), 0);
    options.home = HOME;
    options.kv_open = kv_memory_anew;
    fixture_init(f, options);
    f->disk = disk;
}

void fixture_clear(fixture_t *f) {
    storage_actor_destroy(&f->storage);
    fake_post_clear(&f->post);
    if (f->disk)
        fs_faulty_destroy(&f->disk);
    if (f->home.path[0])
        temp_dir_remove(&f->home);
}

int start(fixture_t *f) {
    f->logged = (logged_t){0};
    return storage_actor_new(&f->storage, &f->options, f->detail, sizeof f->detail);
}

void crash(fixture_t *f, fs_crash_t how) {
    storage_actor_destroy(&f->storage);
    if (f->disk)
        fs_faulty_crash(f->disk, how);
    fake_post_skip(&f->post);
}

void restart(fixture_t *f) {
    crash(f, FS_CRASH_KEEP);
    assert_int_equal(start(f), 0);
}

void remove_below(const fixture_t *f, const char *name) {
    assert_int_equal(fs_posix()->remove_tree(fs_posix()->self, temp_dir_path(&f->home, name)), 0);
}

entry_t block_entry(uint64_t index, uint64_t term, uint64_t node, uint64_t seq, uint64_t prev,
                    const char *command) {
    entry_t entry = {.index = index, .term = term, .time_ms = 1000 + index, .kind = ENTRY_BLOCK};
    entry.payload = text_block(node, node ? BOOT : 0, seq, prev, command, 1);
    return entry;
}

void format_comes(fixture_t *f, uint64_t cluster) {
    message_t message = {.kind = MESSAGE_FORMAT, .format = {.cluster = cluster, .node = NODE}};
    comes(f, ACTOR_RAFT, &message);
}

void next_put_comes(fixture_t *f, unsigned key, unsigned times) {
    char text[PUT_BYTES + 64];
    uint64_t index = ++f->last;
    (void) snprintf(text, sizeof text, "[0, 1, \"put\", [\"k%u\", \"%0*u\"]]", key, PUT_BYTES,
                    (unsigned) index);
    entry_t entry = {.index = index, .term = 1, .time_ms = index, .kind = ENTRY_BLOCK};
    entry.payload = text_block(NODE, BOOT, index, index - 1, text, times);
    write_comes(f, &entry, 1, index);
}

void write_comes(fixture_t *f, entry_t *entry, uint64_t term, uint64_t commit) {
    message_t message = {.kind = MESSAGE_WRITE};
    message.write.seq = ++f->seq;
    message.write.has_hard_state = true;
    message.write.term = term;
    message.write.vote = f->vote;
    message.write.commit = commit;
    if (entry) {
        assert_int_equal(entries_push(&message.write.entries, entry), 0);
        entry_clear(entry);
    }
    comes(f, ACTOR_RAFT, &message);
}

void commit_comes(fixture_t *f, uint64_t commit) {
    message_t message = {.kind = MESSAGE_WRITE, .write = {.commit = commit}};
    comes(f, ACTOR_RAFT, &message);
}

message_t *opened_now(fixture_t *f) {
    message_t message = {.kind = MESSAGE_OPEN};
    f->seq = 0;
    comes(f, ACTOR_RAFT, &message);
    message_t *opened = fake_post_find(&f->post, MESSAGE_OPENED);
    assert_non_null(opened);
    return opened;
}

message_opened_t *open_now(fixture_t *f) {
    return &opened_now(f)->opened;
}

message_t *chunk_fetched(fixture_t *from, uint64_t peer, uint64_t session, uint64_t chunk) {
    message_t message = {.kind = MESSAGE_SNAPSHOT_FETCH,
                         .snapshot = {.peer = peer, .session = session, .chunk = chunk}};
    comes(from, ACTOR_RAFT, &message);
    message_t *got = fake_post_find(&from->post, MESSAGE_SNAPSHOT_CHUNK);
    assert_non_null(got);
    return got;
}

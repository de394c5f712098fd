/* storage_fixture.h: a storage actor with a fake post. The test plays raft and the gateway.
 *
 * Commands and requests are written as text (text_msgpack.h). Nothing here takes a turn unasked.
 * The fixtures of the three actors use the same names, so a test can include only one.
 */
#ifndef DRAX_TESTS_STORAGE_FIXTURE_H
#define DRAX_TESTS_STORAGE_FIXTURE_H

#include "actors/storage/internal.h"
#include "tests/support/fs_faulty.h"
#include "tests/support/kv_helper.h"
#include "tests/support/test.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/fake_post.h"

#define CLUSTER 77u
#define NODE 5u
#define BOOT 1000u                         /* of the gateway that proposes the blocks */
#define FLUSHED_MS (STATE_FLUSH_MS + 100u) /* by then what was applied is flushed */
#define PUT_BYTES 3000                     /* of the values of next_put_comes */
#define HOME "home"                        /* on a faulty disk */

typedef struct fixture {
    storage_options_t options; /* of the next start */
    temp_dir_t home;           /* unless the options name one */
    fs_faulty_t *disk;         /* may be NULL */
    fake_post_t post;
    log_t log;
    logged_t logged;  /* since the last start */
    char detail[512]; /* why the last start failed */
    storage_actor_t *storage;
    uint64_t now_ms;
    uint64_t seq;      /* of the last WRITE since OPEN */
    uint64_t vote;     /* in each WRITE; NODE at first */
    uint64_t last;     /* the last index of the log, for tests that count it */
    unsigned restarts; /* for tests that follow STORAGE_RESTART */
} fixture_t;

/* Prepares a start with these options. By default, the home is a new temporary directory. */
void fixture_init(fixture_t *f, storage_options_t options);
/* The same on a faulty disk, with a state in memory that every stop loses. */
void fixture_init_faulty(fixture_t *f, uint64_t seed, storage_options_t options);
void fixture_clear(fixture_t *f);

/* Returns the result of storage_actor_new. */
int start(fixture_t *f);
/* Ends the actor without a flush, and skips what it has sent. `how` is for a faulty disk. */
void crash(fixture_t *f, fs_crash_t how);
/* A crash that loses no file, and a start that must succeed. */
void restart(fixture_t *f);
/* Removes a file or a directory of the temporary home. */
void remove_below(const fixture_t *f, const char *name);

static inline void comes(fixture_t *f, actor_t from, message_t *message) {
    fake_post_deliver(&f->post, &storage_actor_ops, f->storage, from, message, f->now_ms);
}

static inline void turn(fixture_t *f) {
    assert_int_equal(storage_actor_ops.turn(f->storage, f->now_ms), 0);
}

/* A block of one command, stamped 1000 + `index`. The caller owns it. */
entry_t block_entry(uint64_t index, uint64_t term, uint64_t node, uint64_t seq, uint64_t prev,
                    const char *command);

void format_comes(fixture_t *f, uint64_t cluster);
/* A WRITE with one entry (taken over), or with none. */
void write_comes(fixture_t *f, entry_t *entry, uint64_t term, uint64_t commit);
/* Writes and commits the entry after `last`. It puts its index under k`key`, `times` times. */
void next_put_comes(fixture_t *f, unsigned key, unsigned times);
void commit_comes(fixture_t *f, uint64_t commit);

/* These send OPEN or SNAPSHOT_FETCH, and return the response, which must come. */
message_t *opened_now(fixture_t *f);
message_opened_t *open_now(fixture_t *f);
message_t *chunk_fetched(fixture_t *from, uint64_t peer, uint64_t session, uint64_t chunk);

#endif

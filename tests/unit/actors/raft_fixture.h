/* raft_fixture.h: a raft actor with a fake post. The test plays its neighbours and its peers.
 * The fixtures of the three actors use the same names, so a test can include only one. */
#ifndef DRAX_TESTS_RAFT_FIXTURE_H
#define DRAX_TESTS_RAFT_FIXTURE_H

#include "actors/raft/raft_actor.h"
#include "tests/support/test.h"
#include "tests/unit/actors/fake_post.h"

#define CLUSTER 77u
#define NODE 5u

typedef struct fixture {
    fake_post_t post;
    log_t log;
    logged_t logged;
    raft_actor_t *raft;
    uint64_t now_ms;
} fixture_t;

/* Adds the post, the log, the boot and the seed to the options, and starts the actor. */
fixture_t *raft_fixture_new(raft_actor_options_t options);
int raft_fixture_teardown(void **state);

static inline void comes(fixture_t *f, actor_t from, message_t *message) {
    fake_post_deliver(&f->post, &raft_actor_ops, f->raft, from, message, f->now_ms);
}

static inline void turn(fixture_t *f) {
    assert_int_equal(raft_actor_ops.turn(f->raft, f->now_ms), 0);
}

/* In term 1, unless the message has another. */
void peer_comes(fixture_t *f, uint64_t from, message_t *message);
void written_comes(fixture_t *f, uint64_t seq, bool no_space);
/* Writes until nothing is left to write; returns how many. */
unsigned writes_carried_out(fixture_t *f);

void storage_is_there(fixture_t *f);
/* OPENED of a node that was told of `hint` when it joined. */
void opened_hint_comes(fixture_t *f, const message_opened_t *like, const config_t *hint);
void opened_comes(fixture_t *f, const message_opened_t *like);
/* As `like`, and its log is of term 1, beginning with `config`. */
void opened_log_comes(fixture_t *f, message_opened_t like, const config_t *config);
/* Storage opens a log that names the voters NODE, 6 and 7 on the hosts a, b and c. */
void three_voters_open(fixture_t *f, uint64_t cluster_version);

#endif

/* test_raft_pull.c: a snapshot transfer that replaces one which storage is still busy with. */
#include "actors/raft/internal.h"
#include "tests/unit/actors/raft_fixture.h"

/* Each of the two uses its id as its term, and as the session of its snapshot. */
#define OLD_LEADER 6U
#define NEW_LEADER 7U

static void leader_sends(fixture_t *f, uint64_t leader, message_kind_t kind) {
    message_t message = {.kind = kind,
                         .cluster = CLUSTER,
                         .from = leader,
                         .to = NODE,
                         .from_boot = 1,
                         .term = leader,
                         .snapshot = {.session = leader, .index = 100, .snapshot_term = 1}};
    comes(f, ACTOR_NONE, &message);
    turn(f);
}

static void first_chunk_is_fetched(fixture_t *f, uint64_t leader) {
    const message_t *fetch = fake_post_find(&f->post, MESSAGE_SNAPSHOT_FETCH);
    assert_non_null(fetch);
    assert_int_equal(fetch->to, leader);
    assert_int_equal(fetch->snapshot.chunk, 0);
    leader_sends(f, leader, MESSAGE_SNAPSHOT_CHUNK);
    assert_non_null(fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK));
    fake_post_skip(&f->post); /* the fetch of the next chunk */
}

static void old_chunk_is_stored(fixture_t *f) {
    message_t message = {.kind = MESSAGE_SNAPSHOT_STAGED, .snapshot = {.session = OLD_LEADER}};
    comes(f, ACTOR_STORAGE, &message);
}

static void first_timeout_passes(fixture_t *f) {
    f->now_ms += RAFT_PULL_RETRY_MS;
    turn(f);
}

/* Storage has the first chunk of each leader, and has answered neither. */
static int setup(void **state) {
    fixture_t *f = raft_fixture_new((raft_actor_options_t){.addr = "a:1", .raft_addr = "a:2"});
    *state = f;
    three_voters_open(f, 0);
    for (uint64_t leader = OLD_LEADER; leader <= NEW_LEADER; leader++) {
        leader_sends(f, leader, MESSAGE_SNAPSHOT_OFFER);
        first_chunk_is_fetched(f, leader);
    }
    return 0;
}

static void dropped_chunks_are_fetched_again_at_once(void **state) {
    fixture_t *f = *state;
    old_chunk_is_stored(f);
    old_chunk_is_stored(f); /* nothing more was dropped in between */
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 1);
    first_chunk_is_fetched(f, NEW_LEADER);
}

static void the_old_transfer_leaves_no_longer_timeout(void **state) {
    fixture_t *f = *state;
    first_timeout_passes(f);
    first_chunk_is_fetched(f, NEW_LEADER);
    old_chunk_is_stored(f);
    fake_post_skip(&f->post);
    first_timeout_passes(f);
    first_chunk_is_fetched(f, NEW_LEADER);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, raft_fixture_teardown)
    const struct CMUnitTest tests[] = {
        T(dropped_chunks_are_fetched_again_at_once),
        T(the_old_transfer_leaves_no_longer_timeout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

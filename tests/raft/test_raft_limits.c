/* test_raft_limits.c: the core under a memory limit, and on a disk that has only its reserve. */
#include "actors/raft/core/internal.h"
#include "broker/error.h"
#include "tests/raft/core_helper.h"
#include "tests/support/test.h"

#define MEMORY_BYTES (16u << 20)
#define BLOCK_BYTES (256u << 10)

static int propose(raft_t *core, size_t size) {
    payload_t *payload = payload_new(size);
    assert_non_null(payload);
    int rc = raft_propose(core, 1, 1, payload);
    payload_unref(&payload);
    return rc;
}

/* ---- memory ---- */

static raft_t *small_leader(void) {
    raft_t *core = core_leader(3);
    core->options.memory_bytes = MEMORY_BYTES;
    core->log.bytes_max = memory_cache_bytes(core);
    core_acknowledge(core, 2, raft_last_index(core));
    return core;
}

static void the_cache_follows_the_limit(void **state) {
    (void) state;
    raft_options_t options = core_options;
    raft_t *core;
    options.memory_bytes = MEMORY_BYTES;
    assert_int_equal(raft_new(&core, &options, &core_empty, CORE_BEGIN_MS), 0);
    assert_in_range(core->log.bytes_max, BLOCK_BYTES, MEMORY_BYTES / 8);
    raft_destroy(&core);
}

static void uncommitted_and_inflight_bytes_follow_the_limit(void **state) {
    (void) state;
    raft_t *core = small_leader();
    uint64_t proposed = 0, sent = 0;
    for (; propose(core, BLOCK_BYTES) == 0; proposed += BLOCK_BYTES) {
        raft_ready_t *ready = raft_ready(core);
        const message_t *append = core_sent(ready, MESSAGE_APPEND, 2);
        sent += append ? append->append.entries.count * BLOCK_BYTES : 0;
        raft_written(core, ready->write_seq);
    }
    assert_in_range(proposed, MEMORY_BYTES / 4, MEMORY_BYTES / 2 + BLOCK_BYTES);
    assert_in_range(sent, BLOCK_BYTES, MEMORY_BYTES / 8 + BLOCK_BYTES);
    raft_destroy(&core);
}

/* The followers commit everything, but the leader's own disk finishes no write. */
static void a_slow_disk_holds_back_proposals(void **state) {
    (void) state;
    raft_t *core = small_leader();
    uint64_t write_seq = 0;
    for (uint64_t bytes = 0; propose(core, BLOCK_BYTES) == 0; bytes += BLOCK_BYTES) {
        assert_true(bytes < MEMORY_BYTES / 2);
        write_seq = raft_ready(core)->write_seq;
        core_acknowledge(core, 2, raft_last_index(core));
        core_acknowledge(core, 3, raft_last_index(core));
        assert_int_equal(raft_commit(core), raft_last_index(core));
    }
    assert_int_equal(propose(core, 1), DRAX_EAGAIN);
    raft_written(core, write_seq);
    core_write(core);
    assert_int_equal(propose(core, 1), 0);
    raft_destroy(&core);
}

/* ---- the disk reserve ---- */

static void a_full_leader_takes_proposals_while_it_has_its_reserve(void **state) {
    (void) state;
    raft_t *core = core_single();
    assert_false(raft_cluster_full(core));
    raft_space(core, true);
    assert_true(raft_cluster_full(core));
    assert_true(raft_ready(core)->status_changed);
    assert_int_equal(propose(core, 1), DRAX_ENOSPC);
    raft_reserve(core, true);
    assert_int_equal(propose(core, 1), 0);
    raft_destroy(&core);
}

static void heartbeat_comes(raft_t *core, bool no_space) {
    message_t heartbeat = core_message(MESSAGE_HEARTBEAT, 2, 1);
    heartbeat.heartbeat.cluster_full = no_space;
    core_step(core, heartbeat);
}

static void a_follower_learns_from_its_leader_that_the_cluster_is_full(void **state) {
    (void) state;
    raft_t *core = core_follower(3, CORE_BEGIN_MS);
    raft_space(core, true);
    heartbeat_comes(core, false);
    assert_false(raft_cluster_full(core)); /* the other two have space */
    core_write(core);
    heartbeat_comes(core, true);
    assert_true(raft_cluster_full(core));
    assert_true(raft_ready(core)->status_changed);
    assert_int_equal(propose(core, 1), DRAX_ENOSPC);
    raft_reserve(core, true);
    assert_int_equal(propose(core, 1), 0);
    assert_non_null(core_sent(raft_ready(core), MESSAGE_FORWARD, 2));
    raft_destroy(&core);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_cache_follows_the_limit),
        cmocka_unit_test(uncommitted_and_inflight_bytes_follow_the_limit),
        cmocka_unit_test(a_slow_disk_holds_back_proposals),
        cmocka_unit_test(a_full_leader_takes_proposals_while_it_has_its_reserve),
        cmocka_unit_test(a_follower_learns_from_its_leader_that_the_cluster_is_full),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

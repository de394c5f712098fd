/* test_raft_group.c: when group commit lets entries wait, for several kinds of clients. The
 * scenario group_commit.txt shows the messages. */
#include "actors/raft/core/group.h"
#include "tests/raft/core_helper.h"
#include "tests/support/test.h"

#define WAIT_MS 6U
#define SIZE 3U

/* A leader whose entries are committed when the test says so. */
typedef struct leader {
    group_t group;
    uint64_t last, commit, now_ms;
} leader_t;

static leader_t leader_new(uint32_t wait_ms) {
    return (leader_t){.group = {.wait_ms = wait_ms}, .now_ms = 1000};
}

/* Whether entries still wait after this time. */
static bool waits_after(leader_t *self, uint64_t ms) {
    self->now_ms += ms;
    group_turn(&self->group, self->commit, self->now_ms);
    return group_waits(&self->group);
}

/* Appends an entry, and tells whether it waits. */
static bool entry_waits(leader_t *self, size_t writes) {
    group_add(&self->group, ++self->last, writes);
    return waits_after(self, 0);
}

/* Lets the waiting entries leave, and commits all. Tells whether any had to wait. */
static bool all_commit(leader_t *self) {
    bool waited = group_waits(&self->group);
    assert_false(waits_after(self, waited ? WAIT_MS : 1));
    self->commit = self->last;
    return waited;
}

/* Each client sends a write, and waits for its result. Returns the rounds that ran out of time. */
static unsigned rounds_run(leader_t *self, unsigned rounds, unsigned clients) {
    unsigned late = 0;
    for (unsigned round = 0; round < rounds; round++) {
        for (unsigned client = 0; client < clients; client++)
            (void) entry_waits(self, 1);
        late += all_commit(self);
    }
    return late;
}

static leader_t leader_with_many_clients(void) {
    leader_t self = leader_new(WAIT_MS);
    assert_int_equal(rounds_run(&self, 10, 2 * SIZE), 0);
    assert_true(group_writes_overlap(&self.group));
    return self;
}

static void a_longer_wait_allows_larger_groups(void **state) {
    (void) state;
    static const uint32_t sizes[][2] = {{0, 1}, {1, 2}, {4, 2}, {6, 3}, {16, 8}, {50, 8}};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        leader_t self = leader_new(sizes[i][0]);
        assert_int_equal(rounds_run(&self, 30, 2 * GROUP_SIZE_MAX), 0);
        for (unsigned write = 1; write <= sizes[i][1]; write++)
            assert_int_equal(entry_waits(&self, 1), write < sizes[i][1]);
    }
}

static void a_lone_client_never_waits(void **state) {
    (void) state;
    leader_t self = leader_new(WAIT_MS);
    assert_int_equal(rounds_run(&self, 100, 1), 0);
    assert_false(group_writes_overlap(&self.group));
}

static void a_stray_write_does_not_make_a_client_wait(void **state) {
    (void) state;
    leader_t self = leader_new(WAIT_MS);
    for (unsigned i = 0; i < 20; i++) {
        assert_false(entry_waits(&self, 1));
        assert_false(entry_waits(&self, 1)); /* the stray write */
        self.commit = self.last - 1;
        assert_false(entry_waits(&self, 1));
        assert_false(all_commit(&self));
        assert_int_equal(rounds_run(&self, 6, 1), 0);
    }
}

static void clients_wait_for_each_other_but_not_for_one_more(void **state) {
    (void) state;
    for (unsigned clients = 2; clients <= 3 * SIZE; clients++) {
        leader_t self = leader_new(WAIT_MS);
        assert_int_equal(rounds_run(&self, 100, clients), 0);
        for (unsigned client = 1; client <= clients; client++)
            assert_int_equal(entry_waits(&self, 1), client < clients && client < SIZE);
    }
}

static void the_wait_counts_from_the_first_entry(void **state) {
    (void) state;
    leader_t self = leader_with_many_clients();
    assert_true(entry_waits(&self, 1));
    assert_true(waits_after(&self, WAIT_MS - 1));
    assert_true(entry_waits(&self, 1));
    assert_false(waits_after(&self, 1));
}

static void an_entry_with_enough_writes_or_with_none_does_not_wait(void **state) {
    (void) state;
    leader_t self = leader_with_many_clients();
    assert_false(entry_waits(&self, SIZE));
    assert_false(all_commit(&self));
    assert_true(entry_waits(&self, 1));
    assert_false(entry_waits(&self, 0));
}

static void the_last_client_soon_stops_waiting(void **state) {
    (void) state;
    leader_t self = leader_with_many_clients();
    assert_in_range(rounds_run(&self, 100, 1), 1, 8 * SIZE);
    assert_false(group_writes_overlap(&self.group));
}

static void writes_seldom_wait_if_waits_often_run_out(void **state) {
    (void) state;
    leader_t self = leader_new(WAIT_MS);
    unsigned late = 0;
    for (unsigned i = 0; i < 60; i++) {
        late += rounds_run(&self, 1, 2);
        late += rounds_run(&self, 1, 1);
        assert_true(group_writes_overlap(&self.group));
    }
    assert_in_range(late, 1, 20); /* of 60 lone writes */
}

static void a_write_after_a_pause_does_not_wait(void **state) {
    (void) state;
    leader_t self = leader_with_many_clients();
    assert_false(waits_after(&self, 100));
    assert_false(entry_waits(&self, 1));
}

static void an_expiry_after_a_pause_does_not_count_as_overlapping(void **state) {
    (void) state;
    leader_t self = leader_with_many_clients();
    assert_false(waits_after(&self, 100));
    assert_false(entry_waits(&self, 0));
    assert_false(group_writes_overlap(&self.group));
}

static void nothing_waits_if_it_is_off(void **state) {
    (void) state;
    leader_t self = leader_new(0);
    assert_int_equal(rounds_run(&self, 10, 2 * SIZE), 0);
    assert_false(entry_waits(&self, 1));
    assert_false(group_writes_overlap(&self.group));
}

/* Whether the core writes this many proposals at once. */
static bool proposals_are_written(raft_t *core, unsigned count) {
    payload_t *block = payload_copy("b", 1);
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(raft_propose(core, 1, 1, block), 0);
    payload_unref(&block);
    return raft_ready(core)->write;
}

static void the_core_asks_for_a_turn_when_the_wait_ends(void **state) {
    (void) state;
    raft_t *core;
    raft_options_t options = core_options;
    const config_t config = core_config(1);
    options.group_commit_ms = WAIT_MS;
    assert_int_equal(raft_new(&core, &options, &core_empty, CORE_BEGIN_MS), 0);
    assert_int_equal(raft_bootstrap(core, &config), 0);
    core_write(core);
    for (unsigned i = 0; i < 10; i++)
        assert_true(proposals_are_written(core, SIZE));
    assert_false(proposals_are_written(core, 1));
    assert_int_equal(raft_deadline_ms(core), CORE_BEGIN_MS + WAIT_MS);
    raft_tick(core, CORE_BEGIN_MS + WAIT_MS);
    assert_true(raft_ready(core)->write);
    raft_destroy(&core);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_longer_wait_allows_larger_groups),
        cmocka_unit_test(a_lone_client_never_waits),
        cmocka_unit_test(a_stray_write_does_not_make_a_client_wait),
        cmocka_unit_test(clients_wait_for_each_other_but_not_for_one_more),
        cmocka_unit_test(the_wait_counts_from_the_first_entry),
        cmocka_unit_test(an_entry_with_enough_writes_or_with_none_does_not_wait),
        cmocka_unit_test(the_last_client_soon_stops_waiting),
        cmocka_unit_test(writes_seldom_wait_if_waits_often_run_out),
        cmocka_unit_test(a_write_after_a_pause_does_not_wait),
        cmocka_unit_test(an_expiry_after_a_pause_does_not_count_as_overlapping),
        cmocka_unit_test(nothing_waits_if_it_is_off),
        cmocka_unit_test(the_core_asks_for_a_turn_when_the_wait_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

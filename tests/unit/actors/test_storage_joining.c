/* test_storage_joining.c: whether storage reports that its node has had the data. */
#include <string.h>

#include "tests/unit/actors/storage_fixture.h"

#define FOUNDER (NODE - 1)

static const config_t without = {.count = 1,
                                 .members = {{.id = FOUNDER, MEMBER_VOTER, "a:1", "a:2"}}};
static const config_t with = {.count = 2,
                              .members = {{.id = FOUNDER, MEMBER_VOTER, "a:1", "a:2"},
                                          {.id = NODE, MEMBER_LEARNER, "b:1", "b:2"}}};

static bool lacks_data(const fixture_t *f) {
    return storage_stamp(f->storage).lacks_data;
}

static void config_comes(fixture_t *f, const config_t *config) {
    f->last++;
    entry_t entry = {.index = f->last, .term = 1, .time_ms = f->last, .kind = ENTRY_CONFIG};
    entry.config = config_copy(config);
    assert_non_null(entry.config);
    entry.config->index = entry.index;
    write_comes(f, &entry, 1, f->last);
    turn(f);
}

/* The flush keeps the next start from applying the memberships again. */
static void flush_and_restart(fixture_t *f) {
    for (uint64_t end_ms = f->now_ms + FLUSHED_MS; f->now_ms <= end_ms; f->now_ms += 50)
        turn(f);
    crash(f, FS_CRASH_KEEP);
    if (start(f) != 0)
        fail_msg("%s", f->detail);
    open_now(f);
    assert_int_equal(storage_applied(f->storage), f->last);
}

/* The node has joined, and has applied the founder's first membership. */
static int setup(void **state) {
    static fixture_t fixture;
    fixture_t *f = *state = memset(&fixture, 0, sizeof fixture);
    fixture_init(f, (storage_options_t){
                        .fs = fs_posix(), .workers = WORKER_INLINE, .segment_bytes = 64U << 10});
    assert_int_equal(start(f), 0);
    assert_true(lacks_data(f));
    message_t format = {.kind = MESSAGE_FORMAT, .format = {.cluster = CLUSTER, .node = NODE}};
    assert_int_equal(message_config_set(&format, &with), 0);
    comes(f, ACTOR_RAFT, &format);
    open_now(f);
    config_comes(f, &without);
    return 0;
}

static int teardown(void **state) {
    fixture_clear(*state);
    return 0;
}

static void a_joiner_lacks_the_data_until_it_has_applied_its_addition(void **state) {
    fixture_t *f = *state;
    next_put_comes(f, 0, 1);
    flush_and_restart(f);
    assert_true(lacks_data(f));
    config_comes(f, &with);
    assert_false(lacks_data(f));
    flush_and_restart(f);
    assert_false(lacks_data(f));
}

static void a_removed_node_has_had_the_data(void **state) {
    fixture_t *f = *state;
    config_comes(f, &with);
    config_comes(f, &without);
    assert_false(lacks_data(f));
    flush_and_restart(f);
    assert_false(lacks_data(f));
}

static void it_still_has_when_its_addition_has_left_the_log(void **state) {
    fixture_t *f = *state;
    config_comes(f, &with);
    const uint64_t addition = f->last;
    for (unsigned i = 0; i < 60; i++)
        next_put_comes(f, i, 1);
    flush_and_restart(f);
    assert_int_equal(storage_log_drop(f->storage, f->last - 1), 0);
    assert_true(journal_first_index(f->storage->journal) > addition);
    config_comes(f, &without);
    for (int starts = 0; starts < 2; starts++) {
        flush_and_restart(f);
        assert_false(lacks_data(f));
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_joiner_lacks_the_data_until_it_has_applied_its_addition),
        TEST(a_removed_node_has_had_the_data),
        TEST(it_still_has_when_its_addition_has_left_the_log),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

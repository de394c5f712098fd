/* test_storage_loss.c: the disk damages what a storage actor synced last. The next start detects
 * the loss and keeps the vote. It reports the loss to raft until the log has its old length again,
 * or an operator accepts the loss. */
#include <stdlib.h>

#include "broker/error.h"
#include "store/home/accept.h"
#include "tests/unit/actors/storage_fixture.h"

#define MACHINE(number) ((uint64_t) (number) << 32 | 9) /* of the same home */
#define WALL_US UINT64_C(1800000000000000)
#define SEGMENT HOME "/journal/0000000000000001.seg"
#define SYNCED HOME "/synced"
#define COMMIT HOME "/commit"

static const message_opened_t *opened(fixture_t *f) {
    fake_post_skip(&f->post);
    const message_opened_t *answer = open_now(f);
    turn(f);
    return answer;
}

/* One write, with one sync: a vote, and an entry without content. */
static void entry_comes(fixture_t *f, uint64_t term, uint64_t index) {
    entry_t entry = {.index = index, .term = term, .time_ms = 1, .kind = ENTRY_NOOP};
    write_comes(f, &entry, term, 0);
    turn(f);
}

static void setup_empty(fixture_t *f) {
    fixture_init_faulty(f, 1,
                        (storage_options_t){.machine = MACHINE(1), .witness = "outside/witness"});
    f->options.segment_bytes = 64 << 10;
    f->now_ms = 1000;
    const fs_t *fs = fs_faulty_fs(f->disk);
    assert_int_equal(fs->mkdir(fs->self, "outside"), 0);
    assert_int_equal(fs->sync_dir(fs->self, ""), 0);
    assert_int_equal(start(f), 0);
}

static void format(fixture_t *f, uint64_t cluster) {
    format_comes(f, cluster);
    turn(f);
}

static void setup_with_an_entry(fixture_t *f) {
    setup_empty(f);
    format(f, 7);
    assert_int_equal(opened(f)->lost_index, 0);
    entry_comes(f, 1, 1);
}

/* Entries 1 and 2, of terms 1 and 2; then the batch with the second is damaged. */
static void setup_with_damage(fixture_t *f) {
    setup_with_an_entry(f);
    uint64_t damaged = journal_synced(f->storage->journal);
    entry_comes(f, 2, 2);
    crash(f, FS_CRASH_KEEP);
    fs_faulty_flip(f->disk, SEGMENT, damaged + 8, 1);
    assert_int_equal(start(f), 0);
}

static void power_cycle(fixture_t *f) {
    crash(f, FS_CRASH_LOSE);
    f->options.machine += UINT64_C(1) << 32;
    assert_int_equal(start(f), 0);
}

static int loss_accept(fixture_t *f, const char *home, uint64_t index) {
    const home_acceptance_t acceptance = {
        .index = index, .machine = f->options.machine, .wall_us = WALL_US};
    return home_loss_accept(fs_faulty_fs(f->disk), home, &acceptance, f->detail, sizeof f->detail);
}

static void what_was_lost_is_known(void **state) {
    (void) state;
    fixture_t f;
    setup_with_damage(&f);
    for (unsigned starts = 0; starts < 3; starts++) {
        const message_opened_t *now = opened(&f);
        assert_int_equal(now->last_index, 1);
        assert_int_equal(now->lost_index, 2);
        assert_int_equal(now->lost_term, 2);
        assert_int_equal(now->term, 2); /* its vote is lost with the batch, and restored */
        assert_int_equal(now->vote, NODE);
        restart(&f);
    }
    fixture_clear(&f);
}

static void until_the_log_is_as_long_again(void **state) {
    (void) state;
    fixture_t f;
    setup_with_damage(&f);
    (void) opened(&f);
    entry_comes(&f, 2, 2);
    assert_int_equal(opened(&f)->lost_index, 0);
    restart(&f);
    assert_int_equal(opened(&f)->lost_index, 0);
    fixture_clear(&f);
}

static void or_somebody_accepts_it(void **state) {
    (void) state;
    fixture_t f;
    setup_with_damage(&f);
    storage_actor_destroy(&f.storage);
    assert_int_equal(loss_accept(&f, HOME, 3), DRAX_EINVAL);
    assert_string_equal(f.detail, "home: the log once ended at entry 2, not 3");
    assert_int_equal(loss_accept(&f, HOME, 2), 0);
    assert_int_equal(loss_accept(&f, HOME, 2), DRAX_ENOTFOUND);
    assert_int_equal(loss_accept(&f, "elsewhere", 2), DRAX_ENOTFOUND);
    assert_int_equal(start(&f), 0);
    assert_int_equal(opened(&f)->lost_index, 0);
    assert_int_equal(opened(&f)->last_index, 1);
    fixture_clear(&f);
}

static void another_boot_says_nothing(void **state) {
    (void) state;
    fixture_t f;
    setup_with_damage(&f);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_NONE);
    f.options.machine = MACHINE(2);
    for (unsigned starts = 0; starts < 3; starts++) {
        restart(&f);
        assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_POWER);
    }
    message_t message = {.kind = MESSAGE_CLOCK}; /* raft knows more */
    comes(&f, ACTOR_RAFT, &message);
    turn(&f);
    restart(&f);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_NONE);
    fixture_clear(&f);
}

static void a_copy_stays_one_until_the_loss_is_accepted(void **state) {
    (void) state;
    fixture_t f;
    setup_with_an_entry(&f);
    f.options.machine++; /* a copy of the directory */
    restart(&f);
    for (unsigned starts = 0; starts < 3; starts++) {
        assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_COPY);
        power_cycle(&f);
    }
    storage_actor_destroy(&f.storage);
    assert_int_equal(loss_accept(&f, HOME, 2), DRAX_EINVAL);
    assert_string_equal(f.detail, "home: the log ends at entry 1, not 2");
    assert_int_equal(loss_accept(&f, HOME, 1), 0);
    assert_int_equal(start(&f), 0);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_NONE);
    assert_true(opened(&f)->term >= WALL_US + RAFT_TERM_SKIP);
    fixture_clear(&f);
}

typedef enum { HOT_COPY, NO_COPY, WITH_A_LEARNER, WAS_STOPPED, HAD_THE_LOSS, IS_DAMAGED } copy_t;

/* The note of the last sync has entry 3, and the journal ends at entry 2. */
static void setup_with_a_late_note(fixture_t *f, copy_t copy) {
    config_t config = {.index = 1,
                       .count = copy == WITH_A_LEARNER ? 2 : 1,
                       .members = {{.id = NODE, MEMBER_VOTER, "a:1", "a:2"},
                                   {.id = NODE + 1, MEMBER_LEARNER, "b:1", "b:2"}}};
    entry_t first = {.index = 1, .term = 1, .time_ms = 1, .kind = ENTRY_CONFIG};
    setup_empty(f);
    format(f, 7);
    (void) opened(f);
    first.config = malloc(sizeof config); /* write_comes frees it */
    assert_non_null(first.config);
    *first.config = config;
    write_comes(f, &first, 1, 0);
    turn(f);
    const uint64_t second = journal_synced(f->storage->journal);
    entry_comes(f, 1, 2);
    const uint64_t third = journal_synced(f->storage->journal);
    entry_comes(f, 1, 3);
    if (copy == WAS_STOPPED)
        storage_actor_ops.stop(f->storage, f->now_ms);
    crash(f, FS_CRASH_KEEP);
    fs_faulty_flip(f->disk, SEGMENT, (copy == IS_DAMAGED ? second : third) + 8, 1);
    if (copy == HAD_THE_LOSS) {
        assert_int_equal(start(f), 0);
        crash(f, FS_CRASH_KEEP);
    }
    f->options.machine += copy != NO_COPY;
    assert_int_equal(start(f), 0);
}

static void only_a_sound_copy_of_a_running_sole_member_goes_on(void **state) {
    (void) state;
    for (copy_t copy = HOT_COPY; copy <= IS_DAMAGED; copy++) {
        fixture_t f;
        setup_with_a_late_note(&f, copy);
        assert_int_equal(opened(&f)->lost_index, copy == HOT_COPY ? 0 : 3);
        restart(&f);
        assert_int_equal(opened(&f)->lost_index, copy == HOT_COPY ? 0 : 3);
        fixture_clear(&f);
    }
}

static void a_copy_of_a_home_in_doubt_is_a_copy(void **state) {
    (void) state;
    fixture_t f;
    setup_with_an_entry(&f);
    power_cycle(&f);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_POWER);
    f.options.machine++;
    restart(&f);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_COPY);
    fixture_clear(&f);
}

static void a_clean_stop_counts_for_one_boot(void **state) {
    (void) state;
    fixture_t f;
    setup_with_an_entry(&f);
    storage_actor_ops.stop(f.storage, 1000);
    power_cycle(&f);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_NONE);
    power_cycle(&f);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_POWER);
    storage_actor_ops.stop(f.storage, 1000); /* nor does it end a doubt */
    power_cycle(&f);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_POWER);
    fixture_clear(&f);
}

static void a_clean_stop_does_not_vouch_for_a_copy(void **state) {
    (void) state;
    fixture_t f;
    setup_with_an_entry(&f);
    storage_actor_ops.stop(f.storage, 1000);
    f.options.machine++;
    restart(&f);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_COPY);
    fixture_clear(&f);
}

/* Stops `f`, and gives it the witness of the same node at a later time, in term 2. */
static void witness_of_the_future(fixture_t *f) {
    fixture_t later;
    char bytes[256];
    size_t size;
    setup_with_an_entry(&later);
    entry_comes(&later, 2, 2);
    assert_int_equal(
        fs_load(fs_faulty_fs(later.disk), "outside/witness-5", bytes, sizeof bytes, &size), 0);
    fixture_clear(&later);
    storage_actor_ops.stop(f->storage, 1000);
    storage_actor_destroy(&f->storage);
    assert_int_equal(fs_replace(fs_faulty_fs(f->disk), "outside", "witness-5", bytes, size), 0);
    assert_int_equal(start(f), 0);
}

static void the_witness_shows_a_restore_in_place(void **state) {
    (void) state;
    fixture_t f;
    setup_with_an_entry(&f);
    witness_of_the_future(&f);
    const message_opened_t *now = opened(&f);
    assert_int_equal(now->doubt, RAFT_DOUBT_COPY);
    assert_int_equal(now->term, 2); /* it also knows the vote */
    assert_int_equal(now->vote, NODE);
    storage_actor_destroy(&f.storage);
    assert_int_equal(loss_accept(&f, HOME, 1), 0);
    assert_int_equal(start(&f), 0);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_NONE);
    fixture_clear(&f);
}

static void an_image_from_before_the_bootstrap(void **state) {
    (void) state;
    const struct {
        uint64_t machine, cluster;
        bool witness;
        raft_doubt_t doubt;
    } cases[] = {{MACHINE(1), 7, false, RAFT_DOUBT_NONE},
                 {MACHINE(2), 7, false, RAFT_DOUBT_POWER},
                 {MACHINE(1) + 1, 7, false, RAFT_DOUBT_COPY},
                 {MACHINE(1), 7, true, RAFT_DOUBT_COPY},
                 {MACHINE(1), 8, true, RAFT_DOUBT_NONE}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        fixture_t f;
        setup_empty(&f);
        format(&f, 0); /* it has an id, and waits for the others */
        f.options.machine = cases[i].machine;
        (cases[i].witness ? witness_of_the_future : restart)(&f);
        format(&f, cases[i].cluster);
        assert_int_equal(opened(&f)->doubt, cases[i].doubt);
        fixture_clear(&f);
    }
}

static void a_home_that_never_had_a_note_is_trusted(void **state) {
    (void) state;
    fixture_t f;
    setup_with_damage(&f);
    storage_actor_destroy(&f.storage);
    const fs_t *fs = fs_faulty_fs(f.disk);
    assert_int_equal(fs->remove(fs->self, SYNCED), 0);
    assert_int_equal(fs->remove(fs->self, "outside/witness-5"), 0);
    assert_int_equal(start(&f), 0);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_NONE);
    assert_int_equal(opened(&f)->lost_index, 0);
    fixture_clear(&f);
}

/* The log may have had other entries by the time of the later note. */
static void a_commit_index_beyond_the_log_is_not_believed(void **state) {
    (void) state;
    fixture_t f;
    setup_with_an_entry(&f);
    assert_int_equal(commit_note_put(f.storage->apply.note, 2), 0);
    restart(&f);
    assert_int_equal(opened(&f)->commit, 0);
    fixture_clear(&f);
}

static void routine_notes_are_skipped_without_space(void **state) {
    (void) state;
    fixture_t f;
    setup_with_an_entry(&f);
    commit_comes(&f, 1);
    turn(&f);
    for (uint64_t index = 2; index < 200;) { /* a refused write is done in part, at random */
        unsigned warnings = f.logged.warnings;
        fs_faulty_refuse(f.disk, SYNCED, DRAX_ENOSPC);
        fs_faulty_refuse(f.disk, COMMIT, DRAX_ENOSPC);
        for (unsigned i = 0; i < 3; i++, index++) {
            entry_comes(&f, 1, index);
            commit_comes(&f, index);
            turn(&f);
            assert_int_equal(storage_applied(f.storage), index);
        }
        assert_int_equal(f.logged.warnings, warnings + 2); /* one for each file */
        fs_faulty_refuse(f.disk, SYNCED, 0);
        restart(&f);
        assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_NONE); /* older notes are intact */
        assert_true(opened(&f)->commit >= 1);
    }
    fixture_clear(&f);
}

static void routine_notes_are_not_skipped_for_another_error(void **state) {
    (void) state;
    const char *const paths[] = {SYNCED, COMMIT};
    for (size_t i = 0; i < 2; i++) {
        fixture_t f;
        setup_with_an_entry(&f);
        fs_faulty_refuse(f.disk, paths[i], DRAX_EIO);
        fake_post_skip(&f.post);
        write_comes(&f, NULL, 2, 1);
        assert_int_equal(storage_actor_ops.turn(f.storage, f.now_ms), DRAX_EIO);
        if (strcmp(paths[i], SYNCED) == 0)
            assert_null(fake_post_find(&f.post, MESSAGE_WRITTEN));
        fixture_clear(&f);
    }
}

/* Each call of a start fails in turn. A start that succeeds has made its findings durable. */
static void no_start_without_a_durable_note(void **state) {
    (void) state;
    enum { CLEAN, COPY, LOSS, KINDS };
    for (unsigned run = 0; run < 2 * KINDS; run++) {
        unsigned kind = run % KINDS;
        bool failed = true;
        for (uint64_t nth = 1; failed; nth++) {
            fixture_t f;
            setup_with_an_entry(&f);
            uint64_t damaged = journal_synced(f.storage->journal);
            entry_comes(&f, 2, 2);
            if (kind != LOSS)
                storage_actor_ops.stop(f.storage, 1000);
            crash(&f, FS_CRASH_KEEP);
            if (kind == LOSS)
                fs_faulty_flip(f.disk, SEGMENT, damaged + 8, 1);
            f.options.machine += kind == COPY;
            f.options.witness = NULL;
            fs_faulty_fail(f.disk, nth, 1, run < KINDS ? DRAX_ENOSPC : DRAX_EIO);
            uint64_t calls = fs_faulty_calls(f.disk);
            int rc = start(&f);
            failed = fs_faulty_calls(f.disk) >= calls + nth;
            if (rc)
                restart(&f);
            f.options.machine = MACHINE(1); /* only the note can tell of a copy now */
            power_cycle(&f);
            assert_int_equal(opened(&f)->doubt, kind == COPY ? RAFT_DOUBT_COPY : RAFT_DOUBT_POWER);
            assert_int_equal(opened(&f)->lost_index, kind == LOSS ? 2 : 0);
            fixture_clear(&f);
        }
    }
}

static void a_vote_waits_until_a_copy_is_recorded(void **state) {
    (void) state;
    fixture_t f;
    setup_with_an_entry(&f);
    fs_faulty_refuse(f.disk, SYNCED, DRAX_ENOSPC);
    comes(&f, ACTOR_RAFT, &(message_t){.kind = MESSAGE_CLOCK, .clock.doubt = RAFT_DOUBT_COPY});
    entry_comes(&f, 2, 2);
    assert_int_equal(journal_term(f.storage->journal), 1);
    assert_in_range(storage_actor_ops.deadline(f.storage, f.now_ms), f.now_ms + 1,
                    f.now_ms + STORAGE_RETRY_MS);
    fs_faulty_refuse(f.disk, SYNCED, 0);
    turn(&f);
    assert_int_equal(journal_term(f.storage->journal), 2);
    power_cycle(&f);
    assert_int_equal(opened(&f)->doubt, RAFT_DOUBT_COPY);
    fixture_clear(&f);
}

/* Commits and flushes entries until the disk stops. The first one is a membership of two voters. */
static void log_grow(fixture_t *f) {
    config_t config = {.index = 1,
                       .count = 2,
                       .members = {{.id = NODE, MEMBER_VOTER, "a:1", "a:2"},
                                   {.id = NODE + 1, MEMBER_VOTER, "b:1", "b:2"}}};
    uint64_t last = 0;
    for (uint64_t seq = 1; seq <= 8; seq++) {
        uint64_t now_ms = seq * 2 * STATE_FLUSH_MS;
        message_t message = {.kind = MESSAGE_WRITE,
                             .actor = ACTOR_RAFT,
                             .from_boot = f->post.boots[ACTOR_RAFT],
                             .write = {.seq = seq, .has_hard_state = true, .term = 1}};
        for (int i = 0; i < 40; i++) {
            entry_t entry = {.index = ++last, .term = 1, .time_ms = 1, .kind = ENTRY_NOOP};
            if (last == 1) {
                entry.kind = ENTRY_CONFIG;
                entry.config = &config;
            }
            assert_int_equal(entries_push(&message.write.entries, &entry), 0);
        }
        message.write.commit = last;
        storage_actor_ops.receive(f->storage, &message, now_ms);
        if (storage_actor_ops.turn(f->storage, now_ms) || fs_faulty_stopped(f->disk))
            return;
    }
}

/* A node without a membership never stands, and blocks elections if it has the longest log. The
 * power fails at each disk operation in turn, and the state is lost because it is in memory. */
static void the_membership_survives_a_power_loss_and_a_lost_state(void **state) {
    (void) state;
    unsigned compacted = 0;
    bool stopped = true;
    for (uint64_t nth = 1; stopped; nth++) {
        fixture_t f;
        setup_empty(&f);
        storage_actor_destroy(&f.storage);
        f.options.segment_bytes = 4096;
        f.options.keep_bytes = 1;
        assert_int_equal(start(&f), 0);
        format(&f, CLUSTER);
        (void) opened(&f);
        fs_faulty_stop(f.disk, nth);
        log_grow(&f);
        stopped = fs_faulty_stopped(f.disk);
        crash(&f, FS_CRASH_LOSE);
        assert_int_equal(start(&f), 0);
        const message_opened_t *log = opened(&f);
        compacted += log->first_index > 1;
        if (log->last_index)
            assert_int_equal(log->config_count, 1);
        fixture_clear(&f);
    }
    assert_true(compacted > 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_lost_is_known),
        cmocka_unit_test(until_the_log_is_as_long_again),
        cmocka_unit_test(or_somebody_accepts_it),
        cmocka_unit_test(another_boot_says_nothing),
        cmocka_unit_test(a_copy_stays_one_until_the_loss_is_accepted),
        cmocka_unit_test(only_a_sound_copy_of_a_running_sole_member_goes_on),
        cmocka_unit_test(a_copy_of_a_home_in_doubt_is_a_copy),
        cmocka_unit_test(a_clean_stop_counts_for_one_boot),
        cmocka_unit_test(a_clean_stop_does_not_vouch_for_a_copy),
        cmocka_unit_test(the_witness_shows_a_restore_in_place),
        cmocka_unit_test(the_membership_survives_a_power_loss_and_a_lost_state),
        cmocka_unit_test(a_commit_index_beyond_the_log_is_not_believed),
        cmocka_unit_test(an_image_from_before_the_bootstrap),
        cmocka_unit_test(a_home_that_never_had_a_note_is_trusted),
        cmocka_unit_test(routine_notes_are_skipped_without_space),
        cmocka_unit_test(routine_notes_are_not_skipped_for_another_error),
        cmocka_unit_test(no_start_without_a_durable_note),
        cmocka_unit_test(a_vote_waits_until_a_copy_is_recorded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

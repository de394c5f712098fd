/* test_journal_salvage.c: a journal with one damaged byte anywhere yields all its intact entries.
 * These are the entries before the damage or, if the state already has the damaged entry, all
 * entries after it. */
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "store/journal/record.h"
#include "tests/support/test.h"
#include "tests/unit/store/journal_bench.h"

#define LAST 60u

static void path_set(char path[64], uint64_t sequence) {
    (void) snprintf(path, 64, "j/%016llx.seg", (unsigned long long) sequence);
}

/* Writes LAST entries in several segments. Each is synced, so that later records prove it was. */
static uint64_t journal_begin(bench_t *self) {
    char path[64];
    uint64_t segments = 0;
    bench_begin(self, 3);
    assert_int_equal(bench_open(self), 0);
    for (uint64_t index = 1; index <= LAST; index += 5) {
        assert_int_equal(bench_append(self, false, index, 5, 1 + index / 20), 0);
        assert_int_equal(bench_sync(self), 0);
    }
    journal_close(&self->journal);
    do
        path_set(path, ++segments + 1);
    while (fs_faulty_size(self->disk, path) >= 0);
    assert_true(segments >= 4);
    return segments;
}

static void salvage(bench_t *self, uint64_t reached) {
    const journal_options_t options = {
        .segment_bytes = SEGMENT, .salt = SALT, .salvage = true, .reached = reached};
    int rc = journal_open(&self->journal, fs_faulty_fs(self->disk), "j", &options, self->detail,
                          sizeof self->detail);
    if (rc)
        fail_msg("reached %llu: %s: %s", (unsigned long long) reached, error_text(rc),
                 self->detail);
}

/* Checks that every entry that the journal claims to have can be read and is correct. */
static void entries_check(journal_t *journal) {
    uint64_t at = journal_first_index(journal);
    while (at <= journal_last_index(journal)) {
        entries_t entries = {0};
        assert_int_equal(journal_read(journal, at, 1 << 20, &entries), 0);
        for (size_t i = 0; i < entries.count; i++, at++) {
            assert_int_equal(entries.items[i].index, at);
            assert_true(model_entry_right(&entries.items[i]));
        }
        entries_clear(&entries);
    }
}

/* Damages one byte in a copy of the journal, and returns the index to which that copy brings a
 * state that has the entries up to `reached`. */
static uint64_t reach(const bench_t *whole, const char *path, uint64_t offset, uint64_t reached) {
    bench_t self = *whole;
    self.disk = fs_faulty_copy(whole->disk, 1);
    fs_faulty_flip(self.disk, path, offset, 0x20);
    salvage(&self, reached);
    entries_check(self.journal);
    uint64_t last = journal_last_index(self.journal);
    bool joins = journal_first_index(self.journal) <= reached + 1;
    journal_close(&self.journal);
    fs_faulty_destroy(&self.disk);
    return joins && last > reached ? last : reached;
}

static void test_one_damaged_byte(void **state) {
    (void) state;
    bench_t whole;
    uint64_t segments = journal_begin(&whole), before = 0;
    unsigned ends = 0, goes_on = 0;
    for (uint64_t sequence = 1; sequence <= segments; sequence++) {
        char path[64];
        path_set(path, sequence);
        for (uint64_t offset = 0; offset < SEGMENT; offset += 13) {
            uint64_t alone = reach(&whole, path, offset, 0);
            assert_true(alone == LAST || alone >= before); /* entries before the damage survive */
            before = alone == LAST ? before : alone;
            ends += alone < LAST;
            uint64_t behind = reach(&whole, path, offset, LAST - 5);
            assert_true(behind == LAST || sequence == segments);
            goes_on += alone < LAST && behind == LAST;
        }
    }
    assert_true(ends > 200 && goes_on > 200 && before > LAST / 2);
    bench_end(&whole);
}

static void test_missing_segment(void **state) {
    (void) state;
    for (uint64_t missing = 1; missing <= 3; missing++) {
        bench_t self;
        char path[64];
        uint64_t reached = missing == 1 ? 0 : LAST - 5;
        journal_begin(&self);
        path_set(path, missing);
        const fs_t *fs = fs_faulty_fs(self.disk);
        assert_int_equal(fs->remove(fs->self, path), 0);
        assert_int_equal(bench_open(&self), DRAX_ECORRUPT);
        salvage(&self, reached);
        entries_check(self.journal);
        assert_int_equal(journal_last_index(self.journal), LAST);
        journal_close(&self.journal);
        bench_end(&self);
    }
}

/* The segment that continues the state is unreadable. A member must not keep the later segments,
 * because it counts all entries before its log as committed. */
static void test_repair_leaves_no_gap_after_the_state(void **state) {
    (void) state;
    const journal_options_t options = {
        .segment_bytes = SEGMENT, .salt = SALT, .repair = true, .reached = 2, .reached_term = 1};
    bench_t self;
    char path[64];
    journal_begin(&self);
    path_set(path, 1);
    fs_faulty_flip(self.disk, path, 9, 0xff);
    int rc = journal_open(&self.journal, fs_faulty_fs(self.disk), "j", &options, self.detail,
                          sizeof self.detail);
    assert_int_equal(rc, 0);
    assert_int_equal(journal_first_index(self.journal), options.reached + 1);
    assert_int_equal(journal_last_index(self.journal), options.reached);
    journal_close(&self.journal);
    bench_end(&self);
}

static void test_nothing_left(void **state) {
    (void) state;
    bench_t self;
    char path[64];
    uint64_t segments = journal_begin(&self);
    for (uint64_t sequence = 1; sequence <= segments; sequence++) {
        path_set(path, sequence);
        fs_faulty_flip(self.disk, path, 9, 0xff);
    }
    salvage(&self, LAST);
    assert_int_equal(journal_last_index(self.journal), 0);
    journal_close(&self.journal);
    bench_end(&self);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_damaged_byte),
        cmocka_unit_test(test_missing_segment),
        cmocka_unit_test(test_repair_leaves_no_gap_after_the_state),
        cmocka_unit_test(test_nothing_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_sync_note.c: the last sync note is read back, and only for its own journal. If it is
 * incomplete or damaged, the previous note is read. */
#include <string.h>

#include "broker/error.h"
#include "store/journal/sync_note.h"
#include "tests/support/fs_faulty.h"
#include "tests/support/test.h"

#define SALT 7u

static int setup(void **state) {
    *state = fs_faulty_new(3);
    return 0;
}

static int teardown(void **state) {
    fs_faulty_destroy((fs_faulty_t **) state);
    return 0;
}

/* The position of the last mark; 0: there is none. */
static uint64_t noted(fs_faulty_t *disk, uint64_t salt) {
    sync_note_t *note;
    sync_mark_t mark;
    assert_int_equal(sync_note_open(&note, fs_faulty_fs(disk), "note", salt), 0);
    bool any = sync_note_last(note, &mark);
    sync_note_close(&note);
    assert_null(note);
    return any ? mark.position : 0;
}

static void note_puts(fs_faulty_t *disk, uint64_t from, uint64_t to) {
    sync_note_t *note;
    assert_int_equal(sync_note_open(&note, fs_faulty_fs(disk), "note", SALT), 0);
    for (uint64_t position = from; position != to; position += from < to ? 1 : UINT64_MAX) {
        sync_mark_t mark = {.position = position, .last_index = 2 * position, .vote = 5};
        assert_int_equal(sync_note_put(note, &mark), 0);
        sync_mark_t read;
        assert_true(sync_note_last(note, &read));
        assert_memory_equal(&read, &mark, sizeof mark);
    }
    sync_note_close(&note);
}

static void the_last_one_counts(void **state) {
    assert_int_equal(noted(*state, SALT), 0);
    note_puts(*state, 5, 9);
    assert_int_equal(noted(*state, SALT), 8);
    note_puts(*state, 7, 3); /* a journal that lost its end continues from here */
    fs_faulty_crash(*state, FS_CRASH_KEEP);
    assert_int_equal(noted(*state, SALT), 4);
    assert_int_equal(noted(*state, SALT + 1), 0);
}

static void a_damaged_one_leaves_the_one_before(void **state) {
    note_puts(*state, 1, 9);
    int64_t size = fs_faulty_size(*state, "note");
    assert_int_equal(size, 2 * 80 + 8); /* two notes and the seal */
    unsigned before = 0;
    for (int64_t at = 0; at < size; at++) {
        fs_faulty_flip(*state, "note", (uint64_t) at, 4);
        uint64_t position = noted(*state, SALT);
        assert_true(position == 7 || position == 8);
        before += position == 7;
        fs_faulty_flip(*state, "note", (uint64_t) at, 4);
    }
    assert_int_equal(before, 80);
}

static void without_room_there_is_none(void **state) {
    sync_note_t *note;
    fs_faulty_limit(*state, 1);
    assert_int_equal(sync_note_open(&note, fs_faulty_fs(*state), "note", SALT), DRAX_ENOSPC);
    assert_null(note);
    sync_note_close(&note);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_last_one_counts, setup, teardown),
        cmocka_unit_test_setup_teardown(a_damaged_one_leaves_the_one_before, setup, teardown),
        cmocka_unit_test_setup_teardown(without_room_there_is_none, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_etcd_sorting.c: the sorter against a table, and bbolt's trees written and read again. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>

#include "broker/error.h"
#include "store/bytes.h"
#include "store/etcd/bolt.h"
#include "store/etcd/sorter.h"
#include "tests/support/test.h"

#define KEYS 3000U
#define VALUE_MOST_BYTES 20000U

static uint8_t filler[VALUE_MOST_BYTES + KEYS];
static const slice_t nothing = {NULL, 0};

static int filler_setup(void **state) {
    (void) state;
    for (size_t i = 0; i < sizeof filler; i++)
        filler[i] = (uint8_t) (i * i >> 3);
    return 0;
}

/* Most are small, and some are larger than what a run reads at a time. */
static slice_t value_of(unsigned number) {
    return (slice_t){filler + number % KEYS,
                     number % 17 ? number % 300 : number % VALUE_MOST_BYTES};
}

static void pass_check(sorter_t *sorter, const unsigned newest[KEYS], bool values) {
    sorted_t entry;
    slice_t value;
    assert_int_equal(sorter_rewind(sorter), 0);
    for (unsigned key = 0; key < KEYS; key++) {
        if (!newest[key])
            continue;
        assert_int_equal(sorter_next(sorter, &entry), SORTER_ENTRY);
        assert_int_equal(be32_read(entry.key.data), key);
        assert_int_equal(be32_read(entry.note.data), newest[key]);
        assert_int_equal(entry.value_size, value_of(newest[key]).size);
        assert_true(!values || (sorter_value(sorter, &value) == 0 &&
                                slice_compare(value, value_of(newest[key])) == 0));
    }
    assert_int_equal(sorter_next(sorter, &entry), SORTER_END);
}

static void sorts_and_keeps_the_newest(void **state) {
    static const size_t memories[] = {1000, 100000, 0};
    (void) state;
    for (size_t i = 0; i < sizeof memories / sizeof *memories; i++) {
        conversion_t conversion = {.sort_bytes = memories[i]};
        sorter_t *sorter = sorter_new(&conversion);
        unsigned newest[KEYS] = {0};
        unsigned seed = 1;
        for (unsigned number = 1; number <= 2 * KEYS; number++) {
            uint8_t bytes[8];
            unsigned key = (unsigned) rand_r(&seed) % KEYS;
            newest[key] = number;
            be32_write(bytes, key);
            be32_write(bytes + 4, number);
            assert_int_equal(
                sorter_add(sorter, (slice_t){bytes, 4}, (slice_t){bytes + 4, 4}, value_of(number)),
                0);
        }
        pass_check(sorter, newest, false);
        pass_check(sorter, newest, true);
        sorter_destroy(&sorter);
    }
}

static void says_why_it_has_no_temporary_file(void **state) {
    conversion_t conversion = {.sort_bytes = 1000, .directory = "/nonexistent"};
    sorter_t *sorter = sorter_new(&conversion);
    int rc = 0;
    (void) state;
    for (unsigned i = 0; rc == 0 && i < KEYS; i++)
        rc = sorter_add(sorter, nothing, nothing, (slice_t){filler, VALUE_MOST_BYTES});
    assert_int_equal(rc, DRAX_EIO);
    assert_non_null(strstr(conversion.problem, "temporary file in /nonexistent: No such file"));
    sorter_destroy(&sorter);
}

/* Replaces libc's: a volume of 1000 MiB, of which `free_mib` are free. */
static fsblkcnt_t free_mib;

int fstatvfs(int fd, struct statvfs *out) { /* NOLINT(readability-inconsistent-*): libc's names */
    (void) fd;
    *out = (struct statvfs){.f_frsize = 1 << 20, .f_blocks = 1000, .f_bavail = free_mib};
    return 0;
}

static void spares_a_tenth_of_the_disk(void **state) {
    conversion_t conversion = {.spares_disk = true};
    spool_t spool = spool_empty(&conversion);
    int rc = 0;
    (void) state;
    for (free_mib = 200; rc == 0 && free_mib; free_mib--)
        rc = spool_append(&spool, (slice_t){filler, VALUE_MOST_BYTES});
    assert_int_equal(rc, DRAX_ENOSPC);
    assert_in_range(spool.file_size, 1, 1 << 20);
    spool_free(&spool);
}

/* ---- trees ---- */

/* Long keys make a deep tree. */
static slice_t key_of(uint8_t room[300], unsigned number) {
    memset(room, 0, 300);
    be32_write(room, number);
    return (slice_t){room, number % 3 ? 300 : 4};
}

static bolt_layout_t tree_build(unsigned count, buffer_t *out) {
    bolt_builder_t *builder = bolt_builder_new(BOLT_PAGE_LEAST_BYTES, out);
    bolt_layout_t layout;
    uint8_t room[300];
    assert_int_equal(bolt_builder_bucket_end(builder, "empty"), 0);
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(bolt_builder_put(builder, key_of(room, i), value_of(i)), 0);
    assert_int_equal(bolt_builder_bucket_end(builder, "tree"), 0);
    assert_int_equal(bolt_builder_end(builder, &layout), 0);
    bolt_builder_destroy(&builder);
    return layout;
}

static void file_build(spool_t *file, unsigned count) {
    bolt_layout_t layout = tree_build(count, NULL);
    bolt_head_write(&layout, &file->tail);
    assert_int_equal(tree_build(count, &file->tail).directory, layout.directory);
    assert_int_equal(spool_size(file), layout.pages * layout.page_size);
}

/* The first branch at or after `offset`, or NULL. */
static uint8_t *branch_find(const spool_t *file, size_t *offset) {
    while (*offset < file->tail.size) {
        uint8_t *page = file->tail.data + *offset;
        *offset += BOLT_PAGE_LEAST_BYTES * (1 + le_read(page + BOLT_OVERFLOW_AT, 4));
        if (le_read(page + BOLT_KIND_AT, 2) == BOLT_BRANCH)
            return page;
    }
    return NULL;
}

static void tree_check(unsigned count) {
    conversion_t conversion = {0};
    spool_t file = spool_empty(&conversion);
    bolt_t bolt;
    bolt_cursor_t *cursor;
    bolt_pair_t pair;
    uint8_t room[300];
    size_t offset = 0;
    file_build(&file, count);
    for (const uint8_t *branch; (branch = branch_find(&file, &offset));)
        assert_true(le_read(branch + BOLT_COUNT_AT, 2) >= 2);
    assert_int_equal(bolt_open(&bolt, &file, spool_size(&file), SIZE_MAX), 0);
    assert_int_equal(bolt_cursor_open(&cursor, &bolt, "other"), DRAX_ENOTFOUND);
    assert_int_equal(bolt_cursor_open(&cursor, &bolt, "tree"), 0);
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(bolt_cursor_next(cursor, &pair), BOLT_PAIR);
        assert_int_equal(slice_compare(pair.key, key_of(room, i)), 0);
        assert_int_equal(slice_compare(pair.value, value_of(i)), 0);
    }
    assert_int_equal(bolt_cursor_next(cursor, &pair), BOLT_END);
    bolt_cursor_close(&cursor);
    assert_int_equal(bolt_cursor_open(&cursor, &bolt, "tree"), 0);
    assert_int_equal(bolt_cursor_last(cursor, &pair), count ? BOLT_PAIR : BOLT_END);
    assert_true(!count || be32_read(pair.key.data) == count - 1);
    bolt_cursor_close(&cursor);
    spool_free(&file);
}

static void trees_of_every_size(void **state) {
    (void) state;
    for (unsigned count = 0; count < 200; count++)
        tree_check(count);
    tree_check(KEYS);
}

static void a_branch_that_contains_itself(void **state) {
    conversion_t conversion = {0};
    spool_t file = spool_empty(&conversion);
    bolt_t bolt;
    bolt_cursor_t *cursor;
    bolt_pair_t pair;
    size_t offset = 0;
    (void) state;
    file_build(&file, 100);
    uint8_t *branch = branch_find(&file, &offset);
    memcpy(branch + BOLT_HEADER_BYTES + 8, branch, 8);
    assert_int_equal(bolt_open(&bolt, &file, spool_size(&file), SIZE_MAX), 0);
    assert_int_equal(bolt_cursor_open(&cursor, &bolt, "tree"), 0);
    assert_int_equal(bolt_cursor_next(cursor, &pair), DRAX_ECORRUPT);
    bolt_cursor_close(&cursor);
    spool_free(&file);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sorts_and_keeps_the_newest),
        cmocka_unit_test(says_why_it_has_no_temporary_file),
        cmocka_unit_test(spares_a_tenth_of_the_disk),
        cmocka_unit_test(trees_of_every_size),
        cmocka_unit_test(a_branch_that_contains_itself),
    };
    return cmocka_run_group_tests(tests, filler_setup, NULL);
}

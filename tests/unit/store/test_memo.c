/* test_memo.c: walks that want only record headers read long values once, and still see every
 * change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <limits.h>
#include <stdio.h>

#include "broker/error.h"
#include "store/overlay/merge.h"
#include "tests/support/kv_helper.h"
#include "tests/support/message_random.h"

#define KEYS 300u
#define KEY_BYTES 16
#define LONG_BYTES 5000u

typedef struct world {
    kv_t *kv;
    long moves_left; /* of the kv store */
    overlay_t *overlay, *frozen;
    size_t sizes[KEYS]; /* 0: no such key; a value is filled with the low byte of its size */
} world_t;

static world_t world;

static slice_t key_of(size_t number, char text[KEY_BYTES]) {
    int size = snprintf(text, KEY_BYTES, "k%04u", (unsigned) number);
    return (slice_t){(const uint8_t *) text, (size_t) size};
}

static void key_write(size_t number, size_t size) {
    char text[KEY_BYTES];
    slice_t key = key_of(number, text);
    overlay_node_t *node = overlay_find(world.overlay, key);
    world.sizes[number] = size;
    if (size)
        memset(overlay_put(world.overlay, node, key, size), (uint8_t) size, size);
    else
        assert_int_equal(overlay_delete(world.overlay, node, key), 0);
}

static void overlay_freeze(void) {
    world.frozen = world.overlay;
    world.overlay = overlay_new();
}

static void frozen_write(void) {
    kv_batch_t *batch = kv_batch_new(world.kv);
    overlay_node_t *node = overlay_seek(world.frozen, (slice_t){(const uint8_t *) "k", 1});
    for (; node; node = overlay_next(node)) {
        if (overlay_node_deleted(node))
            kv_batch_delete(batch, overlay_node_key(node));
        else
            kv_batch_put(batch, overlay_node_key(node), overlay_node_value(node));
    }
    assert_int_equal(kv_write(world.kv, batch, false), 0);
    kv_batch_destroy(&batch);
}

/* Every third value is long. */
static int world_setup(void **unused) {
    (void) unused;
    world = (world_t){.moves_left = LONG_MAX, .overlay = overlay_new()};
    assert_int_equal(kv_memory_open(&world.kv), 0);
    world.kv = kv_faulty_new(world.kv, &world.moves_left, DRAX_EIO);
    for (size_t i = 0; i < KEYS; i++)
        key_write(i, i % 3 ? 100 : LONG_BYTES);
    overlay_freeze();
    frozen_write();
    overlay_destroy(&world.frozen);
    return 0;
}

static int world_teardown(void **unused) {
    (void) unused;
    overlay_destroy(&world.overlay);
    overlay_destroy(&world.frozen);
    kv_close(&world.kv);
    return 0;
}

/* The value of key `whole` is read whole. */
static void walk_assert(size_t from, bool up, size_t whole) {
    char text[KEY_BYTES];
    merge_t walk;
    assert_int_equal(merge_open(&walk, world.overlay, world.frozen, world.kv, NULL), 0);
    merge_heads_only(&walk);
    assert_int_equal((up ? merge_seek : merge_seek_before)(&walk, key_of(from, text)), 0);
    for (size_t i = up ? from : from - 1; i < KEYS; i = up ? i + 1 : i - 1) {
        size_t size = world.sizes[i];
        if (!size)
            continue;
        assert_true(walk.valid);
        if (i == whole)
            assert_int_equal(merge_whole(&walk), 0);
        assert_int_equal(kv_key_compare(walk.key, key_of(i, text)), 0);
        assert_int_equal(walk.size, size);
        assert_in_range(walk.value.size,
                        i == whole || size < MEMO_HEAD_BYTES ? size : MEMO_HEAD_BYTES, size);
        assert_int_equal(walk.value.data[walk.value.size - 1], (uint8_t) size);
        assert_int_equal(merge_next(&walk), 0);
    }
    assert_false(walk.valid);
    merge_close(&walk);
}

static void long_values_are_passed_once(void **unused) {
    (void) unused;
    long before = world.moves_left;
    for (int i = 0; i < 50; i++) {
        walk_assert(0, true, KEYS);
        walk_assert(KEYS, false, KEYS);
    }
    assert_in_range(before - world.moves_left, 2 * KEYS, 3 * KEYS);
}

static void walks_see_each_step_of_a_flush(void **unused) {
    (void) unused;
    uint64_t seed = 1;
    for (unsigned step = 0; step < 300; step++) {
        static const size_t most[] = {0, 100, LONG_BYTES};
        for (int i = 0; i < 5; i++) {
            size_t number = random_next(&seed) % KEYS;
            key_write(number, random_next(&seed) % (most[i % 3] + 1));
        }
        if (step % 3 == 0)
            overlay_freeze();
        else if (step % 3 == 1)
            frozen_write();
        else
            overlay_destroy(&world.frozen);
        for (int i = 0; i < 4; i++) {
            size_t from = random_next(&seed) % KEYS;
            walk_assert(from, i % 2, random_next(&seed) % KEYS);
        }
    }
}

int main(void) {
#define WORLD_TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)
    const struct CMUnitTest tests[] = {
        WORLD_TEST(long_values_are_passed_once),
        WORLD_TEST(walks_see_each_step_of_a_flush),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

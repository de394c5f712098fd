/* test_etcd_writer.c: the writer of etcd's file, on a disk that damages its temporary file. */
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/etcd/schema.h"
#include "store/etcd/writer.h"
#include "tests/unit/store/state_helper.h"

#define KEYS 20000U /* so that the sorter needs a file */
#define CHUNK_BYTES 65536U

/* Replaces libc's, and changes the bucket of the first pair in what was read. */
ssize_t pread(int fd, void *out, size_t size, off_t offset) {
    static const uint8_t sizes_and_bucket[] = {18, 0, 0, 0, BUCKET_KEY}; /* see sorter.c */
    ssize_t got = syscall(SYS_pread64, fd, out, size, offset);
    uint8_t *found =
        got > 0 ? memmem(out, (size_t) got, sizes_and_bucket, sizeof sizes_and_bucket) : NULL;
    if (found)
        found[sizeof sizes_and_bucket - 1] = UINT8_MAX;
    return got;
}

static void an_unknown_bucket_is_an_error(void **state) {
    world_t *world = *state;
    conversion_t conversion = {0};
    etcd_writer_t *writer = etcd_writer_new(&conversion, ETCD_PAGE_BYTES);
    state_snapshot_t *snapshot;
    world_fill(world, "a/key/that/is/long/enough/to/fill/a/file/", KEYS, "\"value\"");
    world_flush(world);
    assert_int_equal(state_snapshot_open(world->state, &snapshot), 0);
    bool last = false;
    for (uint64_t number = 0; !last; number++) {
        payload_t *chunk;
        assert_int_equal(state_snapshot_read(snapshot, number, CHUNK_BYTES, &chunk, &last), 0);
        assert_int_equal(etcd_writer_add(writer, payload_slice(chunk)), 0);
        payload_unref(&chunk);
    }
    state_snapshot_close(&snapshot);
    uint64_t size;
    assert_int_equal(etcd_writer_end(writer, &size), DRAX_EIO);
    assert_string_equal(conversion.problem, "a temporary file is damaged");
    etcd_writer_destroy(&writer);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_unknown_bucket_is_an_error, world_bounded_setup,
                                        world_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

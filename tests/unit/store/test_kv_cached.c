/* test_kv_cached.c: kv_get_cached never waits for the disk, and a read that the kernel refuses is
 * neither damage nor an absent key. */
#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "broker/error.h"
#include "tests/support/test.h"
#include "tests/unit/store/leveldb_bench.h"

#define KEYS 2000U
#define VALUE_BYTES 200U
#define LARGE_BYTES 2000U

/* What the kernel has of a block. With CACHE_NO_PATH it has the block, but not the file's name. */
static enum { CACHE_ALL, CACHE_HALF, CACHE_NONE, CACHE_NO_PATH } cache;
static _Atomic enum { DISK_WORKS, DISK_WILL_STALL, DISK_STALLS } disk;
static _Thread_local unsigned waiting_reads;
static size_t key_bytes;

/* These replace the C library's functions, so that the test works on any kernel and file system. */
/* NOLINTBEGIN(bugprone-reserved-identifier): these names are the linker's. */
long __real_syscall(long number, ...);
long __wrap_syscall(long number, ...);

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset) {
    waiting_reads++;
    if (disk == DISK_WILL_STALL)
        for (disk = DISK_STALLS; disk == DISK_STALLS;)
            (void) usleep(1000);
    return __real_syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t preadv2(int fp, const struct iovec *iovec, int count, off_t offset, int flags) {
    assert_int_equal(count, 1);
    waiting_reads += !(flags & RWF_NOWAIT);
    errno = EAGAIN;
    if (cache == CACHE_NONE)
        return -1;
    size_t size = cache == CACHE_HALF ? iovec->iov_len / 2 : iovec->iov_len;
    return __real_syscall(SYS_pread64, fp, iovec->iov_base, size, offset);
}

long __wrap_syscall(long number, ...) {
    va_list words;
    va_start(words, number);
    assert_int_equal(number, SYS_openat2);
    const int folder = va_arg(words, int);
    const char *path = va_arg(words, const char *);
    const struct open_how *how = va_arg(words, const struct open_how *);
    va_end(words);
    waiting_reads += !(how->resolve & RESOLVE_CACHED);
    errno = EAGAIN;
    return cache == CACHE_NO_PATH ? -1 : openat(folder, path, (int) how->flags);
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* Long keys differ only at their ends, so that the index cannot shorten them. */
static slice_t key_of(unsigned number) {
    static char text[LIMIT_KEY_BYTES + 1];
    (void) snprintf(text, sizeof text, "%0*u", (int) key_bytes, number);
    return (slice_t){(const uint8_t *) text, key_bytes};
}

/* Gives the even keys a small value, and key 1 a large one, all in a table that is not open yet. */
static void store_fill(size_t key_size) {
    static const uint8_t value[LARGE_BYTES];
    const kv_leveldb_sizes_t sizes = {.large = LARGE_BYTES - 1, .no_upkeep = true};
    key_bytes = key_size;
    cache = CACHE_ALL;
    temp_dir_make(&tested.dir);
    tested_open(sizes, NULL);
    kv_batch_t *batch = kv_batch_new(tested.kv);
    for (unsigned i = 0; i < KEYS; i += 2)
        kv_batch_put(batch, key_of(i), (slice_t){value, VALUE_BYTES});
    kv_batch_put(batch, key_of(1), (slice_t){value, LARGE_BYTES});
    assert_int_equal(kv_commit(tested.kv, &batch, true), 0);
    tested_open(sizes, NULL);
    tested_open(sizes, NULL);
}

static int cached_get(unsigned number) {
    buffer_t value = {0};
    waiting_reads = 0;
    int rc = kv_get_cached(tested.kv, key_of(number), &value);
    assert_int_equal(waiting_reads, 0);
    if (rc == 0)
        assert_int_equal(value.size, VALUE_BYTES);
    buffer_free(&value);
    return rc;
}

static void table_open(void) {
    buffer_t value = {0};
    assert_int_equal(kv_get(tested.kv, key_of(0), &value), 0);
    buffer_free(&value);
}

static void only_an_open_table_is_read(void **unused) {
    (void) unused;
    store_fill(8);
    assert_int_equal(cached_get(1000), DRAX_EAGAIN);
    table_open();
    assert_int_equal(cached_get(1000), 0);
    assert_int_equal(cached_get(1001), DRAX_ENOTFOUND);
    assert_int_equal(cached_get(1), DRAX_EAGAIN); /* it is in the value log */
}

static void a_refused_read_leaves_no_trace(void **unused) {
    (void) unused;
    char detail[KV_LEVELDB_DETAIL_BYTES];
    store_fill(8);
    table_open();
    for (cache = CACHE_HALF; cache <= CACHE_NONE; cache++)
        assert_int_equal(cached_get(1000), DRAX_EAGAIN);
    kv_detail(tested.kv, detail, sizeof detail);
    assert_string_equal(detail, "");
    buffer_t value = {0};
    assert_int_equal(kv_get(tested.kv, key_of(1000), &value), 0);
    buffer_free(&value);
}

static void a_write_or_a_round_in_progress_is_not_awaited(void **unused) {
    (void) unused;
    store_fill(8);
    table_open();
    assert_int_equal(pthread_mutex_lock(&store()->write_lock), 0);
    int rc = cached_get(1000);
    assert_int_equal(pthread_mutex_unlock(&store()->write_lock), 0);
    assert_int_equal(rc, DRAX_EAGAIN);
    store()->thread.compacting = true;
    assert_int_equal(cached_get(1000), DRAX_EAGAIN);
    store()->thread.compacting = false;
}

static void *compaction_main(void *unused) {
    leveldb_compact_range(store()->db, NULL, 0, NULL, 0);
    return unused;
}

static void a_compaction_is_not_awaited(void **unused) {
    (void) unused;
    pthread_t thread;
    store_fill(8);
    table_open();
    disk = DISK_WILL_STALL;
    assert_int_equal(pthread_create(&thread, NULL, compaction_main, NULL), 0);
    AWAIT(disk == DISK_STALLS);
    int rc = cached_get(1000);
    disk = DISK_WORKS;
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(rc, DRAX_EAGAIN);
}

/* With a limit below 32 descriptors, no table stays open between reads. */
static void a_table_without_a_descriptor_needs_a_cached_path(void **unused) {
    (void) unused;
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){31, limit.rlim_max}), 0);
    store_fill(8);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    table_open();
    assert_int_equal(cached_get(1000), 0);
    cache = CACHE_NO_PATH;
    assert_int_equal(cached_get(1500), DRAX_EAGAIN);
}

static void a_mapped_index_is_not_touched(void **unused) {
    (void) unused;
    store_fill(LIMIT_KEY_BYTES);
    table_open();
    assert_int_equal(cached_get(2), DRAX_EAGAIN);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(only_an_open_table_is_read, tested_teardown),
        cmocka_unit_test_teardown(a_refused_read_leaves_no_trace, tested_teardown),
        cmocka_unit_test_teardown(a_write_or_a_round_in_progress_is_not_awaited, tested_teardown),
        cmocka_unit_test_teardown(a_compaction_is_not_awaited, tested_teardown),
        cmocka_unit_test_teardown(a_table_without_a_descriptor_needs_a_cached_path,
                                  tested_teardown),
        cmocka_unit_test_teardown(a_mapped_index_is_not_touched, tested_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_node_guest.c: a node leaves its host's heap alone, and neither gets nor minds its signals.
 *
 * This program replaces some functions of libc and ZeroMQ for the libraries that it loads.
 */
#include <dlfcn.h>
#include <errno.h>
#include <glob.h>
#include <malloc.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>
#include <zmq.h>

#include "broker/error.h"
#include "store/home/claim.h"
#include "store/kv/kv.h"
#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

#define LARGE_BYTES (5u << 20)

static atomic_uint trims, huge_pages;
static atomic_size_t buffered_bytes;
static _Thread_local bool interrupting;
static _Thread_local unsigned attempts;

DRAX_API int malloc_trim(size_t pad) {
    (void) pad;
    trims++;
    return 0;
}

DRAX_API int madvise(void *addr, size_t len, int advice) {
    huge_pages += advice == MADV_HUGEPAGE && len >= LARGE_BYTES - 2 * (size_t) getpagesize();
    return (int) syscall(SYS_madvise, addr, len, advice);
}

DRAX_API int fflush(FILE *stream) {
    if (stream && fileno(stream) > STDERR_FILENO)
        buffered_bytes += __fpending(stream);
    return fflush_unlocked(stream);
}

/* Fails every other call of a thread that is `interrupting`. */
int zmq_bind(void *s_, const char *addr_) {
    int (*real)(void *, const char *);
    if (interrupting && attempts++ % 2 == 0) {
        errno = EINTR;
        return -1;
    }
    *(void **) &real = dlsym(RTLD_NEXT, "zmq_bind");
    return real(s_, addr_);
}

/* The host's thread opens LevelDB in a restore. */
static void leveldbs_thread_blocks_signals(void **state) {
    node_folder_t *folder = *state;
    kv_t *kv = NULL;
    for (int opened = 0; opened < 10; opened++) {
        kv_close(&kv); /* the next open makes a table, and four tables start a compaction */
        assert_int_equal(kv_leveldb_open(&kv, folder->top, opened == 0), 0);
        kv_batch_t *batch = kv_batch_new(kv);
        const slice_t key = {(const uint8_t *) "k", 1};
        kv_batch_put(batch, key, key);
        assert_int_equal(kv_write(kv, batch, true), 0);
        kv_batch_destroy(&batch);
    }
    glob_t threads;
    unsigned receivers = 0;
    assert_int_equal(glob("/proc/self/task/*/status", 0, NULL, &threads), 0);
    for (size_t i = 0; i < threads.gl_pathc; i++) {
        char line[256];
        bool alive = false; /* a thread that is ending shows neither threads nor a mask */
        FILE *status = fopen(threads.gl_pathv[i], "re");
        while (status && fgets(line, sizeof line, status)) {
            if (strncmp(line, DRAX_TEXT("Threads:")) == 0)
                alive = strtoul(line + strlen("Threads:"), NULL, 10) > 0;
            if (alive && strncmp(line, DRAX_TEXT("SigBlk:")) == 0)
                receivers += !(strtoull(line + strlen("SigBlk:"), NULL, 16) >> (SIGTERM - 1) & 1);
        }
        if (status)
            (void) fclose(status);
    }
    globfree(&threads);
    kv_close(&kv);
    assert_int_equal(receivers, 1);
}

static void a_store_without_its_thread_is_an_error(void **state) {
    node_folder_t *folder = *state;
    pthread_attr_t usual, impossible;
    kv_t *kv;
    assert_int_equal(pthread_getattr_default_np(&usual), 0);
    assert_int_equal(pthread_attr_init(&impossible), 0);
    assert_int_equal(pthread_attr_setstacksize(&impossible, SIZE_MAX / 8 * 7), 0);
    assert_int_equal(pthread_setattr_default_np(&impossible), 0);
    int rc = kv_leveldb_open_sized(&kv, folder->top, true, fs_posix(),
                                   &(kv_leveldb_sizes_t){.no_upkeep = true});
    assert_int_equal(pthread_setattr_default_np(&usual), 0);
    assert_int_equal(rc, DRAX_ENOMEM);
}

static void the_heap_is_left_alone(void **state) {
    static char value[LARGE_BYTES];
    drax_node_options_t *options = node_options(*state, "a", NULL, NULL);
    assert_int_equal(drax_node_options_set(options, "max-request", "8MiB"), 0);
    trims = huge_pages = 0;
    drax_node_t *node = node_up(*state, options);
    drax_t *store = node_store(node);
    assert_int_equal(drax_put(store, DRAX_TEXT("k"), value, sizeof value, NULL, NULL), 0);
    drax_destroy(&store);
    drax_node_stop(&node); /* flushes */
    drax_node_options_destroy(&options);
    assert_int_equal(trims, 0);
    assert_int_equal(huge_pages, 0);
}

static void a_snapshot_leaves_nothing_for_a_child_to_flush(void **state) {
    node_folder_t *folder = *state;
    char file[sizeof folder->top + sizeof "/backup"];
    snprintf(file, sizeof file, "%s/backup", folder->top);
    drax_node_options_t *options = node_options(folder, "a", NULL, NULL);
    drax_node_t *node = node_up(folder, options);
    drax_t *store = node_store(node);
    assert_int_equal(drax_node_snapshot_save(store, file, NULL, NULL, 0), 0);
    drax_destroy(&store);
    drax_node_stop(&node);
    assert_int_equal(drax_node_save(options, file, &(drax_node_saved_t){0}, NULL, 0), 0);
    drax_node_options_destroy(&options);
    assert_int_equal(buffered_bytes, 0);
}

static void an_interrupted_bind_is_repeated(void **state) {
    drax_node_options_t *options = node_options(*state, "a", NULL, NULL);
    drax_node_t *node;
    interrupting = true;
    int error = drax_node_start(&node, options, NULL, 0);
    interrupting = false;
    assert_int_equal(error, 0);
    assert_true(attempts > 0);
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
}

static void signal_ignore(int number) {
    (void) number;
}

static void signals_do_not_shorten_the_wait_for_a_directory(void **state) {
    drax_node_options_t *options = node_options(*state, "a", NULL, NULL);
    drax_node_t *node = node_up(*state, options), *second;
    assert_true(signal(SIGALRM, signal_ignore) != SIG_ERR);
    assert_int_equal(setitimer(ITIMER_REAL, &(struct itimerval){{0, 1000}, {0, 1000}}, NULL), 0);
    const uint64_t begin_ms = clock_ms();
    assert_int_equal(drax_node_start(&second, options, NULL, 0), DRAX_ERR_IN_USE);
    assert_int_equal(setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL), 0);
    assert_true(clock_ms() - begin_ms >= HOME_LOCK_WAIT_MS - 1); /* each clock rounds down */
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, node_folder_setup, node_folder_teardown)
    const struct CMUnitTest tests[] = {
        T(leveldbs_thread_blocks_signals),  T(a_store_without_its_thread_is_an_error),
        T(the_heap_is_left_alone),          T(a_snapshot_leaves_nothing_for_a_child_to_flush),
        T(an_interrupted_bind_is_repeated), T(signals_do_not_shorten_the_wait_for_a_directory)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_memory.c: an actor's share of its node's memory limit, and its exit when it exceeds it. */
#include "actors/draxd/memory.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actors/draxd/process.h"
#include "broker/limits.h"
#include "tests/support/kv_helper.h"
#include "tests/support/test.h"

#define MIB (1ull << 20)
#define BLOCK_BYTES (32u << 10)

static const log_t log_none = {.actor = "gateway"};

/* Writes `text` to a file under `top`, creating the directories that it needs. */
static void file_make(const temp_dir_t *top, const char *name, const char *text) {
    char path[512];
    (void) snprintf(path, sizeof path, "%s%s", top->path, name);
    for (char *at = path + strlen(top->path) + 1; (at = strchr(at, '/')) != NULL; at++) {
        *at = '\0';
        (void) mkdir(path, 0700);
        *at = '/';
    }
    FILE *file = fopen(path, "w");
    require(file);
    assert_true(fputs(text, file) >= 0);
    (void) fclose(file);
}

static void test_group_limits(void **state) {
    temp_dir_t top;
    (void) state;
    temp_dir_make(&top);
    assert_true(memory_group_limit(top.path) == UINT64_MAX);
    file_make(&top, "/proc/self/cgroup", "0::/system/drax\n");
    assert_true(memory_group_limit(top.path) == UINT64_MAX);
    file_make(&top, "/sys/fs/cgroup/system/drax/memory.max", "max\n");
    assert_true(memory_group_limit(top.path) == UINT64_MAX);
    file_make(&top, "/sys/fs/cgroup/system/memory.max", "536870912\n");
    assert_true(memory_group_limit(top.path) == 512 * MIB);
    file_make(&top, "/sys/fs/cgroup/system/memory.high", "1073741824\n");
    assert_true(memory_group_limit(top.path) == 512 * MIB);
    file_make(&top, "/sys/fs/cgroup/system/drax/memory.high", "402653184\n"); /* MemoryHigh= */
    assert_true(memory_group_limit(top.path) == 384 * MIB);
    file_make(&top, "/sys/fs/cgroup/memory.max", "268435456\n"); /* a container's root group */
    assert_true(memory_group_limit(top.path) == 256 * MIB);
    file_make(&top, "/proc/self/cgroup", "5:cpu:/x\n4:memory:/drax\n0::/none\n");
    file_make(&top, "/sys/fs/cgroup/memory/drax/memory.limit_in_bytes", "134217728\n");
    assert_true(memory_group_limit(top.path) == 128 * MIB);
    temp_dir_remove(&top);
}

static void test_shares(void **state) {
    (void) state;
    assert_true(memory_share(ACTOR_STORAGE, UINT64_MAX) == LIMIT_STORAGE_BYTES);
    assert_true(memory_share(ACTOR_GATEWAY, UINT64_MAX) == LIMIT_ACTOR_BYTES);
    for (uint64_t node = 64 * MIB; node <= 4096 * MIB; node *= 2)
        assert_true(memory_share(ACTOR_STORAGE, node) + memory_share(ACTOR_RAFT, node) +
                        memory_share(ACTOR_GATEWAY, node) <
                    node);
}

static void test_loans(void **state) {
    static stats_t stats;
    const uint64_t node = 160 * MIB; /* storage 100, gateway 30, raft 20 */
    (void) state;
    metric_set(&stats.actors[ACTOR_STORAGE].memory_bytes, 70 * MIB);
    metric_set(&stats.actors[ACTOR_RAFT].memory_bytes, 10 * MIB);
    assert_true(memory_loan(ACTOR_GATEWAY, node, &stats) == 30 * MIB);
    metric_set(&stats.actors[ACTOR_GATEWAY].memory_bytes, 56 * MIB); /* memory is not lent twice */
    assert_true(memory_loan(ACTOR_RAFT, node, &stats) == 3 * MIB);
    assert_true(memory_loan(ACTOR_STORAGE, node, &stats) == 0);
    assert_true(memory_loan(ACTOR_GATEWAY, UINT64_MAX, &stats) == 0);
}

static void test_the_gateway_has_the_memory_of_the_etcd_port(void **state) {
    static stats_t stats = {.etcd.enabled = 1};
    const uint64_t node = 512 * MIB; /* the etcd port 96, storage 260, gateway 78, raft 52 */
    (void) state;
    assert_true(memory_etcd_limit(node) == 96 * MIB);
    assert_true(memory_etcd_least_loan(node) == 128 * MIB);
    assert_true(memory_loan(ACTOR_GATEWAY, memory_for_actors(node, true), &stats) == 234 * MIB);
    metric_set(&stats.actors[ACTOR_GATEWAY].memory_bytes, 174 * MIB);
    assert_true(memory_loan(ACTOR_STORAGE, memory_for_actors(node, true), &stats) == 39 * MIB);
    assert_true(memory_etcd_limit(UINT64_MAX) ==
                LIMIT_ACTOR_BYTES + memory_etcd_connections(UINT64_MAX));
    assert_in_range(memory_etcd_connections(UINT64_MAX), 129 * MIB, 2048 * MIB);
}

static void test_the_least_limit_grows_with_the_largest_request(void **state) {
    (void) state;
    assert_true(memory_least(LIMIT_REQUEST_DEFAULT_BYTES) == 96 * MIB);
    assert_true(memory_share(ACTOR_RAFT, memory_least(LIMIT_REQUEST_MAX_BYTES)) >=
                4 * (uint64_t) LIMIT_ENTRY_BYTES);
}

static void test_etcd_takes_its_share_from_the_actors(void **state) {
    const uint64_t least = memory_least_with_etcd(LIMIT_REQUEST_DEFAULT_BYTES);
    (void) state;
    assert_true(memory_for_actors(160 * MIB, false) == 160 * MIB);
    assert_true(memory_for_actors(160 * MIB, true) == 130 * MIB);
    assert_true(memory_etcd_share(160 * MIB) == 30 * MIB);
    assert_true(memory_etcd_share(UINT64_MAX) == LIMIT_ACTOR_BYTES);
    assert_true(memory_for_actors(least, true) >= memory_least(LIMIT_REQUEST_DEFAULT_BYTES));
    assert_true(least <= 128 * MIB);
}

/* The exit code of a process that has a limit of 64 MiB, maps `mapped` bytes and touches `used` of
 * them. */
static int exit_code_of(size_t mapped, size_t used) {
    int status;
    pid_t pid = fork();
    if (pid == 0) {
        memory_t memory = memory_allow(64 * MIB, &log_none);
        char *bytes =
            mmap(NULL, mapped, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (bytes == MAP_FAILED)
            _exit(1);
        memset(bytes, 1, used);
        memory_turn(&memory, 1);
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return WEXITSTATUS(status);
}

static void test_only_touched_memory_counts(void **state) {
    (void) state;
    assert_int_equal(exit_code_of(1024 * MIB, 32 * MIB), 0);
    assert_int_equal(exit_code_of(1024 * MIB, 96 * MIB), EXIT_SOFTWARE);
}

/* The allocator of glibc, which a sanitizer does not replace. */
void *glibc_malloc(size_t size) __asm__("__libc_malloc");
void glibc_free(void *block) __asm__("__libc_free");

static void test_freed_memory_does_not_count(void **state) {
    (void) state;
    static char *blocks[96 * MIB / BLOCK_BYTES];
    const size_t count = sizeof blocks / sizeof blocks[0];
    int status;
    pid_t pid = fork();
    if (pid == 0) {
        memory_t memory = memory_allow(64 * MIB, &log_none);
        for (size_t i = 0; i < count; i++)
            blocks[i] = memset(glibc_malloc(BLOCK_BYTES), 1, BLOCK_BYTES);
        for (size_t i = 0; i < count - 1; i++) /* the last block keeps the heap from shrinking */
            glibc_free(blocks[i]);
        memory_turn(&memory, 1);
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

static void test_the_buffer_of_a_page_is_not_mapped_anew(void **state) {
    (void) state;
    (void) memory_allow(LIMIT_ACTOR_BYTES, &log_none);
    size_t mappings = mallinfo2().hblks;
    buffer_t page = {0};
    assert_non_null(buffer_extend(&page, LIMIT_PAGE_BYTES + 1));
    assert_int_equal(mallinfo2().hblks, mappings);
    buffer_free(&page);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_group_limits),
        cmocka_unit_test(test_shares),
        cmocka_unit_test(test_loans),
        cmocka_unit_test(test_the_gateway_has_the_memory_of_the_etcd_port),
        cmocka_unit_test(test_etcd_takes_its_share_from_the_actors),
        cmocka_unit_test(test_the_least_limit_grows_with_the_largest_request),
        cmocka_unit_test(test_only_touched_memory_counts),
        cmocka_unit_test(test_freed_memory_does_not_count),
        cmocka_unit_test(test_the_buffer_of_a_page_is_not_mapped_anew),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_members_file.c: the file `members` has the bytes of 0.5.0 until cluster version 5. */
#include <string.h>
#include <xxhash.h>

#include "broker/error.h"
#include "store/home/home.h"
#include "tests/support/fs_faulty.h"
#include "tests/support/test.h"

#define SALT 99u

/* Release 0.5.0 wrote this struct as it was in memory. */
static struct {
    uint64_t sum, applied, index, level;
    bool keyed, etcd_open;
    uint64_t count;
    struct {
        uint64_t id;
        int role;
        char addr[262], raft_addr[262];
    } members[16];
} released = {0, 12, 9, 4, true, true, 2, {{5, 1, "a:1", "a:2"}, {UINT32_MAX, 2, "b:1", "b:2"}}};

static void an_old_file_is_read_rewritten_and_extended(void **state) {
    (void) state;
    fs_faulty_t *disk = fs_faulty_new(1);
    const fs_t *fs = fs_faulty_fs(disk);
    released.sum = XXH3_64bits_withSeed((char *) &released + 8, sizeof released - 8, SALT);
    assert_int_equal(fs->mkdir(fs->self, "old") || fs->mkdir(fs->self, "new"), 0);
    assert_int_equal(fs_replace(fs, "old", "members", &released, sizeof released), 0);
    static config_t config, loaded;
    uint64_t applied;
    assert_int_equal(home_members_load(fs, "old", SALT + 1, &applied, &config), DRAX_ECORRUPT);
    assert_int_equal(home_members_load(fs, "old", SALT, &applied, &config), 0);
    assert_true(applied == 12 && config.index == 9 && config.members[1].role == MEMBER_LEARNER);
    assert_string_equal(config.members[1].raft_addr, "b:2");

    char bytes[2 * sizeof released];
    size_t size;
    assert_int_equal(home_members_save(fs, "new", SALT, applied, &config), 0);
    assert_int_equal(fs_load(fs, "new/members", bytes, sizeof bytes, &size), 0);
    assert_int_equal(size, sizeof released);
    assert_memory_equal(bytes, &released, size);

    config.level = CLUSTER_VERSION_5;
    config.members[1].ticket = UINT32_MAX;
    config.members[1].scheme = PEER_SCHEME_HTTPS;
    memset(config.members[1].name, 'n', LIMIT_MEMBER_NAME_BYTES - 1);
    assert_int_equal(home_members_save(fs, "old", SALT, applied, &config), 0);
    assert_int_equal(home_members_load(fs, "old", SALT, &applied, &loaded), 0);
    assert_memory_equal(loaded.members, config.members, sizeof config.members);
    fs_faulty_destroy(&disk);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_old_file_is_read_rewritten_and_extended)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

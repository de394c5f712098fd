/* test_storage_damage.c: sweeps over a storage actor with real LevelDB files and a compacted log.
 *
 * One sweep restarts at every step of a large deletion. The other flips bits in every file of a
 * data directory: of a member with a healthy leader, of a node that is alone, and of one that is
 * salvaged. The test plays raft's part, and the leader is a second storage actor. */
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actors/storage/repair/salvage.h"
#include "store/state/internal.h"
#include "tests/unit/actors/storage_fixture.h"

#define KEYS 300U
#define LARGE_BYTES 70000
#define SCRUB_MS 20000U
#define FLIPS 3U /* per file; set DRAX_TEST_FLIPS for more */
#define RESTARTS_MOST 3U
#define PATH_BYTES 512U

static entries_t cluster_log; /* all of it is committed */
static fs_t unsynced; /* no test here cuts the power, and syncs would take most of the time */
static char damage_text[PATH_BYTES + 64]; /* the current case, for failure messages */

#define EXPECT(condition)                                                                          \
    do {                                                                                           \
        if (!(condition))                                                                          \
            fail_msg("%s: not %s", damage_text, #condition);                                       \
    } while (0)

/* ---- the cluster's log ---- */

static void log_push(entry_t entry) {
    entry.index = entry.time_ms = cluster_log.count + 1;
    entry.term = 1;
    assert_int_equal(entries_push(&cluster_log, &entry), 0);
    entry_clear(&entry);
}

/* At cluster version 2, lease ids begin at 1. */
static void log_members(size_t count) {
    config_t *config = calloc(1, sizeof *config);
    *config = (config_t){.index = cluster_log.count + 1, .level = LEVEL_BOUNDS, .count = count};
    for (size_t i = 0; i < count; i++)
        config->members[i] = (member_t){.id = NODE + i, MEMBER_VOTER, "host:1", "host:2"};
    log_push((entry_t){.kind = ENTRY_CONFIG, .config = config});
}

__attribute__((format(printf, 1, 2))) static void log_command(const char *format, ...) {
    static char text[LARGE_BYTES + 256];
    va_list arguments;
    va_start(arguments, format);
    (void) vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    size_t prev = cluster_log.count - 1; /* a block's number is its position */
    while (prev && cluster_log.items[prev].kind != ENTRY_BLOCK)
        prev--;
    payload_t *block = text_block(NODE, BOOT, cluster_log.count, prev, text, 1);
    log_push((entry_t){.kind = ENTRY_BLOCK, .payload = block});
}

/* Begins a new log with the keys d/000 and on. Every third is on lease 1, and every third has a
 * time to live. */
static void log_keys(size_t members) {
    static const char *const options[] = {"{}", "{\"lease\": 1}", "{\"ttl_ms\": 86400000}"};
    entries_clear(&cluster_log);
    log_members(members);
    log_command("[0, 1, \"lease_grant\", [86400000]]");
    for (unsigned i = 0; i < KEYS; i++)
        log_command("[0, 1, \"put\", [\"d/%03u\", \"value %03u.%040u\", %s]]", i, i, 0U,
                    options[i % 3]);
}

/* Records of all other kinds. */
static void log_others(void) {
    log_command("[0, 1, \"put\", [\"large\", \"%0*u\"]]", LARGE_BYTES, 0U);
    for (unsigned seq = 1; seq <= 3; seq++)
        log_command(
            "[0, 1, \"lock\", [\"a\", {\"ttl_ms\": 86400000, \"client\": \"c\", \"seq\": %u}]]",
            seq);
}

/* ---- a node ---- */

static void node_open(fixture_t *node) {
    fake_post_skip(&node->post);
    node->last = open_now(node)->last_index;
}

static void node_start(fixture_t *node) {
    if (start(node))
        fail_msg("%s: %s", damage_text, node->detail);
    node_open(node);
}

static void node_restart(fixture_t *node) {
    storage_actor_destroy(&node->storage);
    node_start(node);
}

static void node_init(fixture_t *node) {
    fixture_init(node, (storage_options_t){.fs = &unsynced,
                                           .machine = 1,
                                           .segment_bytes = 8192,
                                           .keep_bytes = 16384,
                                           .bulk_delete_keys = 16,
                                           .scrub_ms = SCRUB_MS});
}

static void node_make(fixture_t *node) {
    node_init(node);
    node_start(node);
    format_comes(node, CLUSTER);
    node_open(node);
}

/* Takes a turn. Returns false if storage restarted. Storage must never exit. */
static bool turn_or_restart(fixture_t *node) {
    int rc = storage_actor_ops.turn(node->storage, node->now_ms);
    if (rc == 0)
        return true;
    EXPECT(rc == STORAGE_RESTART);
    EXPECT(++node->restarts <= RESTARTS_MOST);
    node_restart(node);
    return false;
}

/* The node gets the entries that it lacks, and takes a turn. */
static void replicate(fixture_t *node) {
    uint64_t commit = cluster_log.count;
    message_t message = {
        .kind = MESSAGE_WRITE,
        .write = {.seq = ++node->seq, .has_hard_state = true, .term = 1, .commit = commit}};
    for (; node->last < commit; node->last++)
        assert_int_equal(entries_push(&message.write.entries, &cluster_log.items[node->last]), 0);
    comes(node, ACTOR_RAFT, &message);
    comes(node, ACTOR_RAFT, &(message_t){.kind = MESSAGE_CLOCK});
    (void) turn_or_restart(node);
}

static void flush(fixture_t *node) {
    node->now_ms += 2 * (uint64_t) STATE_FLUSH_MS;
    (void) turn_or_restart(node);
}

static void snapshot_pull(fixture_t *node, fixture_t *leader) {
    message_snapshot_t wanted = {.peer = NODE};
    for (bool last = false; !last; wanted.chunk++) {
        message_t *chunk = chunk_fetched(leader, wanted.peer, wanted.session, wanted.chunk);
        EXPECT(chunk->snapshot.code == 0);
        wanted.session = chunk->snapshot.session;
        last = chunk->snapshot.last;
        comes(node, ACTOR_RAFT, chunk);
    }
    if (turn_or_restart(node))
        node_open(node);
}

/* Long enough for a repair and a scrub after it. `leader` may be NULL. */
static void run(fixture_t *node, fixture_t *leader) {
    for (unsigned round = 0; round < 12; round++) {
        replicate(node);
        if (leader && fake_post_find(&node->post, MESSAGE_SNAPSHOT_FETCH))
            snapshot_pull(node, leader);
        flush(node);
    }
}

/* Does a stale read and returns its outcome code. If there is a value, it must contain
 * `expected`. */
static rpc_code_t read_key(fixture_t *node, const char *key, const char *expected) {
    char text[128];
    (void) snprintf(text, sizeof text, "[0, 1, \"get\", [\"%s\", {\"stale\": true}]]", key);
    payload_t *get = text_batch(42, text);
    comes(node, ACTOR_GATEWAY, &(message_t){.kind = MESSAGE_QUERY, .query = {.payload = get}});
    const message_t *answer =
        turn_or_restart(node) ? fake_post_find(&node->post, MESSAGE_ANSWER) : NULL;
    if (!answer)
        return RPC_UNAVAILABLE;
    batch_t cursor;
    uint64_t token;
    slice_t outcome;
    assert_int_equal(batch_open(&cursor, payload_slice(answer->answer.payload)), 0);
    assert_int_equal(batch_next(&cursor, &token, &outcome), 1);
    rpc_code_t code = rpc_outcome_code(outcome);
    EXPECT(code != RPC_OK || memmem(outcome.data, outcome.size, expected, strlen(expected)));
    return code;
}

/* Returns how many keys can be read, and checks that the others are not reported as absent. */
static unsigned keys_readable(fixture_t *node) {
    unsigned count = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        char key[16];
        char value[16];
        (void) snprintf(key, sizeof key, "d/%03u", i);
        (void) snprintf(value, sizeof value, "value %03u.", i);
        rpc_code_t code = read_key(node, key, value);
        EXPECT(code == RPC_OK || code == RPC_UNAVAILABLE);
        count += code == RPC_OK;
    }
    return count;
}

static void same_state_expect(const fixture_t *node, const fixture_t *other) {
    EXPECT(!storage_state_wanted(node->storage) && !node->storage->damage.log_damaged);
    EXPECT(state_applied(node->storage->state) == cluster_log.count);
    EXPECT(state_digest(node->storage->state) == state_digest(other->storage->state));
}

/* ---- a large deletion ---- */

/* Restarts after `steps` turns of clearing. Returns false if the clearing had finished by then. */
static bool deletion_restart(const char *deletion, unsigned steps, bool flushed) {
    fixture_t node;
    fixture_t reference;
    node_make(&node);
    log_keys(1);
    replicate(&node);
    flush(&node);
    log_command("%s", deletion);
    replicate(&node);
    for (unsigned i = 0; i < steps; i++) {
        node.now_ms += 1;
        (void) turn_or_restart(&node);
    }
    bool clearing = state_clears(node.storage->state);
    if (flushed) { /* without the step of clearing that a turn would take first */
        storage_flush_turn(node.storage, node.now_ms + 2 * (uint64_t) STATE_FLUSH_MS);
        assert_int_equal(state_flushed(node.storage->state), cluster_log.count);
    }
    node_restart(&node);
    for (unsigned i = KEYS - 3; i < KEYS; i++)
        log_command("[0, 1, \"put\", [\"d/%03u\", \"again\"]]", i);
    log_command("[0, 1, \"put\", [\"other\", \"v\", {\"lease\": 1}]]");
    log_command("[0, 1, \"lease_revoke\", [1]]");
    run(&node, NULL);
    node_make(&reference);
    run(&reference, NULL);
    same_state_expect(&node, &reference);
    EXPECT(node.restarts == 0); /* a rebuild would hide a stale derived record */
    fixture_clear(&node);
    fixture_clear(&reference);
    return clearing;
}

static void a_restart_at_any_step_of_a_large_deletion_changes_nothing(void **state) {
    static const char *const deletions[] = {"[0, 1, \"delete_tree\", [\"d\"]]",
                                            "[0, 1, \"lease_revoke\", [1]]"};
    (void) state;
    for (size_t i = 0; i < 2 * sizeof deletions / sizeof *deletions; i++) {
        unsigned steps = 0;
        do
            (void) snprintf(damage_text, sizeof damage_text, "case %zu, step %u", i, steps);
        while (deletion_restart(deletions[i / 2], steps++, i % 2));
    }
}

/* ---- salvage ---- */

static int chunk_stage(void *hint, uint64_t number, slice_t bytes) {
    state_staging_t **staging = hint;
    kv_t *kv = NULL;
    if (number == 0) {
        state_staging_abort(staging, &kv);
        kv_close(&kv);
        assert_int_equal(kv_memory_open(&kv), 0);
        assert_int_equal(state_staging_open(staging, &kv), 0);
    }
    return state_staging_add(*staging, number, bytes, state_chunk_last(bytes));
}

static state_t *salvaged_open(const fixture_t *node, bool *incomplete) {
    char detail[PATH_BYTES] = "";
    state_staging_t *staging = NULL;
    salvaged_t saved;
    kv_t *kv;
    state_t *restored;
    if (storage_salvage(node->home.path, &node->log, chunk_stage, &staging, &saved, detail,
                        sizeof detail))
        fail_msg("%s: %s", damage_text, detail);
    EXPECT(state_staging_finish(&staging, &kv) == 0);
    assert_int_equal(state_open(&restored, &kv), 0);
    *incomplete = saved.incomplete;
    return restored;
}

/* Salvages the node's directory, and returns how many keys that has saved. The result must be a
 * state in which all leases and locks can end, and then only the keys without a lease are left. */
static uint64_t salvage(const fixture_t *node) {
    state_t *restored = salvaged_open(node, &(bool){false});
    uint64_t keys = state_keys(restored);
    for (unsigned lease = 1; lease <= 4; lease++) {
        char text[64];
        state_applied_t applied;
        (void) snprintf(text, sizeof text, "[0, 1, \"lease_revoke\", [%u]]", lease);
        entry_t entry = {.index = state_applied(restored) + 1, .term = 1, .kind = ENTRY_BLOCK};
        entry.payload = text_block(NODE + 1, 1, lease, lease - 1, text, 1);
        EXPECT(state_apply(restored, &entry, &applied) == 0);
        entry_clear(&entry);
    }
    EXPECT(state_keys(restored) <= 2 * KEYS / 3 + 1);
    state_close(&restored);
    return keys;
}

/* ---- data directories to damage ---- */

/* A stopped node whose log is compacted, with a table, and with a flush in LevelDB's own log. */
static void original_make(fixture_t *node, size_t members) {
    node_make(node);
    log_keys(members);
    log_others();
    run(node, NULL);
    node_restart(node);
    for (unsigned i = 0; i < 12; i++) {
        log_command("[0, 1, \"delete\", [\"%01000u\"]]", i);
        replicate(node);
        if (i % 4 == 0)
            flush(node);
    }
    assert_true(journal_first_index(node->storage->journal) > KEYS);
    storage_actor_destroy(&node->storage);
}

static glob_t paths_find(const fixture_t *node) {
    static const char *const patterns[] = {"*", "*/*", "*/*/*", "*/*/*/*"};
    glob_t found;
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++) {
        const char *pattern = temp_dir_path(&node->home, patterns[i]);
        assert_int_equal(glob(pattern, GLOB_MARK | (i ? GLOB_APPEND : 0), NULL, &found), 0);
    }
    return found;
}

/* Returns the size without the zeros at the end. A directory and the disk reserve are empty. */
static size_t file_read(const char *path, uint8_t **bytes, size_t *size) {
    struct stat status;
    assert_int_equal(stat(path, &status), 0);
    bool data = S_ISREG(status.st_mode) && !strstr(path, "/reserve");
    *bytes = calloc(data ? (size_t) status.st_size + 1 : 1, 1);
    *size = 0;
    if (data)
        assert_int_equal(fs_load(fs_posix(), path, *bytes, (size_t) status.st_size + 1, size), 0);
    size_t used = *size;
    while (used && !(*bytes)[used - 1])
        used--;
    return used;
}

/* Makes `node` a stopped copy of `original`, with one bit flipped in the file `damaged`. */
static void copy_make(fixture_t *node, const fixture_t *original, const char *damaged, size_t bit) {
    glob_t paths = paths_find(original);
    node_init(node);
    for (size_t i = 0; i < paths.gl_pathc; i++) {
        char path[2 * PATH_BYTES];
        uint8_t *bytes;
        size_t size;
        (void) snprintf(path, sizeof path, "%s%s", node->home.path,
                        paths.gl_pathv[i] + strlen(original->home.path));
        (void) file_read(paths.gl_pathv[i], &bytes, &size);
        if (strcmp(paths.gl_pathv[i], damaged) == 0)
            bytes[bit / 8] ^= (uint8_t) (1U << bit % 8);
        if (path[strlen(path) - 1] == '/') {
            assert_int_equal(mkdir(path, 0700), 0);
        } else {
            int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
            assert_int_equal(write(fd, bytes, size), size);
            close(fd);
        }
        free(bytes);
    }
    globfree(&paths);
}

typedef void check_fn(fixture_t *node, fixture_t *healthy, const char *damaged);

/* Flips bits that are spread over every file of a data directory, and checks one copy per bit. */
static void flips_sweep(size_t members, check_fn *check) {
    const char *wanted = getenv("DRAX_TEST_FLIPS");
    size_t flips = wanted ? strtoul(wanted, NULL, 10) : FLIPS;
    require(flips >= 2);
    fixture_t original;
    fixture_t healthy;
    original_make(&original, members);
    copy_make(&healthy, &original, "", 0);
    node_start(&healthy);
    run(&healthy, NULL);
    glob_t paths = paths_find(&original);
    for (size_t i = 0; i < paths.gl_pathc; i++) {
        uint8_t *bytes;
        size_t size;
        size_t bits = 8 * file_read(paths.gl_pathv[i], &bytes, &size);
        free(bytes);
        for (size_t flip = 0; bits && flip < flips; flip++) {
            fixture_t node;
            size_t bit = (flip * (bits - 1) / (flips - 1) + 83 * (flip % (flips - 1))) % bits;
            (void) snprintf(damage_text, sizeof damage_text, "%s, bit %zu", paths.gl_pathv[i], bit);
            copy_make(&node, &original, paths.gl_pathv[i], bit);
            check(&node, &healthy, paths.gl_pathv[i]);
            fixture_clear(&node);
        }
    }
    globfree(&paths);
    fixture_clear(&healthy);
    fixture_clear(&original);
}

/* ---- flipped bits ---- */

static void member_check(fixture_t *node, fixture_t *leader, const char *damaged) {
    node_start(node);
    EXPECT(node->storage->phase != STORAGE_STATE_LOST ||
           (!strstr(damaged, ".log") && !strstr(damaged, "MANIFEST")));
    /* Entries that it acknowledged and has now lost must still count when it votes. */
    EXPECT(node->last == cluster_log.count ||
           node->storage->loss.mark.lost_index == cluster_log.count);
    run(node, leader);
    EXPECT(keys_readable(node) == KEYS);
    same_state_expect(node, leader);
    node_restart(node);
    run(node, NULL);
    same_state_expect(node, leader);
    EXPECT(!journal_damaged_upto(node->storage->journal));
}

static void a_member_heals_from_a_flipped_bit_in_any_file(void **state) {
    (void) state;
    flips_sweep(3, member_check);
}

static void alone_check(fixture_t *node, fixture_t *healthy, const char *damaged) {
    node_start(node);
    run(node, NULL);
    unsigned readable = keys_readable(node);
    if (readable == KEYS && !storage_state_wanted(node->storage) &&
        !node->storage->damage.data_lost) {
        same_state_expect(node, healthy);
        return;
    }
    EXPECT(node->storage->damage.reported != DAMAGE_NONE);
    EXPECT(strstr(damaged, ".ldb") ||
           strstr(damaged, ".vlog")); /* all other files can be rebuilt */
}

static void a_node_that_is_alone_never_answers_wrongly(void **state) {
    (void) state;
    flips_sweep(1, alone_check);
}

static void salvage_check(fixture_t *node, fixture_t *healthy, const char *damaged) {
    uint64_t all = state_keys(healthy->storage->state);
    uint64_t saved = salvage(node);
    EXPECT(saved <= all);
    EXPECT(strstr(damaged, ".ldb") || saved >= all - (strstr(damaged, ".vlog") != NULL));
}

static void salvage_saves_a_consistent_state_whatever_is_damaged(void **state) {
    (void) state;
    flips_sweep(3, salvage_check);
}

static void time_warning_keep(void *logged, log_level_t level, const char *actor,
                              const char *text) {
    if (strstr(text, "the cluster time is lost"))
        log_keep(logged, level, actor, text);
}

/* Only the meta record has the time while the log is empty, as it is after a snapshot. */
static void salvage_warns_if_the_cluster_time_is_lost(void **state) {
    fixture_t node;
    glob_t tables;
    (void) state;
    node_make(&node);
    entries_clear(&cluster_log);
    log_members(3);
    run(&node, NULL);
    node_restart(&node); /* the whole state is now one block of one table */
    assert_int_equal(journal_reset(node.storage->journal, cluster_log.count, 1), 0);
    storage_actor_destroy(&node.storage);
    assert_int_equal(glob(temp_dir_path(&node.home, "*/*/*.ldb"), 0, NULL, &tables), 0);
    assert_int_equal(tables.gl_pathc, 1);
    int fd = open(tables.gl_pathv[0], O_WRONLY | O_CLOEXEC);
    assert_int_equal(write(fd, "junk", 4), 4);
    close(fd);
    node.log.sink = time_warning_keep;
    assert_int_equal(salvage(&node), 0);
    assert_int_equal(node.logged.warnings, 1);
    globfree(&tables);
    fixture_clear(&node);
}

/* ---- derived records ---- */

/* Adds the pair `key` to the state of a stopped node, or deletes the first pair of its kind. */
static void record_spoil(const fixture_t *node, slice_t key, bool add) {
    char path[LIMIT_PATH_BYTES];
    kv_t *kv;
    home_state_path(path, node->home.path, 1);
    assert_int_equal(kv_leveldb_open(&kv, path, false), 0);
    kv_batch_t *batch = kv_batch_new(kv);
    kv_iterator_t *at = kv_iterator_new(kv);
    kv_iterator_seek(at, (slice_t){key.data, 1});
    assert_int_equal(kv_iterator_key(at).data[0], key.data[0]);
    if (add)
        kv_batch_put(batch, key, (slice_t){NULL, 0});
    else
        kv_batch_delete(batch, kv_iterator_key(at));
    kv_iterator_destroy(&at);
    assert_int_equal(kv_commit(kv, &batch, true), 0);
    kv_close(&kv);
}

static void the_scrub_rebuilds_a_wrong_derived_record(void **state) {
    fixture_t original;
    fixture_t healthy;
    (void) state;
    original_make(&original, 3);
    copy_make(&healthy, &original, "", 0);
    node_start(&healthy);
    run(&healthy, NULL);
    assert_int_equal(healthy.restarts, 0);
    for (const char *kind = "ddnnppttuuxx"; *kind; kind++) {
        fixture_t node;
        uint8_t key[18] = {(uint8_t) *kind, 0x7f};
        (void) snprintf(damage_text, sizeof damage_text, "kind %s", kind);
        copy_make(&node, &original, "", 0);
        record_spoil(&node, (slice_t){key, sizeof key}, kind[0] == kind[1]);
        node_start(&node);
        run(&node, NULL);
        same_state_expect(&node, &healthy);
        EXPECT(node.restarts == 1);
        fixture_clear(&node);
    }
    fixture_clear(&healthy);
    fixture_clear(&original);
}

/* Release 0.2.0 could leave a key in the list of a lease that it is not on any more. */
static void a_stale_derived_record_does_not_stop_an_entry(void **state) {
    fixture_t original;
    fixture_t nodes[3];
    record_key_t stale;
    (void) state;
    (void) snprintf(damage_text, sizeof damage_text, "a stale key of a lease");
    original_make(&original, 3);
    record_key_lease_key(&stale, 1, (slice_t){(const uint8_t *) "d/000", 5});
    log_command("[0, 1, \"lease_revoke\", [1]]");
    for (size_t i = 0; i < 3; i++) {
        copy_make(&nodes[i], &original, "", 0);
        if (i)
            record_spoil(&nodes[i], record_key(&stale), true);
        node_start(&nodes[i]);
        replicate(&nodes[i]);
        assert_int_equal(nodes[i].restarts, i > 0);
        if (i < 2)
            run(&nodes[i], NULL);
    }
    same_state_expect(&nodes[1], &nodes[0]);
    storage_actor_destroy(&nodes[2].storage);
    assert_int_equal(salvage(&nodes[2]), state_keys(nodes[0].storage->state));
    for (size_t i = 0; i < 3; i++)
        fixture_clear(&nodes[i]);
    fixture_clear(&original);
}

/* ---- records that do not match the digest ---- */

static void a_state_that_lacks_a_record_is_not_served_once_that_is_known(void **state) {
    fixture_t original;
    fixture_t leader;
    fixture_t node;
    (void) state;
    (void) snprintf(damage_text, sizeof damage_text, "a lost record");
    original_make(&original, 3);
    copy_make(&leader, &original, "", 0);
    copy_make(&node, &original, "", 0);
    record_spoil(&node, (slice_t){(const uint8_t *) "k", 1}, false);
    node_start(&node);
    run(&node, NULL);
    for (int life = 0; life < 2; life++) {
        assert_int_equal(keys_readable(&node), 0);
        node_restart(&node);
    }
    storage_actor_destroy(&node.storage);
    node_start(&leader);
    run(&leader, NULL);
    assert_int_equal(salvage(&node), state_keys(leader.storage->state) - 1);
    node_start(&node);
    run(&node, &leader);
    assert_int_equal(keys_readable(&node), KEYS);
    fixture_clear(&node);
    fixture_clear(&leader);
    fixture_clear(&original);
}

/* The digest does not cover the history, and a watch would skip the changes in a hole. */
static void a_history_with_a_hole_is_dropped(void **state) {
    fixture_t node;
    char path[LIMIT_PATH_BYTES];
    uint8_t key[HISTORY_KEY_BYTES];
    kv_t *kv;
    (void) state;
    (void) snprintf(damage_text, sizeof damage_text, "a hole in the history");
    original_make(&node, 3);
    node_start(&node);
    uint64_t hole = state_history_first(node.storage->state) + 1;
    storage_actor_destroy(&node.storage);
    home_state_path(path, node.home.path, 1);
    history_key(key, hole);
    assert_int_equal(kv_leveldb_open(&kv, path, false), 0);
    kv_batch_t *batch = kv_batch_new(kv);
    kv_batch_delete(batch, (slice_t){key, sizeof key});
    assert_int_equal(kv_commit(kv, &batch, true), 0);
    kv_close(&kv);
    const home_damage_t doubted = {.number = 1, .step = HOME_STEP_CHECK};
    assert_int_equal(home_damage_save(&unsynced, node.home.path, &doubted), 0);
    node_start(&node);
    assert_true(state_history_first(node.storage->state) > hole);
    run(&node, NULL);
    assert_int_equal(keys_readable(&node), KEYS);
    fixture_clear(&node);
}

/* ---- an entry that needs damaged data ---- */

/* Makes `node` a running copy of `original`, in whose table the value of d/150 is damaged. */
static void value_flip(fixture_t *node, const fixture_t *original, const char *text) {
    glob_t tables;
    size_t found = 0;
    assert_int_equal(glob(temp_dir_path(&original->home, "state/*/*.ldb"), 0, NULL, &tables), 0);
    for (char **table = tables.gl_pathv; *table && !found; table++) {
        uint8_t *bytes;
        size_t size;
        (void) file_read(*table, &bytes, &size);
        for (size_t at = 0; at + strlen(text) <= size; at++) /* the last one: history comes first */
            found = memcmp(bytes + at, text, strlen(text)) == 0 ? at : found;
        if (found)
            copy_make(node, original, *table, 8 * found);
        free(bytes);
    }
    globfree(&tables);
    assert_true(found);
    (void) snprintf(damage_text, sizeof damage_text, "a damaged value");
}

static void value_damage(fixture_t *node, const fixture_t *original) {
    value_flip(node, original, "value 150.");
    node_start(node);
}

static void a_member_keeps_its_damaged_state_until_it_has_another(void **state) {
    fixture_t original;
    fixture_t leader;
    fixture_t node;
    (void) state;
    original_make(&original, 3);
    copy_make(&leader, &original, "", 0);
    value_damage(&node, &original);
    log_command("[0, 1, \"put\", [\"d/150\", \"value 150.\"]]");
    run(&node, NULL);
    assert_int_equal(node.storage->damage.reported, DAMAGE_STALLED);
    assert_int_equal(node.storage->current.number, 1);
    assert_int_equal(state_applied(node.storage->state), cluster_log.count - 1);
    assert_in_range(keys_readable(&node), KEYS / 2, KEYS - 1);
    node_start(&leader);
    run(&leader, NULL);
    run(&node, &leader);
    same_state_expect(&node, &leader);
    fixture_clear(&node);
    fixture_clear(&leader);
    fixture_clear(&original);
}

static void a_node_that_is_alone_goes_on_without_what_it_cannot_read(void **state) {
    fixture_t original;
    fixture_t node;
    (void) state;
    original_make(&original, 1);
    value_damage(&node, &original);
    run(&node, NULL);
    unsigned readable = keys_readable(&node);
    assert_int_equal(node.storage->damage.reported, DAMAGE_UNREADABLE);
    log_command("[0, 1, \"put\", [\"d/150\", \"value 150.\"]]");
    for (int life = 0; life < 2; life++) {
        run(&node, NULL);
        assert_int_equal(node.storage->damage.reported, DAMAGE_DATA_LOST);
        assert_int_equal(read_key(&node, "d/150", "value 150."), RPC_OK);
        assert_int_equal(read_key(&node, "never", ""), RPC_KEY_NOT_FOUND);
        assert_int_equal(keys_readable(&node), readable + 1);
        node_restart(&node);
    }
    assert_int_equal(node.restarts, 1);
    fixture_clear(&node);
    fixture_clear(&original);
}

static const char TXN[] = "[0, 1, \"txn\", [[[\"d/150\", \"value\", \"!=\", \"x\"]], "
                          "[[\"put\", [\"%s\", \"v\"]]], []]]";

/* The node may have acknowledged the first txn before it was killed. The second one is new. */
static void a_replayed_write_that_reads_a_lost_key_loses_its_keys(void **state) {
    fixture_t original;
    fixture_t node;
    (void) state;
    original_make(&original, 1);
    node_start(&original);
    log_command(TXN, "old");
    replicate(&original);
    storage_actor_destroy(&original.storage);
    value_damage(&node, &original);
    log_command(TXN, "new");
    for (int life = 0; life < 2; life++) {
        run(&node, NULL);
        assert_int_equal(read_key(&node, "old", "v"), RPC_UNAVAILABLE);
        assert_int_equal(read_key(&node, "new", "v"), RPC_KEY_NOT_FOUND);
        node_restart(&node);
    }
    fixture_clear(&node);
    fixture_clear(&original);
}

/* Replays the unflushed entries of `original` on a copy in which `text` is damaged. The lost keys
 * must have a TTL or a lease, so that the revisions are in doubt. */
static void doubted_replay(fixture_t *node, fixture_t *original, const char *text) {
    const home_damage_t found = {.number = 1, .step = HOME_STEP_REBUILD};
    replicate(original);
    storage_actor_destroy(&original->storage);
    value_flip(node, original, text);
    assert_int_equal(home_damage_save(&unsynced, node->home.path, &found), 0);
    node_start(node);
    run(node, NULL);
    assert_true(node->storage->damage.lost.doubt >= STATE_DOUBT_NUMBERS);
}

static void log_expiry(const char *key, uint64_t revision, uint64_t after_ms) {
    char text[64];
    (void) snprintf(text, sizeof text, "[\"expire\", [[b\"%s\", %llu]]]", key,
                    (unsigned long long) revision);
    log_push((entry_t){.kind = ENTRY_BLOCK, .payload = text_block(0, 0, 0, 0, text, 1)});
    cluster_log.items[cluster_log.count - 1].time_ms += after_ms;
}

static void a_replay_misses_no_expiry(void **state) {
    fixture_t original;
    fixture_t node;
    (void) state;
    original_make(&original, 1);
    node_start(&original);
    log_command("[0, 1, \"put\", [\"brief\", \"v\", {\"ttl_ms\": 500}]]");
    replicate(&original);
    log_expiry("brief", state_revision(original.storage->state), 1000);
    replicate(&original);
    assert_int_equal(state_key_revision(original.storage->state, slice_of_text("brief")), 0);
    doubted_replay(&node, &original, "value 150.");
    assert_int_equal(state_key_revision(node.storage->state, slice_of_text("brief")), 0);
    assert_int_equal(read_key(&node, "brief", "v"), RPC_UNAVAILABLE);
    fixture_clear(&node);
    fixture_clear(&original);
}

static void a_replay_gives_out_no_revision_of_an_expiry_again(void **state) {
    fixture_t original;
    fixture_t node;
    (void) state;
    original_make(&original, 1);
    node_start(&original);
    run(&original, NULL); /* so that the expiry is all that is replayed */
    log_expiry("d/152", state_key_revision(original.storage->state, slice_of_text("d/152")),
               86400000);
    replicate(&original);
    const uint64_t revision = state_revision(original.storage->state);
    assert_int_equal(state_key_revision(original.storage->state, slice_of_text("d/152")), 0);
    doubted_replay(&node, &original, "value 150.");
    assert_true(state_revision(node.storage->state) >= revision);
    fixture_clear(&node);
    fixture_clear(&original);
}

static void a_replay_reports_the_keys_on_the_lease_of_a_lost_lock(void **state) {
    fixture_t original;
    fixture_t node;
    (void) state;
    original_make(&original, 1);
    node_start(&original);
    log_command("[0, 1, \"lock\", [\"held\", {\"ttl_ms\": 86400000}]]");
    replicate(&original);
    log_command("[0, 1, \"put\", [\"beside\", \"v\", {\"lease\": %llu}]]",
                (unsigned long long) original.storage->state->meta.granted);
    run(&original, NULL);
    node_restart(&original);
    assert_int_equal(read_key(&original, "beside", "v"), RPC_OK);
    log_command("[0, 1, \"lock\", [\"held\", {\"ttl_ms\": 86400000}]]");
    doubted_replay(&node, &original, "value 150.");
    assert_int_equal(read_key(&node, "beside", "v"), RPC_UNAVAILABLE);
    fixture_clear(&node);
    fixture_clear(&original);
}

static void a_replayed_unlock_ends_the_lease_of_a_lost_lock(void **state) {
    fixture_t original;
    fixture_t node;
    (void) state;
    original_make(&original, 1);
    node_start(&original);
    log_command("[0, 1, \"lock\", [\"m\", {\"ttl_ms\": 86400000, \"value\": \"its holder\"}]]");
    replicate(&original);
    const unsigned long long token = original.storage->state->meta.granted;
    for (unsigned i = 0; i < 20; i++) /* so that other blocks have the records around it */
        log_command("[0, 1, \"put\", [\"%c%u\", \"%0600u\"]]", "ln"[i % 2], i, i);
    log_command("[0, 1, \"put\", [\"z\", \"v\", {\"lease\": %llu}]]", token);
    run(&original, NULL);
    node_restart(&original);
    log_command("[0, 1, \"unlock\", [\"m\", %llu]]", token);
    doubted_replay(&node, &original, "its holder");
    assert_int_equal(read_key(&node, "z", "v"), RPC_UNAVAILABLE);
    fixture_clear(&node);
    fixture_clear(&original);
}

/* Kubernetes writes nothing else. */
static void a_replay_applies_a_write_that_checks_an_intact_revision(void **state) {
    static const char txn[] = "[0, 1, \"txn\", [[[\"%s\", \"index\", \"=\", %llu]], "
                              "[[\"put\", [\"%s\", \"v\"]]], []]]";
    static const char *const keys[] = {"d/000", "d/003", "d/003", "new"};
    fixture_t original;
    fixture_t node;
    (void) state;
    original_make(&original, 1);
    node_start(&original);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        const uint64_t index = state_key_revision(original.storage->state, slice_of_text(keys[i]));
        log_command(txn, keys[i], (unsigned long long) index, keys[i]);
        replicate(&original);
    }
    doubted_replay(&node, &original, "value 150.");
    assert_int_equal(read_key(&node, "d/000", "v"), RPC_OK);
    assert_int_equal(read_key(&node, "d/003", "v"), RPC_UNAVAILABLE); /* it was written twice */
    assert_int_equal(read_key(&node, "new", "v"), RPC_OK);
    fixture_clear(&node);
    fixture_clear(&original);
}

/* No client has had its result, so nothing is in doubt. */
static void the_write_that_finds_the_damage_destroys_nothing(void **state) {
    fixture_t original;
    fixture_t node;
    (void) state;
    original_make(&original, 1);
    value_damage(&node, &original);
    run(&node, NULL);
    log_command(TXN, "d/000");
    run(&node, NULL);
    assert_true(node.storage->damage.data_lost);
    assert_int_equal(read_key(&node, "d/000", "value 000."), RPC_OK);
    fixture_clear(&node);
    fixture_clear(&original);
}

/* A node that it has removed may return with the data. */
static void the_only_voter_of_a_paused_fleet_gives_up_no_key(void **state) {
    fixture_t original;
    fixture_t node;
    (void) state;
    original_make(&original, 1);
    value_damage(&node, &original);
    node.options.voters = 3;
    node_restart(&node);
    log_command(TXN, "d/000");
    run(&node, NULL);
    assert_int_equal(node.storage->damage.reported, DAMAGE_STALLED);
    assert_false(node.storage->damage.data_lost);
    fixture_clear(&node);
    fixture_clear(&original);
}

/* ---- acknowledged writes that are not flushed ---- */

#define RECENT_WRITES 60U
#define RECENT_KEYS 30U /* of each kind: d/N0.n are counters, and d/N0.r take all other writes */
#define BLOCK_STEP_BYTES 2500U

static unsigned drawn(unsigned *seed, unsigned count) {
    return (unsigned) rand_r(seed) % count;
}

static uint64_t index_of(const fixture_t *node, const char *key, uint64_t *lease) {
    user_t user;
    assert_int_equal(user_load(node->storage->state, slice_of_text(key), &user), 0);
    *lease = user.exists ? user.record.lease : 0;
    return user.exists ? user.record.index : 1;
}

/* Applies a random write, which depends on what the earlier ones have left. */
static void recent_write(fixture_t *node, unsigned *seed, unsigned number) {
    char key[16], other[16], counter[16];
    (void) snprintf(key, sizeof key, "d/%02u0.r", drawn(seed, RECENT_KEYS));
    (void) snprintf(other, sizeof other, "d/%02u0.r", drawn(seed, RECENT_KEYS));
    (void) snprintf(counter, sizeof counter, "d/%02u0.n", drawn(seed, RECENT_KEYS));
    uint64_t token, own;
    const unsigned long long index = index_of(node, key, &own);
    const unsigned long long lease = node->storage->state->meta.granted;
    (void) index_of(node, other, &token);
    const unsigned long long fence = token ? token : lease;
    switch (drawn(seed, 13)) {
    case 0:
        log_command("[0, 1, \"add\", [\"%s\", \"1\"]]", counter);
        break;
    case 1: /* often a retry */
        log_command("[0, 1, \"add\", [\"d/100.n\", \"1\", {\"client\": \"r\", \"seq\": %u}]]",
                    1 + number / 50);
        break;
    case 2:
        log_command("[0, 1, \"txn\", [[[\"%s\", \"value\", \">\", \"3\"]], [[\"put\", [\"%s\", "
                    "\"%u\"]]], [[\"delete\", [\"%s\"]]]]]",
                    other, key, number, key);
        break;
    case 3:
        log_command("[0, 1, \"atomic_put\", [\"%s\", \"%u\", %llu]]", key, number, index);
        break;
    case 4:
        log_command("[0, 1, \"lease_grant\", [86400000]]");
        break;
    case 5:
        log_command("[0, 1, \"put\", [\"%s\", \"%u\", {\"lease\": %llu}]]", key, number, lease);
        break;
    case 6:
        log_command("[0, 1, \"lease_revoke\", [%llu]]", own > 1 ? own : lease + 1);
        break;
    case 7:
    case 8:
        log_command("[0, 1, \"lock\", [\"%s\", {\"ttl_ms\": 86400000}]]", key);
        break;
    case 9:
        log_command("[0, 1, \"put\", [\"%s\", \"%u\", {\"fence\": [\"%s\", %llu]}]]", key, number,
                    other, fence);
        break;
    case 10:
        log_command("[0, 1, \"unlock\", [\"%s\", %llu]]", other, fence);
        break;
    case 11:
        log_command("[0, 1, \"delete_range\", [\"%s\", \"%s~\"]]", key, key);
        break;
    default:
        log_command("[0, 1, \"put\", [\"%s\", \"%u\"]]", key, number);
    }
    replicate(node);
}

/* A killed node with everything in a table, except for its last RECENT_WRITES. */
static void recent_make(fixture_t *node, unsigned seed) {
    original_make(node, 1);
    node_start(node);
    log_members(1);
    cluster_log.items[cluster_log.count - 1].config->level = LEVEL_LAST;
    for (unsigned i = 0; i < RECENT_KEYS; i++) {
        log_command("[0, 1, \"put\", [\"d/%02u0.n\", \"100\"]]", i);
        log_command("[0, 1, \"put\", [\"d/%02u0.r\", \"%u\"]]", i, i);
        /* So that a damaged block has only some of these keys. */
        log_command("[0, 1, \"put\", [\"d/%02u0.z\", \"%0500u\"]]", i, i);
    }
    run(node, NULL);
    const uint64_t revision = state_revision(node->storage->state);
    for (unsigned number = 0; number < 2 * RECENT_WRITES; number++) {
        if (number == RECENT_WRITES) {
            run(node, NULL);
            node_restart(node);
        }
        recent_write(node, &seed, number);
    }
    assert_true(state_revision(node->storage->state) > revision + RECENT_WRITES / 2);
    assert_int_equal(state_flushed(node->storage->state), cluster_log.count - RECENT_WRITES);
    storage_actor_destroy(&node->storage);
}

/* Returns how many of the recent keys are lost. `storage` is NULL for a salvaged state, in which
 * those are absent. */
static unsigned recent_compare(state_t *state, storage_actor_t *storage, state_t *whole) {
    unsigned lost = 0;
    for (unsigned i = 0; i < 2 * RECENT_KEYS; i++) {
        char key[16];
        (void) snprintf(key, sizeof key, "d/%02u0.%c", i / 2, "nr"[i % 2]);
        const request_t get = {.method = METHOD_GET, .key = slice_of_text(key)};
        user_t found, right;
        assert_int_equal(user_load(whole, get.key, &right), 0);
        if ((storage && storage_lost_touched(storage, &get)) || user_load(state, get.key, &found) ||
            (!storage && right.exists && !found.exists)) {
            lost++;
        } else if (found.exists != right.exists ||
                   (found.exists && slice_compare(found.record.value, right.record.value) != 0)) {
            fail_msg("%s: %s is wrong", damage_text, key);
        }
    }
    return lost;
}

static void recent_salvage_check(const fixture_t *node, state_t *whole) {
    bool incomplete;
    state_t *saved = salvaged_open(node, &incomplete);
    EXPECT(recent_compare(saved, nullptr, whole) == 0 || incomplete);
    state_close(&saved);
}

/* Returns whether the replay has had to leave out a write. */
static bool recent_check(fixture_t *node, state_t *whole, bool crashes) {
    const home_damage_t found = {.number = 1, .step = HOME_STEP_REBUILD};
    assert_int_equal(home_damage_save(&unsynced, node->home.path, &found), 0);
    node_start(node);
    if (crashes) {
        replicate(node);
        node_restart(node);
    }
    run(node, NULL);
    if (node->storage->phase != STORAGE_SERVING)
        return false; /* it answers no linearizable read */
    for (int life = 0; life < 2; life++, node_restart(node)) {
        (void) recent_compare(node->storage->state, node->storage, whole);
        EXPECT(state_revision(node->storage->state) >= state_revision(whole));
    }
    return node->storage->damage.lost.doubt >= STATE_DOUBT_LOCKS;
}

static void no_flipped_bit_gives_a_recent_write_a_wrong_result(void **state) {
    (void) state;
    const char *wanted = getenv("DRAX_TEST_FLIPS");
    unsigned doubted = 0;
    for (unsigned seed = 1; seed <= (wanted ? strtoul(wanted, NULL, 10) / 10 : 2); seed++) {
        fixture_t original, healthy, node;
        recent_make(&original, seed);
        copy_make(&healthy, &original, "", 0);
        node_start(&healthy);
        run(&healthy, NULL);
        glob_t tables;
        assert_int_equal(glob(temp_dir_path(&original.home, "state/*/*.ldb"), 0, NULL, &tables), 0);
        for (char **table = tables.gl_pathv; *table; table++) {
            struct stat status;
            assert_int_equal(stat(*table, &status), 0);
            for (size_t at = seed; at < (size_t) status.st_size; at += BLOCK_STEP_BYTES) {
                (void) snprintf(damage_text, sizeof damage_text, "seed %u, %s, byte %zu", seed,
                                *table, at);
                copy_make(&node, &original, *table, 8 * at);
                recent_salvage_check(&node, healthy.storage->state);
                fixture_clear(&node);
                copy_make(&node, &original, *table, 8 * at);
                doubted += recent_check(&node, healthy.storage->state, at / BLOCK_STEP_BYTES % 2);
                fixture_clear(&node);
            }
        }
        globfree(&tables);
        fixture_clear(&healthy);
        fixture_clear(&original);
    }
    assert_true(doubted > 0);
}

/* ---- other kinds of damage ---- */

static void files_that_only_refer_to_others_are_recreated(void **state) {
    static const char *const names[] = {"state/*/MANIFEST-*", "state/*/CURRENT", "state/CURRENT",
                                        "synced", "commit"};
    fixture_t original;
    (void) state;
    original_make(&original, 1);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        fixture_t node;
        (void) snprintf(damage_text, sizeof damage_text, "%s", names[i]);
        copy_make(&node, &original, "", 0);
        file_overwrite(temp_dir_first(&node.home, names[i]), 0, "????????????????");
        node_start(&node);
        run(&node, NULL);
        EXPECT(keys_readable(&node) == KEYS && node.storage->damage.reported == DAMAGE_NONE);
        fixture_clear(&node);
    }
    fixture_clear(&original);
}

static void a_log_that_is_damaged_while_the_node_runs_is_repaired(void **state) {
    fixture_t node;
    (void) state;
    (void) snprintf(damage_text, sizeof damage_text, "an old entry");
    original_make(&node, 3);
    node_start(&node);
    run(&node, NULL);
    uint64_t first = journal_first_index(node.storage->journal);
    file_overwrite(temp_dir_first(&node.home, "journal/*.seg"), 200, "????????");
    comes(&node, ACTOR_RAFT,
          &(message_t){.kind = MESSAGE_FETCH,
                       .fetch = {.peer = NODE + 1, .from = first, .max_bytes = 100000}});
    assert_false(turn_or_restart(&node));
    assert_true(journal_first_index(node.storage->journal) > first);
    assert_int_equal(node.last, cluster_log.count);
    fixture_clear(&node);
}

/* A bug could make an entry fail on any state. */
static void a_failure_that_survives_a_rebuild_does_not_loop(void **state) {
    fixture_t node;
    (void) state;
    (void) snprintf(damage_text, sizeof damage_text, "a lasting failure");
    original_make(&node, 3);
    node_start(&node);
    for (int life = 0; life < 2; life++) {
        replicate(&node);
        node.storage->fatal = DRAX_ECORRUPT;
        assert_false(turn_or_restart(&node));
    }
    log_command("[0, 1, \"put\", [\"later\", \"v\"]]");
    run(&node, NULL);
    assert_int_equal(node.restarts, 2);
    assert_int_equal(node.storage->damage.reported, DAMAGE_STALLED);
    assert_int_equal(state_applied(node.storage->state), cluster_log.count - 1);
    assert_int_equal(node.last, cluster_log.count); /* it still counts for the quorum */
    assert_int_equal(keys_readable(&node), KEYS);
    fixture_clear(&node);
}

static int file_sync_skip(fs_file_t *file) {
    (void) file;
    return 0;
}

static int directory_sync_skip(void *self, const char *path) {
    (void) self;
    (void) path;
    return 0;
}

int main(void) {
    unsynced = *fs_posix();
    unsynced.sync = file_sync_skip;
    unsynced.sync_dir = directory_sync_skip;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_restart_at_any_step_of_a_large_deletion_changes_nothing),
        cmocka_unit_test(the_scrub_rebuilds_a_wrong_derived_record),
        cmocka_unit_test(a_stale_derived_record_does_not_stop_an_entry),
        cmocka_unit_test(a_state_that_lacks_a_record_is_not_served_once_that_is_known),
        cmocka_unit_test(a_history_with_a_hole_is_dropped),
        cmocka_unit_test(a_member_keeps_its_damaged_state_until_it_has_another),
        cmocka_unit_test(a_node_that_is_alone_goes_on_without_what_it_cannot_read),
        cmocka_unit_test(a_replayed_write_that_reads_a_lost_key_loses_its_keys),
        cmocka_unit_test(a_replay_misses_no_expiry),
        cmocka_unit_test(a_replay_gives_out_no_revision_of_an_expiry_again),
        cmocka_unit_test(a_replay_reports_the_keys_on_the_lease_of_a_lost_lock),
        cmocka_unit_test(a_replayed_unlock_ends_the_lease_of_a_lost_lock),
        cmocka_unit_test(a_replay_applies_a_write_that_checks_an_intact_revision),
        cmocka_unit_test(the_write_that_finds_the_damage_destroys_nothing),
        cmocka_unit_test(the_only_voter_of_a_paused_fleet_gives_up_no_key),
        cmocka_unit_test(no_flipped_bit_gives_a_recent_write_a_wrong_result),
        cmocka_unit_test(files_that_only_refer_to_others_are_recreated),
        cmocka_unit_test(a_log_that_is_damaged_while_the_node_runs_is_repaired),
        cmocka_unit_test(a_failure_that_survives_a_rebuild_does_not_loop),
        cmocka_unit_test(a_member_heals_from_a_flipped_bit_in_any_file),
        cmocka_unit_test(a_node_that_is_alone_never_answers_wrongly),
        cmocka_unit_test(salvage_saves_a_consistent_state_whatever_is_damaged),
        cmocka_unit_test(salvage_warns_if_the_cluster_time_is_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

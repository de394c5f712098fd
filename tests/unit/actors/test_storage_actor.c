/* test_storage_actor.c: the actor that owns the disk, on a real one in a temporary home, with raft
 * and gateway played: what it acknowledges is durable, what it applies is committed, and a full
 * disk or a lost file is told apart from the end. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/rpc/rpc.h"
#include "store/home/survey.h"
#include "store/state/internal.h"
#include "tests/unit/actors/storage_fixture.h"

#define SCRUB_FIRST_MS 3600000u /* scrub.c */
#define SEGMENT_BYTES 65536u

/* Files cannot be made while set: what a journal meets first on a full disk. */
static bool disk_full;
/* As kv_faulty_new counts. */
static long kv_calls_left = -1;
static kv_t *kv_opened; /* the last */
static fs_t fs;

static int open_unless_full(void *self, const char *path, bool create, fs_file_t **out) {
    return create && disk_full ? DRAX_ENOSPC : fs_posix()->open(self, path, create, out);
}

static unsigned appends;
static uint64_t append_ms; /* how long each takes */

static uint64_t disk_clock_ms(void) {
    return appends * append_ms;
}

static int append_counted(fs_file_t *file, struct iovec *parts, int count, uint64_t offset) {
    appends++;
    return fs_posix()->append(file, parts, count, offset);
}

static int kv_open(void *hint, kv_t **out, const char *directory, bool create) {
    (void) hint;
    int rc = kv_leveldb_open(out, directory, create);
    if (rc == 0)
        *out = kv_opened = kv_faulty_new(*out, &kv_calls_left, DRAX_ENOSPC);
    return rc;
}

static void node_start(fixture_t *f, worker_mode_t workers) {
    fs = *fs_posix();
    fs.open = open_unless_full;
    fs.append = fs.append_cached = append_counted;
    append_ms = 0;
    disk_full = false;
    kv_calls_left = -1;
    fixture_init(f, (storage_options_t){.fs = &fs,
                                        .leftovers_check = home_leftovers_check,
                                        .kv_open = kv_open,
                                        .clock_ms = disk_clock_ms,
                                        .machine = 1,
                                        .workers = workers,
                                        .segment_bytes = SEGMENT_BYTES});
    assert_int_equal(start(f), 0);
}

static int setup(void **state) {
    static fixture_t fixture;
    *state = &fixture;
    node_start(&fixture, WORKER_INLINE);
    return 0;
}

static int teardown(void **state) {
    disk_full = false;
    kv_calls_left = -1;
    fixture_clear(*state);
    return 0;
}

/* ---- what comes in ---- */

static void turns_until(fixture_t *f, uint64_t now_ms) {
    for (; f->now_ms < now_ms; f->now_ms += 50)
        turn(f);
    turn(f);
}

static message_opened_t *format(fixture_t *f) {
    message_t message = {.kind = MESSAGE_FORMAT, .format = {.cluster = CLUSTER, .node = NODE}};
    config_t hint = {.count = 1};
    hint.members[0] = (member_t){.id = 9, MEMBER_VOTER, "h:1", "h:2"};
    message.config = config_copy(&hint);
    comes(f, ACTOR_RAFT, &message);
    return open_now(f);
}

static entry_t put_entry(uint64_t index, uint64_t term, uint64_t seq, const char *value) {
    char command[128];
    snprintf(command, sizeof command, "[0, 1, \"put\", [\"k\", \"%s\"]]", value);
    return block_entry(index, term, NODE, seq, seq - 1, command);
}

static void put_comes(fixture_t *f, uint64_t index, uint64_t seq, const char *value,
                      uint64_t commit) {
    entry_t entry = put_entry(index, 1, seq, value);
    write_comes(f, &entry, 1, commit);
}

static void query_of_comes(fixture_t *f, message_query_t head, uint64_t token) {
    bool stale = !head.read_id && !head.held_id && !head.index;
    const char *request =
        stale ? "[0, 1, \"get\", [\"k\", {\"stale\": true}]]" : "[0, 1, \"get\", [\"k\"]]";
    message_t message = {.kind = MESSAGE_QUERY, .query = head};
    message.query.payload = text_batch(token, request);
    comes(f, ACTOR_GATEWAY, &message);
}

static void query_comes(fixture_t *f, uint64_t read_id, uint64_t token) {
    query_of_comes(f, (message_query_t){.read_id = read_id}, token);
}

static void read_ready_comes(fixture_t *f, uint64_t read_id, uint64_t index) {
    message_t message = {
        .kind = MESSAGE_READ_READY,
        .read = {.boot = f->post.boots[ACTOR_GATEWAY], .read_id = read_id, .index = index}};
    comes(f, ACTOR_RAFT, &message);
}

static void clock_comes(fixture_t *f, uint64_t time_ms, bool leader) {
    message_t message = {.kind = MESSAGE_CLOCK, .clock = {.time_ms = time_ms, .leader = leader}};
    comes(f, ACTOR_RAFT, &message);
}

/* ---- what must have gone out ---- */

static void written_expected(fixture_t *f, uint64_t seq) {
    message_t *written = fake_post_find(&f->post, MESSAGE_WRITTEN);
    assert_non_null(written);
    assert_int_equal(written->written.seq, seq);
}

static void result_expected(fixture_t *f, message_kind_t kind, uint64_t seq) {
    message_t *result = fake_post_find(&f->post, kind);
    assert_non_null(result);
    assert_int_equal(kind == MESSAGE_RESULT ? result->result.boot : result->skipped.last_boot,
                     BOOT);
    assert_int_equal(kind == MESSAGE_RESULT ? result->result.seq : result->skipped.last_seq, seq);
}

static bool bytes_contain(slice_t bytes, const char *text) {
    return memmem(bytes.data, bytes.size, text, strlen(text)) != NULL;
}

/* The next ANSWER is to `token` and contains `text`. */
static void answer_expected(fixture_t *f, uint64_t token, const char *text) {
    message_t *answer = fake_post_find(&f->post, MESSAGE_ANSWER);
    assert_non_null(answer);
    batch_t batch;
    uint64_t got;
    slice_t bytes;
    assert_int_equal(batch_open(&batch, payload_slice(answer->answer.payload)), 0);
    assert_int_equal(batch_next(&batch, &got, &bytes), 1);
    assert_int_equal(got, token);
    assert_true(bytes_contain(bytes, text));
}

static void stale_value_expected(fixture_t *f, const char *text) {
    fake_post_skip(&f->post);
    query_comes(f, 0, 42);
    turn(f);
    answer_expected(f, 42, text);
}

/* ---- a new home ---- */

static void a_home_is_formatted_once(void **state) {
    fixture_t *f = *state;
    assert_false(open_now(f)->formatted);
    message_opened_t *opened = format(f);
    assert_true(opened->formatted);
    assert_int_equal(opened->cluster, CLUSTER);
    assert_int_equal(opened->node, NODE);
    assert_int_equal(opened->first_index, 1);
    assert_int_equal(opened->last_index, 0);
    assert_int_equal(message_config(opened_now(f))->count, 1);
    message_t message = {.kind = MESSAGE_FORMAT, .format = {.cluster = 1, .node = 2}};
    comes(f, ACTOR_RAFT, &message); /* too late */
    assert_int_equal(open_now(f)->cluster, CLUSTER);
    restart(f);
    opened = open_now(f);
    assert_true(opened->formatted);
    assert_int_equal(opened->node, NODE);
    const config_t *hint = message_config(opened_now(f));
    assert_int_equal(hint->count, 1);
    assert_int_equal(hint->members[0].id, 9);
}

/* ---- writes ---- */

static void writes_are_answered_once_a_turn(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "a", 0);
    put_comes(f, 2, 2, "b", 0);
    write_comes(f, NULL, 4, 0);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_WRITTEN), 0);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_WRITTEN), 1);
    written_expected(f, 3);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_RESULT), 0); /* not committed */
    restart(f);
    message_opened_t *opened = open_now(f);
    assert_int_equal(opened->last_index, 2);
    assert_int_equal(opened->term, 4);
    assert_int_equal(opened->vote, NODE);
    assert_int_equal(opened->commit, 0);
    assert_int_equal(opened->time_ms, 1002);
}

/* A WRITE of one put whose durability `index` is to be told to the leader. */
static void put_to_acknowledge(fixture_t *f, uint64_t index, uint64_t term, uint64_t commit) {
    entry_t entry = put_entry(index, term, index, "v");
    message_t message = {
        .kind = MESSAGE_WRITE,
        .write = {.seq = ++f->seq,
                  .commit = commit,
                  .ack = {.to = NODE + 1, .boot = 77, .term = term, .index = index}}};
    assert_int_equal(entries_push(&message.write.entries, &entry), 0);
    entry_clear(&entry);
    comes(f, ACTOR_RAFT, &message);
}

static void acknowledgement_expected(fixture_t *f, uint64_t term, uint64_t index) {
    message_t *ack = fake_post_find(&f->post, MESSAGE_APPEND_RESULT);
    assert_non_null(ack);
    assert_int_equal(ack->cluster, CLUSTER);
    assert_int_equal(ack->from, NODE);
    assert_int_equal(ack->to, NODE + 1);
    assert_int_equal(ack->term, term);
    assert_false(ack->append_result.rejected);
    assert_int_equal(ack->append_result.index, index);
}

static void the_leader_is_told_at_once_and_raft_later(void **state) {
    fixture_t *f = *state;
    format(f);
    fake_post_skip(&f->post);
    put_to_acknowledge(f, 1, 1, 0);
    put_to_acknowledge(f, 2, 1, 0);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_APPEND_RESULT), 0);
    uint64_t from_ms = f->now_ms;
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_APPEND_RESULT), 1);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_WRITTEN), 0);
    acknowledgement_expected(f, 1, 2);
    assert_int_equal(storage_actor_ops.deadline(f->storage, f->now_ms),
                     from_ms + STORAGE_WRITTEN_MS);
    f->now_ms += STORAGE_WRITTEN_MS - 1;
    put_to_acknowledge(f, 3, 1, 0);
    turn(f);
    acknowledgement_expected(f, 1, 3);
    f->now_ms = from_ms + STORAGE_WRITTEN_MS;
    turn(f);
    message_t *written = fake_post_expect(&f->post, MESSAGE_WRITTEN);
    assert_int_equal(written->written.seq, 3);
    assert_int_equal(written->written.ack.to, NODE + 1);
    assert_int_equal(written->written.ack.boot, 77);
    assert_int_equal(written->written.ack.index, 3);
    write_comes(f, NULL, 4, 0); /* a vote: its answer waits for it */
    turn(f);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_WRITTEN)->written.ack.to, 0);
}

static void raft_is_told_at_once_of_many_bytes(void **state) {
    fixture_t *f = *state;
    format(f);
    fake_post_skip(&f->post);
    for (uint64_t index = 1; index <= STORAGE_WRITTEN_BYTES / 32; index++) /* each is larger */
        put_to_acknowledge(f, index, 1, 0);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_APPEND_RESULT), 1);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_WRITTEN), 1);
}

static void a_leader_that_cannot_be_told_is_left_to_raft(void **state) {
    fixture_t *f = *state;
    format(f);
    fake_post_skip(&f->post);
    f->post.unconnected = true;
    put_to_acknowledge(f, 1, 1, 0);
    turn(f);
    message_t *written = fake_post_expect(&f->post, MESSAGE_WRITTEN);
    assert_int_equal(written->written.seq, 1);
    assert_int_equal(written->written.ack.to, 0);
}

static void what_is_replaced_is_not_acknowledged(void **state) {
    fixture_t *f = *state;
    format(f);
    put_to_acknowledge(f, 1, 1, 1);
    put_to_acknowledge(f, 2, 1, 1);
    entry_t entry = put_entry(2, 2, 2, "new");
    write_comes(f, &entry, 2, 1);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_APPEND_RESULT), 0);
    written_expected(f, 3);
}

/* The connection is to the leader alone, where the membership says that it is. */
static void the_leader_is_connected_to(void **state) {
    fixture_t *f = *state;
    format(f);
    config_t config = {.index = 1, .count = 2};
    config.members[0] = (member_t){.id = NODE, MEMBER_VOTER, "own:1", "own:2"};
    config.members[1] = (member_t){.id = NODE + 1, MEMBER_VOTER, "lead:1", "lead:2"};
    entry_t entry = {.index = 1, .term = 1, .kind = ENTRY_CONFIG, .config = &config};
    message_t message = {.kind = MESSAGE_WRITE, .write = {.seq = ++f->seq, .commit = 1}};
    assert_int_equal(entries_push(&message.write.entries, &entry), 0);
    comes(f, ACTOR_RAFT, &message);
    turn(f);
    assert_int_equal(f->post.peers_calls, 0);
    put_to_acknowledge(f, 2, 1, 1);
    turn(f);
    put_to_acknowledge(f, 3, 1, 1);
    turn(f);
    assert_int_equal(f->post.peers_calls, 1);
    assert_int_equal(f->post.config.count, 1);
    assert_string_equal(f->post.config.members[0].raft_addr, "lead:2");
}

static void writes_before_open_are_dropped(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "a", 0);
    turn(f);
    storage_actor_ops.neighbour(f->storage, ACTOR_RAFT, f->now_ms); /* another life of raft */
    fake_post_skip(&f->post);
    put_comes(f, 2, 2, "b", 2);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_WRITTEN), 0);
    assert_int_equal(open_now(f)->last_index, 1);
    put_comes(f, 2, 2, "b", 2); /* counted anew */
    turn(f);
    written_expected(f, 1);
}

static void a_missing_write_ends_the_process(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "a", 0);
    f->seq++;
    put_comes(f, 2, 2, "b", 0);
    assert_int_equal(storage_actor_ops.turn(f->storage, f->now_ms), DRAX_EPROTO);
}

static void a_conflicting_tail_is_replaced(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "a", 1);
    put_comes(f, 2, 2, "old", 1);
    put_comes(f, 3, 3, "older", 1);
    turn(f);
    entry_t entry = put_entry(2, 2, 2, "new");
    write_comes(f, &entry, 2, 2);
    turn(f);
    written_expected(f, 3);
    stale_value_expected(f, "new");
    message_opened_t *opened = open_now(f);
    assert_int_equal(opened->last_index, 2);
    assert_int_equal(opened->commit, 2);
    /* What is applied is not taken back. */
    entry = put_entry(2, 3, 2, "never");
    write_comes(f, &entry, 3, 2);
    assert_int_equal(storage_actor_ops.turn(f->storage, f->now_ms), DRAX_EPROTO);
}

/* ---- applying ---- */

static void what_is_committed_is_applied(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 0);
    turn(f);
    fake_post_skip(&f->post);
    commit_comes(f, 1);
    turn(f);
    result_expected(f, MESSAGE_RESULT, 1);
    put_comes(f, 2, 1, "one", 2); /* the same block again */
    turn(f);
    result_expected(f, MESSAGE_SKIPPED, 1);
    entry_t entry = block_entry(3, 1, NODE + 1, 1, 0, "[0, 1, \"put\", [\"k\", \"of another\"]]");
    write_comes(f, &entry, 1, 3);
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_RESULT)); /* not this node's to answer */
    stale_value_expected(f, "of another");
}

static void a_restart_replays_the_log(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    put_comes(f, 2, 2, "two", 1);
    turn(f);
    restart(f);
    message_opened_t *opened = open_now(f);
    assert_int_equal(opened->commit, 1); /* not flushed yet, but noted */
    assert_int_equal(opened->last_index, 2);
    commit_comes(f, 1); /* as far as raft knows */
    turn(f);
    result_expected(f, MESSAGE_RESULT, 1);
    fake_post_skip(&f->post);
    query_comes(f, 0, 42); /* stale, but entry 2 may have been seen before the restart */
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_ANSWER));
    commit_comes(f, 2);
    turn(f);
    answer_expected(f, 42, "two");
    turns_until(f, f->now_ms + FLUSHED_MS);
    restart(f);
    opened = open_now(f);
    assert_int_equal(opened->commit, 2);
    assert_int_equal(opened->gateway_boot, BOOT);
    stale_value_expected(f, "two");
}

static void a_stale_read_does_not_wait_for_ever(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    turns_until(f, f->now_ms + FLUSHED_MS);
    put_comes(f, 2, 2, "two", 1);
    turn(f);
    restart(f);
    open_now(f);
    turn(f);
    query_comes(f, 0, 42);
    turns_until(f, f->now_ms + 3100); /* there is no leader */
    answer_expected(f, 42, "one");
}

/* Each asks for all changes of the key "k". */
static void history_questions_come(fixture_t *f, size_t count) {
    buffer_t question = {0}, batch = {0};
    slice_t key = {(const uint8_t *) "k", 1};
    past_question_write(&question, &(past_question_t){.filter.key = key, .from = 1});
    batch_begin(&batch, count);
    for (size_t i = 0; i < count; i++)
        batch_add(&batch, 42 + i, (slice_t){question.data, question.size});
    comes(f, ACTOR_GATEWAY,
          &(message_t){.kind = MESSAGE_HISTORY, .history = {.payload = buffer_take(&batch)}});
    buffer_free(&question);
    buffer_free(&batch);
}

static void a_watch_waits_until_the_log_is_applied_again(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    put_comes(f, 2, 2, "two", 1);
    turn(f);
    restart(f);
    open_now(f);
    history_questions_come(f, 1);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_PAST), 0);
    commit_comes(f, 2);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_PAST), 1);
}

/* The gateway begins a list that has `key` so many times, and may end it. */
static void watched_list_comes(fixture_t *f, const char *key, size_t count, bool ends) {
    buffer_t notice = {0}, batch = {0};
    batch_begin(&batch, 1 + count + ends);
    for (size_t i = 0; i < 1 + count + ends; i++) {
        past_kind_t kind = i <= count ? PAST_LIST_ADD : PAST_LIST_END;
        buffer_reset(&notice);
        past_question_write(&notice, &(past_question_t){.kind = i ? kind : PAST_LIST_BEGIN,
                                                        .filter.key = {(const uint8_t *) key, 1}});
        batch_add(&batch, 0, (slice_t){notice.data, notice.size});
    }
    comes(f, ACTOR_GATEWAY,
          &(message_t){.kind = MESSAGE_HISTORY, .history = {.payload = buffer_take(&batch)}});
    buffer_free(&notice);
    buffer_free(&batch);
    turn(f);
}

/* Puts the key "k". Tells whether the gateway gets the whole event, and not only the key. */
static bool put_is_sent_whole(fixture_t *f, uint64_t index) {
    batch_t batch;
    buffer_t out = {0};
    uint64_t revision;
    slice_t event, key;
    put_comes(f, index, index, "value", index);
    turn(f);
    const message_t *changes = fake_post_find(&f->post, MESSAGE_CHANGES);
    assert_int_equal(batch_open(&batch, payload_slice(changes->changes.payload)), 0);
    assert_int_equal(batch_next(&batch, &revision, &event), 1);
    assert_int_equal(event_key(event, &key), 0);
    assert_true(key.size == 1 && key.data[0] == 'k');
    bool whole = event_append(&out, event, EVENT_PLAIN);
    buffer_free(&out);
    return whole;
}

static void only_the_key_of_an_unwatched_change_is_sent(void **state) {
    fixture_t *f = *state;
    format(f);
    comes(f, ACTOR_GATEWAY, &(message_t){.kind = MESSAGE_SUBSCRIBE, .subscribe = {true}});
    (void) fake_post_find(&f->post, MESSAGE_CHANGES);
    assert_true(put_is_sent_whole(f, 1));
    watched_list_comes(f, "x", PAST_LIST_FILTERS, true);
    assert_false(put_is_sent_whole(f, 2));
    watched_list_comes(f, "x", 1, false);
    assert_true(put_is_sent_whole(f, 3));
    watched_list_comes(f, "k", 1, true);
    assert_true(put_is_sent_whole(f, 4));
    watched_list_comes(f, "x", PAST_LIST_FILTERS + 1, true);
    assert_true(put_is_sent_whole(f, 5));
}

static void a_stop_flushes(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    turn(f);
    storage_actor_ops.stop(f->storage, f->now_ms);
    assert_false(storage_actor_ops.stopped(f->storage));
    turn(f);
    assert_true(storage_actor_ops.stopped(f->storage));
    restart(f);
    assert_int_equal(open_now(f)->commit, 1);
}

/* ---- reads ---- */

static void a_read_does_not_wait_for_the_index_of_an_earlier_one(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    read_ready_comes(f, 7, 3); /* of writes that went with their raft */
    query_comes(f, 8, 80);
    read_ready_comes(f, 8, 1);
    read_ready_comes(f, 7, 3);
    turn(f);
    answer_expected(f, 80, "one");
}

static void a_read_does_not_wait_for_the_index_of_a_later_one(void **state) {
    fixture_t *f = *state;
    format(f);
    query_comes(f, 7, 70);
    query_comes(f, 8, 80);
    read_ready_comes(f, 7, 1);
    read_ready_comes(f, 8, 2);
    put_comes(f, 1, 1, "one", 1);
    turn(f);
    answer_expected(f, 70, "one");
    assert_null(fake_post_find(&f->post, MESSAGE_ANSWER));
}

static void a_read_waits_until_it_is_safe(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    put_comes(f, 2, 2, "two", 1);
    turn(f);
    fake_post_skip(&f->post);
    query_comes(f, 7, 70);
    query_comes(f, 8, 80);
    query_comes(f, 0, 1);
    turn(f);
    answer_expected(f, 1, "one");
    assert_null(fake_post_find(&f->post, MESSAGE_ANSWER));
    message_t other = {.kind = MESSAGE_READ_READY, .read = {.boot = 3, .read_id = 9, .index = 1}};
    comes(f, ACTOR_RAFT, &other); /* of an earlier gateway */
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_ANSWER));
    read_ready_comes(f, 7, 2); /* safe from 2 on, and 1 is applied */
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_ANSWER));
    commit_comes(f, 2);
    turn(f);
    answer_expected(f, 70, "two");
    assert_null(fake_post_find(&f->post, MESSAGE_ANSWER));
    read_ready_comes(f, 8, 2);
    turn(f);
    answer_expected(f, 80, "two");
    query_comes(f, 9, 90);
    storage_actor_ops.neighbour(f->storage, ACTOR_GATEWAY, f->now_ms); /* nobody waits any more */
    read_ready_comes(f, 9, 2);
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_ANSWER));
    /* An id of the earlier gateway is not one of the new one's. */
    storage_actor_ops.neighbour(f->storage, ACTOR_GATEWAY, f->now_ms);
    query_comes(f, 1, 91);
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_ANSWER));
}

static void what_can_be_answered_does_not_wait_for_the_disk(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    turn(f);
    fake_post_skip(&f->post);
    put_comes(f, 2, 2, "two", 2);
    query_comes(f, 1, 70);
    query_comes(f, 2, 80);
    read_ready_comes(f, 1, 1);
    turn(f);
    (void) fake_post_expect(&f->post, MESSAGE_ANSWER);
    written_expected(f, 2);
    read_ready_comes(f, 2, 2);
    turn(f);
    answer_expected(f, 80, "two");
}

/* Its gateway compares: it says for which read it is, and of which state. */
static void a_read_whose_answer_is_held_does_not_wait(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    put_comes(f, 2, 2, "two", 1);
    turn(f);
    fake_post_skip(&f->post);
    query_of_comes(f, (message_query_t){.held_id = 7}, 70);
    query_of_comes(f, (message_query_t){.index = 2}, 80); /* asked again, with its index */
    turn(f);
    const message_t *answer = fake_post_find(&f->post, MESSAGE_ANSWER);
    assert_non_null(answer);
    assert_int_equal(answer->answer.held_id, 7);
    assert_int_equal(answer->answer.stamp.applied, 1);
    assert_null(fake_post_find(&f->post, MESSAGE_ANSWER));
    commit_comes(f, 2);
    turn(f);
    answer_expected(f, 80, "two");
}

/* ---- fetches ---- */

static void a_fetch_holds_no_more_than_an_append(void **state) {
    fixture_t *f = *state;
    format(f);
    for (uint64_t i = 1; i <= 5000; i++)
        put_comes(f, i, i, "v", 0);
    turn(f);
    fake_post_skip(&f->post);
    message_t message = {.kind = MESSAGE_FETCH,
                         .fetch = {.peer = 8, .from = 2, .max_bytes = 1u << 20}};
    comes(f, ACTOR_RAFT, &message);
    message_t *fetched = fake_post_expect(&f->post, MESSAGE_FETCHED);
    assert_int_equal(fetched->fetched.code, 0);
    assert_int_equal(fetched->fetched.peer, 8);
    assert_int_equal(fetched->fetched.entries.count, LIMIT_APPEND_ENTRIES);
    assert_int_equal(fetched->fetched.entries.items[0].index, 2);
    message =
        (message_t){.kind = MESSAGE_FETCH, .fetch = {.peer = 8, .from = 5001, .max_bytes = 1}};
    comes(f, ACTOR_RAFT, &message);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_FETCHED)->fetched.code, DRAX_ENOTFOUND);
    turn(f);
}

static void a_fetch_can_hold_several_appends(void **state) {
    fixture_t *f = *state;
    format(f);
    for (uint64_t i = 1; i <= 9; i++) {
        entry_t entry = put_entry(i, 1, i, "v");
        payload_unref(&entry.payload);
        entry.payload = payload_new(LIMIT_APPEND_BYTES - 1024); /* it is never applied */
        write_comes(f, &entry, 1, 0);
    }
    turn(f);
    fake_post_skip(&f->post);
    const size_t counts[] = {4, 4, 1};
    for (size_t i = 0; i < 3; i++) {
        message_t message = {.kind = MESSAGE_FETCH,
                             .fetch = {.from = 1 + 4 * i, .max_bytes = 4 * LIMIT_APPEND_BYTES}};
        comes(f, ACTOR_RAFT, &message);
        const message_t *fetched = fake_post_expect(&f->post, MESSAGE_FETCHED);
        assert_int_equal(fetched->fetched.code, 0);
        assert_int_equal(fetched->fetched.entries.count, counts[i]);
        assert_int_equal(fetched->fetched.entries.items[counts[i] - 1].index, 4 * i + counts[i]);
    }
}

/* ---- expiry ---- */

static void a_leader_proposes_what_is_due(void **state) {
    fixture_t *f = *state;
    format(f);
    entry_t entry =
        block_entry(1, 1, NODE, 1, 0, "[0, 1, \"put\", [\"k\", \"v\", {\"ttl_ms\": 5000}]]");
    write_comes(f, &entry, 1, 1); /* stamped 1001: due at 6001 */
    turn(f);
    clock_comes(f, 6150, false);
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_PROPOSE));
    clock_comes(f, 6050, true); /* due, but not for long enough; a stamp is proposed */
    turn(f);
    message_t *propose = fake_post_find(&f->post, MESSAGE_PROPOSE);
    assert_non_null(propose);
    assert_false(bytes_contain(payload_slice(propose->propose.payload), "k"));
    f->now_ms += 500;
    clock_comes(f, 6051, true);
    turn(f);
    propose = fake_post_find(&f->post, MESSAGE_PROPOSE);
    assert_non_null(propose);
    assert_int_equal(propose->propose.boot, 0);
    assert_true(bytes_contain(payload_slice(propose->propose.payload), "k"));
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_PROPOSE)); /* one at a time */
    entry = (entry_t){.index = 2, .term = 1, .time_ms = 6101, .kind = ENTRY_BLOCK};
    entry.payload = payload_ref(propose->propose.payload);
    write_comes(f, &entry, 1, 2);
    turn(f);
    stale_value_expected(f, "KEY_NOT_FOUND");
    f->now_ms += 5000;
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_PROPOSE)); /* nothing with a due time is left */
}

static void timestamp_expected_after(fixture_t *f, const char *put, uint64_t pause_ms) {
    format(f);
    entry_t entry = block_entry(1, 1, NODE, 1, 0, put);
    write_comes(f, &entry, 1, 1); /* stamped 1001 */
    turn(f);
    clock_comes(f, 1000 + pause_ms, true);
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_PROPOSE));
    clock_comes(f, 1001 + pause_ms, true);
    turn(f);
    assert_non_null(fake_post_find(&f->post, MESSAGE_PROPOSE));
}

static void an_idle_leader_logs_the_time_after_a_hundredth_of_the_ttl(void **state) {
    timestamp_expected_after(*state, "[0, 1, \"put\", [\"k\", \"\", {\"ttl_ms\": 900000}]]", 9000);
}

static void an_idle_leader_logs_the_time_at_least_once_a_minute(void **state) {
    timestamp_expected_after(*state, "[0, 1, \"put\", [\"k\", \"\", {\"ttl_ms\": 9000000}]]",
                             60000);
}

/* ---- a slow disk ---- */

static void waiting_writes_share_one_append(void **state) {
    fixture_t *f = *state;
    format(f);
    appends = 0;
    for (uint64_t index = 1; index <= 10; index++)
        put_to_acknowledge(f, index, 1, index - 1);
    turn(f);
    assert_int_equal(appends, 1);
    acknowledgement_expected(f, 1, 10);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_RESULT), 9);
    for (uint64_t i = 0; i <= LIMIT_WRITE_ENTRIES; i++)
        put_to_acknowledge(f, 11 + i, 1, 0);
    assert_int_equal(f->storage->writes.first->message.write.entries.count, LIMIT_WRITE_ENTRIES);
}

static void a_replacement_or_a_vote_is_not_joined(void **state) {
    fixture_t *f = *state;
    format(f);
    put_to_acknowledge(f, 1, 1, 0);
    put_to_acknowledge(f, 1, 2, 0);
    entry_t entry = put_entry(2, 3, 2, "v");
    write_comes(f, &entry, 3, 0);
    turn(f);
    restart(f);
    assert_int_equal(open_now(f)->term, 3);
    assert_int_equal(journal_term_at(f->storage->journal, 1), 2);
}

static void the_history_never_reads_a_replaced_entry(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "committed", 1);
    put_comes(f, 2, 2, "of the old leader", 1);
    turn(f);
    slice_t block;
    assert_int_equal(storage_entry_find(f->storage, 1, &block), 0); /* it reads ahead */
    entry_t entry = put_entry(2, 2, 2, "of the new leader");
    write_comes(f, &entry, 2, 2);
    assert_int_equal(storage_write_turn(f->storage, f->now_ms), 0);
    assert_int_equal(storage_entry_find(f->storage, 2, &block), 0);
    assert_non_null(memmem(block.data, block.size, "new", 3));
}

static void a_restarted_node_that_cannot_apply_does_not_spin(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "committed", 1);
    turn(f);
    restart(f); /* and raft sends no OPEN */
    turn(f);
    f->now_ms += STORAGE_SETTLE_MS;
    turn(f);
    assert_false(apply_settled(&f->storage->apply));
    assert_true(storage_actor_ops.deadline(f->storage, f->now_ms) > f->now_ms);
}

static void a_missing_write_is_not_hidden_by_a_join(void **state) {
    fixture_t *f = *state;
    format(f);
    put_to_acknowledge(f, 1, 1, 0);
    f->seq++;
    put_to_acknowledge(f, 2, 1, 0);
    assert_int_equal(storage_actor_ops.turn(f->storage, f->now_ms), DRAX_EPROTO);
}

/* Entries 1 and 2 of term 1 are synced. Then a write commits all up to its own entry. Returns how
 * many results leave before that write is synced. */
static size_t results_before_the_sync(fixture_t *f, uint64_t index, uint64_t term) {
    format(f);
    put_comes(f, 1, 1, "one", 0);
    put_comes(f, 2, 2, "two", 0);
    write_comes(f, NULL, term, 0);
    turn(f);
    put_to_acknowledge(f, index, term, index);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_RESULT), index);
    acknowledgement_expected(f, term, index);
    return index - fake_post_waiting(&f->post, MESSAGE_RESULT);
}

static void committed_writes_are_answered_before_the_next_sync(void **state) {
    assert_int_equal(results_before_the_sync(*state, 3, 1), 2);
}

static void entries_of_an_earlier_term_wait_for_the_sync(void **state) {
    assert_int_equal(results_before_the_sync(*state, 3, 2), 0);
}

static void a_replaced_entry_is_not_answered_before_the_sync(void **state) {
    assert_int_equal(results_before_the_sync(*state, 2, 2), 0);
}

static void a_conditional_commit_is_dropped_with_its_write(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 0);
    turn(f);
    disk_full = true;
    uint64_t count = SEGMENT_BYTES / 32; /* each is larger */
    for (uint64_t index = 2; index <= count; index++)
        put_to_acknowledge(f, index, 1, index);
    turn(f);
    disk_full = false;
    uint64_t synced = open_now(f)->last_index;
    assert_in_range(synced, 1, count - 1);
    put_to_acknowledge(f, synced + 1, 2, 0);
    turns_until(f, f->now_ms + 600);
    acknowledgement_expected(f, 2, synced + 1);
    assert_int_equal(state_applied(f->storage->state), synced);
}

static void slow_syncs_count(void *hint, log_level_t level, const char *actor, const char *text) {
    (void) level;
    (void) actor;
    *(unsigned *) hint += strstr(text, "slow disk") != NULL;
}

static void slow_syncs_are_logged_at_a_limited_rate(void **state) {
    static unsigned lines;
    fixture_t *f = *state;
    format(f);
    f->log = (log_t){LOG_LEVEL_WARNING, "storage", slow_syncs_count, &lines};
    for (uint64_t index = 1; index <= 20; index++) {
        append_ms = index <= 10 ? 999 : 1000;
        put_comes(f, index, index, "v", index);
        turn(f);
    }
    assert_int_equal(lines, 2);
}

#define PUT_FOR_A_MINUTE "[0, 1, \"put\", [\"k\", \"\", {\"ttl_ms\": 60000}]]"

static void timestamps_leave_a_slow_disk_idle(void **state) {
    append_ms = 2000;
    timestamp_expected_after(*state, PUT_FOR_A_MINUTE, 20000);
}

static void timestamps_leave_slow_followers_idle(void **state) {
    fixture_t *f = *state;
    timestamp_expected_after(f, PUT_FOR_A_MINUTE, 1000);
    write_comes(f, &(entry_t){.index = 2, .term = 1, .time_ms = 2001, .kind = ENTRY_NOOP}, 1, 1);
    turns_until(f, f->now_ms + 2000);
    commit_comes(f, 2);
    turns_until(f, f->now_ms + 17900);
    assert_null(fake_post_find(&f->post, MESSAGE_PROPOSE));
    turns_until(f, f->now_ms + 100);
    assert_non_null(fake_post_find(&f->post, MESSAGE_PROPOSE));
}

/* ---- a full disk ---- */

/* Needs a segment of its own. */
static entry_t large_entry(uint64_t index, uint64_t term, uint64_t seq) {
    return block_entry(index, term, NODE, seq, seq - 1,
                       "[0, 1, \"put\", [\"k\", \"large\"*20000]]");
}

static void writes_wait_for_space(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    turn(f);
    fake_post_skip(&f->post);
    disk_full = true;
    entry_t entry = large_entry(2, 1, 2);
    write_comes(f, &entry, 1, 2);
    turn(f);
    message_t *written = fake_post_find(&f->post, MESSAGE_WRITTEN);
    assert_non_null(written);
    assert_true(written->written.no_space);
    assert_int_equal(written->written.seq, 1);
    stale_value_expected(f, "one"); /* reads go on */
    disk_full = false;
    fake_post_skip(&f->post);
    turns_until(f, f->now_ms + 600);
    message_t *last = NULL;
    for (message_t *at = fake_post_find(&f->post, MESSAGE_WRITTEN); at;
         at = fake_post_find(&f->post, MESSAGE_WRITTEN))
        last = at;
    assert_non_null(last);
    assert_int_equal(last->written.seq, 2);
    assert_false(last->written.no_space);
    stale_value_expected(f, "largelarge");
}

static uint64_t first_index_after(fixture_t *f, uint64_t keep_bytes) {
    f->options.keep_bytes = keep_bytes;
    restart(f);
    uint64_t last = open_now(f)->last_index;
    put_comes(f, last + 1, last + 1, "last", last + 1);
    turn(f);
    turns_until(f, f->now_ms + FLUSHED_MS);
    return open_now(f)->first_index;
}

static void the_journal_keeps_as_much_as_it_is_told(void **state) {
    fixture_t *f = *state;
    format(f);
    for (uint64_t i = 1; i <= 6; i++) { /* a segment each */
        entry_t entry = large_entry(i, 1, i);
        write_comes(f, &entry, 1, i);
        turn(f);
    }
    assert_int_equal(first_index_after(f, 0), 1); /* the default is far more */
    assert_int_equal(first_index_after(f, 300000), 4);
    assert_int_equal(first_index_after(f, 1), 7);
}

static void the_journal_keeps_what_a_follower_is_fetching(void **state) {
    fixture_t *f = *state;
    format(f);
    for (uint64_t i = 1; i <= 6; i++) {
        entry_t entry = large_entry(i, 1, i);
        write_comes(f, &entry, 1, i);
        turn(f);
    }
    f->options.keep_bytes = 300000;
    restart(f);
    (void) open_now(f);
    for (uint64_t index = 7; index <= 8; index++) {
        put_comes(f, index, index, "last", index);
        turn(f);
        message_t fetch = {.kind = MESSAGE_FETCH, .fetch = {.peer = 8, .from = 2, .max_bytes = 1}};
        if (index == 7)
            storage_actor_ops.receive(f->storage, &fetch, f->now_ms);
        turns_until(f, f->now_ms + FLUSHED_MS);
        assert_int_equal(open_now(f)->first_index, index == 7 ? 2 : 4);
        turns_until(f, f->now_ms + 6000); /* the follower has stopped fetching */
    }
}

static void a_write_that_waits_is_given_up_with_its_raft(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    turn(f);
    disk_full = true;
    entry_t entry = large_entry(2, 1, 2);
    write_comes(f, &entry, 1, 2);
    turn(f);
    assert_true(open_now(f)->no_space);
    disk_full = false;
    storage_actor_ops.neighbour(f->storage, ACTOR_RAFT, f->now_ms);
    turns_until(f, f->now_ms + 300);     /* the spare segment is made */
    assert_false(open_now(f)->no_space); /* though nothing was written */
}

static void a_commit_does_not_overtake_a_write_that_waits(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    put_comes(f, 2, 2, "of a leader that lost", 1);
    turn(f);
    disk_full = true;
    entry_t entry = large_entry(2, 2, 2); /* replaces it */
    write_comes(f, &entry, 2, 1);
    turn(f);
    commit_comes(f, 2); /* the others have it */
    turn(f);
    stale_value_expected(f, "one");
    disk_full = false;
    turns_until(f, f->now_ms + 600);
    stale_value_expected(f, "largelarge");
}

/* One entry applied that did not get out. */
static void flush_failed(fixture_t *f) {
    format(f);
    put_comes(f, 1, 1, "one", 1);
    turn(f);
    fake_post_skip(&f->post);
    kv_calls_left = 0;
    f->now_ms += FLUSHED_MS;
    turn(f);
    message_t *written = fake_post_find(&f->post, MESSAGE_WRITTEN);
    assert_non_null(written);
    assert_true(written->written.no_space);
    fake_post_skip(&f->post);
}

static void space_again_expected(fixture_t *f, uint64_t applied) {
    kv_calls_left = -1;
    turns_until(f, f->now_ms + 1000);
    message_t *written = fake_post_find(&f->post, MESSAGE_WRITTEN);
    assert_non_null(written);
    assert_false(written->written.no_space);
    turns_until(f, f->now_ms + FLUSHED_MS); /* what came meanwhile */
    restart(f);
    assert_int_equal(open_now(f)->commit, applied);
}

static void a_flush_waits_for_space(void **state) {
    fixture_t *f = *state;
    flush_failed(f);
    space_again_expected(f, 1); /* by itself: nothing is written meanwhile */
}

static void what_comes_while_a_flush_waits_is_flushed_too(void **state) {
    fixture_t *f = *state;
    flush_failed(f);
    put_comes(f, 2, 2, "two", 2); /* of a leader that has space */
    turn(f);
    fake_post_skip(&f->post);
    space_again_expected(f, 2);
}

/* ---- lost files ---- */

static void a_lost_journal_is_damage(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    turn(f);
    storage_actor_ops.stop(f->storage, f->now_ms);
    turn(f);
    storage_actor_destroy(&f->storage);
    remove_below(f, "journal");
    char journal[512];
    snprintf(journal, sizeof journal, "%s/journal", f->home.path);
    assert_int_equal(fs.mkdir(fs.self, journal), 0);
    assert_int_equal(start(f), DRAX_ECORRUPT);
    assert_null(f->storage);
}

static void a_lost_state_is_damage(void **state) {
    fixture_t *f = *state;
    format(f);
    storage_actor_destroy(&f->storage);
    remove_below(f, "state/00000001");
    assert_true(start(f) != 0);
    assert_null(f->storage);
}

static bool backup_contains(fixture_t *f, const char *request, const char *text) {
    message_t message = {.kind = MESSAGE_QUERY, .query.payload = text_batch(1, request)};
    comes(f, ACTOR_GATEWAY, &message);
    for (int turns = 0; turns < 10; turns++)
        turn(f);
    const message_t *answer = fake_post_find(&f->post, MESSAGE_ANSWER);
    assert_non_null(answer);
    assert_true(bytes_contain(payload_slice(answer->answer.payload), "value3"));
    return bytes_contain(payload_slice(answer->answer.payload), text);
}

static void a_backup_may_limit_its_history(void **state) {
    fixture_t *f = *state;
    format(f);
    for (unsigned i = 1; i <= 4; i++) {
        char put[64];
        snprintf(put, sizeof put, "[0, 1, \"put\", [\"k%u\", \"value%u\"]]", i / 4, i);
        entry_t entry = block_entry(i, 1, NODE, i, i - 1, put);
        write_comes(f, &entry, 1, i);
        turn(f);
    }
    assert_true(backup_contains(f, "[0, 1, \"snapshot\", [0, 0]]", "value1"));
    assert_false(backup_contains(f, "[0, 1, \"snapshot\", [0, 0, {\"max_bytes\": 1}]]", "value1"));
}

static void reads_that_were_taken_for_small_are_handed_back(void **state) {
    fixture_t *f = *state;
    format(f);
    entry_t entry = block_entry(1, 1, NODE, 1, 0, "[0, 1, \"put\", [\"k\", \"x\"*1000000]]");
    write_comes(f, &entry, 1, 1);
    turn(f);
    for (uint64_t token = 1; token <= 10; token++)
        query_of_comes(f, (message_query_t){.small = token < 10}, token);
    turn(f);
    turn(f);
    size_t count = 0;
    for (message_t *answer; (answer = fake_post_find(&f->post, MESSAGE_ANSWER)) != NULL;) {
        batch_t batch;
        uint64_t token;
        slice_t outcome;
        assert_int_equal(batch_open(&batch, payload_slice(answer->answer.payload)), 0);
        for (; batch_next(&batch, &token, &outcome) == 1; count++)
            assert_int_equal(outcome.size == 0, token > 2 && token < 10); /* two fill a turn */
    }
    assert_int_equal(count, 10);
}

/* Sends one batch of ten reads of "k", and returns how many of them are handed back. */
static size_t handed_back_of_ten(fixture_t *f, uint64_t room_bytes) {
    buffer_t reads = {0};
    batch_begin(&reads, 10);
    for (uint64_t token = 1; token <= 10; token++) {
        payload_t *one = text_batch(token, "[0, 1, \"get\", [\"k\"]]");
        batch_t batch;
        slice_t request;
        assert_int_equal(batch_open(&batch, payload_slice(one)), 0);
        assert_int_equal(batch_next(&batch, &token, &request), 1);
        batch_add(&reads, token, request);
        payload_unref(&one);
    }
    message_t message = {.kind = MESSAGE_QUERY,
                         .query = {.room_bytes = room_bytes, .payload = buffer_take(&reads)}};
    buffer_free(&reads);
    comes(f, ACTOR_GATEWAY, &message);
    for (int turns = 0; turns < 10; turns++)
        turn(f);
    size_t count = 0, handed_back = 0;
    for (message_t *answer; (answer = fake_post_find(&f->post, MESSAGE_ANSWER)) != NULL;) {
        batch_t batch;
        uint64_t token;
        slice_t outcome;
        assert_int_equal(batch_open(&batch, payload_slice(answer->answer.payload)), 0);
        for (; batch_next(&batch, &token, &outcome) == 1; count++)
            handed_back += outcome.size == 0;
    }
    assert_int_equal(count, 10);
    return handed_back;
}

static void reads_that_outgrow_their_room_are_handed_back(void **state) {
    fixture_t *f = *state;
    format(f);
    entry_t entry = block_entry(1, 1, NODE, 1, 0, "[0, 1, \"put\", [\"k\", \"x\"*1000000]]");
    write_comes(f, &entry, 1, 1);
    turn(f);
    assert_int_equal(handed_back_of_ten(f, 2000), 8); /* two fill a turn */
    assert_int_equal(handed_back_of_ten(f, 3000000), 6);
    assert_int_equal(handed_back_of_ten(f, 20000000), 0);
    assert_int_equal(handed_back_of_ten(f, 0), 0);
}

/* ---- a node without a cluster ---- */

static void a_new_node_keeps_its_id(void **state) {
    fixture_t *f = *state;
    assert_int_equal(open_now(f)->node, 0);
    for (uint64_t node = 11; node < 13; node++) {
        message_t message = {.kind = MESSAGE_FORMAT, .format = {.node = node}};
        comes(f, ACTOR_RAFT, &message);
        restart(f);
        message_opened_t *opened = open_now(f);
        assert_false(opened->formatted);
        assert_true(opened->node == node);
    }
    assert_true(format(f)->formatted);
}

/* A node that was told of `hint`, and whose log holds the entry by which `founder` began alone. */
static void first_entry_comes(fixture_t *f, uint64_t founder, const config_t *hint) {
    message_t message = {.kind = MESSAGE_FORMAT, .format = {.cluster = CLUSTER, .node = NODE}};
    assert_int_equal(message_config_set(&message, hint), 0);
    comes(f, ACTOR_RAFT, &message);
    assert_true(open_now(f)->formatted);
    config_t config = {.index = 1, .count = 1};
    config.members[0] = (member_t){.id = founder, MEMBER_VOTER, "h:1", "h:2"};
    entry_t entry = {.index = 1, .term = 1, .kind = ENTRY_CONFIG};
    entry.config = malloc(sizeof config);
    *entry.config = config;
    write_comes(f, &entry, 1, 1);
    turn(f);
}

/* A node that founded a cluster alone, as one does that is started without --peer. */
static void founds_alone(fixture_t *f) {
    first_entry_comes(f, NODE, &config_none);
}

static void a_home_that_joined_stays_however_short_its_log(void **state) {
    fixture_t *f = *state;
    const config_t hint = {.count = 2,
                           .members = {{.id = 1, MEMBER_VOTER, "h:1", "h:2"},
                                       {.id = NODE, MEMBER_LEARNER, "i:1", "i:2"}}};
    f->options.join = true;
    first_entry_comes(f, 1, &hint);
    restart(f);
    assert_true(open_now(f)->formatted);
}

static void a_home_that_nobody_used_is_given_up_to_join(void **state) {
    fixture_t *f = *state;
    founds_alone(f);
    restart(f);
    assert_true(open_now(f)->formatted);
    f->options.join = true;
    restart(f);
    message_opened_t *opened = open_now(f);
    assert_true(!opened->formatted && opened->node == 0);
    assert_int_equal(format(f)->last_index, 0);
    assert_int_equal(message_config(opened_now(f))->count, 1);
}

static void a_home_that_was_written_to_stays(void **state) {
    fixture_t *f = *state;
    f->options.join = true;
    founds_alone(f);
    put_comes(f, 2, 1, "one", 2);
    turn(f);
    for (int i = 0; i < 2; i++) { /* the second time from what was flushed */
        restart(f);
        assert_true(open_now(f)->formatted);
        turns_until(f, f->now_ms + 5000);
    }
}

static void a_lost_identity_is_not_formatted_over(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 0);
    turn(f);
    storage_actor_destroy(&f->storage);
    char path[512];
    snprintf(path, sizeof path, "%s/identity", f->home.path);
    assert_int_equal(fs.remove(fs.self, path), 0);
    assert_int_equal(start(f), 0);
    assert_false(open_now(f)->formatted);
    message_t message = {.kind = MESSAGE_FORMAT, .format = {.cluster = 1, .node = 2}};
    comes(f, ACTOR_RAFT, &message);
    assert_int_equal(storage_actor_ops.turn(f->storage, f->now_ms), DRAX_ECORRUPT);
}

/* ---- snapshots ---- */

static void chunk_given(fixture_t *to, const message_t *chunk) {
    message_t copy = *chunk;
    copy.snapshot.payload = payload_ref(chunk->snapshot.payload);
    comes(to, ACTOR_RAFT, &copy);
    turn(to);
}

static message_t *staged_expected(fixture_t *f, uint64_t chunk, bool last, int code) {
    message_t *staged = fake_post_find(&f->post, MESSAGE_SNAPSHOT_STAGED);
    assert_non_null(staged);
    assert_int_equal(staged->snapshot.code, code);
    assert_int_equal(staged->snapshot.chunk, chunk);
    assert_int_equal(staged->snapshot.last, last);
    return staged;
}

/* A source with 20 entries, flushed, of more than one chunk. */
static void source_fill(fixture_t *f) {
    format(f);
    for (uint64_t i = 1; i <= 20; i++) {
        char command[128];
        snprintf(command, sizeof command, "[0, 1, \"put\", [\"k%u\", \"value\"*8000]]",
                 (unsigned) i);
        entry_t entry = block_entry(i, 1, NODE, i, i - 1, command);
        write_comes(f, &entry, 1, i);
    }
    put_comes(f, 21, 21, "last", 21);
    turns_until(f, f->now_ms + FLUSHED_MS);
    fake_post_skip(&f->post);
}

static void overlapping_snapshots_do_not_keep_the_whole_log(void **state) {
    fixture_t *f = *state;
    f->options.keep_bytes = SEGMENT_BYTES;
    restart(f);
    format(f);
    for (uint64_t i = 1; i <= 20; i++) {
        entry_t entry = block_entry(i, 1, NODE, i, i - 1, "[0, 1, \"put\", [\"k\", \"v\"*40000]]");
        write_comes(f, &entry, 1, i);
        turns_until(f, f->now_ms + FLUSHED_MS);
        assert_int_equal(chunk_fetched(f, 8, 0, 0)->snapshot.code, 0);
        if (i == 12) /* this peer will need the entries from 13 on */
            assert_int_equal(chunk_fetched(f, 9, 0, 0)->snapshot.index, 12);
        fake_post_skip(&f->post);
    }
    assert_in_range(journal_first_index(f->storage->journal), 10, 13);
}

static void a_snapshot_goes_from_one_to_another(void **state) {
    fixture_t *from = *state, to = {0};
    node_start(&to, WORKER_INLINE);
    source_fill(from);
    format(&to);
    put_comes(&to, 1, 1, "mine", 0); /* a tail that the snapshot replaces */
    turn(&to);
    fake_post_skip(&to.post);
    uint64_t session = 0, chunk = 0;
    for (;; chunk++) {
        message_t *got = chunk_fetched(from, 8, session, chunk);
        assert_int_equal(got->snapshot.code, 0);
        assert_int_equal(got->snapshot.peer, 8);
        assert_int_equal(got->snapshot.index, 21);
        assert_true(session == 0 || got->snapshot.session == session);
        session = got->snapshot.session;
        chunk_given(&to, got);
        staged_expected(&to, chunk, got->snapshot.last, 0);
        if (got->snapshot.last)
            break;
        chunk_given(&to, got); /* asked for twice: here already */
        staged_expected(&to, chunk, false, 0);
    }
    assert_true(chunk >= 2);
    put_comes(&to, 2, 2, "of before", 2); /* what raft wrote before it knew */
    turn(&to);
    message_opened_t *opened = open_now(&to);
    assert_int_equal(opened->commit, 21);
    assert_int_equal(opened->first_index, 22);
    assert_int_equal(opened->last_index, 21);
    assert_int_equal(opened->gateway_boot, BOOT);
    stale_value_expected(&to, "last");
    restart(&to); /* and it lasts */
    assert_int_equal(open_now(&to)->commit, 21);
    put_comes(&to, 22, 22, "after", 22);
    turn(&to);
    stale_value_expected(&to, "after");
    fixture_clear(&to);
}

static void a_peer_gets_the_history_that_fits_beside_two_states(void **state) {
    fixture_t *f = *state;
    const uint64_t gib = 1u << 30;
    format(f);
    f->storage->options.keep_previous = true;
    f->storage->space.state_bytes = 4 * gib;
    f->storage->space.surplus_bytes = 8 * gib;
    assert_int_equal(storage_snapshot_history_bytes(f->storage, true), gib);
    f->storage->space.surplus_bytes = 4 * gib;
    assert_int_equal(storage_snapshot_history_bytes(f->storage, true), JOURNAL_KEEP_BYTES / 2);
}

/* It replaces what found no room. */
static void a_snapshot_ends_the_want_of_space(void **state) {
    fixture_t *from = *state, to = {0};
    node_start(&to, WORKER_INLINE);
    source_fill(from);
    flush_failed(&to);
    kv_calls_left = -1;
    uint64_t session = 0, chunk = 0;
    for (bool last = false; !last; chunk++) {
        message_t *got = chunk_fetched(from, 8, session, chunk);
        session = got->snapshot.session;
        last = got->snapshot.last;
        chunk_given(&to, got);
        staged_expected(&to, chunk, last, 0);
    }
    assert_false(open_now(&to)->no_space);
    fixture_clear(&to);
}

static void a_snapshot_of_what_the_log_holds_is_refused(void **state) {
    fixture_t *from = *state, to = {0};
    node_start(&to, WORKER_INLINE);
    source_fill(from);
    format(&to);
    uint64_t session = chunk_fetched(from, 8, 0, 0)->snapshot.session;
    from->post.at--;
    message_t *first = fake_post_next(&from->post);
    chunk_given(&to, first);
    staged_expected(&to, 0, false, 0);
    /* A new leader sends all of the log, and more, before the rest of the snapshot comes. */
    for (uint64_t i = 1; i <= 25; i++)
        put_comes(&to, i, i, "entry", 0);
    turn(&to);
    assert_true(staging_active(&to.storage->staging));
    turn(&to);
    assert_false(staging_active(&to.storage->staging)); /* the rest may never come */
    message_t *second = chunk_fetched(from, 8, session, 1);
    chunk_given(&to, second);
    staged_expected(&to, 1, false, DRAX_EEXIST);
    assert_int_equal(open_now(&to)->last_index, 25); /* what was acknowledged stays */
    fixture_clear(&to);
}

static unsigned told_of_damage(fixture_t *f) {
    unsigned count = 0;
    for (message_t *message; (message = fake_post_next(&f->post));)
        count += message->kind == MESSAGE_DAMAGE;
    return count;
}

static void a_damaged_chunk_is_refused(void **state) {
    fixture_t *from = *state, to = {0};
    node_start(&to, WORKER_INLINE);
    source_fill(from);
    format(&to);
    message_t *got = chunk_fetched(from, 8, 0, 0);
    payload_t *whole = got->snapshot.payload;
    payload_t *damaged = payload_copy(payload_data(whole), payload_size(whole));
    payload_bytes(damaged)[payload_size(damaged) / 2] ^= 1;
    got->snapshot.payload = damaged;
    chunk_given(&to, got);
    staged_expected(&to, 0, false, DRAX_ECORRUPT);
    got->snapshot.payload = whole;
    payload_unref(&damaged);
    chunk_given(&to, got); /* from the beginning */
    staged_expected(&to, 0, false, 0);
    message_t later = {.kind = MESSAGE_SNAPSHOT_CHUNK, .snapshot = got->snapshot};
    later.snapshot.chunk = 3; /* out of order */
    chunk_given(&to, &later);
    staged_expected(&to, 3, false, DRAX_EINVAL);
    assert_int_equal(open_now(&to)->commit, 0);
    fixture_clear(&to);
}

/* Runs what waits for the flusher of a fixture with WORKER_DEFERRED. Returns how many jobs. */
static uint64_t flusher_run(fixture_t *f) {
    uint64_t jobs = 0;
    while (worker_step(f->storage->flusher))
        jobs++;
    worker_collect(f->storage->flusher);
    turn(f);
    return jobs;
}

/* Gives `to` a whole snapshot without running its flusher. Chunk `damaged`, if there is one, has a
 * wrong bit. Returns the number of chunks. */
static uint64_t chunks_queue(fixture_t *from, fixture_t *to, uint64_t damaged) {
    uint64_t session = 0, count = 0;
    for (bool last = false; !last; count++) {
        message_t *got = chunk_fetched(from, 8, session, count);
        session = got->snapshot.session;
        last = got->snapshot.last;
        payload_t *shared = got->snapshot.payload;
        got->snapshot.payload = payload_copy(payload_data(shared), payload_size(shared));
        payload_unref(&shared);
        payload_bytes(got->snapshot.payload)[100] ^= count == damaged;
        chunk_given(to, got);
        chunk_given(to, got); /* asked for twice */
    }
    assert_in_range(count, 3, SNAPSHOT_WINDOW);
    assert_null(fake_post_find(&to->post, MESSAGE_SNAPSHOT_STAGED));
    message_t ahead = {.kind = MESSAGE_SNAPSHOT_FETCH,
                       .snapshot = {.peer = 8, .session = session, .chunk = count}};
    comes(from, ACTOR_RAFT, &ahead);
    assert_null(fake_post_find(&from->post, MESSAGE_SNAPSHOT_CHUNK));
    return count;
}

static void chunks_queue_up_for_the_flusher(void **state) {
    fixture_t *from = *state, to;
    node_start(&to, WORKER_DEFERRED);
    source_fill(from);
    format(&to);
    uint64_t count = chunks_queue(from, &to, UINT64_MAX);
    assert_int_equal(flusher_run(&to), count);
    for (uint64_t chunk = 0; chunk < count; chunk++)
        staged_expected(&to, chunk, chunk == count - 1, 0);
    assert_int_equal(open_now(&to)->commit, 21);
    fixture_clear(&to);
}

static void chunks_queued_behind_a_damaged_one_are_dropped(void **state) {
    fixture_t *from = *state, to;
    node_start(&to, WORKER_DEFERRED);
    source_fill(from);
    format(&to);
    (void) chunks_queue(from, &to, 1);
    (void) flusher_run(&to);
    staged_expected(&to, 0, false, 0);
    staged_expected(&to, 1, false, DRAX_ECORRUPT);
    assert_null(fake_post_find(&to.post, MESSAGE_SNAPSHOT_STAGED));
    assert_int_equal(open_now(&to)->commit, 0);
    (void) chunks_queue(from, &to, UINT64_MAX);
    (void) flusher_run(&to);
    assert_int_equal(open_now(&to)->commit, 21);
    fixture_clear(&to);
}

/* A pass over the whole state finds what nobody has read. */
static void a_wrong_sum_is_found_in_time(void **state) {
    fixture_t *f = *state;
    source_fill(f);
    turns_until(f, f->now_ms + SCRUB_FIRST_MS - 60000);
    assert_int_equal(told_of_damage(f), 0);
    f->storage->state->meta.digest++;
    put_comes(f, 22, 22, "later", 22);
    int rc = 0;
    for (uint64_t end_ms = f->now_ms + 120000; rc == 0 && f->now_ms < end_ms; f->now_ms += 50)
        rc = storage_actor_ops.turn(f->storage, f->now_ms);
    assert_int_equal(rc, STORAGE_RESTART);
    assert_int_equal(f->storage->damage.note.step, HOME_STEP_CHECK);
}

static void an_older_backup_gives_way_before_a_peer(void **state) {
    fixture_t *f = *state;
    source_fill(f);
    long_reads_t *reads = &f->storage->long_reads;
    uint64_t backup = chunk_fetched(f, BACKUP_PEER, 0, 0)->snapshot.session;
    uint64_t peer = chunk_fetched(f, 8, 0, 0)->snapshot.session;
    assert_true(long_reads_shed(reads));
    assert_int_equal(chunk_fetched(f, BACKUP_PEER, backup, 0)->snapshot.code, DRAX_ENOTFOUND);
    assert_int_equal(chunk_fetched(f, 8, peer, 0)->snapshot.code, 0);
    assert_true(long_reads_shed(reads));
    assert_int_equal(chunk_fetched(f, 8, peer, 0)->snapshot.code, DRAX_ENOTFOUND);
    assert_false(long_reads_shed(reads));
}

static void an_interrupted_scrub_waits_and_then_hurries(void **state) {
    fixture_t *f = *state;
    const scrub_t *scrub = &f->storage->scrub;
    source_fill(f);
    f->now_ms += SCRUB_FIRST_MS;
    turn(f);
    assert_true(long_reads_shed(&f->storage->long_reads));
    f->now_ms += 1000;
    turn(f);
    assert_int_equal(scrub->phase, SCRUB_IDLE);
    f->now_ms += SCRUB_FIRST_MS;
    turn(f);
    assert_int_equal(scrub->phase, SCRUB_RECORDS);
    assert_int_equal(scrub->at_ms, f->now_ms + 1);
}

static void chunks_are_as_large_as_told(void **state) {
    fixture_t *f = *state;
    source_fill(f);
    f->options.chunk_bytes = 50000;
    restart(f);
    open_now(f);
    message_t *got = chunk_fetched(f, 8, 0, 0);
    size_t size = payload_size(got->snapshot.payload);
    assert_true(size >= 40000 && size <= 50000); /* a second pair of 40000 bytes had no room */
    assert_false(got->snapshot.last);
}

static void a_peer_has_one_session(void **state) {
    fixture_t *f = *state;
    format(f);
    assert_int_equal(chunk_fetched(f, 8, 0, 0)->snapshot.code,
                     DRAX_EAGAIN); /* nothing flushed yet */
    storage_actor_destroy(&f->storage);
    fixture_clear(f);
    node_start(f, WORKER_INLINE);
    source_fill(f);
    uint64_t of_9 = chunk_fetched(f, 9, 0, 0)->snapshot.session;
    uint64_t first = chunk_fetched(f, 8, 0, 0)->snapshot.session;
    for (unsigned i = 0; i < 2 * SNAPSHOT_SESSIONS; i++) {
        uint64_t next = chunk_fetched(f, 8, 0, 0)->snapshot.session;
        assert_int_equal(chunk_fetched(f, 8, first, 1)->snapshot.code, DRAX_ENOTFOUND);
        first = next;
    }
    assert_int_equal(chunk_fetched(f, 9, of_9, 1)->snapshot.code, 0);
    assert_int_equal(chunk_fetched(f, 8, of_9, 1)->snapshot.code, DRAX_ENOTFOUND); /* not its own */
    f->now_ms += SNAPSHOT_IDLE_MS + 1;
    turn(f);
    assert_int_equal(chunk_fetched(f, 9, of_9, 2)->snapshot.code, DRAX_ENOTFOUND);
}

/* If each newcomer ended another's transfer, none would ever finish. */
static void a_further_peer_waits_for_a_session(void **state) {
    fixture_t *f = *state;
    const uint64_t further = 100;
    uint64_t sessions[SNAPSHOT_SESSIONS];
    source_fill(f);
    for (size_t i = 0; i < SNAPSHOT_SESSIONS; i++, f->now_ms++)
        sessions[i] = chunk_fetched(f, 10 + i, 0, 0)->snapshot.session;
    assert_int_equal(chunk_fetched(f, further, 0, 0)->snapshot.code, DRAX_EAGAIN);
    assert_int_equal(f->logged.warnings, 0);

    f->now_ms += 2000;
    for (uint64_t chunk = 1; !chunk_fetched(f, 11, sessions[1], chunk)->snapshot.last; chunk++)
        assert_true(chunk < 100);
    f->now_ms += 1000; /* its peer is still installing the snapshot, and needs the pinned entries */
    assert_int_equal(chunk_fetched(f, further, 0, 0)->snapshot.code, DRAX_EAGAIN);
    f->now_ms += 1100;
    assert_int_equal(chunk_fetched(f, further, 0, 0)->snapshot.code, 0);
    assert_int_equal(chunk_fetched(f, 10, sessions[0], 1)->snapshot.code, 0);

    f->now_ms += 10000; /* a long transfer keeps its place for only 5 s more */
    for (uint64_t chunk = 1; !chunk_fetched(f, 12, sessions[2], chunk)->snapshot.last; chunk++)
        assert_true(chunk < 100);
    f->now_ms += 5000;
    assert_int_equal(chunk_fetched(f, further + 2, 0, 0)->snapshot.code, 0);

    assert_int_equal(chunk_fetched(f, further + 1, 0, 0)->snapshot.code, DRAX_EAGAIN);
    f->now_ms += SNAPSHOT_IDLE_MS + 1; /* the peers have died */
    turn(f);
    assert_int_equal(chunk_fetched(f, further + 1, 0, 0)->snapshot.code, 0);
}

/* A backlog of committed entries, while the next flush has to wait. */
static void the_overlay_and_the_tail_stay_within_their_sizes(void **state) {
    fixture_t *f = *state;
    const uint64_t count = 40, entry_bytes = 101000;
    f->options.memory_bytes = 8u << 20;
    restart(f);
    format(f);
    f->storage->flush.retry_ms = f->now_ms + STORAGE_RETRY_MS;
    for (uint64_t index = 1; index <= count; index++) {
        char command[128];
        snprintf(command, sizeof command, "[0, 1, \"put\", [\"k%u\", \"large\"*20000]]",
                 (unsigned) index);
        entry_t entry = block_entry(index, 1, NODE, index, index - 1, command);
        write_comes(f, &entry, 1, index);
    }
    for (int i = 0; i < 8; i++) {
        turn(f);
        assert_true(f->storage->tail.bytes <= f->options.memory_bytes / 16);
        assert_true(state_applied(f->storage->state) * entry_bytes <= f->options.memory_bytes / 6);
    }
    for (int i = 0; i < 20; i++) {
        fake_post_skip(&f->post);
        turns_until(f, f->now_ms + 100);
    }
    assert_int_equal(state_applied(f->storage->state), count);
}

static void flushes_of_many_keys_are_larger(void **state) {
    (void) state;
    const storage_sizes_t sizes = storage_sizes(0, 0);
    assert_int_equal(storage_sizes_flush(&sizes, 0), STATE_FLUSH_BYTES);
    assert_int_equal(storage_sizes_flush(&sizes, STATE_FEW_KEYS), STATE_FLUSH_BYTES);
    assert_true(storage_sizes_flush(&sizes, STATE_FEW_KEYS + 1) > STATE_FLUSH_BYTES);
    assert_true(storage_sizes_flush(&sizes, 2 * STATE_FEW_KEYS) >
                storage_sizes_flush(&sizes, STATE_FEW_KEYS + 1));
    assert_int_equal(storage_sizes_flush(&sizes, LIMIT_INTEGER), STATE_FLUSH_MOST_BYTES);
}

/* Nodes begin a load at the same time; the first of two flushes in the middle of what is usual, so
 * that they take turns from then on. */
static void nodes_flush_one_after_the_other(void **state) {
    fixture_t *f = *state;
    format(f);
    config_t *config = calloc(1, sizeof *config);
    assert_non_null(config);
    *config = (config_t){.index = 1, .count = 2};
    config->members[0] = (member_t){.id = NODE + 1, MEMBER_VOTER, "other:1", "other:2"};
    config->members[1] = (member_t){.id = NODE, MEMBER_VOTER, "own:1", "own:2"};
    entry_t entry = {.index = 1, .term = 1, .kind = ENTRY_CONFIG, .config = config};
    write_comes(f, &entry, 1, 1);
    turn(f);
    assert_int_equal(storage_flush_ms(f->storage), f->now_ms + STATE_FLUSH_MS / 2);
    f->now_ms += STATE_FLUSH_MS / 2;
    turn(f); /* flushed */
    put_comes(f, 2, 1, "one", 2);
    turn(f);
    assert_int_equal(storage_flush_ms(f->storage), f->now_ms + STATE_FLUSH_MS);
    f->now_ms += STATE_FLUSH_MS;
    turn(f);
    f->now_ms += STATE_FLUSH_MS; /* without a change */
    put_comes(f, 3, 2, "two", 3);
    turn(f);
    assert_int_equal(storage_flush_ms(f->storage), f->now_ms + STATE_FLUSH_MS / 2);
}

/* When nothing has to be flushed for a while; the next flush comes all the same. */
static void memory_goes_back_after_a_flush(void **state) {
    fixture_t *f = *state;
    format(f);
    put_comes(f, 1, 1, "one", 1);
    turns_until(f, f->now_ms + FLUSHED_MS);
    assert_int_equal(kv_faulty_releases(kv_opened), 0);
    turns_until(f, f->now_ms + STATE_RELEASE_MS);
    assert_int_equal(kv_faulty_releases(kv_opened), 1);
    turns_until(f, f->now_ms + 2 * STATE_RELEASE_MS);
    assert_int_equal(kv_faulty_releases(kv_opened), 1); /* until the next flush */
    put_comes(f, 2, 2, "two", 2);
    turns_until(f, f->now_ms + FLUSHED_MS);
    turns_until(f, f->now_ms + STATE_RELEASE_MS);
    assert_int_equal(state_flushed(f->storage->state), 2);
    assert_int_equal(kv_faulty_releases(kv_opened), 2);
}

/* One piece a millisecond while there are requests; without them, one after the other. */
static void clearing_pauses_for_requests(void **state) {
    fixture_t *f = *state;
    char command[64];
    uint64_t index = 1;
    format(f);
    state_bulk_delete_set(f->storage->state, 1);
    for (; index <= 3 * STORAGE_CLEAR_RECORDS + 1; index++) {
        snprintf(command, sizeof command, "[0, 1, \"put\", [\"d/%u\", \"v\"]]", (unsigned) index);
        entry_t entry = block_entry(index, 1, 9, index, index - 1, command);
        write_comes(f, &entry, 1, index);
    }
    turns_until(f, f->now_ms + 100);
    fake_post_skip(&f->post);
    entry_t entry = block_entry(index, 1, 9, index, index - 1, "[0, 1, \"delete_tree\", [\"d\"]]");
    write_comes(f, &entry, 1, index);
    for (unsigned i = 0; i < 10; i++)
        turn(f);
    assert_true(state_clears(f->storage->state));
    assert_int_equal(storage_actor_ops.deadline(f->storage, f->now_ms), f->now_ms + 1);
    f->now_ms += STORAGE_IN_USE_MS;
    turn(f);
    assert_int_equal(storage_actor_ops.deadline(f->storage, f->now_ms), f->now_ms);
    turn(f);
    turn(f);
    assert_false(state_clears(f->storage->state));
}

static bool used_segment_there(fixture_t *f) {
    return access(temp_dir_path(&f->home, "journal/used.1"), F_OK) == 0;
}

static void used_segments_go_at_rest(void **state) {
    fixture_t *f = *state;
    static char command[SEGMENT_BYTES / 2];
    f->options.keep_bytes = 1;
    restart(f);
    format(f);
    for (uint64_t index = 1; index <= 8; index++) {
        snprintf(command, sizeof command, "[0, 1, \"put\", [\"k\", \"%*s\"]]", 30000, "");
        entry_t entry = block_entry(index, 1, NODE, index, index - 1, command);
        write_comes(f, &entry, 1, index);
        turn(f);
    }
    turns_until(f, f->now_ms + FLUSHED_MS);
    assert_true(used_segment_there(f));
    turns_until(f, f->now_ms + STATE_RELEASE_MS);
    assert_false(used_segment_there(f));
}

/* ---- reads that visit many keys ---- */

#define SCAN_KEYS 1000u

/* Entry 1 puts SCAN_KEYS keys. */
static void scan_keys_put(fixture_t *f) {
    char put[64];
    buffer_t text = {0};
    format(f);
    buffer_append(&text, "[0, 1, \"txn\", [[], [", 20);
    for (unsigned i = 0; i < SCAN_KEYS; i++)
        buffer_append(&text, put,
                      (size_t) snprintf(put, sizeof put, "%s[\"put\", [\"d/%04u\", \"\"]]",
                                        i ? ", " : "", i));
    buffer_append(&text, "], []]]", 8);
    entry_t entry = block_entry(1, 1, NODE, 1, 0, (const char *) text.data);
    buffer_free(&text);
    write_comes(f, &entry, 1, 1);
    turn(f);
    fake_post_skip(&f->post);
}

/* `count` times, with the tokens from `token` on. */
static void scans_come(fixture_t *f, message_query_t head, sender_kind_t sender, const char *text,
                       uint64_t token, size_t count) {
    buffer_t batch = {0}, request = {0};
    sender_write(&request, &(sender_t){.kind = sender});
    text_msgpack(&request, text);
    batch_begin(&batch, count);
    for (size_t i = 0; i < count; i++)
        batch_add(&batch, token + i, (slice_t){request.data, request.size});
    message_t message = {.kind = MESSAGE_QUERY, .query = head};
    message.query.payload = buffer_take(&batch);
    buffer_free(&batch);
    buffer_free(&request);
    comes(f, ACTOR_GATEWAY, &message);
}

#define LIST_ALL "[0, 1, \"list\", [\"d\", {\"stale\": true}]]"

static void scans_end_a_turn_and_users_take_turns(void **state) {
    fixture_t *f = *state;
    batch_t batch;
    uint64_t token;
    slice_t outcome;
    scan_keys_put(f);
    scans_come(f, (message_query_t){0}, SENDER_ANYBODY, LIST_ALL, 100, 200);
    scans_come(f, (message_query_t){0}, SENDER_LOCAL, LIST_ALL, 7, 1);
    query_comes(f, 0, 42);
    turn(f);
    answer_expected(f, 42, "KEY_NOT_FOUND");
    message_t *answers = fake_post_find(&f->post, MESSAGE_ANSWER);
    assert_int_equal(batch_open(&batch, payload_slice(answers->answer.payload)), 0);
    assert_in_range(batch.count, 2, 10);
    assert_int_equal(batch_next(&batch, &token, &outcome), 1);
    assert_int_equal(batch_next(&batch, &token, &outcome), 1);
    assert_int_equal(token, 7);
    assert_int_equal(storage_actor_ops.deadline(f->storage, f->now_ms), f->now_ms);
}

static void a_long_read_runs_beside_writes_and_names_what_it_saw(void **state) {
    fixture_t *f = *state;
    worker_t **reader = &f->storage->scanner;
    worker_destroy(reader);
    assert_int_equal(worker_new(reader, WORKER_DEFERRED), 0);
    f->storage->options.slice_bytes = SCAN_KEYS * LIMIT_KEY_COST_BYTES / 2;
    scan_keys_put(f);
    scans_come(f, (message_query_t){.held_id = 3}, SENDER_ANYBODY, "[0, 1, \"list\", [\"\"]]", 7,
               1);
    turn(f); /* it is flushed at once */
    turn(f);
    put_comes(f, 2, 2, "later", 2);
    turn(f);
    result_expected(f, MESSAGE_RESULT, 2);
    assert_null(fake_post_find(&f->post, MESSAGE_ANSWER));
    assert_true(worker_step(*reader));
    worker_collect(*reader);
    turn(f);
    message_t *answer = fake_post_find(&f->post, MESSAGE_ANSWER);
    assert_non_null(answer);
    assert_int_equal(answer->answer.held_id, 3);
    assert_int_equal(answer->answer.stamp.applied, 1);
    assert_true(bytes_contain(payload_slice(answer->answer.payload), "d/0999"));
    assert_false(bytes_contain(payload_slice(answer->answer.payload), "later"));
}

static void expensive_entries_end_a_turn(void **state) {
    fixture_t *f = *state;
    scan_keys_put(f);
    for (uint64_t index = 2; index <= 200; index++) {
        entry_t entry = block_entry(index, 1, NODE, index, index - 1,
                                    "[0, 1, \"txn\", [[], [[\"list\", [\"d\"]]], []]]");
        write_comes(f, &entry, 1, index);
    }
    turn(f);
    assert_in_range(state_applied(f->storage->state), 2, 50);
}

static void searches_of_the_history_end_a_turn(void **state) {
    fixture_t *f = *state;
    batch_t answers;
    format(f);
    for (uint64_t index = 1; index <= 2; index++) {
        entry_t entry = block_entry(index, 1, NODE, index, index - 1,
                                    "[0, 1, \"txn\", [[], [[\"put\", [\"k\", \"1\"]], "
                                    "[\"put\", [\"large\", \"v\"*1200000]]], []]]");
        write_comes(f, &entry, 1, index);
        turn(f);
    }
    history_questions_come(f, STORAGE_QUESTIONS);
    turn(f);
    const message_t *past = fake_post_find(&f->post, MESSAGE_PAST);
    assert_int_equal(batch_open(&answers, payload_slice(past->outcomes.payload)), 0);
    assert_in_range(answers.count, 1, 2);
    assert_int_equal(storage_actor_ops.deadline(f->storage, f->now_ms), f->now_ms);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(a_home_is_formatted_once),
        T(writes_are_answered_once_a_turn),
        T(the_leader_is_told_at_once_and_raft_later),
        T(raft_is_told_at_once_of_many_bytes),
        T(a_leader_that_cannot_be_told_is_left_to_raft),
        T(what_is_replaced_is_not_acknowledged),
        T(the_leader_is_connected_to),
        T(writes_before_open_are_dropped),
        T(a_missing_write_ends_the_process),
        T(a_conflicting_tail_is_replaced),
        T(what_is_committed_is_applied),
        T(a_restart_replays_the_log),
        T(a_stale_read_does_not_wait_for_ever),
        T(a_watch_waits_until_the_log_is_applied_again),
        T(a_stop_flushes),
        T(only_the_key_of_an_unwatched_change_is_sent),
        T(a_read_does_not_wait_for_the_index_of_an_earlier_one),
        T(a_read_does_not_wait_for_the_index_of_a_later_one),
        T(a_read_waits_until_it_is_safe),
        T(a_read_whose_answer_is_held_does_not_wait),
        T(what_can_be_answered_does_not_wait_for_the_disk),
        T(a_fetch_holds_no_more_than_an_append),
        T(a_fetch_can_hold_several_appends),
        T(a_leader_proposes_what_is_due),
        T(an_idle_leader_logs_the_time_after_a_hundredth_of_the_ttl),
        T(an_idle_leader_logs_the_time_at_least_once_a_minute),
        T(waiting_writes_share_one_append),
        T(a_replacement_or_a_vote_is_not_joined),
        T(a_missing_write_is_not_hidden_by_a_join),
        T(committed_writes_are_answered_before_the_next_sync),
        T(entries_of_an_earlier_term_wait_for_the_sync),
        T(a_replaced_entry_is_not_answered_before_the_sync),
        T(a_conditional_commit_is_dropped_with_its_write),
        T(slow_syncs_are_logged_at_a_limited_rate),
        T(timestamps_leave_a_slow_disk_idle),
        T(timestamps_leave_slow_followers_idle),
        T(writes_wait_for_space),
        T(the_journal_keeps_as_much_as_it_is_told),
        T(the_journal_keeps_what_a_follower_is_fetching),
        T(a_write_that_waits_is_given_up_with_its_raft),
        T(a_commit_does_not_overtake_a_write_that_waits),
        T(a_flush_waits_for_space),
        T(what_comes_while_a_flush_waits_is_flushed_too),
        T(a_lost_journal_is_damage),
        T(a_lost_state_is_damage),
        T(a_new_node_keeps_its_id),
        T(reads_that_were_taken_for_small_are_handed_back),
        T(reads_that_outgrow_their_room_are_handed_back),
        T(a_backup_may_limit_its_history),
        T(a_home_that_nobody_used_is_given_up_to_join),
        T(a_home_that_joined_stays_however_short_its_log),
        T(a_home_that_was_written_to_stays),
        T(a_lost_identity_is_not_formatted_over),
        T(overlapping_snapshots_do_not_keep_the_whole_log),
        T(a_snapshot_goes_from_one_to_another),
        T(a_peer_gets_the_history_that_fits_beside_two_states),
        T(a_snapshot_ends_the_want_of_space),
        T(a_snapshot_of_what_the_log_holds_is_refused),
        T(a_damaged_chunk_is_refused),
        T(chunks_queue_up_for_the_flusher),
        T(chunks_queued_behind_a_damaged_one_are_dropped),
        T(a_wrong_sum_is_found_in_time),
        T(chunks_are_as_large_as_told),
        T(the_overlay_and_the_tail_stay_within_their_sizes),
        T(flushes_of_many_keys_are_larger),
        T(nodes_flush_one_after_the_other),
        T(memory_goes_back_after_a_flush),
        T(the_history_never_reads_a_replaced_entry),
        T(a_restarted_node_that_cannot_apply_does_not_spin),
        T(an_older_backup_gives_way_before_a_peer),
        T(an_interrupted_scrub_waits_and_then_hurries),
        T(a_peer_has_one_session),
        T(a_further_peer_waits_for_a_session),
        T(clearing_pauses_for_requests),
        T(used_segments_go_at_rest),
        T(scans_end_a_turn_and_users_take_turns),
        T(a_long_read_runs_beside_writes_and_names_what_it_saw),
        T(expensive_entries_end_a_turn),
        T(searches_of_the_history_end_a_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

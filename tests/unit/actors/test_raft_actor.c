/* test_raft_actor.c: the actor around the core: founding, joining, new lives of storage, proposals,
 * reads, membership, snapshots on their way. Storage, gateway and peers are played by the tests. */
#include <stdlib.h>
#include <string.h>

#include "actors/raft/core/internal.h"
#include "actors/raft/internal.h"
#include "broker/error.h"
#include "tests/unit/actors/raft_fixture.h"

#define LEADER 3u
#define OTHER 4u

static int setup_with(void **state, bool join) {
    *state = raft_fixture_new(
        (raft_actor_options_t){.join = join, .addr = "own:1", .raft_addr = "own:2"});
    return 0;
}

static int setup(void **state) {
    return setup_with(state, false);
}

static int setup_join(void **state) {
    return setup_with(state, true);
}

/* ---- what comes in ---- */

static void opened_empty_comes(fixture_t *f) {
    opened_comes(f, &(message_opened_t){
                        .formatted = true, .cluster = CLUSTER, .node = NODE, .first_index = 1});
}

static void propose_comes(fixture_t *f, actor_t from, uint64_t boot, uint64_t seq) {
    message_t message = {
        .kind = MESSAGE_PROPOSE,
        .propose = {.boot = boot, .seq = seq, .payload = payload_copy("block", 5)}};
    comes(f, from, &message);
}

static void admin_comes(fixture_t *f, admin_op_t op, uint64_t id, const char *addr,
                        const char *raft_addr) {
    message_t message = {.kind = MESSAGE_ADMIN, .admin = {.token = 31, .op = op, .id = id}};
    strcpy(message.admin.addr, addr);
    strcpy(message.admin.raft_addr, raft_addr);
    comes(f, ACTOR_GATEWAY, &message);
}

/* A single node that leads. */
static void leads(fixture_t *f) {
    storage_is_there(f);
    opened_empty_comes(f);
    writes_carried_out(f);
    fake_post_skip(&f->post);
    assert_true(raft_actor_ops.ready(f->raft));
}

static const message_t *status_message_now(fixture_t *f) {
    fake_post_skip(&f->post);
    raft_actor_ops.neighbour(f->raft, ACTOR_GATEWAY, f->now_ms);
    return fake_post_expect(&f->post, MESSAGE_RAFT_STATUS);
}

static message_raft_status_t status_now(fixture_t *f) {
    return status_message_now(f)->raft_status;
}

static const config_t *members_now(fixture_t *f) {
    return message_config(status_message_now(f));
}

/* ---- founding ---- */

static void an_empty_home_founds_a_cluster(void **state) {
    fixture_t *f = *state;
    turn(f);
    assert_null(fake_post_next(&f->post));
    storage_is_there(f);
    fake_post_expect(&f->post, MESSAGE_OPEN);
    opened_comes(f, &(message_opened_t){0});
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_RAFT_STATUS)->raft_status.cluster, 0);
    message_t *format = fake_post_expect(&f->post, MESSAGE_FORMAT);
    message_format_t given = format->format;
    assert_true(given.cluster && given.node && given.node <= UINT32_MAX);
    assert_int_equal(message_config(format)->count, 0);
    fake_post_expect(&f->post, MESSAGE_OPEN);
    uint64_t id;
    assert_false(raft_actor_wants_join(f->raft, &id));
    opened_comes(f, &(message_opened_t){0}); /* of an OPEN before FORMAT: not another FORMAT */
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_FORMAT), 0);
    opened_comes(
        f, &(message_opened_t){
               .formatted = true, .cluster = given.cluster, .node = given.node, .first_index = 1});
    turn(f);
    message_t *write = fake_post_find(&f->post, MESSAGE_WRITE);
    assert_non_null(write);
    assert_int_equal(write->write.seq, 1);
    assert_true(write->write.has_hard_state);
    assert_int_equal(write->write.entries.count, 1);
    const entry_t *entry = &write->write.entries.items[0];
    assert_int_equal(entry->kind, ENTRY_CONFIG);
    assert_int_equal(entry->config->count, 1);
    assert_true(entry->config->members[0].id == given.node);
    assert_string_equal(entry->config->members[0].addr, "own:1");
    assert_string_equal(entry->config->members[0].raft_addr, "own:2");
    assert_false(raft_actor_ops.ready(f->raft)); /* not before it is durable */
    written_comes(f, 1, false);
    writes_carried_out(f);
    assert_true(raft_actor_ops.ready(f->raft));
    message_raft_status_t status = status_now(f);
    assert_int_equal(status.role, RAFT_LEADER);
    assert_true(status.leader == given.node && status.cluster == given.cluster);
    assert_int_equal(members_now(f)->count, 1);
}

/* It was about to join as NODE, and is started again without --peer. */
static void a_founder_takes_no_id_that_others_know(void **state) {
    fixture_t *f = *state;
    storage_is_there(f);
    fake_post_expect(&f->post, MESSAGE_OPEN);
    opened_comes(f, &(message_opened_t){.node = NODE});
    fake_post_expect(&f->post, MESSAGE_RAFT_STATUS);
    assert_int_not_equal(fake_post_expect(&f->post, MESSAGE_FORMAT)->format.node, NODE);
}

/* The same, but it is started again with a --peer list that names only itself. */
static void a_node_that_bootstraps_from_a_list_of_one_takes_a_new_id(void **state) {
    fixture_t *f = *state;
    const config_t alone = {.count = 1, .members = {{.id = NODE, MEMBER_VOTER, "own:1", "own:2"}}};
    storage_is_there(f);
    opened_comes(f, &(message_opened_t){.node = NODE});
    raft_actor_found(f->raft, &alone);
    const message_t *format = fake_post_find(&f->post, MESSAGE_FORMAT);
    assert_non_null(format);
    assert_int_not_equal(format->format.node, NODE);
    assert_int_equal(message_config(format)->members[0].id, format->format.node);
}

/* The gateway takes 0 for an unknown time, and would leave its blocks undated. */
static void the_time_of_a_new_cluster_is_not_reported_as_unknown(void **state) {
    fixture_t *f = *state;
    leads(f);
    assert_int_equal(raft_time_ms(f->raft->core), 0);
    assert_int_equal(status_now(f).time_ms, 1);
}

static void a_founded_node_starts_from_its_log(void **state) {
    fixture_t *f = *state;
    config_t config = {.index = 1, .count = 1};
    config.members[0] = (member_t){.id = NODE, MEMBER_VOTER, "own:1", "own:2"};
    message_opened_t like = {.vote = NODE, .last_index = 9, .commit = 7, .gateway_boot = 4000};
    storage_is_there(f);
    opened_log_comes(f, like, &config);
    writes_carried_out(f);
    message_raft_status_t status = status_now(f);
    assert_int_equal(status.role, RAFT_LEADER);
    assert_int_equal(status.term, 2);
    assert_true(status.commit >= 10);
    assert_int_equal(status.gateway_boot, 4000);
}

static void contradictions_end_the_actor(void **state) {
    fixture_t *f = *state;
    storage_is_there(f);
    opened_comes(f, &(message_opened_t){.formatted = true,
                                        .cluster = CLUSTER,
                                        .node = NODE,
                                        .first_index = 1,
                                        .commit = 9}); /* committed, but not in the log */
    assert_int_equal(raft_actor_ops.turn(f->raft, f->now_ms), DRAX_EINVAL);
}

/* ---- storage comes anew ---- */

static void without_a_core_nothing_is_taken(void **state) {
    fixture_t *f = *state;
    propose_comes(f, ACTOR_GATEWAY, 1000, 1);
    message_t *refused = fake_post_expect(&f->post, MESSAGE_PROPOSE_REFUSED);
    assert_int_equal(refused->refused.code, DRAX_ENOTLEADER);
    assert_int_equal(refused->refused.boot, 1000);
    assert_int_equal(refused->refused.seq, 1);
    propose_comes(f, ACTOR_STORAGE, 0, 0); /* an expiry: nobody waits for it */
    assert_null(fake_post_next(&f->post));
    message_t message = {.kind = MESSAGE_READ, .read_request = {.boot = 1000, .read_id = 3}};
    comes(f, ACTOR_GATEWAY, &message);
    message_t *failed = fake_post_expect(&f->post, MESSAGE_READ_FAILED);
    assert_int_equal(failed->read.read_id, 3);
    admin_comes(f, ADMIN_REMOVE, 4, "", "");
    message_t *result = fake_post_expect(&f->post, MESSAGE_ADMIN_RESULT);
    assert_int_equal(result->admin.code, DRAX_ENOTLEADER);
    assert_int_equal(result->admin.token, 31);
}

static void a_new_storage_means_a_new_core(void **state) {
    fixture_t *f = *state;
    leads(f);
    propose_comes(f, ACTOR_GATEWAY, 1000, 1);
    turn(f);
    message_t *write = fake_post_expect(&f->post, MESSAGE_WRITE);
    assert_int_equal(write->write.entries.count, 1);
    uint64_t seq = write->write.seq;
    fake_post_skip(&f->post);
    storage_is_there(f);
    fake_post_expect(&f->post, MESSAGE_OPEN);
    assert_false(raft_actor_ops.ready(f->raft));
    written_comes(f, seq, false); /* of the earlier life: no core to hear of it */
    propose_comes(f, ACTOR_GATEWAY, 1000, 2);
    fake_post_expect(&f->post, MESSAGE_PROPOSE_REFUSED);
    opened_empty_comes(f);
    turn(f);
    write = fake_post_find(&f->post, MESSAGE_WRITE);
    assert_int_equal(write->write.seq, 1); /* counted anew */
    opened_empty_comes(f);                 /* a second answer changes nothing */
    written_comes(f, 1, false);
    writes_carried_out(f);
    assert_true(raft_actor_ops.ready(f->raft));
}

/* ---- proposals and reads of a leader ---- */

static void a_proposal_is_written_and_committed(void **state) {
    fixture_t *f = *state;
    leads(f);
    propose_comes(f, ACTOR_GATEWAY, 1000, 1);
    propose_comes(f, ACTOR_STORAGE, 0, 0);
    turn(f);
    message_t *write = fake_post_expect(&f->post, MESSAGE_WRITE);
    assert_int_equal(write->write.entries.count, 2);
    assert_true(write->write.leader);
    assert_int_equal(write->write.entries.items[0].kind, ENTRY_BLOCK);
    /* Nobody else is needed, so it is committed as soon as it is durable. */
    assert_int_equal(write->write.commit, write->write.entries.items[1].index);
    written_comes(f, write->write.seq, false);
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_WRITE)); /* storage knows */
    assert_int_equal(status_now(f).gateway_boot, 1000);   /* a new gateway must be above it */
}

static void read_comes(fixture_t *f, uint64_t read_id, bool held) {
    message_t message = {
        .kind = MESSAGE_READ,
        .read_request = {.boot = f->post.boots[ACTOR_GATEWAY], .read_id = read_id, .held = held}};
    comes(f, ACTOR_GATEWAY, &message);
}

static void read_ready_expected(fixture_t *f, actor_t to, uint64_t read_id) {
    message_t *ready = fake_post_find(&f->post, MESSAGE_READ_READY);
    assert_non_null(ready);
    assert_int_equal(f->post.to[f->post.at - 1], to);
    assert_int_equal(ready->read.read_id, read_id);
    assert_int_equal(ready->read.boot, f->post.boots[ACTOR_GATEWAY]);
    assert_true(ready->read.index >= 1);
}

static void a_read_is_safe_on_a_single_node(void **state) {
    fixture_t *f = *state;
    leads(f);
    read_comes(f, 3, false);
    turn(f);
    read_ready_expected(f, ACTOR_STORAGE, 3);
    assert_null(fake_post_find(&f->post, MESSAGE_READ_READY));
    read_comes(f, 4, true);
    turn(f);
    read_ready_expected(f, ACTOR_GATEWAY, 4);
    assert_null(fake_post_find(&f->post, MESSAGE_READ_READY));
}

/* One index for both, which came in one turn: each of those who wait is told. */
static void a_read_index_goes_to_all_who_wait(void **state) {
    fixture_t *f = *state;
    leads(f);
    read_comes(f, 3, true);
    read_comes(f, 4, false);
    turn(f);
    read_ready_expected(f, ACTOR_STORAGE, 4);
    read_ready_expected(f, ACTOR_GATEWAY, 4);
}

/* A restarted gateway counts its reads from 1 again. */
static void a_new_gateway_gets_its_own_read_index(void **state) {
    fixture_t *f = *state;
    leads(f);
    read_comes(f, 7, true);
    f->post.boots[ACTOR_GATEWAY]++;
    raft_actor_ops.neighbour(f->raft, ACTOR_GATEWAY, f->now_ms);
    read_comes(f, 1, false);
    read_comes(f, 2, true);
    turn(f);
    read_ready_expected(f, ACTOR_STORAGE, 2);
    read_ready_expected(f, ACTOR_GATEWAY, 2);
}

static void a_full_disk_refuses_proposals(void **state) {
    fixture_t *f = *state;
    leads(f);
    written_comes(f, 1, true);
    assert_true(fake_post_expect(&f->post, MESSAGE_RAFT_STATUS)->raft_status.no_space);
    propose_comes(f, ACTOR_GATEWAY, 1000, 1);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_PROPOSE_REFUSED)->refused.code,
                     DRAX_ENOSPC);
    written_comes(f, 1, false);
    assert_false(fake_post_expect(&f->post, MESSAGE_RAFT_STATUS)->raft_status.no_space);
    propose_comes(f, ACTOR_GATEWAY, 1000, 2);
    assert_null(fake_post_next(&f->post));
}

static void many_proposals_of_a_turn_are_several_writes(void **state) {
    fixture_t *f = *state;
    leads(f);
    for (uint64_t i = 1; i <= 10000; i++)
        propose_comes(f, ACTOR_GATEWAY, 1000, i);
    size_t entries = 0;
    uint64_t seq = 0, commit = 0;
    for (unsigned i = 0; i < 3; i++) {
        turn(f);
        message_t *write = fake_post_find(&f->post, MESSAGE_WRITE);
        assert_non_null(write);
        assert_true(seq == 0 || write->write.seq == seq + 1);
        seq = write->write.seq;
        entries += write->write.entries.count;
        assert_true(write->write.commit > commit);
        commit = write->write.commit; /* no more than was written so far */
        assert_true(commit < entries + 10);
        bool more = entries < 10000;
        assert_int_equal(raft_actor_ops.deadline(f->raft, f->now_ms) <= f->now_ms, more);
    }
    assert_int_equal(entries, 10000);
    assert_true(commit >= 10000);
}

/* ---- membership ---- */

static uint64_t learner_added(fixture_t *f) {
    admin_comes(f, ADMIN_ADD, 44, "new:1", "new:2");
    writes_carried_out(f);
    f->post.at = 0;
    message_t *result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_non_null(result);
    assert_int_equal(result->admin.code, 0);
    assert_int_equal(result->admin.id, 44);
    assert_int_equal(message_config(result)->count, 2);
    assert_int_equal(config_member(message_config(result), 44)->role, MEMBER_LEARNER);
    fake_post_skip(&f->post);
    return 44;
}

static void a_member_is_added_and_removed(void **state) {
    fixture_t *f = *state;
    leads(f);
    learner_added(f);
    assert_int_equal(f->post.config.count, 2); /* and connected to */
    admin_comes(f, ADMIN_PROMOTE, 44, "", "");
    turn(f);
    message_t *result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_int_equal(result->admin.code, DRAX_ESILENT);
    message_raft_status_t status = status_now(f);
    assert_int_equal(status.waits[members_now(f)->members[1].id == 44], LEARNER_WAITS_CONTACT);
    admin_comes(f, ADMIN_REMOVE, 44, "", "");
    size_t from = f->post.at;
    writes_carried_out(f);
    f->post.at = from;
    result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_non_null(result);
    assert_int_equal(result->admin.code, 0);
    assert_int_equal(message_config(result)->count, 1);
    admin_comes(f, ADMIN_REMOVE, NODE, "", ""); /* the last voter */
    result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_int_equal(result->admin.code, DRAX_EINVAL);
    admin_comes(f, ADMIN_REMOVE, 45, "", "");
    result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_int_equal(result->admin.code, DRAX_ENOTFOUND);
    admin_comes(f, ADMIN_TRANSFER, 0, "", "");
    turn(f);
    result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_int_equal(result->admin.code, DRAX_ENOTFOUND);
    admin_comes(f, ADMIN_TRANSFER, NODE, "", ""); /* to who leads already */
    turn(f);
    result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_non_null(result);
    assert_int_equal(result->admin.code, 0);
    assert_int_equal(result->admin.leader, NODE);
}

static void an_id_is_chosen_for_a_member_without_one(void **state) {
    fixture_t *f = *state;
    leads(f);
    admin_comes(f, ADMIN_ADD, 0, "new:1", "new:2");
    size_t from = f->post.at;
    writes_carried_out(f);
    f->post.at = from;
    message_t *result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_non_null(result);
    assert_int_equal(result->admin.code, 0);
    assert_true(result->admin.id && result->admin.id <= UINT32_MAX);
    assert_non_null(config_member(message_config(result), result->admin.id));
}

static void what_was_begun_when_the_core_goes_is_a_timeout(void **state) {
    fixture_t *f = *state;
    leads(f);
    admin_comes(f, ADMIN_ADD, 44, "new:1", "new:2");
    turn(f);
    fake_post_skip(&f->post);
    storage_is_there(f);
    message_t *result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_non_null(result);
    assert_int_equal(result->admin.code, DRAX_ETIMEDOUT);
}

static void a_member_may_ask_through_its_own_gateway(void **state) {
    fixture_t *f = *state;
    leads(f);
    message_t message = {.kind = MESSAGE_ADMIN,
                         .admin = {.token = 8, .op = ADMIN_REMOVE, .id = 99}};
    peer_comes(f, 44, &message); /* not a member: no answer */
    assert_null(fake_post_next(&f->post));
    learner_added(f);
    message =
        (message_t){.kind = MESSAGE_ADMIN, .admin = {.token = 8, .op = ADMIN_REMOVE, .id = 99}};
    peer_comes(f, 44, &message);
    message_t *result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_non_null(result);
    assert_int_equal(result->to, 44);
    assert_int_equal(result->from, NODE);
    assert_int_equal(result->cluster, CLUSTER);
    assert_int_equal(result->admin.code, DRAX_ENOTFOUND);
    assert_int_equal(result->admin.token, 8);
}

/* It leads a cluster of level 0, as a release without a floor, and has not heard what its learner
 * speaks. */
static void upgrade_asked(fixture_t *f) {
    leads(f);
    learner_added(f);
    f->raft->core->options.levels = LEVEL_LAST;
    admin_comes(f, ADMIN_UPGRADE, 0, "", "");
    assert_null(fake_post_find(&f->post, MESSAGE_ADMIN_RESULT));
}

/* The learner answers a heartbeat, a moment later. */
static void levels_come(fixture_t *f, uint64_t levels, uint64_t fingerprint) {
    f->now_ms++;
    message_heartbeat_result_t result = {.levels = levels, .key_fingerprint = fingerprint};
    peer_comes(f, 44, &(message_t){.kind = MESSAGE_HEARTBEAT_RESULT, .heartbeat_result = result});
    writes_carried_out(f);
    writes_carried_out(f);
}

static void an_upgrade_waits_for_who_has_just_come_back(void **state) {
    fixture_t *f = *state;
    upgrade_asked(f);
    levels_come(f, LEVELS_SPOKEN, 0);
    assert_int_equal(members_now(f)->level, LEVEL_LAST);
    assert_int_equal(f->raft->admin_count, 0);
}

/* The member is restarted with an earlier release just before the request. The leader is of the
 * next release, because it reaches version 6 without a request. */
static void an_upgrade_ignores_answers_from_before_the_request(void **state) {
    fixture_t *f = *state;
    leads(f);
    learner_added(f);
    f->raft->core->options.levels = LEVEL_LAST + 1;
    levels_come(f, LEVELS_SPOKEN + 1, 0);
    admin_comes(f, ADMIN_UPGRADE, 0, "", "");
    levels_come(f, LEVELS_SPOKEN, 0);
    assert_int_equal(members_now(f)->level, CLUSTER_VERSION_6);
}

/* The member is restarted without its cluster secret file just before the request. */
static void key_on_ignores_answers_from_before_the_request(void **state) {
    fixture_t *f = *state;
    upgrade_asked(f);
    levels_come(f, LEVELS_SPOKEN, 0);
    raft_key_mark_set(f->raft->core, 5);
    levels_come(f, LEVELS_SPOKEN, 5);
    admin_comes(f, ADMIN_KEY_ON, 0, "", "");
    levels_come(f, LEVELS_SPOKEN, 0);
    assert_false(members_now(f)->keyed);
    levels_come(f, LEVELS_SPOKEN, 5);
    assert_true(members_now(f)->keyed);
}

static void an_upgrade_is_refused_for_who_stays_away(void **state) {
    fixture_t *f = *state;
    upgrade_asked(f);
    f->now_ms += RAFT_ADMIN_HEAR_MS;
    turn(f);
    const message_t *result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    assert_non_null(result);
    assert_int_equal(result->admin.code, DRAX_EINVAL);
}

/* ---- snapshots for others ---- */

static void has_all_comes(fixture_t *f, uint64_t peer, uint64_t index) {
    message_t message = {.kind = MESSAGE_APPEND_RESULT, .append_result = {.index = index}};
    peer_comes(f, peer, &message);
}

static void the_own_write_waits_for_half_of_the_peers(void **state) {
    fixture_t *f = *state;
    leads(f);
    learner_added(f);
    has_all_comes(f, 44, 3); /* the founding membership, the leader's own entry, and 44 */
    admin_comes(f, ADMIN_ADD, 45, "newer:1", "newer:2");
    writes_carried_out(f);
    has_all_comes(f, 44, 4);
    has_all_comes(f, 45, 4);
    f->now_ms += RAFT_THRIFTY_MS; /* a learner gets the first entry after a pause at once */
    turn(f);
    fake_post_skip(&f->post);
    propose_comes(f, ACTOR_GATEWAY, 1000, 1);
    turn(f);
    const message_t *first = fake_post_expect(&f->post, MESSAGE_APPEND);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_WRITE)->write.entries.count, 1);
    assert_int_not_equal(fake_post_expect(&f->post, MESSAGE_APPEND)->to, first->to);
}

static void a_leader_hands_snapshots_on(void **state) {
    fixture_t *f = *state;
    leads(f);
    message_t message = {.kind = MESSAGE_SNAPSHOT_FETCH,
                         .snapshot = {.peer = 1, .session = 4, .chunk = 2}};
    peer_comes(f, 44, &message); /* a stranger */
    assert_null(fake_post_next(&f->post));
    learner_added(f);
    message = (message_t){.kind = MESSAGE_SNAPSHOT_FETCH,
                          .snapshot = {.peer = 1, .session = 4, .chunk = 2}};
    peer_comes(f, 44, &message);
    message_t *fetch = fake_post_find(&f->post, MESSAGE_SNAPSHOT_FETCH);
    assert_non_null(fetch);
    assert_int_equal(fetch->actor, ACTOR_RAFT); /* to storage */
    assert_int_equal(fetch->snapshot.peer, 44); /* as the network says, not as it claims */
    assert_int_equal(fetch->snapshot.session, 4);
    assert_int_equal(fetch->snapshot.chunk, 2);
    message = (message_t){
        .kind = MESSAGE_SNAPSHOT_CHUNK,
        .snapshot = {.peer = 44, .session = 4, .chunk = 2, .index = 1, .snapshot_term = 1}};
    message.snapshot.payload = payload_copy("bytes", 5);
    comes(f, ACTOR_STORAGE, &message);
    message_t *chunk = fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK);
    assert_non_null(chunk);
    assert_int_equal(chunk->to, 44);
    assert_int_equal(payload_size(chunk->snapshot.payload), 5);
}

static void chunk_made(fixture_t *f, uint64_t chunk, bool last) {
    message_t message = {
        .kind = MESSAGE_SNAPSHOT_CHUNK,
        .snapshot = {.peer = 44, .session = 4, .chunk = chunk, .last = last, .index = 1}};
    message.snapshot.payload = payload_copy("bytes", 5);
    comes(f, ACTOR_STORAGE, &message);
    message_t *sent = fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK);
    assert_int_equal(sent->to, 44);
    assert_int_equal(sent->snapshot.chunk, chunk);
}

static void chunk_wanted(fixture_t *f, uint64_t chunk) {
    message_t message = {.kind = MESSAGE_SNAPSHOT_FETCH,
                         .snapshot = {.session = 4, .chunk = chunk}};
    peer_comes(f, 44, &message);
}

static void storage_asked(fixture_t *f, uint64_t chunk) {
    message_t *fetch = fake_post_expect(&f->post, MESSAGE_SNAPSHOT_FETCH);
    assert_int_equal(fetch->actor, ACTOR_RAFT);
    assert_int_equal(fetch->snapshot.chunk, chunk);
}

static void transfer_begun(fixture_t *f) {
    leads(f);
    learner_added(f);
    fake_post_skip(&f->post);
    chunk_wanted(f, 0);
    storage_asked(f, 0);
    chunk_made(f, 0, false);
}

static void a_new_transfer_does_not_replace_a_stalled_one(void **state) {
    fixture_t *f = *state;
    transfer_begun(f);
    for (uint64_t peer = 50; peer < 50 + SNAPSHOT_SESSIONS; peer++) {
        message_t whole = {.kind = MESSAGE_SNAPSHOT_CHUNK,
                           .snapshot = {.peer = peer, .session = peer, .last = true}};
        f->now_ms++;
        comes(f, ACTOR_STORAGE, &whole);
    }
    fake_post_skip(&f->post);
    chunk_wanted(f, 0);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_SNAPSHOT_CHUNK)->to, 44);
}

/* Storage makes them in order, and goes back to the last one alone. */
static void chunks_are_sent_again_without_storage(void **state) {
    fixture_t *f = *state;
    transfer_begun(f);
    chunk_wanted(f, 2); /* what asked for 1 is lost, or comes later */
    storage_asked(f, 1);
    storage_asked(f, 2);
    chunk_wanted(f, 3);
    storage_asked(f, 3);
    chunk_made(f, 1, false);
    chunk_made(f, 2, false);
    assert_null(fake_post_next(&f->post));
    chunk_wanted(f, 1);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_SNAPSHOT_CHUNK)->snapshot.chunk, 1);
    chunk_made(f, 3, true);
    chunk_wanted(f, 4);
    assert_null(fake_post_next(&f->post)); /* there is no other */
    f->now_ms += SNAPSHOT_IDLE_MS + 1;
    turn(f);
    fake_post_skip(&f->post);
    chunk_wanted(f, 3);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_CHUNK), 0); /* forgotten */
}

/* That bounds the work of a turn of storage. */
static void storage_is_asked_for_four_chunks_at_a_time(void **state) {
    fixture_t *f = *state;
    transfer_begun(f);
    chunk_wanted(f, SNAPSHOT_WINDOW);
    for (uint64_t chunk = 1; chunk <= 4; chunk++)
        storage_asked(f, chunk);
    assert_null(fake_post_next(&f->post));
    chunk_made(f, 1, false);
    storage_asked(f, 5);
    assert_null(fake_post_next(&f->post));
}

/* Storage refuses to go back, but that must not end the transfer. */
static void a_chunk_that_slow_storage_was_asked_for_twice_stays(void **state) {
    fixture_t *f = *state;
    transfer_begun(f);
    chunk_wanted(f, 2);
    chunk_wanted(f, 1); /* the peer's timeout */
    chunk_made(f, 1, false);
    chunk_made(f, 2, false);
    fake_post_skip(&f->post);
    message_t refusal = {.kind = MESSAGE_SNAPSHOT_CHUNK,
                         .snapshot = {.peer = 44, .session = 4, .chunk = 1, .code = DRAX_EINVAL}};
    comes(f, ACTOR_STORAGE, &refusal);
    assert_null(fake_post_next(&f->post));
    chunk_wanted(f, 1);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_SNAPSHOT_CHUNK)->snapshot.code, 0);
}

/* ---- joining, and snapshots for this node ---- */

static config_t members_told(void) {
    config_t members = {.index = 20, .count = 3};
    members.members[0] = (member_t){.id = LEADER, MEMBER_VOTER, "lead:1", "lead:2"};
    members.members[1] = (member_t){.id = OTHER, MEMBER_VOTER, "other:1", "other:2"};
    members.members[2] = (member_t){.id = NODE, MEMBER_LEARNER, "own:1", "own:2"};
    return members;
}

/* A new node, once its id is on the disk: returns that. */
static uint64_t is_new(fixture_t *f) {
    uint64_t id, kept;
    storage_is_there(f);
    opened_comes(f, &(message_opened_t){0});
    assert_false(raft_actor_wants_join(f->raft, &id));
    message_t *format = fake_post_find(&f->post, MESSAGE_FORMAT);
    assert_true(format->format.cluster == 0 && format->format.node);
    kept = format->format.node;
    opened_comes(f, &(message_opened_t){0}); /* of an OPEN before FORMAT */
    assert_false(raft_actor_wants_join(f->raft, &id));
    opened_comes(f, &(message_opened_t){.node = kept});
    assert_true(raft_actor_wants_join(f->raft, &id));
    assert_true(id == kept && id <= UINT32_MAX);
    return id;
}

/* Storage has made the home of a member of `members`. */
static void formatted_comes(fixture_t *f, const config_t *members) {
    opened_hint_comes(
        f,
        &(message_opened_t){.formatted = true, .cluster = CLUSTER, .node = NODE, .first_index = 1},
        members);
    turn(f);
}

static void joined(fixture_t *f) {
    config_t members = members_told();
    uint64_t id = is_new(f);
    raft_actor_joined(f->raft, id, CLUSTER, &members);
    assert_false(raft_actor_wants_join(f->raft, &id));
    message_t *format = fake_post_find(&f->post, MESSAGE_FORMAT);
    assert_int_equal(format->format.cluster, CLUSTER);
    assert_true(format->format.node == id);
    assert_int_equal(message_config(format)->count, 3);
    fake_post_expect(&f->post, MESSAGE_OPEN);
    formatted_comes(f, &members);
}

static config_t members_in_log(void) {
    config_t config = members_told();
    config.index = 1;
    config.members[2].role = MEMBER_VOTER;
    return config;
}

/* A voter whose log names it at `addr`. */
static void follows(fixture_t *f, const char *addr) {
    joined(f);
    config_t config = members_in_log();
    strcpy(config.members[2].addr, addr);
    message_t append = {.kind = MESSAGE_APPEND};
    entry_t entry = {.index = 1, .term = 1, .kind = ENTRY_CONFIG, .config = &config};
    assert_int_equal(entries_push(&append.append.entries, &entry), 0);
    peer_comes(f, LEADER, &append);
    writes_carried_out(f);
    fake_post_skip(&f->post);
    f->now_ms += 600; /* since it last looked whether somebody must be told */
    message_t heartbeat = {.kind = MESSAGE_HEARTBEAT};
    peer_comes(f, LEADER, &heartbeat);
}

static message_t *entry_comes(fixture_t *f, uint64_t index) {
    message_t append = {.kind = MESSAGE_APPEND,
                        .append = {.prev_index = index - 1, .prev_term = 1}};
    entry_t entry = {.index = index, .term = 1, .kind = ENTRY_NOOP};
    assert_int_equal(entries_push(&append.append.entries, &entry), 0);
    peer_comes(f, LEADER, &append);
    turn(f);
    return fake_post_find(&f->post, MESSAGE_WRITE);
}

/* Storage is asked to acknowledge; who heard of it from there is not told again, but answered when
 * it asks. */
static void a_write_is_acknowledged_once(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    turn(f);
    message_t *write = entry_comes(f, 2);
    message_ack_t ack = write->write.ack;
    assert_int_equal(ack.to, LEADER);
    assert_int_equal(ack.index, 2);
    message_t written = {.kind = MESSAGE_WRITTEN, .written = {.seq = write->write.seq, .ack = ack}};
    written.actor = ACTOR_STORAGE;
    raft_actor_ops.receive(f->raft, &written, f->now_ms);
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_APPEND_RESULT));
    message_t again = {.kind = MESSAGE_APPEND, .append = {.prev_index = 2, .prev_term = 1}};
    peer_comes(f, LEADER, &again);
    turn(f);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_APPEND_RESULT)->append_result.index, 2);
    /* Storage could not. */
    write = entry_comes(f, 3);
    written_comes(f, write->write.seq, false);
    turn(f);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_APPEND_RESULT)->append_result.index, 3);
}

/* The leader sends the committed entry at `index`, which gives the member OTHER this role. */
static void role_change_comes(fixture_t *f, uint64_t index, member_role_t role, uint64_t commit) {
    config_t config = *raft_config(f->raft->core);
    config.index = index;
    for (size_t i = 0; i < config.count; i++)
        if (config.members[i].id == OTHER)
            config.members[i].role = role;
    message_t append = {.kind = MESSAGE_APPEND,
                        .append = {.prev_index = index - 1, .prev_term = 1, .commit = commit}};
    entry_t entry = {.index = index, .term = 1, .kind = ENTRY_CONFIG, .config = &config};
    assert_int_equal(entries_push(&append.append.entries, &entry), 0);
    peer_comes(f, LEADER, &append);
    writes_carried_out(f);
    assert_int_equal(raft_config_committed(f->raft->core)->index, index);
}

/* The records use the real clock, so the test sets `current_ms` and `back_ms` and does not wait. */
static void a_node_records_no_change_until_it_has_caught_up(void **state) {
    static stats_t stats;
    fixture_t *f = *state;
    changes_t *changes = &f->raft->changes;
    const uint64_t in_an_hour_ms = stats_now_us(&stats) / 1000 + 3600000;
    follows(f, "own:1");
    role_change_comes(f, 2, MEMBER_VOTER, 2);
    f->raft->options.stats = &stats;

    role_change_comes(f, 3, MEMBER_LEARNER, 4); /* the node is still behind */
    assert_int_equal(changes->current_ms, 0);
    role_change_comes(f, 4, MEMBER_VOTER, 4);
    assert_int_not_equal(changes->back_ms, 0);
    changes->current_ms = changes->back_ms = in_an_hour_ms; /* it has only just come back */
    role_change_comes(f, 5, MEMBER_LEARNER, 5);
    assert_int_equal(metric_get(&stats.raft.change_count), 0);

    changes->current_ms = in_an_hour_ms;
    changes->back_ms = 0;
    role_change_comes(f, 6, MEMBER_VOTER, 6);
    assert_int_equal(metric_get(&stats.raft.change_count), 1);
}

static void subscribe_comes(fixture_t *f, bool on) {
    message_t message = {.kind = MESSAGE_SUBSCRIBE, .subscribe = {on}};
    comes(f, ACTOR_GATEWAY, &message);
    turn(f);
}

static void watched_told(fixture_t *f, bool watched) {
    message_t heartbeat = {.kind = MESSAGE_HEARTBEAT};
    fake_post_skip(&f->post);
    peer_comes(f, LEADER, &heartbeat);
    turn(f);
    message_t *answer = fake_post_find(&f->post, MESSAGE_HEARTBEAT_RESULT);
    assert_int_equal(answer->heartbeat_result.watched, watched);
}

/* At once when watches begin, then with each heartbeat; a new core knows, a new gateway has none.
 */
static void the_leader_hears_of_watches(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    turn(f);
    watched_told(f, false);
    subscribe_comes(f, true);
    assert_true(fake_post_find(&f->post, MESSAGE_HEARTBEAT_RESULT)->heartbeat_result.watched);
    watched_told(f, true);
    subscribe_comes(f, false);
    assert_null(fake_post_find(&f->post, MESSAGE_HEARTBEAT_RESULT)); /* that can wait */
    watched_told(f, false);

    subscribe_comes(f, true);
    config_t config = members_in_log();
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &config);
    watched_told(f, true);
    raft_actor_ops.neighbour(f->raft, ACTOR_GATEWAY, f->now_ms);
    watched_told(f, false);
}

/* What it tells of itself goes ahead of what it does. */
static void a_new_node_tells_whom_it_awaits(void **state) {
    fixture_t *f = *state;
    uint64_t id = is_new(f), other;
    message_raft_status_t status = status_now(f);
    assert_true(status.node == id && status.cluster == 0 && status.awaits == 0);
    assert_int_equal(members_now(f)->count, 1);
    assert_string_equal(members_now(f)->members[0].raft_addr, "own:2");
    raft_actor_await(f->raft, OTHER);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_RAFT_STATUS)->raft_status.awaits, OTHER);
    raft_actor_await(f->raft, OTHER);
    assert_null(fake_post_next(&f->post));
    raft_actor_rename(f->raft);
    assert_null(fake_post_expect(&f->post, MESSAGE_RAFT_STATUS)->config);
    uint64_t renamed = fake_post_expect(&f->post, MESSAGE_FORMAT)->format.node;
    assert_true(renamed != id);
    opened_comes(f, &(message_opened_t){.node = renamed});
    assert_true(raft_actor_wants_join(f->raft, &other) && other == renamed);
}

/* Each first member writes the first entry itself: the founder's disk may be lost before it sends
 * any. */
static void a_first_member_has_the_first_entry(void **state) {
    fixture_t *f = *state;
    config_t members = members_in_log();
    (void) is_new(f);
    fake_post_skip(&f->post);
    raft_actor_found(f->raft, &members);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_RAFT_STATUS)->raft_status.cluster, 0);
    message_t *format = fake_post_expect(&f->post, MESSAGE_FORMAT);
    assert_true(format->format.cluster && message_config(format)->index == 1);
    formatted_comes(f, &members);
    message_t *write = fake_post_find(&f->post, MESSAGE_WRITE);
    assert_int_equal(write->write.entries.count, 1);
    assert_int_equal(write->write.entries.items[0].config->count, 3);
    assert_false(raft_actor_ops.ready(f->raft));
}

static void a_node_with_peers_asks_to_join(void **state) {
    fixture_t *f = *state;
    joined(f);
    assert_null(fake_post_find(&f->post, MESSAGE_WRITE)); /* it founds nothing */
    assert_int_equal(f->post.config.count, 0);
    assert_int_equal(f->post.hint.count, 3); /* where to look for the leader */
    assert_false(raft_actor_ops.ready(f->raft));
    raft_actor_joined(f->raft, f->raft->node, 1234, &f->post.hint); /* told twice: too late */
    assert_null(fake_post_next(&f->post));
    f->now_ms += 10000;
    turn(f);
    assert_int_equal(status_now(f).role, RAFT_LEARNER);
}

/* ---- where the members are ---- */

static void members_come(fixture_t *f, uint64_t from, const config_t *config) {
    message_t message = {.kind = MESSAGE_MEMBERS, .config = config_copy(config)};
    peer_comes(f, from, &message);
}

/* A connection that could not be made is not missing for long. */
static void the_peers_are_named_again(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    turn(f);
    unsigned calls = f->post.peers_calls;
    f->now_ms += RAFT_CONNECT_MS;
    turn(f);
    assert_int_equal(f->post.peers_calls, calls + 1);
    assert_int_equal(f->post.config.count, 3);
}

/* What would name the new leader is in the log, which only that leader can send. */
static void who_is_behind_is_told_where_the_leader_is(void **state) {
    fixture_t *f = *state;
    joined(f);
    config_t config = members_told();
    config.members[config.count++] = (member_t){.id = 5000, MEMBER_VOTER, "late:1", "late:2"};
    members_come(f, 6000, &config); /* it does not say where it is itself */
    assert_int_equal(f->post.hint.count, 3);
    members_come(f, 5000, &config);
    assert_int_equal(f->post.hint.count, 4);
    assert_non_null(config_member(&f->post.hint, 5000));
    turn(f);
    fake_post_skip(&f->post);
    message_t offer = {.kind = MESSAGE_SNAPSHOT_OFFER,
                       .snapshot = {.index = 100, .snapshot_term = 1}};
    peer_comes(f, 5000, &offer);
    turn(f);
    assert_non_null(fake_post_find(&f->post, MESSAGE_SNAPSHOT_FETCH));
    message_t chunk = {.kind = MESSAGE_SNAPSHOT_CHUNK, .snapshot = {.session = 7}};
    peer_comes(f, 5000, &chunk); /* and it is trusted with a snapshot */
    assert_non_null(fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK));
}

static void the_log_knows_better_than_who_was_told(void **state) {
    fixture_t *f = *state;
    joined(f);
    config_t config = members_told();
    config.members[config.count++] = (member_t){.id = 5000, MEMBER_VOTER, "late:1", "late:2"};
    members_come(f, 5000, &config);
    assert_non_null(config_member(&f->post.hint, 5000));
    message_t append = {.kind = MESSAGE_APPEND};
    entry_t entry = {.index = 1, .term = 1, .kind = ENTRY_CONFIG, .config = &config};
    config.index = 1;
    assert_int_equal(entries_push(&append.append.entries, &entry), 0);
    peer_comes(f, 5000, &append);
    turn(f);
    assert_int_equal(f->post.config.count, 4); /* the log has come */
    assert_null(config_member(&f->post.hint, 5000));
}

/* The log of a member that was away names one that has moved since: it hears it, and would answer
 * to where nobody is. */
static void who_has_moved_is_answered_where_it_is(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    config_t told = members_told();
    strcpy(told.members[0].raft_addr, "moved:2");
    strcpy(told.members[1].raft_addr, "wrong:2"); /* where others are, the log knows */
    members_come(f, LEADER, &told);
    assert_string_equal(config_member(&f->post.config, LEADER)->raft_addr, "moved:2");
    assert_string_equal(config_member(&f->post.config, OTHER)->raft_addr, "other:2");
    members_come(f, OTHER, &f->post.config); /* has nothing new of itself to tell */
    assert_string_equal(config_member(&f->post.config, LEADER)->raft_addr, "moved:2");
    told = members_told();
    members_come(f, LEADER, &told); /* an earlier one came late, or it is back */
    assert_string_equal(config_member(&f->post.config, LEADER)->raft_addr, "lead:2");
}

/* It was added again, but only the leader can send it that entry. */
static void a_returning_node_answers_a_leader_that_has_moved(void **state) {
    fixture_t *f = *state;
    config_t config = members_told();
    config.index = 1;
    config.count--; /* its log ends with its own removal */
    assert_null(config_member(&config, NODE));
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &config);
    turn(f);
    f->now_ms += RAFT_LOST_MS; /* nobody answers at the leader's old address */
    config_t told = members_told();
    strcpy(told.members[0].raft_addr, "moved:2");
    members_come(f, LEADER, &told);
    assert_string_equal(config_member(&f->post.config, LEADER)->raft_addr, "moved:2");
}

static void a_node_that_has_moved_asks_until_the_log_says_so(void **state) {
    fixture_t *f = *state;
    follows(f, "before:1");
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_MEMBERS), 2); /* though it has a leader */
    message_t *ask = fake_post_find(&f->post, MESSAGE_ADMIN);
    assert_non_null(ask);
    assert_int_equal(ask->to, LEADER);
    assert_int_equal(ask->admin.op, ADMIN_MOVE);
    assert_int_equal(ask->admin.id, NODE);
    assert_string_equal(ask->admin.addr, "own:1");
    assert_string_equal(ask->admin.raft_addr, "own:2");
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_ADMIN));
    f->now_ms += 10000; /* no leader is heard any more: it asks all, and tells them where it is */
    turn(f);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_ADMIN), 2);
    message_t *members = fake_post_find(&f->post, MESSAGE_MEMBERS);
    assert_string_equal(config_member(message_config(members), NODE)->addr, "own:1");
}

/* The leader may have died with the entry, when nobody else had it yet. */
static void a_node_that_has_moved_asks_until_that_is_committed(void **state) {
    fixture_t *f = *state;
    follows(f, "before:1");
    message_t append = {.kind = MESSAGE_APPEND, .append = {.prev_index = 1, .prev_term = 1}};
    append.append.commit = 1;
    config_t config = members_told();
    config.index = 2;
    config.members[2].role = MEMBER_VOTER;
    entry_t entry = {.index = 2, .term = 1, .kind = ENTRY_CONFIG, .config = &config};
    assert_int_equal(entries_push(&append.append.entries, &entry), 0);
    peer_comes(f, LEADER, &append);
    writes_carried_out(f);
    fake_post_skip(&f->post);
    f->now_ms += 600;
    turn(f);
    message_t *ask = fake_post_find(&f->post, MESSAGE_ADMIN);
    assert_non_null(ask);
    assert_int_equal(ask->admin.op, ADMIN_MOVE);
    message_t heartbeat = {.kind = MESSAGE_HEARTBEAT, .heartbeat = {.commit = 2}};
    peer_comes(f, LEADER, &heartbeat);
    writes_carried_out(f);
    fake_post_skip(&f->post);
    f->now_ms += 600;
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_ADMIN));
}

/* Its log is still empty: it goes by what it was told as it joined. */
static void a_learner_that_moves_before_it_has_the_log_asks(void **state) {
    fixture_t *f = *state;
    config_t hint = members_told();
    strcpy(hint.members[2].raft_addr, "before:2");
    storage_is_there(f);
    opened_hint_comes(
        f,
        &(message_opened_t){.formatted = true, .cluster = CLUSTER, .node = NODE, .first_index = 1},
        &hint);
    fake_post_skip(&f->post);
    turn(f);
    message_t *members = fake_post_find(&f->post, MESSAGE_MEMBERS);
    assert_non_null(members);
    assert_int_equal(message_config(members)->count, 3);
    assert_string_equal(config_member(message_config(members), NODE)->raft_addr, "own:2");
    message_t *ask = fake_post_find(&f->post, MESSAGE_ADMIN);
    assert_non_null(ask);
    assert_int_equal(ask->admin.op, ADMIN_MOVE);
    assert_string_equal(ask->admin.raft_addr, "own:2");
}

static void a_leader_moves_who_asks(void **state) {
    fixture_t *f = *state;
    leads(f);
    learner_added(f);
    message_t ask = {.kind = MESSAGE_ADMIN, .admin = {.op = ADMIN_MOVE, .id = 44}};
    strcpy(ask.admin.addr, "next:1");
    strcpy(ask.admin.raft_addr, "next:2");
    message_t other = ask;
    peer_comes(f, 44, &ask);
    writes_carried_out(f);
    assert_string_equal(config_member(&f->post.config, 44)->raft_addr, "new:2");
    f->now_ms += RAFT_ELECTION_TIMEOUT_MS; /* it is heard no more where it was */
    peer_comes(f, OTHER, &other);          /* handed on by another member */
    writes_carried_out(f);
    assert_string_equal(config_member(&f->post.config, 44)->raft_addr, "next:2");
    assert_null(fake_post_find(&f->post, MESSAGE_ADMIN_RESULT));
}

static void move_asked(fixture_t *f, uint64_t id, uint64_t boot) {
    message_t ask = {.kind = MESSAGE_ADMIN, .admin = {.op = ADMIN_MOVE, .id = id, .token = boot}};
    strcpy(ask.admin.addr, "copy:1");
    strcpy(ask.admin.raft_addr, "copy:2");
    peer_comes(f, OTHER, &ask);
}

/* What a node is told that is no member, though it says so. */
static const message_t *refusal_expected(fixture_t *f, uint64_t id, uint64_t boot) {
    f->now_ms += RAFT_STATUS_MS;
    turn(f);
    turn(f);
    const message_t *told = fake_post_find(&f->post, MESSAGE_MEMBERS);
    while (told && told->to != raft_claimant_id(id))
        told = fake_post_find(&f->post, MESSAGE_MEMBERS);
    assert_non_null(told);
    assert_int_equal(told->to_boot, boot);
    return told;
}

static void a_copy_is_told_and_kept_out(void **state) {
    fixture_t *f = *state;
    leads(f);
    learner_added(f);
    move_asked(f, 44, 5000);
    for (unsigned round = 1; round < 3; round++) { /* the member is still where it was */
        f->now_ms += RAFT_STATUS_MS;
        turn(f);
        message_t answer = {.kind = MESSAGE_HEARTBEAT_RESULT, .heartbeat_result = {.round = round}};
        peer_comes(f, 44, &answer);
    }
    fake_post_skip(&f->post);
    move_asked(f, 44, 5000);
    const message_t *told = refusal_expected(f, 44, 5000);
    assert_string_equal(config_member(message_config(told), 44)->raft_addr, "new:2");
    assert_non_null(strstr(status_now(f).problem, "copy:2"));
    for (unsigned i = 0; i < 100; i++) { /* it has gone, and the member is not named in its place */
        f->now_ms += RAFT_STATUS_MS;
        turn(f);
        assert_null(strstr(status_now(f).problem, "new:2"));
    }
    assert_string_equal(status_now(f).problem, "");
}

/* While somebody led, the member had nothing to answer: it is not gone for that. */
static void who_was_asked_nothing_keeps_its_place(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    raft_actor_ops.peer_event(f->raft, LEADER, true, f->now_ms);
    raft_actor_ops.peer_event(f->raft, OTHER, true, f->now_ms);
    for (unsigned i = 0; i < 40; i++) {
        f->now_ms += 100;
        message_t heartbeat = {.kind = MESSAGE_HEARTBEAT};
        peer_comes(f, LEADER, &heartbeat);
        turn(f);
    }
    raft_actor_ops.peer_event(f->raft, LEADER, false, f->now_ms);
    config_t config = members_in_log();
    strcpy(config.members[1].raft_addr, "copy:2");
    members_come(f, OTHER, &config);
    assert_string_equal(config_member(&f->post.config, OTHER)->raft_addr, "other:2");
    f->now_ms += 3000; /* asked for its vote, and silent */
    members_come(f, OTHER, &config);
    assert_string_equal(config_member(&f->post.config, OTHER)->raft_addr, "copy:2");
}

/* The leader has found the copy out by its messages, before the copy has asked to move. */
static void a_copy_without_an_address_does_not_get_the_member_blamed(void **state) {
    fixture_t *f = *state;
    leads(f);
    learner_added(f);
    for (unsigned round = 1; round < 4; round++) {
        (void) raft_clone_check(f->raft->core, 44, 5000);
        f->now_ms += RAFT_STATUS_MS;
        turn(f);
        message_t answer = {.kind = MESSAGE_HEARTBEAT_RESULT, .heartbeat_result = {.round = round}};
        peer_comes(f, 44, &answer);
    }
    assert_non_null(strstr(status_now(f).problem, "the node that has started later"));
    move_asked(f, 44, 5000);
    f->now_ms += RAFT_STATUS_MS;
    turn(f);
    assert_non_null(strstr(status_now(f).problem, "the node at copy:2"));
}

static void a_copy_of_the_leader_is_told(void **state) {
    fixture_t *f = *state;
    leads(f);
    fake_post_skip(&f->post);
    move_asked(f, NODE, 5000);
    assert_non_null(config_member(message_config(refusal_expected(f, NODE, 5000)), NODE));
    assert_string_equal(config_member(&f->post.config, NODE)->raft_addr, "own:2");
}

static void who_was_removed_is_told_so(void **state) {
    fixture_t *f = *state;
    leads(f);
    fake_post_skip(&f->post);
    move_asked(f, 45, 5000);
    assert_null(config_member(message_config(refusal_expected(f, 45, 5000)), 45));
    assert_string_equal(status_now(f).problem, "");
}

static void refusal_comes(fixture_t *f, uint64_t boot, const config_t *config) {
    message_t refusal = {.kind = MESSAGE_MEMBERS,
                         .cluster = CLUSTER,
                         .from = LEADER,
                         .to = raft_claimant_id(NODE),
                         .to_boot = boot,
                         .config = config_copy(config)};
    comes(f, ACTOR_NONE, &refusal);
    turn(f);
}

static void a_copy_takes_no_part(void **state) {
    fixture_t *f = *state;
    config_t config = members_in_log();
    follows(f, "own:1");
    refusal_comes(f, 1, &config); /* of an earlier life */
    assert_string_equal(status_now(f).problem, "");
    refusal_comes(f, raft_actor_boot(f->raft), &config);
    assert_non_null(strstr(status_now(f).problem, "copy"));
    fake_post_skip(&f->post);
    message_t vote = {.kind = MESSAGE_VOTE, .term = 9, .vote = {.last_index = 90, .last_term = 8}};
    peer_comes(f, OTHER, &vote);
    storage_is_there(f);
    f->now_ms += 10000;
    turn(f);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_ADMIN)->to, LEADER); /* it can be told of */
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_ADMIN)->to, OTHER);
    assert_null(fake_post_next(&f->post));
}

static void who_hears_no_leader_asks_whether_it_is_a_member(void **state) {
    fixture_t *f = *state;
    config_t config = members_in_log();
    config.count = 2; /* without this node */
    follows(f, "own:1");
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_ADMIN), 0);
    refusal_comes(f, raft_actor_boot(f->raft), &config); /* the leader knows better */
    assert_string_equal(status_now(f).problem, "");
    f->now_ms += RAFT_LOST_MS;
    turn(f);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_ADMIN), 2);
    refusal_comes(f, raft_actor_boot(f->raft), &config);
    assert_non_null(strstr(status_now(f).problem, "removed"));
    message_t heartbeat = {.kind = MESSAGE_HEARTBEAT, .term = 9};
    peer_comes(f, LEADER, &heartbeat);
    turn(f);
    assert_string_equal(status_now(f).problem, "");
}

/* Cluster 5000 has, or had, its member 6 at `raft_addr`. */
static void called_as_a_member(fixture_t *f, const char *raft_addr, bool by_leader) {
    message_t heartbeat = {.kind = MESSAGE_HEARTBEAT, .cluster = 5000, .from = 7, .to = 6};
    message_t members = {.kind = MESSAGE_MEMBERS, .cluster = 5000, .from = 7, .to = 6};
    config_t config = {.count = 2};
    config.members[0] = (member_t){.id = 6, MEMBER_VOTER, "own:1", ""};
    config.members[1] = (member_t){.id = 7, MEMBER_VOTER, "caller:1", "caller:2"};
    strcpy(config.members[0].raft_addr, raft_addr);
    members.config = config_copy(&config);
    if (by_leader)
        comes(f, ACTOR_NONE, &heartbeat);
    comes(f, ACTOR_NONE, &members);
    turn(f);
}

static void who_founded_an_unused_cluster_joins_the_first(void **state) {
    fixture_t *f = *state;
    uint64_t id;
    leads(f);
    called_as_a_member(f, "own:2", true);
    const message_t *format = fake_post_find(&f->post, MESSAGE_FORMAT);
    assert_non_null(format);
    assert_int_equal(format->format.cluster, 0);
    storage_is_there(f); /* with an empty home, which keeps whom to join */
    opened_hint_comes(f, &(message_opened_t){0}, message_config(format));
    format = fake_post_find(&f->post, MESSAGE_FORMAT);
    assert_non_null(format);
    assert_true(format->format.cluster == 0 && format->format.node);
    opened_hint_comes(f, &(message_opened_t){.node = format->format.node}, message_config(format));
    assert_true(raft_actor_wants_join(f->raft, &id));
    assert_int_equal(raft_actor_callers(f->raft)->count, 1);
    assert_string_equal(raft_actor_callers(f->raft)->members[0].addr, "caller:1");
}

static void who_gave_its_cluster_up_founds_none_after_a_restart(void **state) {
    fixture_t *f = *state;
    const config_t callers = {.count = 1, .members = {{.id = LEADER, MEMBER_VOTER, "a:1", "a:2"}}};
    uint64_t id;
    storage_is_there(f);
    opened_hint_comes(f, &(message_opened_t){.node = NODE}, &callers);
    assert_true(raft_actor_wants_join(f->raft, &id));
    assert_string_equal(raft_actor_callers(f->raft)->members[0].addr, "a:1");
}

/* Storage knows better whether somebody has used it. */
static void a_home_that_is_not_given_up_is_told_of(void **state) {
    fixture_t *f = *state;
    leads(f);
    called_as_a_member(f, "own:2", true);
    opened_empty_comes(f);
    writes_carried_out(f);
    called_as_a_member(f, "own:2", true);
    assert_non_null(strstr(status_now(f).problem, "--peer caller:1"));
}

static void who_founded_a_second_cluster_ends_it(void **state) {
    fixture_t *f = *state;
    leads(f);
    propose_comes(f, ACTOR_GATEWAY, 102, 1);
    called_as_a_member(f, "own:2", false); /* what is left of a cluster without a leader */
    called_as_a_member(f, "elsewhere:2", true);
    assert_true(raft_actor_ops.ready(f->raft));
    called_as_a_member(f, "own:2", true);
    assert_false(raft_actor_ops.ready(f->raft));
    assert_non_null(strstr(status_now(f).problem, "--peer caller:1"));
}

static void restored_leads(fixture_t *f, bool confirmed) {
    storage_is_there(f);
    opened_comes(f, &(message_opened_t){.formatted = true,
                                        .cluster = CLUSTER,
                                        .node = NODE,
                                        .first_index = 1,
                                        .restored = true,
                                        .confirmed = confirmed});
    writes_carried_out(f);
}

static void a_restored_node_does_not_serve_while_it_is_called(void **state) {
    fixture_t *f = *state;
    restored_leads(f, false);
    for (unsigned calls = 0; calls < 3; calls++) {
        called_as_a_member(f, "own:2", true);
        assert_false(raft_actor_ops.ready(f->raft));
        assert_non_null(strstr(status_now(f).problem, "confirm-restore"));
        f->now_ms += RAFT_FOREIGN_MS - 1;
        turn(f);
        assert_null(fake_post_find(&f->post, MESSAGE_OPEN));
    }
    f->now_ms++;
    turn(f);
    assert_non_null(fake_post_find(&f->post, MESSAGE_OPEN));
    assert_string_equal(status_now(f).problem, "");
}

static void a_restored_node_does_not_serve_beside_another(void **state) {
    fixture_t *f = *state;
    restored_leads(f, false);
    raft_actor_met_other_cluster(f->raft, "survivor:1", 5000, false, f->now_ms);
    assert_true(raft_actor_ops.ready(f->raft));
    for (unsigned answers = 0; answers < 3; answers++) {
        raft_actor_met_other_cluster(f->raft, "restored:1", 6000, true, f->now_ms);
        assert_false(raft_actor_ops.ready(f->raft));
        assert_non_null(strstr(status_now(f).problem, "restored:1"));
        assert_true(status_now(f).restored_alone);              /* so the peer stops too */
        assert_int_equal(raft_actor_cluster(f->raft), CLUSTER); /* so it keeps asking */
        f->now_ms += RAFT_FOREIGN_MS - 1;
        turn(f);
        assert_null(fake_post_find(&f->post, MESSAGE_OPEN));
    }
    raft_actor_met_other_cluster(f->raft, "survivor:1", 5000, false, f->now_ms++);
    turn(f);
    assert_non_null(fake_post_find(&f->post, MESSAGE_OPEN));
}

static void a_node_that_was_not_restored_serves_beside_one_that_was(void **state) {
    fixture_t *f = *state;
    leads(f);
    raft_actor_met_other_cluster(f->raft, "restored:1", 6000, true, f->now_ms);
    assert_true(raft_actor_ops.ready(f->raft));
    assert_false(status_now(f).restored_alone);
}

static void a_confirmed_restore_serves_on(void **state) {
    fixture_t *f = *state;
    restored_leads(f, true);
    called_as_a_member(f, "own:2", true);
    assert_true(raft_actor_ops.ready(f->raft));
    assert_string_equal(status_now(f).problem, "");
}

static void who_has_other_voters_serves_on_and_tells(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    called_as_a_member(f, "own:2", true);
    assert_true(raft_actor_ops.ready(f->raft));
    assert_non_null(strstr(status_now(f).problem, "cluster 5000"));
}

/* ---- forks ---- */

/* LEADER calls in `term`, and tells a membership from entry `index` in which `voters` vote. */
static void called_by_own_cluster(fixture_t *f, uint64_t term, uint64_t index, size_t voters) {
    message_t heartbeat = {.kind = MESSAGE_HEARTBEAT, .term = term};
    message_t members = {.kind = MESSAGE_MEMBERS, .term = term};
    config_t config = members_in_log();
    config.index = index;
    for (size_t i = voters; i < config.count; i++)
        config.members[i].role = MEMBER_LEARNER;
    members.config = config_copy(&config);
    fake_post_skip(&f->post);
    peer_comes(f, LEADER, &heartbeat);
    peer_comes(f, LEADER, &members);
}

static void stopped_for_good(fixture_t *f) {
    const message_t *clock = fake_post_find(&f->post, MESSAGE_CLOCK);
    assert_true(clock && clock->clock.doubt == RAFT_DOUBT_FORKED);
    assert_null(f->raft->core);
    assert_non_null(strstr(status_now(f).problem, "history differs"));
}

static void an_only_voter_stops_for_a_leader_of_its_cluster(void **state) {
    fixture_t *f = *state;
    leads(f);
    called_by_own_cluster(f, 9, 20, 1); /* a restored node, which has no quorum to show */
    called_by_own_cluster(f, 9, 1, 3);  /* a membership that is no later than its own */
    assert_true(raft_actor_ops.ready(f->raft));
    assert_int_equal(raft_term(f->raft->core), 1);
    called_by_own_cluster(f, 9, 20, 3);
    stopped_for_good(f);
}

/* LEADER, in term 9, contradicts the committed entry 1, and then sends heartbeats for `ms`. */
static void contradicted(fixture_t *f, uint64_t ms) {
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_APPEND, .term = 9, .append = {1, 2}});
    for (const uint64_t end_ms = f->now_ms + ms; f->now_ms < end_ms; f->now_ms += 100)
        peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_HEARTBEAT, .term = 9});
}

static void a_contradicted_follower_stops_if_that_leader_has_a_quorum(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_HEARTBEAT, .heartbeat = {.commit = 1}});
    contradicted(f, 2 * (uint64_t) RAFT_ELECTION_TIMEOUT_MS);
    called_by_own_cluster(f, 9, 20, 1);
    assert_false(raft_actor_ops.ready(f->raft));
    assert_non_null(f->raft->core);
    assert_non_null(strstr(status_now(f).problem, "contradicts"));
    called_by_own_cluster(f, 9, 20, 3);
    stopped_for_good(f);
}

static void a_leader_without_a_quorum_stops_no_contradicted_follower(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_HEARTBEAT, .heartbeat = {.commit = 1}});
    contradicted(f, RAFT_ELECTION_TIMEOUT_MS);
    called_by_own_cluster(f, 9, 20, 3);
    assert_non_null(f->raft->core);
    assert_non_null(strstr(status_now(f).problem, "contradicts"));
}

static void a_copy_names_accept_loss_once_a_refused_leader_is_silent(void **state) {
    fixture_t *f = *state;
    const config_t config = members_in_log();
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1, .doubt = RAFT_DOUBT_COPY},
                     &config);
    f->now_ms += RAFT_ELECTION_TIMEOUT_MS; /* at first, a copy follows no leader */
    contradicted(f, RAFT_ELECTION_TIMEOUT_MS);
    assert_non_null(strstr(status_now(f).problem, "contradicts"));
    for (unsigned turns = 0; turns < 3; turns++, f->now_ms += RAFT_LOST_MS)
        turn(f);
    assert_non_null(strstr(status_now(f).problem, "accept-loss"));
}

static void a_forked_node_does_not_start_again(void **state) {
    fixture_t *f = *state;
    const config_t config = members_in_log();
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .doubt = RAFT_DOUBT_FORKED}, &config);
    turn(f);
    assert_null(f->raft->core);
    assert_non_null(strstr(status_now(f).problem, "history differs"));
}

/* Who has moved may not know the leader at all. */
static void a_follower_hands_on_who_has_moved(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    fake_post_skip(&f->post);
    message_t ask = {.kind = MESSAGE_ADMIN, .admin = {.op = ADMIN_MOVE, .id = OTHER}};
    strcpy(ask.admin.addr, "new:1");
    strcpy(ask.admin.raft_addr, "new:2");
    message_t again = ask;
    peer_comes(f, OTHER, &ask);
    message_t *passed = fake_post_expect(&f->post, MESSAGE_ADMIN);
    assert_int_equal(passed->to, LEADER);
    assert_int_equal(passed->admin.id, OTHER);
    assert_string_equal(passed->admin.raft_addr, "new:2");
    peer_comes(f, LEADER, &again); /* once is enough: not from follower to follower */
    assert_null(fake_post_next(&f->post));
}

static void a_leader_tells_the_silent_where_it_is(void **state) {
    fixture_t *f = *state;
    leads(f);
    learner_added(f);
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_MEMBERS)); /* it may just not have answered yet */
    f->now_ms += RAFT_ELECTION_TIMEOUT_MS;
    turn(f);
    message_t *told = fake_post_find(&f->post, MESSAGE_MEMBERS);
    assert_non_null(told);
    assert_int_equal(told->to, 44);
    assert_int_equal(message_config(told)->count, 2);
    fake_post_skip(&f->post);
    message_t answer = {.kind = MESSAGE_HEARTBEAT_RESULT};
    peer_comes(f, 44, &answer);
    f->now_ms += RAFT_ELECTION_TIMEOUT_MS - 1;
    turn(f);
    assert_null(fake_post_find(&f->post, MESSAGE_MEMBERS));
    f->now_ms += RAFT_ELECTION_TIMEOUT_MS;
    turn(f);
    assert_non_null(fake_post_find(&f->post, MESSAGE_MEMBERS));
}

static void offer_comes(fixture_t *f) {
    message_t message = {.kind = MESSAGE_SNAPSHOT_OFFER,
                         .snapshot = {.index = 100, .snapshot_term = 1}};
    peer_comes(f, LEADER, &message);
    turn(f);
}

static void chunk_comes(fixture_t *f, uint64_t from, uint64_t session, uint64_t chunk, int code) {
    message_t message = {.kind = MESSAGE_SNAPSHOT_CHUNK,
                         .snapshot = {.session = session, .chunk = chunk, .code = code}};
    if (!code) {
        message.snapshot.index = 100;
        message.snapshot.snapshot_term = 1;
        config_t config = members_told();
        message.config = config_copy(&config);
        message.snapshot.payload = payload_copy("bytes", 5);
    }
    peer_comes(f, from, &message);
}

static void staged_comes(fixture_t *f, uint64_t session, uint64_t chunk, bool last, int code) {
    message_t message = {
        .kind = MESSAGE_SNAPSHOT_STAGED,
        .snapshot = {.session = session, .chunk = chunk, .last = last, .code = code}};
    comes(f, ACTOR_STORAGE, &message);
}

static void fetch_expected(fixture_t *f, uint64_t session, uint64_t chunk) {
    message_t *fetch = fake_post_find(&f->post, MESSAGE_SNAPSHOT_FETCH);
    assert_non_null(fetch);
    assert_int_equal(fetch->to, LEADER);
    assert_int_equal(fetch->snapshot.session, session);
    assert_int_equal(fetch->snapshot.chunk, chunk);
}

static void a_snapshot_is_pulled_chunk_by_chunk(void **state) {
    fixture_t *f = *state;
    joined(f);
    fake_post_skip(&f->post);
    offer_comes(f);
    fetch_expected(f, 0, 0);
    chunk_comes(f, OTHER, 6, 0, 0);  /* of somebody else */
    chunk_comes(f, LEADER, 6, 1, 0); /* not the one asked for */
    assert_null(fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK));
    chunk_comes(f, LEADER, 6, 0, 0);
    message_t *chunk = fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK);
    assert_non_null(chunk);
    assert_int_equal(chunk->actor, ACTOR_RAFT);
    assert_int_equal(chunk->snapshot.session, 6);
    staged_comes(f, 6, 0, false, 0);
    fetch_expected(f, 6, 1);
    chunk_comes(f, LEADER, 7, 1, 0); /* another session */
    assert_null(fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK));
    f->now_ms += 999;
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 0);
    f->now_ms += 1; /* no answer for a second */
    turn(f);
    fetch_expected(f, 6, 1);
    chunk_comes(f, LEADER, 6, 1, 0);
    fake_post_skip(&f->post);
    staged_comes(f, 6, 1, true, 0); /* installed: the log begins anew */
    fake_post_expect(&f->post, MESSAGE_OPEN);
    assert_false(raft_actor_ops.ready(f->raft));
    f->now_ms += 5000;
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 0);
}

static void a_pull_outlasts_its_leader_while_chunks_come(void **state) {
    fixture_t *f = *state;
    const message_t offer = {
        .kind = MESSAGE_SNAPSHOT_OFFER, .term = 9, .snapshot = {.index = 100, .snapshot_term = 1}};
    joined(f);
    raft_actor_ops.peer_event(f->raft, LEADER, true, f->now_ms);
    offer_comes(f);
    f->now_ms += RAFT_PULL_STALL_MS; /* the link is slow from the start */
    for (uint64_t chunk = 0; chunk < 5; chunk++) {
        if (chunk == 2) /* a long transfer also waits for a sender that is cut off */
            raft_actor_ops.peer_event(f->raft, LEADER, false, f->now_ms);
        chunk_comes(f, LEADER, 6, chunk, 0);
        staged_comes(f, 6, chunk, false, 0);
        f->now_ms += RAFT_PULL_STALL_MS - 1;
        peer_comes(f, OTHER, (message_t[]){offer});
        turn(f);
        comes(f, ACTOR_STORAGE, &(message_t){.kind = MESSAGE_SNAPSHOT_FETCH}); /* for a repair */
        assert_int_equal(f->raft->pull.from, LEADER);
    }
    f->now_ms += 1000; /* until an offer counts again */
    peer_comes(f, OTHER, (message_t[]){offer});
    turn(f);
    assert_int_equal(f->raft->pull.from, OTHER);
}

static void a_short_pull_turns_to_the_new_leader_if_its_sender_is_gone(void **state) {
    fixture_t *f = *state;
    message_t offer = {
        .kind = MESSAGE_SNAPSHOT_OFFER, .term = 9, .snapshot = {.index = 100, .snapshot_term = 1}};
    joined(f);
    raft_actor_ops.peer_event(f->raft, LEADER, true, f->now_ms);
    offer_comes(f);
    chunk_comes(f, LEADER, 6, 0, 0);
    raft_actor_ops.peer_event(f->raft, LEADER, false, f->now_ms);
    f->now_ms = f->raft->pull.begun_ms + RAFT_PULL_STALL_MS - 1;
    staged_comes(f, 6, 0, false, 0);
    assert_int_equal(f->raft->pull.stored_ms, f->now_ms);
    peer_comes(f, OTHER, &offer);
    turn(f);
    assert_int_equal(f->raft->pull.from, OTHER);
}

/* Its connection stays up. A quorum that needs this node must still write within 3 s. */
static void a_short_pull_waits_only_briefly_for_a_sender_that_stands_still(void **state) {
    fixture_t *f = *state;
    const message_t offer = {
        .kind = MESSAGE_SNAPSHOT_OFFER, .term = 9, .snapshot = {.index = 100, .snapshot_term = 1}};
    joined(f);
    raft_actor_ops.peer_event(f->raft, LEADER, true, f->now_ms);
    offer_comes(f);
    chunk_comes(f, LEADER, 6, 0, 0);
    staged_comes(f, 6, 0, false, 0);
    assert_true(raft_pull_advances(f->raft, f->now_ms + RAFT_PULL_RETRY_MS - 1));
    f->now_ms += RAFT_PULL_RETRY_MS;
    peer_comes(f, OTHER, (message_t[]){offer});
    turn(f);
    assert_int_equal(f->raft->pull.from, OTHER);
}

/* A node that pulls is not sound, so a fleet would never promote it. */
static void a_pull_ends_if_only_a_former_leader_could_answer(void **state) {
    fixture_t *f = *state;
    joined(f);
    offer_comes(f);
    assert_false(raft_sound(f->raft));
    f->now_ms += RAFT_PULL_RETRY_MS;
    peer_comes(f, OTHER, &(message_t){.kind = MESSAGE_HEARTBEAT, .term = 9});
    turn(f);
    assert_true(raft_sound(f->raft));
}

static void a_damaged_follower_only_finishes_its_transfers(void **state) {
    fixture_t *f = *state;
    message_t made = {.kind = MESSAGE_SNAPSHOT_CHUNK, .snapshot = {.peer = OTHER, .session = 6}};
    follows(f, "own:1");
    raft_damage_set(f->raft, DAMAGE_DATA_LOST);
    fake_post_skip(&f->post);
    peer_comes(f, OTHER, &(message_t){.kind = MESSAGE_SNAPSHOT_FETCH});
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 0);
    assert_int_equal(fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK)->snapshot.code, DRAX_EAGAIN);
    comes(f, ACTOR_STORAGE, &made); /* as it had asked for while it led */
    fake_post_skip(&f->post);
    peer_comes(f, OTHER, &(message_t){.kind = MESSAGE_SNAPSHOT_FETCH, .snapshot = {.session = 6}});
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_CHUNK), 1);
}

/* Without a response, the peer would ignore the new leader's offers until its pull has stalled. */
static void a_follower_says_that_it_has_forgotten_a_transfer(void **state) {
    fixture_t *f = *state;
    message_t wanted = {.kind = MESSAGE_SNAPSHOT_FETCH, .snapshot = {.session = 6, .chunk = 1}};
    message_t unknown = {
        .kind = MESSAGE_SNAPSHOT_CHUNK,
        .snapshot = {.peer = OTHER, .session = 6, .chunk = 1, .code = DRAX_ENOTFOUND}};
    follows(f, "own:1");
    raft_damage_set(f->raft, DAMAGE_UNREADABLE); /* so it would begin no new one */
    fake_post_skip(&f->post);
    peer_comes(f, OTHER, &wanted);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 1);
    comes(f, ACTOR_STORAGE, &unknown);
    const message_t *chunk = fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK);
    assert_non_null(chunk);
    assert_int_equal(chunk->to, OTHER);
    assert_int_equal(chunk->snapshot.code, DRAX_ENOTFOUND);
}

/* Opens the log of a node that may have lost data. Returns whether it answers the leader. */
static bool answers_after_opening(fixture_t *f) {
    config_t config = members_told();
    config.index = 1;
    opened_log_comes(f, (message_opened_t){.last_index = 1, .doubt = RAFT_DOUBT_POWER}, &config);
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_HEARTBEAT});
    turn(f);
    return fake_post_find(&f->post, MESSAGE_HEARTBEAT_RESULT) != NULL;
}

/* Otherwise a leader that needs this node for its quorum would step down. */
static void a_snapshot_does_not_renew_the_wait_for_leaders(void **state) {
    fixture_t *f = *state;
    storage_is_there(f);
    assert_false(answers_after_opening(f));
    f->now_ms += RAFT_ELECTION_TIMEOUT_MS;
    staged_comes(f, 6, 0, true, 0);
    assert_true(answers_after_opening(f));
    storage_is_there(f); /* it has restarted, and may have lost a vote again */
    assert_false(answers_after_opening(f));
}

static void chunk_staged(fixture_t *f, uint64_t chunk) {
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_SNAPSHOT_CHUNK)->snapshot.chunk, chunk);
    staged_comes(f, 6, chunk, false, 0);
}

/* While storage takes some, others are on their way; what is lost is asked for again. */
static void several_chunks_are_under_way(void **state) {
    fixture_t *f = *state;
    joined(f);
    message_t heartbeat = {.kind = MESSAGE_HEARTBEAT};
    peer_comes(f, LEADER, &heartbeat);
    turn(f);
    fake_post_skip(&f->post);
    offer_comes(f);
    fetch_expected(f, 0, 0);
    chunk_comes(f, LEADER, 6, 0, 0);
    chunk_staged(f, 0);
    fetch_expected(f, 6, 1);
    fetch_expected(f, 6, 2);
    chunk_comes(f, LEADER, 6, 1, 0);
    chunk_comes(f, LEADER, 6, 2, 0);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_SNAPSHOT_CHUNK)->snapshot.chunk, 1);
    fetch_expected(f, 6, 3);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_SNAPSHOT_CHUNK)->snapshot.chunk, 2);
    fetch_expected(f, 6, 4);
    assert_null(fake_post_next(&f->post));
    staged_comes(f, 6, 1, false, 0);
    staged_comes(f, 6, 2, false, 0);
    fetch_expected(f, 6, 5);
    fetch_expected(f, 6, 6);
    chunk_comes(f, LEADER, 6, 4, 0); /* 3 is lost */
    assert_null(fake_post_next(&f->post));
    f->now_ms += RAFT_PULL_RETRY_MS;
    turn(f);
    fetch_expected(f, 6, 3);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 0);
    f->now_ms += 2 * RAFT_PULL_RETRY_MS - 1; /* it may be slow */
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 0);
    fake_post_skip(&f->post);
    chunk_comes(f, LEADER, 6, 3, 0);
    chunk_staged(f, 3);
}

/* A leader that came after all that this node has heard of: its snapshot is the only way to hear
 * more.
 */
static void a_snapshot_of_an_unknown_leader_is_taken(void **state) {
    fixture_t *f = *state;
    joined(f);
    fake_post_skip(&f->post);
    message_t offer = {.kind = MESSAGE_SNAPSHOT_OFFER,
                       .snapshot = {.index = 100, .snapshot_term = 1}};
    peer_comes(f, 5000, &offer);
    turn(f);
    message_t *fetch = fake_post_find(&f->post, MESSAGE_SNAPSHOT_FETCH);
    assert_int_equal(fetch->to, 5000);
    chunk_comes(f, 5001, 6, 0, 0); /* of nobody */
    assert_null(fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK));
    chunk_comes(f, 5000, 6, 0, 0);
    assert_non_null(fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK));
}

static void a_failed_snapshot_begins_again_when_offered(void **state) {
    fixture_t *f = *state;
    joined(f);
    fake_post_skip(&f->post);
    offer_comes(f);
    fetch_expected(f, 0, 0);
    chunk_comes(f, LEADER, 6, 0, 0);
    fetch_expected(f, 6, 1);
    staged_comes(f, 6, 0, false, DRAX_ECORRUPT);
    f->now_ms += 2000;
    offer_comes(f);
    fetch_expected(f, 0, 0);
    chunk_comes(f, LEADER, 0, 0, DRAX_EAGAIN); /* the leader has none to give */
    fake_post_skip(&f->post);
    f->now_ms += 1500;
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 0);
    offer_comes(f);
    fetch_expected(f, 0, 0);
}

/* No time passes here, so neither request is a retry after a timeout. */
static void a_snapshot_is_resumed_when_its_sender_is_elected_again(void **state) {
    fixture_t *f = *state;
    joined(f);
    offer_comes(f);
    fetch_expected(f, 0, 0);
    chunk_comes(f, LEADER, 6, 0, 0);
    staged_comes(f, 6, 0, false, 0);
    fetch_expected(f, 6, 1);
    fetch_expected(f, 6, 2);
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_HEARTBEAT, .term = 2});
    turn(f);
    fetch_expected(f, 6, 1);
    fake_post_skip(&f->post);
    chunk_comes(f, LEADER, 6, 1, DRAX_ENOTFOUND); /* it has restarted, and forgotten the transfer */
    fetch_expected(f, 0, 0);
}

static void state_wanted_comes(fixture_t *f) {
    message_t message = {.kind = MESSAGE_SNAPSHOT_FETCH};
    comes(f, ACTOR_STORAGE, &message);
}

/* Storage asks for it again and again, though the log may lack nothing. */
static void a_lost_state_is_pulled_from_the_leader(void **state) {
    fixture_t *f = *state;
    state_wanted_comes(f); /* before there is a core */
    follows(f, "c:1");
    fake_post_skip(&f->post);
    state_wanted_comes(f);
    fetch_expected(f, 0, 0);
    chunk_comes(f, LEADER, 6, 0, 0);
    staged_comes(f, 6, 0, false, 0);
    fetch_expected(f, 6, 1);
    fetch_expected(f, 6, 2);
    state_wanted_comes(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 0); /* it goes on */
    staged_comes(f, 6, 1, false, DRAX_EEXIST);                                /* too old */
    state_wanted_comes(f);
    fetch_expected(f, 0, 0);
}

static void a_snapshot_is_asked_for_once_there_is_a_way(void **state) {
    fixture_t *f = *state;
    follows(f, "c:1");
    state_wanted_comes(f);
    fake_post_skip(&f->post);
    raft_actor_ops.peer_event(f->raft, OTHER, true, f->now_ms);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 0);
    raft_actor_ops.peer_event(f->raft, LEADER, true, f->now_ms);
    fetch_expected(f, 0, 0);
}

static void a_lost_state_is_not_asked_of_oneself(void **state) {
    fixture_t *f = *state;
    leads(f);
    state_wanted_comes(f);
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 0);
}

/* ---- stopping ---- */

static void a_single_leader_stops_after_a_turn(void **state) {
    fixture_t *f = *state;
    leads(f);
    assert_false(raft_actor_ops.stopped(f->raft));
    raft_actor_ops.stop(f->raft, f->now_ms);
    turn(f);
    assert_true(raft_actor_ops.stopped(f->raft));
}

static void who_does_not_lead_stops_at_once(void **state) {
    fixture_t *f = *state;
    joined(f);
    raft_actor_ops.stop(f->raft, f->now_ms);
    assert_true(raft_actor_ops.stopped(f->raft));
}

/* ---- digests ---- */

static void digest_told(fixture_t *f, uint64_t index, uint64_t digest) {
    message_t message = {.kind = MESSAGE_DIGEST, .digest = {index, digest}};
    comes(f, ACTOR_STORAGE, &message);
}

static void damage_told(fixture_t *f, damage_kind_t kind) {
    comes(f, ACTOR_STORAGE, &(message_t){.kind = MESSAGE_DAMAGE, .damage = {.kind = kind}});
}

static void digest_asked(fixture_t *f, uint64_t digest_of, uint64_t index, uint64_t digest) {
    message_t heartbeat = {.kind = MESSAGE_HEARTBEAT,
                           .heartbeat = {.digest_of = digest_of, .agreed = {index, digest}}};
    peer_comes(f, LEADER, &heartbeat);
    turn(f);
}

/* A follower tells its digest where the leader asks, and hears what a majority has: if that is
 * another one, so does its storage. */
static void a_state_that_differs_is_found_out(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    turn(f);
    digest_told(f, 64, 5);
    digest_told(f, 128, 7);
    fake_post_skip(&f->post);
    digest_asked(f, 64, 0, 0);
    message_digest_t told =
        fake_post_find(&f->post, MESSAGE_HEARTBEAT_RESULT)->heartbeat_result.digest;
    assert_int_equal(told.index, 64);
    assert_int_equal(told.digest, 5);
    digest_asked(f, 192, 64, 5); /* not there yet, and equal */
    assert_int_equal(
        fake_post_find(&f->post, MESSAGE_HEARTBEAT_RESULT)->heartbeat_result.digest.index, 0);
    fake_post_skip(&f->post);
    digest_asked(f, 192, 256, 9); /* of a state that it has not come to */
    assert_null(fake_post_find(&f->post, MESSAGE_DIGEST));
    digest_asked(f, 192, 128, 8);
    const message_t *differs = fake_post_find(&f->post, MESSAGE_DIGEST);
    assert_non_null(differs);
    assert_int_equal(differs->digest.index, 128);
    assert_int_equal(differs->digest.digest, 8);
}

/* How often the node begins to pull a snapshot in this many seconds, if each pull fails. */
static unsigned repairs_count(fixture_t *f, unsigned seconds, bool has_leader) {
    unsigned count = 0;
    for (unsigned second = 0; second < seconds; second++) {
        f->now_ms += 1000;
        if (has_leader)
            digest_asked(f, 0, 0, 0);
        fake_post_skip(&f->post);
        state_wanted_comes(f);
        count += fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH) != 0;
        chunk_comes(f, LEADER, 0, 0, DRAX_EUNSOUND);
    }
    return count;
}

static void only_failed_repairs_delay_the_next_one(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    damage_told(f, DAMAGE_UNREADABLE);
    f->now_ms += 2 * RAFT_ELECTION_TIMEOUT_MS;
    assert_int_equal(repairs_count(f, 100, false), 0);
    assert_int_equal(repairs_count(f, 2, true), 2);
    (void) repairs_count(f, 100, true);
    assert_int_equal(repairs_count(f, 90, true), 3);
    damage_told(f, DAMAGE_STALLED); /* it no longer serves */
    assert_int_equal(repairs_count(f, 5, true), 5);
}

static void a_follower_says_that_no_state_has_a_majority(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    turn(f);
    digest_told(f, 64, 5);
    fake_post_skip(&f->post);
    digest_asked(f, 64, 0, 64);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_DIGEST), 0);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_RAFT_STATUS), 1);
    assert_string_equal(fake_post_find(&f->post, MESSAGE_RAFT_STATUS)->raft_status.problem,
                        "the nodes' states differ at index=64, and none has a majority");
    digest_asked(f, 64, 64, 5);
    assert_string_equal(fake_post_find(&f->post, MESSAGE_RAFT_STATUS)->raft_status.problem, "");
}

/* `status` has room for one problem only. */
static void another_problem_does_not_hide_that_states_differ(void **state) {
    fixture_t *f = *state;
    follows(f, "own:1");
    raft_actor_problem(f->raft, RAFT_PROBLEM_OTHER_CLUSTER, "two clusters");
    digest_asked(f, 64, 0, 64);
    assert_false(raft_sound(f->raft));
    digest_asked(f, 64, 0, 0);
    assert_false(raft_sound(f->raft));
    digest_asked(f, 64, 64, 5);
    assert_true(raft_sound(f->raft));
}

/* The leader's digest at index 64 is 5. Returns what it has concluded after two rounds, in which a
 * second voter of three answers with `digest`. */
static message_digest_t round_ends(fixture_t *f, uint64_t digest) {
    message_t result = {
        .kind = MESSAGE_HEARTBEAT_RESULT, .term = 2, .heartbeat_result = {.digest = {64, digest}}};
    for (unsigned beat = 0; beat < 25; beat++) {
        message_t copy = result;
        f->now_ms += 100;
        peer_comes(f, OTHER, &copy);
        fake_post_skip(&f->post);
        turn(f);
    }
    const message_t *heartbeat = fake_post_find(&f->post, MESSAGE_HEARTBEAT);
    assert_non_null(heartbeat);
    return heartbeat->heartbeat.agreed;
}

/* It leads three voters, and has the digest 5 at index 64. */
static void leads_with_a_digest(fixture_t *f) {
    config_t config = members_in_log();
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &config);
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_HEARTBEAT});
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_TIMEOUT_NOW});
    writes_carried_out(f);
    message_t vote = {.kind = MESSAGE_VOTE_RESULT, .term = 2, .vote_result = {.granted = true}};
    peer_comes(f, OTHER, &vote);
    writes_carried_out(f);
    message_t has_all = {.kind = MESSAGE_APPEND_RESULT, .term = 2, .append_result = {.index = 2}};
    peer_comes(f, OTHER, &has_all);
    digest_told(f, 64, 5);
}

static void a_leader_names_only_the_digest_of_a_majority(void **state) {
    fixture_t *f = *state;
    leads_with_a_digest(f);
    assert_int_equal(round_ends(f, 6).index, 0);
    message_digest_t agreed = round_ends(f, 5);
    assert_int_equal(agreed.index, 64);
    assert_int_equal(agreed.digest, 5);
}

typedef enum { THIRD_SILENT, THIRD_BEHIND, THIRD_RESTARTED } third_voter_t;

/* Returns how many entries the leader appends in 4 s, in which the second voter names `second`.
 * The third voter names only the digest 7 at index 128, and only if the leader has got there. */
static uint64_t appended_in_rounds(fixture_t *f, message_digest_t second, third_voter_t third) {
    const uint64_t before = f->raft->core->log.last;
    for (unsigned beat = 0; beat < 40; beat++) {
        const raft_t *core = f->raft->core; /* all voters are as full as the leader */
        message_t result = {.kind = MESSAGE_HEARTBEAT_RESULT,
                            .term = 2,
                            .heartbeat_result = {.disk_full = core->no_space}};
        message_t has_all = {
            .kind = MESSAGE_APPEND_RESULT, .term = 2, .append_result = {.index = core->log.last}};
        f->now_ms += 100;
        result.heartbeat_result.digest = second;
        peer_comes(f, OTHER, (message_t[]){result});
        peer_comes(f, OTHER, (message_t[]){has_all});
        result.heartbeat_result.digest = (message_digest_t){128, 7};
        if (third != THIRD_SILENT)
            peer_comes(f, LEADER, &result);
        if (third == THIRD_RESTARTED)
            peer_comes(f, LEADER, &has_all);
        writes_carried_out(f);
        turn(f);
    }
    assert_int_equal(raft_role(f->raft->core), RAFT_LEADER);
    return f->raft->core->log.last - before;
}

static void an_idle_leader_lets_a_restarted_voter_break_a_tie(void **state) {
    fixture_t *f = *state;
    const message_digest_t different = {64, 6};
    leads_with_a_digest(f);
    assert_int_equal(appended_in_rounds(f, different, THIRD_BEHIND), 0);
    assert_true(f->raft->digests.disputed);
    assert_int_equal(appended_in_rounds(f, different, THIRD_RESTARTED), DIGEST_STEP);
    assert_int_equal(appended_in_rounds(f, different, THIRD_SILENT), 0); /* with the whole log */
    assert_int_equal(appended_in_rounds(f, different, THIRD_RESTARTED), DIGEST_STEP);

    digest_told(f, 128, 7);
    assert_int_equal(appended_in_rounds(f, (message_digest_t){128, 8}, THIRD_RESTARTED), 0);
    assert_false(f->raft->digests.disputed);
}

static void a_full_cluster_spends_no_reserve_on_a_tie(void **state) {
    fixture_t *f = *state;
    leads_with_a_digest(f);
    raft_reserve(f->raft->core, true);
    raft_space(f->raft->core, true);
    assert_int_equal(appended_in_rounds(f, (message_digest_t){64, 6}, THIRD_RESTARTED), 0);
    assert_true(f->raft->digests.disputed && raft_cluster_full(f->raft->core));
}

static void an_idle_leader_appends_nothing_without_a_tie(void **state) {
    fixture_t *f = *state;
    leads_with_a_digest(f);
    assert_int_equal(appended_in_rounds(f, (message_digest_t){0}, THIRD_RESTARTED), 0);
}

/* ---- the permission to delete a state ---- */

static void sound_comes(fixture_t *f, uint64_t peer, bool sound) {
    peer_comes(f, peer, &(message_t){.kind = MESSAGE_PING, .ping = {.number = 1, .sound = sound}});
}

static void match_comes(fixture_t *f, uint64_t peer, uint64_t index) {
    message_t message = {
        .kind = MESSAGE_APPEND_RESULT, .term = 2, .append_result = {.index = index}};
    peer_comes(f, peer, &message);
}

static void unreadable_comes(fixture_t *f) {
    damage_told(f, DAMAGE_UNREADABLE);
}

/* It leads the voters 1 to 5, and has committed index 2 with 3 and 4. */
static void leads_five(fixture_t *f) {
    config_t config = {.index = 1, .count = 5};
    for (size_t i = 0; i < config.count; i++)
        config.members[i] = (member_t){.id = i + 1, MEMBER_VOTER, "own:1", "own:2"};
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &config);
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_HEARTBEAT});
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_TIMEOUT_NOW});
    writes_carried_out(f);
    for (uint64_t peer = 3; peer <= 4; peer++)
        peer_comes(
            f, peer,
            &(message_t){.kind = MESSAGE_VOTE_RESULT, .term = 2, .vote_result.granted = true});
    writes_carried_out(f);
    match_comes(f, 3, 2);
    match_comes(f, 4, 2);
}

static bool may_delete(fixture_t *f, uint64_t peer) {
    message_t message = {.kind = MESSAGE_SNAPSHOT_CHUNK,
                         .snapshot = {.peer = peer, .session = ++f->now_ms, .state_bytes = 700}};
    comes(f, ACTOR_STORAGE, &message);
    const message_t *sent = fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK);
    assert_int_equal(raft_role(f->raft->core), RAFT_LEADER);
    assert_int_equal(sent->snapshot.state_bytes, 0); /* release 0.4.0 could not read it */
    return sent->snapshot.may_free_bytes == 700;
}

static void a_state_may_go_only_beside_a_sound_quorum(void **state) {
    fixture_t *f = *state;
    leads_five(f);
    for (uint64_t peer = 1; peer <= 4; peer++)
        sound_comes(f, peer, peer != 4);
    assert_false(may_delete(f, 1) || may_delete(f, 2)); /* neither counts for the other */
    sound_comes(f, 4, true);
    assert_true(may_delete(f, 1) && may_delete(f, 2));
    assert_false(may_delete(f, 3));
    sound_comes(f, 4, false);
    assert_false(may_delete(f, 1));
    sound_comes(f, 4, true);
    unreadable_comes(f);
    assert_false(may_delete(f, 1));
}

/* For `ms`, only voter 3 and `peer` answer, and only voter 3 reports that it is sound. */
static void only_two_answer(fixture_t *f, uint64_t peer, uint64_t ms) {
    for (uint64_t end_ms = f->now_ms + ms; f->now_ms < end_ms; f->now_ms += 100) {
        match_comes(f, 3, 2);
        match_comes(f, peer, 1);
        sound_comes(f, 3, true);
    }
}

static void a_silent_voter_or_an_old_report_does_not_count(void **state) {
    fixture_t *f = *state;
    leads_five(f);
    sound_comes(f, 4, true);
    only_two_answer(f, 1, RAFT_ELECTION_TIMEOUT_MS);
    assert_false(may_delete(f, 1));
    match_comes(f, 4, 2);
    assert_true(may_delete(f, 1));
    only_two_answer(f, 4, 2 * (uint64_t) RAFT_PING_MS);
    assert_false(may_delete(f, 1));
}

static void a_voter_reports_damage_at_once(void **state) {
    fixture_t *f = *state;
    config_t config = members_in_log();
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &config);
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_HEARTBEAT});
    turn(f);
    assert_int_equal(fake_post_find(&f->post, MESSAGE_PING)->ping.sound, 1);
    fake_post_skip(&f->post);
    unreadable_comes(f);
    turn(f);
    assert_int_equal(fake_post_find(&f->post, MESSAGE_PING)->ping.sound, 0);
}

static void the_permission_of_a_former_leader_is_void(void **state) {
    fixture_t *f = *state;
    joined(f);
    offer_comes(f);
    for (uint64_t chunk = 0; chunk < 2; chunk++) {
        message_t message = {.kind = MESSAGE_SNAPSHOT_CHUNK,
                             .snapshot = {.session = 4, .chunk = chunk, .may_free_bytes = 700}};
        peer_comes(f, LEADER, &message);
        const message_t *passed = fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK);
        assert_int_equal(passed->snapshot.state_bytes, chunk ? 0 : 700);
        staged_comes(f, 4, chunk, false, 0);
        peer_comes(f, OTHER, &(message_t){.kind = MESSAGE_HEARTBEAT, .term = 2});
    }
}

/* ---- half of the voters are no majority ---- */

/* It leads OTHER and itself, and has committed index 2. */
static void leads_two(fixture_t *f) {
    const config_t config = {.index = 1,
                             .count = 2,
                             .members = {{.id = OTHER, MEMBER_VOTER, "other:1", "other:2"},
                                         {.id = NODE, MEMBER_VOTER, "own:1", "own:2"}}};
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &config);
    peer_comes(f, OTHER, &(message_t){.kind = MESSAGE_HEARTBEAT});
    peer_comes(f, OTHER, &(message_t){.kind = MESSAGE_TIMEOUT_NOW});
    writes_carried_out(f);
    message_t vote = {.kind = MESSAGE_VOTE_RESULT, .term = 2, .vote_result = {.granted = true}};
    peer_comes(f, OTHER, &vote);
    writes_carried_out(f);
    match_comes(f, OTHER, 2);
}

static void two_voters_must_both_have_a_digest(void **state) {
    fixture_t *f = *state;
    leads_two(f);
    digest_told(f, 64, 5);
    assert_int_equal(round_ends(f, 6).index, 0);
    assert_int_equal(round_ends(f, 5).index, 64);
}

static void one_of_two_voters_keeps_its_state(void **state) {
    fixture_t *f = *state;
    leads_two(f);
    sound_comes(f, OTHER, true);
    assert_false(may_delete(f, OTHER));
}

static void the_second_voter_gets_an_entry_before_the_own_disk(void **state) {
    fixture_t *f = *state;
    leads_two(f);
    writes_carried_out(f);
    propose_comes(f, ACTOR_GATEWAY, f->post.boots[ACTOR_GATEWAY], 1);
    turn(f);
    assert_non_null(fake_post_find(&f->post, MESSAGE_APPEND));
    assert_non_null(fake_post_find(&f->post, MESSAGE_WRITE));
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, raft_fixture_teardown)
#define J(name) cmocka_unit_test_setup_teardown(name, setup_join, raft_fixture_teardown)
    const struct CMUnitTest tests[] = {
        T(an_empty_home_founds_a_cluster),
        T(a_founder_takes_no_id_that_others_know),
        J(a_node_that_bootstraps_from_a_list_of_one_takes_a_new_id),
        T(the_time_of_a_new_cluster_is_not_reported_as_unknown),
        T(a_founded_node_starts_from_its_log),
        T(contradictions_end_the_actor),
        T(without_a_core_nothing_is_taken),
        T(a_new_storage_means_a_new_core),
        T(a_proposal_is_written_and_committed),
        T(a_read_is_safe_on_a_single_node),
        T(a_read_index_goes_to_all_who_wait),
        T(a_new_gateway_gets_its_own_read_index),
        T(a_full_disk_refuses_proposals),
        T(many_proposals_of_a_turn_are_several_writes),
        T(a_member_is_added_and_removed),
        T(an_upgrade_waits_for_who_has_just_come_back),
        T(an_upgrade_ignores_answers_from_before_the_request),
        T(key_on_ignores_answers_from_before_the_request),
        T(an_upgrade_is_refused_for_who_stays_away),
        T(an_id_is_chosen_for_a_member_without_one),
        T(what_was_begun_when_the_core_goes_is_a_timeout),
        T(a_member_may_ask_through_its_own_gateway),
        T(the_own_write_waits_for_half_of_the_peers),
        T(a_leader_hands_snapshots_on),
        T(a_new_transfer_does_not_replace_a_stalled_one),
        T(chunks_are_sent_again_without_storage),
        T(storage_is_asked_for_four_chunks_at_a_time),
        T(a_chunk_that_slow_storage_was_asked_for_twice_stays),
        J(a_new_node_tells_whom_it_awaits),
        J(a_first_member_has_the_first_entry),
        J(a_node_with_peers_asks_to_join),
        J(a_write_is_acknowledged_once),
        J(a_node_records_no_change_until_it_has_caught_up),
        J(the_leader_hears_of_watches),
        J(the_peers_are_named_again),
        J(who_is_behind_is_told_where_the_leader_is),
        J(who_has_moved_is_answered_where_it_is),
        J(a_returning_node_answers_a_leader_that_has_moved),
        J(a_node_that_has_moved_asks_until_the_log_says_so),
        J(a_node_that_has_moved_asks_until_that_is_committed),
        J(a_learner_that_moves_before_it_has_the_log_asks),
        T(a_leader_moves_who_asks),
        T(a_copy_is_told_and_kept_out),
        J(who_was_asked_nothing_keeps_its_place),
        T(a_copy_of_the_leader_is_told),
        T(a_copy_without_an_address_does_not_get_the_member_blamed),
        T(who_was_removed_is_told_so),
        T(who_founded_an_unused_cluster_joins_the_first),
        T(who_gave_its_cluster_up_founds_none_after_a_restart),
        J(who_gave_its_cluster_up_founds_none_after_a_restart),
        J(a_snapshot_does_not_renew_the_wait_for_leaders),
        T(a_home_that_is_not_given_up_is_told_of),
        T(who_founded_a_second_cluster_ends_it),
        T(a_restored_node_does_not_serve_while_it_is_called),
        T(a_restored_node_does_not_serve_beside_another),
        T(a_node_that_was_not_restored_serves_beside_one_that_was),
        T(a_confirmed_restore_serves_on),
        J(who_has_other_voters_serves_on_and_tells),
        T(an_only_voter_stops_for_a_leader_of_its_cluster),
        J(a_contradicted_follower_stops_if_that_leader_has_a_quorum),
        J(a_leader_without_a_quorum_stops_no_contradicted_follower),
        T(a_copy_names_accept_loss_once_a_refused_leader_is_silent),
        T(a_forked_node_does_not_start_again),
        J(a_copy_takes_no_part),
        J(who_hears_no_leader_asks_whether_it_is_a_member),
        J(a_follower_hands_on_who_has_moved),
        J(the_log_knows_better_than_who_was_told),
        T(a_leader_tells_the_silent_where_it_is),
        J(a_snapshot_is_pulled_chunk_by_chunk),
        J(a_pull_outlasts_its_leader_while_chunks_come),
        J(a_pull_ends_if_only_a_former_leader_could_answer),
        J(a_short_pull_turns_to_the_new_leader_if_its_sender_is_gone),
        J(a_short_pull_waits_only_briefly_for_a_sender_that_stands_still),
        J(a_damaged_follower_only_finishes_its_transfers),
        J(a_follower_says_that_it_has_forgotten_a_transfer),
        J(several_chunks_are_under_way),
        J(a_snapshot_of_an_unknown_leader_is_taken),
        J(a_failed_snapshot_begins_again_when_offered),
        J(a_snapshot_is_resumed_when_its_sender_is_elected_again),
        J(a_lost_state_is_pulled_from_the_leader),
        J(a_snapshot_is_asked_for_once_there_is_a_way),
        T(a_lost_state_is_not_asked_of_oneself),
        T(a_single_leader_stops_after_a_turn),
        J(who_does_not_lead_stops_at_once),
        J(a_state_that_differs_is_found_out),
        J(only_failed_repairs_delay_the_next_one),
        J(a_follower_says_that_no_state_has_a_majority),
        J(another_problem_does_not_hide_that_states_differ),
        J(a_leader_names_only_the_digest_of_a_majority),
        J(an_idle_leader_lets_a_restarted_voter_break_a_tie),
        J(a_full_cluster_spends_no_reserve_on_a_tie),
        J(an_idle_leader_appends_nothing_without_a_tie),
        T(two_voters_must_both_have_a_digest),
        T(one_of_two_voters_keeps_its_state),
        T(the_second_voter_gets_an_entry_before_the_own_disk),
        T(a_state_may_go_only_beside_a_sound_quorum),
        T(a_silent_voter_or_an_old_report_does_not_count),
        T(a_voter_reports_damage_at_once),
        J(the_permission_of_a_former_leader_is_void),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

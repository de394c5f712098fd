/* test_gateway_etcd.c: the senders, shares and order of the etcd port's requests. */
#include <stdio.h>
#include <stdlib.h>

#include "actors/gateway/internal.h"
#include "broker/message/etcd_request.h"
#include "broker/message/roster.h"
#include "tests/support/test.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/gateway_fixture.h"

#define POOL_SIZE 32U
#define CLIENT 'p'
#define PUT "[0, 1, \"put\", [\"k\", \"v\"]]"

static const sender_t ANYBODY = {.kind = SENDER_ANYBODY};
static const sender_t KEY_OF_A = {.kind = SENDER_USER, .key = {{'a'}}};

static sender_t named(const char *name) {
    return sender_named((slice_t){(const uint8_t *) name, strlen(name)});
}

/* A committed membership. */
static void cluster_becomes(fixture_t *fixture, unsigned level, bool keyed) {
    gateway_actor_t *gateway = fixture->gateway;
    gateway->node.members.count = 1;
    gateway->node.members.level = gateway->node.level = level;
    gateway->node.members.keyed = keyed;
}

static void bytes_send(fixture_t *fixture, const envelope_t *from, slice_t bytes) {
    const uint8_t frame[] = {1, 0, CLIENT};
    envelope_t *envelope = calloc(1, sizeof *envelope + sizeof frame);
    assert_non_null(envelope);
    *envelope = *from;
    envelope->size = sizeof frame;
    envelope->id_size = 1;
    memcpy(envelope->bytes, frame, sizeof frame);
    gateway_actor_request(fixture->gateway, &envelope, bytes, fixture->now_ms);
}

static void caller_sends(fixture_t *fixture, call_info_t caller, sender_t sender,
                         const char *call) {
    const envelope_t from = {.connection = CONNECTION_ETCD, .sender = sender, .caller = caller};
    buffer_t bytes = {0};
    text_msgpack(&bytes, call);
    bytes_send(fixture, &from, (slice_t){bytes.data, bytes.size});
    buffer_free(&bytes);
}

/* Writes `sender` in front of the request, as it is in a block. */
static void sends_on(fixture_t *fixture, uint64_t connection, sender_t sender, const char *call) {
    envelope_t from = {.connection = connection};
    from.sender.kind = connection == CONNECTION_LOCAL ? SENDER_LOCAL : SENDER_ANYBODY;
    buffer_t bytes = {0};
    sender_write(&bytes, &sender);
    text_msgpack(&bytes, call);
    bytes_send(fixture, &from, (slice_t){bytes.data, bytes.size});
    buffer_free(&bytes);
}

static void sends(fixture_t *fixture, sender_t sender, const char *call) {
    caller_sends(fixture, (call_info_t){0}, sender, call);
}

static void proposed_as(fixture_t *fixture, sender_t expected) {
    block_t block;
    slice_t command;
    turn(fixture);
    const message_t *message = propose_expected(fixture, 1, 0, 1);
    assert_int_equal(block_open(&block, payload_slice(message->propose.payload)), 0);
    assert_int_equal(block_next(&block, &command), 1);
    const sender_t sender = sender_take(&command);
    assert_int_equal(sender_compare(&sender, &expected), 0);
}

static void refused_with(fixture_t *fixture, const char *code) {
    error_expected(fixture, CLIENT, 1, code);
    turn(fixture);
    nothing_expected(fixture);
}

/* The users are "a", who has a public key, and "b", who has none. */
static int setup(void **state) {
    int rc = fixture_new(state);
    fixture_t *fixture = *state;
    if (rc)
        return rc;
    status_comes(fixture, GATEWAY_NODE, 1);
    cluster_becomes(fixture, LEVEL_BOUNDS, true);
    const uint8_t *names = (const uint8_t *) "ab";
    buffer_t roster = {0};
    batch_begin(&roster, 2);
    roster_add(&roster, &(roster_user_t){2, false, {names, 1}, 1, &KEY_OF_A.key});
    roster_add(&roster, &(roster_user_t){3, false, {names + 1, 1}, 0, &KEY_OF_A.key});
    message_t message = {.kind = MESSAGE_STORE_STATUS};
    message.store_status.roster = buffer_take(&roster);
    buffer_free(&roster);
    message_comes(fixture, ACTOR_STORAGE, &message);
    return 0;
}

static void a_write_is_proposed_with_its_sender(void **state) {
    sends(*state, named("b"), PUT);
    proposed_as(*state, named("b"));
}

static void a_request_without_a_sender_is_refused(void **state) {
    sends(*state, ANYBODY, PUT);
    refused_with(*state, "PERMISSION_DENIED");
    sends(*state, ANYBODY, "[0, 1, \"status\", []]");
    refused_with(*state, "PERMISSION_DENIED");
    sends(*state, named("@local"), PUT);
    refused_with(*state, "PERMISSION_DENIED");
}

static void users_are_ignored_without_authentication(void **state) {
    cluster_becomes(*state, LEVEL_BOUNDS, false);
    sends(*state, named("unknown"), PUT);
    proposed_as(*state, ANYBODY);
}

static void only_a_trusted_caller_becomes_a_guest(void **state) {
    fixture_t *fixture = *state;
    cluster_becomes(fixture, CLUSTER_VERSION_4, true);
    fixture->gateway->node.members.etcd_open = true;
    fixture->gateway->node.members.members[0].id =
        GATEWAY_NODE + 1; /* from before this node joined */
    assert_int_equal(gateway_etcd_policy(fixture->gateway), ETCD_POLICY_UNKNOWN);
    member_t *own = &fixture->gateway->node.members.members[0];
    *own = (member_t){.id = GATEWAY_NODE,
                      .role = MEMBER_LEARNER,
                      .addr = "a:1",
                      .raft_addr = "a:1",
                      .scheme = PEER_SCHEME_HTTP};
    assert_true(member_is_reserved(own));
    assert_int_equal(gateway_etcd_policy(fixture->gateway), ETCD_POLICY_UNKNOWN);
    *own = (member_t){.id = GATEWAY_NODE};
    sends(fixture, ANYBODY, PUT);
    refused_with(fixture, "PERMISSION_DENIED");
    sends(fixture, KEY_OF_A, PUT);
    refused_with(fixture, "PERMISSION_DENIED");

    sender_t sender = KEY_OF_A;
    caller_sends(fixture, (call_info_t){.address = "192.0.2.1", .trusted = true}, sender, PUT);
    sender.guest = true;
    proposed_as(fixture, sender);
}

static void nobody_gets_in_while_the_policy_is_unknown(void **state) {
    static const gateway_keys_t keys = {.file = "key", .on = true};
    fixture_t *fixture = *state;
    fixture->gateway->node.options.keys = &keys;
    cluster_becomes(fixture, CLUSTER_VERSION_4, false);
    sends(fixture, ANYBODY, PUT);
    refused_with(fixture, "UNAVAILABLE");
}

static void no_other_socket_takes_a_sender(void **state) {
    fixture_t *fixture = *state;
    sends_on(fixture, 0, (sender_t){.kind = SENDER_LOCAL}, PUT);
    error_expected(fixture, CLIENT, 0, "INVALID_ARGUMENT");
    sends_on(fixture, CONNECTION_LOCAL, named("a"), PUT);
    error_expected(fixture, CLIENT, 0, "INVALID_ARGUMENT");
}

/* How many requests are taken before the first one is refused. */
static unsigned fill(fixture_t *fixture, sender_t sender) {
    unsigned taken = 0;
    for (sends(fixture, sender, PUT); fixture->answer_at == fixture->answer_count; taken++)
        sends(fixture, sender, PUT);
    error_expected(fixture, CLIENT, 1, "UNAVAILABLE");
    return taken;
}

static void each_user_of_a_connection_has_its_own_share(void **state) {
    fixture_t *fixture = *state;
    shares_resize(fixture->gateway->shares, POOL_REQUESTS, POOL_SIZE);
    assert_int_equal(fill(fixture, named("a")), POOL_SIZE / 2);
    assert_int_equal(fill(fixture, KEY_OF_A), 0);
    assert_int_equal(fill(fixture, named("b")), POOL_SIZE / 4);
    assert_int_equal(fill(fixture, named("x")), POOL_SIZE / 8);
    assert_int_equal(fill(fixture, named("y")), 0); /* unknown names share one share */
}

static void a_watch_that_is_overtaken_by_key_on_does_not_begin(void **state) {
    fixture_t *fixture = *state;
    cluster_becomes(fixture, LEVEL_BOUNDS, false);
    sends(fixture, ANYBODY, "[0, 1, \"watch\", [\"k\"]]");
    turn(fixture);
    const message_t *query;
    while ((query = fake_post_next(&fixture->post))->kind != MESSAGE_QUERY)
        continue;
    cluster_becomes(fixture, LEVEL_BOUNDS, true);
    answer_comes(fixture, query_token(query), "nil {\"next\": 1, \"view\": 0, \"revision\": 0}");
    error_expected(fixture, CLIENT, 1, "UNAVAILABLE");
    assert_int_equal(watches_count(fixture->gateway->watch.table), 0);
}

static void no_other_socket_takes_the_options_of_the_port(void **state) {
    sends_on(*state, CONNECTION_LOCAL, ANYBODY,
             "[0, 1, \"range\", [\"a\", \"b\", {\"pinned\": true}]]");
    refused_with(*state, "INVALID_ARGUMENT");
}

/* Takes a turn, and returns its last message of this kind. */
static const message_t *posted(fixture_t *fixture, message_kind_t kind) {
    const message_t *found = NULL;
    turn(fixture);
    for (const message_t *message; (message = fake_post_next(&fixture->post)) != NULL;)
        found = message->kind == kind ? message : found;
    return found;
}

static void a_write_waits_neither_for_a_read_nor_for_a_deletion(void **state) {
    fixture_t *fixture = *state;
    sends(fixture, named("a"), "[0, 2, \"txn\", [[], [[\"get\", [\"k\"]]], []]]");
    sends(fixture, named("a"), "[0, 3, \"delete_range\", [\"a\", \"b\"]]");
    assert_null(posted(fixture, MESSAGE_PROPOSE));
    sends(fixture, named("a"), PUT);
    assert_non_null(posted(fixture, MESSAGE_PROPOSE));
}

static void port_fills(fixture_t *fixture) {
    fixture->max_answer_bytes = 4096;
}

static void port_drains(fixture_t *fixture) {
    fixture->max_answer_bytes = 0;
    turn(fixture);
}

static void stale_read(fixture_t *fixture, sender_t sender, const char *outcome) {
    sends(fixture, sender, "[0, 1, \"get\", [\"k\", {\"stale\": true}]]");
    answer_comes(fixture, query_token(posted(fixture, MESSAGE_QUERY)), outcome);
}

static void large_responses_wait_for_the_port(void **state) {
    fixture_t *fixture = *state;
    stale_read(fixture, named("a"), "nil \"v\"*5000");
    port_fills(fixture);
    stale_read(fixture, named("a"), "nil \"v\"*5000");
    assert_int_equal(fixture->answer_count, 1);
    stale_read(fixture, named("b"), "nil \"v\"");
    assert_int_equal(fixture->answer_count, 2);
    turn(fixture);
    assert_int_equal(fixture->answer_count, 2);
    port_drains(fixture);
    assert_int_equal(fixture->answer_count, 3);
    fixture->answer_at = 3;
}

static bool last_error_says_busy(const fixture_t *fixture) {
    const buffer_t *bytes = &fixture->answers[fixture->answer_at - 1].bytes;
    return memmem(bytes->data, bytes->size, "reason\1", 7) != NULL;
}

static void one_full_disk_is_not_a_full_cluster(void **state) {
    fixture_t *fixture = *state;
    sends(fixture, named("a"), PUT);
    proposed_as(fixture, named("a"));
    refused_comes(fixture, 1, DRAX_ENOSPC);
    const buffer_t *bytes = &fixture->answers[0].bytes;
    const char aside[] = {'r', 'e', 'a', 's', 'o', 'n', REASON_ASIDE};
    assert_non_null(memmem(bytes->data, bytes->size, aside, sizeof aside));
    error_expected(fixture, CLIENT, 1, "UNAVAILABLE");
}

static void a_response_that_is_dropped_leaves_an_error(void **state) {
    fixture_t *fixture = *state;
    shares_resize(fixture->gateway->shares, POOL_UNSENT_BYTES, 1);
    port_fills(fixture);
    fixture->refusing = CLIENT;
    fixture->refusing_code = DRAX_EAGAIN;
    stale_read(fixture, named("a"), "nil \"v\"*5000");
    fixture->refusing = 0;
    turn(fixture);
    error_expected(fixture, CLIENT, 1, "UNAVAILABLE");
    assert_true(last_error_says_busy(fixture));
}

static void the_response_to_a_write_without_a_session_is_never_dropped(void **state) {
    fixture_t *fixture = *state;
    const char *outcome = "nil \"v\"*5000";
    shares_resize(fixture->gateway->shares, POOL_UNSENT_BYTES, 1);
    port_fills(fixture);
    sends(fixture, named("a"), PUT);
    proposed_as(fixture, named("a"));
    result_comes(fixture, 1, 1, &outcome);
    no_answer_expected(fixture);
    port_drains(fixture);
    answer_expected(fixture, CLIENT, "[1, 1, nil, \"v\"*5000]");
}

static void a_write_without_a_session_gets_all_the_time_of_its_block(void **state) {
    fixture_t *fixture = *state;
    for (unsigned i = 0; i <= GATEWAY_PACED_BLOCKS; i++) { /* the last one has to wait */
        sends(fixture, named("a"), "[0, 1, \"txn\", [[], [[\"put\", [\"k\", \"v\"]]], []]]");
        turn(fixture);
        turn_at(fixture, fixture->now_ms + GATEWAY_GATHER_MS);
    }
    fixture->now_ms += 3000;
    for (unsigned seq = 1; seq <= GATEWAY_PACED_BLOCKS; seq++)
        result_comes_simple(fixture, seq);
    fixture->answer_at = fixture->answer_count;
    turn(fixture);
    turn_at(fixture, fixture->now_ms + 3000);
    no_answer_expected(fixture);
    result_comes_simple(fixture, GATEWAY_PACED_BLOCKS + 1);
    answer_expected(fixture, CLIENT, "[1, 1, nil, {\"revision\": 9}]");
}

/* A read reaches storage after `waited_ms`, and gets no answer. */
static void read_expires(fixture_t *fixture, uint64_t waited_ms) {
    sends(fixture, named("a"), "[0, 1, \"get\", [\"k\"]]");
    fixture->now_ms += waited_ms;
    assert_non_null(posted(fixture, MESSAGE_QUERY));
    fixture->now_ms += LIMIT_REQUEST_TIMEOUT_MS - waited_ms;
    (void) posted(fixture, MESSAGE_QUERY);
    error_expected(fixture, CLIENT, 1, "UNAVAILABLE");
}

static void a_read_that_expires_is_busy_only_if_it_has_waited(void **state) {
    read_expires(*state, 0);
    assert_false(last_error_says_busy(*state));
    read_expires(*state, LIMIT_REQUEST_TIMEOUT_MS - 100);
    assert_true(last_error_says_busy(*state));
}

/* A txn waits for its turn until it expires, by when the node has had no leader for that long. */
static bool expires_without_a_leader_as_busy(fixture_t *fixture, uint64_t leaderless_ms) {
    for (unsigned i = 0; i <= GATEWAY_PACED_BLOCKS; i++) { /* the last one has to wait */
        turn_at(fixture, fixture->now_ms + GATEWAY_GATHER_MS);
        sends(fixture, named("a"), "[0, 1, \"txn\", [[], [[\"put\", [\"k\", \"v\"]]], []]]");
        turn(fixture);
    }
    uint64_t expiry_ms = fixture->now_ms + 3500;
    turn_at(fixture, expiry_ms - leaderless_ms);
    status_comes(fixture, 0, 2);
    no_answer_expected(fixture);
    turn_at(fixture, expiry_ms);
    error_expected(fixture, CLIENT, 1, "UNAVAILABLE");
    return last_error_says_busy(fixture);
}

static void a_write_that_has_waited_is_busy_during_a_change_of_leader(void **state) {
    assert_true(expires_without_a_leader_as_busy(*state, 30));
}

static void a_write_that_has_waited_for_a_leader_is_not_busy(void **state) {
    assert_false(expires_without_a_leader_as_busy(*state, 3000));
}

/* A read is with storage until it expires, and meanwhile storage answers `other` in `took_ms`. */
static void read_is_overtaken(fixture_t *fixture, const char *other, uint64_t took_ms) {
    uint64_t deadline_ms = fixture->now_ms + LIMIT_REQUEST_TIMEOUT_MS;
    sends(fixture, named("a"), "[0, 1, \"get\", [\"k\"]]");
    assert_non_null(posted(fixture, MESSAGE_QUERY));
    fixture->now_ms += 100;
    sends(fixture, named("b"), other);
    uint64_t token = query_token(posted(fixture, MESSAGE_QUERY));
    fixture->now_ms += took_ms;
    answer_comes(fixture, token, "nil 7");
    answer_expected(fixture, CLIENT, "[1, 2, nil, 7]");
    fixture->now_ms = deadline_ms;
    (void) posted(fixture, MESSAGE_QUERY);
    error_expected(fixture, CLIENT, 1, "UNAVAILABLE");
}

/* A node that has fallen behind still serves stale reads, so they prove nothing. */
static void a_read_that_expires_is_busy_if_others_of_its_kind_waited_too(void **state) {
    read_is_overtaken(*state, "[0, 2, \"get\", [\"k\", {\"stale\": true}]]", 1000);
    assert_false(last_error_says_busy(*state));
    read_is_overtaken(*state, "[0, 2, \"get\", [\"k\"]]", 10);
    assert_false(last_error_says_busy(*state));
    read_is_overtaken(*state, "[0, 2, \"get\", [\"k\"]]", 1000);
    assert_true(last_error_says_busy(*state));
    read_expires(*state, 0);
    assert_false(last_error_says_busy(*state));
}

/* `request` is with storage until it expires, and a probe that is sent after it may succeed. */
static bool expires_as_busy(fixture_t *fixture, call_info_t call, const char *request,
                            bool probe_succeeds) {
    uint64_t deadline_ms = fixture->now_ms + LIMIT_REQUEST_TIMEOUT_MS;
    caller_sends(fixture, call, named("a"), request);
    assert_non_null(posted(fixture, MESSAGE_QUERY));
    fixture->now_ms += 1000;
    if (probe_succeeds)
        answer_comes(fixture, GATEWAY_PROBE_TOKEN | fixture->now_ms, "nil {}");
    fixture->now_ms = deadline_ms;
    (void) posted(fixture, MESSAGE_QUERY);
    error_expected(fixture, CLIENT, 1, "UNAVAILABLE");
    return last_error_says_busy(fixture);
}

static void a_scan_that_expires_alone_is_busy_if_the_node_serves_reads(void **state) {
    static const char scan[] = "[0, 1, \"list\", [\"k\"]]";
    fixture_t *fixture = *state;
    const call_info_t call = {.began_ms = fixture->now_ms};
    assert_true(expires_as_busy(fixture, call, scan, true));
    assert_false(expires_as_busy(fixture, call, "[0, 1, \"get\", [\"k\"]]", true));
    assert_false(expires_as_busy(fixture, call, "[0, 1, \"watch_tree\", [\"k\"]]", true));
    assert_false(expires_as_busy(fixture, call, scan, false));
    assert_false(expires_as_busy(fixture, (call_info_t){0}, scan, true));
    fixture->now_ms = call.began_ms + GATEWAY_SCAN_REPEAT_MS;
    assert_false(expires_as_busy(fixture, call, scan, true));
}

#define RESUME "[0, 1, \"watch\", [\"k\", {\"from\": 10}]]"
#define RESUMED "nil {\"next\": 10, \"view\": 0}"

static void only_what_continues_needs_no_read_index(void **state) {
    static const struct {
        const char *request;
        uint64_t connection, leader;
        bool indexed;
    } rows[] = {
        {RESUME, CONNECTION_ETCD, GATEWAY_NODE, false},
        {RESUME, CONNECTION_ETCD, 0, false},
        {RESUME, CONNECTION_LOCAL, GATEWAY_NODE, true},
        {"[0, 1, \"watch\", [\"k\"]]", CONNECTION_ETCD, GATEWAY_NODE, true},
        {"[0, 1, \"snapshot\", [0, 0]]", CONNECTION_LOCAL, GATEWAY_NODE, true},
        {"[0, 1, \"snapshot\", [5, 1]]", CONNECTION_LOCAL, GATEWAY_NODE, false},
    };
    fixture_t *fixture = *state;
    cluster_becomes(fixture, LEVEL_BOUNDS, false);
    fixture->gateway->node.revision = 9;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        fixture->gateway->node.raft.leader = rows[i].leader;
        sends_on(fixture, rows[i].connection, ANYBODY, rows[i].request);
        const message_t *query = posted(fixture, MESSAGE_QUERY);
        assert_int_equal(query->query.read_id != 0, rows[i].indexed);
        answer_comes(fixture, query_token(query), "nil {}");
        assert_int_equal(fixture->answer_count, i + 1);
    }
}

static void a_guest_waits_only_while_a_starting_node_can_catch_up(void **state) {
    static const char stale[] = "[0, 1, \"get\", [\"k\", {\"stale\": true}]]";
    enum { OTHER = GATEWAY_NODE + 1 };
    static const struct {
        const char *request;
        uint64_t leader;
        probe_t probe;
        bool alone, no_space, waits;
    } rows[] = {
        {stale, OTHER, .waits = true},
        {RESUME, OTHER, .waits = true},
        {stale, .probe.cut_off_ms = 1999, .waits = true},
        {stale, OTHER, .probe.cut_off_ms = 2000, .waits = true},
        {stale, .probe.cut_off_ms = 2000},
        {stale, .leader = GATEWAY_NODE},
        {stale, OTHER, .probe.served_ms = 1},
        {stale, OTHER, .probe.has_opened = true},
        {stale, OTHER, .no_space = true},
        {stale, .alone = true},
        {"[0, 1, \"get\", [\"k\"]]", .leader = OTHER},
        {"[0, 1, \"status\", []]", .leader = OTHER},
    };
    fixture_t *fixture = *state;
    gateway_node_t *node = &fixture->gateway->node;
    cluster_becomes(fixture, CLUSTER_VERSION_4, true);
    node->options.probes = node->members.etcd_open = true;
    node->members.members[0].id = GATEWAY_NODE;
    node->members.members[1].id = OTHER;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        node->raft.leader = rows[i].leader;
        node->raft.no_space = rows[i].no_space;
        node->members.count = rows[i].alone ? 1 : 2;
        node->probe = rows[i].probe;
        caller_sends(fixture, (call_info_t){.trusted = true}, ANYBODY, rows[i].request);
        if (rows[i].waits)
            error_expected(fixture, CLIENT, 1, "UNAVAILABLE");
        no_answer_expected(fixture);
    }

    node->raft.leader = 0;
    for (size_t members = 0; members <= 2; members += 2) { /* the time counts once raft runs */
        node->members.count = members;
        for (unsigned seconds = 0; seconds < 3; seconds++) {
            fixture->now_ms += 1000;
            (void) probe_turn(&node->probe, &node->raft, &node->members, fixture->now_ms);
        }
        assert_int_equal(probe_awaits_log(&node->probe, &node->raft, &node->members), !members);
    }

    node->raft.leader = node->members.members[0].id = OTHER;
    node->members.count = 1; /* a joining node's log begins where the founder was alone */
    assert_true(probe_awaits_log(&node->probe, &node->raft, &node->members));
}

static void answered_after_a_read_index(fixture_t *fixture, uint64_t revision,
                                        const char *outcome) {
    fixture->gateway->node.revision = revision;
    sends(fixture, KEY_OF_A, RESUME);
    uint64_t token = query_token(posted(fixture, MESSAGE_QUERY));
    answer_comes(fixture, token, outcome);
    answer_comes(fixture, token, outcome); /* as if the query had been repeated */
    no_answer_expected(fixture);
    const message_t *query = posted(fixture, MESSAGE_QUERY);
    assert_int_not_equal(query->query.read_id, 0);
    uint64_t second_token = query_token(query);
    answer_comes(fixture, token, outcome); /* a late copy of the stale answer */
    no_answer_expected(fixture);
    answer_comes(fixture, second_token, outcome);
    assert_int_equal(fixture->answer_count, 1);
}

static void a_watch_is_refused_only_after_a_read_index(void **state) {
    answered_after_a_read_index(*state, 9, "[\"PERMISSION_DENIED\", \"text\"] nil");
}

static void a_watch_ahead_of_the_node_takes_a_read_index(void **state) {
    answered_after_a_read_index(*state, 8, RESUMED);
}

static void a_repeated_stale_refusal_does_not_deny_a_new_user(void **state) {
    fixture_t *fixture = *state;
    const char *refusal = "[\"PERMISSION_DENIED\", \"text\"] nil";
    sends(fixture, (sender_t){.kind = SENDER_USER, .key = {{'n'}}}, "[0, 1, \"ping\", []]");
    uint64_t stale_token = query_token(posted(fixture, MESSAGE_QUERY));
    answer_comes(fixture, stale_token, refusal);
    uint64_t token = query_token(posted(fixture, MESSAGE_QUERY));
    answer_comes(fixture, stale_token, refusal);
    no_answer_expected(fixture);
    answer_comes(fixture, token, "\"new\"");
    assert_int_equal(pendings_count_stage(fixture->gateway->pendings, STAGE_AWAITING_NODE), 1);
}

static void a_watch_that_waits_for_storage_keeps_the_subscription(void **state) {
    fixture_t *fixture = *state;
    gateway_watch_begin(&fixture->gateway->watch, &(request_t){.method = METHOD_WATCH});
    fixture->now_ms += GATEWAY_LINGER_MS;
    sends(fixture, KEY_OF_A, RESUME);
    turn(fixture);
    assert_true(fixture->gateway->watch.subscribed);
}

static void a_read_does_not_keep_the_subscription(void **state) {
    fixture_t *fixture = *state;
    gateway_watch_begin(&fixture->gateway->watch, &(request_t){.method = METHOD_WATCH});
    fixture->now_ms += GATEWAY_LINGER_MS;
    sends(fixture, KEY_OF_A, "[0, 1, \"get\", [\"k\"]]");
    turn(fixture);
    assert_int_equal(pendings_count_queries(fixture->gateway->pendings), 1);
    assert_false(fixture->gateway->watch.subscribed);
}

/* ---- notifications that watches share ---- */

/* The key "k" gets a value of `size` bytes at the next revision. */
static void change_comes(fixture_t *fixture, unsigned size) {
    char text[100];
    buffer_t batch = {0}, event = {0};
    uint64_t live = fixture->gateway->watch.live;
    (void) snprintf(text, sizeof text,
                    "{\"type\": \"put\", \"key\": \"k\", \"value\": \"v\"*%u, \"index\": %u}", size,
                    (unsigned) live + 1);
    text_msgpack(&event, text);
    batch_begin(&batch, 1);
    batch_add(&batch, live + 1, (slice_t){event.data, event.size});
    message_t message = {.kind = MESSAGE_CHANGES, .changes.after = live};
    message.changes.stamp.revision = live + 1;
    message.changes.payload = buffer_take(&batch);
    buffer_free(&batch);
    buffer_free(&event);
    message_comes(fixture, ACTOR_STORAGE, &message);
}

/* Live watches of "k", each with credit for two notifications. */
static void watches_begin(fixture_t *fixture, const char *user, size_t count) {
    for (size_t i = 0; i < count; i++) {
        caller_sends(fixture, (call_info_t){.address = "192.0.2.1"}, named(user),
                     "[0, 1, \"watch\", [\"k\", {\"credit\": 2}]]");
        fixture->gateway->watch.live_known = true;
        answer_comes(fixture, query_token(posted(fixture, MESSAGE_QUERY)),
                     "nil {\"next\": 1, \"view\": 0}");
        buffer_free(&fixture->answers[--fixture->answer_count].bytes);
    }
}

/* Takes the next notification, and returns the number of watches that it is for. */
static size_t audience_next(fixture_t *fixture) {
    assert_true(fixture->answer_at < fixture->answer_count);
    const buffer_t *bytes = &fixture->answers[fixture->answer_at++].bytes;
    const uint8_t *name = memmem(bytes->data, bytes->size, "also", strlen("also"));
    if (!name)
        return 1;
    const uint8_t *ids = name + strlen("also");
    unpack_t in = unpack_begin((slice_t){ids, bytes->size - (size_t) (ids - bytes->data)});
    return 1 + unpack_array(&in, SIZE_MAX);
}

static void watches_share_notifications_within_the_limits_and_their_credit(void **state) {
    watches_begin(*state, "a", 2);
    watches_begin(*state, "b", ETCD_SHARED_WATCHES);
    change_comes(*state, 1);
    assert_int_equal(audience_next(*state), ETCD_SHARED_WATCHES);
    assert_int_equal(audience_next(*state), 2);
    change_comes(*state, ETCD_SHARED_BYTES / 3); /* with its key, an event is more than a third */
    for (size_t told = 0; told < ETCD_SHARED_WATCHES + 2; told += 2)
        assert_int_equal(audience_next(*state), 2);
    change_comes(*state, 1);
    no_answer_expected(*state);
}

static void a_shared_notification_overtakes_nothing(void **state) {
    port_fills(*state);
    watches_begin(*state, "a", 2);
    watches_begin(*state, "b", 1);
    stale_read(*state, named("b"), "nil \"v\"*5000");
    change_comes(*state, 1);
    assert_int_equal(audience_next(*state), 2);
    no_answer_expected(*state);
}

static void notifications_that_must_wait_are_not_shared(void **state) {
    port_fills(*state);
    watches_begin(*state, "a", 1);
    watches_begin(*state, "b", 1);
    change_comes(*state, 5000);
    no_answer_expected(*state);
    port_drains(*state);
    assert_int_equal(audience_next(*state), 1);
    assert_int_equal(audience_next(*state), 1);
}

/* Storage answers the read at once, but the etcd call to which it belongs is `age_ms` old. */
static void read_of_a_call(fixture_t *fixture, uint64_t age_ms, const char *request) {
    const call_info_t caller = {.began_ms = fixture->now_ms - age_ms, .address = "192.0.2.1"};
    caller_sends(fixture, caller, KEY_OF_A, request);
    answer_comes(fixture, query_token(posted(fixture, MESSAGE_QUERY)), "nil {}");
}

static void slow_requests_are_logged_at_a_limited_rate(void **state) {
    static const char get[] = "[0, 1, \"get\", [\"k\"]]";
    fixture_t *fixture = *state;
    read_of_a_call(fixture, SLOW_REQUEST_MS - 1, get);
    assert_int_equal(fixture->log_lines, 0);
    for (int i = 0; i < 3; i++)
        read_of_a_call(fixture, SLOW_REQUEST_MS, get);
    assert_int_equal(fixture->log_lines, 1);
    fixture->now_ms += SLOW_LOG_INTERVAL_MS;
    read_of_a_call(fixture, 700, "[0, 1, \"user_get\", [\"secret\"]]");
    assert_string_equal(fixture->log_line, "slow request: method=user_get api=etcd took_ms=700 "
                                           "result=OK user=a address=192.0.2.1 unlogged=2 key=");
}

static void watches_locks_and_the_port_itself_are_not_slow(void **state) {
    fixture_t *fixture = *state;
    read_of_a_call(fixture, SLOW_REQUEST_MS, "[0, 1, \"watch\", [\"k\"]]");
    sends(fixture, KEY_OF_A, PUT);
    sends_on(fixture, CONNECTION_LOCAL, ANYBODY, "[0, 1, \"lock\", [\"k\"]]");
    turn(fixture);
    turn_at(fixture, fixture->now_ms + LIMIT_REQUEST_TIMEOUT_MS);
    assert_int_equal(fixture->answer_count, 3);
    assert_string_equal(fixture->log_line, "");
}

static void verify_and_changes_of_the_cluster_are_not_slow(void **state) {
    fixture_t *fixture = *state;
    read_of_a_call(fixture, SLOW_REQUEST_MS, "[0, 1, \"verify\", [0, 0]]");
    sends_on(fixture, CONNECTION_LOCAL, ANYBODY, "[0, 1, \"member_remove\", [2]]");
    turn(fixture);
    assert_int_equal(fixture->answer_count, 1);
    turn_at(fixture, fixture->now_ms + LIMIT_REQUEST_TIMEOUT_MS);
    assert_int_equal(fixture->answer_count, 2);
    assert_int_equal(fixture->gateway->answers.slow_log.next_ms, 0);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, fixture_destroy)
    const struct CMUnitTest tests[] = {
        TEST(a_write_is_proposed_with_its_sender),
        TEST(a_request_without_a_sender_is_refused),
        TEST(users_are_ignored_without_authentication),
        TEST(only_a_trusted_caller_becomes_a_guest),
        TEST(nobody_gets_in_while_the_policy_is_unknown),
        TEST(no_other_socket_takes_a_sender),
        TEST(each_user_of_a_connection_has_its_own_share),
        TEST(a_watch_that_is_overtaken_by_key_on_does_not_begin),
        TEST(no_other_socket_takes_the_options_of_the_port),
        TEST(a_write_waits_neither_for_a_read_nor_for_a_deletion),
        TEST(one_full_disk_is_not_a_full_cluster),
        TEST(large_responses_wait_for_the_port),
        TEST(a_response_that_is_dropped_leaves_an_error),
        TEST(the_response_to_a_write_without_a_session_is_never_dropped),
        TEST(a_write_without_a_session_gets_all_the_time_of_its_block),
        TEST(a_read_that_expires_is_busy_only_if_it_has_waited),
        TEST(a_write_that_has_waited_is_busy_during_a_change_of_leader),
        TEST(a_write_that_has_waited_for_a_leader_is_not_busy),
        TEST(a_scan_that_expires_alone_is_busy_if_the_node_serves_reads),
        TEST(a_read_that_expires_is_busy_if_others_of_its_kind_waited_too),
        TEST(only_what_continues_needs_no_read_index),
        TEST(a_guest_waits_only_while_a_starting_node_can_catch_up),
        TEST(a_watch_is_refused_only_after_a_read_index),
        TEST(a_watch_ahead_of_the_node_takes_a_read_index),
        TEST(a_repeated_stale_refusal_does_not_deny_a_new_user),
        TEST(a_watch_that_waits_for_storage_keeps_the_subscription),
        TEST(a_read_does_not_keep_the_subscription),
        TEST(watches_share_notifications_within_the_limits_and_their_credit),
        TEST(a_shared_notification_overtakes_nothing),
        TEST(notifications_that_must_wait_are_not_shared),
        TEST(slow_requests_are_logged_at_a_limited_rate),
        TEST(watches_locks_and_the_port_itself_are_not_slow),
        TEST(verify_and_changes_of_the_cluster_are_not_slow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

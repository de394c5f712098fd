/* test_seeker.c: whom a node asks for its cluster, and when. The tests play the connections, the
 * name server and the peers. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/raft/internal.h"
#include "actors/raft/membership/seeker.h"
#include "broker/error.h"
#include "broker/rpc/members.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/raft_fixture.h"

#define NOBODY_THERE_MS 700u /* after this time, a member's new address is believed */

static seeker_t *seeker;

static struct fake_peer {
    seeker_link_t *link;
    char address[LIMIT_ADDR_BYTES]; /* of the open connection, or "" */
    bool resolves_slowly;
    unsigned requests;
    buffer_t request; /* the pending one, or empty */
} peers[SETTINGS_PEERS_MAX];

/* What every host name resolves to. */
static struct {
    const char *list;
    bool elsewhere;
    unsigned lookups;
} addresses;

static bool fake_resolve(void *, size_t lookup, const char *, name_addresses_t *out) {
    if (lookup != SEEKER_NAME_LOOKUP && peers[lookup].resolves_slowly)
        return false;
    const char *rest = addresses.list;
    for (char address[LIMIT_ADDR_BYTES]; address_next(&rest, address);)
        name_addresses_add(out, address);
    out->elsewhere = addresses.elsewhere;
    addresses.lookups++;
    return true;
}

static bool fake_open(void *, seeker_link_t *link, const char *address) {
    struct fake_peer *peer = &peers[link->peer];
    assert_string_equal(peer->address, "");
    peer->link = link;
    (void) snprintf(peer->address, sizeof peer->address, "%s", address);
    return true;
}

static bool fake_send(void *, size_t peer, slice_t request) {
    assert_true(peers[peer].address[0] && !peers[peer].request.size);
    buffer_append(&peers[peer].request, request.data, request.size);
    peers[peer].requests++;
    return true;
}

static int fake_probe(void *, size_t) {
    return DRAX_ENOTFOUND;
}

static void fake_close(void *, size_t peer) {
    peers[peer].address[0] = '\0';
    buffer_free(&peers[peer].request);
}

static void time_passes(fixture_t *f, uint64_t ms) {
    f->now_ms += ms;
    assert_int_equal(seeker_turn(seeker, f->now_ms), 0);
}

static bool embedded; /* for the next node_start */

/* Starts a node whose storage has not opened yet. `second` is NULL for a single peer. */
static fixture_t *node_start(uint32_t voters, const char *first, const char *second) {
    static const seeker_io_t io = {.resolve = fake_resolve,
                                   .open = fake_open,
                                   .send = fake_send,
                                   .probe = fake_probe,
                                   .close = fake_close};
    static settings_t settings;
    fixture_t *f = raft_fixture_new((raft_actor_options_t){.join = true,
                                                           .voters = voters,
                                                           .members_max = 4,
                                                           .embedded = embedded,
                                                           .addr = "new-a:1",
                                                           .raft_addr = "new-a:2"});
    embedded = false;
    settings = (settings_t){.peer_count = second ? 2 : 1,
                            .voters = voters,
                            .advertise = "new-a:1",
                            .raft_advertise = "new-a:2"};
    (void) snprintf(settings.peers[0], LIMIT_ADDR_BYTES, "%s", first);
    (void) snprintf(settings.peers[1], LIMIT_ADDR_BYTES, "%s", second ? second : "");
    memset(peers, 0, sizeof peers);
    addresses = (typeof(addresses)){.list = "10.0.0.1:1,10.0.0.2:1"};
    assert_int_equal(seeker_new(&seeker, f->raft, &settings, &io), 0);
    return f;
}

static void storage_is_empty(fixture_t *f) {
    storage_is_there(f);
    opened_comes(f, &(message_opened_t){.node = NODE});
    time_passes(f, 0);
}

static int setup(void **state) {
    fixture_t *f = *state = node_start(0, "new-b:1", "new-c:1");
    time_passes(f, 0);
    assert_int_equal(peers[0].requests, 0);
    three_voters_open(f, 0);
    time_passes(f, SEEKER_PAUSE_MS);
    return 0;
}

static int fleet_setup(void **state) {
    fixture_t *f = *state = node_start(3, "new-b:1", "new-c:1");
    three_voters_open(f, 0);
    time_passes(f, 0);
    return 0;
}

static int teardown(void **state) {
    seeker_destroy(&seeker);
    for (size_t i = 0; i < SETTINGS_PEERS_MAX; i++)
        assert_string_equal(peers[i].address, "");
    return raft_fixture_teardown(state);
}

static unsigned pending_msgid(size_t peer) {
    const buffer_t *request = &peers[peer].request;
    assert_true(request->size > 2 && request->data[1] == 0 && request->data[2] < 128);
    return request->data[2];
}

static bool is_heard(fixture_t *f, size_t peer, unsigned msgid, const char *result) {
    buffer_t response = {};
    char text[1024];
    (void) snprintf(text, sizeof text, "[1, %u, nil, %s]", msgid, result);
    text_msgpack(&response, text);
    bool heard = seeker_hear(seeker, peer, (slice_t){response.data, response.size}, f->now_ms);
    buffer_free(&response);
    return heard;
}

/* The peer responds to its pending request. */
static void answers(fixture_t *f, size_t peer, const char *result) {
    assert_true(is_heard(f, peer, pending_msgid(peer), result));
    buffer_free(&peers[peer].request);
}

/* The peer responds with its identity. */
static void says(fixture_t *f, size_t peer, unsigned cluster, unsigned node, const char *host) {
    char text[256];
    (void) snprintf(text, sizeof text,
                    "{\"cluster\": %u, \"node\": %u, \"addr\": \"%s:1\", \"raft_addr\": \"%s:2\"}",
                    cluster, node, host, host);
    answers(f, peer, text);
}

static void handshake_fails(fixture_t *f, size_t peer, handshake_verdict_t verdict) {
    fake_close(nullptr, peer);
    peers[peer].link->handshake.verdict = verdict;
    seeker_refused(seeker, peer, f->now_ms);
    time_passes(f, 0);
}

static void leader_is_heard(fixture_t *f) {
    comes(f, ACTOR_NONE,
          &(message_t){.kind = MESSAGE_HEARTBEAT,
                       .cluster = CLUSTER,
                       .from = 6,
                       .to = NODE,
                       .from_boot = 1,
                       .term = 2});
}

/* ---- a member finds the others ---- */

static void all_say_where_they_are(fixture_t *f) {
    says(f, 0, CLUSTER, 6, "new-b");
    says(f, 1, CLUSTER, 7, "new-c");
}

static void address_expected(const fixture_t *f, uint64_t id, const char *raft_addr) {
    assert_string_equal(config_member(&f->post.config, id)->raft_addr, raft_addr);
}

static void all_that_moved_are_found(void **state) {
    fixture_t *f = *state;
    all_say_where_they_are(f);
    address_expected(f, 6, "b:2"); /* the member may still be at its old address */
    time_passes(f, NOBODY_THERE_MS);
    all_say_where_they_are(f);
    address_expected(f, 6, "new-b:2");
    address_expected(f, 7, "new-c:2");
    time_passes(f, SEEKER_PAUSE_MS);
    says(f, 0, CLUSTER, 6, "b"); /* it is back */
    address_expected(f, 6, "b:2");
}

/* It was looked for since the start. */
static void who_was_never_reached_is_believed_at_once(void **state) {
    fixture_t *f = *state;
    assert_int_equal(raft_actor_ops.turn(f->raft, f->now_ms), 0);
    f->now_ms += UINT64_C(2) * NOBODY_THERE_MS;
    says(f, 0, CLUSTER, 6, "new-b");
    address_expected(f, 6, "new-b:2");
}

static void a_member_that_answers_at_its_address_has_not_moved(void **state) {
    fixture_t *f = *state;
    raft_actor_ops.peer_event(f->raft, 6, true, f->now_ms);
    all_say_where_they_are(f);
    time_passes(f, NOBODY_THERE_MS);
    all_say_where_they_are(f);
    address_expected(f, 6, "b:2");
    address_expected(f, 7, "new-c:2");
}

static void another_cluster_is_warned_of_once(void **state) {
    fixture_t *f = *state;
    says(f, 0, 99, 6, "new-b");
    time_passes(f, SEEKER_PAUSE_MS);
    says(f, 0, 99, 6, "new-b");
    time_passes(f, NOBODY_THERE_MS);
    says(f, 1, 99, 7, "new-c");
    assert_int_equal(f->logged.warnings, 1);
    assert_true(strstr(f->logged.warning, "cluster 77") && strstr(f->logged.warning, "cluster 99"));
    assert_non_null(strstr(f->logged.warning, "new-b:1"));
    address_expected(f, 7, "c:2");
}

static void a_new_address_is_asked_at_once_despite_a_leader(void **state) {
    fixture_t *f = *state = node_start(3, "app:1", nullptr);
    three_voters_open(f, 0);
    time_passes(f, 0);
    all_say_where_they_are(f);
    leader_is_heard(f);
    time_passes(f, PEER_NAME_LED_MS);
    assert_int_equal(peers[0].requests, 1);
    assert_string_equal(peers[0].address, "");
    addresses.list = "10.0.0.3:1";
    time_passes(f, PEER_NAME_LED_MS);
    assert_string_equal(peers[0].address, "10.0.0.3:1");
    says(f, 0, 99, 8, "new-b");
    assert_non_null(strstr(f->logged.warning, "cluster 99"));
    time_passes(f, RAFT_FOREIGN_MS / 2);
    assert_int_equal(peers[0].requests, 3);
}

static void beside_a_leader_a_silent_peer_is_asked_rarely(void **state) {
    fixture_t *f = *state;
    leader_is_heard(f);
    time_passes(f, 10000 - SEEKER_PAUSE_MS);
    assert_int_equal(peers[0].requests, 1);
    time_passes(f, SEEKER_PAUSE_MS);
    assert_int_equal(peers[0].requests, 2);
}

static void only_a_peer_of_this_cluster_proves_authentication(void **state) {
    fixture_t *f = *state;
    says(f, 0, 99, 8, "new-b");
    says(f, 1, CLUSTER, 7, "new-c");
    peers[0].link->handshake.proved = true;
    assert_false(seeker_keys_follow(seeker));
    assert_string_equal(seeker_peer(seeker, 3), "b:1"); /* the members are asked too */
    handshake_fails(f, 1, HANDSHAKE_UNKNOWN);
    time_passes(f, 500);
    peers[1].link->handshake.proved = true;
    assert_false(seeker_keys_follow(seeker)); /* another node may have that address by now */
    says(f, 1, CLUSTER, 7, "new-c");
    assert_true(seeker_keys_follow(seeker));
}

/* ---- a removed member returns ---- */

#define MEMBER(id, host)                                                                           \
    "{\"id\": " #id ", \"addr\": \"" host ":1\", \"raft_addr\": \"" host                           \
    ":2\", \"role\": \"voter\"}"
#define STATUS(cluster, members)                                                                   \
    "{\"cluster\": " #cluster ", \"node\": 6, \"members\": [" members "]}"
#define WITHOUT_THE_NODE STATUS(77, MEMBER(6, "b"))

#define WITH_THE_NODE STATUS(77, MEMBER(5, "new-a") ", " MEMBER(6, "b"))

/* Whether the pending request to the peer asks to add this node with its id. */
static bool asks_to_return(size_t peer) {
    const buffer_t *request = &peers[peer].request;
    buffer_t add = {};
    rpc_member_add(&add, pending_msgid(peer), NODE, "new-a:1", "new-a:2", 0);
    bool adds = add.size == request->size && memcmp(add.data, request->data, add.size) == 0;
    buffer_free(&add);
    return adds;
}

/* The same for the request that follows this response of the peer. */
static bool asks_to_return_after(fixture_t *f, size_t peer, const char *result) {
    answers(f, peer, result);
    time_passes(f, SEEKER_PAUSE_MS);
    return asks_to_return(peer);
}

static void a_removed_node_returns_with_its_id_and_data(void **state) {
    fixture_t *f = *state;
    assert_false(asks_to_return(0));
    assert_true(asks_to_return_after(f, 0, WITHOUT_THE_NODE));
    fake_post_clear(&f->post);
    assert_false(asks_to_return_after(f, 0, WITH_THE_NODE));
    /* Storage keeps the data, a doubt and a recorded loss, unless a message changes them. */
    assert_int_equal(f->post.count, 0);
}

static void only_a_member_that_lacks_the_node_is_asked(void **state) {
    fixture_t *f = *state;
    assert_false(asks_to_return_after(f, 0, STATUS(77, MEMBER(5, "a") ", " MEMBER(6, "b"))));
    assert_false(asks_to_return_after(f, 0, STATUS(77, MEMBER(7, "c"))));
    assert_false(asks_to_return_after(f, 0, STATUS(99, MEMBER(6, "b"))));
}

static void one_request_to_return_is_pending_at_a_time(void **state) {
    fixture_t *f = *state;
    answers(f, 1, WITHOUT_THE_NODE);
    assert_true(asks_to_return_after(f, 0, WITHOUT_THE_NODE));
    assert_false(asks_to_return(1));
    answers(f, 1, WITHOUT_THE_NODE);
    time_passes(f, 2000);
    assert_false(asks_to_return(0)); /* its request has timed out */
    assert_true(asks_to_return(1));
}

static void a_peer_that_vanishes_does_not_block_the_return(void **state) {
    fixture_t *f = *state;
    assert_true(asks_to_return_after(f, 0, WITHOUT_THE_NODE));
    addresses.list = "";
    answers(f, 1, WITHOUT_THE_NODE);
    time_passes(f, 1999);
    assert_false(asks_to_return(1));
    assert_true(asks_to_return_after(f, 1, WITHOUT_THE_NODE));
    assert_int_equal(peers[0].requests, 2);
}

static void without_voters_a_removed_node_stays_out(void **state) {
    assert_false(asks_to_return_after(*state, 0, WITHOUT_THE_NODE));
}

/* The cluster would have the empty node under an id that has voted before. */
static void a_node_that_lost_its_data_drops_its_request_to_return(void **state) {
    fixture_t *f = *state;
    assert_true(asks_to_return_after(f, 0, WITHOUT_THE_NODE));
    const unsigned msgid = pending_msgid(0);
    storage_is_empty(f);
    assert_false(is_heard(f, 0, msgid, WITH_THE_NODE));
    assert_null(fake_post_find(&f->post, MESSAGE_FORMAT));
    assert_int_equal(peers[0].requests, 3);
}

/* ---- a new node ---- */

static void obstacle_expected(const char *text) {
    char obstacle[1024];
    seeker_obstacle(seeker, obstacle, sizeof obstacle);
    assert_non_null(strstr(obstacle, text));
}

static void a_new_node_joins_through_one_peer_at_a_time(void **state) {
    fixture_t *f = *state = node_start(0, "b:1", "c:1");
    storage_is_empty(f);
    answers(f, 0, WITHOUT_THE_NODE);
    answers(f, 1, WITHOUT_THE_NODE);
    time_passes(f, SEEKER_PAUSE_MS);
    for (size_t i = 0; i < 2; i++) {
        const buffer_t *request = &peers[i].request;
        bool adds = memmem(request->data, request->size, "member_add", strlen("member_add"));
        assert_int_equal(adds, i == 0);
    }
    answers(f, 0, WITH_THE_NODE);
    assert_non_null(fake_post_find(&f->post, MESSAGE_FORMAT));
    time_passes(f, 0);
    assert_string_equal(peers[1].address, "");
}

static void a_renewed_connection_takes_the_next_address_of_a_name(void **state) {
    fixture_t *f = *state = node_start(0, "app:1", nullptr);
    storage_is_empty(f);
    for (unsigned ms = 0; ms < 3000; ms += SEEKER_PAUSE_MS) {
        assert_string_equal(peers[0].address, "10.0.0.1:1");
        answers(f, 0, "{\"cluster\": 0}");
        time_passes(f, SEEKER_PAUSE_MS);
    }
    assert_string_equal(peers[0].address, "10.0.0.2:1");
}

static void a_name_of_several_machines_bootstraps_nothing(void **state) {
    fixture_t *f = *state = node_start(0, "app:1", nullptr);
    addresses.elsewhere = true;
    storage_is_empty(f);
    answers(f, 0, "{\"node\": 5, \"peers\": \"app:1\", \"members\": [" MEMBER(5, "new-a") "]}");
    obstacle_expected("the name stands for several machines");
}

static void a_lookup_that_hangs_counts_as_no_answer(void **state) {
    fixture_t *f = *state = node_start(0, "app:1", nullptr);
    peers[0].resolves_slowly = true;
    storage_is_empty(f);
    time_passes(f, 1980);
    obstacle_expected("waiting for an answer from app:1");
    time_passes(f, 20);
    obstacle_expected("no answer from --peer app:1");
}

static void a_peer_that_refuses_the_secrets_is_named_once_and_is_not_silent(void **state) {
    fixture_t *f = *state = node_start(0, "b:1", nullptr);
    storage_is_empty(f);
    for (unsigned i = 0; i < 2; i++) {
        handshake_fails(f, 0, HANDSHAKE_KEYS_DIFFER);
        time_passes(f, 500);
    }
    assert_int_equal(f->logged.warnings, 1);
    obstacle_expected("not joining: b:1 has different cluster secrets");
    peers[0].link->handshake.verdict = HANDSHAKE_UNKNOWN;
    obstacle_expected("waiting for an answer from b:1");
    handshake_fails(f, 0, HANDSHAKE_UNKNOWN);
    obstacle_expected("no answer from --peer b:1");
}

/* ---- introductions and rivals ---- */

static bool request_has(size_t peer, const char *text) {
    return memmem(peers[peer].request.data, peers[peer].request.size, text, strlen(text));
}

static void a_member_introduces_itself_to_a_new_node_under_the_name(void **state) {
    fixture_t *f = *state = node_start(3, "app:1", nullptr);
    three_voters_open(f, 0);
    time_passes(f, 0);
    leader_is_heard(f);
    says(f, 0, CLUSTER, 6, "new-b");
    time_passes(f, 2000); /* nobody listens at the second address yet */
    assert_int_equal(peers[1].requests, 2);
    says(f, 1, 0, 8, "new-c");
    time_passes(f, SEEKER_PAUSE_MS);
    assert_true(request_has(1, "introduce") && request_has(1, "new-a:1"));
    assert_int_equal(peers[0].requests, 1);
}

static void a_new_node_joins_through_members_that_the_name_lacks(void **state) {
    fixture_t *f = *state = node_start(3, "app:1", nullptr);
    storage_is_empty(f);
    for (unsigned i = 0; i < 3; i++) { /* one of them twice */
        message_t message = {.kind = MESSAGE_ADMIN, .admin = {.op = ADMIN_INTRODUCE}};
        (void) snprintf(message.admin.addr, LIMIT_ADDR_BYTES, "10.0.0.%u:1", 8 + i % 2);
        comes(f, ACTOR_GATEWAY, &message);
    }
    time_passes(f, PEER_NAME_LEADERLESS_MS);
    assert_string_equal(peers[2].address, "10.0.0.8:1");
    assert_string_equal(peers[3].address, "10.0.0.9:1");
    assert_null(seeker_peer(seeker, 4));

    fake_post_clear(&f->post);
    raft_actor_rename(f->raft); /* a member without an id could not be stored */
    assert_int_equal(message_config(fake_post_find(&f->post, MESSAGE_FORMAT))->count, 0);
}

static void an_only_voter_admits_nobody_beside_a_copy(void **state) {
    fixture_t *f = *state = node_start(3, "app:1", nullptr);
    const config_t alone = {.index = 1, .count = 1, .members = {{NODE, MEMBER_VOTER}}};
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &alone);
    time_passes(f, 0);
    says(f, 0, CLUSTER, NODE, "new-a");
    time_passes(f, 0);
    assert_true(f->raft->rivalled); /* the second address has not been tried */

    static const char *const rivals[] = {
        "{\"cluster\": 77, \"node\": 5, \"addr\": \"new-b:1\"}",
        "{\"cluster\": 77, \"node\": 6, \"leader\": 6, \"addr\": \"new-b:1\"}"};
    for (size_t i = 0; i < sizeof rivals / sizeof *rivals; i++) {
        answers(f, 1, rivals[i]);
        time_passes(f, SEEKER_PAUSE_MS);
        assert_true(f->raft->rivalled);
    }
    assert_non_null(strstr(f->logged.warning, "new-b:1 runs on another copy"));
    says(f, 1, CLUSTER, 6, "new-b"); /* a removed member that wants to return */
    time_passes(f, 0);
    assert_false(f->raft->rivalled);
}

/* ---- a full cluster ---- */

#define LEARNER(id, host, more)                                                                    \
    "{\"id\": " #id ", \"addr\": \"" host ":1\", \"raft_addr\": \"" host                           \
    ":2\", \"role\": \"learner\"" more "}"
#define WAITS ", \"waits_for\": \"log\""
#define THREE MEMBER(6, "10.1.0.6") ", " MEMBER(7, "10.1.0.7") ", " MEMBER(8, "10.1.0.8")
#define FOUR THREE ", " LEARNER(9, "10.1.0.9", "")
#define COPYING                                                                                    \
    MEMBER(6, "10.1.0.6")                                                                          \
    ", " LEARNER(7, "10.1.0.7", WAITS) ", " LEARNER(8, "10.1.0.8",                                 \
                                                    WAITS) ", " LEARNER(9, "10.1.0.9", WAITS)

/* The peer responds as the member at its address, or as the leader 6 if it has none of those. */
static void member_says(fixture_t *f, size_t peer, unsigned cluster, const char *members) {
    char text[900];
    const bool known = strncmp(peers[peer].address, "10.1.0.", strlen("10.1.0.")) == 0;
    const char id = known ? peers[peer].address[strlen("10.1.0.")] : '6';
    (void) snprintf(text, sizeof text,
                    "{\"cluster\": %u, \"node\": %c, \"addr\": \"10.1.0.%c:1\", \"leader\": 6, "
                    "\"commit\": 9, \"members_index\": 9, \"members\": [%s]}",
                    cluster, id, id, members);
    answers(f, peer, text);
    time_passes(f, 0);
}

static size_t connections_count(void) {
    size_t count = 0;
    for (size_t i = 0; i < SETTINGS_PEERS_MAX; i++)
        count += peers[i].address[0] != '\0';
    return count;
}

/* One response is not enough for a new node, because another peer may be in another cluster. */
static void all_say(fixture_t *f, const char *members) {
    for (size_t peer = connections_count(); peer-- > 0;)
        member_says(f, peer, CLUSTER, members);
}

static bool asks_to_join(size_t peer) {
    const buffer_t *request = &peers[peer].request;
    return request->size &&
           memmem(request->data, request->size, "member_add", strlen("member_add"));
}

/* Returns once the node has stored its callers, and is asking the leader. */
static fixture_t *client_start(const char *members) {
    embedded = true;
    fixture_t *f = node_start(3, "app:1", nullptr);
    storage_is_empty(f);
    all_say(f, members);
    const message_t *format = fake_post_find(&f->post, MESSAGE_FORMAT);
    assert_true(format && !format->format.cluster && config_member(message_config(format), 6));
    opened_hint_comes(f, &(message_opened_t){.node = NODE}, message_config(format));
    time_passes(f, 0);
    return f;
}

static void a_client_instance_asks_one_member_each_second_and_joins_if_there_is_room(void **state) {
    fixture_t *f = *state = client_start(FOUR);
    const unsigned lookups = addresses.lookups;
    for (unsigned second = 0; second < 10; second++) {
        assert_true(connections_count() == 1 && !asks_to_join(0));
        member_says(f, 0, CLUSTER, FOUR);
        time_passes(f, 999);
        assert_int_equal(peers[0].request.size, 0);
        time_passes(f, 1);
    }
    assert_int_equal(addresses.lookups, lookups);
    assert_string_equal(f->raft->client.of.member, peers[0].address);
    member_says(f, 0, CLUSTER,
                peers[0].address[7] == '9' ? MEMBER(6, "10.1.0.6") ", " MEMBER(9, "10.1.0.9")
                                           : THREE);
    assert_true(asks_to_join(0));
}

static void a_new_client_instance_waits_while_the_members_copy(void **state) {
    fixture_t *f = *state = client_start(COPYING);
    assert_string_equal(peers[0].address, "10.1.0.6:1");
    assert_false(f->raft->client.of.settled);
    member_says(f, 0, CLUSTER, FOUR);
    assert_true(f->raft->client.of.settled);
}

static void a_client_instance_searches_and_never_changes_its_cluster(void **state) {
    fixture_t *f = *state = client_start(FOUR);
    const unsigned lookups = addresses.lookups;
    time_passes(f, 2000);
    time_passes(f, 0);
    assert_true(connections_count() == 3 && addresses.lookups == lookups); /* only the voters */
    assert_int_equal(f->raft->client.of.leader, 6);
    for (unsigned second = 0; second < 4; second++) {
        member_says(f, 0, 99, THREE);
        time_passes(f, 1000);
        assert_false(asks_to_join(0));
    }
    assert_true(connections_count() == 5 && f->raft->client.of.cluster == CLUSTER);
    assert_int_equal(f->raft->client.of.leader, 0);
}

static void a_node_between_two_clusters_is_no_client_instance(void **state) {
    embedded = true;
    fixture_t *f = *state = node_start(3, "10.1.0.6:1,10.1.0.7:1", nullptr);
    storage_is_empty(f);
    for (unsigned round = 0; round < 30; round++) {
        member_says(f, 0, CLUSTER, FOUR);
        member_says(f, 1, 99, FOUR);
        time_passes(f, SEEKER_PAUSE_MS);
    }
    assert_false(raft_actor_is_client(f->raft));
}

/* They keep it from bootstrapping an empty store after a restart. */
static void a_client_instance_stores_the_voters(void **state) {
    embedded = true;
    fixture_t *f = *state = node_start(3, "app:1", nullptr);
    storage_is_empty(f);
    all_say(f, FOUR);
    const message_t *format = fake_post_find(&f->post, MESSAGE_FORMAT);
    assert_non_null(format);
    assert_int_equal(message_config(format)->count, 3);
}

static void a_draxd_only_waits_for_room(void **state) {
    fixture_t *f = *state = node_start(3, "app:1", nullptr);
    storage_is_empty(f);
    all_say(f, FOUR);
    assert_true(connections_count() == 1 && !raft_actor_is_client(f->raft));
    assert_null(fake_post_find(&f->post, MESSAGE_FORMAT));
    obstacle_expected("the cluster is full");
}

int main(void) {
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(all_that_moved_are_found),
        T(who_was_never_reached_is_believed_at_once),
        T(a_member_that_answers_at_its_address_has_not_moved),
        T(another_cluster_is_warned_of_once),
        T(beside_a_leader_a_silent_peer_is_asked_rarely),
        T(only_a_peer_of_this_cluster_proves_authentication),
        T(without_voters_a_removed_node_stays_out),
#define FLEET(name) cmocka_unit_test_setup_teardown(name, fleet_setup, teardown)
        FLEET(a_removed_node_returns_with_its_id_and_data),
        FLEET(only_a_member_that_lacks_the_node_is_asked),
        FLEET(one_request_to_return_is_pending_at_a_time),
        FLEET(a_peer_that_vanishes_does_not_block_the_return),
        FLEET(a_node_that_lost_its_data_drops_its_request_to_return),
#define OWN_NODE(name) cmocka_unit_test_teardown(name, teardown)
        OWN_NODE(a_new_address_is_asked_at_once_despite_a_leader),
        OWN_NODE(a_client_instance_asks_one_member_each_second_and_joins_if_there_is_room),
        OWN_NODE(a_new_client_instance_waits_while_the_members_copy),
        OWN_NODE(a_client_instance_searches_and_never_changes_its_cluster),
        OWN_NODE(a_node_between_two_clusters_is_no_client_instance),
        OWN_NODE(a_client_instance_stores_the_voters),
        OWN_NODE(a_draxd_only_waits_for_room),
        OWN_NODE(a_new_node_joins_through_one_peer_at_a_time),
        OWN_NODE(a_renewed_connection_takes_the_next_address_of_a_name),
        OWN_NODE(a_name_of_several_machines_bootstraps_nothing),
        OWN_NODE(a_member_introduces_itself_to_a_new_node_under_the_name),
        OWN_NODE(a_new_node_joins_through_members_that_the_name_lacks),
        OWN_NODE(an_only_voter_admits_nobody_beside_a_copy),
        OWN_NODE(a_lookup_that_hangs_counts_as_no_answer),
        OWN_NODE(a_peer_that_refuses_the_secrets_is_named_once_and_is_not_silent),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

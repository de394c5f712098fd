/* raft_fixture.c: see raft_fixture.h. */
#include "tests/unit/actors/raft_fixture.h"

#include <stdlib.h>

fixture_t *raft_fixture_new(raft_actor_options_t options) {
    fixture_t *f = calloc(1, sizeof *f);
    assert_non_null(f);
    f->log = (log_t){LOG_LEVEL_DEBUG, "raft", log_keep, &f->logged};
    f->now_ms = 50000;
    fake_post_init(&f->post, ACTOR_RAFT);
    options.post = &f->post.post;
    options.log = &f->log;
    options.boot = 1;
    options.seed = 9;
    assert_int_equal(raft_actor_new(&f->raft, &options), 0);
    return f;
}

int raft_fixture_teardown(void **state) {
    fixture_t *f = *state;
    raft_actor_destroy(&f->raft);
    fake_post_clear(&f->post);
    free(f);
    return 0;
}

void peer_comes(fixture_t *f, uint64_t from, message_t *message) {
    message->cluster = CLUSTER;
    message->from = from;
    message->to = NODE;
    message->term = message->term ? message->term : 1;
    comes(f, ACTOR_NONE, message);
}

void written_comes(fixture_t *f, uint64_t seq, bool no_space) {
    message_t message = {.kind = MESSAGE_WRITTEN,
                         .written = {.seq = seq, .first_index = 1, .no_space = no_space}};
    comes(f, ACTOR_STORAGE, &message);
}

unsigned writes_carried_out(fixture_t *f) {
    unsigned count = 0;
    for (;;) {
        turn(f);
        message_t *write = fake_post_find(&f->post, MESSAGE_WRITE);
        while (write && write->write.seq == 0)
            write = fake_post_find(&f->post, MESSAGE_WRITE);
        if (!write)
            return count;
        count++;
        written_comes(f, write->write.seq, false);
    }
}

void storage_is_there(fixture_t *f) {
    raft_actor_ops.neighbour(f->raft, ACTOR_STORAGE, f->now_ms);
}

void opened_hint_comes(fixture_t *f, const message_opened_t *like, const config_t *hint) {
    message_t message = {.kind = MESSAGE_OPENED, .opened = *like};
    assert_int_equal(message_config_set(&message, hint), 0);
    message_opened_t *opened = &message.opened;
    if (opened->formatted && !opened->runs) {
        opened->runs = calloc(1, sizeof *opened->runs);
        opened->run_count = 1;
    }
    comes(f, ACTOR_STORAGE, &message);
}

void opened_comes(fixture_t *f, const message_opened_t *like) {
    opened_hint_comes(f, like, &config_none);
}

void opened_log_comes(fixture_t *f, message_opened_t like, const config_t *config) {
    message_t message = {.kind = MESSAGE_OPENED, .opened = like};
    message_opened_t *opened = &message.opened;
    opened->formatted = true;
    opened->cluster = CLUSTER;
    opened->node = NODE;
    opened->term = like.term ? like.term : 1;
    opened->first_index = 1;
    opened->run_count = 2;
    opened->runs = calloc(2, sizeof *opened->runs);
    opened->runs[1] = (term_run_t){1, 1};
    opened->config_count = 1;
    opened->configs = calloc(1, sizeof *opened->configs);
    opened->configs[0] = *config;
    comes(f, ACTOR_STORAGE, &message);
}

void three_voters_open(fixture_t *f, uint64_t cluster_version) {
    const config_t config = {.index = 1,
                             .level = cluster_version,
                             .count = 3,
                             .members = {{.id = NODE, MEMBER_VOTER, "a:1", "a:2"},
                                         {.id = 6, MEMBER_VOTER, "b:1", "b:2"},
                                         {.id = 7, MEMBER_VOTER, "c:1", "c:2"}}};
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &config);
}

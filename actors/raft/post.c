/* post.c: what all files of the raft actor share: sending messages, `problem`, and random
 * numbers. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "actors/raft/internal.h"

/* splitmix64 (Steele, Lea, Flood 2014): for ids and seeds, from the seed in the options. */
uint64_t raft_actor_random(raft_actor_t *self) {
    uint64_t z = self->random += 0x9e3779b97f4a7c15u;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

void raft_actor_local(raft_actor_t *self, actor_t to, message_t *message) {
    self->post->local(self->post->self, to, message);
}

uint64_t raft_actor_boot(const raft_actor_t *self) {
    return self->options.boot + self->cores;
}

bool raft_actor_connected(const raft_actor_t *self, uint64_t peer) {
    return raft_peer_find(self, peer)->address.up;
}

bool raft_actor_peer(raft_actor_t *self, uint64_t to, message_t *message) {
    message->cluster = self->cluster;
    message->from = self->node;
    message->from_boot = raft_actor_boot(self);
    message->to = to;
    message->actor = ACTOR_NONE;
    message->term = self->core ? raft_term(self->core) : 0;
    return self->post->peer(self->post->self, message);
}

void raft_actor_problem(raft_actor_t *self, raft_problem_t problem, const char *format, ...) {
    char text[LIMIT_PROBLEM_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void) vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (self->problem == problem && strcmp(text, self->problem_text) == 0)
        return;
    self->problem = problem;
    self->status_due = true;
    memcpy(self->problem_text, text, sizeof text);
    bool returns = problem == RAFT_PROBLEM_REMOVED && self->options.voters;
    /* This node serves, or soon will. */
    if (problem == RAFT_PROBLEM_OTHER_CLUSTER || problem == RAFT_PROBLEM_TOO_FEW || returns)
        log_warning(self->log, "%s", text);
    else
        log_error(self->log, "%s", text);
}

void raft_actor_problem_end(raft_actor_t *self, raft_problem_t problem) {
    if (self->problem != problem)
        return;
    self->problem = RAFT_PROBLEM_NONE;
    self->problem_text[0] = '\0';
    self->status_due = true;
}

void raft_actor_watched(raft_actor_t *self, bool watched) {
    self->watched = watched;
    if (self->core)
        raft_watched(self->core, watched);
}

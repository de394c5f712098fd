/* checks.c: life of the checks, and the hooks; see the header. */
#include "tests/sim/checks/checks.h"

#include "tests/sim/checks/checks_internal.h"

static void replay_failed(void *hint, const char *check, const char *text) {
    checks_t *self = hint;
    world_fail(self->world, check, "%s", text);
}

checks_t *checks_new(world_t *world) {
    checks_t *self = array_new(1, sizeof *self);
    self->world = world;
    self->replay = replay_new(replay_failed, self);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        self->slots[slot].replaced_from = UINT64_MAX;
    return self;
}

void checks_destroy(checks_t **self_p) {
    checks_t *self = *self_p;
    if (!self)
        return;
    check_log_clear(self);
    check_disk_clear(self);
    replay_free(&self->replay);
    free(self->digests);
    free(self);
    *self_p = NULL;
}

uint64_t checks_cluster(const checks_t *self) {
    return self->chosen.last ? self->cluster : 0;
}

const replay_t *checks_replay(const checks_t *self) {
    return self->replay;
}

void checks_end(checks_t *self) {
    self->ended = true;
}

static bool passed_over(const checks_t *self, unsigned slot) {
    return self->ended || world_strange(self->world, slot);
}

void checks_started(checks_t *self, unsigned slot, actor_t actor) {
    slot_checks_t *at = &self->slots[slot];
    if (passed_over(self, slot))
        return;
    if (actor == ACTOR_STORAGE) {
        at->applied = 0;
        at->settled = at->lapsed = false;
        at->settle_ms = 0;
        /* Until the damage is gone, each start may pass over more of the journal. That includes a
         * start that was killed after its repair, and so never came here. */
        at->journal_lost |= world_storage(self->world, slot)->damage.log_damaged || at->unrepaired;
        check_disk_started(self, slot);
    } else if (actor == ACTOR_GATEWAY) {
        at->asked_boot = 0;
        at->asked_count = 0;
    }
}

void checks_ended(checks_t *self, unsigned slot, actor_t actor) {
    if (actor == ACTOR_RAFT)
        self->slots[slot].led_term = 0;
}

void checks_wiped(checks_t *self, unsigned slot) {
    slot_checks_t *at = &self->slots[slot];
    check_disk_wiped(self, slot);
    at->node = at->cluster = 0;
    at->copy = false;
    at->view.base = at->view.last = 0;
}

void checks_copied(checks_t *self, unsigned slot) {
    self->slots[slot].copy = true;
}

void checks_copy_admitted(checks_t *self, unsigned slot, uint64_t node) {
    self->slots[slot].copy = false;
    self->slots[slot].node = node;
}

/* A candidate or leader also asks a member whose removal is in its log, at any address that this
 * member has announced. That answer counts for no quorum. */
static bool asker_has_removed(const checks_t *self, const message_t *answer) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const struct raft_actor *raft = world_raft(self->world, slot);
        if (raft && raft->core && raft->node == answer->to)
            return !config_member(raft_config(raft->core), answer->from);
    }
    return false;
}

/* Who asks it for its word takes it for the member. */
static void check_copy(const checks_t *self, unsigned slot, const message_t *message) {
    bool votes = message->kind == MESSAGE_VOTE_RESULT && message->vote_result.granted;
    bool acknowledges = message->kind == MESSAGE_APPEND_RESULT &&
                        !message->append_result.rejected && !message->append_result.from_copy;
    if (self->slots[slot].copy && (votes || acknowledges) && !asker_has_removed(self, message))
        world_fail(self->world, "copies take no part", "slot %u %s in term %llu", slot,
                   votes ? "votes" : "acknowledges", U(message->term));
}

void checks_forgotten(checks_t *self, unsigned slot) {
    check_disk_wiped(self, slot);
    self->slots[slot].forgetful = self->slots[slot].journal_lost = true;
    self->slots[slot].lapses++;
}

void checks_power_lost(checks_t *self, unsigned slot) {
    self->slots[slot].forgetful = true;
}

void checks_turn(checks_t *self, unsigned slot, actor_t actor) {
    if (passed_over(self, slot))
        return;
    if (actor == ACTOR_RAFT) {
        check_raft_turn(self, slot);
    } else if (actor == ACTOR_STORAGE) {
        check_disk_turn(self, slot);
        check_state_turn(self, slot);
    } else {
        check_gateway_turn(self, slot);
    }
}

void checks_sent(checks_t *self, unsigned slot, actor_t actor, actor_t to,
                 const message_t *message) {
    if (passed_over(self, slot))
        return;
    if (to == ACTOR_NONE) {
        check_peer_message(self, slot, message);
        check_copy(self, slot, message);
        if (message->kind == MESSAGE_HEARTBEAT) /* it may no longer lead at the end of this turn */
            (void) check_time_led(self);
        return;
    }
    /* Storage answers before its next sync, in which it may die without ending the turn. */
    if (actor == ACTOR_STORAGE && to == ACTOR_GATEWAY)
        check_promise_kept(self, slot, message->stamp.applied);
    switch (message->kind) {
    case MESSAGE_OPENED:
        check_opened(self, slot, &message->opened);
        break;
    case MESSAGE_WRITE:
        check_write(self, slot, &message->write);
        check_disk_write(self, slot, &message->write);
        break;
    case MESSAGE_SNAPSHOT_CHUNK:
        if (to == ACTOR_STORAGE && message->snapshot.last)
            check_disk_snapshot(self, slot);
        break;
    case MESSAGE_READ:
        check_read_asked(self, slot, &message->read_request);
        break;
    case MESSAGE_READ_READY:
        check_read_ready(self, slot, &message->read);
        break;
    default:
        break;
    }
}

void checks_synced(checks_t *self, unsigned slot, const char *path) {
    if (!passed_over(self, slot))
        check_disk_synced(self, slot, path);
}

void checks_finish(checks_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS && !self->ended; slot++)
        check_state_finish(self, slot);
}

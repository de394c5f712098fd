/* replay.c: which writes a state that lacks records applies (lost_keys.c).
 *
 * A new write that depends on a lost key is refused, and changes nothing. But the state was rebuilt
 * from its last flush, and the entries after that may have been acknowledged with outcomes that are
 * now unknown. So the replay of such a write removes every key that it may have changed, and those
 * are lost too. Later writes may then depend on these keys, or on the numbers that it took:
 *
 *   doubt     a replayed write is not applied if it
 *   none      reads a lost key
 *   numbers   or takes a lock, names a lease, or checks a key that the replay has written
 *   locks     or writes a lost key, because a lock may have refused that
 *   all       or names any key
 *
 * Owns: these rules. Must not know: how keys are removed, or how the lost ones are stored.
 *
 * Invariants
 *  1. A key is in the file LOST before a flush removes it.
 *  2. The replay is flushed before a new entry is applied, because a second replay begins with all
 *     the doubt that the first one ended with, and so may lose more.
 */
#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

static void doubt_raise(lost_t *self, state_doubt_t doubt) {
    self->unsaved |= doubt > self->doubt;
    self->doubt = MAX_OF(self->doubt, doubt);
}

/* Visits the parts of a transaction, and then the request itself, which may have a fence. */
static int parts_visit(const request_t *request, txn_visit_fn *visit, storage_actor_t *self) {
    const int rc = request->method == METHOD_TXN ? txn_visit(request, visit, self) : 0;
    return rc ? rc : visit(self, request, false);
}

static bool changes_keys(const request_t *part) {
    const method_right_t right = method_right(part->method);
    return right == METHOD_RIGHT_WRITE_KEY || right == METHOD_RIGHT_WRITE_DIRECTORY ||
           right == METHOD_RIGHT_WRITE_RANGE;
}

/* Such a key has another revision than its clients have seen, and its lock has another token. */
static bool is_renumbered(storage_actor_t *self, slice_t key) {
    return state_key_revision(self->state, key) > self->damage.lost.revision;
}

/* A lock that seems to be free may have gone on to a waiter whose record is lost. */
static bool fence_is_unknown(storage_actor_t *self, slice_t key) {
    return !state_key_revision(self->state, key) || is_renumbered(self, key);
}

static int part_uses_numbers(void *hint, const request_t *part, bool compare) {
    storage_actor_t *self = hint;
    if (part->has_fence && fence_is_unknown(self, part->fence_key))
        return true;
    if (compare)
        return part->method == METHOD_RANGE || is_renumbered(self, part->key);
    if (!changes_keys(part))
        return part->revision && method_kind(part->method) == METHOD_KIND_READ;
    return part->method == METHOD_LOCK || part->method == METHOD_UNLOCK || part->lease ||
           (part->has_previous && is_renumbered(self, part->key));
}

static int part_changes_keys(void *hint, const request_t *part, bool compare) {
    (void) hint;
    (void) compare;
    return changes_keys(part);
}

static int part_changes_lost(void *hint, const request_t *part, bool compare) {
    (void) compare;
    return changes_keys(part) && storage_lost_named(hint, part);
}

static bool outcome_is_unknown(storage_actor_t *self, const request_t *request) {
    const state_doubt_t doubt = self->damage.lost.doubt;
    return storage_lost_touched(self, request) ||
           (doubt >= STATE_DOUBT_NUMBERS && parts_visit(request, part_uses_numbers, self)) ||
           (doubt >= STATE_DOUBT_LOCKS && parts_visit(request, part_changes_lost, self)) ||
           (doubt >= STATE_DOUBT_ALL && parts_visit(request, part_changes_keys, self));
}

/* Without its renewal, a lease could end too early, so its keys are lost too. */
static int part_lose(void *hint, const request_t *part, bool compare) {
    storage_actor_t *self = hint;
    (void) compare;
    request_t change = *part;
    if (part->method == METHOD_LEASE_KEEPALIVE)
        change.method = METHOD_LEASE_REVOKE;
    const bool txn = change.method == METHOD_TXN;
    if (!changes_keys(&change) && change.method != METHOD_LEASE_REVOKE && !txn)
        return 0;
    bool others = false;
    const int rc = state_keys_lose(self->state, &change, &others);
    if (rc == 0 && (others || !txn))
        storage_lost_grow(self, others ? nullptr : &change);
    return rc;
}

static int write_replay(storage_actor_t *self, const request_t *request) {
    lost_t *lost = &self->damage.lost;
    const bool unknown = outcome_is_unknown(self, request);
    if (unknown)
        doubt_raise(lost, STATE_DOUBT_LOCKS);
    else if (parts_visit(request, part_changes_lost, self)) /* its version begins again */
        doubt_raise(lost, STATE_DOUBT_NUMBERS);
    if (lost->doubt)
        state_numbers_skip(self->state); /* so that none that a client has is given out again */
    const int rc = unknown ? parts_visit(request, part_lose, self) : 0;
    return rc ? rc : unknown;
}

static bool replays(const storage_actor_t *self) {
    return state_applied(self->state) < self->damage.lost.once_applied;
}

static int write_is_lost(void *hint, const request_t *request, bool denied) {
    storage_actor_t *self = hint;
    if (!self->damage.data_lost)
        return 0;
    if (!replays(self))
        return !denied && storage_lost_alone(self) && storage_lost_touched(self, request);
    if (!storage_lost_alone(self) && !self->options.salvage)
        return 0;
    return denied && self->damage.lost.doubt < STATE_DOUBT_ALL ? 0 : write_replay(self, request);
}

void storage_replay_begin(storage_actor_t *self) {
    const lost_t *lost = &self->damage.lost;
    state_lost_set(self->state, write_is_lost, self);
    state_doubt_set(self->state, lost->doubt, lost->once_applied);
}

uint64_t storage_replay_limit(const storage_actor_t *self) {
    const uint64_t last = self->damage.lost.once_applied;
    return state_flushed(self->state) < last ? last : UINT64_MAX;
}

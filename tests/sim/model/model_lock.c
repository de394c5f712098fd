/* model_lock.c: locks: granted, waited for, handed on, and what they demand of writes.
 *
 * A held lock is a version of its key that is `locked`, on a lease of its own whose number is the
 * token. Those that wait stand in one list in the order in which they came; the queue of a key is
 * those of them that name it. A trusting model grants and ends no lock by itself: it follows
 * another model (model_follow), and is asked only whether a refusal is right.
 */
#include "broker/message/message.h"
#include "tests/sim/array.h"
#include "tests/sim/model/model_internal.h"

/* What a trusting model says where it cannot know: no answer of a store. */
#define UNKNOWN RPC_UNAVAILABLE
#define UNCONFIRMED_MS 6000u /* and its TTL: then a waiter is passed over */

/* ---- what locks demand ---- */

static bool held_under(const model_t *self, slice_t name, uint64_t token) {
    const version_t *version = model_now(model_key(self, name));
    return version && version->locked && version->lease == token;
}

/* Has the command at hand granted this token to another user than its own? */
static bool handed_to_another(const model_t *self, uint64_t token) {
    return self->sender.kind == SENDER_USER && model_changed(self) &&
           token > self->lease_base + self->leases_before && model_lease_granted(self, token) &&
           sender_compare(&model_lease_at(self, token)->sender, &self->sender) != 0;
}

rpc_code_t model_fence_check(const model_t *self, const request_t *request) {
    bool lost = request->has_fence && !held_under(self, request->fence_key, request->fence_token);
    lost = lost || (request->has_fence && handed_to_another(self, request->fence_token));
    return lost ? RPC_LOCK_LOST : RPC_OK;
}

bool model_locked(const model_t *self, slice_t name) {
    const version_t *version = model_now(model_key(self, name));
    return version && version->locked;
}

bool model_lock_owned(const model_t *self, const request_t *request, const version_t *version) {
    return (request->has_fence && request->fence_token == version->lease) ||
           self->fence_token == version->lease;
}

rpc_code_t model_lock_check(const model_t *self, const request_t *request,
                            const version_t *version) {
    if (!version || !version->locked)
        return RPC_OK;
    if (!model_lock_owned(self, request, version))
        return RPC_CANNOT_LOCK;
    bool moves = request->ttl_ms || (request->lease && request->lease != version->lease);
    return moves ? RPC_INVALID_ARGUMENT : RPC_OK;
}

/* ---- granting ---- */

void model_level_set(model_t *self, uint64_t level) {
    self->old = level < CLUSTER_VERSION_6;
}

/* The key as a lock finds it: a key that has ended with the lock before is not there. */
static const version_t *data_of(const model_key_t *key) {
    const version_t *is = model_now(key);
    return is && (!is->locked || is->fate >= FATE_STAYS) ? is : NULL;
}

/* Whether the lock would change the value or the expiry of data. */
static bool would_harm(const model_waiter_t *asked, const version_t *data) {
    if (asked->old || !data)
        return false;
    bool expires = !data->locked && (data->due_ms || data->lease);
    return expires || (asked->has_value && data->value.size);
}

static fate_t fate_of(const model_waiter_t *asked, const version_t *data) {
    if (asked->old)
        return data ? FATE_STAYS_WITH_TTL : FATE_ENDS;
    if (asked->has_value)
        return FATE_ENDS;
    return data ? FATE_STAYS : FATE_ENDS_UNLESS_WRITTEN;
}

static uint64_t lock_grant(model_t *self, model_key_t *key, const model_waiter_t *asked) {
    const version_t *data = data_of(key);
    bool keeps = data && !asked->has_value;
    version_t held = {.value = keeps ? data->value : asked->value,
                      .owner = keeps ? data->owner : asked->owner,
                      .ttl_ms = asked->ttl_ms,
                      .locked = true,
                      .fate = fate_of(asked, data),
                      .lease = model_lease_add(self, asked->ttl_ms)};
    model_lease_at(self, held.lease)->lock = key;
    model_key_put(self, key, &held);
    return held.lease;
}

static void granted(const model_t *self, uint64_t token, reply_t *out) {
    *out = (reply_t){.fields = REPLY_TOKEN | REPLY_LEASE | REPLY_REVISION,
                     .token = token,
                     .lease = token,
                     .revision = self->revision + 1};
}

static uint64_t waiter_add(model_t *self, const model_waiter_t *asked) {
    self->waiters = array_room(self->waiters, &self->waiter_capacity, self->waiter_count + 1,
                               sizeof *self->waiters);
    self->waiters[self->waiter_count++] = *asked;
    (void) payload_ref(asked->owner);
    return self->waiter_count;
}

rpc_code_t model_lock(model_t *self, const request_t *request, payload_t *owner, reply_t *out) {
    model_key_t *key = model_key_make(self, request->key);
    const version_t *was = model_now(key);
    const model_waiter_t asked = {.waits = true,
                                  .sender = request->sender,
                                  .key = request->key,
                                  .has_value = request->has_value,
                                  .value = request->value,
                                  .ttl_ms = request->ttl_ms,
                                  .old = self->old,
                                  .confirmed_ms = self->time_ms,
                                  .owner = owner};
    if (was && was->locked) {
        bool once = self->trusting || (request->has_wait && request->wait_ms == 0);
        self->waits = once ? 0 : waiter_add(self, &asked);
        return once ? RPC_CANNOT_LOCK : RPC_OK;
    }
    if (would_harm(&asked, was))
        return RPC_KEY_EXISTS;
    if (self->trusting)
        return UNKNOWN;
    granted(self, lock_grant(self, key, &asked), out);
    return RPC_OK;
}

/* ---- ending ---- */

static void settle(model_t *self, uint64_t waiter, const reply_t *answer) {
    self->waiters[waiter - 1].waits = false;
    self->settled = array_room(self->settled, &self->settled_capacity, self->settled_count + 1,
                               sizeof *self->settled);
    self->settled[self->settled_count++] = (model_settled_t){waiter, *answer};
}

/* Why the waiter does not get the lock at its turn, or RPC_OK. */
static rpc_code_t waiter_refusal(const model_t *self, const model_key_t *key,
                                 const model_waiter_t *waiter) {
    const request_t lock = {.method = METHOD_LOCK, .key = key->name};
    if (!accounts_permit(&self->accounts, &waiter->sender, &lock))
        return RPC_PERMISSION_DENIED;
    if (!waiter->old && self->time_ms - waiter->confirmed_ms > waiter->ttl_ms + UNCONFIRMED_MS)
        return RPC_TIMEOUT;
    return would_harm(waiter, data_of(key)) ? RPC_KEY_EXISTS : RPC_OK;
}

/* The earliest waiter for the key that is not refused. 0: there is none. */
static uint64_t waiter_first(model_t *self, const model_key_t *key) {
    for (size_t i = self->waiter_first; i < self->waiter_count; i++) {
        if (!self->waiters[i].waits || model_compare(self->waiters[i].key, key->name) != 0)
            continue;
        rpc_code_t code = waiter_refusal(self, key, &self->waiters[i]);
        if (!code)
            return i + 1;
        settle(self, i + 1, &(reply_t){.code = code});
    }
    return 0;
}

static void hand_on(model_t *self, model_key_t *key, uint64_t next) {
    const model_waiter_t *waiter = &self->waiters[next - 1];
    reply_t answer;
    granted(self, lock_grant(self, key, waiter), &answer);
    model_lease_at(self, answer.lease)->sender = waiter->sender;
    settle(self, next, &answer);
}

void model_lock_end(model_t *self, model_key_t *key, change_type_t type) {
    const version_t *data = data_of(key);
    uint64_t next = waiter_first(self, key);
    if (next)
        hand_on(self, key, next);
    else if (data)
        model_key_put(self, key, &(version_t){.value = data->value, .owner = data->owner});
    else if (model_now(key))
        model_key_remove(self, key, type);
}

rpc_code_t model_unlock(model_t *self, const request_t *request, reply_t *out) {
    if (!held_under(self, request->key, request->token))
        return RPC_LOCK_LOST;
    if (self->trusting)
        return UNKNOWN;
    model_lease_end(self, request->token, CHANGE_DELETE);
    out->fields = REPLY_REVISION;
    out->revision = self->revision + 1;
    return RPC_OK;
}

/* ---- those that wait ---- */

void model_cancel(model_t *self, uint64_t waiter) {
    model_command_begin(self, self->time_ms);
    if (waiter && waiter <= self->waiter_count && self->waiters[waiter - 1].waits)
        settle(self, waiter, &(reply_t){.code = RPC_CANNOT_LOCK});
}

void model_confirm(model_t *self, uint64_t waiter, uint64_t time_ms) {
    if (waiter && waiter <= self->waiter_count)
        self->waiters[waiter - 1].confirmed_ms = time_ms;
}

const model_settled_t *model_settled(const model_t *self, size_t *count) {
    *count = self->settled_count;
    return self->settled;
}

void model_command_begin(model_t *self, uint64_t time_ms) {
    while (self->waiter_first < self->waiter_count && !self->waiters[self->waiter_first].waits)
        self->waiter_first++;
    self->time_ms = time_ms;
    self->waits = self->fence_token = 0;
    self->settled_count = self->ended_count = 0;
    self->handed_back = false;
    self->leases_before = self->lease_count;
}

void model_command_drop(model_t *self) {
    self->handed_back = self->settled_count != 0;
    model_revision_drop(self);
    for (size_t i = 0; i < self->settled_count; i++)
        self->waiters[self->settled[i].waiter - 1].waits = true;
    for (size_t i = 0; i < self->ended_count; i++)
        model_lease_at(self, self->ended[i])->held = true;
    self->lease_count = self->leases_before;
    self->settled_count = self->ended_count = 0;
}

bool model_handed_back(const model_t *self) {
    return self->handed_back;
}

/* ---- following ---- */

bool model_lock_moved(const model_t *self, uint64_t revision) {
    for (size_t i = self->starts[revision]; i < self->starts[revision + 1]; i++) {
        const version_t *is = model_at(self->changed[i], revision);
        const version_t *was = model_at(self->changed[i], revision - 1);
        uint64_t held = is && is->locked ? is->lease : 0;
        if (held != (was && was->locked ? was->lease : 0))
            return true;
    }
    return false;
}

void model_follow(model_t *self, const model_t *other, uint64_t revision) {
    for (size_t i = other->starts[revision]; i < other->starts[revision + 1]; i++) {
        const model_key_t *key = other->changed[i];
        const version_t *is = model_at(key, revision);
        change_type_t type = other->changes[i].type;
        if (type != CHANGE_PUT) /* also of a key that is made anew in the same revision */
            model_key_remove(self, model_key_make(self, key->name), type);
        else if (is)
            model_key_put(self, model_key_make(self, key->name), is);
    }
    model_revision_close(self);
}

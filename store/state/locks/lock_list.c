/* lock_list.c: the response to lock_list.
 *
 * The records of locks are in the order of their tokens, so a range of keys visits all of them.
 * That is still cheaper than visiting the keys of the range, because few keys are locked.
 */
#include "broker/error.h"
#include "store/state/reads/page.h"
#include "store/state/reads/span.h"

/* The locks of one response, which are packed in state->pairs. */
typedef struct listing {
    state_t *state;
    uint64_t time_ms;
    size_t count;
    bool more;
} listing_t;

typedef struct queue {
    uint64_t first[LIMIT_WAITERS_LISTED]; /* the numbers of the waiters */
    size_t length;
} queue_t;

static void party_pack(buffer_t *out, const party_t *party, uint64_t time_ms) {
    map_t map = map_begin(out);
    if (party->host.size)
        pack_key(map_entry(&map, "host"), party->host.data, party->host.size);
    if (party->pid)
        map_uint(&map, "pid", party->pid);
    if (party->known)
        map_uint(&map, "age_ms", time_ms > party->since_ms ? time_ms - party->since_ms : 0);
    if (party->user.size)
        pack_key(map_entry(&map, "user"), party->user.data, party->user.size);
}

static int queue_read(state_t *state, slice_t key, queue_t *out) {
    record_key_t first;
    merge_t walk;
    if (!state->meta.waiters)
        return 0;
    record_key_next(&first, key, 0);
    state_walk_prefix(state, &walk, (slice_t){first.bytes, first.size - sizeof(uint64_t)});
    int rc = merge_seek(&walk, record_key(&first));
    for (; rc == 0 && walk.valid; out->length++) {
        slice_t name;
        if (out->length < LIMIT_WAITERS_LISTED)
            rc = record_key_next_parse(walk.key, &name, &out->first[out->length]);
        if (rc == 0)
            rc = budget_effort(&state->budget, LIMIT_KEY_COST_BYTES + walk.key.size);
        if (rc == 0)
            rc = merge_next(&walk);
    }
    merge_close(&walk);
    return rc;
}

static int waiters_pack(const listing_t *self, const queue_t *queue, buffer_t *out) {
    const size_t count = MIN_OF(queue->length, LIMIT_WAITERS_LISTED);
    pack_array(out, count);
    for (size_t i = 0; i < count; i++) {
        waiter_t waiter;
        int rc = waiter_load(self->state, queue->first[i], &waiter);
        if (rc == 0)
            rc = budget_effort(&self->state->budget, waiter.value.size);
        if (rc)
            return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc; /* the queue names it */
        party_pack(out, &waiter.party, self->time_ms);
    }
    return 0;
}

static int lock_add(listing_t *self, uint64_t token, const lock_t *lock) {
    buffer_t *out = &self->state->pairs;
    queue_t queue = {};
    self->more = out->size >= LIMIT_PAGE_BYTES;
    if (self->more)
        return 0;
    self->count++;
    map_t map = map_begin(out);
    pack_key(map_entry(&map, "key"), lock->key.data, lock->key.size);
    map_uint(&map, "token", token);
    party_pack(map_entry(&map, "holder"), &lock->holder, self->time_ms);
    int rc = queue_read(self->state, lock->key, &queue);
    if (rc == 0)
        rc = waiters_pack(self, &queue, map_entry(&map, "waiters"));
    map_uint(&map, "waiting", queue.length);
    return rc == 0 && out->failed ? DRAX_ENOMEM : rc;
}

static int key_list(listing_t *self, const request_t *request) {
    user_t user;
    lock_t lock;
    int rc = user_head_load(self->state, request->key, &user);
    if (rc || !user.exists || !user.record.locked || user.record.lease < request->from)
        return rc;
    rc = lock_load(self->state, user.record.lease, &lock);
    return rc ? rc : lock_add(self, user.record.lease, &lock);
}

static int lock_visit(listing_t *self, merge_t *walk, const span_t *span) {
    uint64_t token;
    lock_t lock;
    record_key_t key;
    int rc = budget_effort(&self->state->budget, LIMIT_KEY_COST_BYTES + walk->size);
    if (rc == 0)
        rc = merge_whole(walk);
    if (rc)
        return rc;
    if (record_key_lock_parse(walk->key, &token) || lock_parse(walk->value, &lock))
        return DRAX_ECORRUPT;
    record_key_user(&key, lock.key);
    return span_has(span, record_key(&key)) ? lock_add(self, token, &lock) : 0;
}

static int range_list(listing_t *self, const request_t *request) {
    record_key_t first;
    span_t span;
    merge_t walk;
    span_of_range(&span, request->key, request->end);
    record_key_lock(&first, request->from);
    state_walk_prefix(self->state, &walk, (slice_t){first.bytes, 1});
    int rc = merge_seek(&walk, record_key(&first));
    while (rc == 0 && walk.valid && !self->more) {
        rc = lock_visit(self, &walk, &span);
        if (rc == 0)
            rc = merge_next(&walk);
    }
    merge_close(&walk);
    return rc;
}

int lock_list_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    listing_t listing = {.state = self, .time_ms = time_ms};
    buffer_reset(&self->pairs);
    const int rc = request->single ? key_list(&listing, request) : range_list(&listing, request);
    if (rc)
        return rc;
    rpc_success(out);
    map_t map = map_begin(out);
    pack_array(map_entry(&map, "locks"), listing.count);
    buffer_append(out, self->pairs.data, self->pairs.size);
    map_bool(&map, "more", listing.more);
    map_uint(&map, "revision", self->meta.revision);
    return 0;
}

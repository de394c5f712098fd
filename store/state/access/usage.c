/* usage.c: see usage.h. */
#include "store/state/access/usage.h"

#include <assert.h>

#include "broker/error.h"
#include "store/state/internal.h"

#define OWNER_NOBODY 0u      /* everybody, while authentication is disabled */
#define OWNER_ALL UINT64_MAX /* the sum over all owners */
/* Every user may store this many bytes of responses, even if other users have filled the pool. */
#define ANSWERS_LEAST_BYTES (1u << 20)

typedef struct amount {
    uint64_t count, bytes;
} amount_t;

static slice_t owner_key(const uint64_t *owner) {
    return (slice_t){(const uint8_t *) owner, sizeof *owner};
}

static amount_t amount_find(overlay_t *sums, slice_t holder) {
    amount_t amount = {0};
    const overlay_node_t *node = overlay_find(sums, holder);
    if (node)
        memcpy(&amount, overlay_node_value(node).data, sizeof amount);
    return amount;
}

static amount_t amount_get(overlay_t *sums, uint64_t owner) {
    return amount_find(sums, owner_key(&owner));
}

static int amount_change(overlay_t *sums, slice_t holder, size_t bytes, usage_change_t change) {
    const uint64_t all = OWNER_ALL;
    const slice_t keys[] = {holder, owner_key(&all)};
    for (size_t i = 0; sums && i < 2; i++) {
        amount_t amount = amount_find(sums, keys[i]);
        assert(change == USAGE_TAKE || (amount.count > 0 && amount.bytes >= bytes));
        amount = change == USAGE_TAKE ? (amount_t){amount.count + 1, amount.bytes + bytes}
                                      : (amount_t){amount.count - 1, amount.bytes - bytes};
        uint8_t *room = overlay_put(sums, overlay_find(sums, keys[i]), keys[i], sizeof amount);
        if (!room)
            return DRAX_ENOMEM;
        memcpy(room, &amount, sizeof amount);
    }
    return 0;
}

static bool share_left(uint64_t own, uint64_t all, uint64_t pool) {
    return own + all < pool;
}

/* ---- stored responses ---- */

static uint64_t client_owner(slice_t client) {
    bool owned = client.size == RECORD_CLIENT_BYTES;
    return owned ? be64_read(client.data + LIMIT_CLIENT_ID_BYTES + 1) : OWNER_NOBODY;
}

int usage_answer_change(state_t *state, slice_t client, size_t size, usage_change_t change) {
    if (size <= USAGE_SMALL_ANSWER_BYTES)
        return 0;
    uint64_t owner = client_owner(client);
    return amount_change(state->usage.answers, owner_key(&owner), size, change);
}

bool usage_answer_fits(state_t *state, slice_t client) {
    overlay_t *sums = state->usage.answers;
    assert(sums); /* usage_prepare was called */
    uint64_t own = amount_get(sums, client_owner(client)).bytes;
    return own < ANSWERS_LEAST_BYTES ||
           share_left(own, amount_get(sums, OWNER_ALL).bytes, LIMIT_ANSWERS_BYTES);
}

static int answer_count(state_t *state, merge_t *walk) {
    slice_t client;
    session_part_t part;
    uint64_t seq;
    int rc = record_key_session_parse(walk->key, &client, &part, &seq);
    if (rc || part != SESSION_PART_OUTCOME)
        return rc;
    return usage_answer_change(state, client, walk->size, USAGE_TAKE);
}

/* ---- waiters ---- */

/* Waiters are summed by public key or name rather than by user, so that the sums stay valid when
 * users change. Computing them again would visit every waiter. */
static slice_t public_key(const curve_key_t *key) {
    return (slice_t){(const uint8_t *) key, sizeof *key};
}

/* A name is taken with its padding, so that it has another size than a public key or an id. */
static slice_t user_key(const sender_t *user) {
    return user->name_size ? (slice_t){user->name, sizeof user->name} : public_key(&user->key);
}

static amount_t amount_add(amount_t a, amount_t b) {
    return (amount_t){a.count + b.count, a.bytes + b.bytes};
}

static amount_t waiters_of(overlay_t *sums, const principal_t *user) {
    amount_t sum = amount_get(sums, user->id);
    for (size_t i = 0; i < user->key_count; i++)
        sum = amount_add(sum, amount_find(sums, public_key(&user->keys[i])));
    if (user->password.size) {
        const curve_key_t key = principal_password_key(user);
        sum = amount_add(sum, amount_find(sums, public_key(&key)));
    }
    if (user->name.size) {
        sender_t named = sender_named(user->name);
        sum = amount_add(sum, amount_find(sums, user_key(&named)));
    }
    return sum;
}

int usage_waiter_change(state_t *state, const waiter_t *waiter, usage_change_t change) {
    const sender_t *sender = &waiter->sender;
    uint64_t owner = principals_id(&state->principals, sender);
    slice_t holder = sender->kind == SENDER_USER ? user_key(sender) : owner_key(&owner);
    return amount_change(state->usage.waiters, holder, waiter->key.size + waiter->value.size,
                         change);
}

bool usage_user_waits(state_t *state, const principal_t *user) {
    assert(state->usage.waiters); /* usage_prepare was called */
    return waiters_of(state->usage.waiters, user).count > 0;
}

bool usage_waiter_fits(state_t *state, const sender_t *sender) {
    const principal_t *user = principals_find(&state->principals, sender);
    assert(state->usage.waiters); /* usage_prepare was called */
    amount_t own = user ? waiters_of(state->usage.waiters, user) : (amount_t){0};
    amount_t all = amount_get(state->usage.waiters, OWNER_ALL);
    return share_left(own.bytes, all.bytes, LIMIT_WAITERS_BYTES) &&
           (!user || user->id == OWNER_NOBODY || share_left(own.count, all.count, LIMIT_WAITERS));
}

static int waiter_count(state_t *state, merge_t *walk) {
    waiter_t waiter;
    int rc = merge_whole(walk);
    if (rc == 0)
        rc = waiter_parse(walk->value, &waiter);
    return rc || waiter.lease ? rc : usage_waiter_change(state, &waiter, USAGE_TAKE);
}

void usage_users_changed(usage_t *self) {
    if (self->waiters && amount_get(self->waiters, OWNER_ALL).count == 0)
        overlay_destroy(&self->waiters);
}

/* ---- adding up ---- */

static int sums_make(state_t *state, overlay_t **sums, uint8_t prefix,
                     int (*count)(state_t *, merge_t *)) {
    merge_t walk;
    if (*sums)
        return 0;
    *sums = overlay_new();
    if (!*sums)
        return DRAX_ENOMEM;
    state_walk(state, &walk);
    int rc = merge_seek(&walk, (slice_t){&prefix, 1});
    while (rc == 0 && walk.valid && walk.key.data[0] == prefix) {
        (void) budget_effort(&state->budget, LIMIT_KEY_COST_BYTES + walk.value.size);
        rc = count(state, &walk);
        if (rc == 0)
            rc = merge_next(&walk);
    }
    merge_close(&walk);
    return rc;
}

int usage_prepare(state_t *state, const request_t *request) {
    assert(!state->changing);
    if (request->method == METHOD_LOCK || request->method == METHOD_USER_REMOVE)
        return sums_make(state, &state->usage.waiters, PREFIX_WAITER, waiter_count);
    if ((request->method == METHOD_TXN || request->with_previous) && request->client.size)
        return sums_make(state, &state->usage.answers, PREFIX_SESSION, answer_count);
    return 0;
}

void usage_each(usage_t *self, void (*call)(overlay_t *overlay)) {
    if (self->answers)
        call(self->answers);
    if (self->waiters)
        call(self->waiters);
}

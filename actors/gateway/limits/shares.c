/* shares.c: see shares.h. Shares are found by id and by identity, in two sorted arrays. */
#include "actors/gateway/limits/shares.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "broker/message/roster.h"

#define SENDER_KINDS (SENDER_USER + 1)

/* A public key or the name of a user. */
typedef struct identity {
    const uint8_t *bytes; /* in the roster */
    size_t name_size;     /* 0 for a public key */
    share_t *share;
} identity_t;

struct shares {
    size_t size[POOL_COUNT], used[POOL_COUNT];
    share_t common[SENDER_KINDS]; /* SENDER_USER: the share of all unknown public keys */
    share_t **users;              /* sorted by id */
    size_t user_count;
    identity_t *identities; /* sorted */
    size_t identity_count;
    payload_t *roster;
};

/* ---- pools ---- */

size_t shares_size(const shares_t *self, pool_t pool) {
    return self->size[pool];
}

pool_use_t shares_use(const shares_t *self, const share_t *share, pool_t pool) {
    return (pool_use_t){self->size[pool], self->used[pool], share->held[pool]};
}

bool shares_allow(const shares_t *self, const share_t *share, pool_t pool, size_t amount) {
    return share_allows(share->kind, shares_use(self, share, pool), amount);
}

void shares_take(shares_t *self, share_t *share, pool_t pool, size_t amount) {
    share->held[pool] += amount;
    self->used[pool] += amount;
}

void shares_give(shares_t *self, share_t *share, pool_t pool, size_t amount) {
    assert(share->held[pool] >= amount && self->used[pool] >= share->held[pool]);
    share->held[pool] -= amount;
    self->used[pool] -= amount;
}

void shares_resize(shares_t *self, pool_t pool, size_t size) {
    self->size[pool] = size;
}

const share_t *shares_largest(const shares_t *self, pool_t pool) {
    const share_t *largest = &self->common[0];
    for (size_t i = 1; i < SENDER_KINDS + self->user_count; i++) {
        const share_t *share = i < SENDER_KINDS ? &self->common[i] : self->users[i - SENDER_KINDS];
        if (share->held[pool] > largest->held[pool])
            largest = share;
    }
    return largest;
}

/* ---- finding a share ---- */

static int identity_compare(const void *left, const void *right) {
    const identity_t *one = left, *other = right;
    if (one->name_size != other->name_size)
        return one->name_size < other->name_size ? -1 : 1;
    return memcmp(one->bytes, other->bytes, one->name_size ? one->name_size : CURVE_KEY_BYTES);
}

static int id_compare(const void *left, const void *right) {
    uint64_t one = (*(share_t *const *) left)->id, other = (*(share_t *const *) right)->id;
    return (one > other) - (one < other);
}

share_t *shares_find(shares_t *self, const sender_t *sender) {
    if (sender->guest)
        return &self->common[SENDER_ANYBODY];
    const identity_t wanted = {sender_identity(sender).data, sender->name_size, NULL};
    const identity_t *found = NULL;
    if (sender->kind == SENDER_USER && self->identity_count)
        found = bsearch(&wanted, self->identities, self->identity_count, sizeof wanted,
                        identity_compare);
    return found ? found->share : &self->common[sender->kind];
}

bool share_is_unknown_users(const share_t *share) {
    return share->kind == SENDER_USER && !share->id;
}

/* ---- users ---- */

static void share_init(share_t *share, sender_kind_t kind, slice_t name) {
    share->kind = kind;
    share->admin = kind != SENDER_USER;
    (void) snprintf(share->name, sizeof share->name, "%.*s", (int) name.size,
                    (const char *) name.data);
    TAILQ_INIT(&share->asking);
}

static bool share_is_empty(const share_t *share) {
    for (size_t pool = 0; pool < POOL_COUNT; pool++)
        if (share->held[pool])
            return false;
    return true;
}

/* Looks among the first `count` users, which are sorted. NULL: none has this id. */
static share_t *user_find(const shares_t *self, size_t count, uint64_t user_id) {
    const share_t wanted = {.id = user_id}, *pointer = &wanted;
    share_t **found = bsearch((const void *) &pointer, (const void *) self->users, count,
                              sizeof(share_t *), id_compare);
    return found ? *found : NULL;
}

/* Makes a share for each user that has none, and counts the keys of all. DRAX_ENOMEM. */
static int users_add(shares_t *self, batch_t roster, size_t *key_count) {
    size_t known = self->user_count;
    share_t **users =
        (share_t **) realloc((void *) self->users, (known + roster.count + 1) * sizeof(share_t *));
    if (!users)
        return DRAX_ENOMEM;
    self->users = users;
    int rc = 0;
    for (roster_user_t user; rc == 0 && roster_next(&roster, &user);) {
        *key_count += user.key_count;
        if (user_find(self, known, user.id))
            continue;
        share_t *share = calloc(1, sizeof *share);
        if (share) {
            share_init(share, SENDER_USER, user.name);
            share->id = user.id;
            users[self->user_count++] = share;
        }
        rc = share ? 0 : DRAX_ENOMEM;
    }
    qsort((void *) users, self->user_count, sizeof(share_t *), id_compare);
    return rc;
}

/* Fills self->identities, which has room, and marks the users that `roster` does not list. */
static void identities_index(shares_t *self, batch_t roster) {
    for (size_t i = 0; i < self->user_count; i++)
        self->users[i]->removed = true;
    identity_t *next = self->identities;
    for (roster_user_t user; roster_next(&roster, &user);) {
        share_t *share = user_find(self, self->user_count, user.id);
        assert(share);
        share->removed = false;
        share->admin = user.admin;
        for (size_t i = 0; i < user.key_count; i++)
            *next++ = (identity_t){user.keys[i].bytes, 0, share};
        if (user.name.size)
            *next++ = (identity_t){user.name.data, user.name.size, share};
    }
    self->identity_count = (size_t) (next - self->identities);
    qsort(self->identities, self->identity_count, sizeof *next, identity_compare);
}

static void removed_free(shares_t *self) {
    size_t kept = 0;
    for (size_t i = 0; i < self->user_count; i++) {
        share_t *share = self->users[i];
        if (!share->removed || !share_is_empty(share)) {
            self->users[kept++] = share;
            continue;
        }
        assert(TAILQ_EMPTY(&share->asking)); /* each watch counts in its share */
        free(share);
    }
    self->user_count = kept;
}

int shares_users_set(shares_t *self, payload_t *roster) {
    batch_t users;
    size_t key_count = 0;
    if (batch_open(&users, payload_slice(roster)) != 0 || users.count > LIMIT_USERS)
        return DRAX_EPROTO;
    int rc = users_add(self, users, &key_count);
    identity_t *identities = rc ? NULL : calloc(key_count + users.count + 1, sizeof *identities);
    if (!identities)
        return DRAX_ENOMEM;
    free(self->identities);
    self->identities = identities;
    payload_unref(&self->roster);
    self->roster = payload_ref(roster);
    identities_index(self, users);
    removed_free(self);
    return 0;
}

/* ---- life ---- */

int shares_new(shares_t **out) {
    static const char *const names[SENDER_KINDS] = {[SENDER_ANYBODY] = SHARE_NAME_ANYBODY,
                                                    [SENDER_LOCAL] = SENDER_NAME_LOCAL,
                                                    [SENDER_NODE] = SENDER_NAME_NODE,
                                                    [SENDER_USER] = SHARE_NAME_UNKNOWN};
    shares_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    for (size_t kind = 0; kind < SENDER_KINDS; kind++)
        share_init(&self->common[kind], (sender_kind_t) kind,
                   (slice_t){(const uint8_t *) names[kind], strlen(names[kind])});
    return 0;
}

void shares_destroy(shares_t **self_p) {
    shares_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    for (size_t i = 0; i < self->user_count; i++)
        free(self->users[i]);
    free((void *) self->users);
    free(self->identities);
    payload_unref(&self->roster);
    free(self);
}

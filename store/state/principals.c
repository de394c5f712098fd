/* principals.c: see principals.h. */
#include "store/state/principals.h"

#include <stdlib.h>
#include <xxhash.h>

typedef struct held_key {
    RB_ENTRY(held_key) entry;
    const curve_key_t *key;
    const principal_t *principal;
} held_key_t;

typedef struct held_principal {
    RB_ENTRY(held_principal) entry;
    principal_t principal;
    held_key_t keys[LIMIT_USER_KEYS];
    size_t key_count; /* of them in their tree */
    uint8_t *pair;    /* what the principal borrows from */
    uint64_t hash;    /* of the pair */
} held_principal_t;

#define OPERATOR(text)                                                                             \
    {                                                                                              \
        .id = PRINCIPAL_OPERATOR, .name = {(const uint8_t *) (text), sizeof(text) - 1},            \
        .admin = true                                                                              \
    }

const principal_t principal_anybody = {.admin = true};
static const principal_t principal_local = OPERATOR(SENDER_NAME_LOCAL);
static const principal_t principal_node = OPERATOR(SENDER_NAME_NODE);

static int name_order(const held_principal_t *a, const held_principal_t *b) {
    return kv_key_compare(a->principal.name, b->principal.name);
}

static int key_order(const held_key_t *a, const held_key_t *b) {
    return curve_compare(a->key, b->key);
}

/* NOLINTBEGIN: libbsd's code */
RB_GENERATE_INTERNAL(by_name, held_principal, entry, name_order, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(by_key, held_key, entry, key_order, __attribute__((unused)) static)
/* NOLINTEND */

/* ---- finding ---- */

const principal_t *principals_find(principals_t *self, const sender_t *sender) {
    if (sender->kind == SENDER_ANYBODY)
        return &principal_anybody;
    if (sender->kind != SENDER_USER)
        return sender->kind == SENDER_LOCAL ? &principal_local : &principal_node;
    held_key_t wanted = {.key = &sender->key};
    const held_key_t *found = RB_FIND(by_key, &self->by_key, &wanted);
    return found ? found->principal : NULL;
}

uint64_t principals_id(principals_t *self, const sender_t *sender) {
    const principal_t *who = principals_find(self, sender);
    return who ? who->id : 0;
}

static held_principal_t *held_find(principals_t *self, slice_t name) {
    held_principal_t wanted = {.principal.name = name};
    return RB_FIND(by_name, &self->by_name, &wanted);
}

const principal_t *principals_named(principals_t *self, slice_t name) {
    const held_principal_t *found = held_find(self, name);
    return found ? &found->principal : NULL;
}

const principal_t *principals_after(principals_t *self, slice_t name) {
    held_principal_t wanted = {.principal.name = name};
    held_principal_t *found = RB_NFIND(by_name, &self->by_name, &wanted);
    if (found && name_order(found, &wanted) == 0)
        found = RB_NEXT(by_name, &self->by_name, found);
    return found ? &found->principal : NULL;
}

bool principal_owns(const principal_t *self, const lease_t *lease) {
    return self->admin || !lease->owner || lease->owner == self->id;
}

/* ---- changing ---- */

static void held_free(principals_t *self, held_principal_t *held) {
    for (size_t i = 0; i < held->key_count; i++)
        RB_REMOVE(by_key, &self->by_key, &held->keys[i]);
    free(held->pair);
    free(held);
}

static int held_enter(principals_t *self, held_principal_t *held, slice_t key, slice_t value) {
    principal_t *principal = &held->principal;
    held->pair = malloc(key.size + value.size);
    if (!held->pair)
        return DRAX_ENOMEM;
    key.data = memcpy(held->pair, key.data, key.size);
    if (value.size)
        value.data = memcpy(held->pair + key.size, value.data, value.size);
    held->hash = XXH3_64bits(held->pair, key.size + value.size);
    if (principal_parse(key, value, principal))
        return DRAX_ECORRUPT;
    for (size_t i = 0; i < principal->key_count; i++, held->key_count++) {
        held->keys[i] = (held_key_t){.key = &principal->keys[i], .principal = principal};
        if (RB_INSERT(by_key, &self->by_key, &held->keys[i]))
            return DRAX_ECORRUPT;
    }
    return RB_INSERT(by_name, &self->by_name, held) ? DRAX_ECORRUPT : 0;
}

int principals_add(principals_t *self, slice_t key, slice_t value) {
    held_principal_t *held = calloc(1, sizeof *held);
    if (!held)
        return DRAX_ENOMEM;
    int rc = held_enter(self, held, key, value);
    if (rc)
        held_free(self, held);
    else
        self->digest += held->hash;
    self->count += rc == 0;
    return rc;
}

void principals_remove(principals_t *self, slice_t name) {
    held_principal_t *held = held_find(self, name);
    if (!held)
        return;
    RB_REMOVE(by_name, &self->by_name, held);
    self->digest -= held->hash;
    held_free(self, held);
    self->count--;
}

void principals_free(principals_t *self) {
    while (!RB_EMPTY(&self->by_name))
        principals_remove(self, RB_ROOT(&self->by_name)->principal.name);
}

int principals_load(principals_t *self, kv_t *kv) {
    static const uint8_t first[] = {PREFIX_PRINCIPAL};
    kv_iterator_t *at = kv_iterator_new(kv);
    if (!at)
        return DRAX_ENOMEM;
    int rc = 0;
    for (kv_iterator_seek(at, (slice_t){first, sizeof first});
         rc == 0 && kv_iterator_valid(at) && kv_iterator_key(at).data[0] == PREFIX_PRINCIPAL;
         kv_iterator_next(at))
        rc = principals_add(self, kv_iterator_key(at), kv_iterator_value(at));
    if (rc == 0)
        rc = kv_iterator_error(at);
    kv_iterator_destroy(&at);
    return rc;
}

/* principals.c: see principals.h. */
#include "store/state/access/principals.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

typedef struct key_node {
    RB_ENTRY(key_node) entry;
    const curve_key_t *key;
    const principal_t *principal;
} key_node_t;

typedef struct principal_node {
    RB_ENTRY(principal_node) entry;
    principal_t principal;
    curve_key_t password_key;
    key_node_t keys[LIMIT_USER_KEYS + 1]; /* its public keys, and then `password_key` */
    size_t key_count;                     /* how many of `keys` are in the tree by_key */
    uint8_t *pair; /* a copy of the stored key and value, which `principal` points into */
    uint64_t hash; /* of the pair */
} principal_node_t;

#define ADMINISTRATOR(number, text)                                                                \
    {.id = (number), .name = {(const uint8_t *) (text), sizeof(text) - 1}, .admin = true}

const principal_t principal_anybody = {.admin = true};
const principal_t principal_guest = ADMINISTRATOR(0, SENDER_NAME_GUEST);
static const principal_t principal_local = ADMINISTRATOR(PRINCIPAL_OPERATOR, SENDER_NAME_LOCAL);
static const principal_t principal_peer = ADMINISTRATOR(PRINCIPAL_OPERATOR, SENDER_NAME_NODE);

static int name_order(const principal_node_t *a, const principal_node_t *b) {
    return kv_key_compare(a->principal.name, b->principal.name);
}

static int key_order(const key_node_t *a, const key_node_t *b) {
    return curve_compare(a->key, b->key);
}

/* NOLINTBEGIN: libbsd's code */
RB_GENERATE_INTERNAL(by_name, principal_node, entry, name_order, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(by_key, key_node, entry, key_order, __attribute__((unused)) static)
/* NOLINTEND */

/* ---- lookups ---- */

const principal_t *principals_find(principals_t *self, const sender_t *sender) {
    if (sender->kind == SENDER_ANYBODY)
        return &principal_anybody;
    if (sender->kind != SENDER_USER)
        return sender->kind == SENDER_LOCAL ? &principal_local : &principal_peer;
    if (sender->guest)
        return &principal_guest;
    if (sender->name_size)
        return principals_named(self, sender_identity(sender));
    key_node_t wanted = {.key = &sender->key};
    const key_node_t *found = RB_FIND(by_key, &self->by_key, &wanted);
    return found ? found->principal : NULL;
}

uint64_t principals_id(principals_t *self, const sender_t *sender) {
    const principal_t *who = principals_find(self, sender);
    return who ? who->id : 0;
}

static principal_node_t *node_find(principals_t *self, slice_t name) {
    principal_node_t wanted = {.principal.name = name};
    return RB_FIND(by_name, &self->by_name, &wanted);
}

const principal_t *principals_named(principals_t *self, slice_t name) {
    const principal_node_t *found = node_find(self, name);
    return found ? &found->principal : NULL;
}

const principal_t *principals_after(principals_t *self, slice_t name) {
    principal_node_t wanted = {.principal.name = name};
    principal_node_t *found = RB_NFIND(by_name, &self->by_name, &wanted);
    if (found && name_order(found, &wanted) == 0)
        found = RB_NEXT(by_name, &self->by_name, found);
    return found ? &found->principal : NULL;
}

bool principal_owns(const principal_t *self, const lease_t *lease) {
    return self->admin || !lease->owner || lease->owner == self->id;
}

/* ---- changes ---- */

static void node_free(principals_t *self, principal_node_t *node) {
    for (size_t i = 0; i < node->key_count; i++)
        RB_REMOVE(by_key, &self->by_key, &node->keys[i]);
    free(node->pair);
    free(node);
}

static int node_insert(principals_t *self, principal_node_t *node, slice_t key, slice_t value) {
    principal_t *principal = &node->principal;
    node->pair = malloc(key.size + value.size);
    if (!node->pair)
        return DRAX_ENOMEM;
    key.data = memcpy(node->pair, key.data, key.size);
    if (value.size)
        value.data = memcpy(node->pair + key.size, value.data, value.size);
    node->hash = XXH3_64bits(node->pair, key.size + value.size);
    if (principal_parse(key, value, principal))
        return DRAX_ECORRUPT;
    bool has_password = principal->password.size != 0;
    if (has_password)
        node->password_key = principal_password_key(principal);
    for (size_t i = 0; i < principal->key_count + has_password; i++, node->key_count++) {
        const curve_key_t *own =
            i < principal->key_count ? &principal->keys[i] : &node->password_key;
        node->keys[i] = (key_node_t){.key = own, .principal = principal};
        if (RB_INSERT(by_key, &self->by_key, &node->keys[i]))
            return DRAX_ECORRUPT;
    }
    return RB_INSERT(by_name, &self->by_name, node) ? DRAX_ECORRUPT : 0;
}

int principals_add(principals_t *self, slice_t key, slice_t value) {
    principal_node_t *node = calloc(1, sizeof *node);
    if (!node)
        return DRAX_ENOMEM;
    int rc = node_insert(self, node, key, value);
    if (rc)
        node_free(self, node);
    else
        self->digest += node->hash;
    self->count += rc == 0;
    return rc;
}

void principals_remove(principals_t *self, slice_t name) {
    principal_node_t *node = node_find(self, name);
    if (!node)
        return;
    assert(self->count > 0);
    RB_REMOVE(by_name, &self->by_name, node);
    self->digest -= node->hash;
    node_free(self, node);
    self->count--;
}

void principals_free(principals_t *self) {
    while (!RB_EMPTY(&self->by_name))
        principals_remove(self, RB_ROOT(&self->by_name)->principal.name);
    roles_free(&self->roles);
    assert(RB_EMPTY(&self->by_key) && self->count == 0 && self->digest == 0);
}

static int kind_load(principals_t *self, kv_iterator_t *at, uint8_t prefix) {
    int rc = 0;
    for (kv_iterator_seek(at, (slice_t){&prefix, sizeof prefix});
         rc == 0 && kv_iterator_valid(at) && kv_iterator_key(at).data[0] == prefix;
         kv_iterator_next(at)) {
        slice_t key = kv_iterator_key(at), value = kv_iterator_value(at);
        rc = prefix == PREFIX_ROLE ? roles_add(&self->roles, key, value)
                                   : principals_add(self, key, value);
    }
    return rc ? rc : kv_iterator_error(at);
}

int principals_load(principals_t *self, kv_t *kv) {
    kv_iterator_t *at = kv_iterator_new(kv);
    if (!at)
        return DRAX_ENOMEM;
    int rc = kind_load(self, at, PREFIX_PRINCIPAL);
    if (rc == 0)
        rc = kind_load(self, at, PREFIX_ROLE);
    kv_iterator_destroy(&at);
    return rc;
}

/* roles.c: see roles.h. */
#include "store/state/access/roles.h"

#include <assert.h>
#include <stdlib.h>

/* A role's grants are sorted by their start, so those that may cover a key are found by bisection.
 * Of them, only the one that reaches furthest matters. */
typedef struct indexed {
    range_grant_t grant;
    /* Of this grant and the earlier ones: among those that allow reading, and writing. */
    const range_grant_t *furthest[2];
} indexed_t;

typedef struct role_node {
    RB_ENTRY(role_node) entry;
    role_t role;
    indexed_t *index; /* one for each grant */
    uint8_t pair[];   /* a copy of the stored key and value, which `role` points into */
} role_node_t;

static int name_order(const role_node_t *a, const role_node_t *b) {
    return kv_key_compare(a->role.name, b->role.name);
}

/* NOLINTBEGIN: libbsd's code */
RB_GENERATE_INTERNAL(role_tree, role_node, entry, name_order, __attribute__((unused)) static)
/* NOLINTEND */

/* ---- the set ---- */

static role_node_t *node_find(roles_t *self, slice_t name) {
    role_node_t wanted = {.role.name = name};
    return RB_FIND(role_tree, &self->by_name, &wanted);
}

const role_t *roles_named(roles_t *self, slice_t name) {
    const role_node_t *found = node_find(self, name);
    return found ? &found->role : NULL;
}

const role_t *roles_after(roles_t *self, slice_t name) {
    role_node_t wanted = {.role.name = name};
    role_node_t *found = RB_NFIND(role_tree, &self->by_name, &wanted);
    if (found && name_order(found, &wanted) == 0)
        found = RB_NEXT(role_tree, &self->by_name, found);
    return found ? &found->role : NULL;
}

/* Whether `a` covers a key after all that `b` covers. `b` may be NULL. */
static bool reaches_further(const range_grant_t *a, const range_grant_t *b) {
    if (!b)
        return true;
    slice_t last_a = a->single ? a->start : a->end, last_b = b->single ? b->start : b->end;
    if (!last_a.size || !last_b.size)
        return last_b.size != 0;
    int order = kv_key_compare(last_a, last_b);
    return order ? order > 0 : a->single;
}

static int index_build(role_node_t *node) {
    const range_grant_t *furthest[2] = {NULL, NULL};
    slice_t rest = node->role.grants;
    node->index = calloc(node->role.grant_count + 1, sizeof *node->index);
    if (!node->index)
        return DRAX_ENOMEM;
    for (indexed_t *at = node->index; range_grant_next(&rest, &at->grant); at++) {
        for (size_t write = 0; write < 2; write++) {
            bool allows = write ? at->grant.write : at->grant.read;
            if (allows && reaches_further(&at->grant, furthest[write]))
                furthest[write] = &at->grant;
            at->furthest[write] = furthest[write];
        }
    }
    return 0;
}

static void node_free(role_node_t *node) {
    free(node->index);
    free(node);
}

int roles_add(roles_t *self, slice_t key, slice_t value) {
    role_node_t *node = malloc(sizeof *node + key.size + value.size);
    if (!node)
        return DRAX_ENOMEM;
    key.data = memcpy(node->pair, key.data, key.size);
    if (value.size)
        value.data = memcpy(node->pair + key.size, value.data, value.size);
    node->index = NULL;
    int rc = role_parse(key, value, &node->role) ? DRAX_ECORRUPT : index_build(node);
    if (rc == 0 && RB_INSERT(role_tree, &self->by_name, node))
        rc = DRAX_ECORRUPT;
    if (rc) {
        node_free(node);
        return rc;
    }
    self->count++;
    return 0;
}

void roles_remove(roles_t *self, slice_t name) {
    role_node_t *node = node_find(self, name);
    if (!node)
        return;
    assert(self->count > 0);
    RB_REMOVE(role_tree, &self->by_name, node);
    node_free(node);
    self->count--;
}

void roles_free(roles_t *self) {
    while (!RB_EMPTY(&self->by_name))
        roles_remove(self, RB_ROOT(&self->by_name)->role.name);
    assert(self->count == 0);
}

/* ---- what a user's roles cover ---- */

/* A search for the end of the run of covered keys that begins at some key. */
typedef struct search {
    bool write;
    slice_t at;     /* the first key that is not known to be covered */
    run_end_t *end; /* the same, once `found` */
    bool found;     /* the first key is covered */
    size_t role_count;
    const role_node_t *roles[LIMIT_USER_ROLES];
} search_t;

static bool search_endless(const search_t *self) {
    return self->found && !self->end->size;
}

/* Moves past a grant that starts at or before the position, and returns whether it has moved. */
static bool grant_pass(search_t *self, const range_grant_t *grant) {
    slice_t last = grant->single ? grant->start : grant->end;
    int order = last.size ? kv_key_compare(last, self->at) : 1;
    if (order < (grant->single ? 0 : 1))
        return false;
    assert(last.size < sizeof self->end->bytes); /* role_parse has checked it */
    memcpy(self->end->bytes, last.data, last.size);
    self->end->bytes[last.size] = 0; /* the first key after a single one */
    self->end->size = last.size + grant->single;
    self->at = (slice_t){self->end->bytes, self->end->size};
    self->found = true;
    return true;
}

static bool role_pass(search_t *self, const role_node_t *role) {
    size_t before = 0, after = role->role.grant_count; /* the grants that start before `at` */
    while (before < after) {
        size_t middle = before + (after - before) / 2;
        if (kv_key_compare(role->index[middle].grant.start, self->at) <= 0)
            before = middle + 1;
        else
            after = middle;
    }
    const range_grant_t *grant = before ? role->index[before - 1].furthest[self->write] : NULL;
    return grant && !search_endless(self) && grant_pass(self, grant);
}

/* Returns false if `key` is not covered. Otherwise it follows the run to its end, or until that is
 * at least `*enough`. */
static bool run_follow(roles_t *self, const principal_t *user, slice_t key, bool write,
                       const slice_t *enough, run_end_t *out) {
    search_t search = {.write = write, .at = range_first(key), .end = out};
    for (size_t i = 0; i < user->role_count; i++) {
        const role_node_t *role = node_find(self, user->roles[i]);
        if (role) /* a rebuild may have lost it */
            search.roles[search.role_count++] = role;
    }
    for (size_t i = 0, idle = 0; idle < search.role_count;) {
        idle = role_pass(&search, search.roles[i]) ? 0 : idle + 1;
        if (idle) /* a role that has moved the position often has the next grant too */
            i = (i + 1) % search.role_count;
        if (search.found && enough && kv_key_compare(search.at, *enough) >= 0)
            break;
    }
    return search.found;
}

bool roles_write_run(roles_t *self, const principal_t *user, slice_t key, run_end_t *out) {
    return run_follow(self, user, key, true, NULL, out);
}

static bool roles_cover(roles_t *self, const principal_t *user, const reach_t *reach, bool write) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    run_end_t run;
    if (reach->kind == REACH_KEY)
        return run_follow(self, user, reach->key, write, &reach->key, &run);
    assert(reach->key.size <= sizeof scratch);
    slice_t end = reach->kind == REACH_RANGE ? reach->end : prefix_end(reach->key, scratch);
    if (!run_follow(self, user, reach->key, write, end.size ? &end : NULL, &run))
        return false;
    return !run.size || (end.size && kv_key_compare((slice_t){run.bytes, run.size}, end) >= 0);
}

bool roles_allow(roles_t *self, const principal_t *user, const reach_t *reach, bool write) {
    return principal_may(user, reach, write) ||
           (user->role_count && roles_cover(self, user, reach, write));
}

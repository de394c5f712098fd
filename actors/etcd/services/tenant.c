/* tenant.c: see tenant.h. A tenant outlives its last call until the gateway has answered its
 * cancelled requests. Otherwise a user could exceed its share of a lane by cancelling calls. */
#include "actors/etcd/services/tenant.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#include "broker/message/share.h"

#define LINGER_MS 1000u

struct seat {
    struct tenant *tenant;
    uint64_t connection;
    size_t calls;
    RB_ENTRY(seat) link;
};

typedef struct tenant {
    tenants_t *tenants;
    slice_t name; /* its bytes follow the struct */
    native_user_t user;
    size_t held[TENANT_POOLS];
    RB_HEAD(seat_tree, seat) seats;
    timeout_t linger;
    RB_ENTRY(tenant) link;
} tenant_t;

static int seat_compare(const seat_t *left, const seat_t *right) {
    return (left->connection > right->connection) - (left->connection < right->connection);
}

static int tenant_compare(const tenant_t *left, const tenant_t *right) {
    return slice_compare(left->name, right->name);
}

RB_GENERATE_INTERNAL(seat_tree, seat, link, seat_compare, static __attribute__((unused)))
RB_GENERATE_INTERNAL(tenant_tree, tenant, link, tenant_compare, static __attribute__((unused)))

/* ---- tenants ---- */

static void name_write(buffer_t *out, const login_t *login, const call_t *call) {
    buffer_reset(out);
    pack_bool(out, login->required);
    if (login->required && login->open)
        pack_str(out, call->peer);
    else if (login->required)
        sender_write(out, &login->sender);
}

static void tenant_free(tenant_t *self) {
    assert(RB_EMPTY(&self->seats) && !self->held[TENANT_BYTES]);
    timeout_stop(&self->linger);
    RB_REMOVE(tenant_tree, &self->tenants->tree, self);
    free(self);
}

static void tenant_linger(tenant_t *self);

static void linger_ended(void *hint) {
    tenant_t *self = hint;
    if (native_user_busy(&self->user))
        tenant_linger(self);
    else
        tenant_free(self);
}

static void tenant_linger(tenant_t *self) {
    timeout_start(&self->linger, self->tenants->timeouts, LINGER_MS, linger_ended, self);
}

/* Returns NULL if there is no memory. */
static tenant_t *tenant_find(tenants_t *tenants, const login_t *login, const call_t *call) {
    name_write(&tenants->name, login, call);
    if (tenants->name.failed)
        return NULL;
    tenant_t wanted;
    slice_t name = wanted.name = (slice_t){tenants->name.data, tenants->name.size};
    tenant_t *self = RB_FIND(tenant_tree, &tenants->tree, &wanted);
    if (self)
        return self;
    self = calloc(1, sizeof *self + name.size);
    if (!self)
        return NULL;
    self->tenants = tenants;
    self->name = (slice_t){memcpy(self + 1, name.data, name.size), name.size};
    /* A user who comes back continues its sessions, instead of adding new ones to the state. */
    native_user_init(&self->user, XXH3_64bits(name.data, name.size), login->required);
    RB_INSERT(tenant_tree, &tenants->tree, self);
    tenant_linger(self);
    return self;
}

static bool tenant_may_take(const tenant_t *self, size_t pool, size_t size, size_t amount) {
    const pool_use_t use = {size, self->tenants->used[pool], self->held[pool]};
    return !self->user.limited || share_allows(SENDER_USER, use, amount);
}

static void tenant_count(tenant_t *self, size_t pool, size_t given_back, size_t taken) {
    assert(given_back <= self->held[pool]);
    self->held[pool] = self->held[pool] - given_back + taken;
    self->tenants->used[pool] = self->tenants->used[pool] - given_back + taken;
}

void tenants_free(tenants_t *self) {
    tenant_t *tenant, *next;
    RB_FOREACH_SAFE(tenant, tenant_tree, &self->tree, next) {
        tenant_free(tenant);
    }
    buffer_free(&self->name);
}

/* ---- seats ---- */

static seat_t *seat_new(tenant_t *tenant, uint64_t connection) {
    seat_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->tenant = tenant;
    self->connection = connection;
    RB_INSERT(seat_tree, &tenant->seats, self);
    tenant_count(tenant, TENANT_CONNECTIONS, 0, 1);
    timeout_stop(&tenant->linger);
    return self;
}

const failure_t *seat_take(seat_t **out, tenants_t *tenants, const login_t *login, call_t *call) {
    tenant_t *tenant = tenant_find(tenants, login, call);
    if (!tenant)
        return &failure_no_memory;
    call_limits_t limits = call_limits(call);
    seat_t wanted = {.connection = call->connection};
    seat_t *self = RB_FIND(seat_tree, &tenant->seats, &wanted);
    if (!tenant_may_take(tenant, TENANT_CALLS, limits.calls, 1) ||
        (!self && !tenant_may_take(tenant, TENANT_CONNECTIONS, limits.connections, 1)))
        return &failure_share_used;
    self = self ? self : seat_new(tenant, call->connection);
    if (!self)
        return &failure_no_memory;
    if (login->required && login->sender.kind == SENDER_USER)
        call_set_owner(call, tenant->user.id | 1);
    self->calls++;
    tenant_count(tenant, TENANT_CALLS, 0, 1);
    *out = self;
    return NULL;
}

void seat_leave(seat_t *self) {
    tenant_t *tenant = self->tenant;
    tenant_count(tenant, TENANT_CALLS, 1, 0);
    if (--self->calls)
        return;
    tenant_count(tenant, TENANT_CONNECTIONS, 1, 0);
    RB_REMOVE(seat_tree, &tenant->seats, self);
    free(self);
    if (RB_EMPTY(&tenant->seats))
        tenant_linger(tenant);
}

native_user_t *seat_user(seat_t *self) {
    return &self->tenant->user;
}

bool seat_may_hold(const seat_t *self, const call_t *call, size_t more_bytes) {
    return tenant_may_take(self->tenant, TENANT_BYTES, call_limits(call).bytes, more_bytes);
}

void seat_hold(seat_t *self, size_t old_bytes, size_t new_bytes) {
    tenant_count(self->tenant, TENANT_BYTES, old_bytes, new_bytes);
}

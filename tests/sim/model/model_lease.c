/* model_lease.c: leases: granted, renewed, revoked, expired, and the keys that go with them. */
#include "tests/sim/array.h"
#include "tests/sim/model/model_internal.h"

void model_lease_base_offer(model_t *self, uint64_t base) {
    if (self->lease_count == 0)
        self->lease_base = base;
}

model_lease_t *model_lease_at(const model_t *self, uint64_t id) {
    return &self->leases[id - self->lease_base - 1];
}

static model_lease_t *lease_find(const model_t *self, uint64_t id) {
    bool held = model_lease_granted(self, id) && model_lease_at(self, id)->held;
    return held ? model_lease_at(self, id) : NULL;
}

bool model_lease_held(const model_t *self, uint64_t id) {
    return self->trusting || lease_find(self, id);
}

bool model_lease_granted(const model_t *self, uint64_t id) {
    return id > self->lease_base && id <= self->lease_base + self->lease_count;
}

uint64_t model_lease_ttl_ms(const model_t *self, uint64_t id) {
    const model_lease_t *lease = lease_find(self, id);
    return lease ? lease->ttl_ms : LIMIT_INTEGER;
}

static void keys_remove(model_t *self, uint64_t id, change_type_t type) {
    for (size_t i = 0; i < self->key_count; i++) {
        const version_t *version = model_now(self->keys[i]);
        if (version && version->lease == id)
            model_key_remove(self, self->keys[i], type);
    }
}

static void lease_told(uint64_t id, const model_lease_t *lease, reply_t *out) {
    out->fields = REPLY_LEASE | REPLY_TTL_MS;
    out->lease = id;
    out->ttl_ms = lease->ttl_ms;
}

uint64_t model_lease_known_as(const model_t *self, uint64_t alias) {
    for (uint64_t id = self->lease_base + 1; model_lease_granted(self, id); id++) {
        const model_lease_t *lease = lease_find(self, id);
        if (lease && alias == (lease->alias ? lease->alias : id))
            return id;
    }
    return 0;
}

uint64_t model_lease_alias(const model_t *self, uint64_t id) {
    const model_lease_t *lease = lease_find(self, id);
    return lease ? lease->alias : 0;
}

/* After a number that is an alias, as many numbers are skipped as there are leases. */
static uint64_t number_next(const model_t *self) {
    uint64_t id = self->lease_base + self->lease_count + 1, held = 0;
    for (size_t i = 0; i < self->lease_count; i++)
        held += self->leases[i].held;
    while (model_lease_known_as(self, id))
        id += 1 + held;
    return id;
}

uint64_t model_lease_add(model_t *self, uint64_t ttl_ms) {
    uint64_t id = number_next(self), count = id - self->lease_base;
    self->leases = array_room(self->leases, &self->lease_capacity, count, sizeof *self->leases);
    while (self->lease_count + 1 < count)
        self->leases[self->lease_count++] = (model_lease_t){.held = false};
    self->leases[self->lease_count++] = (model_lease_t){
        .held = true, .sender = self->sender, .ttl_ms = ttl_ms, .due_ms = self->time_ms + ttl_ms};
    return id;
}

void model_lease_end(model_t *self, uint64_t id, change_type_t type) {
    model_lease_t *lease = lease_find(self, id);
    if (lease && lease->lock)
        model_lock_end(self, lease->lock, type);
    keys_remove(self, id, type);
    if (!lease)
        return;                        /* of a trusting model */
    model_lease_at(self, id)->held = false; /* what waited may have got one: they may have moved */
    self->ended =
        array_room(self->ended, &self->ended_capacity, self->ended_count + 1, sizeof *self->ended);
    self->ended[self->ended_count++] = id;
}

rpc_code_t model_lease_write(model_t *self, const request_t *request, reply_t *out) {
    uint64_t id = request->lease;
    if (request->method == METHOD_LEASE_GRANT) {
        if (request->alias && model_lease_known_as(self, request->alias))
            return RPC_KEY_EXISTS;
        id = model_lease_add(self, request->ttl_ms);
        model_lease_at(self, id)->alias = request->alias;
    } else if (!model_lease_held(self, id)) {
        return RPC_LEASE_NOT_FOUND;
    }
    if (request->method == METHOD_LEASE_REVOKE) {
        model_lease_end(self, id, CHANGE_DELETE);
        out->fields = REPLY_REVISION;
        out->revision = self->revision + model_changed(self);
        return RPC_OK;
    }
    model_lease_t *lease = lease_find(self, id);
    if (!lease)
        return RPC_LEASE_NOT_FOUND;
    if (request->method == METHOD_LEASE_KEEPALIVE) {
        lease->due_ms = self->time_ms + lease->ttl_ms;
        lease->renewals++;
    }
    lease_told(id, lease, out);
    if (request->full) {
        out->fields |= REPLY_REVISION;
        out->revision = self->revision;
    }
    return RPC_OK;
}

void model_lease_keys(const model_t *self, const request_t *request, uint64_t revision,
                      reply_t *out) {
    *out = (reply_t){0};
    for (size_t i = 0; i < self->key_count; i++) {
        const model_key_t *key = self->keys[i];
        const version_t *version = model_at(key, revision);
        if (!version || version->lease != request->lease)
            continue;
        out->keys++;
        if (request->has_after && model_compare(key->name, request->after) <= 0)
            continue;
        out->more = request->limit && out->pairs == request->limit;
        if (out->more)
            continue;
        out->digest = reply_mix(out->digest, key->hash);
        out->pairs++;
    }
}

void model_lease_expire(model_t *self, uint64_t id, uint64_t renewals) {
    model_lease_t *lease = lease_find(self, id);
    if (lease && lease->renewals == renewals && lease->due_ms <= self->time_ms)
        model_lease_end(self, id, CHANGE_EXPIRE);
}

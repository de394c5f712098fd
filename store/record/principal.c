/* principal.c: see principal.h. */
#include "store/record/principal.h"

#include <assert.h>
#include <xxhash.h>

#define HEADER_BYTES 10u
#define PASSWORD_BYTES (sizeof(uint64_t) + LIMIT_PASSWORD_HASH_BYTES)

enum { USER_ADMIN = 1, USER_COMPACT = 2, USER_BACKUP = 4, USER_ROLES = 8, USER_PASSWORD = 16 };
enum { USER_FLAGS = USER_ADMIN | USER_COMPACT | USER_BACKUP | USER_ROLES | USER_PASSWORD };
enum { RIGHT_WRITE = 1, RIGHT_PREFIX = 2, RIGHT_FLAGS = RIGHT_WRITE | RIGHT_PREFIX };

static const right_t backup_right = {
    .path = {(const uint8_t *) PRINCIPAL_BACKUP_PREFIX, sizeof PRINCIPAL_BACKUP_PREFIX - 1},
    .write = true,
    .prefix = true};

/* ---- the record ---- */

void record_key_principal(record_key_t *out, slice_t name) {
    assert(name.size > 0 && name.size <= LIMIT_USER_NAME_BYTES);
    out->bytes[0] = PREFIX_PRINCIPAL;
    memcpy(out->bytes + 1, name.data, name.size);
    out->size = 1 + name.size;
}

static slice_t after(slice_t bytes, size_t size) {
    assert(size <= bytes.size); /* the callers have checked the record's length */
    return (slice_t){bytes.data + size, bytes.size - size};
}

static int rights_parse(slice_t rest, principal_t *out) {
    while (rest.size) {
        uint8_t flags = rest.data[0];
        uint64_t size;
        rest = after(rest, 1);
        if (flags > RIGHT_FLAGS || varint_take(&rest, &size) || size > rest.size ||
            size > LIMIT_GRANT_BYTES || (!size && (flags & RIGHT_PREFIX)) ||
            out->right_count == LIMIT_USER_GRANTS)
            return DRAX_ECORRUPT;
        out->rights[out->right_count++] = (right_t){.path = {rest.data, size},
                                                    .write = flags & RIGHT_WRITE,
                                                    .prefix = flags & RIGHT_PREFIX};
        rest = after(rest, size);
    }
    return 0;
}

static bool roles_take(slice_t *rest, principal_t *out) {
    if (!rest->size || !rest->data[0] || rest->data[0] > LIMIT_USER_ROLES)
        return false;
    out->role_count = rest->data[0];
    *rest = after(*rest, 1);
    for (size_t i = 0; i < out->role_count; i++) {
        if (!rest->size || !rest->data[0] || rest->data[0] >= rest->size)
            return false;
        slice_t role = {rest->data + 1, rest->data[0]};
        if (role_is_root(role) || (i && kv_key_compare(out->roles[i - 1], role) >= 0))
            return false;
        out->roles[i] = role;
        *rest = after(*rest, 1 + role.size);
    }
    return true;
}

static bool password_take(slice_t *rest, principal_t *out) {
    if (rest->size < PASSWORD_BYTES)
        return false;
    out->password_id = be64_read(rest->data);
    out->password = (slice_t){rest->data + sizeof(uint64_t), LIMIT_PASSWORD_HASH_BYTES};
    *rest = after(*rest, PASSWORD_BYTES);
    return true;
}

int principal_parse(slice_t key, slice_t value, principal_t *out) {
    if (key.size < 2 || key.size > 1 + LIMIT_USER_NAME_BYTES || key.data[0] != PREFIX_PRINCIPAL ||
        value.size < HEADER_BYTES || value.data[8] > USER_FLAGS || value.data[9] > LIMIT_USER_KEYS)
        return DRAX_ECORRUPT;
    *out = (principal_t){.id = be64_read(value.data),
                         .name = after(key, 1),
                         .admin = value.data[8] & USER_ADMIN,
                         .compact = value.data[8] & USER_COMPACT,
                         .backup = value.data[8] & USER_BACKUP,
                         .key_count = value.data[9]};
    size_t keys_size = out->key_count * CURVE_KEY_BYTES;
    if (value.size < HEADER_BYTES + keys_size)
        return DRAX_ECORRUPT;
    memcpy(out->keys, value.data + HEADER_BYTES, keys_size);
    slice_t rest = after(value, HEADER_BYTES + keys_size);
    if (((value.data[8] & USER_ROLES) && !roles_take(&rest, out)) ||
        ((value.data[8] & USER_PASSWORD) && !password_take(&rest, out)))
        return DRAX_ECORRUPT;
    return rights_parse(rest, out);
}

static void roles_write(const principal_t *self, buffer_t *out) {
    static_assert(LIMIT_USER_ROLES <= UINT8_MAX && LIMIT_ROLE_NAME_BYTES <= UINT8_MAX, "one byte");
    buffer_append(out, &(uint8_t){(uint8_t) self->role_count}, 1);
    for (size_t i = 0; i < self->role_count; i++) {
        buffer_append(out, &(uint8_t){(uint8_t) self->roles[i].size}, 1);
        buffer_append(out, self->roles[i].data, self->roles[i].size);
    }
}

static void password_write(const principal_t *self, buffer_t *out) {
    uint8_t id[sizeof self->password_id];
    assert(self->password.size == LIMIT_PASSWORD_HASH_BYTES);
    be64_write(id, self->password_id);
    buffer_append(out, id, sizeof id);
    buffer_append(out, self->password.data, self->password.size);
}

void principal_write(const principal_t *self, buffer_t *out) {
    assert(self->key_count <= LIMIT_USER_KEYS && self->right_count <= LIMIT_USER_GRANTS);
    int flags = (self->admin ? USER_ADMIN : 0) | (self->compact ? USER_COMPACT : 0) |
                (self->backup ? USER_BACKUP : 0) | (self->role_count ? USER_ROLES : 0) |
                (self->password.size ? USER_PASSWORD : 0);
    uint8_t header[HEADER_BYTES] = {[8] = (uint8_t) flags, [9] = (uint8_t) self->key_count};
    be64_write(header, self->id);
    buffer_append(out, header, sizeof header);
    buffer_append(out, self->keys, self->key_count * CURVE_KEY_BYTES);
    if (self->role_count)
        roles_write(self, out);
    if (self->password.size)
        password_write(self, out);
    for (size_t i = 0; i < self->right_count; i++) {
        const right_t *right = &self->rights[i];
        flags = (right->write ? RIGHT_WRITE : 0) | (right->prefix ? RIGHT_PREFIX : 0);
        uint8_t before[1 + VARINT_BYTES] = {(uint8_t) flags};
        buffer_append(out, before, 1 + varint_write(before + 1, right->path.size));
        buffer_append(out, right->path.data, right->path.size);
    }
}

/* The ids keep the keys of one cluster apart. The hash has a random salt, which does the same after
 * a restore, when ids may be given out again. */
curve_key_t principal_password_key(const principal_t *self) {
    XXH128_canonical_t hash;
    curve_key_t key;
    static_assert(sizeof key == 2 * sizeof(uint64_t) + sizeof hash, "they fill the key");
    assert(self->password.size);
    XXH128_canonicalFromHash(&hash, XXH3_128bits(self->password.data, self->password.size));
    be64_write(key.bytes, self->id);
    be64_write(key.bytes + sizeof(uint64_t), self->password_id);
    memcpy(key.bytes + 2 * sizeof(uint64_t), &hash, sizeof hash);
    return key;
}

/* ---- roles ---- */

/* The position at which the user has the role, or would have it. */
static size_t role_position(const principal_t *self, slice_t role) {
    size_t at = 0;
    while (at < self->role_count && kv_key_compare(self->roles[at], role) < 0)
        at++;
    return at;
}

bool principal_has_role(const principal_t *self, slice_t role) {
    if (role_is_root(role))
        return self->admin;
    size_t at = role_position(self, role);
    return at < self->role_count && kv_key_compare(self->roles[at], role) == 0;
}

bool principal_role_add(principal_t *self, slice_t role) {
    self->admin |= role_is_root(role);
    if (principal_has_role(self, role))
        return true;
    if (self->role_count == LIMIT_USER_ROLES)
        return false;
    size_t at = role_position(self, role);
    memmove(self->roles + at + 1, self->roles + at, (self->role_count++ - at) * sizeof role);
    self->roles[at] = role;
    assert(principal_has_role(self, role));
    return true;
}

void principal_role_remove(principal_t *self, slice_t role) {
    self->admin &= !role_is_root(role);
    if (!principal_has_role(self, role))
        return;
    size_t at = role_position(self, role);
    memmove(self->roles + at, self->roles + at + 1, (--self->role_count - at) * sizeof role);
    assert(!principal_has_role(self, role)); /* it had the role only once */
}

/* ---- what a right covers ---- */

static int right_grants_each(const right_t *self, range_grant_fn *visit, void *hint) {
    uint8_t start[LIMIT_GRANT_BYTES + 1], end[LIMIT_GRANT_BYTES + 1];
    range_grant_t grant = {.start = self->path, .read = true, .write = self->write};
    if (!self->prefix && self->path.size) {
        range_grant_t own_key = grant;
        own_key.single = true;
        int rc = visit(hint, &own_key);
        if (rc)
            return rc;
        grant.start.data = memcpy(start, self->path.data, self->path.size);
        start[grant.start.size++] = '/';
    }
    grant.end = prefix_end(grant.start, end);
    return visit(hint, &grant);
}

int principal_grants_each(const principal_t *self, range_grant_fn *visit, void *hint) {
    int rc = self->backup ? right_grants_each(&backup_right, visit, hint) : 0;
    for (size_t i = 0; rc == 0 && i < self->right_count; i++)
        rc = right_grants_each(&self->rights[i], visit, hint);
    return rc;
}

/* Whether `key` starts with `directory`, followed by the byte `next`. */
static bool continues_with(slice_t key, slice_t directory, uint8_t next) {
    return key.size > directory.size && key.data[directory.size] == next &&
           memcmp(key.data, directory.data, directory.size) == 0;
}

static bool ends_with(slice_t key, slice_t directory, uint8_t last) {
    return key.size == directory.size + 1 && continues_with(key, directory, last);
}

static bool directory_covers(slice_t directory, const reach_t *reach) {
    if (!directory.size)
        return true;
    if (continues_with(reach->key, directory, '/'))
        return reach->kind != REACH_RANGE || continues_with(reach->end, directory, '/') ||
               ends_with(reach->end, directory, '/' + 1);
    /* The key "app" and the keys under "app/" are not adjacent: "app.old" lies between them. */
    return kv_key_compare(reach->key, directory) == 0 &&
           (reach->kind == REACH_KEY ||
            (reach->kind == REACH_RANGE && ends_with(reach->end, directory, 0)));
}

static bool prefix_covers(slice_t prefix, const reach_t *reach) {
    uint8_t end[LIMIT_KEY_BYTES];
    assert(prefix.size && prefix.size <= sizeof end);
    return slice_starts_with(reach->key, prefix) &&
           (reach->kind != REACH_RANGE || slice_starts_with(reach->end, prefix) ||
            kv_key_compare(prefix_end(prefix, end), reach->end) == 0);
}

bool reach_within(const reach_t *self, const right_t *right) {
    return right->prefix ? prefix_covers(right->path, self) : directory_covers(right->path, self);
}

const right_t *principal_grant_find(const principal_t *self, const reach_t *reach, bool write) {
    for (size_t i = 0; i < self->right_count; i++)
        if ((self->rights[i].write || !write) && reach_within(reach, &self->rights[i]))
            return &self->rights[i];
    return self->backup && reach_within(reach, &backup_right) ? &backup_right : NULL;
}

bool principal_may(const principal_t *self, const reach_t *reach, bool write) {
    return self->admin || principal_grant_find(self, reach, write);
}

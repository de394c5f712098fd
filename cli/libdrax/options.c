/* options.c: the options of a call. Those that were not set are not sent. */
#include "cli/libdrax/options.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "broker/keys/keys.h"

drax_options_t *drax_options_new(void) {
    return calloc(1, sizeof(drax_options_t));
}

void drax_options_destroy(drax_options_t **self) {
    if (*self) {
        free((*self)->after);
        free((*self)->fence_key);
        buffer_free(&(*self)->public_keys.packed);
        buffer_free(&(*self)->read.packed);
        buffer_free(&(*self)->write.packed);
        buffer_free(&(*self)->read_prefix.packed);
        buffer_free(&(*self)->write_prefix.packed);
        buffer_free(&(*self)->roles.packed);
        free((*self)->password_hash);
    }
    free(*self);
    *self = NULL;
}

void drax_options_timeout_set(drax_options_t *self, uint64_t timeout_ms) {
    self->timeout_ms = timeout_ms;
}

void drax_options_ttl_set(drax_options_t *self, uint64_t ttl_ms) {
    self->ttl_ms = ttl_ms;
}

void drax_options_stale_set(drax_options_t *self, bool stale) {
    self->stale = stale;
}

void drax_options_limit_set(drax_options_t *self, uint64_t limit) {
    self->limit = limit;
}

void drax_options_from_set(drax_options_t *self, uint64_t revision) {
    self->from = revision;
}

void drax_options_keys_only_set(drax_options_t *self, bool keys_only) {
    self->keys_only = keys_only;
}

void drax_options_count_set(drax_options_t *self, bool count) {
    self->uncounted = !count;
}

void drax_options_count_only_set(drax_options_t *self, bool count_only) {
    self->count_only = count_only;
}

void drax_options_reverse_set(drax_options_t *self, bool reverse) {
    self->reverse = reverse;
}

void drax_options_full_set(drax_options_t *self, bool full) {
    self->full = full;
}

void drax_options_previous_set(drax_options_t *self, bool previous) {
    self->previous = previous;
}

void drax_options_shallow_set(drax_options_t *self, bool shallow) {
    self->shallow = shallow;
}

void drax_options_whole_set(drax_options_t *self, bool whole) {
    self->whole = whole;
}

void drax_options_keep_value_set(drax_options_t *self, bool keep_value) {
    self->keep_value = keep_value;
}

void drax_options_keep_lease_set(drax_options_t *self, bool keep_lease) {
    self->keep_lease = keep_lease;
}

void drax_options_with_keys_set(drax_options_t *self, bool with_keys) {
    self->with_keys = with_keys;
}

void drax_options_pairs_set(drax_options_t *self, bool pairs) {
    self->no_pairs = !pairs;
}

void drax_options_revision_set(drax_options_t *self, uint64_t revision) {
    self->revision = revision;
}

/* Replaces bytes that are owned. */
static int bytes_set(uint8_t **to, size_t *to_size, const void *data, size_t size) {
    uint8_t *copy = NULL;
    if (size > 0) {
        copy = malloc(size);
        if (!copy)
            return DRAX_ERR_NO_MEMORY;
        memcpy(copy, data, size);
    }
    free(*to);
    *to = copy;
    *to_size = size;
    return 0;
}

int drax_options_after_set(drax_options_t *self, const void *key, size_t key_size) {
    return bytes_set(&self->after, &self->after_size, key, key_size);
}

int drax_options_fence_set(drax_options_t *self, const void *key, size_t key_size, uint64_t token) {
    int error = bytes_set(&self->fence_key, &self->fence_key_size, key, key_size);
    if (error == 0)
        self->fence_token = token;
    return error;
}

void drax_options_lease_set(drax_options_t *self, uint64_t lease) {
    self->lease = lease;
}

void drax_options_alias_set(drax_options_t *self, int64_t alias) {
    self->alias = alias;
}

void drax_options_admin_set(drax_options_t *self, bool admin) {
    self->admin = admin;
}

void drax_options_compact_set(drax_options_t *self, bool compact) {
    self->compact = compact;
}

void drax_options_backup_set(drax_options_t *self, bool backup) {
    self->backup = backup;
}

void drax_options_discovery_set(drax_options_t *self, bool enabled) {
    self->no_discovery = !enabled;
}

static int strings_add(strings_t *self, const void *data, size_t size) {
    pack_key(&self->packed, data, size);
    self->count++;
    return self->packed.failed ? DRAX_ERR_NO_MEMORY : 0;
}

int drax_options_read_add(drax_options_t *self, const void *directory, size_t directory_size) {
    return strings_add(&self->read, directory, directory_size);
}

int drax_options_write_add(drax_options_t *self, const void *directory, size_t directory_size) {
    return strings_add(&self->write, directory, directory_size);
}

int drax_options_read_prefix_add(drax_options_t *self, const void *prefix, size_t prefix_size) {
    return strings_add(&self->read_prefix, prefix, prefix_size);
}

int drax_options_write_prefix_add(drax_options_t *self, const void *prefix, size_t prefix_size) {
    return strings_add(&self->write_prefix, prefix, prefix_size);
}

int drax_options_role_add(drax_options_t *self, const char *role) {
    return strings_add(&self->roles, role, strlen(role));
}

int drax_options_password_hash_set(drax_options_t *self, const char *hash) {
    char *copy = strdup(hash);
    if (!copy)
        return DRAX_ERR_NO_MEMORY;
    free(self->password_hash);
    self->password_hash = copy;
    return 0;
}

void drax_options_shared_set(drax_options_t *self, bool shared) {
    self->shared = shared;
}

int drax_options_public_key_add(drax_options_t *self, const char *public_key) {
    curve_key_t key;
    if (!keys_text_parse(&key, public_key, strlen(public_key)))
        return DRAX_ERR_USAGE;
    return strings_add(&self->public_keys, curve_hex(&key).text, CURVE_HEX_DIGITS);
}

size_t options_count(const drax_options_t *self) {
    if (!self)
        return 0;
    const bool set[] = {
        self->ttl_ms != 0, self->limit != 0, self->from != 0,        self->lease != 0,
        self->has_wait,    self->has_value,  self->fence_token != 0, self->stale,
        self->keys_only,   self->count_only, self->reverse,          self->after != NULL,
        self->admin,       self->read.count, self->write.count,      self->public_keys.count,
        self->uncounted,   self->full,       self->previous,         self->revision != 0,
        self->shallow,     self->whole,      self->keep_value,       self->keep_lease,
        self->with_keys,   self->no_pairs,   self->compact,          self->read_prefix.count,
        self->write_prefix.count, self->alias != 0, self->backup, self->shared,
        self->roles.count, self->password_hash != NULL, self->right != NULL};
    size_t count = 0;
    for (size_t i = 0; i < sizeof set / sizeof *set; i++)
        count += set[i];
    return count;
}

static void number_pack(buffer_t *out, const char *name, uint64_t number) {
    if (number == 0)
        return;
    pack_str(out, name);
    pack_uint(out, number);
}

static void flag_pack(buffer_t *out, const char *name, bool flag) {
    if (!flag)
        return;
    pack_str(out, name);
    pack_bool(out, true);
}

/* For an option that is true by default. */
static void off_pack(buffer_t *out, const char *name, bool off) {
    if (!off)
        return;
    pack_str(out, name);
    pack_bool(out, false);
}

static void text_pack(buffer_t *out, const char *name, const char *text) {
    if (!text)
        return;
    pack_str(out, name);
    pack_key(out, text, strlen(text));
}

static void strings_pack(buffer_t *out, const char *name, const strings_t *strings) {
    if (strings->count == 0)
        return;
    pack_str(out, name);
    pack_array(out, strings->count);
    buffer_append(out, strings->packed.data, strings->packed.size);
    out->failed = out->failed || strings->packed.failed;
}

void options_pack(buffer_t *out, const drax_options_t *self) {
    if (!self)
        return;
    number_pack(out, "ttl_ms", self->ttl_ms);
    number_pack(out, "limit", self->limit);
    number_pack(out, "from", self->from);
    number_pack(out, "lease", self->lease);
    number_pack(out, "revision", self->revision);
    if (self->alias) {
        uint64_t bytes = htobe64((uint64_t) self->alias);
        pack_str(out, "alias");
        pack_bin(out, &bytes, sizeof bytes);
    }
    if (self->has_wait) {
        pack_str(out, "wait_ms");
        pack_uint(out, self->wait_ms);
    }
    if (self->has_value) {
        pack_str(out, "value");
        pack_bin(out, self->value.data, self->value.size);
    }
    if (self->fence_token != 0) {
        pack_str(out, "fence");
        pack_array(out, 2);
        pack_key(out, self->fence_key, self->fence_key_size);
        pack_uint(out, self->fence_token);
    }
    flag_pack(out, "stale", self->stale);
    flag_pack(out, "keys_only", self->keys_only);
    flag_pack(out, "count_only", self->count_only);
    off_pack(out, "count", self->uncounted);
    off_pack(out, "pairs", self->no_pairs);
    flag_pack(out, "reverse", self->reverse);
    flag_pack(out, "full", self->full);
    flag_pack(out, "previous", self->previous);
    flag_pack(out, "shallow", self->shallow);
    flag_pack(out, "whole", self->whole);
    flag_pack(out, "keep_value", self->keep_value);
    flag_pack(out, "keep_lease", self->keep_lease);
    flag_pack(out, "with_keys", self->with_keys);
    flag_pack(out, "admin", self->admin);
    flag_pack(out, "compact", self->compact);
    flag_pack(out, "backup", self->backup);
    flag_pack(out, "shared", self->shared);
    text_pack(out, "password_hash", self->password_hash);
    text_pack(out, "right", self->right);
    strings_pack(out, "roles", &self->roles);
    strings_pack(out, "keys", &self->public_keys);
    strings_pack(out, "read", &self->read);
    strings_pack(out, "write", &self->write);
    strings_pack(out, "read_prefix", &self->read_prefix);
    strings_pack(out, "write_prefix", &self->write_prefix);
    if (self->after) {
        pack_str(out, "after");
        pack_key(out, self->after, self->after_size);
    }
}

uint64_t options_timeout_ms(const drax_options_t *self, uint64_t otherwise_ms) {
    return self && self->timeout_ms != 0 ? self->timeout_ms : otherwise_ms;
}

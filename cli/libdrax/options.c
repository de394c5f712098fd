/* options.c: the options of a call. Those that were not set are not sent. */
#include "cli/libdrax/options.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/keys/keys.h"
#include "cli/libdrax/limits.h"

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

void drax_options_view_set(drax_options_t *self, uint64_t view) {
    self->has_view = view != DRAX_NO_VIEW;
    self->view = view;
}

void drax_options_all_pages_set(drax_options_t *self, bool all_pages) {
    self->all_pages = all_pages;
}

void drax_options_page_set(drax_options_t *self, drax_page_fn *take, void *arg) {
    self->page_take = take;
    self->page_arg = arg;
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

static void number_pack(map_t *map, const char *name, uint64_t number) {
    if (number != 0)
        map_uint(map, name, number);
}

static void flag_pack(map_t *map, const char *name, bool flag) {
    if (flag)
        map_bool(map, name, true);
}

/* For an option that is true by default. */
static void off_pack(map_t *map, const char *name, bool off) {
    if (off)
        map_bool(map, name, false);
}

static void text_pack(map_t *map, const char *name, const char *text) {
    if (text)
        pack_key(map_entry(map, name), text, strlen(text));
}

static void strings_pack(map_t *map, const char *name, const strings_t *strings) {
    if (strings->count == 0)
        return;
    pack_array(map_entry(map, name), strings->count);
    buffer_append(map->out, strings->packed.data, strings->packed.size);
    map->out->failed = map->out->failed || strings->packed.failed;
}

void options_pack(map_t *map, const drax_options_t *self) {
    if (!self)
        return;
    number_pack(map, "ttl_ms", self->ttl_ms);
    number_pack(map, "limit", self->limit);
    number_pack(map, "from", self->from);
    number_pack(map, "lease", self->lease);
    number_pack(map, "revision", self->revision);
    if (self->alias) {
        uint64_t bytes = htobe64((uint64_t) self->alias);
        pack_bin(map_entry(map, "alias"), &bytes, sizeof bytes);
    }
    if (self->has_wait)
        map_uint(map, "wait_ms", self->wait_ms);
    if (self->has_value)
        pack_bin(map_entry(map, "value"), self->value.data, self->value.size);
    if (self->host) {
        text_pack(map, "host", self->host);
        map_uint(map, "pid", (uint64_t) getpid());
        map_uint(map, "heartbeat_ms", CLIENT_HEARTBEAT_MS);
    }
    if (self->has_view)
        map_uint(map, "view", self->view);
    if (self->fence_key || self->fence_token != 0) {
        pack_array(map_entry(map, "fence"), 2);
        pack_key(map->out, self->fence_key, self->fence_key_size);
        pack_uint(map->out, self->fence_token);
    }
    flag_pack(map, "stale", self->stale);
    flag_pack(map, "keys_only", self->keys_only);
    flag_pack(map, "count_only", self->count_only);
    off_pack(map, "count", self->uncounted);
    off_pack(map, "pairs", self->no_pairs);
    flag_pack(map, "reverse", self->reverse);
    flag_pack(map, "full", self->full);
    flag_pack(map, "previous", self->previous);
    flag_pack(map, "shallow", self->shallow);
    flag_pack(map, "whole", self->whole);
    flag_pack(map, "keep_value", self->keep_value);
    flag_pack(map, "keep_lease", self->keep_lease);
    flag_pack(map, "with_keys", self->with_keys);
    flag_pack(map, "admin", self->admin);
    flag_pack(map, "compact", self->compact);
    flag_pack(map, "backup", self->backup);
    flag_pack(map, "shared", self->shared);
    text_pack(map, "password_hash", self->password_hash);
    text_pack(map, "right", self->right);
    strings_pack(map, "roles", &self->roles);
    strings_pack(map, "keys", &self->public_keys);
    strings_pack(map, "read", &self->read);
    strings_pack(map, "write", &self->write);
    strings_pack(map, "read_prefix", &self->read_prefix);
    strings_pack(map, "write_prefix", &self->write_prefix);
    if (self->after)
        pack_key(map_entry(map, "after"), self->after, self->after_size);
}

bool options_any(const drax_options_t *self) {
    buffer_t nowhere = {.failed = true}; /* it takes no bytes, so the map only counts */
    map_t map = map_begin(&nowhere);
    options_pack(&map, self);
    return map.count > 0;
}

uint64_t options_timeout_ms(const drax_options_t *self, uint64_t otherwise_ms) {
    return self && self->timeout_ms != 0 ? self->timeout_ms : otherwise_ms;
}

/* options.h: what the client itself reads of a caller's options. NULL stands for none everywhere.
 */
#ifndef DRAX_CLI_OPTIONS_H
#define DRAX_CLI_OPTIONS_H

#include "broker/pack/map.h"
#include "broker/pack/pack.h"
#include "drax.h"

/* A list without its head. */
typedef struct strings {
    size_t count;
    buffer_t packed;
} strings_t;

struct drax_options {
    uint64_t timeout_ms; /* the client's own; 0: none */
    uint64_t ttl_ms;     /* 0: none */
    uint64_t limit;      /* 0: none */
    uint64_t from;       /* watches: 0: none */
    uint64_t lease;      /* 0: none */
    int64_t alias;       /* 0: none */
    bool has_wait;
    uint64_t wait_ms;
    bool has_value;
    slice_t value;        /* lock; borrowed */
    const char *host;     /* lock: who asks, with its pid; borrowed; NULL: not told */
    bool has_view;
    uint64_t view;
    uint64_t fence_token;
    uint8_t *fence_key;   /* owned; NULL with a token of 0: no fence */
    size_t fence_key_size;
    bool stale, keys_only, count_only, uncounted, reverse;
    bool full, previous, shallow, whole, keep_value, keep_lease, with_keys, no_pairs;
    bool of_holder; /* watches; the client's own */
    uint64_t revision; /* 0: none */
    uint8_t *after; /* owned; NULL: none */
    size_t after_size;
    bool no_discovery, all_pages; /* the client's own */
    drax_page_fn *page_take;
    void *page_arg;
    bool admin, compact, backup, shared;
    strings_t public_keys, read, write, read_prefix, write_prefix, roles;
    char *password_hash; /* owned; NULL: none */
    const char *right;   /* role_grant; static; NULL: none */
};

/* Adds the options that are set, and tells whether there are any. `self` may be NULL. */
void options_pack(map_t *map, const drax_options_t *self);
bool options_any(const drax_options_t *self);
uint64_t options_timeout_ms(const drax_options_t *self, uint64_t otherwise_ms);

#endif

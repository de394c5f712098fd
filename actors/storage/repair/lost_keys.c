/* lost_keys.c: the key ranges that a rebuild had to leave out, on a node that has no peers.
 *
 * A read must not report such a key as absent, so it gets UNAVAILABLE until the key is written
 * again or the operator accepts the loss. A write whose outcome depends on the key fails too, and
 * nobody gets a snapshot. The ranges are in the file LOST of the damaged state directory. That file
 * keeps the directory from being removed, and removing it accepts the loss.
 *
 *   LOST    = range*
 *   range   = start:bin end:bin   msgpack; without `end`, and to the last key if `end` is empty
 *   APPLIED = index:uint          the last entry that the damaged state had applied; 0: not known
 *
 * APPLIED is a file of its own, because release 0.9.0 accepts nothing but ranges in LOST.
 *
 * Owns: those files, and which requests touch a range. Must not know: why the keys were lost.
 */
#include <stdio.h>
#include <stdlib.h>

#include "actors/storage/internal.h"
#include "broker/base/minmax.h"
#include "broker/pack/unpack.h"

#define LOST_NAME "LOST"
#define APPLIED_NAME "APPLIED"
#define LOST_BYTES (64U << 10) /* beyond, one range takes all further keys */
#define LOST_FILE_BYTES (LOST_BYTES + 4 * LIMIT_KEY_BYTES)

/* From `start` up to, but without, `end`. An empty `end` is no bound. */
typedef struct key_range {
    slice_t start, end;
} key_range_t;

static const slice_t unbounded = {NULL, 0};

/* The first key after `key`. */
static slice_t successor(slice_t key, uint8_t scratch[LIMIT_KEY_BYTES + 1]) {
    if (key.size)
        memcpy(scratch, key.data, key.size);
    scratch[key.size] = 0;
    return (slice_t){scratch, key.size + 1};
}

/* ---- the file ---- */

void storage_lost_add(buffer_t *ranges, const state_loss_t *loss) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    if (ranges->size > LOST_BYTES || loss->after.size > LIMIT_KEY_BYTES)
        return;
    slice_t next = successor(loss->after, scratch);
    key_range_t range =
        loss->single ? (key_range_t){loss->after, next} : (key_range_t){next, loss->before};
    pack_bin(ranges, range.start.data, range.start.size);
    pack_bin(ranges, range.end.data, range.end.size);
    if (ranges->size <= LOST_BYTES)
        return;
    pack_bin(ranges, range.start.data, range.start.size); /* losses come in the order of keys */
    pack_bin(ranges, NULL, 0);
}

int storage_lost_save(storage_actor_t *self, uint64_t number, const buffer_t *ranges) {
    const home_damage_t *note = &self->damage.note;
    char path[LIMIT_PATH_BYTES];
    buffer_t applied = {0};
    home_state_path(path, self->home, number);
    pack_uint(&applied, note->step == HOME_STEP_REBUILD ? note->index : 0);
    int rc = ranges->failed || applied.failed
                 ? DRAX_ENOMEM
                 : fs_replace(self->options.fs, path, APPLIED_NAME, applied.data, applied.size);
    buffer_free(&applied);
    return rc ? rc : fs_replace(self->options.fs, path, LOST_NAME, ranges->data, ranges->size);
}

static int applied_load(storage_actor_t *self, const char *directory) {
    char path[LIMIT_PATH_BYTES + sizeof APPLIED_NAME];
    uint8_t bytes[16];
    size_t size = 0;
    (void) snprintf(path, sizeof path, "%s/" APPLIED_NAME, directory);
    int rc = fs_load(self->options.fs, path, bytes, sizeof bytes, &size);
    if (rc)
        return rc == DRAX_ENOTFOUND ? 0 : rc; /* release 0.9.0 did not write it */
    unpack_t in = unpack_begin((slice_t){bytes, size});
    uint64_t index = unpack_uint(&in, UINT64_MAX);
    self->damage.once_applied = MAX_OF(self->damage.once_applied, index);
    return 0;
}

int storage_lost_load(storage_actor_t *self, uint64_t number) {
    char directory[LIMIT_PATH_BYTES];
    char path[LIMIT_PATH_BYTES + sizeof LOST_NAME];
    size_t size = 0;
    home_state_path(directory, self->home, number);
    (void) snprintf(path, sizeof path, "%s/" LOST_NAME, directory);
    uint8_t *bytes = malloc(LOST_FILE_BYTES);
    int rc = bytes ? fs_load(self->options.fs, path, bytes, LOST_FILE_BYTES, &size) : DRAX_ENOMEM;
    if (rc == 0)
        rc = applied_load(self, directory);
    if (rc == 0) {
        buffer_append(&self->damage.lost_keys, bytes, size);
        self->damage.data_lost = true;
        log_error(self->log,
                  "damaged data was left out of the state; the damaged copy is in state/%08llu. To "
                  "accept the loss, remove that directory and restart the node",
                  (unsigned long long) number);
    }
    free(bytes);
    return self->damage.lost_keys.failed ? DRAX_ENOMEM : rc;
}

/* ---- requests ---- */

static bool starts_before(slice_t start, slice_t end) {
    return !end.size || kv_key_compare(start, end) < 0;
}

/* Does a lost range share a key with `wanted`? One lost key counts until it is written again. */
static bool range_is_lost(storage_actor_t *self, key_range_t wanted) {
    const buffer_t *ranges = &self->damage.lost_keys;
    unpack_t in = unpack_begin((slice_t){ranges->data, ranges->size});
    while (in.rest.size) {
        key_range_t lost = {.start = unpack_bin(&in)};
        lost.end = unpack_bin(&in);
        if (in.code)
            return true;
        if (!starts_before(wanted.start, lost.end) || !starts_before(lost.start, wanted.end))
            continue;
        bool single = lost.end.size == lost.start.size + 1 && !lost.end.data[lost.start.size] &&
                      memcmp(lost.start.data, lost.end.data, lost.start.size) == 0;
        if (!single || !state_has_key(self->state, lost.start))
            return true;
    }
    return false;
}

static bool key_is_lost(storage_actor_t *self, slice_t key) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    return range_is_lost(self, (key_range_t){key, successor(key, scratch)}) &&
           !state_has_key(self->state, key);
}

static bool directory_is_lost(storage_actor_t *self, slice_t directory) {
    uint8_t start[LIMIT_KEY_BYTES + 1];
    uint8_t end[LIMIT_KEY_BYTES + 1];
    slice_t prefix = rpc_directory_prefix(directory, start);
    if (!prefix.size)
        return range_is_lost(self, (key_range_t){prefix, unbounded});
    memcpy(end, prefix.data, prefix.size);
    end[prefix.size - 1]++; /* it is a slash */
    return range_is_lost(self, (key_range_t){prefix, {end, prefix.size}});
}

/* A plain put, and the deletion of a directory or a range, do not depend on what was there. */
static bool write_reads(const request_t *request) {
    if (request->with_previous || request->keep_value || request->keep_lease)
        return true;
    return method_right(request->method) == METHOD_RIGHT_WRITE_KEY && request->method != METHOD_PUT;
}

/* The right that a method needs says which keys it reads. */
static bool operation_is_lost(storage_actor_t *self, const request_t *request) {
    method_right_t right = method_right(request->method);
    if (request->method == METHOD_HISTORY || request->method == METHOD_HISTORY_TREE)
        return false; /* these report past changes, not whether a key exists */
    if (write_reads(request))
        right = right == METHOD_RIGHT_WRITE_KEY     ? METHOD_RIGHT_READ_KEY
                : right == METHOD_RIGHT_WRITE_RANGE ? METHOD_RIGHT_READ_RANGE
                                                    : right;
    if (right == METHOD_RIGHT_READ_KEY || (right == METHOD_RIGHT_READ_RANGE && request->single))
        return key_is_lost(self, request->key);
    if (right == METHOD_RIGHT_READ_DIRECTORY)
        return directory_is_lost(self, request->key);
    return right == METHOD_RIGHT_READ_RANGE &&
           range_is_lost(self, (key_range_t){request->key, request->end});
}

static int part_is_lost(void *hint, const request_t *part, bool compare) {
    (void) compare;
    return operation_is_lost(hint, part);
}

bool storage_lost_touched(storage_actor_t *self, const request_t *request) {
    if (!self->damage.lost_keys.size)
        return false;
    return request->method == METHOD_TXN ? txn_visit(request, part_is_lost, self) != 0
                                         : operation_is_lost(self, request);
}

/* Releases up to 0.9.0 let other nodes copy such a state, and those do not know what it lacks. */
bool storage_lost_alone(const storage_actor_t *self) {
    if (!self->damage.data_lost)
        return false;
    const config_t *config = state_config(self->state);
    const member_t *own = config_member(config, self->identity.node);
    return own && own->role == MEMBER_VOTER && config_voters(config) == 1;
}

/* An entry that was acknowledged before the damage is replayed as far as possible. */
bool storage_lost_write(void *actor, const request_t *request) {
    storage_actor_t *self = actor;
    return storage_lost_alone(self) && state_applied(self->state) >= self->damage.once_applied &&
           storage_lost_touched(self, request);
}

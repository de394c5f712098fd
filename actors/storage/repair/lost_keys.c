/* lost_keys.c: the key ranges that a rebuild had to leave out, on a node that has no peers.
 *
 * A read must not report such a key as absent, so it gets UNAVAILABLE until the key is written
 * again or the operator accepts the loss. A write whose outcome depends on the key fails too, and
 * nobody gets a snapshot. The ranges are in the file LOST of the damaged state directory. That file
 * keeps the directory from being removed, and removing it accepts the loss.
 *
 *   LOST    = range*
 *   range   = start:bin end:bin   msgpack; without `end`, and to the last key if `end` is empty
 *   APPLIED = once_applied:uint (doubt:uint revision:uint)?   as in lost_t
 *
 * APPLIED is a file of its own, because release 0.9.0 accepted nothing but ranges in LOST. The
 * replay of the entries up to that index can add to both (replay.c).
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
#define LOST_BYTES (64U << 10) /* beyond, one range takes all keys */
#define LOST_FILE_BYTES (LOST_BYTES + 4 * LIMIT_KEY_BYTES)

/* From `start` up to, but without, `end`. An empty `end` is no bound. */
typedef struct key_range {
    slice_t start, end;
} key_range_t;

/* The keys of a request, with room for bounds that it does not contain. */
typedef struct request_keys {
    key_range_t range;
    uint8_t start[LIMIT_KEY_BYTES + 1], end[LIMIT_KEY_BYTES + 1];
} request_keys_t;

/* The first key after `key`. */
static slice_t successor(slice_t key, uint8_t scratch[LIMIT_KEY_BYTES + 1]) {
    if (key.size)
        memcpy(scratch, key.data, key.size);
    scratch[key.size] = 0;
    return (slice_t){scratch, key.size + 1};
}

/* ---- the files ---- */

/* The ranges of this file begin at `ranges->data + from`. */
static void range_add(buffer_t *ranges, size_t from, key_range_t range) {
    if (ranges->size - from > LOST_BYTES)
        return;
    pack_bin(ranges, range.start.data, range.start.size);
    pack_bin(ranges, range.end.data, range.end.size);
    if (ranges->size - from <= LOST_BYTES)
        return;
    pack_bin(ranges, NULL, 0);
    pack_bin(ranges, NULL, 0);
}

void storage_lost_add(buffer_t *ranges, const state_loss_t *loss) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    if (loss->after.size > LIMIT_KEY_BYTES)
        return;
    slice_t next = successor(loss->after, scratch);
    range_add(ranges, 0,
              loss->single ? (key_range_t){loss->after, next} : (key_range_t){next, loss->before});
}

static int applied_save(storage_actor_t *self, const lost_t *lost) {
    char path[LIMIT_PATH_BYTES];
    buffer_t bytes = {0};
    home_state_path(path, self->home, lost->number);
    pack_uint(&bytes, lost->once_applied);
    pack_uint(&bytes, lost->doubt);
    pack_uint(&bytes, lost->revision);
    int rc = bytes.failed
                 ? DRAX_ENOMEM
                 : fs_replace(self->options.fs, path, APPLIED_NAME, bytes.data, bytes.size);
    buffer_free(&bytes);
    return rc;
}

static void applied_path(const storage_actor_t *self, uint64_t number,
                         char out[static LIMIT_PATH_BYTES + sizeof APPLIED_NAME]) {
    home_state_path(out, self->home, number);
    (void) snprintf(out + strlen(out), sizeof APPLIED_NAME + 1, "/" APPLIED_NAME);
}

/* Leaves `lost` as it is if there is no file, as after release 0.9.0, or if that is damaged. */
static int applied_load(storage_actor_t *self, uint64_t number, lost_t *lost) {
    char path[LIMIT_PATH_BYTES + sizeof APPLIED_NAME];
    uint8_t bytes[32];
    size_t size = 0;
    applied_path(self, number, path);
    int rc = fs_load(self->options.fs, path, bytes, sizeof bytes, &size);
    if (rc)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    unpack_t in = unpack_begin((slice_t){bytes, size});
    lost_t read = *lost;
    read.once_applied = unpack_uint(&in, UINT64_MAX);
    read.doubt =
        in.rest.size ? (state_doubt_t) unpack_uint(&in, STATE_DOUBT_ALL) : STATE_DOUBT_NONE;
    read.revision = in.rest.size ? unpack_uint(&in, UINT64_MAX) : 0;
    if (!in.code)
        *lost = read;
    return 0;
}

void storage_applied_note(storage_actor_t *self) {
    const uint64_t index = MAX_OF(state_applied(self->state), apply_settle_index(&self->apply));
    (void) applied_save(self, &(lost_t){.number = self->current.number, .once_applied = index});
}

void storage_applied_forget(storage_actor_t *self) {
    char path[LIMIT_PATH_BYTES + sizeof APPLIED_NAME];
    applied_path(self, self->current.number, path);
    (void) self->options.fs->remove(self->options.fs->self, path);
}

/* LOST comes last, because it is what keeps the directory. */
static int files_save(storage_actor_t *self, const lost_t *lost) {
    char path[LIMIT_PATH_BYTES];
    const buffer_t *ranges = &lost->ranges;
    home_state_path(path, self->home, lost->number);
    int rc = ranges->failed ? DRAX_ENOMEM : applied_save(self, lost);
    const uint8_t *bytes = ranges->size ? ranges->data + lost->newest_at : NULL;
    return rc ? rc
              : fs_replace(self->options.fs, path, LOST_NAME, bytes,
                           ranges->size - lost->newest_at);
}

int storage_lost_begin(storage_actor_t *self, const state_rebuilt_t *copy, const buffer_t *ranges) {
    lost_t lost = {.ranges = *ranges,
                   .number = self->current.number,
                   .once_applied = journal_last_index(self->journal)};
    int rc = applied_load(self, lost.number, &lost);
    const lost_t *earlier = &self->damage.lost;
    const bool unfinished = copy->applied < earlier->once_applied;
    lost.doubt = MAX_OF(copy->doubt, unfinished ? earlier->doubt : STATE_DOUBT_NONE);
    lost.revision = unfinished ? earlier->revision : copy->revision;
    return rc ? rc : files_save(self, &lost);
}

int storage_lost_save(storage_actor_t *self) {
    lost_t *lost = &self->damage.lost;
    int rc = lost->unsaved ? files_save(self, lost) : 0;
    lost->unsaved = rc != 0;
    return rc;
}

int storage_lost_load(storage_actor_t *self, uint64_t number) {
    lost_t *lost = &self->damage.lost;
    char directory[LIMIT_PATH_BYTES];
    char path[LIMIT_PATH_BYTES + sizeof LOST_NAME];
    size_t size = 0;
    home_state_path(directory, self->home, number);
    (void) snprintf(path, sizeof path, "%s/" LOST_NAME, directory);
    uint8_t *bytes = malloc(LOST_FILE_BYTES);
    int rc = bytes ? fs_load(self->options.fs, path, bytes, LOST_FILE_BYTES, &size) : DRAX_ENOMEM;
    if (rc == 0)
        rc = applied_load(self, number, lost);
    if (rc == 0) {
        lost->number = number;
        lost->newest_at = lost->ranges.size;
        buffer_append(&lost->ranges, bytes, size);
        self->damage.data_lost = true;
        log_error(self->log,
                  "damaged data was left out of the state; the damaged copy is in state/%08llu. To "
                  "accept the loss, remove that directory and restart the node",
                  (unsigned long long) number);
    }
    free(bytes);
    return lost->ranges.failed ? DRAX_ENOMEM : rc;
}

/* ---- requests ---- */

static bool starts_before(slice_t start, slice_t end) {
    return !end.size || kv_key_compare(start, end) < 0;
}

/* Does a lost range share a key with `wanted`? One lost key counts until it is written again. */
static bool range_is_lost(storage_actor_t *self, key_range_t wanted) {
    const buffer_t *ranges = &self->damage.lost.ranges;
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
        if (!single || !state_key_revision(self->state, lost.start))
            return true;
    }
    return false;
}

static bool names_one_key(const request_t *operation) {
    const method_right_t right = method_right(operation->method);
    return right == METHOD_RIGHT_READ_KEY || right == METHOD_RIGHT_WRITE_KEY || operation->single;
}

/* The right that a method needs says which keys it names. Returns false if it names none. */
static bool keys_find(const request_t *operation, request_keys_t *out) {
    const method_right_t right = method_right(operation->method);
    if (names_one_key(operation)) {
        out->range = (key_range_t){operation->key, successor(operation->key, out->end)};
    } else if (right == METHOD_RIGHT_READ_RANGE || right == METHOD_RIGHT_WRITE_RANGE) {
        out->range = (key_range_t){operation->key, operation->end};
    } else if (right == METHOD_RIGHT_READ_DIRECTORY || right == METHOD_RIGHT_WRITE_DIRECTORY) {
        const slice_t prefix = rpc_directory_prefix(operation->key, out->start);
        out->range = (key_range_t){prefix, {out->end, prefix.size}};
        if (prefix.size) {
            memcpy(out->end, prefix.data, prefix.size);
            out->end[prefix.size - 1]++; /* it is a slash */
        }
    } else {
        return false;
    }
    return true;
}

bool storage_lost_named(storage_actor_t *self, const request_t *operation) {
    request_keys_t keys;
    return keys_find(operation, &keys) && range_is_lost(self, keys.range) &&
           !(names_one_key(operation) && state_key_revision(self->state, operation->key));
}

void storage_lost_grow(storage_actor_t *self, const request_t *operation) {
    lost_t *lost = &self->damage.lost;
    request_keys_t keys;
    if (!operation || !keys_find(operation, &keys))
        keys.range = (key_range_t){};
    else if (names_one_key(operation) && range_is_lost(self, keys.range))
        return;
    range_add(&lost->ranges, lost->newest_at, keys.range);
    lost->unsaved = true;
    char shown[STATE_SHOWN_BYTES];
    state_key_show(shown, keys.range.start);
    const bool one = operation && names_one_key(operation);
    log_warning(self->log, "%s '%s' %s left out: a recent write depends on damaged data",
                one ? "the key" : "keys from", shown, one ? "is" : "on are");
}

/* A plain put, and the deletion of a directory or a range, do not depend on what was there. */
static bool write_reads(const request_t *request) {
    if (request->with_previous || request->keep_value || request->keep_lease)
        return true;
    return method_right(request->method) == METHOD_RIGHT_WRITE_KEY && request->method != METHOD_PUT;
}

static bool operation_is_lost(storage_actor_t *self, const request_t *request) {
    if (request->method == METHOD_HISTORY || request->method == METHOD_HISTORY_TREE)
        return false; /* these report past changes, not whether a key exists */
    const bool reads = method_kind(request->method) != METHOD_KIND_WRITE || write_reads(request);
    return reads && storage_lost_named(self, request);
}

static int part_is_lost(void *hint, const request_t *part, bool compare) {
    (void) compare;
    return operation_is_lost(hint, part);
}

bool storage_lost_touched(storage_actor_t *self, const request_t *request) {
    if (!self->damage.lost.ranges.size)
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

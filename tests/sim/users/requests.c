/* requests.c: see requests.h. */
#include "tests/sim/users/requests.h"

#include <endian.h>
#include <string.h>

#include "broker/limits.h"
#include "tests/sim/array.h"

/* ---- keys ---- */

static const char longest[LIMIT_KEY_BYTES] = {'l', 'o', 'n', 'g', '/'};

/* Directories and keys of the same names, neighbours of a directory's range in the order of bytes,
 * slashes where they are easily lost, bytes that are no text. */
static slice_t key_of(unsigned number) {
    static const slice_t keys[] = {
        {(const uint8_t *) "a", 1},
        {(const uint8_t *) "a/", 2},
        {(const uint8_t *) "a/b", 3},
        {(const uint8_t *) "a/b/c", 5},
        {(const uint8_t *) "a/c", 3},
        {(const uint8_t *) "a//", 3},
        {(const uint8_t *) "a0", 2},
        {(const uint8_t *) "a.", 2},
        {(const uint8_t *) "ab", 2},
        {(const uint8_t *) "/", 1},
        {(const uint8_t *) "//", 2},
        {(const uint8_t *) "/a", 2},
        {(const uint8_t *) "\0", 1},
        {(const uint8_t *) "\xff\xff", 2},
        {(const uint8_t *) "\xff\x00/", 3},
        {(const uint8_t *) "d\xc3\xa9/x", 5},
        {(const uint8_t *) longest, sizeof longest},
    };
    static const char numbered[] = "n/00n/01n/02n/03n/04n/05n/06n/07n/08n/09n/10n/11"
                                   "n/12n/13n/14n/15n/16n/17n/18n/19n/20n/21n/22";
    const unsigned special = sizeof keys / sizeof *keys;
    if (number < special)
        return keys[number];
    return (slice_t){(const uint8_t *) numbered + 4 * (number - special), 4};
}

static slice_t directory_of(stream_t *random) {
    static const slice_t directories[] = {
        {NULL, 0},
        {(const uint8_t *) "/", 1},
        {(const uint8_t *) "//", 2},
        {(const uint8_t *) "a", 1},
        {(const uint8_t *) "a/", 2},
        {(const uint8_t *) "a/b", 3},
        {(const uint8_t *) "n", 1},
        {(const uint8_t *) "n/", 2},
        {(const uint8_t *) "none", 4},
        {(const uint8_t *) "\xff\x00", 2},
    };
    return directories[stream_range(random, 0, sizeof directories / sizeof *directories)];
}

/* Some keys are hotter than others. */
static unsigned key_pick(stream_t *random) {
    unsigned bound = stream_chance(random, 500) ? REQUEST_KEYS : 6;
    return (unsigned) stream_range(random, 0, bound);
}

void requests_learn(requests_t *self, slice_t key, uint64_t index) {
    for (unsigned i = 0; i < REQUEST_KEYS; i++) {
        slice_t known = key_of(i);
        if (known.size == key.size && memcmp(known.data, key.data, key.size) == 0)
            self->seen[i] = index;
    }
}

void requests_learn_revision(requests_t *self, uint64_t revision) {
    if (revision > self->revision)
        self->revision = revision;
}

void requests_range(stream_t *random, request_t *out) {
    uint64_t draw = stream_range(random, 0, 10);
    out->key = key_of(key_pick(random));
    out->end = key_of(key_pick(random));
    out->single = draw < 2;
    if (draw < 3)
        out->end = (slice_t){NULL, 0};
    else if (draw == 3)
        out->key = (slice_t){NULL, 0};
    if (draw == 4) { /* the directory "a", which a grant may cover */
        out->key = key_of(1);
        out->end = key_of(6);
    }
}

void requests_init(requests_t *self) {
    *self = (requests_t){.large_in_1000 = 2, .ttl_in_1000 = 100, .fence_in_1000 = 60};
    self->scratch = array_new(1, REQUEST_VALUE_BYTES);
}

void requests_clear(requests_t *self) {
    free(self->scratch);
    buffer_free(&self->compares);
    buffer_free(&self->then);
    buffer_free(&self->otherwise);
    *self = (requests_t){0};
}

void requests_learn_lease(requests_t *self, uint64_t lease) {
    for (size_t i = 0; i < REQUEST_LEASES; i++)
        if (self->leases[i] == lease)
            return;
    self->leases[self->lease_next] = lease;
    self->lease_next = (self->lease_next + 1) % REQUEST_LEASES;
}

/* ---- right requests ---- */

/* Values tell by which request they came. */
static slice_t value_make(requests_t *self, stream_t *random, uint32_t msgid) {
    size_t size = stream_range(random, 0, 24);
    if (stream_chance(random, self->large_in_1000)) {
        size = stream_range(random, 10000, REQUEST_VALUE_BYTES);
        for (size_t i = 0; i + sizeof msgid <= size; i += 64)
            memcpy(self->scratch + i, &msgid, sizeof msgid);
    }
    memcpy(self->scratch, &msgid, sizeof msgid);
    return (slice_t){self->scratch, size};
}

void requests_large_put(requests_t *self, unsigned number, uint32_t msgid, request_t *out) {
    memcpy(self->scratch, &msgid, sizeof msgid);
    *out = (request_t){.msgid = msgid,
                       .method = METHOD_PUT,
                       .key = key_of(REQUEST_KEYS - 1 - number),
                       .value = {self->scratch, REQUEST_VALUE_BYTES}};
}

static slice_t number_pick(stream_t *random) {
    static const char *const numbers[] = {
        "1", "1", "1", "-1", "+07", " 41\n", "9223372036854775807", "-9223372036854775808"};
    return slice_of_text(numbers[stream_range(random, 0, sizeof numbers / sizeof *numbers)]);
}

static void previous_pick(requests_t *self, stream_t *random, unsigned key, request_t *out) {
    uint64_t guess = stream_chance(random, 800) ? self->seen[key] : stream_range(random, 1, 50);
    out->has_previous = guess != 0 && stream_chance(random, 800);
    out->previous = out->has_previous ? guess : 0;
}

/* Keys that are hot, and some in a directory of many. */
static slice_t lock_key(unsigned number) {
    static const unsigned keys[REQUEST_LOCKS] = {2, 5, 18, 19};
    return key_of(keys[number]);
}

static uint64_t lease_pick(const requests_t *self, stream_t *random) {
    uint64_t lease = self->leases[stream_range(random, 0, REQUEST_LEASES)];
    return lease && stream_chance(random, 950) ? lease : stream_range(random, 1, 1000);
}

/* A few fixed aliases, and the numbers of recent leases and of those that come next. */
static uint64_t alias_pick(const requests_t *self, stream_t *random) {
    if (stream_chance(random, 500))
        return (uint64_t) INT64_MAX - 1 + stream_range(random, 0, 4);
    return lease_pick(self, random) + stream_range(random, 0, 8);
}

static void lease_name(const requests_t *self, stream_t *random, request_t *out) {
    out->by_alias = self->replayed && stream_chance(random, 500);
    out->lease = (out->by_alias ? alias_pick : lease_pick)(self, random);
}

static void alias_pack(buffer_t *out, uint64_t alias) {
    uint64_t bytes = htobe64(alias);
    pack_bin(out, &bytes, sizeof bytes);
}

void requests_fence(const requests_t *self, stream_t *random, request_t *out) {
    size_t at = stream_range(random, 0, REQUEST_FENCES);
    out->has_fence = true;
    out->fence_key = lock_key(self->fences[at].lock);
    out->fence_token = self->fences[at].token;
    bool keyed = out->method == METHOD_PUT || out->method == METHOD_DELETE ||
                 out->method == METHOD_ATOMIC_PUT || out->method == METHOD_ATOMIC_DELETE ||
                 out->method == METHOD_ADD || out->single;
    if (keyed && stream_chance(random, 500))
        out->key = out->fence_key;
}

/* Mostly a recent revision, and sometimes a future one. */
static uint64_t revision_pick(const requests_t *self, stream_t *random) {
    uint64_t back = stream_range(random, 0, stream_chance(random, 700) ? 8 : 60);
    return back < self->revision + 2 ? self->revision + 2 - back : 1;
}

/* Turns a put into an add, mostly to one of a few keys, or into a put that resets such a key. */
static void counter_write(stream_t *random, request_t *out) {
    out->value = number_pick(random);
    if (stream_chance(random, 800))
        out->key = key_of((unsigned) stream_range(random, 19, 22)); /* the first is also a lock */
    if (!out->lease && stream_chance(random, 800))
        out->method = METHOD_ADD;
}

/* Turns a write into one that needs cluster version 2 or 6, or leaves it as it is. */
static void write_extend(const requests_t *self, stream_t *random, request_t *out) {
    if (!self->extended || !stream_chance(random, 500))
        return;
    if (out->method == METHOD_PUT && self->version_6 && stream_chance(random, 400)) {
        counter_write(random, out);
    } else if (out->method == METHOD_PUT) {
        out->with_previous = stream_chance(random, 600);
        out->keep_value = stream_chance(random, 250);
        out->keep_lease = !out->lease && !out->ttl_ms && stream_chance(random, 400);
        out->value.size = out->keep_value ? 0 : out->value.size;
    } else if (out->method == METHOD_DELETE || out->method == METHOD_DELETE_TREE) {
        out->single = out->method == METHOD_DELETE && stream_chance(random, 600);
        out->method = METHOD_DELETE_RANGE;
        out->with_previous = stream_chance(random, 500);
        if (!out->single)
            requests_range(random, out);
    }
}

/* A gateway refuses the directories "" and "/" in a deletion. So every key is deleted by a range,
 * or else the largest directory is. */
static void write_finish(const requests_t *self, stream_t *random, request_t *out) {
    write_extend(self, random, out);
    if (!request_deletes_all(out))
        return;
    out->method = self->extended ? METHOD_DELETE_RANGE : METHOD_DELETE_TREE;
    out->key = (slice_t){(const uint8_t *) (self->extended ? "\0" : "n"), 1};
}

/* Like write_extend, for a read. Its answer stays as short as it was. */
static void read_extend(const requests_t *self, stream_t *random, request_t *out) {
    if (!self->extended || !stream_chance(random, 600))
        return;
    if (out->method == METHOD_EXISTS && stream_chance(random, 700)) {
        out->method = METHOD_RANGE;
        out->single = true;
        out->keys_only = stream_chance(random, 200);
    }
    bool past = out->method == METHOD_GET || out->method == METHOD_RANGE;
    out->full = (past || out->method == METHOD_LIST) && stream_chance(random, 600);
    out->shallow = out->method == METHOD_LIST && stream_chance(random, 700);
    out->whole = out->method == METHOD_RANGE && stream_chance(random, 200);
    if (past && stream_chance(random, 500))
        out->revision = revision_pick(self, random);
}

/* A write of one key, or of a directory. */
static void key_write(requests_t *self, stream_t *random, uint32_t msgid, request_t *out) {
    static const struct {
        method_t method;
        unsigned share;
    } methods[] = {{METHOD_PUT, 450},
                   {METHOD_ATOMIC_PUT, 250},
                   {METHOD_DELETE, 150},
                   {METHOD_ATOMIC_DELETE, 100},
                   {METHOD_DELETE_TREE, 50}};
    unsigned key = key_pick(random);
    uint64_t draw = stream_range(random, 0, 1000);
    size_t kind = 0;
    while (draw >= methods[kind].share)
        draw -= methods[kind++].share;
    *out = (request_t){.msgid = msgid, .method = methods[kind].method, .key = key_of(key)};
    if (out->method == METHOD_ATOMIC_PUT || out->method == METHOD_ATOMIC_DELETE)
        previous_pick(self, random, key, out);
    if (out->method == METHOD_DELETE_TREE)
        out->key = directory_of(random);
    if (out->method != METHOD_PUT && out->method != METHOD_ATOMIC_PUT)
        return;
    out->value = value_make(self, random, msgid);
    if (stream_chance(random, self->ttl_in_1000))
        out->ttl_ms = stream_range(random, 1, 3000);
    else if (stream_chance(random, self->ttl_in_1000))
        lease_name(self, random, out);
}

/* Reads that a transaction may hold: with short answers, so that none is cut by its size. */
static void operation_read(stream_t *random, request_t *out) {
    *out = (request_t){.method = METHOD_GET, .key = key_of(key_pick(random))};
    uint64_t draw = stream_range(random, 0, 4);
    if (draw == 1) {
        out->method = METHOD_EXISTS;
    } else if (draw == 2) {
        *out = (request_t){.method = METHOD_LIST, .key = directory_of(random), .limit = 3};
    } else if (draw == 3) {
        *out = (request_t){.method = METHOD_RANGE, .limit = 3, .keys_only = true};
        out->reverse = stream_chance(random, 500);
    }
}

static void compare_make(requests_t *self, stream_t *random, buffer_t *out) {
    static const char *const targets[] = {"index",   "version", "value", "exists",
                                          "created", "lease",   "alias"};
    static const char *const ops[] = {"=", "!=", "<", ">"};
    unsigned key = key_pick(random);
    uint64_t target = stream_range(random, 0, self->extended ? 6u + self->replayed : 4);
    request_t range = {.key = key_of(key)};
    bool has_end = self->extended && stream_chance(random, 300);
    if (has_end)
        requests_range(random, &range);
    pack_array(out, has_end ? 5 : 4);
    pack_key(out, range.key.data, range.key.size);
    if (has_end && range.single)
        pack_bool(out, false);
    else if (has_end)
        pack_key(out, range.end.data, range.end.size);
    pack_str(out, targets[target]);
    pack_str(out, ops[stream_range(random, 0, target == 3 ? 2 : 4)]);
    if (target == 6)
        alias_pack(out, stream_chance(random, 700) ? alias_pick(self, random) : 0);
    else if (target == 5)
        pack_uint(out, stream_chance(random, 500) ? lease_pick(self, random) : 0);
    else if (target == 0 || target == 4)
        pack_uint(out, self->seen[key]);
    else if (target == 1)
        pack_uint(out, stream_range(random, 0, 3));
    else if (target == 2)
        pack_bin(out, "m", stream_range(random, 0, 2));
    else
        pack_bool(out, stream_chance(random, 500));
}

static void compares_make(requests_t *self, stream_t *random, buffer_t *out) {
    size_t count = stream_range(random, 0, 3);
    pack_array(out, count);
    for (size_t i = 0; i < count; i++)
        compare_make(self, random, out);
}

static void operation_make(requests_t *self, stream_t *random, uint32_t msgid, buffer_t *out) {
    request_t operation;
    bool writes = stream_chance(random, 700);
    if (writes)
        key_write(self, random, msgid, &operation);
    else
        operation_read(random, &operation);
    (writes ? write_finish : read_extend)(self, random, &operation);
    if (writes && stream_chance(random, 2 * self->fence_in_1000))
        requests_fence(self, random, &operation);
    request_call_encode(&operation, out);
}

/* `levels` is how deeply transactions may be nested in the branch. */
static void operations_make(requests_t *self, stream_t *random, uint32_t msgid, unsigned levels,
                            buffer_t *out) {
    size_t count = stream_range(random, 0, 4);
    pack_array(out, count);
    for (size_t i = 0; i < count; i++) {
        pack_array(out, 2);
        if (!levels || !stream_chance(random, 200)) {
            operation_make(self, random, msgid, out);
            continue;
        }
        pack_str(out, "txn");
        pack_array(out, 3);
        compares_make(self, random, out);
        operations_make(self, random, msgid, levels - 1, out);
        operations_make(self, random, msgid, levels - 1, out);
    }
}

static void txn_make(requests_t *self, stream_t *random, uint32_t msgid, request_t *out) {
    unsigned levels = self->extended ? 2 : 0;
    buffer_reset(&self->compares);
    buffer_reset(&self->then);
    buffer_reset(&self->otherwise);
    compares_make(self, random, &self->compares);
    operations_make(self, random, msgid, levels, &self->then);
    operations_make(self, random, msgid, levels, &self->otherwise);
    *out = (request_t){.msgid = msgid,
                       .method = METHOD_TXN,
                       .compares = {self->compares.data, self->compares.size},
                       .then = {self->then.data, self->then.size},
                       .otherwise = {self->otherwise.data, self->otherwise.size}};
}

void requests_learn_lock(requests_t *self, slice_t key, uint64_t token) {
    for (unsigned i = 0; i < REQUEST_LOCKS; i++) {
        slice_t known = lock_key(i);
        if (known.size != key.size || memcmp(known.data, key.data, key.size) != 0)
            continue;
        self->fences[self->fence_next].lock = i;
        self->fences[self->fence_next].token = token;
        self->fence_next = (self->fence_next + 1) % REQUEST_FENCES;
    }
}

void requests_lock(requests_t *self, stream_t *random, uint32_t msgid, request_t *out) {
    *out = (request_t){.msgid = msgid,
                       .method = METHOD_LOCK,
                       .key = lock_key((unsigned) stream_range(random, 0, REQUEST_LOCKS)),
                       .ttl_ms = stream_range(random, 200, 2500),
                       .has_value = stream_chance(random, 500),
                       .has_wait = stream_chance(random, 600)};
    if (stream_chance(random, 250)) {
        size_t at = stream_range(random, 0, REQUEST_FENCES);
        *out = (request_t){.msgid = msgid,
                           .method = METHOD_UNLOCK,
                           .key = lock_key(self->fences[at].lock),
                           .token = self->fences[at].token};
        return;
    }
    if (out->has_value)
        out->value = value_make(self, random, msgid);
    if (out->has_wait && stream_chance(random, 600))
        out->wait_ms = stream_range(random, 1, 3000);
    if (!self->version_6)
        return;
    if (stream_chance(random, 15)) /* so that its waiters need to be confirmed */
        out->ttl_ms = stream_range(random, 6000, 16000);
    if (stream_chance(random, 300)) {
        out->host = slice_of_text("host");
        out->pid = msgid;
    }
}

static void write_make(requests_t *self, stream_t *random, uint32_t msgid, request_t *out) {
    uint64_t draw = stream_range(random, 0, 1000);
    if (draw < 120) {
        txn_make(self, random, msgid, out);
    } else if (draw < 150) {
        *out = (request_t){
            .msgid = msgid, .method = METHOD_LEASE_GRANT, .ttl_ms = stream_range(random, 1, 5000)};
        if (self->extended && stream_chance(random, 500))
            out->alias = alias_pick(self, random);
    } else if (draw < 190) {
        *out = (request_t){.msgid = msgid,
                           .method = stream_chance(random, 700) ? METHOD_LEASE_KEEPALIVE
                                                                : METHOD_LEASE_REVOKE};
        lease_name(self, random, out);
    } else if (self->extended && draw < 205) {
        *out = (request_t){
            .msgid = msgid, .method = METHOD_COMPACT, .revision = revision_pick(self, random)};
    } else if (self->replayed && draw < 220) {
        *out = (request_t){.msgid = msgid,
                           .method = METHOD_REVISION_RAISE,
                           .revision = revision_pick(self, random) + stream_range(random, 0, 20)};
    } else {
        key_write(self, random, msgid, out);
        write_finish(self, random, out);
    }
    if (out->method == METHOD_LEASE_GRANT || out->method == METHOD_LEASE_KEEPALIVE)
        out->full = self->extended && stream_chance(random, 500);
}

void requests_write(requests_t *self, stream_t *random, uint32_t msgid, request_t *out) {
    write_make(self, random, msgid, out);
    if (stream_chance(random, self->fence_in_1000))
        requests_fence(self, random, out);
}

static void page_pick(stream_t *random, request_t *out) {
    out->keys_only = stream_chance(random, 200);
    if (stream_chance(random, 500))
        out->limit = stream_range(random, 0, 6);
}

static void read_make(requests_t *self, stream_t *random, uint32_t msgid, request_t *out) {
    uint64_t draw = stream_range(random, 0, 100);
    *out = (request_t){.msgid = msgid, .method = METHOD_GET, .key = key_of(key_pick(random))};
    if (draw < 55)
        return;
    if (draw < 70) {
        out->method = METHOD_EXISTS;
    } else if (draw < 85) {
        out->method = METHOD_LIST;
        out->key = directory_of(random);
        page_pick(random, out);
        out->has_after = stream_chance(random, 300);
        if (out->has_after)
            out->after = key_of(key_pick(random));
    } else if (draw < 98) {
        out->method = METHOD_RANGE;
        out->key = stream_chance(random, 300) ? (slice_t){NULL, 0} : key_of(key_pick(random));
        out->end = stream_chance(random, 300) ? (slice_t){NULL, 0} : key_of(key_pick(random));
        page_pick(random, out);
        out->reverse = stream_chance(random, 300);
        out->count_only = stream_chance(random, 100);
        out->uncounted = !out->count_only && msgid % 4 == 0;
    } else if (draw == 98) {
        *out = (request_t){
            .msgid = msgid, .method = METHOD_LEASE_GET, .lease = lease_pick(self, random)};
    } else {
        *out = (request_t){.msgid = msgid, .method = METHOD_MEMBER_LIST};
    }
}

void requests_read(requests_t *self, stream_t *random, uint32_t msgid, request_t *out) {
    if (!self->extended || !stream_chance(random, 50)) {
        read_make(self, random, msgid, out);
        read_extend(self, random, out);
        return;
    }
    *out = (request_t){.msgid = msgid,
                       .method = METHOD_LEASE_GET,
                       .lease = lease_pick(self, random),
                       .with_keys = true,
                       .limit = stream_range(random, 0, 3),
                       .has_after = stream_chance(random, 300)};
    out->after = key_of(key_pick(random));
}

/* ---- encoding ---- */

typedef struct field {
    const char *name;
    uint64_t number;
} field_t;

static void options_encode(const request_t *request, buffer_t *out) {
    const field_t flags[] = {{"stale", request->stale},
                             {"keys_only", request->keys_only},
                             {"count_only", request->count_only},
                             {"reverse", request->reverse},
                             {"full", request->full},
                             {"whole", request->whole},
                             {"shallow", request->shallow},
                             {"previous", request->with_previous},
                             {"keep_value", request->keep_value},
                             {"keep_lease", request->keep_lease},
                             {"with_keys", request->with_keys}};
    const field_t numbers[] = {{"limit", request->limit},
                               {"ttl_ms", request->ttl_ms},
                               {"lease", request->by_alias ? 0 : request->lease},
                               {"seq", request->seq},
                               {"from", request->from},
                               {"pid", request->pid},
                               {"revision", request->revision}};
    const bool waits = request->has_wait || request->wait_ms;
    const size_t flag_count = sizeof flags / sizeof *flags;
    const size_t number_count = sizeof numbers / sizeof *numbers;
    size_t count = (size_t) request->has_after + (request->client.size != 0) + waits +
                   request->uncounted + request->has_fence + request->has_value +
                   request->no_pairs + request->has_credit + (request->by_alias || request->alias) +
                   request->has_view + (request->host.size != 0);
    for (size_t i = 0; i < flag_count; i++)
        count += flags[i].number != 0;
    for (size_t i = 0; i < number_count; i++)
        count += numbers[i].number != 0;
    if (!count)
        return;
    pack_map(out, count);
    for (size_t i = 0; i < flag_count; i++) {
        if (flags[i].number) {
            pack_str(out, flags[i].name);
            pack_bool(out, true);
        }
    }
    for (size_t i = 0; i < number_count; i++) {
        if (numbers[i].number) {
            pack_str(out, numbers[i].name);
            pack_uint(out, numbers[i].number);
        }
    }
    if (request->by_alias || request->alias) {
        pack_str(out, request->by_alias ? "lease" : "alias");
        alias_pack(out, request->by_alias ? request->lease : request->alias);
    }
    if (request->uncounted) {
        pack_str(out, "count");
        pack_bool(out, false);
    }
    if (request->no_pairs) {
        pack_str(out, "pairs");
        pack_bool(out, false);
    }
    if (request->has_credit) {
        pack_str(out, "credit");
        pack_uint(out, request->credit);
    }
    if (request->has_view)
        pack_named(out, "view", request->view);
    if (request->host.size) {
        pack_str(out, "host");
        pack_key(out, request->host.data, request->host.size);
    }
    if (request->has_after) {
        pack_str(out, "after");
        pack_key(out, request->after.data, request->after.size);
    }
    if (waits) {
        pack_str(out, "wait_ms");
        pack_uint(out, request->wait_ms);
    }
    if (request->has_value) {
        pack_str(out, "value");
        pack_bin(out, request->value.data, request->value.size);
    }
    if (request->has_fence) {
        pack_str(out, "fence");
        pack_array(out, 2);
        pack_key(out, request->fence_key.data, request->fence_key.size);
        pack_uint(out, request->fence_token);
    }
    if (request->client.size) {
        pack_str(out, "client");
        pack_bin(out, request->client.data, request->client.size);
    }
}

/* What stands before the options: how much of each request is positional. */
static bool keyed(method_t method) {
    switch (method) {
    case METHOD_MEMBER_LIST:
    case METHOD_PING:
    case METHOD_STATUS:
    case METHOD_TXN:
    case METHOD_LEASE_GRANT:
    case METHOD_LEASE_KEEPALIVE:
    case METHOD_LEASE_REVOKE:
    case METHOD_LEASE_GET:
    case METHOD_WATCH_CANCEL:
    case METHOD_WATCH_PROGRESS:
    case METHOD_COMPACT:
    case METHOD_REVISION_RAISE:
    case METHOD_LOCK_CANCEL:
        return false;
    default:
        return true;
    }
}

static size_t lease_params_encode(const request_t *request, buffer_t *out) {
    if (request->by_alias)
        alias_pack(out, request->lease);
    else
        pack_uint(out, request->method == METHOD_LEASE_GRANT ? request->ttl_ms : request->lease);
    return 1;
}

static size_t txn_params_encode(const request_t *request, buffer_t *out) {
    buffer_append(out, request->compares.data, request->compares.size);
    buffer_append(out, request->then.data, request->then.size);
    buffer_append(out, request->otherwise.data, request->otherwise.size);
    return 3;
}

static size_t key_params_encode(const request_t *request, buffer_t *out) {
    method_t method = request->method;
    bool valued = method == METHOD_PUT || method == METHOD_ATOMIC_PUT || method == METHOD_ADD;
    bool compared = method == METHOD_ATOMIC_PUT || method == METHOD_ATOMIC_DELETE;
    bool range =
        method == METHOD_RANGE || method == METHOD_DELETE_RANGE || method == METHOD_WATCH_RANGE;
    pack_key(out, request->key.data, request->key.size);
    if (range && request->single)
        pack_bool(out, false);
    else if (range)
        pack_key(out, request->end.data, request->end.size);
    if (valued)
        pack_bin(out, request->value.data, request->value.size);
    if (method == METHOD_UNLOCK)
        pack_uint(out, request->token);
    if (compared && request->has_previous)
        pack_uint(out, request->previous);
    else if (compared)
        pack_nil(out);
    bool second = range || method == METHOD_UNLOCK || valued;
    return (size_t) 1 + second + compared;
}

/* Each list has one item at most. */
static void rights_encode(const request_t *request, buffer_t *out) {
    static const char *const names[] = {"keys", "read", "write", "read_prefix", "write_prefix"};
    const slice_t lists[] = {request->public_keys, request->read, request->write,
                             request->read_prefix, request->write_prefix};
    /* The prefixes and `compact` need cluster version 2, so they are named only if used. */
    bool extended = request->compact || request->read_prefix.size || request->write_prefix.size;
    size_t count = extended ? sizeof lists / sizeof *lists : 3;
    pack_map(out, count + extended);
    for (size_t i = 0; i < count; i++) {
        pack_str(out, names[i]);
        pack_array(out, lists[i].size != 0);
        buffer_append(out, lists[i].data, lists[i].size);
    }
    if (extended) {
        pack_str(out, "compact");
        pack_bool(out, request->compact);
    }
}

void request_call_encode(const request_t *request, buffer_t *out) {
    buffer_t params = {0}, options = {0};
    request_t rest = *request;
    size_t count = 0;
    if (request->method == METHOD_TXN) {
        count = txn_params_encode(request, &params);
    } else if (keyed(request->method)) {
        count = key_params_encode(request, &params);
    } else if (request->method == METHOD_WATCH_CANCEL) {
        pack_uint(&params, request->watch);
        count = 1;
    } else if (request->method == METHOD_WATCH_PROGRESS) {
        buffer_append(&params, request->watches.data, request->watches.size);
        count = 1;
    } else if (request->method == METHOD_COMPACT || request->method == METHOD_REVISION_RAISE) {
        pack_uint(&params, request->revision);
        rest.revision = 0;
        count = 1;
    } else if (request->method == METHOD_LOCK_CANCEL) {
        pack_uint(&params, request->target);
        count = 1;
    } else if (request->method >= METHOD_LEASE_GRANT && request->method <= METHOD_LEASE_REVOKE) {
        count = lease_params_encode(request, &params);
        rest.ttl_ms = rest.lease = 0;
        rest.by_alias = false;
    }
    if (method_changes_user(request->method))
        rights_encode(request, &options);
    else
        options_encode(&rest, &options);
    pack_str(out, method_name(request->method));
    pack_array(out, count + (options.size != 0));
    buffer_append(out, params.data, params.size);
    buffer_append(out, options.data, options.size);
    buffer_free(&params);
    buffer_free(&options);
}

void request_encode(const request_t *request, buffer_t *out) {
    pack_array(out, 4);
    pack_uint(out, RPC_REQUEST);
    pack_uint(out, request->msgid);
    request_call_encode(request, out);
}

/* ---- wrong ones ---- */

static void wrong_head(buffer_t *out, uint32_t msgid, const char *method, size_t params) {
    pack_array(out, 4);
    pack_uint(out, RPC_REQUEST);
    pack_uint(out, msgid);
    pack_str(out, method);
    pack_array(out, params);
}

rpc_code_t requests_wrong(stream_t *random, uint32_t msgid, buffer_t *out, uint32_t *echoed) {
    *echoed = msgid;
    switch (stream_range(random, 0, 9)) {
    case 0: /* nothing at all */
        *echoed = 0;
        return RPC_INVALID_ARGUMENT;
    case 1: /* an array that says it is endless */
        buffer_append(out, "\xdd\xff\xff\xff\xff", 5);
        *echoed = 0;
        return RPC_INVALID_ARGUMENT;
    case 2:
        wrong_head(out, msgid, "put_twice", 0);
        return RPC_UNKNOWN_METHOD;
    case 3: /* the value is missing */
        wrong_head(out, msgid, "put", 1);
        pack_str(out, "a");
        return RPC_INVALID_ARGUMENT;
    case 4: /* trailing bytes, after what would be a write */
        wrong_head(out, msgid, "put", 2);
        pack_str(out, "a");
        pack_str(out, "never");
        pack_nil(out);
        return RPC_INVALID_ARGUMENT;
    case 5:
        wrong_head(out, msgid, "delete_tree", 2);
        pack_str(out, "");
        pack_map(out, 1);
        pack_str(out, "forse");
        pack_bool(out, true);
        return RPC_INVALID_ARGUMENT;
    case 6: /* a key that is no string */
        wrong_head(out, msgid, "delete", 1);
        pack_array(out, 1);
        pack_nil(out);
        return RPC_INVALID_ARGUMENT;
    case 7: /* client without seq */
        wrong_head(out, msgid, "delete_tree", 2);
        pack_str(out, "/");
        pack_map(out, 1);
        pack_str(out, "client");
        pack_str(out, "someone");
        return RPC_INVALID_ARGUMENT;
    default: /* a notification that nobody knows is passed over */
        pack_array(out, 3);
        pack_uint(out, RPC_NOTIFICATION);
        pack_str(out, "hello");
        pack_array(out, 0);
        return RPC_OK;
    }
}

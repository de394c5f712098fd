/* hash.c: the method HashKV, with which an operator compares the members.
 *
 * It reads this node's own pairs at one revision, a page at a time, and needs no quorum. Unlike
 * etcd's hash, it does not cover earlier revisions, because each node decides by itself how many of
 * them it keeps.
 */
#include <endian.h>

#include <xxhash.h>

#include "actors/etcd/services/kv/pairs.h"
#include "actors/etcd/services/task.h"
#include "broker/base/minmax.h"

/* etcd's value for a store that was never compacted. Tools compare the hashes of two members only
 * if this field is equal. */
#define NO_COMPACTION (-1)

typedef struct kv_hash {
    task_t task;
    int64_t revision;        /* that is hashed; 0 until the first page, if it is the current one */
    uint64_t first_revision; /* the store's, when the first page was read */
    uint64_t hash;
} kv_hash_t;

static void page_answered(void *hint, const native_answer_t *answer);

/* `last` is the last key of the previous page, and is empty for the first page. */
static void page_ask(kv_hash_t *self, slice_t last) {
    static const slice_t smallest = {(const uint8_t *) "", 1};
    encoder_t *body = &self->task.request.body;
    encode_method(body, METHOD_RANGE, 2);
    encode_span(body, (span_t){.start = last.size ? last : smallest, .after = last.size > 0});
    encode_options(body);
    encode_flag(body, "full", true);
    encode_flag(body, "stale", true);
    encode_number(body, "revision", self->revision);
    encode_flag(body, last.size ? "pinned" : "pin", true);
    encode_option(body, "count");
    pack_bool(&body->bytes, false);
    task_send(&self->task, &self->task.request, NATIVE_REPEATABLE, page_answered, self);
}

static uint64_t pair_hash(const Etcd__KeyValue *pair, uint64_t hash) {
    const uint64_t numbers[] = {htole64((uint64_t) pair->create_revision),
                                htole64((uint64_t) pair->mod_revision),
                                htole64((uint64_t) pair->version), htole64((uint64_t) pair->lease)};
    hash = XXH3_64bits_withSeed(pair->key.data, pair->key.len, hash);
    hash = XXH3_64bits_withSeed(pair->value.data, pair->value.len, hash);
    return XXH3_64bits_withSeed(numbers, sizeof numbers, hash);
}

static void hash_reply(kv_hash_t *self) {
    Etcd__ResponseHeader header = node_header(&self->task.context->node, self->first_revision);
    Etcd__HashKVResponse response = ETCD__HASH_KVRESPONSE__INIT;
    response.header = &header;
    response.hash = (uint32_t) self->hash;
    response.compact_revision = NO_COMPACTION;
    response.hash_revision = self->revision;
    task_reply(&self->task, &response.base);
}

static void page_answered(void *hint, const native_answer_t *answer) {
    kv_hash_t *self = hint;
    if (answer->code) {
        task_fail_native(&self->task, answer);
        return;
    }
    if (!self->first_revision)
        self->first_revision = field_number(&answer->fields, "revision");
    if (!self->revision)
        self->revision = (int64_t) self->first_revision;
    slice_t last = {0};
    elements_t pairs = field_elements(&answer->fields, "pairs");
    for (fields_t fields; elements_next_map(&pairs, &fields);) {
        const Etcd__KeyValue pair = pair_of(&fields);
        self->hash = pair_hash(&pair, self->hash);
        last = slice_of(pair.key);
    }
    if (field_number(&answer->fields, "more") && last.size)
        page_ask(self, last);
    else
        hash_reply(self);
}

static void hash_kv_begin(task_t *task) {
    kv_hash_t *self = (kv_hash_t *) task;
    const Etcd__HashKVRequest *request = task->message;
    self->revision = MAX_OF(request->revision, 0);
    page_ask(self, (slice_t){0});
}

const service_t hash_kv_service = {.size = sizeof(kv_hash_t), .request = hash_kv_begin};

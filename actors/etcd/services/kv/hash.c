/* hash.c: the method HashKV, with which an operator compares the members.
 *
 * It reads this node's own pairs at one revision, a page at a time, and needs no quorum. Unlike
 * etcd's hash, it does not cover earlier revisions, because each node decides by itself how many of
 * them it keeps.
 */
#include <endian.h>

#include <xxhash.h>

#include "actors/etcd/services/kv/reader.h"

/* etcd's value for a store that was never compacted. Tools compare the hashes of two members only
 * if this field is equal. */
#define NO_COMPACTION (-1)

typedef struct kv_hash {
    reader_t reader;
    Etcd__RangeRequest range; /* of all keys */
    uint64_t hash;
} kv_hash_t;

static void page_answered(void *hint, const native_answer_t *answer);

static void page_ask(kv_hash_t *self) {
    task_t *task = &self->reader.task;
    reader_page_encode(&self->reader, &self->reader.selection);
    task_send(task, &task->request, NATIVE_REPEATABLE, page_answered, self);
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
    reader_t *reader = &self->reader;
    Etcd__ResponseHeader header = node_header(&reader->task.context->node, reader->revision);
    Etcd__HashKVResponse response = ETCD__HASH_KVRESPONSE__INIT;
    response.header = &header;
    response.hash = (uint32_t) self->hash;
    response.compact_revision = NO_COMPACTION;
    response.hash_revision = reader_revision(reader, &reader->selection);
    task_reply(&reader->task, &response.base);
}

/* Unlike a Range, this never repeats a page as a linearizable read, which would need a quorum. */
static void page_answered(void *hint, const native_answer_t *answer) {
    kv_hash_t *self = hint;
    selection_t *selection = &self->reader.selection;
    if (answer->code) {
        task_fail_native(&self->reader.task, answer);
        return;
    }
    if (!reader_page_add(&self->reader, selection, &answer->fields))
        return;
    for (size_t i = 0; i < selection->pairs.count; i++)
        self->hash = pair_hash(selection->pairs.items[i], self->hash);
    selection_pass(selection);
    if (selection->complete)
        hash_reply(self);
    else
        page_ask(self);
}

static void hash_kv_begin(task_t *task) {
    kv_hash_t *self = (kv_hash_t *) task;
    etcd__range_request__init(&self->range);
    self->range.key = self->range.range_end = binary_of((slice_t){(const uint8_t *) "", 1});
    self->range.revision = ((const Etcd__HashKVRequest *) task->message)->revision;
    self->range.serializable = true;
    self->reader.selection =
        (selection_t){.request = &self->range, .uncounted = true, .pairs.borrows = true};
    page_ask(self);
}

const service_t hash_kv_service = {
    .size = sizeof(kv_hash_t), .request = hash_kv_begin, .release = range_release};

/* value_cache.cc: see value_cache.h. It is in C++ because it uses LevelDB's LRU cache, which the C
 * API does not expose. */
#include "store/kv/value_cache.h"

#include <assert.h>
#include <leveldb/cache.h>

#include <memory>
#include <mutex>
#include <new>

struct value_cache {
    std::unique_ptr<leveldb::Cache> values; /* of payload_t */
    std::mutex lock;                        /* protects `writes`, and makes an offer atomic */
    uint64_t writes = 0;
};

namespace {

/* The overhead of an entry: LevelDB's handle and hash table slot, the payload's header, and
 * malloc's overhead for both. */
constexpr size_t kEntryBytes = 152;

leveldb::Slice key_of(slice_t key) {
    return leveldb::Slice(reinterpret_cast<const char *>(key.data), key.size);
}

void value_release(const leveldb::Slice &, void *value) {
    payload_t *payload = static_cast<payload_t *>(value);
    payload_unref(&payload);
}

/* Replaces the cached value of the key. Without a value, or without memory, removes it. */
void value_keep(leveldb::Cache *values, slice_t key, const slice_t *value) {
    payload_t *copy = value ? payload_copy(value->data, value->size) : nullptr;
    if (!copy) {
        values->Erase(key_of(key));
        return;
    }
    size_t bytes = kEntryBytes + key.size + value->size;
    values->Release(values->Insert(key_of(key), copy, bytes, value_release));
}

} // namespace

bool value_cache_get(value_cache_t *self, slice_t key, buffer_t *value) {
    leveldb::Cache::Handle *found = self->values->Lookup(key_of(key));
    if (!found)
        return false;
    slice_t kept = payload_slice(static_cast<payload_t *>(self->values->Value(found)));
    buffer_append(value, kept.data, kept.size);
    self->values->Release(found);
    return true;
}

uint64_t value_cache_ticket(value_cache_t *self) {
    std::lock_guard<std::mutex> held(self->lock);
    return self->writes;
}

void value_cache_offer(value_cache_t *self, uint64_t ticket, slice_t key, slice_t value) {
    std::lock_guard<std::mutex> held(self->lock);
    assert(ticket <= self->writes);
    if (ticket == self->writes)
        value_keep(self->values.get(), key, &value);
}

bool value_cache_written(value_cache_t *self) {
    std::lock_guard<std::mutex> held(self->lock);
    self->writes++;
    return self->values->TotalCharge() > 0;
}

void value_cache_change(value_cache_t *self, slice_t key, const slice_t *value) {
    leveldb::Cache::Handle *found = self->values->Lookup(key_of(key));
    if (!found)
        return;
    self->values->Release(found);
    value_keep(self->values.get(), key, value);
}

void value_cache_clear(value_cache_t *self) {
    self->values->Prune();
}

value_cache_t *value_cache_new(size_t bytes) {
    value_cache_t *self = new (std::nothrow) value_cache;
    if (self)
        self->values.reset(leveldb::NewLRUCache(bytes));
    return self;
}

void value_cache_destroy(value_cache_t **self_p) {
    delete *self_p;
    *self_p = nullptr;
}

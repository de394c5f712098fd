/* model_read.c: reads of the model, as of any revision; see model.h. */
#include "tests/sim/model/model_internal.h"

#include <assert.h>

/* An answer without a limit ends at about this many bytes: it may be shorter by what a pair needs
 * besides key and value, and by one pair; it is never longer. */
#define PAGE_OVERHEAD_BYTES 48u
#define PAGE_FULL_OVERHEAD_BYTES 96u

static void get_read(const request_t *request, const version_t *version, uint64_t key_hash,
                     reply_t *out) {
    if (!version) {
        out->code = RPC_KEY_NOT_FOUND;
        return;
    }
    out->fields = REPLY_KEY | REPLY_VALUE | REPLY_INDEX | REPLY_REVISION;
    out->index = version->revision;
    out->digest = reply_pair(0, key_hash, version->revision, version->value_hash);
    if (request->full) {
        out->fields |= REPLY_CREATED | REPLY_VERSION;
        out->created = version->created;
        out->version = version->writes;
    }
    if (version->ttl_ms && version->fate != FATE_STAYS && !request->revision) {
        out->fields |= REPLY_TTL_MS;
        out->ttl_ms = version->ttl_ms;
    }
    if (version->lease) {
        out->fields |= REPLY_LEASE;
        out->lease = version->lease;
    }
}

/* A page being read off the model, to be as long as `got` where only size decides. */
typedef struct page {
    const request_t *request;
    const reply_t *got;
    reply_t *out;
    bool full;
} page_t;

static page_t page_begin(const request_t *request, const reply_t *got, reply_t *out) {
    out->fields = REPLY_PAIRS | REPLY_MORE | REPLY_REVISION;
    return (page_t){.request = request, .got = got, .out = out};
}

/* May a page end before this pair, because of its size? The exact place depends on the encoding. */
static bool page_cut(const page_t *self, size_t size) {
    const reply_t *out = self->out;
    if (out->pairs == 0 || !self->got->more || self->got->pairs != out->pairs)
        return false;
    if (self->got->view) /* its pages also end after an amount of work */
        return true;
    size_t overhead = self->request->full ? PAGE_FULL_OVERHEAD_BYTES : PAGE_OVERHEAD_BYTES;
    return out->bytes + out->pairs * overhead + size > LIMIT_PAGE_BYTES;
}

/* Counts an entry of `size` bytes, unless the page ends before it. */
static bool page_takes(page_t *self, size_t size) {
    const request_t *request = self->request;
    reply_t *out = self->out;
    bool large = (out->pairs && out->bytes + size > LIMIT_PAGE_BYTES) || page_cut(self, size);
    self->full = self->full || (request->limit && out->pairs == request->limit) ||
                 (large && !request->whole);
    if (self->full)
        return false;
    out->pairs++;
    out->bytes += size;
    return true;
}

/* A first page may lack its view, on a node that cannot flush. */
static void page_end(const page_t *self) {
    const request_t *request = self->request;
    reply_t *out = self->out;
    out->more = self->full;
    if (request->has_view && out->more && out->pairs != request->limit)
        out->view = request->view ? request->view : self->got->view;
    out->fields |= out->view ? REPLY_VIEW : 0;
}

static void page_add(page_t *self, const model_key_t *key, const version_t *version) {
    const request_t *request = self->request;
    reply_t *out = self->out;
    if (!page_takes(self, key->name.size + (request->keys_only ? 0 : version->value.size)))
        return;
    out->digest = reply_pair(out->digest, key->hash, version->revision,
                             request->keys_only ? 0 : version->value_hash);
    if (request->full)
        out->digest = reply_full(out->digest, version->created, version->writes, version->lease);
}

/* The subdirectory of `directory` that holds `key`, with its slash; size 0: there is none. At the
 * root, a key's first byte never ends a subdirectory. */
static slice_t subdirectory_of(slice_t directory, slice_t key) {
    size_t size = directory.size - (directory.size && directory.data[directory.size - 1] == '/');
    for (size_t i = size + 1; i < key.size; i++)
        if (key.data[i] == '/')
            return (slice_t){key.data, i + 1};
    return (slice_t){0};
}

/* Adds the key of a list, or its subdirectory, if that comes behind `*after`. */
static void entry_add(page_t *self, const model_key_t *key, const version_t *version,
                      slice_t *after) {
    slice_t below =
        self->request->shallow ? subdirectory_of(self->request->key, key->name) : (slice_t){0};
    if (model_compare(below.size ? below : key->name, *after) <= 0)
        return;
    if (!below.size) {
        page_add(self, key, version);
    } else if (page_takes(self, below.size)) {
        self->out->digest = reply_mix(self->out->digest, reply_hash(below));
        *after = below;
    }
}

static void list_read(const model_t *self, const request_t *request, uint64_t revision,
                      const reply_t *got, reply_t *out) {
    size_t low, high;
    bool any = false;
    slice_t after = request->has_after ? request->after : (slice_t){0};
    page_t page = page_begin(request, got, out);
    model_directory(self, request->key, &low, &high);
    for (size_t i = low; i < high && !page.full; i++) {
        const version_t *version = model_at(self->keys[i], revision);
        any = any || version;
        if (version)
            entry_add(&page, self->keys[i], version, &after);
    }
    page_end(&page);
    if (any)
        return;
    /* Nothing under it: an empty list if there is a key of this very name. */
    slice_t name = request->key;
    name.size -= name.size && name.data[name.size - 1] == '/';
    size_t at = name.size ? model_seek(self, name) : self->key_count;
    if (at < self->key_count && model_compare(self->keys[at]->name, name) == 0 &&
        model_at(self->keys[at], revision))
        return;
    *out = (reply_t){.msgid = out->msgid, .code = RPC_KEY_NOT_FOUND};
}

static void range_read(const model_t *self, const request_t *request, uint64_t revision,
                       const reply_t *got, reply_t *out) {
    page_t page = page_begin(request, got, out);
    size_t low, high;
    model_range(self, request, &low, &high);
    out->fields |= request->uncounted ? 0 : REPLY_COUNT;
    for (size_t i = low; i < high; i++) {
        const model_key_t *key = self->keys[request->reverse ? high - 1 - (i - low) : i];
        const version_t *version = model_at(key, revision);
        out->count += version && !request->uncounted;
        if (version && !request->count_only)
            page_add(&page, key, version);
    }
    page_end(&page);
}

static void read_at(const model_t *self, const request_t *request, uint64_t current,
                    const reply_t *got, reply_t *out) {
    uint64_t revision = request->revision ? request->revision : current;
    *out = (reply_t){.msgid = request->msgid};
    if (revision > current) {
        out->code = RPC_INVALID_ARGUMENT;
        out->detail = current;
        return;
    }
    size_t at = model_seek(self, request->key);
    bool known = at < self->key_count && model_compare(self->keys[at]->name, request->key) == 0;
    const version_t *version = known ? model_at(self->keys[at], revision) : NULL;
    switch (request->method) {
    case METHOD_GET:
        get_read(request, version, known ? self->keys[at]->hash : 0, out);
        break;
    case METHOD_EXISTS:
        out->fields = REPLY_EXISTS | REPLY_REVISION;
        out->exists = version != NULL;
        break;
    case METHOD_LIST:
        list_read(self, request, revision, got, out);
        break;
    case METHOD_RANGE:
        range_read(self, request, revision, got, out);
        break;
    case METHOD_TXN:
        model_txn_read(self, request, revision, out);
        break;
    case METHOD_MEMBER_LIST:
        out->fields = REPLY_MEMBERS | REPLY_REVISION;
        break;
    default:
        out->code = RPC_INVALID_ARGUMENT;
    }
    if (out->fields & REPLY_REVISION)
        out->revision = current;
}

void model_read(const model_t *self, const request_t *request, uint64_t revision,
                const reply_t *got, reply_t *out) {
    assert(revision <= self->revision);
    read_at(self, request, revision, got, out);
}

void model_read_now(const model_t *self, const request_t *request, reply_t *out) {
    const reply_t none = {0};
    read_at(self, request, self->revision + model_changed(self), &none, out);
}

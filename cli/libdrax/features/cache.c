/* cache.c: a copy of a directory, which the driver keeps up to date while nobody reads it.
 *
 * The cache takes each event of its watch as it arrives, so the watch never runs out of credit. It
 * keeps only the last change of each key, and numbers the changes, so that a reader can ask for
 * those after its cursor. The client's lock guards everything, which also keeps it whole in a fork.
 *
 * A watch needs a quorum. So if the first load is overdue, one stale read fills the other table,
 * which is served until the watch has loaded the directory.
 *
 * Invariants
 *  1. While the lock is free, `served` is the directory at `revision`. The keys of a watch that
 *     starts or restarts are collected in `loading` until all of them have arrived.
 *  2. `served` has an entry for each key that was changed or deleted after the change `complete`.
 *  3. A table remembers at most CLIENT_CACHE_DELETIONS more deleted keys than it has existing keys.
 */
#include <assert.h>
#include <search.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/minmax.h"
#include "broker/limits.h"
#include "cli/libdrax/options.h"
#include "cli/libdrax/watch.h"

typedef struct cache_entry {
    drax_event_t event; /* first, so that an event can be the key of a search */
    uint64_t number;
    TAILQ_ENTRY(cache_entry) link;
    uint8_t bytes[]; /* the key, then the value */
} entry_t;

typedef struct {
    void *by_key; /* for tsearch */
    TAILQ_HEAD(entries, cache_entry) by_number;
    size_t existing, deleted;
} table_t;

struct drax_cache {
    drax_watch_t *watch;
    table_t tables[2];
    table_t *served;  /* NULL until the directory has been loaded */
    table_t *loading; /* NULL unless the directory is being loaded */
    uint64_t revision;
    uint64_t last; /* the number of the last change, in either table */
    uint64_t complete;
    bool failed;       /* out of memory, so a change is missing */
    uint64_t *counter; /* NULL, or the program's */
    size_t directory_size;
    uint8_t directory[];
};

/* ---- tables ---- */

static int keys_compare(const void *left, const void *right) {
    const drax_event_t *a = left, *b = right;
    if (a->key_size != b->key_size)
        return a->key_size < b->key_size ? -1 : 1;
    return memcmp(a->key, b->key, a->key_size);
}

/* Copies an event with its key and value, which go to `bytes`. Returns the end of those bytes. */
static uint8_t *event_copy(drax_event_t *out, const drax_event_t *event, uint8_t *bytes) {
    uint8_t *value = bytes + event->key_size;
    *out = *event;
    out->key = bytes;
    out->value = value;
    if (event->key_size > 0)
        memcpy(bytes, event->key, event->key_size);
    if (event->value_size > 0)
        memcpy(value, event->value, event->value_size);
    return value + event->value_size;
}

static bool is_deletion(const entry_t *entry) {
    return entry->event.type == DRAX_EVENT_DELETE || entry->event.type == DRAX_EVENT_EXPIRE;
}

static size_t *table_counter(table_t *self, const entry_t *entry) {
    return is_deletion(entry) ? &self->deleted : &self->existing;
}

static void table_clear(table_t *self) {
    tdestroy(self->by_key, free);
    *self = (table_t){0};
    TAILQ_INIT(&self->by_number);
}

/* Frees an entry that is no longer in the tree. */
static void table_unlink(table_t *self, entry_t *entry) {
    assert(*table_counter(self, entry) > 0);
    --*table_counter(self, entry);
    TAILQ_REMOVE(&self->by_number, entry, link);
    free(entry);
}

/* Replaces the entry of the event's key. Returns false when out of memory. */
static bool table_put(table_t *self, const drax_event_t *event, uint64_t number) {
    assert(TAILQ_EMPTY(&self->by_number) || TAILQ_LAST(&self->by_number, entries)->number < number);
    entry_t *entry = malloc(sizeof *entry + event->key_size + event->value_size);
    if (!entry)
        return false;
    (void) event_copy(&entry->event, event, entry->bytes);
    entry->number = number;
    void **slot = tsearch(entry, &self->by_key, keys_compare);
    if (!slot) {
        free(entry);
        return false;
    }
    entry_t *replaced = *slot;
    *slot = entry;
    TAILQ_INSERT_TAIL(&self->by_number, entry, link);
    ++*table_counter(self, entry);
    if (replaced != entry)
        table_unlink(self, replaced);
    return true;
}

static void table_forget_deletions(table_t *self) {
    for (entry_t *entry = TAILQ_FIRST(&self->by_number), *next; entry; entry = next) {
        next = TAILQ_NEXT(entry, link);
        if (is_deletion(entry)) {
            (void) tdelete(entry, &self->by_key, keys_compare);
            table_unlink(self, entry);
        }
    }
}

/* The first entry whose number is above `cursor`, or NULL. */
static const entry_t *table_after(const table_t *self, uint64_t cursor) {
    const entry_t *first = NULL, *entry = TAILQ_LAST(&self->by_number, entries);
    for (; entry && entry->number > cursor; entry = TAILQ_PREV(entry, entries, link))
        first = entry;
    return first;
}

/* ---- following the watch ---- */

static void load_begin(drax_cache_t *self) {
    self->loading = &self->tables[self->served == &self->tables[0]];
    assert(self->loading != self->served);
    table_clear(self->loading);
}

static void load_end(drax_cache_t *self) {
    if (self->served)
        table_clear(self->served);
    self->served = self->loading;
    self->loading = NULL;
    self->complete = ++self->last;
    self->watch->overdue = NULL;
}

static void change_apply(drax_cache_t *self, const drax_event_t *event) {
    table_t *table = self->loading ? self->loading : self->served;
    assert(table);
    self->failed = !table_put(table, event, ++self->last);
    if (table->deleted > table->existing + CLIENT_CACHE_DELETIONS) {
        table_forget_deletions(table);
        assert(table->deleted == 0);
        self->complete = self->last;
    }
}

static void follow(drax_cache_t *self) {
    drax_event_t event;
    while (!self->failed && watch_event_take(self->watch, &event)) {
        if (event.type == DRAX_EVENT_RESTART)
            load_begin(self);
        else if (event.type == DRAX_EVENT_SYNCED)
            load_end(self);
        else
            change_apply(self, &event);
    }
    if (!self->loading)
        self->revision = self->watch->given - 1;
}

static void readers_tell(const drax_cache_t *self) {
    if (self->counter)
        (void) __atomic_add_fetch(self->counter, 1, __ATOMIC_RELEASE);
    client_waiters_tell(self->watch->client, self);
}

static void arrived(void *cache) {
    follow(cache);
    readers_tell(cache);
}

/* ---- starting during an outage ---- */

static void copy_serve(drax_cache_t *self, const drax_result_t *copy) {
    assert(!self->served && self->loading == &self->tables[0]);
    table_t *table = &self->tables[1];
    table_clear(table);
    for (size_t at = 0; at < drax_result_pair_count(copy) && !self->failed; at++) {
        drax_event_t event = {.type = DRAX_EVENT_CURRENT,
                              .index = drax_result_pair_index(copy, at)};
        event.key = drax_result_pair_key(copy, at, &event.key_size);
        event.value = drax_result_pair_value(copy, at, &event.value_size);
        self->failed = !table_put(table, &event, ++self->last);
    }
    self->served = table;
    self->revision = drax_result_revision(copy);
    self->complete = ++self->last;
}

static void copy_arrived(drax_t *client, call_t *call) {
    drax_cache_t *self = call->arg;
    bool transient = call->error == DRAX_ERR_UNAVAILABLE || call->error == DRAX_ERR_TIMEOUT;
    if (self && !transient)
        self->watch->overdue = NULL;
    /* A watch that streams is about to deliver its state, which may be older than the copy. */
    bool wanted = self && !self->served &&
                  (self->watch->state == WATCH_WAITING || self->watch->state == WATCH_ASKING);
    if (wanted && drax_result_revision(call->result) > 0) {
        copy_serve(self, call->result);
        watch_revive(self->watch); /* so may the answer to a request that is under way */
        client->outcomes++;
        readers_tell(self);
    }
    call_destroy(&call);
}

/* The stale read that is under way, or NULL. It is looked up, because a fork drops all calls. */
static call_t *copy_call(const drax_cache_t *self) {
    call_t *call = self->watch->client->pending.first;
    while (call && !(call->settled == copy_arrived && call->arg == self))
        call = call->next;
    return call;
}

/* Reads the directory as a range, because an empty list would not report its revision. */
static void copy_ask(void *cache) {
    drax_cache_t *self = cache;
    drax_t *client = self->watch->client;
    uint8_t start[LIMIT_KEY_BYTES], end[sizeof start];
    size_t size = self->directory_size;
    size -= size > 0 && self->directory[size - 1] == '/';
    if (size >= sizeof start || copy_call(self))
        return;
    if (size > 0) { /* otherwise it is the whole store */
        memcpy(start, self->directory, size);
        memcpy(end, self->directory, size);
        start[size] = '/';
        end[size++] = '/' + 1;
    }
    const drax_options_t options = {.stale = true, .whole = true, .uncounted = true};
    const call_spec_t spec = {
        .method = "range",
        .kind = CALL_READ,
        .options = &options,
        .param_count = 2,
        .params = {{PARAM_KEY, {start, size}, 0}, {PARAM_KEY, {end, size}, 0}}};
    call_t *call;
    if (client_call_submit(client, &spec, client_deadline(client->timeout_ms), &call) != 0)
        return;
    call->settled = copy_arrived;
    call->arg = self;
}

/* ---- the program's side ---- */

int drax_cache_new(drax_t *self, const void *directory, size_t directory_size, drax_cache_t **out) {
    *out = NULL;
    size_t bytes;
    drax_cache_t *cache = ckd_add(&bytes, directory_size, sizeof *cache) ? NULL : calloc(1, bytes);
    if (!cache)
        return client_fail(self, DRAX_ERR_NO_MEMORY);
    int error = drax_watch_tree(self, directory, directory_size, 0, &cache->watch);
    if (error != 0) {
        free(cache);
        return error;
    }
    if (directory)
        memcpy(cache->directory, directory, directory_size);
    cache->directory_size = directory_size;
    load_begin(cache);
    client_enter(self);
    cache->watch->overdue = copy_ask;
    cache->watch->patience_ms = MIN_OF((self->timeout_ms + 1) / 2, CLIENT_CACHE_PATIENCE_MS);
    self->watches.check_ms =
        MIN_OF(self->watches.check_ms, client_deadline(cache->watch->patience_ms));
    client_nudge(self);
    cache->watch->restart = DRAX_RESTART_ALWAYS;
    cache->watch->consume = arrived;
    cache->watch->arg = cache;
    follow(cache);
    client_exit(self);
    *out = cache;
    return 0;
}

void drax_cache_destroy(drax_cache_t **self_p) {
    drax_cache_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    drax_t *client = self->watch->client;
    client_enter(client);
    self->watch->overdue = NULL;
    call_t *call = copy_call(self);
    if (call)
        call->arg = NULL;
    client_exit(client);
    drax_watch_close(&self->watch);
    table_clear(&self->tables[0]);
    table_clear(&self->tables[1]);
    free(self);
}

void drax_cache_counter_set(drax_cache_t *self, uint64_t *counter) {
    client_enter(self->watch->client);
    self->counter = counter;
    client_exit(self->watch->client);
}

/* One allocation: the struct, its events, and then their keys and values. NULL: out of memory. */
static drax_changes_t *changes_collect(const drax_cache_t *self, uint64_t cursor) {
    assert(self->served && self->complete <= self->last);
    bool restarts = cursor < self->complete;
    const entry_t *first = table_after(self->served, restarts ? 0 : cursor);
    size_t count = restarts, size = 0;
    for (const entry_t *entry = first; entry; entry = TAILQ_NEXT(entry, link)) {
        count++;
        size += entry->event.key_size + entry->event.value_size;
    }
    drax_changes_t *changes = malloc(sizeof *changes + count * sizeof(drax_event_t) + size);
    if (!changes)
        return NULL;
    drax_event_t *event = (drax_event_t *) (changes + 1);
    uint8_t *bytes = (uint8_t *) (event + count);
    *changes = (drax_changes_t){
        .revision = self->revision, .cursor = self->last, .count = count, .events = event};
    if (restarts)
        *event++ = (drax_event_t){.type = DRAX_EVENT_RESTART, .key = ""};
    for (const entry_t *entry = first; entry; entry = TAILQ_NEXT(entry, link))
        bytes = event_copy(event++, &entry->event, bytes);
    assert(event == changes->events + count && bytes == (uint8_t *) event + size);
    return changes;
}

static int changes_get(drax_cache_t *self, uint64_t cursor, drax_changes_t **out) {
    drax_t *client = self->watch->client;
    follow(self); /* a notification without events only advances the revision */
    if (self->failed)
        return detail_set(client, DRAX_ERR_NO_MEMORY, NULL);
    if (self->watch->state == WATCH_ENDED)
        return detail_set(client, self->watch->error, self->watch->detail);
    if (!self->served)
        return detail_set(client, DRAX_ERR_TIMEOUT, client->trouble);
    *out = changes_collect(self, cursor);
    return *out ? 0 : detail_set(client, DRAX_ERR_NO_MEMORY, NULL);
}

int drax_cache_changes(drax_cache_t *self, uint64_t cursor, drax_changes_t **out) {
    drax_t *client = self->watch->client;
    *out = NULL;
    client_enter(client);
    int error = changes_get(self, cursor, out);
    client_exit(client);
    return error;
}

void drax_changes_destroy(drax_changes_t **self) {
    free(*self);
    *self = NULL;
}

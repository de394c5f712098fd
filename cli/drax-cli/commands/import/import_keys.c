/* import_keys.c: writes etcd's keys to Drax in batches, and keeps the marker of an unfinished
 * import (see import_etcd.h). */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/array.h"
#include "broker/base/minmax.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/import/import_etcd.h"
#include "cli/drax-cli/text/format.h"
#include "cli/status/backups.h"

#define BATCH_KEYS 256u
#define BATCH_BYTES (256u << 10)
#define REFUSED_MOST 20u /* keys that are reported before the import gives up */
#define SHOWN_KEY_BYTES 100u
#define MARKER MIGRATION_MARKER, strlen(MIGRATION_MARKER)

/* ---- the marker ---- */

static bool marker_in_range(const migration_t *self) {
    return strncmp(MIGRATION_MARKER, self->start.bytes, self->start.size) == 0;
}

static bool marker_read(migration_t *self) {
    const char *prefix = self->settings->prefix;
    drax_result_t *marker;
    size_t size;
    int error = drax_get(self->drax, MARKER, NULL, &marker);
    if (error != 0)
        return error == DRAX_ERR_KEY_NOT_FOUND || migration_check(self, error, "read from Drax");
    const char *other = drax_result_value(marker, &size);
    self->marker_index = drax_result_index(marker);
    if (size != strlen(prefix) || (size && memcmp(other, prefix, size) != 0))
        migration_fail(self, EXIT_NOT,
                       "an import with --prefix '%.*s' is unfinished; repeat it first, or delete "
                       "its keys and the key " MIGRATION_MARKER,
                       (int) size, size ? other : "");
    drax_result_destroy(&marker);
    return self->code == EXIT_OK;
}

/* The daily backup may write its keys before or during an import of the whole store. */
static bool is_of_backups(const migration_t *self, const void *key, size_t size) {
    return !self->settings->prefix[0] && size >= strlen(BACKUP_RECORD) &&
           memcmp(key, BACKUP_RECORD, strlen(BACKUP_RECORD)) == 0;
}

static void page_check(migration_t *self, const drax_result_t *page, size_t count) {
    for (size_t i = 0; self->code == EXIT_OK && i < count; i++) {
        size_t size;
        const char *key = drax_result_pair_key(page, i, &size);
        if (is_of_backups(self, key, size))
            continue;
        if (drax_result_pair_index(page, i) > self->marker_index)
            migration_fail(self, EXIT_NOT,
                           "Drax already has the key '%.*s', which no unfinished import has "
                           "written; import into an empty store, or an unused --prefix",
                           (int) MIN_OF(size, SHOWN_KEY_BYTES), key);
    }
}

bool keys_target_check(migration_t *self) {
    pages_t pages = {.drax = self->drax, .prefix = self->settings->prefix, .keys_only = true};
    const drax_result_t *page;
    int error = 0;
    if (!marker_read(self))
        return false;
    do {
        while (self->code == EXIT_OK && (error = pages_next(&pages, &page)) == 0 && page)
            page_check(self, page, pages.count);
    } while (pages_restart(&pages, error));
    pages_end(&pages);
    return self->code == EXIT_OK &&
           (error == DRAX_ERR_KEY_NOT_FOUND || migration_check(self, error, "read from Drax"));
}

/* A transaction that applies only if no other import has begun. NULL if out of memory. */
static drax_txn_t *txn_begin(const migration_t *self) {
    drax_txn_t *txn = drax_txn_new();
    if (txn)
        drax_txn_compare_index(txn, MARKER, DRAX_EQUAL, self->marker_index);
    return txn;
}

/* Sends the transaction, which must change the marker, and destroys it. */
static int txn_end(migration_t *self, drax_txn_t **txn) {
    drax_result_t *result;
    int error = *txn ? drax_txn_call(self->drax, *txn, NULL, &result) : DRAX_ERR_NO_MEMORY;
    drax_txn_destroy(txn);
    if (error != 0)
        return error;
    if (drax_result_succeeded(result)) {
        self->marker_index = drax_result_revision(result);
    } else {
        migration_fail(self, EXIT_NOT,
                       "another import has begun, or the key " MIGRATION_MARKER " was changed");
        error = DRAX_ERR_KEY_MODIFIED;
    }
    drax_result_destroy(&result);
    return error;
}

/* Writes the pairs and the marker at one revision. The `lease` of each pair is Drax's number. */
static int batch_send(migration_t *self, const pair_t *pairs, size_t count) {
    const char *prefix = self->settings->prefix;
    drax_txn_t *txn = txn_begin(self);
    for (const pair_t *pair = pairs; txn && count; pair++, count--) {
        drax_options_lease_set(self->options, (uint64_t) pair->lease);
        drax_txn_put(txn, DRAX_THEN, pair->key.data, pair->key.size, pair->value.data,
                     pair->value.size, self->options);
    }
    drax_options_lease_set(self->options, 0);
    if (txn)
        drax_txn_put(txn, DRAX_THEN, MARKER, prefix, strlen(prefix), NULL);
    return txn_end(self, &txn);
}

static bool marker_write(migration_t *self) {
    return migration_check(self, batch_send(self, NULL, 0), "write to Drax");
}

bool keys_begin(migration_t *self) {
    bool repeated = self->marker_index != 0;
    if (!marker_write(self) || !repeated)
        return self->code == EXIT_OK;
    /* Without a prefix, both ends are empty, which a node refuses. */
    static const bound_t first = {.size = 1};
    const bound_t *start = self->start.size ? &self->start : &first;
    /* This is not a transaction, because a transaction can visit only so many keys. */
    int error = drax_delete_range(self->drax, start->bytes, start->size, self->end.bytes,
                                  self->end.size, NULL, NULL);
    if (!migration_check(self, error, "delete the keys of the unfinished import"))
        return false;
    if (!marker_in_range(self))
        return true;
    self->marker_index = 0;
    return marker_write(self);
}

static bool count_add(migration_t *self, const bound_t *start, const bound_t *end, uint64_t *sum) {
    drax_result_t *result;
    drax_options_count_only_set(self->options, true);
    int error = drax_range(self->drax, start->bytes, start->size, end->bytes, end->size,
                           self->options, &result);
    drax_options_count_only_set(self->options, false);
    if (!migration_check(self, error, "count the keys"))
        return false;
    *sum += drax_result_count(result);
    drax_result_destroy(&result);
    return true;
}

/* Counts the keys on both sides of the daily backup's, which may change at any time. */
static bool store_count_add(migration_t *self, uint64_t *sum) {
    const bound_t first = {.bytes = BACKUP_RECORD, .size = strlen(BACKUP_RECORD)};
    bound_t after = first;
    after.bytes[after.size - 1]++;
    return count_add(self, &self->start, &first, sum) && count_add(self, &after, &self->end, sum);
}

static bool count_check(migration_t *self) {
    uint64_t count = self->uncounted;
    bool counted = self->settings->prefix[0] ? count_add(self, &self->start, &self->end, &count)
                                             : store_count_add(self, &count);
    if (!counted)
        return false;
    count -= marker_in_range(self);
    return count == self->written ||
           migration_fail(self, EXIT_NOT,
                          "%" PRIu64 " keys were imported, but Drax has %" PRIu64
                          "; another client has changed them",
                          self->written, count);
}

bool keys_finish(migration_t *self) {
    if (!count_check(self))
        return false;
    if (!self->settings->prefix[0]) /* so that the complete data gets a backup today */
        (void) drax_delete(self->drax, BACKUP_RECORD, strlen(BACKUP_RECORD), NULL, NULL);
    drax_txn_t *txn = txn_begin(self);
    if (txn)
        drax_txn_delete(txn, DRAX_THEN, MARKER);
    return migration_check(self, txn_end(self, &txn), "write to Drax");
}

/* ---- batches ---- */

/* Reports a key that Drax cannot store. The import goes on, in order to find the others. */
static bool key_refuse(migration_t *self, const pair_t *pair, const char *reason) {
    slice_t key = pair->key;
    char *shown = format_escaped_new(key.data, MIN_OF(key.size, SHOWN_KEY_BYTES));
    progress_wipe(&self->progress);
    cli_fail(EXIT_USAGE, "cannot import '%s' (a key of %zu bytes with a value of %zu bytes): %s",
             shown ? shown : "", key.size, pair->value.size, reason);
    free(shown);
    return ++self->refused < REFUSED_MOST ||
           migration_fail(self, EXIT_USAGE, "stopped after %u keys that cannot be imported",
                          REFUSED_MOST);
}

static size_t batch_length(const pair_t *pairs, size_t most) {
    assert(most > 0);
    size_t count = 1, bytes = pairs[0].key.size + pairs[0].value.size;
    for (; count < most; count++) {
        bytes += pairs[count].key.size + pairs[count].value.size;
        if (bytes > BATCH_BYTES)
            break;
    }
    return count;
}

/* A batch that is too large is halved until it fits, or until a single key is to blame. */
static bool pairs_write(migration_t *self, const pair_t *pairs, size_t count) {
    for (size_t at = 0, most = BATCH_KEYS; at < count;) {
        size_t length = batch_length(pairs + at, MIN_OF(count - at, most));
        int error = batch_send(self, pairs + at, length);
        if (error == DRAX_ERR_TOO_LARGE && length > 1) {
            most = length / 2;
            continue;
        }
        char detail[256];
        drax_error_detail(self->drax, detail, sizeof detail);
        bool ok = error == DRAX_ERR_TOO_LARGE ? key_refuse(self, pairs + at, detail)
                                              : migration_check(self, error, "write to Drax");
        if (!ok || !leases_renew_due(self))
            return false;
        self->written += error == 0 ? length : 0;
        for (size_t i = at; error == 0 && i < at + length; i++)
            self->uncounted += is_of_backups(self, pairs[i].key.data, pairs[i].key.size);
        at += length;
        progress_show(&self->progress, self->written, self->written);
    }
    return true;
}

/* ---- locks and elections ---- */

/* etcd's locks and elections have one key for each waiter, which ends with the id of its lease. The
 * key that was created first is the holder's. */
static bool is_waiter(const pair_t *pair) {
    char suffix[sizeof "/-" + 2 * sizeof pair->lease];
    uint64_t id = (uint64_t) pair->lease;
    size_t size = (size_t) snprintf(suffix, sizeof suffix, "/%s%" PRIx64,
                                    pair->lease < 0 ? "-" : "", pair->lease < 0 ? -id : id);
    return pair->lease && pair->key.size >= size &&
           memcmp(pair->key.data + pair->key.size - size, suffix, size) == 0;
}

static bool waiter_keep(migration_t *self, const pair_t *pair) {
    pairs_t *waiters = &self->waiters;
    if (!ARRAY_RESERVE(waiters->items, waiters->capacity, waiters->count + 1))
        return migration_out_of_memory(self);
    uint8_t *bytes = malloc(pair->key.size + pair->value.size);
    if (!bytes)
        return migration_out_of_memory(self);
    pair_t *copy = &waiters->items[waiters->count++];
    *copy = *pair;
    copy->key.data = memcpy(bytes, pair->key.data, pair->key.size);
    copy->value.data = memcpy(bytes + pair->key.size, pair->value.data, pair->value.size);
    return true;
}

static int creation_order(const void *a, const void *b) {
    uint64_t left = ((const pair_t *) a)->created, right = ((const pair_t *) b)->created;
    return (left > right) - (left < right);
}

bool keys_waiters_write(migration_t *self) {
    pairs_t *waiters = &self->waiters;
    if (waiters->count)
        qsort(waiters->items, waiters->count, sizeof *waiters->items, creation_order);
    for (size_t i = 0; i < waiters->count; i++)
        if (!pairs_write(self, &waiters->items[i], 1))
            return false;
    return true;
}

void keys_free(migration_t *self) {
    for (size_t i = 0; i < self->waiters.count; i++)
        free((void *) self->waiters.items[i].key.data);
    free(self->waiters.items);
}

/* ---- pages ---- */

/* Why Drax cannot have this key, or NULL. */
static const char *key_problem(slice_t key) {
    if (key.size > PAGES_KEY_BYTES)
        return "a key can have at most 4096 bytes";
    bool marker = key.size == strlen(MIGRATION_MARKER) && memcmp(key.data, MARKER) == 0;
    return marker ? "the source holds an unfinished import itself" : NULL;
}

typedef enum {
    PAIR_FAILED,   /* the import must end */
    PAIR_LEFT_OUT, /* Drax cannot store it, or its lease has ended */
    PAIR_DEFERRED, /* it is among the waiters, which are written last */
    PAIR_READY
} pair_outcome_t;

/* Gives the pair the number of its lease in Drax. */
static pair_outcome_t pair_prepare(migration_t *self, pair_t *pair) {
    const char *problem = key_problem(pair->key);
    if (problem)
        return key_refuse(self, pair, problem) ? PAIR_LEFT_OUT : PAIR_FAILED;
    if (!pair->lease)
        return PAIR_READY;
    const imported_lease_t *lease = lease_import(self, pair->lease);
    if (!lease)
        return PAIR_FAILED;
    if (!lease->number) {
        self->expired++;
        return PAIR_LEFT_OUT;
    }
    bool waiter = is_waiter(pair);
    pair->lease = (int64_t) lease->number;
    if (!waiter)
        return PAIR_READY;
    return waiter_keep(self, pair) ? PAIR_DEFERRED : PAIR_FAILED;
}

bool keys_page_write(migration_t *self, pairs_t *page) {
    size_t count = 0;
    for (size_t i = 0; i < page->count; i++) {
        pair_outcome_t outcome = pair_prepare(self, &page->items[i]);
        if (outcome == PAIR_FAILED)
            return false;
        if (outcome == PAIR_READY)
            page->items[count++] = page->items[i];
    }
    return pairs_write(self, page->items, count);
}

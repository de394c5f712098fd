/* import_etcd.c: the steps of `import --from-etcd` (see import_etcd.h). */
#include "cli/drax-cli/commands/import/import_etcd.h"

#include <assert.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "cli/drax-cli/cli.h"

#define OBSERVE_STEP_MS 100
#define SHOWN_KEY_BYTES 100u

/* ---- is etcd still in use? ----
 *
 * A higher revision does not show that, because leases go on expiring when all clients have
 * stopped. Nor does the same revision rule it out, because renewing a lease changes no key. */

typedef struct key_count {
    uint64_t revision;  /* that was imported */
    uint64_t permanent; /* keys without a lease */
} key_count_t;

static bool in_use_fail(migration_t *self, const char *sign) {
    return migration_fail(self, EXIT_NOT,
                          "etcd is still in use: %s during the import; stop its clients, or add "
                          "--allow-writes for a rehearsal",
                          sign);
}

static bool keys_count(migration_t *self, pairs_t *page, void *hint) {
    key_count_t *count = hint;
    for (size_t i = 0; i < page->count; i++) {
        slice_t key = page->items[i].key;
        char sign[2 * SHOWN_KEY_BYTES];
        count->permanent += !page->items[i].lease;
        if (page->items[i].modified <= count->revision)
            continue;
        snprintf(sign, sizeof sign, "the key '%.*s' was written",
                 (int) MIN_OF(key.size, SHOWN_KEY_BYTES), (const char *) key.data);
        return in_use_fail(self, sign);
    }
    return true;
}

static bool writes_check(migration_t *self, const key_count_t *before, const source_state_t *now) {
    key_count_t after = {.revision = before->revision};
    if (now->revision == before->revision)
        return true;
    return source_pages_visit(self, now, keys_count, &after) &&
           (after.permanent == before->permanent || in_use_fail(self, "a key was deleted"));
}

static bool renewals_check(migration_t *self) {
    char sign[SHOWN_KEY_BYTES];
    int64_t id;
    if (!leases_renewed_find(self, &id))
        return false;
    snprintf(sign, sizeof sign, "the lease 0x%" PRIx64 " was renewed", (uint64_t) id);
    return !id || in_use_fail(self, sign);
}

static bool observation_wait(migration_t *self) {
    uint64_t end_ms = self->progress.start_ms + self->settings->observe_ms, now_ms = clock_now_ms();
    if (now_ms < end_ms) {
        progress_wipe(&self->progress);
        fprintf(stderr, "checking for %.0f s more that no client uses etcd\n",
                (double) (end_ms - now_ms) / 1000);
    }
    while (clock_now_ms() < end_ms && leases_renew_due(self))
        (void) poll(NULL, 0, OBSERVE_STEP_MS);
    return self->code == EXIT_OK;
}

/* `now` becomes etcd's state at the end of the import. */
static bool unused_check(migration_t *self, const key_count_t *before, source_state_t *now) {
    if (self->settings->allow_writes)
        return source_state_read(self, now);
    return observation_wait(self) && renewals_check(self) && source_state_read(self, now) &&
           writes_check(self, before, now);
}

/* ---- the steps ---- */

/* Raises Drax's revision above etcd's. `revision` becomes Drax's. */
static bool revision_raise(migration_t *self, const source_state_t *source, uint64_t *revision) {
    drax_result_t *result;
    int error = drax_revision_raise(self->drax, source->revision + 1, NULL, &result);
    if (!migration_check(self, error, "raise the revision"))
        return false;
    *revision = drax_result_revision(result);
    drax_result_destroy(&result);
    return true;
}

static bool page_import(migration_t *self, pairs_t *page, void *count) {
    return keys_count(self, page, count) && keys_page_write(self, page);
}

static bool data_copy(migration_t *self, const source_state_t *source, key_count_t *count) {
    bool whole = !self->settings->prefix[0]; /* then also the leases that have no keys */
    if (!keys_begin(self) || (whole && !leases_import_all(self)) ||
        !source_pages_visit(self, source, page_import, count) || !keys_waiters_write(self))
        return false;
    return !self->refused ||
           migration_fail(self, EXIT_USAGE, "%" PRIu64 " keys cannot be imported", self->refused);
}

/* A client that comes back with one of etcd's revisions must be told to read everything again.
 * Without this, it would see an empty store at that revision, or miss deletions. */
static bool history_discard(migration_t *self, uint64_t revision) {
    int error = drax_compact(self->drax, revision, NULL, NULL);
    return error == DRAX_ERR_COMPACTED || migration_check(self, error, "compact the history");
}

static bool steps_run(migration_t *self, source_state_t *source) {
    source_state_t last;
    uint64_t revision = 0;
    if (!source_login(self) || !source_state_read(self, source) || !users_protection_check(self) ||
        !keys_target_check(self) || !revision_raise(self, source, &revision) || !users_copy(self))
        return false;
    key_count_t count = {.revision = source->revision};
    progress_begin(&self->progress, "imported", source->keys, self->settings->progress);
    return data_copy(self, source, &count) && unused_check(self, &count, &last) &&
           revision_raise(self, &last, &revision) && history_discard(self, revision) &&
           leases_renew_all(self) && keys_finish(self);
}

static void success_report(migration_t *self, const source_state_t *source) {
    size_t leases = 0;
    for (size_t i = 0; i < self->lease_count; i++)
        leases += self->leases[i]->number != 0;
    progress_end(&self->progress, self->written);
    fprintf(stderr,
            "imported %zu leases; etcd was at revision %" PRIu64 ", and Drax is at %" PRIu64 "\n",
            leases, source->revision, self->marker_index);
    if (self->expired)
        fprintf(stderr, "left out %" PRIu64 " keys whose leases had expired\n", self->expired);
    users_report(self);
    if (self->leases_owned && self->protected && leases)
        cli_fail(EXIT_OK, "warning: only administrators can use the leases if authentication is "
                          "enabled, because the upgrade of Drax was not finished");
    if (self->settings->allow_writes)
        cli_fail(EXIT_OK, "warning: what was written to etcd after that revision is not in Drax");
}

static void failure_report(migration_t *self) {
    assert(self->code != EXIT_OK); /* a step that returns false has called migration_fail */
    progress_wipe(&self->progress);
    cli_fail(self->code, "%s", self->failure);
    if (self->progress.verb) /* it has begun to write */
        cli_fail(self->code, "the import is unfinished; run it again before clients use Drax");
}

int migration_run(drax_t *drax, const migration_settings_t *settings) {
    migration_t self = {.settings = settings,
                        .drax = drax,
                        .access = {.drax = drax},
                        .etcd = grpc_new(&settings->etcd),
                        .options = drax_options_new(),
                        .renew_ms = UINT64_MAX};
    source_state_t source = {0};
    if (!self.etcd || !self.options)
        migration_out_of_memory(&self);
    if (!pages_prefix_range(settings->prefix, &self.start, &self.end))
        migration_fail(&self, EXIT_USAGE, "the prefix is longer than a key can be");
    if (self.code == EXIT_OK && steps_run(&self, &source))
        success_report(&self, &source);
    else
        failure_report(&self);
    if (drax_pending(drax) > 0) /* the client is broken, and its calls refer to the leases */
        exit(self.code);
    keys_free(&self);
    leases_free(&self);
    access_import_free(&self.access);
    free(self.token);
    grpc_destroy(&self.etcd);
    drax_options_destroy(&self.options);
    return self.code;
}

/* import_leases.c: gives each lease of etcd a lease in Drax, with etcd's id as its alias (see
 * import_etcd.h).
 *
 * A lease begins again with its full TTL, as it does when etcd restarts or elects a leader. */
#include <inttypes.h>
#include <search.h>
#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/base/clock.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/import/import_etcd.h"

#define MS_PER_S 1000u

static int lease_order(const void *a, const void *b) {
    int64_t left = ((const imported_lease_t *) a)->id, right = ((const imported_lease_t *) b)->id;
    return (left > right) - (left < right);
}

/* Takes over the lease that an earlier import has granted. DRAX_ERR_KEY_EXISTS: it is another. */
static int lease_adopt(const migration_t *self, const imported_lease_t *lease,
                       drax_result_t **out) {
    drax_result_t *found;
    int error = drax_lease_find(self->drax, lease->id, NULL, &found);
    if (error != 0)
        return error;
    uint64_t number = drax_result_lease(found);
    bool same =
        drax_result_alias(found) == lease->id &&
        drax_field_uint(drax_field_find(drax_result_map(found), "granted_ms")) == lease->ttl_ms;
    drax_result_destroy(&found);
    return same ? drax_lease_keepalive(self->drax, number, NULL, out) : DRAX_ERR_KEY_EXISTS;
}

/* As in etcd, the lease has no owner, so that its client can go on using it. */
static int lease_grant(migration_t *self, const imported_lease_t *lease, drax_result_t **out) {
    drax_options_alias_set(self->options, lease->id);
    drax_options_shared_set(self->options, !self->leases_owned);
    int error = drax_lease_grant(self->drax, lease->ttl_ms, self->options, out);
    drax_options_shared_set(self->options, false);
    if (error == DRAX_ERR_INVALID_ARGUMENT && !self->leases_owned) {
        error = drax_lease_grant(self->drax, lease->ttl_ms, self->options, out);
        self->leases_owned = error == 0;
    }
    drax_options_alias_set(self->options, 0);
    return error;
}

static bool lease_copy(migration_t *self, imported_lease_t *lease) {
    source_lease_t source;
    drax_result_t *result;
    if (!source_lease_read(self, lease->id, &source))
        return false;
    if (source.left_s < 0)
        return true;
    lease->ttl_ms = source.granted_s * MS_PER_S;
    lease->deadline_ms = clock_now_ms() + ((uint64_t) source.left_s + 1) * MS_PER_S;
    int error = lease_grant(self, lease, &result);
    if (error == DRAX_ERR_KEY_EXISTS)
        error = lease_adopt(self, lease, &result);
    if (error == DRAX_ERR_LEASE_NOT_FOUND) /* it has expired just now */
        error = lease_grant(self, lease, &result);
    if (error == DRAX_ERR_KEY_EXISTS)
        return migration_fail(self, EXIT_NOT,
                              "cannot import the lease 0x%" PRIx64
                              ", because another lease in Drax has that id",
                              (uint64_t) lease->id);
    if (!migration_check(self, error, "grant a lease"))
        return false;
    lease->number = drax_result_lease(result);
    drax_result_destroy(&result);
    renewal_schedule(self, lease);
    return true;
}

const imported_lease_t *lease_import(migration_t *self, int64_t id) {
    const imported_lease_t wanted = {.migration = self, .id = id};
    imported_lease_t *const *known = tfind(&wanted, &self->leases_by_id, lease_order);
    if (known)
        return *known;
    imported_lease_t *lease = malloc(sizeof *lease);
    if (lease)
        *lease = wanted;
    if (!lease || !ARRAY_RESERVE(self->leases, self->lease_capacity, self->lease_count + 1) ||
        !tsearch(lease, &self->leases_by_id, lease_order)) {
        free(lease);
        migration_out_of_memory(self);
        return NULL;
    }
    self->leases[self->lease_count++] = lease;
    return lease_copy(self, lease) && leases_renew_due(self) ? lease : NULL;
}

static bool lease_visit(migration_t *self, int64_t id) {
    return lease_import(self, id) != NULL;
}

bool leases_import_all(migration_t *self) {
    return source_leases_visit(self, lease_visit);
}

void leases_free(migration_t *self) {
    tdestroy(self->leases_by_id, free);
    free((void *) self->leases);
}

bool leases_renewed_find(migration_t *self, int64_t *id) {
    *id = 0;
    for (size_t i = 0; !*id && i < self->lease_count; i++) {
        const imported_lease_t *lease = self->leases[i];
        source_lease_t source = {.left_s = -1};
        uint64_t asked_ms = clock_now_ms();
        if (lease->number && !source_lease_read(self, lease->id, &source))
            return false;
        /* One more second allows for the rounding, and for the drift of etcd's clock. */
        if (source.left_s > 0 &&
            asked_ms + ((uint64_t) source.left_s - 1) * MS_PER_S > lease->deadline_ms)
            *id = lease->id;
        if (!leases_renew_due(self))
            return false;
    }
    return true;
}

/* import_renewals.c: keeps the imported leases alive in Drax until the import ends (see
 * import_etcd.h), because their clients are stopped. */
#include <assert.h>
#include <inttypes.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/import/import_etcd.h"

#define RENEWALS_PER_TTL 3u
#define POLL_MS 200u

void renewal_schedule(migration_t *self, imported_lease_t *lease) {
    lease->renew_ms = clock_now_ms() + lease->ttl_ms / RENEWALS_PER_TTL;
    self->renew_ms = MIN_OF(self->renew_ms, lease->renew_ms);
}

static void renewal_done(void *hint, int error, const char *detail, const drax_result_t *result) {
    imported_lease_t *lease = hint;
    (void) result;
    if (error != 0)
        migration_fail(lease->migration, cli_error_exit(error),
                       "cannot renew the lease 0x%" PRIx64 ": %s: %s", (uint64_t) lease->id,
                       drax_error_name(error), detail);
}

/* Renewals overlap, because one at a time could not keep many short leases alive. */
static int renewal_submit(migration_t *self, imported_lease_t *lease) {
    assert(lease->number);
    drax_request_t *request = drax_request_new("lease_keepalive", DRAX_READ);
    if (!request)
        return DRAX_ERR_NO_MEMORY;
    drax_request_uint_add(request, lease->number);
    renewal_schedule(self, lease);
    int error = drax_request_submit(self->drax, request, NULL, renewal_done, lease);
    while (error == DRAX_ERR_FULL && drax_poll(self->drax, POLL_MS) >= 0)
        error = drax_request_submit(self->drax, request, NULL, renewal_done, lease);
    drax_request_destroy(&request);
    return error;
}

/* Renews the leases whose time comes by `until_ms`. */
static bool leases_renew(migration_t *self, uint64_t until_ms) {
    int error = 0;
    self->renew_ms = UINT64_MAX;
    for (size_t i = 0; error == 0 && i < self->lease_count; i++) {
        imported_lease_t *lease = self->leases[i];
        if (lease->number && lease->renew_ms <= until_ms)
            error = renewal_submit(self, lease);
        else if (lease->number)
            self->renew_ms = MIN_OF(self->renew_ms, lease->renew_ms);
    }
    for (int polled = 0; polled >= 0 && drax_pending(self->drax) > 0;) {
        polled = drax_poll(self->drax, POLL_MS);
        error = polled < 0 ? polled : error;
    }
    return migration_check(self, error, "renew a lease") && self->code == EXIT_OK;
}

bool leases_renew_due(migration_t *self) {
    uint64_t now_ms = clock_now_ms();
    /* Renewing a little early keeps the passes over all leases rare. */
    return now_ms < self->renew_ms || leases_renew(self, now_ms + POLL_MS);
}

bool leases_renew_all(migration_t *self) {
    return leases_renew(self, UINT64_MAX);
}

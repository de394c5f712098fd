/* scrub.c: reads the whole state periodically, so that corruption on the disk is found while other
 * nodes still have the data.
 *
 * A pass reads a snapshot and discards it. LevelDB verifies the checksums of what it reads, and the
 * snapshot adds up all records, including the derived ones. During a pass LevelDB has to keep all
 * data that is overwritten. So a pass is spread over only minutes, and the pause until the next one
 * is long.
 *
 * Owns: when the state is read, and what is reported. Must not know: what a record is.
 */
#include <assert.h>

#include "actors/storage/internal.h"

#define SCRUB_FIRST_MS 3600000u /* after a start */
#define SCRUB_AGAIN_MS 604800000u
#define SCRUB_DAMAGED_MS 60000u /* unreadable data may have been overwritten by then */
#define SCRUB_STEP_MS 20u
#define SCRUB_BYTES 262144u /* per step */

void storage_scrub_close(storage_actor_t *self) {
    if (self->scrub.snapshot)
        state_snapshot_close(&self->scrub.snapshot);
    self->scrub.chunk = 0;
}

static int step(storage_actor_t *self, bool *last) {
    scrub_t *scrub = &self->scrub;
    payload_t *chunk;
    int rc = scrub->snapshot ? 0 : state_snapshot_open(self->state, &scrub->snapshot);
    if (rc)
        return rc;
    state_snapshot_check_derived(scrub->snapshot);
    rc = state_snapshot_read(scrub->snapshot, scrub->chunk, SCRUB_BYTES, &chunk, last);
    if (rc)
        return rc;
    payload_unref(&chunk);
    scrub->chunk++;
    return *last && !state_snapshot_sound(scrub->snapshot) ? DRAX_EUNSOUND : 0;
}

/* Checks the derived records, after a pass has found all replicated records to be correct. */
static void pass_finish(storage_actor_t *self) {
    assert(self->scrub.snapshot);
    if (!state_snapshot_derived_sound(self->scrub.snapshot)) {
        log_error(self->log, "this node's state is damaged: a derived record is stale or missing");
        self->fatal = storage_rebuild_order(self);
    } else if (self->damage.found == DAMAGE_UNREADABLE) {
        storage_state_repaired(self, "the whole state can be read again");
    }
}

static uint64_t pause_of(const storage_actor_t *self) {
    uint64_t pause_ms = self->options.scrub_ms ? self->options.scrub_ms : SCRUB_AGAIN_MS;
    bool soon = self->damage.found == DAMAGE_UNREADABLE && pause_ms > SCRUB_DAMAGED_MS;
    return soon ? SCRUB_DAMAGED_MS : pause_ms;
}

void storage_scrub_turn(storage_actor_t *self, uint64_t now_ms) {
    scrub_t *scrub = &self->scrub;
    uint64_t pause_ms = pause_of(self);
    if (scrub->at_ms > now_ms + pause_ms && !scrub->snapshot)
        scrub->at_ms = now_ms + pause_ms;
    if (!self->state || self->state_lost || self->stopping || now_ms < scrub->at_ms)
        return;
    if (!scrub->at_ms || !state_flushed(self->state)) {
        scrub->at_ms = now_ms + (pause_ms < SCRUB_FIRST_MS ? pause_ms : SCRUB_FIRST_MS);
        return;
    }
    bool last = false;
    int rc = step(self, &last);
    scrub->at_ms = now_ms + (rc || last ? pause_ms : SCRUB_STEP_MS);
    if (rc == DRAX_EUNSOUND || rc == DRAX_ECORRUPT || rc == DRAX_EIO)
        storage_damage_found(self, rc);
    else if (rc)
        log_error(self->log, "parts of the state cannot be read: %s", error_text(rc));
    else if (last)
        pass_finish(self);
    if (rc || last)
        storage_scrub_close(self);
}

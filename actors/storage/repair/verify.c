/* verify.c: the method `verify`, with which a client has this node's state checked, and compares it
 * with the states of the other members.
 *
 *   verify(0, index)       requests a pass of scrub.c, and returns the id of this check
 *   verify(check, index)   tells how far that check is
 *
 * A pass shows that the records match the digest. Members are seldom at the same log index, so both
 * forms also return the digest at `index`, if that is one of the last VERIFY_DIGESTS.
 *
 * Owns: those digests, and the ids of checks. Must not know: other members.
 */
#include <stdio.h>

#include "actors/storage/internal.h"
#include "broker/pack/map.h"

void storage_digest_keep(storage_actor_t *self) {
    recent_digests_t *recent = &self->digests;
    recent->values[state_applied(self->state) % VERIFY_DIGESTS] = state_digest(self->state);
    recent->count += recent->count < VERIFY_DIGESTS;
}

void storage_digests_reset(storage_actor_t *self) {
    self->digests.count = 0;
    storage_digest_keep(self);
}

static void digest_pack(const storage_actor_t *self, uint64_t index, buffer_t *out) {
    uint64_t applied = state_applied(self->state);
    if (index > applied || applied - index >= self->digests.count) {
        pack_nil(out);
        return;
    }
    char text[17];
    (void) snprintf(text, sizeof text, "%016llx",
                    (unsigned long long) self->digests.values[index % VERIFY_DIGESTS]);
    pack_str(out, text);
}

/* The ids of this actor's checks follow this number, so that they are not those of an earlier one,
 * whose seed may be smaller by only 1. */
static uint64_t ids_base(const storage_actor_t *self) {
    return self->options.seed * UINT64_C(0x9e3779b97f4a7c15) & LIMIT_INTEGER >> 1;
}

static const char *outcome_of(const storage_actor_t *self, uint64_t request) {
    const scrub_t *scrub = &self->scrub;
    if (storage_state_wanted(self) || self->damage.data_lost)
        return "damaged";
    if (request == 0 || request > scrub->requested)
        return "interrupted";
    if (request > scrub->ended)
        return "running";
    return request <= scrub->passed ? "passed" : "interrupted";
}

int storage_verify_answer(storage_actor_t *self, const request_t *request, buffer_t *out) {
    const scrub_t *scrub = &self->scrub;
    uint64_t check = request->check ? request->check : ids_base(self) + storage_scrub_request(self);
    uint64_t number = check - ids_base(self);
    rpc_success(out);
    map_t map = map_begin(out);
    map_uint(&map, "check", check);
    map_str(&map, "outcome", outcome_of(self, number));
    map_uint(&map, "keys", state_keys(self->state));
    /* Of an earlier check, if this one still waits for that. */
    map_uint(&map, "keys_read", scrub->snapshot ? state_snapshot_keys_read(scrub->snapshot) : 0);
    map_uint(&map, "repaired_s", self->damage.note.repaired_s);
    map_uint(&map, "applied", state_applied(self->state));
    digest_pack(self, request->log_index, map_entry(&map, "digest"));
    return 0;
}

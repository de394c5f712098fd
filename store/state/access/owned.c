/* owned.c: binds client ids to users. With authentication enabled, the name of a session includes
 * the user's id, so nobody can read another user's stored responses by guessing a client id. Such a
 * name is longer than any id that a client can choose (record.h).
 *
 * A request that was first sent before authentication was enabled, and is retried afterwards, must
 * still be applied only once. So it keeps its "bare" name, which has no user id. Only guests
 * (sender.h) store new requests under bare names, so without guests all have expired an hour later.
 */
#include <assert.h>

#include "store/state/internal.h"

/* Sets `*found` if a record with this prefix has a bare name. Shorter names sort first, so it is
 * enough to look at the first record. */
static int bare_look(state_t *self, uint8_t prefix, bool *found) {
    merge_t walk;
    state_walk_prefix(self, &walk, (slice_t){&prefix, 1});
    int rc = merge_seek(&walk, (slice_t){&prefix, 1});
    *found |=
        rc == 0 && walk.valid && walk.key.size > 1 && walk.key.data[1] <= LIMIT_CLIENT_ID_BYTES;
    merge_close(&walk);
    return rc;
}

/* Checks periodically whether any bare names are left, because after that requests need not look
 * for one. The time of this check does not change any outcome. */
static int bare_look_if_due(state_t *self) {
    bool found = false;
    if (self->meta.time_ms < self->bare_look_ms)
        return 0;
    int rc = bare_look(self, PREFIX_SESSION, &found);
    if (rc == 0)
        rc = bare_look(self, PREFIX_WAITING, &found);
    self->bare_look_ms = found ? self->meta.time_ms + SESSION_IDLE_MS / 16 : UINT64_MAX;
    return rc;
}

static slice_t name_make(slice_t client, uint64_t owner, uint8_t scratch[RECORD_CLIENT_BYTES]) {
    assert(client.size <= LIMIT_CLIENT_ID_BYTES);
    memset(scratch, 0, LIMIT_CLIENT_ID_BYTES);
    memcpy(scratch, client.data, client.size);
    scratch[LIMIT_CLIENT_ID_BYTES] = (uint8_t) client.size;
    be64_write(scratch + LIMIT_CLIENT_ID_BYTES + 1, owner);
    return (slice_t){scratch, RECORD_CLIENT_BYTES};
}

/* A guest may be retrying a request that it first sent as a user, while logins were still on. */
static int guest_name(state_t *self, request_t *request, uint8_t scratch[RECORD_CLIENT_BYTES]) {
    sender_t login = request->sender;
    login.guest = false;
    uint64_t owner = principals_id(&self->principals, &login);
    slice_t name = name_make(request->client, owner, scratch);
    bool known = false;
    int rc = owner ? session_knows(self, name, request->seq, &known) : 0;
    if (known)
        request->client = name;
    self->bare_look_ms = self->meta.time_ms + SESSION_IDLE_MS; /* there may be a bare name now */
    return rc;
}

int owned_name(state_t *self, request_t *request, uint8_t scratch[RECORD_CLIENT_BYTES]) {
    bool known = false;
    if (!self->meta.config.keyed)
        return 0;
    if (request->sender.guest)
        return guest_name(self, request, scratch);
    int rc = bare_look_if_due(self);
    if (rc == 0 && self->bare_look_ms != UINT64_MAX)
        rc = session_knows(self, request->client, request->seq, &known);
    if (rc || known)
        return rc;
    request->client = name_make(request->client, self->author->id, scratch);
    return 0;
}

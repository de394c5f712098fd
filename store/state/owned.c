/* owned.c: with keys on, a client's name belongs to its user: nobody gets at another's kept answers
 * by guessing it. Such a name is longer than any that a client can give itself (record.h).
 *
 * What was first sent before keys were on, and is sent again after it, must still count once: it
 * goes on under its bare name. Nothing new is kept there, so an hour later there are no bare names
 * left.
 */
#include "store/state/internal.h"

/* Is there a record of this kind under a bare name? Shorter names come first. */
static int bare_look(state_t *self, uint8_t prefix, bool *found) {
    merge_t walk;
    int rc = state_walk_prefix(self, &walk, (slice_t){&prefix, 1});
    if (rc)
        return rc;
    rc = merge_seek(&walk, (slice_t){&prefix, 1});
    *found |=
        rc == 0 && walk.valid && walk.key.size > 1 && walk.key.data[1] <= LIMIT_CLIENT_ID_BYTES;
    merge_close(&walk);
    return rc;
}

/* Saves looking for each request. When that is found out changes no outcome. */
static int bare_look_now_and_then(state_t *self) {
    bool found = false;
    if (self->meta.time_ms < self->bare_look_ms)
        return 0;
    int rc = bare_look(self, PREFIX_SESSION, &found);
    if (rc == 0)
        rc = bare_look(self, PREFIX_WAITING, &found);
    self->bare_look_ms = found ? self->meta.time_ms + SESSION_IDLE_MS / 16 : UINT64_MAX;
    return rc;
}

int owned_name(state_t *self, request_t *request, uint8_t scratch[RECORD_CLIENT_BYTES]) {
    bool known = false;
    if (!self->meta.config.keyed)
        return 0;
    int rc = bare_look_now_and_then(self);
    if (rc == 0 && self->bare_look_ms != UINT64_MAX)
        rc = session_knows(self, request->client, request->seq, &known);
    if (rc || known)
        return rc;
    memset(scratch, 0, LIMIT_CLIENT_ID_BYTES);
    memcpy(scratch, request->client.data, request->client.size);
    scratch[LIMIT_CLIENT_ID_BYTES] = (uint8_t) request->client.size;
    be64_write(scratch + LIMIT_CLIENT_ID_BYTES + 1, self->author->id);
    request->client = (slice_t){scratch, RECORD_CLIENT_BYTES};
    return 0;
}

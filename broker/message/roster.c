/* roster.c: writes and reads the list of users (grammar in roster.h). */
#include "broker/message/roster.h"

#include "broker/limits.h"

#define HEAD_BYTES 2u

void roster_add(buffer_t *out, const roster_user_t *user) {
    const uint8_t head[HEAD_BYTES] = {user->admin, (uint8_t) user->key_count};
    size_t start = batch_add_begin(out, user->id);
    buffer_append(out, head, sizeof head);
    buffer_append(out, user->keys, user->key_count * sizeof *user->keys);
    buffer_append(out, user->name.data, user->name.size);
    batch_add_end(out, start);
}

bool roster_next(batch_t *roster, roster_user_t *out) {
    slice_t bytes;
    if (batch_next(roster, &out->id, &bytes) != 1 || bytes.size < HEAD_BYTES)
        return false;
    out->admin = bytes.data[0] != 0;
    out->key_count = bytes.data[1];
    size_t name_at = HEAD_BYTES + out->key_count * sizeof *out->keys;
    if (bytes.size < name_at || bytes.size - name_at > LIMIT_USER_NAME_BYTES)
        return false;
    out->keys = (const curve_key_t *) (bytes.data + HEAD_BYTES);
    out->name = (slice_t){bytes.data + name_at, bytes.size - name_at};
    return true;
}

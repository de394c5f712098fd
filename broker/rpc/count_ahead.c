/* count_ahead.c: the command that announces a deletion (grammar in rpc.h). */
#include <string.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "broker/pack/unpack.h"
#include "broker/rpc/rpc.h"

#define COUNT_AHEAD_NAME "weigh" /* logs on disk contain this name, so it cannot change */

void count_ahead_write(buffer_t *out, const deletion_t *deletion) {
    pack_array(out, 2);
    pack_str(out, COUNT_AHEAD_NAME);
    if (deletion->lease)
        pack_uint(out, deletion->lease);
    else
        pack_bin(out, deletion->directory.data, deletion->directory.size);
}

static bool number_next(const unpack_t *in) {
    slice_t rest = in->rest;
    item_t item;
    return unpack_item(&rest, &item) == 0 && item.type == ITEM_UINT;
}

int count_ahead_open(deletion_t *out, slice_t command) {
    unpack_t in = unpack_begin(command);
    *out = (deletion_t){0};
    unpack_arity(&in, 2);
    slice_t name = unpack_str(&in);
    if (in.code || name.size != strlen(COUNT_AHEAD_NAME) ||
        memcmp(name.data, COUNT_AHEAD_NAME, name.size) != 0)
        return DRAX_EAGAIN;
    if (number_next(&in))
        out->lease = unpack_uint(&in, LIMIT_INTEGER);
    else
        out->directory = unpack_bin(&in);
    int rc = unpack_end(&in);
    return rc == 0 && out->directory.size > LIMIT_KEY_BYTES ? DRAX_EPROTO : rc;
}

/* count_ahead.c: the command that announces a deletion (grammar in rpc.h). */
#include <string.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "broker/pack/unpack.h"
#include "broker/rpc/rpc.h"

#define COUNT_AHEAD_NAME "weigh" /* logs on disk contain this name, so it cannot change */

bool request_deletion(const request_t *request, deletion_t *out) {
    if (request->method == METHOD_LEASE_REVOKE)
        *out = (deletion_t){.lease = request->lease, .by_alias = request->by_alias};
    else if (request->method == METHOD_DELETE_TREE)
        *out = (deletion_t){.directory = request->key};
    else if (request->method == METHOD_DELETE_RANGE && !request->single)
        *out = (deletion_t){.is_range = true, .start = request->key, .end = request->end};
    else
        return false;
    return true;
}

void count_ahead_write(buffer_t *out, const deletion_t *deletion) {
    pack_array(out, 2);
    pack_str(out, COUNT_AHEAD_NAME);
    if (deletion->by_alias) {
        pack_array(out, 1);
        pack_uint(out, deletion->lease);
    } else if (deletion->lease) {
        pack_uint(out, deletion->lease);
    } else if (deletion->is_range) {
        pack_array(out, 2);
        pack_bin(out, deletion->start.data, deletion->start.size);
        pack_bin(out, deletion->end.data, deletion->end.size);
    } else {
        pack_bin(out, deletion->directory.data, deletion->directory.size);
    }
}

static bool next_is(const unpack_t *in, item_type_t type) {
    slice_t rest = in->rest;
    item_t item;
    return unpack_item(&rest, &item) == 0 && item.type == type;
}

/* [alias] or [start, end]. */
static void list_read(unpack_t *in, deletion_t *out) {
    size_t count = unpack_array(in, 2);
    if (count == 1) {
        out->by_alias = true;
        out->lease = unpack_uint(in, UINT64_MAX);
    } else if (count == 2) {
        out->is_range = true;
        out->start = unpack_bin(in);
        out->end = unpack_bin(in);
    }
    if (!out->is_range && !out->lease)
        unpack_fail(in);
}

int count_ahead_open(deletion_t *out, slice_t command) {
    unpack_t in = unpack_begin(command);
    *out = (deletion_t){0};
    unpack_arity(&in, 2);
    slice_t name = unpack_str(&in);
    if (in.code || name.size != strlen(COUNT_AHEAD_NAME) ||
        memcmp(name.data, COUNT_AHEAD_NAME, name.size) != 0)
        return DRAX_EAGAIN;
    if (next_is(&in, ITEM_UINT)) {
        out->lease = unpack_uint(&in, LIMIT_INTEGER);
    } else if (next_is(&in, ITEM_ARRAY)) {
        list_read(&in, out);
    } else {
        out->directory = unpack_bin(&in);
    }
    bool too_long = out->directory.size > LIMIT_KEY_BYTES || out->start.size > LIMIT_KEY_BYTES ||
                    out->end.size > LIMIT_KEY_BYTES;
    int rc = unpack_end(&in);
    return rc == 0 && too_long ? DRAX_EPROTO : rc;
}

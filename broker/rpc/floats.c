/* floats.c: accepts whole floats in place of integers, as JavaScript clients send large numbers.
 *
 * Only the gateway does this, and passes on a request that has integers. So no float enters the
 * log, and nodes of earlier releases, which refuse floats, apply every command in the same way.
 */
#include "broker/limits.h"
#include "broker/pack/unpack.h"
#include "broker/rpc/rpc.h"

static bool is_whole_float(const item_t *item) {
    return item->type == ITEM_FLOAT && item->real >= 0 && item->real <= (double) LIMIT_INTEGER &&
           item->real == (double) (uint64_t) item->real;
}

/* Copies `payload` with its whole floats as integers. Returns false, and copies nothing, if there
 * are none. It looks at no more items than a valid message has. */
static bool floats_replace(slice_t payload, buffer_t *out) {
    slice_t rest = payload, uncopied = payload;
    for (size_t count = 0; count <= LIMIT_ELEMENTS; count++) {
        size_t before = uncopied.size - rest.size;
        item_t item;
        if (unpack_item(&rest, &item) != 0)
            break;
        if (!is_whole_float(&item))
            continue;
        buffer_append(out, uncopied.data, before);
        pack_uint(out, (uint64_t) item.real);
        uncopied = rest;
    }
    if (uncopied.size == payload.size)
        return false;
    buffer_append(out, uncopied.data, uncopied.size);
    return true;
}

int request_decode_floats(slice_t *payload, buffer_t *copy, request_t *out, rpc_error_t *error) {
    int rc = request_decode(*payload, out, error);
    if (rc == 0 || !floats_replace(*payload, copy))
        return rc;
    if (copy->failed) {
        *error = (rpc_error_t){RPC_UNAVAILABLE, "the node is out of memory", REASON_BUSY};
        return rc;
    }
    *payload = (slice_t){copy->data, copy->size};
    return request_decode(*payload, out, error);
}

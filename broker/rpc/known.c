/* known.c: gets whose value the gateway has already, on their way to storage and back.
 *
 *   query = [index] command       index: an integer, as which no command begins (sender.h)
 *   got = nil, {"key": key, "value": value | nil, "index": index, …}       in this order
 */
#include "broker/pack/unpack.h"
#include "broker/rpc/rpc.h"

void query_write(buffer_t *out, uint64_t known, slice_t command) {
    pack_uint(out, known);
    buffer_append(out, command.data, command.size);
}

int query_decode(slice_t query, request_t *out, rpc_error_t *error) {
    slice_t command = query;
    item_t first;
    bool knows = unpack_item(&command, &first) == 0 && first.type == ITEM_UINT;
    int rc = command_decode(knows ? command : query, out, error);
    out->known = knows ? first.number : 0;
    return rc;
}

/* The value of a map's next pair, and in `packed` all its bytes. */
static bool field_take(slice_t *rest, item_t *out, slice_t *packed) {
    if (unpack_item(rest, out) != 0)
        return false;
    const slice_t from = *rest;
    if (unpack_item(rest, out) != 0)
        return false;
    *packed = (slice_t){from.data, from.size - rest->size};
    return true;
}

bool rpc_got_read(slice_t outcome, rpc_got_t *out) {
    slice_t rest = outcome, packed, value;
    item_t error, result, key, bytes, index;
    if (unpack_item(&rest, &error) != 0 || error.type != ITEM_NIL ||
        unpack_item(&rest, &result) != 0 || result.type != ITEM_MAP ||
        !field_take(&rest, &key, &packed) || (key.type != ITEM_STR && key.type != ITEM_BIN) ||
        !field_take(&rest, &bytes, &value) || !field_take(&rest, &index, &packed) ||
        index.type != ITEM_UINT || index.number == 0)
        return false;
    size_t begin = (size_t) (value.data - outcome.data), end = begin + value.size;
    *out = (rpc_got_t){
        .key = key.bytes,
        .index = index.number,
        .left_out = bytes.type == ITEM_NIL,
        .parts = {{outcome.data, begin}, value, {outcome.data + end, outcome.size - end}}};
    return true;
}

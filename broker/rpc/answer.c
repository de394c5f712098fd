/* answer.c: codes, outcomes and responses; the directory rule.
 *
 *   response = [1, msgid, outcome]     outcome = error, result: two values, see rpc.h
 *   error = nil | [code, text] | [code, text, details]
 *   result = nil after an error, else a map
 */
#include <string.h>

#include "broker/limits.h"
#include "broker/pack/unpack.h"
#include "broker/rpc/internal.h"

const char *rpc_code_name(rpc_code_t code) {
    static const char *const names[RPC_CODE_END] = {
        [RPC_OK] = "OK",
        [RPC_KEY_NOT_FOUND] = "KEY_NOT_FOUND",
        [RPC_KEY_EXISTS] = "KEY_EXISTS",
        [RPC_KEY_MODIFIED] = "KEY_MODIFIED",
        [RPC_PREVIOUS_NOT_SPECIFIED] = "PREVIOUS_NOT_SPECIFIED",
        [RPC_CANNOT_LOCK] = "CANNOT_LOCK",
        [RPC_LOCK_LOST] = "LOCK_LOST",
        [RPC_LEASE_NOT_FOUND] = "LEASE_NOT_FOUND",
        [RPC_COMPACTED] = "COMPACTED",
        [RPC_INVALID_ARGUMENT] = "INVALID_ARGUMENT",
        [RPC_UNKNOWN_METHOD] = "UNKNOWN_METHOD",
        [RPC_TOO_LARGE] = "TOO_LARGE",
        [RPC_PERMISSION_DENIED] = "PERMISSION_DENIED",
        [RPC_UNAVAILABLE] = "UNAVAILABLE",
        [RPC_TIMEOUT] = "TIMEOUT",
    };
    return (unsigned) code < RPC_CODE_END ? names[code] : "UNKNOWN";
}

rpc_code_t rpc_outcome_code(slice_t outcome) {
    if (outcome.size && outcome.data[0] == 0xc0) /* nil, as nearly always */
        return RPC_OK;
    unpack_t in = unpack_begin(outcome);
    (void) unpack_array(&in, 3);
    slice_t name = unpack_str(&in);
    for (rpc_code_t code = RPC_KEY_NOT_FOUND; code < RPC_CODE_END; code++) {
        const char *known = rpc_code_name(code);
        if (name.size == strlen(known) && memcmp(name.data, known, name.size) == 0)
            return code;
    }
    return RPC_UNAVAILABLE; /* there was no memory for it */
}

void rpc_success(buffer_t *out) {
    pack_nil(out);
}

void rpc_failure(buffer_t *out, rpc_code_t code, const char *text) {
    pack_array(out, 2);
    pack_str(out, rpc_code_name(code));
    pack_str(out, text);
    pack_nil(out);
}

void rpc_failure_with(buffer_t *out, rpc_code_t code, const char *text, const char *name,
                      uint64_t number) {
    pack_array(out, 3);
    pack_str(out, rpc_code_name(code));
    pack_str(out, text);
    pack_map(out, 1);
    pack_str(out, name);
    pack_uint(out, number);
    pack_nil(out);
}

void rpc_failure_because(buffer_t *out, rpc_code_t code, rpc_reason_t reason, const char *text) {
    if (reason)
        rpc_failure_with(out, code, text, "reason", reason);
    else
        rpc_failure(out, code, text);
}

void rpc_compacted(buffer_t *out, uint64_t first) {
    rpc_failure_with(out, RPC_COMPACTED,
                     "the requested revision is older than the retained history", "compacted",
                     first);
}

void rpc_reason_remove(buffer_t *response, size_t outcome_at) {
    if (response->failed || outcome_at == response->size)
        return;
    slice_t rest = {response->data + outcome_at, response->size - outcome_at};
    item_t head, code, text, details, name;
    if (unpack_item(&rest, &head) != 0 || head.type != ITEM_ARRAY || head.count != 3 ||
        unpack_item(&rest, &code) != 0 || unpack_item(&rest, &text) != 0)
        return;
    size_t details_at = response->size - rest.size;
    if (unpack_item(&rest, &details) != 0 || unpack_item(&rest, &name) != 0 ||
        name.type != ITEM_STR || !rpc_name_is(name.bytes, "reason"))
        return;
    response->data[outcome_at]--; /* the size of the array is in its first byte */
    response->size = details_at;
    pack_nil(response);
}

void rpc_response(buffer_t *out, uint32_t msgid, slice_t outcome) {
    pack_array(out, 4);
    pack_uint(out, RPC_RESPONSE);
    pack_uint(out, msgid);
    buffer_append(out, outcome.data, outcome.size);
}

slice_t rpc_directory_prefix(slice_t directory, uint8_t *scratch) {
    size_t size = directory.size;
    if (size > 0 && directory.data[size - 1] == '/')
        size--;
    if (size == 0)
        return (slice_t){scratch, 0};
    memcpy(scratch, directory.data, size);
    scratch[size] = '/';
    return (slice_t){scratch, size + 1};
}

/* client.c: see client.h. */
#include "broker/rpc/client.h"

#include "broker/limits.h"
#include "broker/pack/unpack.h"

void rpc_request_begin(buffer_t *out, uint32_t msgid, method_t method, size_t count) {
    pack_array(out, 4);
    pack_uint(out, RPC_REQUEST);
    pack_uint(out, msgid);
    pack_str(out, method_name(method));
    pack_array(out, count);
}

bool rpc_response_read(rpc_response_t *out, slice_t message) {
    unpack_t in = unpack_begin(message);
    unpack_arity(&in, 4);
    uint64_t kind = unpack_uint(&in, RPC_NOTIFICATION);
    *out = (rpc_response_t){.msgid = (uint32_t) unpack_uint(&in, UINT32_MAX),
                            .text = slice_of_text("")};
    if (in.code || kind != RPC_RESPONSE)
        return false;
    out->code = rpc_outcome_code(in.rest);
    size_t error_parts = unpack_nil(&in) ? 0 : unpack_array(&in, LIMIT_ELEMENTS);
    if (error_parts >= 2) { /* [code, text] or [code, text, details] */
        (void) unpack_str(&in);
        slice_t text = unpack_str(&in);
        out->text = text.size ? text : out->text;
    }
    if (!in.code && (out->code == RPC_OK || error_parts >= 3))
        out->map = in.rest;
    return true;
}

bool rpc_response_is_transient(const rpc_response_t *self) {
    return self->code == RPC_UNAVAILABLE || self->code == RPC_TIMEOUT;
}

/* fallback.c: see fallback.h. Repeats a request without the options of cluster version 6. */
#include "cli/libdrax/fallback/fallback.h"

#include "cli/libdrax/fallback/add.h"
#include "cli/libdrax/fallback/encoded.h"

static bool is_new(slice_t name) {
    return encoded_is(name, "host") || encoded_is(name, "pid") || encoded_is(name, "heartbeat_ms");
}

/* A write keeps its seq. Returns false if the request has no new option. */
static bool repeat_plainly(call_t *call) {
    const encoded_t request = encoded_read(&call->request);
    size_t kept = 0;
    slice_t name, value;
    for (slice_t rest = request.options; encoded_option_next(&rest, &name, &value);)
        kept += !is_new(name);
    if (kept == request.option_count)
        return false;
    buffer_t plain = {0};
    buffer_append(&plain, request.head.data, request.head.size);
    pack_map(&plain, kept);
    for (slice_t rest = request.options; encoded_option_next(&rest, &name, &value);)
        if (!is_new(name))
            buffer_append(&plain, name.data, name.size + value.size);
    buffer_free(&call->request);
    call->request = plain;
    call->continues = NULL;
    bool continues = call_continue(call);
    call->continued = 0; /* it is still one request, which does not depend on an earlier result */
    return continues;
}

bool fallback_continues(drax_t *client, call_t *call) {
    if (call->error != DRAX_ERR_INVALID_ARGUMENT && call->error != DRAX_ERR_UNKNOWN_METHOD)
        return false;
    const slice_t method = encoded_read(&call->request).method;
    if (encoded_is(method, "add"))
        return add_answered(client, call);
    if (encoded_is(method, "txn"))
        return add_txn_answered(client, call);
    return encoded_is(method, "lock") && call->error == DRAX_ERR_INVALID_ARGUMENT &&
           repeat_plainly(call);
}

/* holder.c: finds out who holds a lock.
 *
 * A locked key has a lease, but so may an ordinary key, and `get` does not tell them apart. A fence
 * does. So one call makes up to three requests:
 *
 *  1. get: if the key has no lease, the lock is free.
 *  2. An empty transaction that is fenced with that lease: if it succeeds, the key was locked.
 *  3. get: if the key still has that lease, it is an ordinary one. If it has another lease, the
 *     lock has been passed on in the meantime.
 */
#include "broker/pack/map.h"
#include "cli/libdrax/client.h"

enum { STEP_GET, STEP_FENCE, STEP_GET_AGAIN };

static void key_pack(call_t *call) {
    size_t size;
    const void *key = drax_result_key(call->earlier, &size);
    pack_key(&call->request, key, size);
}

static bool fence_ask(call_t *call) {
    const size_t lists = 3; /* compares, then, else */
    call->earlier = call->result;
    call->result = NULL;
    buffer_reset(&call->request);
    call_head_pack(&call->request, call->msgid, "txn", lists + 1);
    for (size_t i = 0; i < lists; i++)
        pack_array(&call->request, 0);
    map_t options = map_begin(&call->request);
    pack_array(map_entry(&options, "fence"), 2);
    key_pack(call);
    pack_uint(&call->request, drax_result_lease(call->earlier));
    return call_continue(call);
}

static bool get_ask(call_t *call) {
    buffer_reset(&call->request);
    call_head_pack(&call->request, call->msgid, "get", 1);
    key_pack(call);
    return call_continue(call);
}

static bool holder_continues(drax_t *client, call_t *call) {
    (void) client;
    uint64_t lease = drax_result_lease(call->result);
    if (call->continued == STEP_FENCE && call->error == DRAX_ERR_LOCK_LOST)
        return get_ask(call);
    if (call->error != 0)
        return false;
    if (call->continued == STEP_GET && lease != 0)
        return fence_ask(call);
    if (call->continued == STEP_FENCE) {
        drax_result_destroy(&call->result);
        call->result = call->earlier;
        call->earlier = NULL;
    } else if (lease == 0 || lease == drax_result_lease(call->earlier)) {
        call_overrule(call, DRAX_ERR_KEY_NOT_FOUND, "nobody holds the lock");
    }
    return false;
}

static call_spec_t holder_spec(const void *key, size_t key_size, const drax_options_t *options) {
    return (call_spec_t){.method = "get",
                         .kind = CALL_READ,
                         .options = options,
                         .param_count = 1,
                         .params = {{PARAM_KEY, {key, key_size}, 0}},
                         .continues = holder_continues};
}

int drax_lock_holder(drax_t *self, const void *key, size_t key_size, const drax_options_t *options,
                     drax_result_t **out) {
    const call_spec_t spec = holder_spec(key, key_size, options);
    return client_call(self, &spec, out);
}

int drax_lock_holder_submit(drax_t *self, const void *key, size_t key_size,
                            const drax_options_t *options, drax_done_fn *done, void *arg) {
    const call_spec_t spec = holder_spec(key, key_size, options);
    return client_submit(self, &spec, done, arg);
}

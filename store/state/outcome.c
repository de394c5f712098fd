/* outcome.c: how what a command came to is told. */
#include "store/state/internal.h"

/* The one sentence of each refusal: an answer given again must be the first one to the byte. */
static const char *refusal_text(rpc_code_t code) {
    switch (code) {
    case RPC_KEY_NOT_FOUND:
        return "there is no such key";
    case RPC_KEY_EXISTS:
        return "the key exists already";
    case RPC_KEY_MODIFIED:
        return "the key's index is another one";
    case RPC_PREVIOUS_NOT_SPECIFIED:
        return "atomic_delete needs the index of the key";
    case RPC_CANNOT_LOCK:
        return "the lock is held";
    case RPC_INVALID_ARGUMENT:
        return "the key of a held lock lives as long as the lock";
    case RPC_LOCK_LOST:
        return "the lock is not held under this token";
    case RPC_LEASE_NOT_FOUND:
        return "there is no such lease";
    case RPC_TOO_LARGE:
        return "there are too many keys on this lease";
    case RPC_PERMISSION_DENIED:
        return "the user may not have this lock any more";
    default:
        return "refused";
    }
}

static void field_write(buffer_t *out, const char *name, uint64_t value) {
    pack_str(out, name);
    pack_uint(out, value);
}

void outcome_write(const outcome_t *self, const request_t *request, buffer_t *out) {
    if (self->code) {
        rpc_failure(out, self->code, self->text ? self->text : refusal_text(self->code));
        return;
    }
    rpc_success(out);
    switch (request->method) {
    case METHOD_ATOMIC_PUT:
        pack_map(out, 4);
        pack_str(out, "key");
        pack_key(out, request->key.data, request->key.size);
        pack_str(out, "value");
        pack_bin(out, request->value.data, request->value.size);
        field_write(out, "index", self->index);
        break;
    case METHOD_PUT:
        pack_map(out, 2);
        field_write(out, "index", self->index);
        break;
    case METHOD_LEASE_GRANT:
    case METHOD_LEASE_KEEPALIVE:
        pack_map(out, 2);
        field_write(out, "lease", self->index);
        field_write(out, "ttl_ms", self->number);
        return;
    case METHOD_LOCK:
        pack_map(out, 3);
        field_write(out, "token", self->index);
        field_write(out, "lease", self->index);
        break;
    case METHOD_DELETE_TREE:
        pack_map(out, 2);
        field_write(out, "deleted", self->number);
        break;
    default:
        pack_map(out, 1);
    }
    field_write(out, "revision", self->revision);
}

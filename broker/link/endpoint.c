#include "broker/link/endpoint.h"

#include <assert.h>
#include <stdio.h>

void endpoint_ipc(char out[ENDPOINT_BYTES], actor_t actor) {
    int length = snprintf(out, ENDPOINT_BYTES, "ipc://run/%s.ipc", actor_name(actor));
    assert(length > 0 && (size_t) length < ENDPOINT_BYTES);
}

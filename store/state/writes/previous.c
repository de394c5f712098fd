/* previous.c: the option `previous` of put and delete_range, which returns the pairs that the write
 * replaces or deletes.
 *
 * Invariant: the pairs are read, and the size of the response is checked, before anything is
 * changed. So a refusal needs no rollback.
 */
#include <assert.h>

#include "broker/error.h"
#include "store/state/reads/page.h"
#include "store/state/write.h"

#define RESULT_BYTES 64u /* at most, of a result without its pairs */

/* Packs the pair that a put replaces, or nil. */
static int replaced_pack(state_t *self, const request_t *request, buffer_t *out) {
    user_t user;
    int rc = user_load(self, request->key, &user);
    if (rc == 0 && user.exists)
        pair_pack(out, request->key, &user.record, PAIR_VALUE | PAIR_FULL);
    else
        pack_nil(out);
    return rc;
}

/* Packs the array of the pairs that a delete_range deletes, unless they are `*too_large`. */
static int deleted_pack(state_t *self, const request_t *request, buffer_t *out, bool *too_large) {
    const request_t range = {.method = METHOD_RANGE,
                             .key = request->key,
                             .end = request->end,
                             .single = request->single,
                             .full = true,
                             .whole = true,
                             .uncounted = true};
    page_t page = page_begin(self, &range);
    uint64_t count;
    int rc = range_page_fill(self, &range, &page, &count);
    *too_large = page_too_large(&page);
    if (rc || *too_large)
        return rc;
    page_pack(&page, out);
    return 0;
}

static void result_write(const request_t *request, const outcome_t *outcome,
                         const buffer_t *previous, buffer_t *out) {
    bool put = request->method == METHOD_PUT;
    rpc_success(out);
    map_t map = map_begin(out);
    map_uint(&map, put ? "index" : "deleted", put ? outcome->index : outcome->number);
    buffer_append(map_entry(&map, "previous"), previous->data, previous->size);
    map_uint(&map, "revision", outcome->revision);
}

/* Whether the response can be stored for a retry. A transaction checks its own response. */
static bool result_storable(state_t *self, const request_t *request, const buffer_t *previous) {
    return !request->client.size || !state_bounded(self) ||
           previous->size + RESULT_BYTES <= USAGE_SMALL_ANSWER_BYTES ||
           usage_answer_fits(self, request->client);
}

int previous_apply(state_t *self, write_handler_t *handler, const request_t *request,
                   outcome_t *out, buffer_t *answer) {
    assert(request->method == METHOD_PUT || request->method == METHOD_DELETE_RANGE);
    const uint64_t digest = self->meta.digest;
    buffer_t previous = {0};
    bool too_large = false;
    int rc = request->method == METHOD_PUT ? replaced_pack(self, request, &previous)
                                           : deleted_pack(self, request, &previous, &too_large);
    if (rc == 0 && previous.failed)
        rc = DRAX_ENOMEM;
    if (rc == 0 && too_large) {
        rpc_failure(answer, RPC_TOO_LARGE, PAGE_TOO_LARGE_TEXT);
        *out = (outcome_t){.code = RPC_TOO_LARGE, .written = true};
    } else if (rc == 0 && !result_storable(self, request, &previous)) {
        *out = (outcome_t){.code = RPC_UNAVAILABLE,
                           .reason = REASON_NOT_STORABLE,
                           .text = "too many large responses are stored for this user's retries; "
                                   "send the write without the option previous"};
    } else if (rc == 0) {
        rc = handler(self, request, out);
    }
    assert(rc || out->code == RPC_OK || self->meta.digest == digest);
    if (rc == 0 && out->code == RPC_OK) {
        result_write(request, out, &previous, answer);
        out->written = true;
    }
    buffer_free(&previous);
    return rc;
}

/* call.c: requests encoded, and the rules for sending one again.
 *
 *   request = [0, msgid, method, [param..., {options}?]]
 */
#include "cli/libdrax/call.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/limits.h"
#include "cli/libdrax/options.h"

static bool describes_node(const call_spec_t *spec) {
    return strcmp(spec->method, "ping") == 0 || strcmp(spec->method, "status") == 0 ||
           strcmp(spec->method, "metrics") == 0 || strcmp(spec->method, "key_reload") == 0;
}

static bool needs_majority(const call_spec_t *spec) {
    return !(spec->options && spec->options->stale) && !describes_node(spec) &&
           strcmp(spec->method, "watch_progress") != 0;
}

int call_new(call_t **out, const call_spec_t *spec, uint32_t msgid, const client_id_t *client,
             uint64_t seq) {
    *out = NULL;
    size_t size = 0;
    for (size_t i = 0; !spec->packed.data && i < spec->param_count; i++) {
        if (!spec->params[i].bytes.data && spec->params[i].bytes.size > 0)
            return DRAX_ERR_USAGE;
        /* Each alone, so that the sum cannot overflow. A server may drop the connection for more.
         */
        if (spec->params[i].bytes.size > LIMIT_REQUEST_MAX_BYTES)
            return DRAX_ERR_TOO_LARGE;
        size += spec->params[i].bytes.size;
    }
    if (size > LIMIT_REQUEST_MAX_BYTES || spec->packed.size > LIMIT_REQUEST_MAX_BYTES)
        return DRAX_ERR_TOO_LARGE;
    call_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ERR_NO_MEMORY;
    self->kind = spec->kind;
    self->of_lock = spec->of_lock;
    self->needs_majority = needs_majority(spec);
    self->describes_node = describes_node(spec);
    self->given_only = (describes_node(spec) && !spec->any_member) ||
                       (spec->options && spec->options->no_discovery);
    self->continues = spec->continues;
    self->msgid = msgid;
    self->seq = spec->session ? 0 : seq;
    uint64_t spare_ms = UINT64_MAX / 2 - CLIENT_ATTEMPT_MS; /* so that times can be added to it */
    self->attempt_ms =
        CLIENT_ATTEMPT_MS + (spec->patience_ms < spare_ms ? spec->patience_ms : spare_ms);
    bool options = spec->kind == CALL_WRITE || options_any(spec->options);
    call_head_pack(&self->request, msgid, spec->method, spec->param_count + options);
    if (spec->packed.data)
        buffer_append(&self->request, spec->packed.data, spec->packed.size);
    for (size_t i = 0; !spec->packed.data && i < spec->param_count; i++)
        call_param_pack(&self->request, &spec->params[i]);
    if (options) {
        map_t map = map_begin(&self->request);
        options_pack(&map, spec->options);
        if (spec->kind == CALL_WRITE) {
            pack_bin(map_entry(&map, "client"), client->bytes, sizeof client->bytes);
            map_uint(&map, "seq", seq);
        }
    }
    int error = self->request.failed                           ? DRAX_ERR_NO_MEMORY
                : self->request.size > LIMIT_REQUEST_MAX_BYTES ? DRAX_ERR_TOO_LARGE
                                                               : 0;
    if (error != 0)
        call_destroy(&self);
    *out = self;
    return error;
}

void call_head_pack(buffer_t *out, uint32_t msgid, const char *method, size_t count) {
    pack_array(out, 4);
    pack_uint(out, 0);
    pack_uint(out, msgid);
    pack_str(out, method);
    pack_array(out, count);
}

param_t call_end_param(const void *end, size_t size) {
    if (!end && size == SIZE_MAX)
        return (param_t){PARAM_FALSE, {NULL, 0}, 0};
    return (param_t){PARAM_KEY, {end, size}, 0};
}

void call_param_pack(buffer_t *out, const param_t *param) {
    switch (param->kind) {
    case PARAM_KEY:
    case PARAM_TEXT:
        pack_key(out, param->bytes.data, param->bytes.size);
        break;
    case PARAM_VALUE:
        pack_bin(out, param->bytes.data, param->bytes.size);
        break;
    case PARAM_FALSE:
        pack_bool(out, false);
        break;
    case PARAM_NUMBER:
        if (param->number == 0)
            pack_nil(out);
        else
            pack_uint(out, param->number);
        break;
    }
}

void call_destroy(call_t **self) {
    call_t *call = *self;
    *self = NULL;
    if (!call)
        return;
    buffer_free(&call->request);
    buffer_free(&call->original);
    drax_result_destroy(&call->result);
    drax_result_destroy(&call->earlier);
    free(call);
}

void call_finish(call_t *self, int error, const char *detail, drax_result_t *result) {
    assert(self->state != CALL_DONE);
    self->state = CALL_DONE;
    self->on = NULL;
    self->error = error;
    self->result = result;
    if (error == 0)
        self->detail[0] = '\0';
    else if (detail && detail[0])
        snprintf(self->detail, sizeof self->detail, "%s", detail);
    else if (!self->detail[0])
        snprintf(self->detail, sizeof self->detail, "%s", drax_error_text(error));
    bool open = error == DRAX_ERR_TIMEOUT || error == DRAX_ERR_INTERRUPTED;
    size_t size = strlen(self->detail);
    if (open && self->kind != CALL_READ && self->first_sent_ms != 0)
        snprintf(self->detail + size, sizeof self->detail - size, "; outcome unknown");
}

bool call_continue(call_t *self) {
    assert(self->state == CALL_DONE);
    drax_result_destroy(&self->result);
    self->state = CALL_WAITING;
    self->continued++;
    self->refusal = 0;
    self->detail[0] = '\0';
    if (self->request.failed)
        call_finish(self, DRAX_ERR_NO_MEMORY, NULL, NULL);
    return self->state == CALL_WAITING;
}

void call_overrule(call_t *self, int error, const char *detail) {
    assert(self->state == CALL_DONE && error != 0);
    drax_result_destroy(&self->result);
    self->state = CALL_WAITING;
    call_finish(self, error, detail, NULL);
}

void call_lost(call_t *self, uint64_t now_ms) {
    assert(self->state == CALL_SENT);
    if (self->kind == CALL_ADMIN) {
        call_finish(self, DRAX_ERR_TIMEOUT, "the connection was lost before the answer", NULL);
        return;
    }
    self->unknown = true;
    self->refusal = 0;
    self->state = CALL_WAITING;
    self->on = NULL;
    self->due_ms = now_ms;
}

void call_refused(call_t *self, int error, const char *detail, uint64_t now_ms) {
    assert(self->state == CALL_SENT);
    uint64_t attempt_ms = now_ms - self->sent_ms;
    if (attempt_ms < CLIENT_ATTEMPT_MIN_MS)
        attempt_ms = CLIENT_ATTEMPT_MIN_MS;
    if (attempt_ms > CLIENT_ATTEMPT_MS)
        attempt_ms = CLIENT_ATTEMPT_MS; /* a lock was waited for */
    unsigned shift = self->retries < 8 ? self->retries : 8;
    uint64_t pause_ms = (uint64_t) CLIENT_RETRY_MIN_MS << shift;
    if (pause_ms > CLIENT_RETRY_MAX_MS)
        pause_ms = CLIENT_RETRY_MAX_MS;
    self->retries++;
    self->unknown = self->unknown || error == DRAX_ERR_TIMEOUT;
    self->refusal = error;
    self->state = CALL_WAITING;
    self->on = NULL;
    self->due_ms = now_ms + pause_ms;
    snprintf(self->detail, sizeof self->detail, "%s", detail);
    bool again = self->kind != CALL_ADMIN || error == DRAX_ERR_UNAVAILABLE;
    if (!again || self->due_ms + attempt_ms >= self->deadline_ms)
        call_expire(self, detail);
}

void call_deny(call_t *self, const char *detail) {
    bool effect = self->kind != CALL_READ && self->unknown;
    call_finish(self, effect ? DRAX_ERR_TIMEOUT : DRAX_ERR_PERMISSION_DENIED, detail, NULL);
}

void call_expire(call_t *self, const char *detail) {
    bool effect = self->kind != CALL_READ && self->unknown;
    bool timeout = self->state == CALL_SENT || effect || self->refusal == DRAX_ERR_TIMEOUT;
    call_finish(self, timeout ? DRAX_ERR_TIMEOUT : DRAX_ERR_UNAVAILABLE, detail, NULL);
}

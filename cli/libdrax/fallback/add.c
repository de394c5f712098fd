/* add.c: see add.h. */
#include "cli/libdrax/fallback/add.h"

#include <stdckdint.h>
#include <stdlib.h>

#include "broker/base/clock.h"
#include "broker/base/decimal.h"
#include "broker/base/minmax.h"
#include "broker/pack/map.h"
#include "cli/libdrax/client.h"
#include "cli/libdrax/fallback/encoded.h"
#include "cli/libdrax/result.h"

enum { ADD_KEY, ADD_AMOUNT, ADD_PARAMS };
enum { TXN_COMPARES, TXN_THEN, TXN_ELSE };

static bool get_answered(drax_t *client, call_t *call);
static bool swap_answered(drax_t *client, call_t *call);

/* ---- requests ---- */

static void value_copy(buffer_t *out, slice_t value) {
    buffer_append(out, value.data, value.size);
}

static void option_copy(map_t *options, const encoded_t *add, const char *name) {
    const slice_t value = encoded_option(add, name);
    if (value.size > 0)
        value_copy(map_entry(options, name), value);
}

static bool get_ask(call_t *call) {
    buffer_reset(&call->request);
    call_head_pack(&call->request, call->msgid, "get", 1);
    value_copy(&call->request, encoded_read(&call->original).params[ADD_KEY]);
    call->continues = get_answered;
    return call_continue(call);
}

static void operation_begin(buffer_t *out, const char *method, size_t count, slice_t key) {
    pack_array(out, 2);
    pack_str(out, method);
    pack_array(out, count);
    value_copy(out, key);
}

/* `old` is the result of the get, or NULL if the key is missing. */
static void put_pack(buffer_t *out, const encoded_t *add, const drax_result_t *old, int64_t sum) {
    char digits[DECIMAL_BYTES];
    const slice_t text = decimal_write(sum, digits);
    operation_begin(out, "put", 3, add->params[ADD_KEY]);
    pack_bin(out, text.data, text.size);
    map_t options = map_begin(out);
    if (old) /* as in 0.9.0, a permanent counter stays permanent */
        map_bool(&options, "keep_lease", true);
    else
        option_copy(&options, add, "ttl_ms");
}

/* The transaction ends with a get, whose result has the fields of an add's. */
static bool swap_ask(call_t *call, const encoded_t *add, int64_t sum) {
    const size_t lists = 3; /* compares, then, else */
    buffer_t *out = &call->request;
    buffer_reset(out);
    call_head_pack(out, call->msgid, "txn", lists + 1);
    pack_array(out, 1);
    pack_array(out, 4);
    value_copy(out, add->params[ADD_KEY]);
    pack_str(out, "index");
    pack_str(out, "=");
    pack_uint(out, drax_result_index(call->result));
    pack_array(out, 2);
    put_pack(out, add, call->result, sum);
    operation_begin(out, "get", 1, add->params[ADD_KEY]);
    pack_array(out, 0);
    map_t options = map_begin(out);
    option_copy(&options, add, "fence");
    option_copy(&options, add, "client");
    map_uint(&options, "seq", call->seq);
    call->continues = swap_answered;
    return call_continue(call);
}

/* ---- answers ---- */

/* Ends the call without a stored answer for its seq, so an unanswered attempt may be applied. */
static bool refuse(call_t *call, int error, const char *detail) {
    call_overrule(call, call->unknown ? DRAX_ERR_TIMEOUT : error, detail);
    return false;
}

static bool conflict_retry(call_t *call) {
    const unsigned conflicts = call->continued / 2;
    const uint32_t pause_max_ms = 1u << MIN_OF(conflicts, CLIENT_CONFLICT_DOUBLINGS);
    call->due_ms = clock_now_ms() + arc4random_uniform(pause_max_ms);
    if (call->unhurried_ms) /* the caller has chosen no timeout */
        call->deadline_ms = MAX_OF(call->deadline_ms, call->first_sent_ms + CLIENT_CONFLICTS_MS);
    if (call->due_ms + CLIENT_ATTEMPT_MIN_MS >= call->deadline_ms)
        return refuse(call, DRAX_ERR_UNAVAILABLE,
                      "nothing was added, because other clients changed the key during every "
                      "attempt; drax-cli upgrade finish ends these conflicts");
    return get_ask(call);
}

static bool get_answered(drax_t *client, call_t *call) {
    if (call->error != 0 && call->error != DRAX_ERR_KEY_NOT_FOUND)
        return false;
    const encoded_t add = encoded_read(&call->original);
    slice_t value;
    int64_t amount, sum = 0;
    value.data = drax_result_value(call->result, &value.size);
    if (!decimal_parse(encoded_bytes(add.params[ADD_AMOUNT]), &amount))
        return refuse(call, DRAX_ERR_INVALID_ARGUMENT, "the amount is not a 64-bit integer");
    if (call->result && !decimal_parse(value, &sum))
        return refuse(call, DRAX_ERR_INVALID_ARGUMENT, "the key's value is not a 64-bit integer");
    if (ckd_add(&sum, sum, amount))
        return refuse(call, DRAX_ERR_INVALID_ARGUMENT, "the sum would not fit in 64 bits");
    if (call->seq == 0 && !client_call_renumber(client, call))
        return conflict_retry(call);
    return swap_ask(call, &add, sum);
}

static bool swap_answered(drax_t *client, call_t *call) {
    if (call->error == DRAX_ERR_INVALID_ARGUMENT && call->unknown) /* the add may have its seq */
        return refuse(call, call->error, "the cluster was upgraded during the call");
    if (call->error != 0)
        return false;
    if (drax_result_succeeded(call->result)) {
        const drax_field_t *results = drax_field_find(drax_result_map(call->result), "results");
        result_narrow(call->result, drax_field_at(results, 1));
        return false;
    }
    call->unknown = false; /* this answer is stored, so nothing else can be applied under its seq */
    (void) client_call_renumber(client, call);
    return conflict_retry(call);
}

static bool is_valid(const encoded_t *add) {
    size_t known = 0;
    slice_t name, value;
    for (slice_t rest = add->options; encoded_option_next(&rest, &name, &value);)
        known += encoded_is(name, "ttl_ms") || encoded_is(name, "fence") ||
                 encoded_is(name, "client") || encoded_is(name, "seq");
    return add->param_count == ADD_PARAMS && known == add->option_count;
}

/* `operations` is an array of [method, params]. The recursion ends, because encoded_take refuses a
 * value that is nested more deeply than a transaction may be. */
static bool has_add(slice_t operations) {
    for (slice_t rest = encoded_items(operations); rest.size > 0;) {
        slice_t operation = encoded_items(encoded_take(&rest));
        const slice_t method = encoded_take(&operation);
        if (encoded_is(method, "add"))
            return true;
        if (!encoded_is(method, "txn"))
            continue;
        slice_t lists = encoded_items(encoded_take(&operation));
        (void) encoded_take(&lists); /* the compares */
        const slice_t then = encoded_take(&lists), otherwise = encoded_take(&lists);
        if (has_add(then) || has_add(otherwise))
            return true;
    }
    return false;
}

bool add_txn_answered(drax_t *client, call_t *call) {
    (void) client;
    if (!call->unknown)
        return false;
    const encoded_t txn = encoded_read(&call->request);
    if (has_add(txn.params[TXN_THEN]) || has_add(txn.params[TXN_ELSE]))
        call_overrule(call, DRAX_ERR_TIMEOUT, NULL);
    return false;
}

bool add_answered(drax_t *client, call_t *call) {
    (void) client;
    if (call->error != DRAX_ERR_UNKNOWN_METHOD || call->kind != CALL_WRITE)
        return false;
    const encoded_t add = encoded_read(&call->request);
    if (!is_valid(&add))
        return refuse(call, DRAX_ERR_INVALID_ARGUMENT,
                      "add takes a key, an amount, and the options ttl_ms and fence");
    call->original = call->request;
    call->request = (buffer_t){0};
    return get_ask(call);
}

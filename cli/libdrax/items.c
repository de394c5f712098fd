/* items.c: requests as flat arrays (drax_item_t), for languages in which a call into C is
 * expensive. Each function here does in one call what others of drax.h do in many. */
#include <string.h>

#include "cli/libdrax/client.h"

/* How many items lie directly in this one. */
static uint64_t item_children(const drax_item_t *self) {
    if (self->kind == DRAX_FIELD_MAP)
        return 2 * self->number;
    return self->kind == DRAX_FIELD_ARRAY ? self->number : 0;
}

static const struct {
    const char *name;
    void (*flag_set)(drax_options_t *, bool);
    void (*number_set)(drax_options_t *, uint64_t);
} plain_options[] = {
    {"all_pages", .flag_set = drax_options_all_pages_set},
    {"count", .flag_set = drax_options_count_set},
    {"count_only", .flag_set = drax_options_count_only_set},
    {"from", .number_set = drax_options_from_set},
    {"full", .flag_set = drax_options_full_set},
    {"keep_lease", .flag_set = drax_options_keep_lease_set},
    {"keep_value", .flag_set = drax_options_keep_value_set},
    {"keys_only", .flag_set = drax_options_keys_only_set},
    {"lease", .number_set = drax_options_lease_set},
    {"limit", .number_set = drax_options_limit_set},
    {"pairs", .flag_set = drax_options_pairs_set},
    {"previous", .flag_set = drax_options_previous_set},
    {"reverse", .flag_set = drax_options_reverse_set},
    {"revision", .number_set = drax_options_revision_set},
    {"shallow", .flag_set = drax_options_shallow_set},
    {"stale", .flag_set = drax_options_stale_set},
    {"timeout_ms", .number_set = drax_options_timeout_set},
    {"ttl_ms", .number_set = drax_options_ttl_set},
    {"view", .number_set = drax_options_view_set},
    {"with_keys", .flag_set = drax_options_with_keys_set},
};

static bool item_is(const drax_item_t *self, const char *text) {
    return self->kind == DRAX_FIELD_BYTES && self->number == strlen(text) &&
           memcmp(self->bytes, text, self->number) == 0;
}

static int option_set(drax_options_t *self, const drax_item_t *name, const drax_item_t *value) {
    if (item_is(name, "after") && value->kind == DRAX_FIELD_BYTES)
        return drax_options_after_set(self, value->bytes, value->number);
    if (item_is(name, "fence") && value->kind == DRAX_FIELD_ARRAY && value->number == 2 &&
        value[1].kind == DRAX_FIELD_BYTES && value[2].kind == DRAX_FIELD_INTEGER)
        return drax_options_fence_set(self, value[1].bytes, value[1].number, value[2].number);
    if (item_is(name, "alias") && value->kind == DRAX_FIELD_INTEGER) {
        drax_options_alias_set(self, (int64_t) value->number);
        return 0;
    }
    for (size_t i = 0; i < sizeof plain_options / sizeof *plain_options; i++) {
        if (!item_is(name, plain_options[i].name))
            continue;
        if (value->kind == DRAX_FIELD_BOOL && plain_options[i].flag_set)
            plain_options[i].flag_set(self, value->number != 0);
        else if (value->kind == DRAX_FIELD_INTEGER && plain_options[i].number_set)
            plain_options[i].number_set(self, value->number);
        else
            return DRAX_ERR_USAGE;
        return 0;
    }
    return DRAX_ERR_USAGE;
}

int drax_options_items_set(drax_options_t *self, const drax_item_t *map) {
    int error = map->kind == DRAX_FIELD_MAP ? 0 : DRAX_ERR_USAGE;
    const drax_item_t *name = map + 1;
    for (uint64_t i = 0; error == 0 && i < map->number; i++) {
        error = option_set(self, name, name + 1);
        name += error == 0 ? 2 + item_children(name + 1) : 0;
    }
    return error;
}

static int params_add(drax_request_t *self, const drax_item_t *array) {
    const drax_item_t *item = array + 1;
    for (uint64_t left = array->number; left > 0; left--, item++) {
        left += item_children(item);
        if (item->kind == DRAX_FIELD_BYTES && item->text)
            drax_request_key_add(self, item->bytes, item->number);
        else if (item->kind == DRAX_FIELD_BYTES)
            drax_request_value_add(self, item->bytes, item->number);
        else if (item->kind == DRAX_FIELD_INTEGER)
            drax_request_uint_add(self, item->number);
        else if (item->kind == DRAX_FIELD_BOOL)
            drax_request_bool_add(self, item->number != 0);
        else if (item->kind == DRAX_FIELD_ARRAY)
            drax_request_array_add(self, item->number);
        else if (item->kind == DRAX_FIELD_MAP)
            drax_request_map_add(self, item->number);
        else if (item->kind == DRAX_FIELD_NIL)
            drax_request_nil_add(self);
        else
            return DRAX_ERR_USAGE;
    }
    return 0;
}

int drax_future_call(drax_t *self, const char *method, drax_request_kind_t kind,
                     const drax_item_t *params, const drax_item_t *options, uint64_t wait_ms,
                     drax_future_t **out, drax_item_t *result, size_t capacity) {
    *out = NULL;
    drax_request_t *request = drax_request_new(method, kind);
    drax_options_t *chosen = drax_options_new();
    int error = request && chosen ? drax_options_items_set(chosen, options) : DRAX_ERR_NO_MEMORY;
    if (error == 0)
        error = params->kind == DRAX_FIELD_ARRAY ? params_add(request, params) : DRAX_ERR_USAGE;
    if (error == 0)
        error = drax_future_new(self, out);
    if (error != 0) {
        drax_request_destroy(&request);
        drax_options_destroy(&chosen);
        return client_fail(self, error);
    }
    drax_options_page_set(chosen, future_page_take, *out);
    future_request(*out, &request, &chosen, wait_ms > 0);
    return drax_future_wait(*out, wait_ms, result, capacity);
}

/* For an outcome of drax_future_call other than 0. */
static int error_of(int outcome) {
    return outcome == DRAX_FUTURE_PENDING ? DRAX_ERR_FULL : outcome;
}

static int value_copy(const drax_result_t *result, char *value, size_t capacity) {
    size_t size;
    const void *found = drax_result_value(result, &size);
    if (size > capacity)
        return DRAX_ERR_FULL;
    if (size > 0)
        memcpy(value, found, size);
    return (int) size;
}

int drax_future_get(drax_t *self, const char *key, size_t key_size, const drax_item_t *options,
                    uint64_t wait_ms, drax_future_t **out, char *value, size_t capacity) {
    const drax_item_t params[] = {{.kind = DRAX_FIELD_ARRAY, .number = 1},
                                  {.kind = DRAX_FIELD_BYTES, .number = key_size, .bytes = key}};
    int outcome = drax_future_call(self, "get", DRAX_READ, params, options, wait_ms, out, NULL, 0);
    return outcome ? error_of(outcome) : value_copy(future_result(*out), value, capacity);
}

int64_t drax_future_put(drax_t *self, const char *key, size_t key_size, const char *value,
                        size_t value_size, const drax_item_t *options, uint64_t wait_ms,
                        drax_future_t **out) {
    const drax_item_t params[] = {{.kind = DRAX_FIELD_ARRAY, .number = 2},
                                  {.kind = DRAX_FIELD_BYTES, .number = key_size, .bytes = key},
                                  {.kind = DRAX_FIELD_BYTES, .number = value_size, .bytes = value}};
    int outcome = drax_future_call(self, "put", DRAX_WRITE, params, options, wait_ms, out, NULL, 0);
    return outcome ? error_of(outcome) : (int64_t) drax_result_index(future_result(*out));
}

int drax_get_try_copy(drax_t *self, const char *key, size_t key_size, const drax_options_t *options,
                      char *value, size_t capacity, drax_result_t **out) {
    const int outcome = drax_get_try(self, key, key_size, options, out);
    if (outcome != 0)
        return outcome == DRAX_WOULD_WAIT ? DRAX_ERR_FULL : outcome;
    const int size = value_copy(*out, value, capacity);
    if (size >= 0)
        drax_result_destroy(out);
    return size;
}

/* encoded.c: see encoded.h.
 *
 *   request = [0, msgid, method, [param..., {options}?]]
 */
#include "cli/libdrax/fallback/encoded.h"

#include "broker/limits.h"
#include "broker/pack/unpack.h"

#define HEAD_ITEMS 3 /* the request's array, its 0 and the msgid */

static item_t item_take(slice_t *rest) {
    item_t item;
    return rest->size > 0 && unpack_item(rest, &item) == 0 ? item : (item_t){.type = ITEM_NIL};
}

slice_t encoded_take(slice_t *rest) {
    slice_t value = {rest->data, 0};
    if (rest->size == 0 || pack_scan(*rest, LIMIT_TXN_NESTING, LIMIT_ELEMENTS, &value.size) != 0)
        return *rest = (slice_t){NULL, 0};
    *rest = (slice_t){rest->data + value.size, rest->size - value.size};
    return value;
}

slice_t encoded_items(slice_t value) {
    return item_take(&value).type == ITEM_ARRAY ? value : (slice_t){NULL, 0};
}

encoded_t encoded_read(const buffer_t *request) {
    slice_t rest = {request->data, request->size};
    encoded_t self = {.head = rest};
    for (size_t i = 0; i < HEAD_ITEMS; i++)
        (void) item_take(&rest);
    self.method = encoded_take(&rest);
    for (size_t left = item_take(&rest).count; left > 0; left--) {
        const slice_t value = encoded_take(&rest);
        slice_t content = value;
        const item_t item = item_take(&content);
        if (left == 1 && item.type == ITEM_MAP) {
            self.head.size -= value.size;
            self.option_count = item.count;
            self.options = content;
        } else if (self.param_count++ < CALL_PARAMS) {
            self.params[self.param_count - 1] = value;
        }
    }
    return self;
}

bool encoded_option_next(slice_t *rest, slice_t *name, slice_t *value) {
    *name = encoded_take(rest);
    *value = encoded_take(rest);
    return name->size > 0 && value->size > 0;
}

slice_t encoded_option(const encoded_t *self, const char *name) {
    slice_t found, value;
    for (slice_t rest = self->options; encoded_option_next(&rest, &found, &value);)
        if (encoded_is(found, name))
            return value;
    return (slice_t){NULL, 0};
}

slice_t encoded_bytes(slice_t value) {
    const item_t item = item_take(&value);
    return item.type == ITEM_STR || item.type == ITEM_BIN ? item.bytes : (slice_t){NULL, 0};
}

uint64_t encoded_number(slice_t value) {
    const item_t item = item_take(&value);
    return item.type == ITEM_UINT ? item.number : 0;
}

bool encoded_is_true(slice_t value) {
    const item_t item = item_take(&value);
    return item.type == ITEM_BOOL && item.number;
}

bool encoded_is(slice_t value, const char *text) {
    return slice_compare(encoded_bytes(value), slice_of_text(text)) == 0;
}

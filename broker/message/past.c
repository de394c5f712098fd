/* past.c: questions about past changes and their answers (grammar in past.h). */
#include "broker/message/past.h"

#include <string.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "broker/pack/unpack.h"

bool filter_covers(const filter_t *self, slice_t key) {
    if (self->keys == FILTER_RANGE)
        return slice_compare(key, self->key) >= 0 &&
               (!self->end.size || slice_compare(key, self->end) < 0);
    if (self->keys == FILTER_PREFIX && key.size > self->key.size)
        key.size = self->key.size;
    return key.size == self->key.size && slice_compare(key, self->key) == 0;
}

static void filter_write(buffer_t *out, const filter_t *filter) {
    pack_array(out, 4);
    pack_uint(out, filter->keys);
    pack_bin(out, filter->key.data, filter->key.size);
    pack_bin(out, filter->end.data, filter->end.size);
    pack_uint(out, filter->form);
}

static void filter_read(unpack_t *in, filter_t *out) {
    unpack_arity(in, 4);
    out->keys = (filter_keys_t) unpack_uint(in, FILTER_RANGE);
    out->key = unpack_bin(in);
    out->end = unpack_bin(in);
    out->form = (event_form_t) unpack_uint(in, EVENT_PREVIOUS);
    size_t slash =
        out->keys == FILTER_PREFIX && out->key.size && out->key.data[out->key.size - 1] == '/';
    if (out->key.size > LIMIT_KEY_BYTES + slash || out->end.size > LIMIT_KEY_BYTES)
        unpack_fail(in);
}

void past_question_write(buffer_t *out, const past_question_t *question) {
    sender_write(out, &question->sender);
    pack_array(out, 3);
    pack_uint(out, question->kind);
    pack_uint(out, question->from);
    filter_write(out, &question->filter);
}

int past_question_read(past_question_t *out, slice_t bytes) {
    out->sender = sender_take(&bytes);
    unpack_t in = unpack_begin(bytes);
    unpack_arity(&in, 3);
    out->kind = (past_kind_t) unpack_uint(&in, PAST_LIST_END);
    out->from = unpack_uint(&in, LIMIT_INTEGER);
    filter_read(&in, &out->filter);
    return unpack_end(&in);
}

void past_answer_write(buffer_t *out, const past_answer_t *answer) {
    if (answer->denied.size) {
        pack_key(out, answer->denied.data, answer->denied.size);
        return;
    }
    pack_array(out, 5);
    pack_uint(out, answer->compacted);
    pack_uint(out, answer->next);
    pack_bool(out, answer->more);
    pack_bool(out, answer->unreadable);
    pack_array(out, answer->count);
    buffer_append(out, answer->events.data, answer->events.size);
}

int past_answer_read(past_answer_t *out, slice_t bytes) {
    unpack_t in = unpack_begin(bytes);
    *out = (past_answer_t){.denied = unpack_str(&in)};
    if (out->denied.size)
        return 0;
    in = unpack_begin(bytes);
    unpack_arity(&in, 5);
    out->compacted = unpack_uint(&in, LIMIT_INTEGER);
    out->next = unpack_uint(&in, LIMIT_INTEGER);
    out->more = unpack_bool(&in);
    out->unreadable = unpack_bool(&in);
    out->count = unpack_array(&in, SIZE_MAX);
    out->events = in.rest;
    return in.code;
}

int event_key(slice_t event, slice_t *key) {
    item_t item;
    int rc = unpack_item(&event, &item);
    int items = rc == 0 && item.type == ITEM_MAP ? 4 : 0; /* "type", its value, "key", its value */
    for (int i = 0; rc == 0 && i < items; i++)
        rc = unpack_item(&event, &item);
    if (rc == 0 && item.type != ITEM_STR && item.type != ITEM_BIN)
        rc = DRAX_EPROTO;
    *key = item.bytes;
    return rc;
}

static bool text_is(const item_t *item, const char *text) {
    size_t size = strlen(text);
    return item->type == ITEM_STR && item->bytes.size == size &&
           memcmp(item->bytes.data, text, size) == 0;
}

/* The first form that has the field with this name, if the field begins that form's fields. */
static event_form_t form_begun(const item_t *name) {
    if (text_is(name, "previous"))
        return EVENT_PREVIOUS;
    return text_is(name, "created") ? EVENT_FULL : EVENT_PLAIN;
}

bool event_append(buffer_t *out, slice_t event, event_form_t form) {
    item_t map, name, value;
    if (unpack_item(&event, &map) != 0 || map.type != ITEM_MAP)
        return false;
    event_form_t has = EVENT_PLAIN;
    size_t fields = 0;
    for (slice_t rest = event; fields < map.count; fields++) {
        size_t left = rest.size;
        if (unpack_item(&rest, &name) != 0 || unpack_item(&rest, &value) != 0)
            return false;
        event_form_t begun = form_begun(&name);
        if (begun > form) {
            event.size -= left;
            break;
        }
        if (fields == 0 && !text_is(&value, "put")) /* a deletion has no fields of its own */
            begun = EVENT_FULL;
        has = begun > has ? begun : has;
    }
    if (has < form)
        return false;
    pack_map(out, fields);
    buffer_append(out, event.data, event.size);
    return true;
}

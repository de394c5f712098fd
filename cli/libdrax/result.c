/* result.c: answers taken apart, and the fields of their results.
 *
 *   answer       = [1, msgid, error, result]
 *   error        = nil | [code, text] | [code, text, details]
 *   notification = [2, method, params]      of a watch: [2, "event", [{...}]]
 */
#include "cli/libdrax/result.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/minmax.h"
#include "broker/pack/unpack.h"
#include "cli/libdrax/error.h"

/* Below the size at which malloc maps memory, and so causes page faults in every list. */
#define ZONE_CHUNK_BYTES (64u << 10)

struct drax_result {
    zmq_msg_t message; /* the bytes that the objects point into */
    msgpack_zone zone; /* has the objects within `root` */
    msgpack_object root;
    const msgpack_object *map; /* the result itself */
    drax_result_t *next;       /* NULL, or the following page; owned */
};

static answer_kind_t answer_read(answer_t *out, const msgpack_object *answer);
static void error_read(answer_t *out, const msgpack_object *error);
static bool is_event(const msgpack_object *notification);
static bool is_bytes(const msgpack_object *object);
static bool text_equal(const msgpack_object *object, const char *text);

/* What is left of a message, and of the elements that it may have. */
typedef struct tree {
    slice_t rest;
    size_t elements;
    msgpack_zone *zone;
} tree_t;

static const msgpack_object_type object_types[] = {
    [ITEM_NIL] = MSGPACK_OBJECT_NIL,
    [ITEM_BOOL] = MSGPACK_OBJECT_BOOLEAN,
    [ITEM_UINT] = MSGPACK_OBJECT_POSITIVE_INTEGER,
    [ITEM_INT] = MSGPACK_OBJECT_NEGATIVE_INTEGER,
    [ITEM_FLOAT] = MSGPACK_OBJECT_FLOAT64,
    [ITEM_STR] = MSGPACK_OBJECT_STR,
    [ITEM_BIN] = MSGPACK_OBJECT_BIN,
    [ITEM_EXT] = MSGPACK_OBJECT_EXT,
    [ITEM_ARRAY] = MSGPACK_OBJECT_ARRAY,
    [ITEM_MAP] = MSGPACK_OBJECT_MAP,
};

/* No function of drax.h gives the value of any other type. */
static void scalar_set(msgpack_object *out, const item_t *item) {
    if (item->type == ITEM_STR || item->type == ITEM_BIN) {
        out->via.bin.size = (uint32_t) item->bytes.size;
        out->via.bin.ptr = (const char *) item->bytes.data;
    } else if (item->type == ITEM_BOOL) {
        out->via.boolean = item->number;
    } else if (item->type == ITEM_UINT) {
        out->via.u64 = item->number;
    }
}

/* Checks and builds in one pass. msgpack-c's own reader would need a check before it, because it
 * allocates whatever a head claims. Returns ANSWER_OK, ANSWER_MALFORMED or ANSWER_NO_MEMORY. */
static answer_kind_t object_read(tree_t *self, msgpack_object *out, unsigned depth) {
    item_t item;
    if (unpack_item(&self->rest, &item) != 0)
        return ANSWER_MALFORMED;
    out->type = object_types[item.type];
    if (item.type != ITEM_ARRAY && item.type != ITEM_MAP) {
        scalar_set(out, &item);
        return ANSWER_OK;
    }
    const size_t count = item.type == ITEM_MAP ? 2 * item.count : item.count;
    if (depth == CLIENT_ANSWER_NESTING || count > self->elements)
        return ANSWER_MALFORMED;
    self->elements -= count;
    static_assert(sizeof(msgpack_object_kv) == 2 * sizeof(msgpack_object));
    void *children = msgpack_zone_malloc(self->zone, count * sizeof(msgpack_object));
    if (!children)
        return ANSWER_NO_MEMORY;
    if (item.type == ITEM_MAP)
        out->via.map = (msgpack_object_map){(uint32_t) item.count, children};
    else
        out->via.array = (msgpack_object_array){(uint32_t) count, children};
    answer_kind_t kind = ANSWER_OK;
    for (size_t i = 0; kind == ANSWER_OK && i < count; i++)
        kind = object_read(self, (msgpack_object *) children + i, depth + 1);
    return kind;
}

answer_kind_t answer_decode(answer_t *out, zmq_msg_t *message) {
    memset(out, 0, sizeof *out);
    const size_t size = zmq_msg_size(message);
    drax_result_t *result = malloc(sizeof *result);
    if (!result || !msgpack_zone_init(&result->zone, MIN_OF(512 + size / 2, ZONE_CHUNK_BYTES))) {
        free(result);
        (void) zmq_msg_close(message);
        return ANSWER_NO_MEMORY;
    }
    result->next = NULL;
    (void) zmq_msg_init(&result->message);
    (void) zmq_msg_move(&result->message, message);
    (void) zmq_msg_close(message);
    /* A short message lies within the zmq_msg_t, so its bytes have moved with it. */
    tree_t tree = {.rest = {zmq_msg_data(&result->message), size},
                   .elements = MIN_OF(size, CLIENT_ANSWER_ELEMENTS),
                   .zone = &result->zone};
    answer_kind_t kind = object_read(&tree, &result->root, 0);
    if (kind == ANSWER_OK)
        kind = tree.rest.size ? ANSWER_MALFORMED : answer_read(out, &result->root);
    if (kind == ANSWER_EVENT || (kind == ANSWER_OK && out->error == 0)) {
        const msgpack_object *items = result->root.via.array.ptr;
        result->map = kind == ANSWER_OK ? &items[3] : items[2].via.array.ptr;
        out->result = result;
        return kind;
    }
    drax_result_destroy(&result);
    return kind;
}

static answer_kind_t answer_read(answer_t *out, const msgpack_object *answer) {
    if (answer->type != MSGPACK_OBJECT_ARRAY || answer->via.array.size == 0)
        return ANSWER_MALFORMED;
    const msgpack_object *item = answer->via.array.ptr;
    if (item[0].type != MSGPACK_OBJECT_POSITIVE_INTEGER)
        return ANSWER_MALFORMED;
    if (item[0].via.u64 == 2)
        return is_event(answer) ? ANSWER_EVENT : ANSWER_IGNORED;
    if (item[0].via.u64 != 1 || answer->via.array.size != 4 ||
        item[1].type != MSGPACK_OBJECT_POSITIVE_INTEGER || item[1].via.u64 > UINT32_MAX)
        return ANSWER_MALFORMED;
    out->msgid = (uint32_t) item[1].via.u64;
    if (item[2].type != MSGPACK_OBJECT_NIL)
        error_read(out, &item[2]);
    else if (item[3].type != MSGPACK_OBJECT_MAP)
        out->error = DRAX_ERR_PROTOCOL;
    return ANSWER_OK;
}

static bool is_event(const msgpack_object *notification) {
    const msgpack_object *item = notification->via.array.ptr;
    return notification->via.array.size == 3 && text_equal(&item[1], "event") &&
           item[2].type == MSGPACK_OBJECT_ARRAY && item[2].via.array.size == 1 &&
           item[2].via.array.ptr[0].type == MSGPACK_OBJECT_MAP;
}

static void error_read(answer_t *out, const msgpack_object *error) {
    out->error = DRAX_ERR_PROTOCOL;
    if (error->type != MSGPACK_OBJECT_ARRAY || error->via.array.size < 2)
        return;
    const msgpack_object *code = &error->via.array.ptr[0], *text = &error->via.array.ptr[1];
    if (!is_bytes(code) || !is_bytes(text))
        return;
    out->error = error_from_name(code->via.str.ptr, code->via.str.size);
    size_t size = text->via.str.size;
    if (size >= sizeof out->detail)
        size = sizeof out->detail - 1;
    if (size > 0)
        memcpy(out->detail, text->via.str.ptr, size);
    out->detail[size] = '\0';
    if (error->via.array.size > 2)
        out->compacted = drax_field_uint(
            drax_field_find((const drax_field_t *) &error->via.array.ptr[2], "compacted"));
}

void drax_result_destroy(drax_result_t **self) {
    for (drax_result_t *result; (result = result_shift(self)) != NULL;) {
        msgpack_zone_destroy(&result->zone);
        (void) zmq_msg_close(&result->message);
        free(result);
    }
}

const drax_field_t *drax_result_map(const drax_result_t *self) {
    return self ? (const drax_field_t *) self->map : NULL;
}

void result_narrow(drax_result_t *self, const drax_field_t *map) {
    self->map = (const msgpack_object *) map;
}

void result_append(drax_result_t **pages, drax_result_t *page) {
    while (*pages)
        pages = &(*pages)->next;
    *pages = page;
}

drax_result_t *result_shift(drax_result_t **pages) {
    drax_result_t *first = *pages;
    if (first) {
        *pages = first->next;
        first->next = NULL;
    }
    return first;
}

static msgpack_object *field_find(const drax_result_t *self, const char *name) {
    return (msgpack_object *) drax_field_find(drax_result_map(self), name);
}

/* It adds no field. A NULL `value` is nil. */
static void field_set(drax_result_t *self, const char *name, const msgpack_object *value) {
    msgpack_object *field = field_find(self, name);
    if (field)
        *field = value ? *value : (msgpack_object){.type = MSGPACK_OBJECT_NIL};
}

static msgpack_object_array items_of(const drax_result_t *self, const char *name) {
    const msgpack_object *field = field_find(self, name);
    return field && field->type == MSGPACK_OBJECT_ARRAY ? field->via.array
                                                        : (msgpack_object_array){};
}

bool result_join(drax_result_t *self, const char *name, bool more, result_merge_fn *merge) {
    msgpack_object_array all = items_of(self, name);
    if (self->next) {
        size_t count = 0;
        for (const drax_result_t *page = self; page; page = page->next)
            count += items_of(page, name).size;
        all = (msgpack_object_array){0, msgpack_zone_malloc(&self->zone, count * sizeof *all.ptr)};
        if (!all.ptr || count > UINT32_MAX)
            return false;
        for (const drax_result_t *page = self; page; page = page->next) {
            const msgpack_object_array items = items_of(page, name);
            for (size_t i = 0; i < items.size; i++)
                all.ptr[all.size++] = items.ptr[i];
            field_set(self, "next", field_find(page, "next"));
        }
    }
    if (merge && all.size > 0)
        all.size = (uint32_t) merge(all.ptr, all.size);
    field_set(self, name, &(msgpack_object){MSGPACK_OBJECT_ARRAY, .via.array = all});
    field_set(self, "more", &(msgpack_object){MSGPACK_OBJECT_BOOLEAN, .via.boolean = more});
    field_set(self, "view", NULL);
    return true;
}

/* str and bin have the same layout in msgpack-c's union; both are bytes here. */
static bool is_bytes(const msgpack_object *object) {
    static_assert(offsetof(msgpack_object, via.str.ptr) == offsetof(msgpack_object, via.bin.ptr) &&
                      offsetof(msgpack_object, via.str.size) ==
                          offsetof(msgpack_object, via.bin.size),
                  "str and bin share their layout");
    return object->type == MSGPACK_OBJECT_STR || object->type == MSGPACK_OBJECT_BIN;
}

drax_field_kind_t drax_field_kind(const drax_field_t *self) {
    const msgpack_object *object = (const msgpack_object *) self;
    if (!object)
        return DRAX_FIELD_NIL;
    switch (object->type) {
    case MSGPACK_OBJECT_NIL:
        return DRAX_FIELD_NIL;
    case MSGPACK_OBJECT_BOOLEAN:
        return DRAX_FIELD_BOOL;
    case MSGPACK_OBJECT_POSITIVE_INTEGER:
    case MSGPACK_OBJECT_NEGATIVE_INTEGER:
        return DRAX_FIELD_INTEGER;
    case MSGPACK_OBJECT_STR:
    case MSGPACK_OBJECT_BIN:
        return DRAX_FIELD_BYTES;
    case MSGPACK_OBJECT_ARRAY:
        return DRAX_FIELD_ARRAY;
    case MSGPACK_OBJECT_MAP:
        return DRAX_FIELD_MAP;
    default:
        return DRAX_FIELD_OTHER;
    }
}

bool drax_field_bool(const drax_field_t *self) {
    const msgpack_object *object = (const msgpack_object *) self;
    return object && object->type == MSGPACK_OBJECT_BOOLEAN && object->via.boolean;
}

uint64_t drax_field_uint(const drax_field_t *self) {
    const msgpack_object *object = (const msgpack_object *) self;
    return object && object->type == MSGPACK_OBJECT_POSITIVE_INTEGER ? object->via.u64 : 0;
}

const void *drax_field_bytes(const drax_field_t *self, size_t *size) {
    const msgpack_object *object = (const msgpack_object *) self;
    bool bytes = object && is_bytes(object);
    if (size)
        *size = bytes ? object->via.bin.size : 0;
    return bytes ? object->via.bin.ptr : NULL;
}

size_t drax_field_count(const drax_field_t *self) {
    const msgpack_object *object = (const msgpack_object *) self;
    if (object && object->type == MSGPACK_OBJECT_ARRAY)
        return object->via.array.size;
    return object && object->type == MSGPACK_OBJECT_MAP ? object->via.map.size : 0;
}

const drax_field_t *drax_field_at(const drax_field_t *self, size_t at) {
    const msgpack_object *object = (const msgpack_object *) self;
    if (at >= drax_field_count(self))
        return NULL;
    return (const drax_field_t *) (object->type == MSGPACK_OBJECT_ARRAY
                                       ? &object->via.array.ptr[at]
                                       : &object->via.map.ptr[at].val);
}

const drax_field_t *drax_field_name(const drax_field_t *self, size_t at) {
    const msgpack_object *object = (const msgpack_object *) self;
    if (drax_field_kind(self) != DRAX_FIELD_MAP || at >= object->via.map.size)
        return NULL;
    return (const drax_field_t *) &object->via.map.ptr[at].key;
}

const drax_field_t *drax_field_find(const drax_field_t *self, const char *name) {
    const msgpack_object *object = (const msgpack_object *) self;
    if (drax_field_kind(self) != DRAX_FIELD_MAP)
        return NULL;
    for (size_t i = 0; i < object->via.map.size; i++)
        if (text_equal(&object->via.map.ptr[i].key, name))
            return (const drax_field_t *) &object->via.map.ptr[i].val;
    return NULL;
}

static bool text_equal(const msgpack_object *object, const char *text) {
    size_t size = strlen(text);
    return is_bytes(object) && object->via.str.size == size &&
           (size == 0 || memcmp(object->via.str.ptr, text, size) == 0);
}

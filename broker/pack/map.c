/* map.c: see map.h. */
#include "broker/pack/map.h"

#include <assert.h>
#include <string.h>

/* msgpack's two headers: one byte that includes the count, or a mark and a count of two bytes. */
#define FIXMAP 0x80u
#define FIXMAP_MAX_COUNT 15u
#define MAP16 0xdeu
#define MAP16_COUNT_BYTES 2u
/* The header of a short string, which includes its length. */
#define FIXSTR 0xa0u
#define FIXSTR_MAX_BYTES 31u

map_t map_begin(buffer_t *out) {
    map_t self = {.out = out, .header_at = out->size};
    pack_map(out, 0);
    return self;
}

/* Moves the entries back, to make room for the count of the longer header. */
static void header_widen(const map_t *self) {
    size_t entries_at = self->header_at + 1, size = self->out->size - entries_at;
    if (buffer_extend(self->out, MAP16_COUNT_BYTES)) {
        uint8_t *entries = self->out->data + entries_at;
        memmove(entries + MAP16_COUNT_BYTES, entries, size);
    }
}

static void header_write(const map_t *self) {
    uint8_t *header = self->out->data + self->header_at;
    if (self->count <= FIXMAP_MAX_COUNT) {
        header[0] = (uint8_t) (FIXMAP | self->count);
        return;
    }
    header[0] = MAP16;
    header[1] = (uint8_t) (self->count >> 8);
    header[2] = (uint8_t) self->count;
}

/* As pack_str, in one step, which saves as much time as the counting costs. */
static void name_write(buffer_t *out, const char *name) {
    size_t size = strlen(name);
    if (size > FIXSTR_MAX_BYTES) {
        pack_str(out, name);
        return;
    }
    uint8_t *room = buffer_extend(out, 1 + size);
    if (room) {
        room[0] = (uint8_t) (FIXSTR | size);
        memcpy(room + 1, name, size); /* NOLINT(bugprone-not-null-terminated-result) */
    }
}

buffer_t *map_entry(map_t *self, const char *name) {
    assert(self->count < UINT16_MAX);
    assert(self->out->failed || self->header_at < self->out->size);
    if (!self->out->failed && self->count == FIXMAP_MAX_COUNT)
        header_widen(self);
    self->count++;
    if (!self->out->failed)
        header_write(self);
    name_write(self->out, name);
    return self->out;
}

void map_bool(map_t *self, const char *name, bool value) {
    pack_bool(map_entry(self, name), value);
}

void map_uint(map_t *self, const char *name, uint64_t value) {
    pack_uint(map_entry(self, name), value);
}

void map_str(map_t *self, const char *name, const char *text) {
    pack_str(map_entry(self, name), text);
}

void map_text(map_t *self, const char *name, const char *text) {
    buffer_t *out = map_entry(self, name);
    if (text)
        pack_key(out, text, strlen(text));
    else
        pack_nil(out);
}

/* block.c: blocks and batches (grammars in block.h).
 *
 * Opening walks the whole list before it gives anything out, so what block_open accepted never
 * turns out to be malformed halfway through: a block is applied whole or not at all.
 */
#include "broker/message/block.h"

#include "broker/error.h"
#include "broker/limits.h"
#include "broker/pack/unpack.h"

void block_begin_dated(buffer_t *out, uint64_t node, uint64_t boot, uint64_t seq, uint64_t prev,
                       uint64_t taken_ms, uint64_t wall_s, size_t count) {
    pack_array(out, wall_s ? 7 : 6);
    pack_uint(out, node);
    pack_uint(out, boot);
    pack_uint(out, seq);
    pack_uint(out, prev);
    pack_uint(out, taken_ms);
    if (wall_s)
        pack_uint(out, wall_s);
    pack_array(out, count);
}

void block_add(buffer_t *out, slice_t command) {
    pack_bin(out, command.data, command.size);
}

int block_open(block_t *out, slice_t bytes) {
    unpack_t in = unpack_begin(bytes);
    size_t arity = unpack_array(&in, 7);
    if (arity < 5)
        unpack_fail(&in);
    out->node = unpack_uint(&in, UINT64_MAX);
    out->boot = unpack_uint(&in, UINT64_MAX);
    out->seq = unpack_uint(&in, UINT64_MAX);
    out->prev = unpack_uint(&in, UINT64_MAX);
    out->taken_ms = arity >= 6 ? unpack_uint(&in, UINT64_MAX) : 0;
    out->wall_s = arity == 7 ? unpack_uint(&in, LIMIT_INTEGER) : 0;
    out->count = unpack_array(&in, LIMIT_BLOCK_COMMANDS);
    out->at = 0;
    out->rest = in.rest;
    for (size_t i = 0; i < out->count && in.code == 0; i++)
        (void) unpack_bin(&in);
    return unpack_end(&in);
}

int block_next(block_t *self, slice_t *command) {
    unpack_t in = unpack_begin(self->rest);
    if (self->at == self->count)
        return unpack_end(&in);
    *command = unpack_bin(&in);
    self->rest = in.rest;
    self->at++;
    return in.code == 0 ? 1 : in.code;
}

void batch_begin(buffer_t *out, size_t count) {
    pack_array(out, count);
}

void batch_add(buffer_t *out, uint64_t token, slice_t bytes) {
    pack_array(out, 2);
    pack_uint(out, token);
    pack_bin(out, bytes.data, bytes.size);
}

/* msgpack's longest forms, in which any number fits: a byte, and the number highest byte first. */
#define ARRAY_32 0xdd
#define BIN_32 0xc6
#define NUMBER_BYTES 4u

static size_t number_begin(buffer_t *out, uint8_t form) {
    const uint8_t head[1 + NUMBER_BYTES] = {form};
    buffer_append(out, head, sizeof head);
    return out->size - NUMBER_BYTES;
}

static void number_end(buffer_t *out, size_t at, size_t number) {
    for (size_t i = 0; i < NUMBER_BYTES && !out->failed; i++)
        out->data[at + i] = (uint8_t) (number >> 8 * (NUMBER_BYTES - 1 - i));
}

void batch_count_begin(buffer_t *out) {
    buffer_reset(out);
    (void) number_begin(out, ARRAY_32);
}

void batch_count_end(buffer_t *out, size_t count) {
    number_end(out, 1, count); /* behind ARRAY_32 */
}

size_t batch_add_begin(buffer_t *out, uint64_t token) {
    pack_array(out, 2);
    pack_uint(out, token);
    return number_begin(out, BIN_32);
}

void batch_add_end(buffer_t *out, size_t at) {
    number_end(out, at, out->size - at - NUMBER_BYTES);
}

static void pair_take(unpack_t *in, uint64_t *token, slice_t *bytes) {
    unpack_arity(in, 2);
    *token = unpack_uint(in, UINT64_MAX);
    *bytes = unpack_bin(in);
}

int batch_open(batch_t *out, slice_t bytes) {
    unpack_t in = unpack_begin(bytes);
    out->count = unpack_array(&in, SIZE_MAX);
    out->at = 0;
    out->rest = in.rest;
    uint64_t token;
    slice_t each;
    for (size_t i = 0; i < out->count && in.code == 0; i++)
        pair_take(&in, &token, &each);
    return unpack_end(&in);
}

int batch_next(batch_t *self, uint64_t *token, slice_t *bytes) {
    unpack_t in = unpack_begin(self->rest);
    if (self->at == self->count)
        return unpack_end(&in);
    pair_take(&in, token, bytes);
    self->rest = in.rest;
    self->at++;
    return in.code == 0 ? 1 : in.code;
}

/* codec_body.c: encodes and decodes the body of any message, as its layout says (layout.h). */
#include <stdlib.h>

#include "broker/error.h"
#include "broker/message/codec_internal.h"

/* ---- lists ---- */

static void runs_encode(buffer_t *out, const term_run_t *runs, const size_t *count) {
    pack_array(out, *count * 2);
    for (size_t i = 0; i < *count; i++) {
        pack_uint(out, runs[i].index);
        pack_uint(out, runs[i].term);
    }
}

/* Returns NULL and sets `count` to 0 if memory is short. */
static void *list_new(decoder_t *in, size_t *count, size_t item_bytes) {
    void *items = *count ? calloc(*count, item_bytes) : NULL;
    if (*count && !items) {
        decoder_memory_fail(in);
        *count = 0;
    }
    return items;
}

/* A run takes at least two bytes, so the size of the frame bounds the allocation. */
static term_run_t *runs_decode(decoder_t *in, size_t *count) {
    size_t numbers = unpack_array(&in->in, SIZE_MAX);
    if (numbers % 2 != 0)
        unpack_fail(&in->in);
    *count = numbers / 2;
    term_run_t *runs = list_new(in, count, sizeof *runs);
    for (size_t i = 0; i < *count; i++) {
        runs[i].index = codec_index_read(&in->in);
        runs[i].term = codec_index_read(&in->in);
    }
    return runs;
}

static void configs_encode(encoder_t *out, const config_t *configs, const size_t *count) {
    if (*count > LIMIT_OPENED_CONFIGS)
        encoder_fail(out, DRAX_EINVAL);
    pack_array(&out->frames->header, *count);
    for (size_t i = 0; i < *count; i++)
        codec_config_pack(out, &configs[i]);
}

static config_t *configs_decode(decoder_t *in, size_t *count) {
    *count = unpack_array(&in->in, LIMIT_OPENED_CONFIGS);
    config_t *configs = list_new(in, count, sizeof *configs);
    for (size_t i = 0; i < *count && in->in.code == 0; i++)
        codec_config_read(&in->in, &configs[i]);
    return configs;
}

static void waits_encode(buffer_t *out, const learner_wait_t *waits, size_t members) {
    pack_array(out, members);
    for (size_t i = 0; i < members; i++)
        pack_uint(out, waits[i]);
}

static void waits_decode(unpack_t *in, learner_wait_t *waits, size_t members) {
    unpack_arity(in, members);
    for (size_t i = 0; i < members; i++)
        waits[i] = (learner_wait_t) unpack_uint(in, LEARNER_WAITS_LOG);
}

/* ---- fields ---- */

static void field_encode(encoder_t *out, const message_field_t *field, const message_t *message) {
    buffer_t *header = &out->frames->header;
    void *value = message_at(message, field->offset);
    switch (field->encoding) {
    case ENCODE_NIL:
        pack_nil(header);
        break;
    case ENCODE_U64:
        pack_uint(header, *(uint64_t *) value);
        break;
    case ENCODE_ENUM:
        pack_uint(header, *(unsigned *) value);
        break;
    case ENCODE_BOOL:
        pack_bool(header, *(bool *) value);
        break;
    case ENCODE_CODE:
        pack_int(header, *(int *) value);
        break;
    case ENCODE_TEXT:
        pack_str(header, value);
        break;
    case ENCODE_MEMBERSHIP:
        codec_config_pack(out, message_config(message));
        break;
    case ENCODE_WAITS:
        waits_encode(header, value, message_config(message)->count);
        break;
    case ENCODE_PAYLOAD:
        encoder_payload_add(out, *(payload_t **) value);
        if (!*(payload_t **) value && !field->may_be_empty)
            encoder_fail(out, DRAX_EINVAL);
        break;
    case ENCODE_ENTRIES:
        codec_entries_encode(out, value);
        break;
    case ENCODE_TERM_RUNS:
        runs_encode(header, *(term_run_t **) value, message_at(message, field->count_offset));
        break;
    case ENCODE_CONFIGS:
        configs_encode(out, *(config_t **) value, message_at(message, field->count_offset));
        break;
    }
}

static void field_decode(decoder_t *in, const message_field_t *field, message_t *message) {
    void *value = message_at(message, field->offset);
    switch (field->encoding) {
    case ENCODE_NIL:
        if (!unpack_nil(&in->in))
            unpack_fail(&in->in);
        break;
    case ENCODE_U64:
        *(uint64_t *) value = unpack_uint(&in->in, field->max);
        if (field->optional && *(uint64_t *) value == 0)
            unpack_fail(&in->in); /* the encoder would have left it out */
        break;
    case ENCODE_ENUM:
        *(unsigned *) value = (unsigned) unpack_uint(&in->in, field->max);
        if (*(unsigned *) value < field->min)
            unpack_fail(&in->in);
        break;
    case ENCODE_BOOL:
        *(bool *) value = unpack_bool(&in->in);
        break;
    case ENCODE_CODE:
        *(int *) value = codec_code_read(&in->in);
        break;
    case ENCODE_TEXT:
        codec_text_read(&in->in, value, field->max);
        break;
    case ENCODE_MEMBERSHIP:
        codec_told_read(in, message);
        break;
    case ENCODE_WAITS:
        waits_decode(&in->in, value, message_config(message)->count);
        break;
    case ENCODE_PAYLOAD:
        *(payload_t **) value = payload_ref(decoder_payload_take(in));
        if (!*(payload_t **) value && !field->may_be_empty)
            unpack_fail(&in->in);
        break;
    case ENCODE_ENTRIES:
        codec_entries_decode(in, value, message_first_index(message, field));
        break;
    case ENCODE_TERM_RUNS:
        *(term_run_t **) value = runs_decode(in, message_at(message, field->count_offset));
        break;
    case ENCODE_CONFIGS:
        *(config_t **) value = configs_decode(in, message_at(message, field->count_offset));
        break;
    }
}

/* ---- bodies ---- */

static bool left_out(const message_field_t *field, const message_t *message) {
    return field->optional && *(uint64_t *) message_at(message, field->offset) == 0;
}

void codec_body_encode(encoder_t *out, const message_layout_t *layout, const message_t *message) {
    const message_field_t *field, *end = layout->fields + layout->count;
    size_t length = layout->count;
    for (field = layout->fields; field < end; field++) {
        if (field->encoding == ENCODE_PAYLOAD || field->header_bits)
            length--;
        else if (left_out(field, message))
            length -= field->optional;
    }
    if (layout->bytes)
        pack_array(&out->frames->header, length);
    for (field = layout->fields; field < end;) {
        if (left_out(field, message))
            field += field->optional;
        else if (field->header_bits)
            field++;
        else
            field_encode(out, field++, message);
    }
}

void codec_body_decode(decoder_t *in, const message_layout_t *layout, message_t *message) {
    const message_field_t *field = layout->fields, *end = field + layout->count;
    size_t length = layout->bytes ? unpack_array(&in->in, layout->count) : 1, read = 0;
    while (field < end) {
        if (field->header_bits) {
            field++;
            continue;
        }
        if (field->optional && ((length - read) & field->optional) == 0) {
            field += field->optional;
            continue;
        }
        if (field->encoding != ENCODE_PAYLOAD)
            read++;
        field_decode(in, field++, message);
    }
    if (read != length)
        unpack_fail(&in->in);
}

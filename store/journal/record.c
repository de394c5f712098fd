/* record.c: encodes and checks the layout that record.h states. Pure functions. */
#include "store/journal/record.h"
#include "store/bytes.h"
#include "store/hash.h"

#include <string.h>

#define HEAD_HASHED_BYTES 48u
#define HEAD_CHECK_OFFSET 6u

static uint64_t head_hash(const uint8_t *bytes, uint64_t prev, uint64_t salt);

void header_encode(uint8_t *out, header_t *header) {
    const uint64_t fields[] = {
        header->sequence,     header->base,           header->capacity,   header->salt,
        header->durable,      header->prev,           header->last_index, header->last_term,
        header->last_time_ms, header->first_sequence, header->term,       header->vote,
        header->used,
    };
    _Static_assert(16 + sizeof fields + 8 == HEADER_BYTES, "the header's fields fill it");
    memcpy(out, JOURNAL_MAGIC, 8);
    le_write(out + 8, 4, JOURNAL_VERSION);
    le_write(out + 12, 4, HEADER_BYTES);
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        le_write(out + 16 + 8 * i, 8, fields[i]);
    header->checksum = XXH3_64bits(out, HEADER_BYTES - 8);
    le_write(out + HEADER_BYTES - 8, 8, header->checksum);
}

header_result_t header_decode(header_t *out, const uint8_t *bytes) {
    memset(out, 0, sizeof *out);
    if (memcmp(bytes, JOURNAL_MAGIC, 8) != 0)
        return HEADER_BAD;
    if (le_read(bytes + HEADER_BYTES - 8, 8) != XXH3_64bits(bytes, HEADER_BYTES - 8))
        return HEADER_BAD;
    if (le_read(bytes + 8, 4) != JOURNAL_VERSION || le_read(bytes + 12, 4) != HEADER_BYTES)
        return HEADER_OTHER_VERSION;
    uint64_t *const fields[] = {
        &out->sequence, &out->base,       &out->capacity,  &out->salt,         &out->durable,
        &out->prev,     &out->last_index, &out->last_term, &out->last_time_ms, &out->first_sequence,
        &out->term,     &out->vote,       &out->used,
    };
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        *fields[i] = le_read(bytes + 16 + 8 * i, 8);
    out->checksum = le_read(bytes + HEADER_BYTES - 8, 8);
    return HEADER_GOOD;
}

void record_encode(uint8_t *out, record_t *record, const uint8_t *body, uint64_t salt) {
    le_write(out, 4, record->length);
    out[4] = (uint8_t) record->kind;
    out[5] = record->entry_kind;
    out[6] = 0;
    out[7] = 0;
    le_write(out + 8, 8, record->prev);
    le_write(out + 16, 8, record->durable);
    le_write(out + 24, 8, record->index);
    le_write(out + 32, 8, record->term);
    le_write(out + 40, 8, record->time_ms);
    uint64_t head = head_hash(out, record->prev, salt);
    out[HEAD_CHECK_OFFSET] = (uint8_t) head;
    out[HEAD_CHECK_OFFSET + 1] = (uint8_t) (head >> 8);
    record->checksum = XXH3_64bits_withSeed(body, record->length, head);
    le_write(out + 48, 8, record->checksum);
}

bool record_head_decode(record_t *out, const uint8_t *bytes, uint64_t available, uint64_t salt) {
    if (available < RECORD_BYTES || bytes[4] == RECORD_NONE || bytes[4] >= RECORD_KIND_END)
        return false;
    out->length = (uint32_t) le_read(bytes, 4);
    if (record_size(out->length) > available)
        return false;
    out->kind = (record_kind_t) bytes[4];
    out->entry_kind = bytes[5];
    out->prev = le_read(bytes + 8, 8);
    out->durable = le_read(bytes + 16, 8);
    out->index = le_read(bytes + 24, 8);
    out->term = le_read(bytes + 32, 8);
    out->time_ms = le_read(bytes + 40, 8);
    out->checksum = le_read(bytes + 48, 8);
    uint64_t head = head_hash(bytes, out->prev, salt);
    return bytes[HEAD_CHECK_OFFSET] == (uint8_t) head &&
           bytes[HEAD_CHECK_OFFSET + 1] == (uint8_t) (head >> 8);
}

bool record_valid(const record_t *record, const uint8_t *bytes, uint64_t salt) {
    const uint8_t *body = bytes + RECORD_BYTES;
    uint64_t head = head_hash(bytes, record->prev, salt);
    if (XXH3_64bits_withSeed(body, record->length, head) != record->checksum)
        return false;
    for (uint64_t i = RECORD_BYTES + record->length; i < record_size(record->length); i++)
        if (bytes[i] != 0)
            return false;
    return true;
}

/* The hash of a record's head, with head_check taken as 0. */
static uint64_t head_hash(const uint8_t *bytes, uint64_t prev, uint64_t salt) {
    uint8_t head[HEAD_HASHED_BYTES];
    memcpy(head, bytes, sizeof head);
    head[HEAD_CHECK_OFFSET] = 0;
    head[HEAD_CHECK_OFFSET + 1] = 0;
    return XXH3_64bits_withSeed(head, sizeof head, salt + prev);
}

/* history.c: history records, written and read (grammar in history.h).
 *
 * Invariants
 *  1. What a record names of the payload lies in it in the order of the changes; anything else is
 *     copied, so a gap is never negative.
 *  2. A reader believes nothing: every size is checked against what is at hand.
 */
#include "store/record/history.h"

#include <assert.h>
#include <string.h>

#include "broker/error.h"
#include "store/bytes.h"
#include "store/record/version.h"
#include "store/record/record.h"

#define TYPE_MASK 3u
#define HISTORY_STAMP 3u
#define HISTORY_NEXT 4u
#define HISTORY_KEY_HERE 8u
#define HISTORY_VALUE_HERE 16u
#define HISTORY_FULL 32u
#define HISTORY_PREVIOUS 64u
#define HISTORY_HOW 128u
#define HOW_VALUE 1u
#define HOW_VERSION 2u
#define HISTORY_DATE 11u
#define DATE_REPEATS 16u
#define DATE_VERSIONS 64u
#define HISTORY_BULK 35u
#define BULK_EXPIRES 8u
#define BULK_PAIRS 16u
#define HISTORY_SKIP (HISTORY_STAMP | HISTORY_NEXT)
#define HISTORY_ALIASED (UINT64_C(1) << 62)

event_form_t history_change_form(const history_change_t *self) {
    if (self->type == HISTORY_PUT && !self->full.version)
        return EVENT_PLAIN;
    return self->previous.index || history_change_creates(self) ? EVENT_PREVIOUS : EVENT_FULL;
}

void history_key(uint8_t out[HISTORY_KEY_BYTES], uint64_t first) {
    out[0] = PREFIX_HISTORY;
    be64_write(out + 1, first);
}

int history_key_parse(slice_t key, uint64_t *first) {
    if (key.size != HISTORY_KEY_BYTES || key.data[0] != PREFIX_HISTORY)
        return DRAX_ECORRUPT;
    *first = be64_read(key.data + 1);
    return 0;
}

/* ---- writing ---- */

void history_begin(history_writer_t *self, uint64_t index, slice_t payload) {
    uint8_t head[HISTORY_HEAD_BYTES] = {0};
    be64_write(head, index);
    buffer_reset(&self->record);
    buffer_append(&self->record, head, sizeof head);
    self->payload = index ? payload : (slice_t){NULL, 0};
    self->dated = false;
    self->now = (history_mark_t){.size = sizeof head, .total = self->now.total};
}

static void date_add(buffer_t *out, uint64_t time_ms) {
    uint8_t date[1 + VARINT_BYTES] = {HISTORY_DATE};
    buffer_append(out, date, 1 + varint_write(date + 1, time_ms));
}

static void date_flag(buffer_t *record, uint8_t flag) {
    if (!record->failed)
        record->data[HISTORY_HEAD_BYTES] |= flag;
}

void history_date(history_writer_t *self, uint64_t time_ms) {
    assert(!self->dated && !self->now.first);
    date_add(&self->record, time_ms);
    self->dated = true;
    self->now.size = self->record.size;
}

uint32_t history_ordinal(const history_writer_t *self, uint64_t revision) {
    return revision == self->now.last ? self->now.changes + 1 : 1;
}

void history_repeats(history_writer_t *self) {
    assert(self->dated);
    date_flag(&self->record, DATE_REPEATS);
}

/* Is it in the payload, behind what was named last? Addresses are compared as numbers: `bytes` may
 * lie anywhere. */
static bool named(const history_writer_t *self, slice_t bytes) {
    uintptr_t from = (uintptr_t) self->payload.data, at = (uintptr_t) bytes.data;
    return self->payload.size && at >= from + self->now.at &&
           at + bytes.size <= from + self->payload.size;
}

static void bytes_add(history_writer_t *self, slice_t bytes, bool here) {
    uint8_t numbers[2 * VARINT_BYTES];
    size_t size = 0;
    if (!here) {
        size_t at = (size_t) (bytes.data - self->payload.data);
        size = varint_write(numbers, at - self->now.at);
        self->now.at = at + bytes.size;
    }
    size += varint_write(numbers + size, bytes.size);
    buffer_append(&self->record, numbers, size);
    if (here && bytes.size)
        buffer_append(&self->record, bytes.data, bytes.size);
}

static void full_add(buffer_t *out, const history_full_t *full) {
    uint8_t numbers[4 * VARINT_BYTES];
    size_t size = varint_write(numbers, full->created);
    size += varint_write(numbers + size, full->version);
    size += varint_write(numbers + size, full->lease | (full->alias ? HISTORY_ALIASED : 0));
    if (full->alias)
        size += varint_write(numbers + size, full->alias);
    buffer_append(out, numbers, size);
}

static void previous_add(buffer_t *out, const history_previous_t *previous) {
    uint8_t number[VARINT_BYTES];
    buffer_append(out, number, varint_write(number, previous->index));
    full_add(out, &previous->full);
    buffer_append(out, number, varint_write(number, previous->value.size));
    if (previous->value.size)
        buffer_append(out, previous->value.data, previous->value.size);
}

static void stamp_add(history_writer_t *self, const history_change_t *change) {
    history_stamp_t *last = &self->now.stamp;
    if (change->wall_s == last->wall_s && change->by.size == last->by_size &&
        (!last->by_size || memcmp(change->by.data, last->by, last->by_size) == 0))
        return;
    uint8_t head[1 + VARINT_BYTES] = {HISTORY_STAMP};
    buffer_append(&self->record, head, 1 + varint_write(head + 1, change->wall_s));
    bytes_add(self, change->by, true);
    *last = (history_stamp_t){.wall_s = change->wall_s, .by_size = change->by.size};
    if (change->by.size)
        memcpy(last->by, change->by.data, change->by.size);
}

static void bulk_add(history_writer_t *self, const history_change_t *change, unsigned next) {
    uint8_t bulk[1 + VARINT_BYTES] = {
        (uint8_t) (HISTORY_BULK | next | (change->type == HISTORY_EXPIRE ? BULK_EXPIRES : 0) |
                   (change->versioned ? BULK_PAIRS : 0))};
    buffer_append(&self->record, bulk, 1 + varint_write(bulk + 1, change->bulk_id));
}

static void change_add(history_writer_t *self, const history_change_t *change, unsigned next) {
    uint8_t how = (change->value_indexed ? HOW_VALUE : 0) | (change->versioned ? HOW_VERSION : 0);
    bool key_here = how || !named(self, change->key);
    uint8_t head = (uint8_t) (change->type | next);
    if (key_here)
        head |= HISTORY_KEY_HERE;
    if (change->full.version)
        head |= HISTORY_FULL;
    if (change->previous.index)
        head |= HISTORY_PREVIOUS;
    if (how)
        head |= HISTORY_HOW;
    if (change->versioned)
        date_flag(&self->record, DATE_VERSIONS);
    size_t head_at = self->record.size;
    buffer_append(&self->record, (const uint8_t[]){head, how}, how ? 2 : 1);
    bytes_add(self, change->key, key_here);
    if (change->type == HISTORY_PUT && !change->value_indexed) {
        bool value_here = !named(self, change->value);
        bytes_add(self, change->value, value_here);
        if (value_here && !self->record.failed)
            self->record.data[head_at] |= HISTORY_VALUE_HERE;
    }
    if (change->full.version)
        full_add(&self->record, &change->full);
    if (change->previous.index)
        previous_add(&self->record, &change->previous);
}

/* The index stores a value once, although one change writes it and another one replaces it. So a
 * change counts with the larger of its two values. */
void history_add(history_writer_t *self, const history_change_t *change) {
    assert(self->dated || !(change->bulk || change->versioned || change->value_indexed));
    history_mark_t *now = &self->now;
    uint64_t value = change->type == HISTORY_PUT ? change->value.size : 0;
    stamp_add(self, change);
    (change->bulk ? bulk_add : change_add)(
        self, change, change->revision != now->last && now->last ? HISTORY_NEXT : 0);

    if (!now->first)
        now->first = change->revision;
    now->changes = history_ordinal(self, change->revision);
    now->last = change->revision;
    now->total += change->key.size + change->previous.value.size +
                  (value > change->kept_bytes ? value : change->kept_bytes);
    now->size = self->record.size;
}

void history_skip(history_writer_t *self, uint64_t first, uint64_t last) {
    uint8_t skip[1 + VARINT_BYTES] = {HISTORY_SKIP};
    if (last < first)
        return;
    buffer_append(&self->record, skip, 1 + varint_write(skip + 1, last));
    if (!self->now.first)
        self->now.first = first;
    self->now.last = last;
    self->now.changes = 0;
    self->now.size = self->record.size;
}

void history_rewind(history_writer_t *self, const history_mark_t *mark) {
    self->now = *mark;
    if (!self->record.failed)
        self->record.size = mark->size;
}

slice_t history_end(history_writer_t *self) {
    if (self->record.failed || !self->now.first)
        return (slice_t){NULL, 0};
    be64_write(self->record.data + 8, self->now.last);
    be64_write(self->record.data + 16, self->now.total);
    return (slice_t){self->record.data, self->record.size};
}

void history_writer_free(history_writer_t *self) {
    buffer_free(&self->record);
}

/* ---- reading ---- */

int history_open(history_reader_t *out, uint64_t first, slice_t record) {
    if (record.size <= HISTORY_HEAD_BYTES)
        return DRAX_ECORRUPT;
    *out = (history_reader_t){
        .head = {.index = be64_read(record.data),
                 .first = first,
                 .last = be64_read(record.data + 8),
                 .total = be64_read(record.data + 16)},
        .rest = {record.data + HISTORY_HEAD_BYTES, record.size - HISTORY_HEAD_BYTES},
        .revision = first,
    };
    uint8_t item = out->rest.data[0];
    out->dated = (item & ~(DATE_REPEATS | DATE_VERSIONS)) == HISTORY_DATE;
    if (out->dated) {
        out->has_repeats = item & DATE_REPEATS;
        out->has_versions = item & DATE_VERSIONS;
        out->rest = (slice_t){out->rest.data + 1, out->rest.size - 1};
        if (varint_take(&out->rest, &out->head.time_ms))
            return DRAX_ECORRUPT;
    }
    return out->head.last >= first ? 0 : DRAX_ECORRUPT;
}

void history_payload(history_reader_t *self, slice_t payload) {
    self->payload = payload;
}

/* The payload of the reader shrinks from the front, so a gap counts from where the last one ended.
 */
static int bytes_take(history_reader_t *self, bool here, slice_t *out) {
    uint64_t gap = 0, size;
    slice_t skipped;
    if (!here && varint_take(&self->rest, &gap))
        return DRAX_ECORRUPT;
    if (varint_take(&self->rest, &size))
        return DRAX_ECORRUPT;
    if (!here && self->without_payload) {
        *out = (slice_t){NULL, 0};
        return 0;
    }
    slice_t *from = here ? &self->rest : &self->payload;
    int rc = slice_take(from, gap, &skipped);
    return rc ? rc : slice_take(from, size, out);
}

static int skips_take(history_reader_t *self) {
    while (self->rest.size && self->rest.data[0] == HISTORY_SKIP) {
        slice_t head;
        uint64_t last;
        if (slice_take(&self->rest, 1, &head) || varint_take(&self->rest, &last) ||
            last < self->revision || last > self->head.last)
            return DRAX_ECORRUPT;
        self->revision = last;
    }
    return 0;
}

static int stamp_take(history_reader_t *self) {
    slice_t head;
    if (self->rest.data[0] != HISTORY_STAMP)
        return 0;
    if (slice_take(&self->rest, 1, &head) || varint_take(&self->rest, &self->wall_s) ||
        bytes_take(self, true, &self->by))
        return DRAX_ECORRUPT;
    return self->by.size > LIMIT_USER_NAME_BYTES ? DRAX_ECORRUPT : 0;
}

static int full_take(slice_t *rest, history_full_t *out) {
    if (varint_take(rest, &out->created) || varint_take(rest, &out->version) ||
        varint_take(rest, &out->lease))
        return DRAX_ECORRUPT;
    if ((out->lease & HISTORY_ALIASED) && varint_take(rest, &out->alias))
        return DRAX_ECORRUPT;
    out->lease &= ~HISTORY_ALIASED;
    return out->version ? 0 : DRAX_ECORRUPT;
}

static int previous_take(history_reader_t *self, history_previous_t *out) {
    if (varint_take(&self->rest, &out->index) || !out->index || full_take(&self->rest, &out->full))
        return DRAX_ECORRUPT;
    return bytes_take(self, true, &out->value);
}

static int bulk_take(history_reader_t *self, unsigned head, history_change_t *out) {
    if (!self->dated || (head & ~(HISTORY_NEXT | BULK_EXPIRES | BULK_PAIRS)) != HISTORY_BULK)
        return DRAX_ECORRUPT;
    out->type = head & BULK_EXPIRES ? HISTORY_EXPIRE : HISTORY_DELETE;
    out->bulk = true;
    out->versioned = head & BULK_PAIRS;
    return varint_take(&self->rest, &out->bulk_id);
}

static int how_take(history_reader_t *self, history_change_t *out) {
    slice_t how;
    if (!self->dated || slice_take(&self->rest, 1, &how))
        return DRAX_ECORRUPT;
    out->value_indexed = how.data[0] & HOW_VALUE;
    out->versioned = how.data[0] & HOW_VERSION;
    return 0;
}

static int change_take(history_reader_t *self, history_change_t *out) {
    slice_t first;
    if (slice_take(&self->rest, 1, &first))
        return DRAX_ECORRUPT;
    unsigned head = first.data[0];
    self->revision += (head & HISTORY_NEXT) != 0;
    self->ordinal = head & HISTORY_NEXT ? 1 : self->ordinal + 1;
    *out = (history_change_t){.revision = self->revision,
                              .ordinal = self->ordinal,
                              .by = self->by,
                              .wall_s = self->wall_s};
    if ((head & TYPE_MASK) > HISTORY_EXPIRE)
        return bulk_take(self, head, out);

    out->type = (history_type_t) (head & TYPE_MASK);
    int rc = head & HISTORY_HOW ? how_take(self, out) : 0;
    if (rc == 0)
        rc = bytes_take(self, head & HISTORY_KEY_HERE, &out->key);
    if (rc == 0 && out->key.size > LIMIT_KEY_BYTES)
        rc = DRAX_ECORRUPT;
    if (rc == 0 && out->type == HISTORY_PUT && !out->value_indexed)
        rc = bytes_take(self, head & HISTORY_VALUE_HERE, &out->value);
    if (rc == 0 && (head & HISTORY_FULL))
        rc = out->type == HISTORY_PUT ? full_take(&self->rest, &out->full) : DRAX_ECORRUPT;
    self->change_bytes = (slice_t){first.data, (size_t) (self->rest.data - first.data)};
    if (rc == 0 && (head & HISTORY_PREVIOUS))
        rc = previous_take(self, &out->previous);
    return rc;
}

int history_next(history_reader_t *self, history_change_t *out) {
    if (skips_take(self))
        return DRAX_ECORRUPT;
    if (!self->rest.size)
        return self->revision == self->head.last ? 0 : DRAX_ECORRUPT;
    return stamp_take(self) || change_take(self, out) ? DRAX_ECORRUPT : 1;
}

int history_copy(history_writer_t *out, history_reader_t *in) {
    history_change_t change;
    uint64_t next = in->head.first;
    int rc;
    history_begin(out, 0, (slice_t){NULL, 0});
    if (in->dated)
        history_date(out, in->head.time_ms);
    if (in->has_repeats)
        history_repeats(out);
    while ((rc = history_next(in, &change)) == 1) {
        history_skip(out, next, change.revision - 1);
        history_add(out, &change);
        next = change.revision + 1;
    }
    history_skip(out, next, in->head.last);
    out->now.total = in->head.total;
    return rc;
}

int history_convert(history_reader_t *in, uint64_t time_ms,
                    bool (*keep)(void *hint, const history_change_t *change), void *hint,
                    buffer_t *out) {
    assert(!in->dated);
    const uint8_t *copied = in->rest.data, *end = copied + in->rest.size;
    history_change_t change;
    int rc;
    in->without_payload = true;
    buffer_reset(out);
    buffer_append(out, copied - HISTORY_HEAD_BYTES, HISTORY_HEAD_BYTES);
    date_add(out, time_ms);
    while ((rc = history_next(in, &change)) == 1) {
        slice_t bytes = in->change_bytes;
        bool versioned = keep(hint, &change);
        uint8_t head =
            (uint8_t) ((bytes.data[0] & ~HISTORY_PREVIOUS) | (versioned ? HISTORY_HOW : 0));
        buffer_append(out, copied, (size_t) (bytes.data - copied)); /* skips and a stamp */
        buffer_append(out, (const uint8_t[]){head, HOW_VERSION}, versioned ? 2 : 1);
        buffer_append(out, bytes.data + 1, bytes.size - 1);
        if (versioned)
            date_flag(out, DATE_VERSIONS);
        copied = in->rest.data;
    }
    buffer_append(out, copied, (size_t) (end - copied));
    return rc;
}

int history_versions_each(const history_reader_t *record, void (*visit)(void *hint, slice_t key),
                          void *hint) {
    history_reader_t reader = *record;
    history_change_t change;
    index_key_t key;
    int rc = 0;
    reader.without_payload = true;
    while (reader.has_versions && (rc = history_next(&reader, &change)) == 1) {
        if (!change.versioned || change.bulk)
            continue;
        version_key(&key, change.key, (moment_t){change.revision, change.ordinal});
        visit(hint, index_key(&key));
    }
    return rc;
}

/* ---- for clients ---- */

static void change_pack(map_t *map, const history_change_t *change) {
    static const char *const names[] = {
        [HISTORY_PUT] = "put", [HISTORY_DELETE] = "delete", [HISTORY_EXPIRE] = "expire"};
    map_str(map, "type", names[change->type]);
    pack_key(map_entry(map, "key"), change->key.data, change->key.size);
    if (change->type == HISTORY_PUT)
        pack_bin(map_entry(map, "value"), change->value.data, change->value.size);
    map_uint(map, "index", change->revision);
    if (change->by.size)
        pack_key(map_entry(map, "by"), change->by.data, change->by.size);
}

static void full_pack(map_t *map, const history_full_t *full) {
    map_uint(map, "created", full->created);
    map_uint(map, "version", full->version);
    if (full->lease)
        map_uint(map, "lease", full->lease);
    alias_field_pack(map, full->alias);
}

static void previous_pack(buffer_t *out, const history_previous_t *previous) {
    if (!previous->index) {
        pack_nil(out);
        return;
    }
    map_t map = map_begin(out);
    pack_bin(map_entry(&map, "value"), previous->value.data, previous->value.size);
    map_uint(&map, "index", previous->index);
    full_pack(&map, &previous->full);
}

void history_change_pack(buffer_t *out, const history_change_t *change, event_form_t form) {
    assert(form <= history_change_form(change));
    map_t map = map_begin(out);
    change_pack(&map, change);
    if (form >= EVENT_FULL && change->type == HISTORY_PUT)
        full_pack(&map, &change->full);
    if (form == EVENT_PREVIOUS)
        previous_pack(map_entry(&map, "previous"), &change->previous);
}

void history_change_pack_dated(buffer_t *out, const history_change_t *change) {
    map_t map = map_begin(out);
    change_pack(&map, change);
    if (change->wall_s)
        map_uint(&map, "time", change->wall_s);
}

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
#include "store/record/record.h"

#define TYPE_MASK 3u
#define HISTORY_STAMP 3u
#define HISTORY_NEXT 4u
#define HISTORY_KEY_HERE 8u
#define HISTORY_VALUE_HERE 16u
#define HISTORY_FULL 32u
#define HISTORY_PREVIOUS 64u
#define HEAD_BITS 127u
#define HISTORY_SKIP (HISTORY_STAMP | HISTORY_NEXT)
#define HISTORY_ALIASED (UINT64_C(1) << 62)

static int change_take(history_reader_t *self, history_change_t *out);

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
    self->now = (history_mark_t){.size = sizeof head, .total = self->now.total};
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

bool history_room(history_writer_t *self, uint64_t revision, uint64_t told) {
    if (revision != self->now.last)
        self->now.told = 0;
    self->now.told += told;
    self->now.lost = self->now.lost || (self->most && self->now.told > self->most);
    return !self->now.lost;
}

void history_add(history_writer_t *self, const history_change_t *change) {
    if (!history_room(self, change->revision,
                      HISTORY_EVENT_BYTES + change->key.size + change->value.size))
        return;
    stamp_add(self, change);
    bool has_value = change->type == HISTORY_PUT;
    bool key_here = self->copies_keys || !named(self, change->key);
    uint8_t head = (uint8_t) change->type;
    if (change->revision != self->now.last && self->now.last)
        head |= HISTORY_NEXT;
    if (key_here)
        head |= HISTORY_KEY_HERE;
    if (change->full.version)
        head |= HISTORY_FULL;
    if (change->previous.index)
        head |= HISTORY_PREVIOUS;
    size_t head_at = self->record.size;
    buffer_append(&self->record, &head, 1);
    bytes_add(self, change->key, key_here);
    if (has_value) {
        bool value_here = !named(self, change->value);
        bytes_add(self, change->value, value_here);
        if (value_here && !self->record.failed)
            self->record.data[head_at] |= HISTORY_VALUE_HERE;
    }
    if (change->full.version)
        full_add(&self->record, &change->full);
    if (change->previous.index)
        previous_add(&self->record, &change->previous);
    if (!self->now.first)
        self->now.first = change->revision;
    self->now.last = change->revision;
    self->now.total +=
        change->key.size + (has_value ? change->value.size : 0) + change->previous.value.size;
    self->now.size = self->record.size;
}

void history_skip(history_writer_t *self, uint64_t first, uint64_t last) {
    uint8_t skip[1 + VARINT_BYTES] = {HISTORY_SKIP};
    if (last < first || self->now.lost)
        return;
    buffer_append(&self->record, skip, 1 + varint_write(skip + 1, last));
    if (!self->now.first)
        self->now.first = first;
    self->now.last = last;
    self->now.size = self->record.size;
}

void history_pack_delete(buffer_t *out, slice_t key, const history_previous_t *previous) {
    uint8_t head[1 + VARINT_BYTES] = {HISTORY_DELETE | HISTORY_KEY_HERE};
    if (previous->index)
        head[0] |= HISTORY_PREVIOUS;
    buffer_append(out, head, 1 + varint_write(head + 1, key.size));
    buffer_append(out, key.data, key.size);
    if (previous->index)
        previous_add(out, previous);
}

/* They were packed as deletions. */
static void packed_retype(uint8_t *bytes, size_t count, history_type_t type) {
    history_reader_t reader = {.rest = {bytes, count}};
    history_change_t change;
    while (reader.rest.size) {
        uint8_t *head = bytes + (count - reader.rest.size);
        if (change_take(&reader, &change))
            return;
        *head = (uint8_t) ((*head & ~TYPE_MASK) | type);
    }
}

void history_add_packed(history_writer_t *self, const history_change_t *like, slice_t changes,
                        uint64_t bytes) {
    uint64_t revision = like->revision;
    history_type_t type = like->type;
    if (!changes.size)
        return;
    stamp_add(self, like);
    size_t at = self->record.size;
    buffer_append(&self->record, changes.data, changes.size);
    if (self->record.failed)
        return;
    if (type != HISTORY_DELETE)
        packed_retype(self->record.data + at, changes.size, type);
    if (revision != self->now.last && self->now.last)
        self->record.data[at] |= HISTORY_NEXT;
    if (!self->now.first)
        self->now.first = revision;
    self->now.last = revision;
    self->now.total += bytes;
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
        .index = be64_read(record.data),
        .first = first,
        .last = be64_read(record.data + 8),
        .total = be64_read(record.data + 16),
        .rest = {record.data + HISTORY_HEAD_BYTES, record.size - HISTORY_HEAD_BYTES},
        .revision = first,
    };
    return out->last >= first ? 0 : DRAX_ECORRUPT;
}

void history_payload(history_reader_t *self, slice_t payload) {
    self->payload = payload;
}

static int take(slice_t *rest, size_t size, slice_t *out) {
    if (size > rest->size)
        return DRAX_ECORRUPT;
    *out = (slice_t){rest->data, size};
    if (size) /* there may be no bytes at all */
        *rest = (slice_t){rest->data + size, rest->size - size};
    return 0;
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
    int rc = take(from, gap, &skipped);
    return rc ? rc : take(from, size, out);
}

static int skips_take(history_reader_t *self) {
    while (self->rest.size && self->rest.data[0] == HISTORY_SKIP) {
        slice_t head;
        uint64_t last;
        if (take(&self->rest, 1, &head) || varint_take(&self->rest, &last) ||
            last < self->revision || last > self->last)
            return DRAX_ECORRUPT;
        self->revision = last;
    }
    return 0;
}

static int stamp_take(history_reader_t *self) {
    slice_t head;
    if (self->rest.data[0] != HISTORY_STAMP)
        return 0;
    if (take(&self->rest, 1, &head) || varint_take(&self->rest, &self->wall_s) ||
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

static int change_take(history_reader_t *self, history_change_t *out) {
    slice_t head;
    if (take(&self->rest, 1, &head) || (head.data[0] & ~HEAD_BITS) ||
        (head.data[0] & TYPE_MASK) > HISTORY_EXPIRE)
        return DRAX_ECORRUPT;
    if (head.data[0] & HISTORY_NEXT)
        self->revision++;
    *out = (history_change_t){.revision = self->revision,
                              .type = (history_type_t) (head.data[0] & TYPE_MASK),
                              .by = self->by,
                              .wall_s = self->wall_s};
    int rc = bytes_take(self, head.data[0] & HISTORY_KEY_HERE, &out->key);
    if (rc == 0 && out->type == HISTORY_PUT)
        rc = bytes_take(self, head.data[0] & HISTORY_VALUE_HERE, &out->value);
    if (rc == 0 && (head.data[0] & HISTORY_FULL))
        rc = out->type == HISTORY_PUT ? full_take(&self->rest, &out->full) : DRAX_ECORRUPT;
    if (rc == 0 && (head.data[0] & HISTORY_PREVIOUS))
        rc = previous_take(self, &out->previous);
    return rc;
}

int history_next(history_reader_t *self, history_change_t *out) {
    if (skips_take(self))
        return DRAX_ECORRUPT;
    if (!self->rest.size)
        return self->revision == self->last ? 0 : DRAX_ECORRUPT;
    return stamp_take(self) || change_take(self, out) ? DRAX_ECORRUPT : 1;
}

int history_copy(history_writer_t *out, history_reader_t *in) {
    history_change_t change;
    uint64_t next = in->first;
    int rc;
    history_begin(out, 0, (slice_t){NULL, 0});
    while ((rc = history_next(in, &change)) == 1) {
        history_skip(out, next, change.revision - 1);
        history_add(out, &change);
        next = change.revision + 1;
    }
    history_skip(out, next, in->last);
    out->now.total = in->total;
    return rc;
}

/* ---- for clients ---- */

/* `more` fields are to follow. */
static void change_pack(buffer_t *out, const history_change_t *change, size_t more) {
    static const char *const names[] = {
        [HISTORY_PUT] = "put", [HISTORY_DELETE] = "delete", [HISTORY_EXPIRE] = "expire"};
    pack_map(out, more + 3 + (change->type == HISTORY_PUT) + (change->by.size != 0));
    pack_str(out, "type");
    pack_str(out, names[change->type]);
    pack_str(out, "key");
    pack_key(out, change->key.data, change->key.size);
    if (change->type == HISTORY_PUT) {
        pack_str(out, "value");
        pack_bin(out, change->value.data, change->value.size);
    }
    pack_str(out, "index");
    pack_uint(out, change->revision);
    if (change->by.size) {
        pack_str(out, "by");
        pack_key(out, change->by.data, change->by.size);
    }
}

static size_t full_fields(const history_full_t *full) {
    return 2u + (full->lease != 0) + (full->alias != 0);
}

static void full_pack(buffer_t *out, const history_full_t *full) {
    pack_str(out, "created");
    pack_uint(out, full->created);
    pack_str(out, "version");
    pack_uint(out, full->version);
    if (full->lease) {
        pack_str(out, "lease");
        pack_uint(out, full->lease);
    }
    alias_field_pack(out, full->alias);
}

static void previous_pack(buffer_t *out, const history_previous_t *previous) {
    pack_str(out, "previous");
    if (!previous->index) {
        pack_nil(out);
        return;
    }
    pack_map(out, 2 + full_fields(&previous->full));
    pack_str(out, "value");
    pack_bin(out, previous->value.data, previous->value.size);
    pack_str(out, "index");
    pack_uint(out, previous->index);
    full_pack(out, &previous->full);
}

void history_change_pack(buffer_t *out, const history_change_t *change, event_form_t form) {
    assert(form <= history_change_form(change));
    bool full = form >= EVENT_FULL && change->type == HISTORY_PUT;
    change_pack(out, change, (full ? full_fields(&change->full) : 0) + (form == EVENT_PREVIOUS));
    if (full)
        full_pack(out, &change->full);
    if (form == EVENT_PREVIOUS)
        previous_pack(out, &change->previous);
}

void history_change_pack_dated(buffer_t *out, const history_change_t *change) {
    change_pack(out, change, change->wall_s != 0);
    if (change->wall_s) {
        pack_str(out, "time");
        pack_uint(out, change->wall_s);
    }
}

/* history.h: what changed at which revision: the records that watches are fed from.
 *
 * Owns: the layout of history records. Keys and values are stored elsewhere already, so a record
 * mostly says where: in the payload of its log entry, or in the index by key (version.h). Must not
 * know: the journal, queries.
 *
 *   pair   = "h" first:u64 -> record          first: revision of the record's first change
 *   record = index:u64 last:u64 total:u64 date? (stamp? (change | bulk) | skip)*
 *   date   = (11 | DATE_REPEATS | DATE_VERSIONS):u8 time_ms:varint        cluster time
 *   skip   = 7:u8 revision:varint             the revisions up to this one have no changes
 *   stamp  = 3:u8 wall_s:varint size:varint name   when and by whom, of the changes that follow
 *   bulk   = (35 | HISTORY_NEXT | BULK_EXPIRES | BULK_PAIRS):u8 id:varint      a bulk deletion
 *   change = head:u8 how:u8? key value? full? previous?     no value: delete, expire, HOW_VALUE
 *   head   = type, 2 bits | HISTORY_NEXT | HISTORY_KEY_HERE | HISTORY_VALUE_HERE | HISTORY_FULL
 *            | HISTORY_PREVIOUS | HISTORY_HOW
 *   how    = HOW_VALUE: the value is found by the key | HOW_VERSION: the old pair has a version
 *   full   = created:varint version:varint lease:varint [alias:varint]   of a put, with
 *            HISTORY_FULL; HISTORY_ALIASED is added to `lease` if an alias follows
 *   previous = index:varint full size:varint byte{size}        with HISTORY_PREVIOUS
 *   key, value = gap:varint size:varint       of the payload: `gap` bytes after the last one named
 *              | size:varint byte{size}       with its _HERE bit
 *
 * `index` is the log entry, 0 when the record needs none; `last` the revision at which it ends;
 * `total` counts the bytes that the history keeps up to the end of this record. HISTORY_NEXT says
 * that the change has the next revision, without it that of the change before. A varint has 7 bits
 * a byte, lowest first. Records are derived: equal on all nodes in what they tell, not in their
 * bytes; so they are not in the digest.
 *
 * A stored record has a `date`, and no `previous`. A portable one, as in snapshots, has no `date`,
 * `bulk` or `how`, and its `previous` is the pair that the change replaced or deleted. Release
 * 0.2.0 cannot read `skip`, `full` or `previous`, so they are written only from cluster version 2.
 */
#ifndef DRAX_STORE_HISTORY_H
#define DRAX_STORE_HISTORY_H

#include "broker/limits.h"
#include "broker/message/past.h"
#include "store/kv/kv.h"

#define PREFIX_HISTORY 'h'
#define HISTORY_KEY_BYTES 9u
#define HISTORY_HEAD_BYTES 24u
#define HISTORY_HEAD_MOST_BYTES (HISTORY_HEAD_BYTES + 11u) /* with the date */

typedef enum { HISTORY_PUT = 0, HISTORY_DELETE = 1, HISTORY_EXPIRE = 2 } history_type_t;

/* What a full pair has besides its key, value and index. */
typedef struct history_full {
    uint64_t created;
    uint64_t version; /* 0: none of this is known */
    uint64_t lease;   /* 0: none */
    uint64_t alias;   /* of that lease; 0: none */
} history_full_t;

typedef struct history_previous {
    uint64_t index; /* 0: the key did not exist, or the pair was not kept */
    history_full_t full;
    slice_t value;
} history_previous_t;

typedef struct history_change {
    uint64_t revision;
    history_type_t type;
    slice_t key, value; /* value: of a put */
    slice_t by;         /* a user's name; size 0: nobody's */
    uint64_t wall_s;    /* seconds since 1970; 0: not known */
    history_full_t full; /* of a put */
    history_previous_t previous;

    uint32_t ordinal;    /* when it is read: its position in its revision, from 1 */
    bool value_indexed;  /* the record lacks the value, which is found by the key */
    bool versioned;      /* the pair that it replaced has a version; of `bulk`: all such pairs do */
    bool bulk;           /* it has no key, and stands for all the keys of a bulk deletion */
    uint64_t bulk_id;
    uint64_t kept_bytes; /* when it is written: the size of the pairs that it replaced */
} history_change_t;

static inline bool history_change_creates(const history_change_t *self) {
    return self->type == HISTORY_PUT && self->full.version == 1;
}

/* The richest form in which the change can be given to clients. */
event_form_t history_change_form(const history_change_t *self);

void history_key(uint8_t out[HISTORY_KEY_BYTES], uint64_t first);
int history_key_parse(slice_t key, uint64_t *first); /* DRAX_ECORRUPT */

/* ---- writing ---- */

typedef struct history_stamp {
    uint64_t wall_s;
    size_t by_size;
    uint8_t by[LIMIT_USER_NAME_BYTES];
} history_stamp_t;

/* Where a record being written stands. */
typedef struct history_mark {
    size_t size;          /* of the record */
    size_t at;            /* in the payload: behind what was named last */
    uint64_t first, last; /* revisions; 0: no change yet */
    uint64_t total;
    uint32_t changes; /* of the revision `last` */
    history_stamp_t stamp; /* the last one written */
} history_mark_t;

typedef struct history_writer {
    buffer_t record;
    slice_t payload; /* of the entry; borrowed */
    bool dated;
    history_mark_t now;
} history_writer_t;

/* Begins a record of the entry `index`; `payload` is borrowed until the next begin. index 0: all
 * keys and values are to be held by the record. */
void history_begin(history_writer_t *self, uint64_t index, slice_t payload);
/* Makes it a stored record. Call this right after history_begin. */
void history_date(history_writer_t *self, uint64_t time_ms);
/* The ordinal that the next change gets if it has this revision. */
uint32_t history_ordinal(const history_writer_t *self, uint64_t revision);
/* Notes that a revision of a stored record changes a key that it has written before. */
void history_repeats(history_writer_t *self);
/* Revisions never fall, and grow by one at the most. What of `key` and `value` lies within the
 * payload is named, the rest copied. */
void history_add(history_writer_t *self, const history_change_t *change);
/* Adds the revisions from `first` to `last`, which have no changes. `first` follows the last
 * revision that was added. Does nothing if `last` is below `first`. */
void history_skip(history_writer_t *self, uint64_t first, uint64_t last);
/* Takes back all that was added since `mark` was `self->now`. */
void history_rewind(history_writer_t *self, const history_mark_t *mark);
/* The record, complete: borrowed until the next begin; size 0: nothing changed. self->record.failed
 * when memory ran out. */
slice_t history_end(history_writer_t *self);
void history_writer_free(history_writer_t *self);

/* ---- reading ---- */

typedef struct history_head {
    uint64_t index, first, last, total;
    uint64_t time_ms; /* 0 for a portable record */
} history_head_t;

typedef struct history_reader {
    history_head_t head;
    bool dated, has_repeats, has_versions;
    slice_t rest, payload;
    uint64_t revision; /* of the last change read */
    slice_t by;        /* likewise, and the next */
    uint64_t wall_s;
    uint32_t ordinal;
    slice_t change_bytes; /* from its head up to its `previous` */
    bool without_payload; /* if set, keys and values that lie in the payload are read as empty */
} history_reader_t;

/* DRAX_ECORRUPT. `record` is borrowed. */
int history_open(history_reader_t *out, uint64_t first, slice_t record);
/* The payload of the entry `index`; borrowed. Needed before history_next, unless index is 0 or
 * `without_payload` is set. */
void history_payload(history_reader_t *self, slice_t payload);
/* 1: `out` is the next change, borrowing from record and payload. 0: no more. DRAX_ECORRUPT: the
 * record does not fit the payload. */
int history_next(history_reader_t *self, history_change_t *out);

/* Makes a record that needs no entry of what `in` tells, all of it; `in` must not have been read.
 * DRAX_ECORRUPT. The record is history_end's. */
int history_copy(history_writer_t *out, history_reader_t *in);
/* Turns a portable record, which must not have been read, into a stored one in `out`. It drops the
 * previous pairs; `keep` gets each change, and returns whether it has given it a version. The
 * payload is not needed. DRAX_ECORRUPT. */
int history_convert(history_reader_t *in, uint64_t time_ms,
                    bool (*keep)(void *hint, const history_change_t *change), void *hint,
                    buffer_t *out);
/* Visits the stored keys of the versions that the record's changes have made, except in bulk
 * deletions. It needs no payload, and without `has_versions` only the record's head. */
int history_versions_each(const history_reader_t *record, void (*visit)(void *hint, slice_t key),
                          void *hint);

/* A change as the protocol gives it to clients. `form` is at most history_change_form. */
void history_change_pack(buffer_t *out, const history_change_t *change, event_form_t form);
/* The same in the plain form, with its `time` where that is known. */
void history_change_pack_dated(buffer_t *out, const history_change_t *change);

#endif

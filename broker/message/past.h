/* past.h: what gateway and storage say to each other about changes of keys.
 *
 *   HISTORY: batch of [token, question]      question = sender [kind, from, filter]
 *   PAST:    batch of [token, answer]        answer = [compacted, next, more, unreadable, [event ...]]
 *                                                   | denied
 *   CHANGES: batch of [revision, event]      event: as clients get it, in the richest form known;
 *                                                   or only the key:bin, if nobody watches that
 *                                            filter = [keys, key:bin, end:bin, form]
 *
 * The changes that match a filter, from a revision on: `compacted` is 0, or the next revision that
 * is worth asking for, if `from` is not kept in that form; `next` the first revision that was not
 * looked at: an answer may be short; `more` is false. `unreadable` comes with `compacted`, and says
 * that the changes were not discarded, but cannot be read from the disk now.
 * The next page of the view `from` (storage/view.c): pairs instead of events, `more` when there is
 * another page, `next` as for a watch that has them all; `compacted` when the view is gone.
 * `denied` is a str: why the sender (sender.h) may not read that any more.
 * The end of a view is not answered. Nor is PAST_HEARD, by which the gateway acknowledges `from`
 * more bytes of CHANGES, each time it has worked through PAST_HEARD_BYTES. Nor is the list of the
 * filters that are watched: PAST_LIST_BEGIN, a PAST_LIST_ADD for each, and PAST_LIST_END. All keys
 * count as watched before the first list, and from the beginning of a list to its end.
 */
#ifndef DRAX_BROKER_PAST_H
#define DRAX_BROKER_PAST_H

#include "broker/message/sender.h"

/* Views that storage keeps open at a time. Users share them (share.h). */
#define PAST_VIEWS 16u
#define PAST_HEARD_BYTES (512u << 10)
/* The longest list, and the bytes of its keys. Storage compares each change with all of it. */
#define PAST_LIST_FILTERS 256u
#define PAST_LIST_BYTES (32u << 10)

/* The fields of an event. Each form adds fields after those of the form before it. */
typedef enum {
    EVENT_PLAIN,   /* type, key, value?, index, by? */
    EVENT_FULL,    /* for a put: created, version, lease? */
    EVENT_PREVIOUS /* previous */
} event_form_t;

typedef enum {
    FILTER_KEY,    /* `key` alone */
    FILTER_PREFIX, /* all keys that begin with `key` */
    FILTER_RANGE   /* from `key` up to, but not including, `end`; an empty `end` is no bound */
} filter_keys_t;

/* Which changes a watch wants, and in which form. */
typedef struct filter {
    filter_keys_t keys;
    slice_t key, end;
    event_form_t form;
} filter_t;

bool filter_covers(const filter_t *self, slice_t key);

typedef enum {
    PAST_CHANGES,
    PAST_PAGE,
    PAST_END,
    PAST_HEARD,
    PAST_LIST_BEGIN,
    PAST_LIST_ADD,
    PAST_LIST_END
} past_kind_t;

typedef struct past_question {
    past_kind_t kind;
    filter_t filter;
    uint64_t from;
    sender_t sender;
} past_question_t;

void past_question_write(buffer_t *out, const past_question_t *question);
/* DRAX_EPROTO. Slices borrow from `bytes`; so below. */
int past_question_read(past_question_t *out, slice_t bytes);

typedef struct past_answer {
    uint64_t compacted, next;
    bool more;
    size_t count;
    slice_t events; /* `count` of them, one behind the other */
    slice_t denied; /* with a size: nothing else counts */
    bool unreadable;
} past_answer_t;

void past_answer_write(buffer_t *out, const past_answer_t *answer);
int past_answer_read(past_answer_t *out, slice_t bytes);

/* The key of an element of CHANGES. */
int event_key(slice_t event, slice_t *key);
/* Appends the event in `form`. Returns false, and appends nothing, if it lacks such fields. */
bool event_append(buffer_t *out, slice_t event, event_form_t form);

#endif

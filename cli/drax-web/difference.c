/* difference.c: what has changed between two values, in a bounded time and size.
 *
 *   PART = {"kind": "same" | "removed" | "added", "head", "tail"?, "size"}
 *
 * A long part has only its first and last bytes. No part begins inside a UTF-8 character. The
 * result is always a true difference, but not always the shortest.
 */
#include <string.h>

#include "broker/base/minmax.h"
#include "cli/drax-web/web.h"

#define EDITS_MAX 8U    /* the last one covers all that remain */
#define EDIT_BYTES 512U /* so does one that is longer than this */
#define SAME_SHOWN 30U  /* bytes at each end of a part */
#define EDIT_SHOWN 200U
/* An edit ends before this many equal bytes. The long run is tried first, because short ones repeat
 * in a list of records. */
#define LONG_RUN 96U
#define SHORT_RUN 12U

static bool is_inside(slice_t text, size_t at) {
    return at < text.size && (text.data[at] & 0xc0) == 0x80;
}

/* The start of the character at `at`. */
static size_t start_of(slice_t text, size_t at) {
    for (int steps = 0; steps < 3 && at && is_inside(text, at); steps++)
        at--;
    return at;
}

/* Adds the first `size` bytes of `text` as a part, and removes them from it. False: no memory. */
static bool part_take(json_t *parts, const char *kind, slice_t *text, size_t size) {
    const slice_t part = {text->data, size};
    const size_t shown = strcmp(kind, "same") == 0 ? SAME_SHOWN : EDIT_SHOWN;
    const bool cut = size > 3 * shown;
    const size_t head = cut ? start_of(part, shown) : size;
    const size_t tail = cut ? start_of(part, size - shown) : size;
    *text = (slice_t){text->data + size, text->size - size};
    return !size || json_array_append_new(
                        parts, json_pack("{s:s,s:o,s:o*,s:I}", "kind", kind, "head",
                                         bytes_json(part.data, head), "tail",
                                         cut ? bytes_json(part.data + tail, size - tail) : nullptr,
                                         "size", (json_int_t) size)) == 0;
}

static size_t prefix_size(slice_t a, slice_t b) {
    size_t size = 0;
    while (size < MIN_OF(a.size, b.size) && a.data[size] == b.data[size])
        size++;
    return start_of(a, size);
}

static size_t suffix_size(slice_t a, slice_t b) {
    size_t size = 0;
    while (size < MIN_OF(a.size, b.size) && a.data[a.size - size - 1] == b.data[b.size - size - 1])
        size++;
    while (size && is_inside(a, a.size - size))
        size--;
    return size;
}

typedef struct edit {
    size_t removed, added;
} edit_t;

/* Finds the shortest edit at the start of `old` after which `run` bytes are as in `new`. */
static bool edit_find(slice_t old, slice_t new, size_t run, edit_t *out) {
    for (size_t size = 1; size <= EDIT_BYTES; size++) {
        for (size_t removed = 0, added = size; removed <= size; removed++, added--) {
            if (removed + run > old.size || added + run > new.size || is_inside(old, removed) ||
                memcmp(old.data + removed, new.data + added, run) != 0)
                continue;
            *out = (edit_t){removed, added};
            return true;
        }
    }
    return false;
}

static bool same_take(json_t *parts, slice_t *old, slice_t *new) {
    const size_t size = prefix_size(*old, *new);
    *old = (slice_t){old->data + size, old->size - size};
    return part_take(parts, "same", new, size);
}

json_t *difference_json(slice_t old, slice_t new) {
    json_t *parts = json_array();
    bool ok = same_take(parts, &old, &new);
    const size_t suffix = suffix_size(old, new);
    old.size -= suffix;
    new.size -= suffix;
    for (size_t count = 1; ok && (old.size || new.size); count++) {
        edit_t edit = {old.size, new.size};
        if (count < EDITS_MAX && !edit_find(old, new, LONG_RUN, &edit))
            (void) edit_find(old, new, SHORT_RUN, &edit);
        ok = part_take(parts, "removed", &old, edit.removed) &&
             part_take(parts, "added", &new, edit.added) && same_take(parts, &old, &new);
    }
    new.size = suffix;
    if (ok && part_take(parts, "same", &new, suffix))
        return parts;
    json_decref(parts);
    return nullptr;
}

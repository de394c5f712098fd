/* sizes.c: see sizes.h. */
#include "cli/status/sizes.h"

#include <assert.h>
#include <stdlib.h>

#include "cli/drax-cli/text/request_options.h"

/* A node reads a page in one turn, so this bounds how long its other clients wait. */
#define PAGE_KEYS 1000u

/* ---- entries ---- */

/* Returns the size of the subdirectory's name with which `key` begins, or 0 if the key is an entry
 * of its own. */
static size_t subdirectory_size(const sizes_t *self, slice_t key) {
    slice_t directory = self->directory;
    size_t size = directory.size - (directory.size && directory.data[directory.size - 1] == '/');
    size++; /* the directory's slash, or at the top level the key's first byte */
    for (size_t level = 0; level < self->depth; level++) {
        const uint8_t *slash =
            size < key.size ? memchr(key.data + size, '/', key.size - size) : NULL;
        if (!slash)
            return 0;
        size = (size_t) (slash - key.data) + 1;
    }
    return size;
}

static int entry_compare(const void *first, const void *second) {
    const sizes_entry_t *a = first, *b = second;
    if (a->sum.bytes != b->sum.bytes)
        return a->sum.bytes > b->sum.bytes ? -1 : 1;
    return slice_compare((slice_t){a->name, a->name_size}, (slice_t){b->name, b->name_size});
}

void sizes_sort(sizes_t *self) {
    if (self->largest_count)
        qsort(self->largest, self->largest_count, sizeof *self->largest, entry_compare);
    while (self->largest_count > self->limit)
        free(self->largest[--self->largest_count].name);
}

static int entry_finish(sizes_t *self) {
    if (!self->unfinished.keys || !self->after_size)
        return 0;
    size_t size = subdirectory_size(self, (slice_t){self->after, self->after_size});
    sizes_entry_t entry = {
        .name_size = size ? size : self->after_size, .directory = size, .sum = self->unfinished};
    if (!self->largest)
        self->largest = calloc(2 * self->limit, sizeof *self->largest);
    entry.name = self->largest ? malloc(entry.name_size) : NULL;
    if (!entry.name)
        return DRAX_ERR_NO_MEMORY;
    memcpy(entry.name, self->after, entry.name_size);
    self->largest[self->largest_count++] = entry;
    if (self->largest_count == 2 * self->limit)
        sizes_sort(self);
    self->count++;
    self->total.keys += entry.sum.keys;
    self->total.bytes += entry.sum.bytes;
    self->unfinished = (sizes_sum_t){0};
    return 0;
}

static int pair_count(sizes_t *self, const drax_field_t *pair) {
    slice_t key = {0};
    key.data = drax_field_bytes(drax_field_find(pair, "key"), &key.size);
    if (!key.size || key.size > sizeof self->after)
        return DRAX_ERR_PROTOCOL;
    size_t size = subdirectory_size(self, key);
    bool continues = size && size <= self->after_size && memcmp(key.data, self->after, size) == 0;
    int error = continues ? 0 : entry_finish(self);
    if (error != 0)
        return error;
    memcpy(self->after, key.data, key.size);
    self->after_size = key.size;
    self->unfinished.keys++;
    self->unfinished.bytes += key.size + drax_field_uint(drax_field_find(pair, "size"));
    return 0;
}

/* ---- pages ---- */

static int page_ask(const sizes_t *self, drax_result_t **out) {
    const request_option_t options[] = {{"keys_only", .on = true},
                                        {"sizes", .on = true},
                                        {"stale", .on = self->stale},
                                        {"as", .text = self->as},
                                        {"limit", .number = PAGE_KEYS},
                                        {"after", .key = {self->after, self->after_size}},
                                        {0}};
    int error = request_read(self->drax, "list", self->directory, options, out);
    return error == DRAX_ERR_KEY_NOT_FOUND ? 0 : error;
}

int sizes_step(sizes_t *self) {
    assert(self->depth >= 1 && self->limit >= 1 && !self->ended);
    drax_result_t *page;
    int error = page_ask(self, &page);
    const drax_field_t *pairs = drax_field_find(drax_result_map(page), "pairs");
    size_t count = drax_field_count(pairs);
    for (size_t i = 0; error == 0 && i < count; i++)
        error = pair_count(self, drax_field_at(pairs, i));
    self->ended = error == 0 && !(count && drax_result_more(page));
    drax_result_destroy(&page);
    return self->ended ? entry_finish(self) : error;
}

/* ---- results ---- */

json_t *sizes_json(const sizes_t *self, json_t *(*name_json)(const void *data, size_t size)) {
    json_t *largest = json_array();
    for (size_t i = 0; i < self->largest_count; i++) {
        const sizes_entry_t *entry = &self->largest[i];
        json_t *item =
            json_pack("{s:o,s:b,s:I,s:I}", "name", name_json(entry->name, entry->name_size),
                      "directory", entry->directory, "keys", (json_int_t) entry->sum.keys, "bytes",
                      (json_int_t) entry->sum.bytes);
        if (json_array_append_new(largest, item) != 0) {
            json_decref(largest);
            return NULL;
        }
    }
    return json_pack("{s:I,s:I,s:I,s:o}", "keys", (json_int_t) self->total.keys, "bytes",
                     (json_int_t) self->total.bytes, "count", (json_int_t) self->count, "largest",
                     largest);
}

void sizes_end(sizes_t *self) {
    while (self->largest_count)
        free(self->largest[--self->largest_count].name);
    free(self->largest);
    self->largest = NULL;
}

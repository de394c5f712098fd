/* pages.c: lists keys page by page, from a view that the node keeps. Prefixes and ranges are read
 * as parts of a directory's `list`, because only `list` has the options `lives` and `shallow`. Only
 * a listing at a revision uses `range`, because `list` cannot read the past. */
#include "cli/drax-cli/commands/io/pages.h"

#include <string.h>
#include <unistd.h>

#include "broker/base/list_restart.h"
#include "broker/base/minmax.h"
#include "cli/drax-cli/text/request_options.h"

/* ---- bounds ---- */

static bool bound_set(bound_t *self, const char *bytes, size_t size) {
    self->size = MIN_OF(size, sizeof self->bytes);
    memcpy(self->bytes, bytes, self->size);
    return self->size == size;
}

/* Moves the bound behind all keys that begin with it. */
static void bound_pass(bound_t *self) {
    while (self->size && self->bytes[self->size - 1] == '\xff')
        self->size--;
    if (self->size)
        ((unsigned char *) self->bytes)[self->size - 1]++;
}

bool pages_prefix_range(const char *prefix, bound_t *start, bound_t *end) {
    bool fits = bound_set(start, prefix, strlen(prefix));
    *end = *start;
    bound_pass(end);
    return fits;
}

bool pages_directory_range(const char *directory, bound_t *start, bound_t *end) {
    size_t size = strlen(directory);
    size -= size && directory[size - 1] == '/';
    if (size >= sizeof start->bytes)
        return false;
    (void) bound_set(start, directory, size);
    if (size)
        start->bytes[start->size++] = '/';
    *end = *start;
    bound_pass(end);
    return true;
}

static int bound_compare(const bound_t *self, const bound_t *other) {
    int order = memcmp(self->bytes, other->bytes, MIN_OF(self->size, other->size));
    return order ? order : (self->size > other->size) - (self->size < other->size);
}

/* ---- requests ---- */

void pages_skip(pages_t *self, const char *start, size_t size) {
    memset(self->after, 0xff, sizeof self->after);
    memcpy(self->after, start, MIN_OF(size, sizeof self->after));
    self->after_size = sizeof self->after;
}

static int cursor_init(pages_t *self) {
    const char *first = self->prefix ? self->prefix : "";
    first = self->start && strcmp(self->start, first) > 0 ? self->start : first;
    size_t size = strlen(first);
    if (size == 0 || size > sizeof self->after)
        return size ? DRAX_ERR_KEY_NOT_FOUND : 0;
    pages_skip(self, first, size);
    self->after[size - 1]--;
    return 0;
}

static slice_t directory_of(const pages_t *self) {
    const char *first = self->prefix ? self->prefix : self->start ? self->start : "";
    const char *last = self->prefix ? self->prefix : self->end ? self->end : "";
    size_t size = 0;
    for (size_t i = 0; first[i] && first[i] == last[i]; i++)
        size = first[i] == '/' ? i + 1 : size;
    return self->directory ? slice_of_text(self->directory)
                           : (slice_t){(const uint8_t *) first, size};
}

static int list_ask(pages_t *self, uint64_t limit) {
    const uint8_t *after = self->after_size ? (const uint8_t *) self->after : NULL;
    const request_option_t options[] = {{"keys_only", .on = self->keys_only},
                                        {"stale", .on = self->stale},
                                        {"lives", .on = self->lives},
                                        {"full", .on = self->full},
                                        {"shallow", .on = self->shallow},
                                        {"limit", .number = limit},
                                        {"view", .number = self->view, .zero = !self->page_limit},
                                        {"after", .key = {after, self->after_size}},
                                        {0}};
    int error = request_read(self->drax, "list", directory_of(self), options, &self->page);
    self->view = drax_result_view(self->page);
    return error;
}

/* The range of the keys that have not been listed yet. False if no key can be in it. */
static bool rest_find(const pages_t *self, bound_t *start, bound_t *end) {
    bound_t other;
    if (self->directory ? !pages_directory_range(self->directory, start, end)
                        : !pages_prefix_range(self->prefix ? self->prefix : "", start, end))
        return false;
    if (self->start && bound_set(&other, self->start, strlen(self->start)) &&
        bound_compare(&other, start) > 0)
        *start = other;
    if (self->end && bound_set(&other, self->end, strlen(self->end)) && other.size &&
        (!end->size || bound_compare(&other, end) < 0))
        *end = other;
    if (!self->given)
        return true;
    (void) bound_set(start, self->after, self->after_size);
    if (start->size < sizeof start->bytes)
        start->bytes[start->size++] = '\0';
    else
        bound_pass(start);
    return start->size > 0;
}

static int range_ask(pages_t *self, uint64_t limit) {
    bound_t start, end;
    if (!rest_find(self, &start, &end))
        return DRAX_ERR_KEY_NOT_FOUND;
    drax_options_t *options = drax_options_new();
    if (!options)
        return DRAX_ERR_NO_MEMORY;
    drax_options_revision_set(options, self->revision);
    drax_options_keys_only_set(options, self->keys_only);
    drax_options_stale_set(options, self->stale);
    drax_options_full_set(options, self->full);
    drax_options_limit_set(options, limit);
    drax_options_count_set(options, false);
    int error =
        drax_range(self->drax, start.bytes, start.size, end.bytes, end.size, options, &self->page);
    drax_options_destroy(&options);
    return error;
}

static int page_ask(pages_t *self) {
    uint64_t limit = self->limit ? self->limit - self->given : self->page_limit;
    drax_result_destroy(&self->page);
    return self->revision ? range_ask(self, limit) : list_ask(self, limit);
}

/* ---- pages ---- */

static bool key_wanted(const pages_t *self, const char *key, size_t size) {
    size_t prefix = self->prefix ? strlen(self->prefix) : 0,
           end = self->end ? strlen(self->end) : 0;
    if (!key || (prefix && (size < prefix || memcmp(key, self->prefix, prefix) != 0)))
        return false;
    int order = end ? memcmp(key, self->end, MIN_OF(size, end)) : -1;
    return size <= sizeof self->after && (order < 0 || (order == 0 && size < end));
}

static void page_cut(pages_t *self) {
    size_t all = drax_result_pair_count(self->page), size;
    for (self->count = 0; self->count < all; self->count++) {
        const char *key = drax_result_pair_key(self->page, self->count, &size);
        if (!key_wanted(self, key, size))
            break;
        memcpy(self->after, key, size);
        self->after_size = size;
    }
    self->given += self->count;
    self->more = all > 0 && self->count == all && drax_result_more(self->page);
}

int pages_next(pages_t *self, const drax_result_t **page) {
    *page = NULL;
    bool first = !self->page && !self->given;
    if (!first && (!self->more || (self->limit && self->given >= self->limit)))
        return 0;
    int error = first ? cursor_init(self) : 0;
    if (error == 0)
        error = page_ask(self);
    page_cut(self);
    if (error != 0)
        return error == DRAX_ERR_KEY_NOT_FOUND && !first ? 0 : error;
    if (first && !self->count && (!self->directory || self->revision))
        return DRAX_ERR_KEY_NOT_FOUND;
    *page = self->page;
    return 0;
}

bool pages_restart(pages_t *self, int error) {
    if (error != DRAX_ERR_COMPACTED || self->revision || self->restarts == LIST_RESTARTS_MAX)
        return false;
    (void) usleep(1000 * list_restart_pause_ms(++self->restarts));
    self->given = self->after_size = 0;
    return true;
}

void pages_end(pages_t *self) {
    drax_result_destroy(&self->page);
    if (self->view) /* a page that reaches its limit is the last one */
        (void) list_ask(self, 1);
    drax_result_destroy(&self->page);
}

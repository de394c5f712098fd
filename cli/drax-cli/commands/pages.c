/* pages.c: lists keys page by page. Each page is linearizable, but the listing as a whole is not a
 * snapshot. Prefixes and ranges are read as parts of a directory's `list`, because the `range`
 * method would count all remaining keys for every page. */
#include "cli/drax-cli/commands/pages.h"

#include <string.h>

void pages_skip(pages_t *self, const char *start, size_t size) {
    memset(self->after, 0xff, sizeof self->after);
    memcpy(self->after, start, size < sizeof self->after ? size : sizeof self->after);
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

static void directory_add(const pages_t *self, drax_request_t *request) {
    const char *first = self->prefix ? self->prefix : self->start ? self->start : "";
    const char *last = self->prefix ? self->prefix : self->end ? self->end : "";
    size_t size = 0;
    for (size_t i = 0; first[i] && first[i] == last[i]; i++)
        size = first[i] == '/' ? i + 1 : size;
    if (self->directory)
        drax_request_key_add(request, self->directory, strlen(self->directory));
    else
        drax_request_key_add(request, first, size);
}

static void switch_add(drax_request_t *request, const char *name, bool on) {
    if (!on)
        return;
    drax_request_text_add(request, name);
    drax_request_bool_add(request, true);
}

static int page_ask(pages_t *self) {
    uint64_t limit = self->limit ? self->limit - self->given : self->page_limit;
    int options = self->keys_only + self->stale + self->lives + !!limit + !!self->after_size;
    drax_request_t *request = drax_request_new("list", DRAX_READ);
    if (!request)
        return DRAX_ERR_NO_MEMORY;
    directory_add(self, request);
    if (options)
        drax_request_map_add(request, (size_t) options);
    switch_add(request, "keys_only", self->keys_only);
    switch_add(request, "stale", self->stale);
    switch_add(request, "lives", self->lives);
    if (limit) {
        drax_request_text_add(request, "limit");
        drax_request_uint_add(request, limit);
    }
    if (self->after_size) {
        drax_request_text_add(request, "after");
        drax_request_key_add(request, self->after, self->after_size);
    }
    drax_result_destroy(&self->page);
    int error = drax_request_call(self->drax, request, NULL, &self->page);
    drax_request_destroy(&request);
    return error;
}

static bool key_wanted(const pages_t *self, const char *key, size_t size) {
    size_t prefix = self->prefix ? strlen(self->prefix) : 0,
           end = self->end ? strlen(self->end) : 0;
    if (!key || (prefix && (size < prefix || memcmp(key, self->prefix, prefix) != 0)))
        return false;
    int order = end ? memcmp(key, self->end, size < end ? size : end) : -1;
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
    if (first && !self->count && !self->directory)
        return DRAX_ERR_KEY_NOT_FOUND;
    *page = self->page;
    return 0;
}

void pages_end(pages_t *self) {
    drax_result_destroy(&self->page);
}

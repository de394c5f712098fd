/* view.c: the keys of a directory or a range as they were at one flush, page by page, while the
 * state goes on: the first pairs of a watch that do not fit in one answer.
 */
#include <stdlib.h>

#include "broker/error.h"
#include "store/state/reads/page.h"
#include "store/state/reads/span.h"

struct state_view {
    kv_iterator_t *at; /* the first pair that is on no page yet */
    uint64_t revision;
    span_t span;
    bool full_pairs;
    range_tombstones_t tombstones; /* at that revision */
};

/* The meta record as the view sees it. DRAX_ENOTFOUND: nothing was ever flushed. */
static int revision_load(state_view_t *self) {
    static const uint8_t meta_key[] = {PREFIX_META};
    slice_t key = {meta_key, sizeof meta_key};
    meta_t meta;
    kv_iterator_seek(self->at, key);
    if (!kv_iterator_valid(self->at) || kv_key_compare(kv_iterator_key(self->at), key) != 0) {
        int rc = kv_iterator_error(self->at);
        return rc ? rc : DRAX_ENOTFOUND;
    }
    int rc = meta_decode(&meta, kv_iterator_value(self->at));
    self->revision = meta.revision;
    return rc;
}

int state_view_open(state_t *self, const filter_t *filter, state_view_t **out) {
    *out = NULL;
    state_view_t *view = calloc(1, sizeof *view);
    if (!view)
        return DRAX_ENOMEM;
    span_of_filter(&view->span, filter);
    view->full_pairs = filter->form >= EVENT_FULL;
    int rc = DRAX_ENOMEM;
    view->at = kv_iterator_new(self->kv);
    if (view->at)
        rc = revision_load(view);
    if (rc == 0)
        rc = range_tombstones_load(&view->tombstones, view->at);
    if (rc) {
        state_view_close(&view);
        return rc;
    }
    kv_iterator_seek(view->at, record_key(&view->span.start));
    *out = view;
    return 0;
}

void state_view_close(state_view_t **view) {
    state_view_t *old = *view;
    *view = NULL;
    if (!old)
        return;
    kv_iterator_destroy(&old->at);
    range_tombstones_free(&old->tombstones);
    free(old);
}

uint64_t state_view_revision(const state_view_t *self) {
    return self->revision;
}

int state_view_page(state_view_t *self, buffer_t *out, size_t *count, bool *more) {
    page_t page = {.pairs = out, .full_pairs = self->full_pairs};
    int rc = 0;
    while (rc == 0 && kv_iterator_valid(self->at) &&
           span_has(&self->span, kv_iterator_key(self->at))) {
        slice_t key = kv_iterator_key(self->at), value = kv_iterator_value(self->at);
        rc = range_tombstones_cover(&self->tombstones, key, value) ? 0
                                                                   : page_add(&page, key, value);
        if (page.full)
            break;
        kv_iterator_next(self->at);
    }
    *count = page.count;
    *more = page.full;
    return rc ? rc : kv_iterator_error(self->at);
}

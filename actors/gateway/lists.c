/* lists.c: see lists.h. */
#include "actors/gateway/lists.h"

constexpr size_t VIEWS = sizeof((gateway_lists_t){}).views / sizeof(list_view_t);

/* The field `view`, which is the first of a result that has one, or 0. */
static uint64_t view_of(slice_t outcome) {
    item_t error, map, name, id;
    const bool found = unpack_item(&outcome, &error) == 0 && error.type == ITEM_NIL &&
                       unpack_item(&outcome, &map) == 0 && unpack_item(&outcome, &name) == 0 &&
                       name.type == ITEM_STR &&
                       slice_compare(name.bytes, slice_of_text("view")) == 0 &&
                       unpack_item(&outcome, &id) == 0 && id.type == ITEM_UINT;
    return found ? id.number : 0;
}

void gateway_lists_answered(gateway_lists_t *self, const pending_t *pending, slice_t outcome) {
    if (pending->method != METHOD_LIST && pending->method != METHOD_RANGE)
        return;
    const uint64_t id = view_of(outcome), now_ms = self->node->now_ms;
    if (!id && (!pending->view || rpc_outcome_code(outcome) != RPC_OK))
        return; /* a refusal leaves the view open */
    list_view_t *oldest = self->views;
    for (list_view_t *view = self->views; view < self->views + VIEWS; view++) {
        if (view->id == pending->view)
            *view = (list_view_t){};
        if (view->answered_ms < oldest->answered_ms)
            oldest = view;
    }
    if (id && pending->connection_id)
        *oldest = (list_view_t){id, pending->connection_id, now_ms, now_ms + GATEWAY_LIST_LOOK_MS};
}

uint64_t gateway_lists_orphan(const gateway_lists_t *self, slice_t outcome) {
    const uint64_t id = view_of(outcome);
    for (const list_view_t *view = self->views; view < self->views + VIEWS; view++)
        if (view->id == id)
            return 0; /* a later page, which its client can ask for again */
    return id;
}

uint64_t gateway_lists_abandoned(gateway_lists_t *self) {
    for (list_view_t *view = self->views; view < self->views + VIEWS; view++) {
        const uint64_t id = view->id;
        if (!id || self->node->now_ms < view->look_ms)
            continue;
        view->look_ms = self->node->now_ms + GATEWAY_LIST_LOOK_MS;
        if (!self->node->options.line_stands(view->connection_id)) {
            *view = (list_view_t){};
            return id;
        }
    }
    return 0;
}

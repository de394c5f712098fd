/* watch.c: converts between the requests that follow changes of keys and their filters. */
#include "broker/rpc/rpc.h"

bool method_watches(method_t method) {
    return method == METHOD_WATCH || method == METHOD_WATCH_TREE || method == METHOD_WATCH_RANGE;
}

static event_form_t form_of(const request_t *request) {
    if (request->with_previous)
        return EVENT_PREVIOUS;
    return request->full ? EVENT_FULL : EVENT_PLAIN;
}

filter_t request_filter(const request_t *request, uint8_t *scratch) {
    filter_t filter = {.keys = FILTER_KEY, .key = request->key, .form = form_of(request)};
    method_right_t right = method_right(request->method); /* it says which keys are read */
    if (right == METHOD_RIGHT_READ_DIRECTORY) {
        filter.keys = FILTER_PREFIX;
        filter.key = rpc_directory_prefix(request->key, scratch);
    } else if (right == METHOD_RIGHT_READ_RANGE && !request->single) {
        filter.keys = FILTER_RANGE;
        filter.end = request->end;
    }
    return filter;
}

request_t filter_request(const filter_t *filter, const sender_t *sender) {
    static const method_t methods[] = {[FILTER_KEY] = METHOD_WATCH,
                                       [FILTER_PREFIX] = METHOD_WATCH_TREE,
                                       [FILTER_RANGE] = METHOD_WATCH_RANGE};
    return (request_t){
        .method = methods[filter->keys], .key = filter->key, .end = filter->end, .sender = *sender};
}

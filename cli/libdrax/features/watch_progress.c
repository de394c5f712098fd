/* watch_progress.c: asks a watch's node up to which revision the watch has been sent all events.
 *
 * A stream's id has a meaning only on its own connection, so the call is pinned to that connection.
 * If the stream ends before the response arrives, the response is discarded, and the question is
 * asked again about the watch's next stream.
 */
#include "broker/base/clock.h"
#include "cli/libdrax/options.h"
#include "cli/libdrax/watch.h"

static bool streams_or_ended(const drax_t *client, const void *hint) {
    (void) client;
    const drax_watch_t *watch = hint;
    return watch->state == WATCH_STREAMING || watch->state == WATCH_ENDED;
}

static int progress_submit(const drax_watch_t *self, uint64_t deadline_ms, call_t **out) {
    buffer_t ids = {0};
    pack_array(&ids, 1);
    pack_uint(&ids, self->id);
    const call_spec_t spec = {.method = "watch_progress",
                              .kind = CALL_READ,
                              .param_count = 1,
                              .packed = {ids.data, ids.size}};
    int error =
        ids.failed ? DRAX_ERR_NO_MEMORY : client_call_submit(self->client, &spec, deadline_ms, out);
    buffer_free(&ids);
    return error;
}

/* Asks about the current stream. Sets `*outdated` if the response is not about that stream. */
static int progress_ask(drax_watch_t *self, uint64_t deadline_ms, drax_result_t **out,
                        bool *outdated) {
    drax_t *client = self->client;
    uint64_t stream = self->streams;
    call_t *call;
    int error = progress_submit(self, deadline_ms, &call);
    if (error != 0)
        return detail_set(client, error, NULL);
    call->pinned = self->on;
    error = client_call_await(client, call, out);
    *outdated = (error == 0 || error == DRAX_ERR_INVALID_ARGUMENT) &&
                (self->state != WATCH_STREAMING || self->streams != stream);
    if (*outdated)
        drax_result_destroy(out);
    return error;
}

static int stream_await(drax_watch_t *self, uint64_t deadline_ms) {
    drax_t *client = self->client;
    int error = clock_now_ms() < deadline_ms
                    ? client_drive_until(client, streams_or_ended, self, deadline_ms)
                    : DRAX_ERR_TIMEOUT;
    if (error == DRAX_ERR_TIMEOUT)
        return detail_set(client, DRAX_ERR_UNAVAILABLE, client->trouble);
    if (error != 0)
        return detail_set(client, error, NULL);
    return self->state == WATCH_ENDED ? detail_set(client, self->error, self->detail) : 0;
}

int drax_watch_progress(drax_watch_t *self, const drax_options_t *options, drax_result_t **out) {
    drax_t *client = self->client;
    uint64_t deadline_ms = client_deadline(options_timeout_ms(options, client->timeout_ms));
    drax_result_t *result = NULL;
    bool outdated;
    int error;
    client_enter(client);
    do {
        outdated = false;
        error = stream_await(self, deadline_ms);
        if (error == 0)
            error = progress_ask(self, deadline_ms, &result, &outdated);
    } while (outdated);
    client_exit(client);
    if (out)
        *out = result;
    else
        drax_result_destroy(&result);
    return error;
}

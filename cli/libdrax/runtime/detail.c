/* detail.c: the message that describes the last error. Like errno, it is kept per thread.
 *
 * Owns: each thread's last message. A client also keeps its own last message, for a thread that has
 * had an error on another client since.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/libdrax/client.h"

static _Thread_local struct {
    client_id_t client;
    char text[CLIENT_DETAIL_BYTES];
} last;

int detail_set(drax_t *self, int error, const char *text) {
    if (error == 0)
        return 0;
    last.client = self->id;
    snprintf(last.text, sizeof last.text, "%s", text && text[0] ? text : drax_error_text(error));
    memcpy(self->detail, last.text, sizeof self->detail);
    self->detail_thread = gettid();
    return error;
}

const char *detail_get(const drax_t *self) {
    if (memcmp(&last.client, &self->id, sizeof self->id) == 0)
        return last.text;
    return self->detail_thread == gettid() ? self->detail : "";
}

/* detail.c: the sentence about a failure, which belongs to the thread that failed, as errno does.
 *
 * Owns: each thread's last sentence. A client keeps its own last one as well, for a thread that has
 * failed on another client since.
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

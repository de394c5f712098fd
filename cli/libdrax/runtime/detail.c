/* detail.c: the message that describes the last error. Like errno, it is kept per thread.
 *
 * Owns: each thread's last message. A client also keeps its own last message, for a thread that has
 * had an error on another client since.
 */
#include <stdio.h>
#include <string.h>

#include "cli/libdrax/client.h"

/* No two threads ever get the same one. gettid() would do, but that system call took a quarter of
 * a direct get of an absent key. */
static uint64_t thread_number(void) {
    static _Atomic uint64_t last;
    static _Thread_local uint64_t own;
    if (!own)
        own = ++last;
    return own;
}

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
    self->detail_thread = thread_number();
    return error;
}

const char *detail_get(const drax_t *self) {
    if (memcmp(&last.client, &self->id, sizeof self->id) == 0)
        return last.text;
    return self->detail_thread == thread_number() ? self->detail : "";
}

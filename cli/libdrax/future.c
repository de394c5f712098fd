/* future.c: see future.h. */
#include "cli/libdrax/future.h"

bool future_take(drax_t *client, call_t *call) {
    (void) client;
    (void) call;
    return false;
}

void futures_admit(drax_t *client) {
    (void) client;
}

void futures_disown(drax_t *client) {
    (void) client;
}

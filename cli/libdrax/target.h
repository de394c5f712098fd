/* target.h: what a caller's `endpoints` stand for (drax_new): addresses, and the keys for them.
 *
 * Owns: the credentials, and the way to a home's socket. Must not know: connections.
 */
#ifndef DRAX_CLI_TARGET_H
#define DRAX_CLI_TARGET_H

#include "broker/keys/keys.h"
#include "cli/libdrax/limits.h"

typedef struct target {
    char *path;      /* of the credentials or the home, absolute; NULL: none */
    char *addresses; /* HOST:PORT[,...], checked; or the one endpoint of a home's socket */
    bool local;      /* that */
    int home_fd;     /* -1: none */
    ticket_t ticket;
} target_t;

/* To be closed also after an error. DRAX_ERR_USAGE, with a sentence in `detail`;
 * DRAX_ERR_NO_MEMORY. */
int target_open(target_t *out, const char *endpoints, char *detail, size_t detail_size);
void target_close(target_t *self);
/* Reads the keys again, if the file is whole: they may have been changed while the program runs. */
void target_reload(target_t *self);

#endif

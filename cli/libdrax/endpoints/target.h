/* target.h: resolves the `endpoints` argument of drax_new to addresses and the keys for them.
 *
 * Owns: the credentials, and the descriptor through which a local socket is reached. Must not know:
 * connections.
 */
#ifndef DRAX_CLI_TARGET_H
#define DRAX_CLI_TARGET_H

#include "broker/keys/keys.h"
#include "cli/libdrax/endpoints/addresses.h"

typedef struct target {
    char *path;        /* the absolute path of the credentials file or data directory, or NULL */
    char *addresses;   /* validated HOST:PORT[,...], or the endpoint of a local socket */
    addresses_t given; /* the same, until the credentials file lists others */
    bool follows_file; /* the addresses are those of the credentials file */
    bool local;        /* `addresses` is a local socket */
    bool by_default;   /* no endpoints were given, so the socket of a keyless node is not used */
    int home_fd;       /* see local_endpoint; -1 if there is none */
    connect_keys_t keys;
} target_t;

/* Returns 0, DRAX_ERR_NO_MEMORY, or DRAX_ERR_USAGE with a message in `detail`. The target must be
 * closed even after an error. */
int target_open(target_t *out, const char *endpoints, char *detail, size_t detail_size);
void target_close(target_t *self);
/* Reads the credentials file again, because its keys and addresses may change while the program
 * runs. Keeps the old ones if the file is not valid. For a data directory, looks for the socket. */
void target_reload(target_t *self);

#endif

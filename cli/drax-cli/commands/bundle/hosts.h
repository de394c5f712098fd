/* hosts.h: the nodes of a bundle, which are the entries of its setting `peer`.
 *
 * Invariant: every host is a valid host name or IP address, and appears once. So a host is safe in
 * a file name, in a certificate and in a configuration file.
 */
#ifndef DRAX_CLI_BUNDLE_HOSTS_H
#define DRAX_CLI_BUNDLE_HOSTS_H

#include <stdbool.h>
#include <stddef.h>

#define HOSTS_MAX 16 /* the most peers that draxd accepts */
#define HOST_NAME_BYTES 254
#define HOST_ADDRESS_BYTES (HOST_NAME_BYTES + sizeof "[]:65535")
#define HOST_PORT_DEFAULT 2380u

typedef struct host {
    char name[HOST_NAME_BYTES]; /* an IPv6 address has no brackets */
    unsigned port;              /* 0 if none was given */
} host_t;

typedef struct hosts {
    size_t count;
    host_t items[HOSTS_MAX];
} hosts_t;

/* Parses `size` bytes of HOST or HOST:PORT. With a port, an IPv6 address needs brackets. */
bool host_parse(host_t *out, const char *text, size_t size);
/* Writes HOST:PORT. */
void host_address(const host_t *self, char out[HOST_ADDRESS_BYTES]);

/* Reads `peer` from the text of the configuration file `path`. Returns an exit code. */
int hosts_read(hosts_t *out, const char *settings, const char *path);
/* The entry with this name, or NULL. */
host_t *hosts_find(hosts_t *self, const char *name);
/* The value of `peer`, which the caller frees. */
char *hosts_format(const hosts_t *self);

#endif

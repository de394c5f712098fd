/* local.h: what a client finds in a node's data directory: the node's Unix sockets, and whether the
 * node is encrypted. */
#ifndef DRAX_BROKER_LOCAL_H
#define DRAX_BROKER_LOCAL_H

#include <stdbool.h>

#include "broker/address.h"

/* Every client of this socket is an administrator. */
#define LOCAL_SOCKET "run/admin.ipc"
/* Its name on a node without a cluster secret file. Clients that were given no endpoints take the
 * first name as a sign that the node has such a file. */
#define LOCAL_KEYLESS_SOCKET "run/local.ipc"
_Static_assert(sizeof LOCAL_KEYLESS_SOCKET == sizeof LOCAL_SOCKET, "one name replaces the other");
/* This file exists if the node has encryption and authentication enabled. */
#define LOCAL_KEYED_FILE "keyed"

/* Writes the socket's endpoint to `out`. A socket path is limited to 107 bytes, so a longer
 * one is reached through /proc/self/fd and a descriptor of the data directory. Returns that
 * descriptor, which the caller must keep open while it uses the endpoint and then close. Returns -1
 * if none is needed, or if the directory cannot be opened, in which case the endpoint does not
 * work. */
int local_endpoint(char out[ENDPOINT_BYTES], const char *home, const char *name);

/* Whether a node has ever run in this directory, and whether that node requires encryption. Both
 * work while the node is down, and are false if the caller may not look into the directory. */
bool local_home_used(const char *home);
bool local_home_encrypted(const char *home);
/* Whether the directory has the data of a node that does not require encryption. */
bool local_home_unencrypted(const char *home);

#endif

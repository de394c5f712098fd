/* local.h: the locations of the Unix sockets in the data directory of a node that has a cluster
 * secret file. */
#ifndef DRAX_BROKER_LOCAL_H
#define DRAX_BROKER_LOCAL_H

#include "broker/address.h"

/* Every client of this socket is an administrator. */
#define LOCAL_SOCKET "run/admin.ipc"
/* On this socket, drax-etcd says for each request on whose behalf it asks. */
#define PROXY_SOCKET "run/proxy.ipc"

/* Each writes its socket's endpoint to `out`. A socket path is limited to 107 bytes, so a longer
 * one is reached through /proc/self/fd and a descriptor of the data directory. Returns that
 * descriptor, which the caller must keep open while it uses the endpoint and then close. Returns -1
 * if none is needed, or if the directory cannot be opened, in which case the endpoint does not
 * work. */
int local_endpoint(char out[ENDPOINT_BYTES], const char *home);
int proxy_endpoint(char out[ENDPOINT_BYTES], const char *home);

#endif

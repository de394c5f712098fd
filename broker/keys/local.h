/* local.h: where the socket for administrators is, in the home of a node that has a key. */
#ifndef DRAX_BROKER_LOCAL_H
#define DRAX_BROKER_LOCAL_H

#include "broker/address.h"

#define LOCAL_SOCKET "run/admin.ipc"

/* Its endpoint. A socket's path has 107 bytes at most, so the way to a longer one leads through a
 * descriptor of the home: that is returned, to be closed when the endpoint is not needed any more;
 * -1: none. Without it the endpoint leads nowhere. */
int local_endpoint(char out[ENDPOINT_BYTES], const char *home);

#endif

/* address.h: HOST:PORT as users write it, and its tcp:// endpoint.
 *
 * HOST is a name, an IPv4 address, an IPv6 address in brackets or * (every interface, for binding);
 * PORT is 1 to 65535.
 */
#ifndef DRAX_BROKER_ADDRESS_H
#define DRAX_BROKER_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

#include "broker/limits.h"

#define ENDPOINT_BYTES (LIMIT_ADDR_BYTES + 16)

/* True when `text` is HOST:PORT as above and fits in LIMIT_ADDR_BYTES. */
bool address_valid(const char *text);
/* Whether `text` is instead the path of a Unix socket, on which only the etcd port can listen. */
static inline bool address_is_path(const char *text) {
    return text[0] == '/';
}
/* Is the host one that means every interface: *, 0.0.0.0 or [::]? Such an address can be bound, and
 * can be neither connected to nor advertised. */
bool address_wildcard(const char *address);
/* Is the host one that no other machine reaches: localhost, 127.x.y.z or [::1]? */
bool address_loopback(const char *address);
/* Is the host no name, so that nobody has to be asked for it? */
bool address_numeric(const char *address);
/* Does the host stand in brackets? Its sockets then need ZMQ_IPV6. */
bool address_ipv6(const char *address);
/* Whether both are valid, and spell their host in the same way. */
bool address_same_host(const char *a, const char *b);
/* Whether both cannot be listened on at once, as far as their spelling shows: they are the same, or
 * one is a wildcard that covers the other. [::] covers IPv4 too. */
bool address_overlaps(const char *a, const char *b);
/* Takes the first address off `*list`, which is HOST:PORT[,HOST:PORT...] or "". Returns false if
 * none is left. An address that does not fit comes out as "". */
bool address_next(const char **list, char out[LIMIT_ADDR_BYTES]);
/* Whether such a list has `address`, in the same spelling. */
bool address_listed(const char *list, const char *address);
/* The same host with another port into `out`. DRAX_EINVAL. */
int address_with_port(char out[LIMIT_ADDR_BYTES], const char *address, unsigned port);
unsigned address_port(const char *address); /* 0 when invalid */
/* Where a process on this machine reaches a socket that is bound to `address`: there, or on
 * loopback if it is a wildcard. */
void address_local(char out[LIMIT_ADDR_BYTES], const char *address);
/* A non-blocking TCP socket that listens on a valid address. Looks a name up, which may block.
 * Returns -1 on failure, with the reason in `*why` (static storage). */
int address_listen(const char *address, const char **why);
/* Why address_listen would fail just now, or NULL. If the host resolves, errno says it too. It
 * does not listen, so a script that waits for the port notices nothing. */
const char *address_probe(const char *address);
/* The same for a Unix socket, which may replace one that a crashed process has left behind. */
const char *address_path_probe(const char *path);
/* What to append to the text of the errno with which binding a port for clients has failed. May be
 * "". */
const char *address_taken_advice(const char *address, int error);
/* The same for `addr`, for which there is more to say. */
const char *address_bind_advice(const char *address, int error);
#define ADDRESS_RAFT_ADVICE "; this is --raft-addr, which by default is --addr with the next port"

/* tcp://ADDRESS, to connect to. Of an address that is not numeric, lookup.h makes one: ZeroMQ would
 * look the name up on the thread that moves its messages. */
void endpoint_tcp(char out[ENDPOINT_BYTES], const char *address);
/* The same of a socket address, with another port. DRAX_EINVAL. */
int endpoint_tcp_number(char out[ENDPOINT_BYTES], const struct sockaddr *host, socklen_t size,
                        unsigned port);
/* The same, to bind: ZeroMQ binds no host names, so one is looked up here (this may block). A name
 * that cannot be resolved is left as it is: it may be that of an interface, which ZeroMQ does bind.
 */
void endpoint_tcp_bind(char out[ENDPOINT_BYTES], const char *address);

#endif

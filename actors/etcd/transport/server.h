/* server.h: the protocols of the etcd port. Bytes from clients become calls, and responses become
 * bytes for clients.
 *
 * It knows no socket, and reads the clock only for metrics and to check certificates. So the bytes
 * may come from TCP or from a test. In each turn, its owner calls connection_receive with what has
 * arrived, and then server_turn. For each connection from server_next_changed, it then writes the
 * output and follows connection_state.
 *
 * The services are called only from server_turn, server_stop, server_set_availability,
 * server_end_calls and server_destroy.
 */
#ifndef DRAX_ACTORS_ETCD_SERVER_H
#define DRAX_ACTORS_ETCD_SERVER_H

#include "actors/etcd/transport/call.h"
#include "actors/etcd/transport/tls/certificates.h"
#include "broker/base/availability.h"
#include "broker/config/config.h"
#include "broker/log.h"
#include "broker/pack/payload.h"
#include "broker/stats/stats.h"

typedef struct server server_t;
typedef struct connection connection_t;

/* The pointers are borrowed for the server's lifetime. */
typedef struct server_options {
    call_handler_t handler;
    const settings_t *settings;
    const log_t *log;
    stats_etcd_t *stats;
    const stats_t *node_stats;          /* for /metrics; NULL without a supervisor */
    const certificates_t *certificates; /* NULL exactly if the settings name no certificate */
    size_t memory_bytes;                /* for calls and buffers */
    size_t connections_bytes;           /* for connections, in addition */
    size_t max_connections;             /* the memory may allow fewer */
} server_options_t;

/* NULL if memory has run out. */
server_t *server_new(const server_options_t *options);
/* Closes the remaining connections, and cancels their calls. */
void server_destroy(server_t **self);

/* Tells whether the services demand a login. Unless they do, --etcd-ca is all that keeps unknown
 * users out, so each handshake and each call then needs a client certificate. */
void server_set_logins_required(server_t *self, bool required);

/* Tells whether the process is short of descriptors. While it is, the server treats a new
 * connection as it does at `max_connections`. */
void server_set_crowded(server_t *self, bool crowded);

/* Delivers requests and news to the services, and prepares the output of their responses. */
void server_turn(server_t *self, uint64_t now_ms);
/* When server_turn must be called, at the latest. */
uint64_t server_deadline(const server_t *self, uint64_t now_ms);
/* Takes the next connection that may have new output or a new state. NULL: there is none. */
connection_t *server_next_changed(server_t *self);

typedef enum {
    SERVER_RUNNING,
    SERVER_DRAINING, /* clients are told to go elsewhere, and the accepted calls are answered */
    SERVER_CLOSING,  /* the services hold no call and get no more; clients read their responses */
    SERVER_STOPPED
} server_phase_t;

/* Begins or continues a planned stop. Open no more connections, and call this before every turn
 * until it returns SERVER_STOPPED, which takes at most 4 s. */
server_phase_t server_stop(server_t *self, uint64_t now_ms);

/* Call this in every turn. While the node is starting, HTTP/2 connections wait. When it steps
 * aside, the connections end as in a planned stop, and only HTTP/1 without streams is accepted. */
void server_set_availability(server_t *self, availability_t availability, uint64_t now_ms);

/* Stopping at once has two steps, and output should be written after each. The first fails all
 * calls, so that their clients try another node. The second closes all connections. */
void server_end_calls(server_t *self, uint64_t now_ms);
void server_end_connections(server_t *self);

/* ---- connections ---- */

typedef enum {
    CONNECTION_READING,
    CONNECTION_WAITING,  /* do not read for now */
    CONNECTION_FINISHED, /* all output is written: shut down writing, but go on reading */
    CONNECTION_DEAD      /* close it, even if output is left */
} connection_state_t;

/* Returns a new connection that remembers `socket` for its owner, or NULL if the client must be
 * turned away without a response. `peer` is the client's IP address, and `protocols` are those
 * of the address that it has connected to. */
connection_t *connection_open(server_t *server, void *socket, const char *peer,
                              etcd_protocols_t protocols, uint64_t now_ms);
/* Frees the connection. Its calls are cancelled in the next turn. */
void connection_close(connection_t **self);

void *connection_socket(const connection_t *self);
connection_state_t connection_state(const connection_t *self);
/* Whether its next input belongs to a TLS handshake, which can take milliseconds of CPU time. */
bool connection_is_handshaking(const connection_t *self);

/* How many bytes should be read at most, because only HTTP/2 has a window of its own. */
size_t connection_read_limit(const connection_t *self);
/* Takes all of `bytes`. */
void connection_receive(connection_t *self, slice_t bytes, uint64_t now_ms);
/* The next bytes to write, which may be none. Valid until the connection is used again. */
slice_t connection_output(connection_t *self);
/* Reports that the first `size` bytes of the output were written. */
void connection_sent(connection_t *self, size_t size);

#endif

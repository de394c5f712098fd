/* lines.h: the connections between an embedded node and the clients in its own process.
 *
 * A line is two queues, so a call crosses no socket. A caller that would wait for its response
 * takes the actors' turns itself (scheduler.h), and then needs no other thread at all.
 *
 * Invariants
 *  1. A request is the same as on a socket, and passes the same stages of the gateway.
 *  2. A response wakes its client, unless the thread that queues it is that client's caller. This
 *     thread then takes no turn that may block, so the client soon sees all of its responses.
 *  3. Both queues are bounded, and the gateway reads the lines in turn.
 */
#ifndef DRAX_ACTORS_LIFE_HOST_LINES_H
#define DRAX_ACTORS_LIFE_HOST_LINES_H

#include "actors/gateway/envelope.h"
#include "actors/life/host/scheduler.h"
#include "broker/direct_hook.h"
#include "broker/pack/payload.h"

typedef struct lines lines_t;

/* It must outlast the gateway and all lines. Returns 0 or DRAX_ENOMEM. */
int lines_new(lines_t **out);
void lines_destroy(lines_t **self);

/* The client's side, as in embedded_hooks_t. line_open returns NULL if it is out of memory. */
line_t *line_open(lines_t *lines, int wake_fd);
void line_close(line_t *self);
bool line_send(line_t *self, const void *request, size_t size);
bool line_is_readable(const line_t *self);
bool line_receive(line_t *self, zmq_msg_t *out);
uint64_t line_id(const line_t *self);
void lines_flush(scheduler_t *scheduler, uint64_t line, effort_t effort);

/* The gateway's side. Returns false if there is no request. Otherwise the caller owns both results,
 * and has to fill in the envelope's sender. */
bool lines_take(lines_t *self, envelope_t **envelope, payload_t **request);
/* As clients_send. */
int lines_respond(lines_t *self, const envelope_t *envelope, slice_t response, payload_t *holder);
/* The gateway has ended, so line_send fails from now on. */
void lines_end(lines_t *self);

#endif

/* answers.h: ends a request in any stage: sends its response to the client, and frees it.
 *
 * The other parts of the gateway call this one, and it knows none of them.
 */
#ifndef DRAX_ACTORS_GATEWAY_ANSWERS_H
#define DRAX_ACTORS_GATEWAY_ANSWERS_H

#include "actors/gateway/node.h"
#include "actors/gateway/slow_log.h"

/* A larger response takes its buffer along to ZeroMQ; a smaller one is copied, and leaves it. */
#define GATEWAY_COPY_BYTES (256u << 10)
/* Up to this size, what is sent to a client or comes with a request counts as small. */
#define GATEWAY_SMALL_BYTES 512u
#define GATEWAY_WARN_MS 10000u

typedef struct gateway_answers {
    const gateway_node_t *node;
    pendings_t *pendings;
    /* Called just before a request is freed. It must not end another one. */
    void (*ending)(void *hint, pending_t *pending, size_t outcome_bytes);
    void *hint;

    buffer_t response;
    account_t *gone;     /* linked by gone_next */
    uint64_t dropped_ms; /* the log does not tell of dropped answers again before */
    slow_log_t slow_log;
} gateway_answers_t;

/* Sends `message`, or keeps it until the client takes it; its memory may be taken over. `account`
 * may be NULL. DRAX_ETOOLARGE: there is no room to keep it. DRAX_ENOTFOUND: the client is gone.
 * DRAX_ENOMEM. */
int gateway_send(gateway_answers_t *self, account_t *account, envelope_t *envelope,
                 buffer_t *message);
/* Sends a response; takes the envelope over. */
void gateway_respond(gateway_answers_t *self, account_t *account, envelope_t *envelope,
                     uint32_t msgid, slice_t outcome);
/* Drops a pending request that will be answered otherwise; its account stays. */
void gateway_forget(gateway_answers_t *self, uint64_t token);
/* Returns whether notifications may follow: the outcome has reached the client, and the client's
 * socket can tell them from responses. */
bool gateway_answer(gateway_answers_t *self, uint64_t token, slice_t outcome);
void gateway_fail(gateway_answers_t *self, uint64_t token, rpc_code_t code, const char *text);
/* Ends the request with UNAVAILABLE. */
void gateway_refuse(gateway_answers_t *self, uint64_t token, rpc_reason_t reason, const char *text);
/* Ends a request whose time is over: with TIMEOUT if it is a write that may still be applied, and
 * otherwise with UNAVAILABLE. `waited`: it lost some of that time to other requests. */
void gateway_expire(gateway_answers_t *self, uint64_t token, bool exposed, bool waited);
/* Its watches end at the end of the turn. */
void gateway_client_gone(gateway_answers_t *self, account_t *account);
/* Takes one such account off the list; NULL if there is none. */
account_t *gateway_gone_take(gateway_answers_t *self);
void gateway_answers_free(gateway_answers_t *self);
/* When the wait_ms of `request` are over, which came at `now_ms`. */
uint64_t gateway_wait_end(const request_t *request, uint64_t now_ms);

#endif

/* gateway_fake.h: a gateway for tests of the client: a ROUTER in a thread, whose answers a script
 * decides.
 *
 * Requests are read with the server's own decoder (rpc.h), so what the client sends is checked
 * against it. */
#ifndef DRAX_TESTS_GATEWAY_FAKE_H
#define DRAX_TESTS_GATEWAY_FAKE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "broker/limits.h"
#include "broker/rpc/rpc.h"

#define GATEWAY_LOG 4096
#define GATEWAY_FOLLOW 128
/* libdrax asks for the members with this msgid. Such a request is not logged, and no script sees
 * it. It gets a response only after gateway_status_set or gateway_members_set. */
#define GATEWAY_MSGID_MEMBERS (UINT32_MAX - 1)

typedef enum {
    GATEWAY_ANSWER, /* send what the script wrote */
    GATEWAY_SILENT, /* send nothing */
    GATEWAY_DIE     /* close the socket, and with it every connection */
} gateway_action_t;

typedef struct gateway gateway_t;

/* Decides about one request and writes the whole payload of the answer to `out`. Runs in the
 * gateway's thread. */
typedef gateway_action_t gateway_script_fn(gateway_t *self, const request_t *request,
                                           buffer_t *out);

/* What the gateway remembers of a request. */
typedef struct gateway_entry {
    method_t method;
    uint8_t client[LIMIT_CLIENT_ID_BYTES];
    size_t client_size;
    uint64_t seq;
    uint64_t from, watch; /* watch, watch_cancel */
    char key[64];
} gateway_entry_t;

#define GATEWAY_MEMBERS 4

/* What `status` reports. The ids of the members are 1, 2 and so on. */
typedef struct gateway_status {
    uint64_t cluster, node, revision, members_index;
    bool leaderless;
    bool denied;                       /* the response is PERMISSION_DENIED instead */
    char members[GATEWAY_MEMBERS][64]; /* their addresses; the first "" ends the list */
} gateway_status_t;

struct gateway {
    void *context, *socket, *control;
    pthread_t thread;
    char address[64]; /* HOST:PORT */
    gateway_script_fn *script;
    unsigned char *extra_frame; /* sent before the payload when not NULL: one frame of one byte */
    bool repeat;                /* sends every answer twice */
    bool refused;               /* for scripts that refuse once */
    slice_t payload;            /* for scripts: the request as it was sent */
    buffer_t follow[GATEWAY_FOLLOW]; /* what a script wants sent after its answer, each a message */
    size_t follow_count;
    pthread_mutex_t lock; /* guards what follows */
    size_t count;
    gateway_entry_t log[GATEWAY_LOG];
    size_t malformed; /* requests that the decoder refused */
    uint64_t credit;  /* of all notifications `credit` */
    gateway_status_t status;
    size_t members_told; /* how many responses have reported them */
};

/* Starts at a free port (port 0) or at this one. */
gateway_t *gateway_start(gateway_script_fn *script, unsigned port);
void gateway_stop(gateway_t **self);

/* As gateway_start, with a status from the first moment on. */
gateway_t *gateway_start_as(gateway_script_fn *script, unsigned port,
                            const gateway_status_t *status);
void gateway_status_set(gateway_t *self, const gateway_status_t *status);
/* Reports this cluster id from now on, and `member` as the address of its only member. */
void gateway_members_set(gateway_t *self, uint64_t cluster, uint64_t index, const char *member);
size_t gateway_members_told(gateway_t *self);

size_t gateway_count(gateway_t *self);
uint64_t gateway_credit(gateway_t *self);
gateway_entry_t gateway_entry(gateway_t *self, size_t at);

/* Packs a response: success, to be followed by a map; or a whole failure. */
void answer_begin(buffer_t *out, uint32_t msgid, size_t fields);
void answer_failure(buffer_t *out, uint32_t msgid, const char *code, const char *text);
/* Packs one field of that map. */
void answer_number(buffer_t *out, const char *name, uint64_t number);

/* Scripts. Serve answers every method: a put with its seq as the index, `get` with "hello", a
 * listing with two pairs, all else with the name of the method. The others never answer, die at
 * once, or always answer UNAVAILABLE or TIMEOUT. */
gateway_script_fn gateway_serve, gateway_silent, gateway_die, gateway_unavailable, gateway_timeout;

#endif

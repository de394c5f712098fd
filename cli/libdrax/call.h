/* call.h: one call from its request to its outcome, however often it is sent.
 *
 * Owns: the encoded request, the outcome. Must not know: sockets, endpoints' order.
 *
 *   WAITING --sent--> SENT --answered--> DONE
 *      ^----retry------+
 */
#ifndef DRAX_CLI_CALL_H
#define DRAX_CLI_CALL_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/pack/pack.h"
#include "cli/libdrax/async/timers.h"
#include "cli/libdrax/connection.h"
#include "cli/libdrax/limits.h"
#include "drax.h"

/* How a call may be sent again when it is not known what became of it. */
typedef enum {
    CALL_READ,  /* at will */
    CALL_WRITE, /* at will, for it carries {client, seq} */
    CALL_ADMIN  /* not at all */
} call_kind_t;

typedef enum { CALL_WAITING, CALL_SENT, CALL_DONE } call_state_t;

typedef enum { PARAM_KEY, PARAM_VALUE, PARAM_TEXT, PARAM_NUMBER, PARAM_FALSE } param_kind_t;

typedef struct param {
    param_kind_t kind;
    slice_t bytes;   /* KEY, VALUE, TEXT; borrowed */
    uint64_t number; /* NUMBER; 0 stands for nil */
} param_t;

#define CALL_PARAMS 3

/* No call has these: of a request whose answer is of no interest, of a question about the members
 * (discovery.h), and of a probe (failover.h). */
#define CALL_MSGID_NONE 0u
#define CALL_MSGID_MEMBERS (UINT32_MAX - 1)
#define CALL_MSGID_PROBE UINT32_MAX

typedef struct client_id {
    uint8_t bytes[CLIENT_ID_BYTES];
} client_id_t;

typedef struct call call_t;

/* For a call of several requests; called whenever it is DONE. Returns true if it has given the call
 * its next request, with call_continue. It may put another function in its place. */
typedef bool call_continues_fn(drax_t *client, call_t *call);

struct call_spec;
/* Sends a request to one node, and discards its outcome. */
typedef void listing_send_fn(drax_t *client, const struct call_spec *spec, connection_t *to);

/* The progress of a call that reads all pages; see listing.h. */
typedef struct listing {
    const struct paging *paging;
    uint64_t page_ms;      /* the timeout of each page; 0: the deadline stays */
    uint64_t limit, count; /* items that are wanted (0: all), and that have arrived */
    uint64_t revision;     /* of the first page */
    drax_result_t *last;   /* NULL, or the latest page; borrowed from `earlier` */
    connection_t *viewer;  /* where that page came from */
    unsigned restarts;
    drax_page_fn *take; /* NULL: the pages are joined */
    void *arg;
    listing_send_fn *send; /* for closing the view */
} listing_t;

/* What to ask; everything is borrowed. */
typedef struct call_spec {
    const char *method;
    call_kind_t kind;
    const drax_options_t *options; /* NULL: none */
    size_t param_count;
    param_t params[CALL_PARAMS];
    slice_t packed;             /* with data: all parameters, encoded, instead of `params` */
    const client_id_t *session; /* CALL_WRITE: not the client's own pair; NULL: that */
    uint64_t session_seq;
    uint64_t patience_ms; /* the server may take so much longer for it */
    bool of_lock;         /* takes one of CLIENT_LOCK_SLOTS */
    bool any_member;      /* even a `status` may go to a learned address */
    call_continues_fn *continues; /* NULL: the call is one request */
} call_spec_t;

struct call {
    call_t *previous, *next; /* in one of the client's lists */
    timer_entry_t timer;     /* while it is pending: see schedule_call */
    call_kind_t kind;
    call_state_t state;
    uint32_t msgid;
    uint64_t
        seq; /* CALL_WRITE: of the client's exactly-once pair; 0: it has a session of its own */
    buffer_t request;
    uint64_t deadline_ms;
    uint64_t unhurried_ms;  /* 0, or so long after a long message moved it is, too: see drive.c */
    uint64_t due_ms;        /* WAITING: not to be sent before this */
    uint64_t sent_ms;       /* SENT */
    uint64_t first_sent_ms; /* 0: never yet */
    uint64_t attempt_ms;    /* how long an answer may take */
    connection_t *on;       /* SENT: where to */
    connection_t *pinned;   /* NULL, or the connection to use as long as that is ready */
    unsigned retries;
    bool of_lock;
    bool needs_majority;
    bool describes_node; /* as `status` and `ping` do */
    bool given_only;    /* it must not go to a learned address */
    bool parting;       /* gives a lock or a place in its queue back: drax_destroy waits for it */
    uint64_t cancel_ms; /* of a `lock`: from then on lock_cancel follows it; 0: never */
    bool cancel_sent;   /* SENT: it has */
    bool unknown;       /* an earlier attempt may have had its effect */
    int refusal;        /* UNAVAILABLE or TIMEOUT when that was the last answer, else 0 */
    drax_done_fn *done; /* NULL: a blocking call, or one of the client's own */
    /* NULL, or what takes the call over when it is DONE; with the client's lock held. */
    void (*settled)(drax_t *client, call_t *call);
    void *arg;
    call_continues_fn *continues;
    unsigned continued;     /* how many requests came before the present one */
    drax_result_t *earlier; /* NULL, or a result of one of them; owned */
    buffer_t original;      /* empty, or the first of them, if the later ones are made from it */
    listing_t listing;

    int error; /* DONE, and what follows */
    drax_result_t *result;
    connection_t *answered_by; /* NULL: by none */
    uint64_t compacted;        /* DRAX_ERR_COMPACTED: the first revision still kept */
    uint64_t lease;            /* of a keeper's attempt: the lease that it has confirmed */
    char detail[CLIENT_DETAIL_BYTES];
};

/* A call in WAITING. DRAX_ERR_USAGE (NULL bytes with a size), DRAX_ERR_TOO_LARGE,
 * DRAX_ERR_NO_MEMORY. */
int call_new(call_t **out, const call_spec_t *spec, uint32_t msgid, const client_id_t *client,
             uint64_t seq);
/* A request up to its `count` parameters. */
void call_head_pack(buffer_t *out, uint32_t msgid, const char *method, size_t count);
/* The end of a range, which is false for DRAX_ONE_KEY. */
param_t call_end_param(const void *end, size_t size);
/* One parameter as it stands in a request. */
void call_param_pack(buffer_t *out, const param_t *param);

/* Frees it, and the result unless that was taken. */
void call_destroy(call_t **self);

/* To DONE. Takes `result` over. `detail` may be NULL. */
void call_finish(call_t *self, int error, const char *detail, drax_result_t *result);

/* From DONE back to WAITING, with the request that the caller has written into `request`. Returns
 * false, and leaves the call DONE with DRAX_ERR_NO_MEMORY, if that request is incomplete. */
bool call_continue(call_t *self);

/* Replaces the outcome of a call that is DONE by an error. */
void call_overrule(call_t *self, int error, const char *detail);

/* The connection it was sent on is lost: back to WAITING, or DONE when it must not be sent again.
 */
void call_lost(call_t *self, uint64_t now_ms);

/* The answer was UNAVAILABLE or TIMEOUT: WAITING for its next turn, or DONE when it must not be
 * sent again or an attempt as long as the last would not end before the deadline. */
void call_refused(call_t *self, int error, const char *detail, uint64_t now_ms);

/* It is denied: DONE. If an earlier attempt may have had its effect, its outcome is unknown. */
void call_deny(call_t *self, const char *detail);

/* The deadline passed: DONE. `detail` says what was known to be wrong; "" when nothing was. */
void call_expire(call_t *self, const char *detail);

#endif

/* result.h: an answer of the gateway, decoded.
 *
 * Owns: the received message and the tree of msgpack objects that points into it. A drax_field_t is
 * one of these objects. Nothing that is not pre-scanned reaches msgpack-c.
 */
#ifndef DRAX_CLI_RESULT_H
#define DRAX_CLI_RESULT_H

#include <msgpack.h>
#include <stdbool.h>
#include <zmq.h>

#include "cli/libdrax/limits.h"
#include "drax.h"

typedef struct answer {
    uint32_t msgid;
    int error;                        /* 0, or what the answer says: DRAX_ERR_… */
    char detail[CLIENT_DETAIL_BYTES]; /* its sentence; "" when error is 0 */
    uint64_t compacted;               /* COMPACTED: its detail */
    drax_result_t *result;            /* error 0: owned */
} answer_t;

typedef enum {
    ANSWER_OK,
    ANSWER_EVENT,
    ANSWER_IGNORED,
    ANSWER_MALFORMED,
    ANSWER_NO_MEMORY
} answer_kind_t;

/* Decodes the payload in `message`, which it takes over in any case. OK: `out` is set; its error is
 * DRAX_ERR_PROTOCOL when the msgid could be read but the rest is not what an answer holds. EVENT:
 * the notification of a watch, whose map is the result. IGNORED: another notification. */
answer_kind_t answer_decode(answer_t *out, zmq_msg_t *message);

/* Makes one of the result's own maps the result, such as that of an operation of a transaction. */
void result_narrow(drax_result_t *self, const drax_field_t *map);

/* A result owns the pages that follow it. These add one at the end, and remove the first or NULL. */
void result_append(drax_result_t **pages, drax_result_t *page);
drax_result_t *result_shift(drax_result_t **pages);

/* Rearranges items, and returns how many of them stay. */
typedef size_t result_merge_fn(msgpack_object *items, size_t count);

/* Makes the first page the result of all pages. Its array `name` gets the items of all, whose bytes
 * are not copied. It gets this `more`, the last page's `next`, and no `view`. `merge` may be NULL.
 * Returns false if memory has run out. */
bool result_join(drax_result_t *self, const char *name, bool more, result_merge_fn *merge);

#endif

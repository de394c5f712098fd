/* survey.h: what all members of a cluster say of themselves, asked at the same time.
 *
 *   report = {"status": STATUS, "members": [MEMBER...]}     the first of the node that was given
 *   MEMBER = {"id", "role", "addr", "raft_addr",            as that node knows it, and one of
 *             "status": STATUS, "asked_ms", "answered_ms"   (since 1970, by this machine's clock)
 *             "error": NAME, "detail": SENTENCE}
 *
 * Owns: a connection to each member. One thread at a time.
 */
#ifndef DRAX_CLI_SURVEY_H
#define DRAX_CLI_SURVEY_H

#include <jansson.h>

#include "drax.h"

typedef struct survey survey_t;

/* Of the cluster of `drax`, which is borrowed, and with the same keys. NULL: out of memory. */
survey_t *survey_new(drax_t *drax);
void survey_destroy(survey_t **self);

/* Gives a report; members have `timeout_ms` to answer. The errors of drax_status. */
int survey_take(survey_t *self, uint64_t timeout_ms, json_t **out);

/* Asks each of the client's endpoints, which have `timeout_ms` to answer. True: two of them are in
 * different clusters, and `text` says which. */
#define SURVEY_SPLIT_BYTES 768u
bool survey_split(survey_t *self, uint64_t timeout_ms, char *text, size_t size);

/* drax_status, as JSON. */
int survey_status(drax_t *drax, json_t **out);
/* The file with which other nodes are asked: at a home's socket, the node's own. "": none. */
const char *survey_keys(const drax_t *drax, const json_t *status);

/* The field of `object` at `path`, names with dots between. Where it is missing: NULL, 0 and "". */
const json_t *survey_field(const json_t *object, const char *path);
long long survey_number(const json_t *object, const char *path);
const char *survey_text(const json_t *object, const char *path);
bool survey_is(const json_t *object, const char *path, const char *text);

#endif

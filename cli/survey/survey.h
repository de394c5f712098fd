/* survey.h: queries the status of all members of a cluster in parallel.
 *
 *   report = {"status": STATUS, "members": [MEMBER...]}     the status of the node contacted first
 *   MEMBER = {"id", "role", "addr", "raft_addr",            as that node knows them, and either
 *             "status": STATUS, "asked_ms", "answered_ms"   (Unix time on this machine), or
 *             "error": NAME, "detail": SENTENCE}
 *
 * Owns: a connection to each member. Not thread-safe.
 */
#ifndef DRAX_CLI_SURVEY_H
#define DRAX_CLI_SURVEY_H

#include <jansson.h>

#include "drax.h"

#define SURVEY_MEMBERS 16U

typedef struct survey survey_t;

/* Uses the cluster and the credentials of `drax`, which is borrowed. NULL: out of memory. */
survey_t *survey_new(drax_t *drax);
void survey_destroy(survey_t **self);

/* Makes a report. Each member has `timeout_ms` to respond. Fails like drax_status. */
int survey_take(survey_t *self, uint64_t timeout_ms, json_t **out);

/* The client for the member `at` of the last report, if that has a status. It is borrowed until the
 * survey is used again. */
drax_t *survey_client(const survey_t *self, size_t at);

/* Queries each of the client's endpoints, with a timeout of `timeout_ms`. Returns true if two of
 * them are in different clusters, and then names them in `text`. */
#define SURVEY_SPLIT_BYTES 768u
bool survey_split(survey_t *self, uint64_t timeout_ms, char *text, size_t size);

/* drax_status, as JSON. */
int survey_status(drax_t *drax, json_t **out);
/* The credentials file for querying other nodes, or "" if there is none. For a client of a node's
 * local socket, this is the node's cluster secret file. */
const char *survey_keys(const drax_t *drax, const json_t *status);

/* The field of `object` at `path`, a list of names separated by dots. A missing field gives NULL, 0
 * or "". */
const json_t *survey_field(const json_t *object, const char *path);
long long survey_number(const json_t *object, const char *path);
const char *survey_text(const json_t *object, const char *path);
bool survey_is(const json_t *object, const char *path, const char *text);

#endif

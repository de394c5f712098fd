/* collector.h: queries the status of all members of a cluster in parallel.
 *
 *   report = {"status": STATUS, "members": [MEMBER...]}     the status of the node contacted first
 *   MEMBER = {"id", "role", "addr", "raft_addr",            as that node knows them, and either
 *             "status": STATUS, "asked_ms", "answered_ms"   (Unix time on this machine), or
 *             "error": NAME, "detail": SENTENCE}
 *
 * If a member has a later membership than the first node, but no leader, the report has the members
 * of that membership. No leader will update the first node then, and it would miss a lost quorum.
 *
 * A MEMBER also has "shielded": true if it did not respond, but the first node reaches it through
 * an embedding program's own transport, such as TLS, which the collector cannot use.
 *
 * A MEMBER has "spare" and "waits_for" as in the leader's status, if the leader has responded.
 *
 * Owns: a connection to each member. Not thread-safe.
 */
#ifndef DRAX_CLI_COLLECTOR_H
#define DRAX_CLI_COLLECTOR_H

#include <jansson.h>

#include "cli/status/json_path.h"
#include "drax.h"

#define COLLECTOR_MEMBERS 16U

typedef struct collector collector_t;

/* Uses the cluster and the credentials of `drax`, which is borrowed. NULL: out of memory. */
collector_t *collector_new(drax_t *drax);
void collector_destroy(collector_t **self);

/* Makes a report. Each member has `timeout_ms` to respond. Fails like drax_status. */
int collector_report(collector_t *self, uint64_t timeout_ms, json_t **out);

/* The client for the member `at` of the last report, if that has a status. It is borrowed until the
 * collector is used again. */
drax_t *collector_client(const collector_t *self, size_t at);

/* Queries each of the client's endpoints, with a timeout of `timeout_ms`. Returns true if two of
 * them are in different clusters, and then names them in `text`. */
#define COLLECTOR_SPLIT_BYTES 768u
bool collector_split(collector_t *self, uint64_t timeout_ms, char *text, size_t size);

/* drax_status, as JSON. For a client instance, the fields of `client_of` replace its own. */
int status_read(drax_t *drax, json_t **out);
/* Whether the node's raft actor still waits for storage. Its status then has 0 for both ids, and
 * says nothing about the node's data, its log or its cluster. */
bool status_lacks_ids(const json_t *status);
/* What to tell the operator about such a node. Borrows from `status`. */
const char *status_lacks_ids_reason(const json_t *status);
/* The member with this id in the `members` of a report or a status, or NULL. */
const json_t *members_find(const json_t *members, long long id);
/* Whether the node with this status reports that it cannot reach `member`. */
bool status_unreached(const json_t *status, const json_t *member);
/* The credentials file for querying other nodes, or "" if there is none. For a client of a node's
 * local socket, this is the node's cluster secret file. */
const char *status_credentials(const drax_t *drax, const json_t *status);

#endif

/* verdict.h: judges the health of a cluster and its members, from a report of collector.h.
 *
 * `drax-cli health --all`, `doctor` and the web UI's headline only put this verdict into words, so
 * they cannot disagree. It makes no requests.
 */
#ifndef DRAX_CLI_VERDICT_H
#define DRAX_CLI_VERDICT_H

#include "broker/base/availability.h"
#include "broker/base/standing.h"
#include "cli/status/json_path.h"

/* The first that applies. A member without space is healthy for as long as it serves reads. */
typedef enum {
    HEALTH_UNREACHABLE,
    HEALTH_LEADERLESS,
    HEALTH_NOT_SERVING, /* its `availability` or its `standing` says why */
    HEALTH_ETCD_DOWN,
    HEALTH_CERTIFICATE_EXPIRED, /* so etcd clients reject it */
    HEALTH_HEALTHY
} health_kind_t;

typedef struct health {
    health_kind_t kind;
    const char *word; /* for scripts; static */
    const char *text; /* a sentence for people; static */
} health_t;

/* The first that applies. */
typedef enum {
    VERDICT_NO_QUORUM,
    VERDICT_NO_LEADER,
    VERDICT_DEGRADED, /* a member is not healthy */
    VERDICT_NO_SPACE, /* no quorum has room */
    VERDICT_HEALTHY
} verdict_kind_t;

typedef struct verdict {
    verdict_kind_t kind;
    int members, unhealthy;
    int voters, quorum;
    int running; /* the voters that respond, or are shielded */
    int wanted;  /* the greatest setting `voters` that a node reports; 0: this is no fleet */
    int spare;   /* the healthy voters with room, less the quorum; not the number of spares */
} verdict_t;

availability_t status_availability(const json_t *status);
standing_t status_standing(const json_t *status);
bool status_etcd_down(const json_t *status);

health_t verdict_of_member(const json_t *member);
/* "spare", "catching up" or "out of contact". NULL for a voter, or if the leader has not said. */
const char *verdict_of_learner(const json_t *member);
verdict_t verdict_of_cluster(const json_t *report);

static inline bool verdict_has_leader(const verdict_t *self) {
    return self->kind != VERDICT_NO_QUORUM && self->kind != VERDICT_NO_LEADER;
}

#endif

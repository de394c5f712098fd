/* plan.h: what a start does, decided from the settings and the survey (docs/internals/start.md).
 *
 * Invariants
 *  1. start_plan has no side effects, so a test can try every combination of facts.
 *  2. A secured cluster that has run never starts without a secret file, and never creates one.
 *  3. Where etcd's flags would keep a client out, by TLS or by a loopback address, Drax's own ports
 *     are closed or need the cluster secrets.
 *  4. Without `open`, a node that was given a secret file serves nobody without credentials on
 *     Drax's own ports. Outside drop-in mode, a node without one listens only on loopback.
 */
#ifndef DRAX_STORE_HOME_PLAN_H
#define DRAX_STORE_HOME_PLAN_H

#include "store/home/survey.h"

typedef enum {
    SECRET_FILE_NOT_GIVEN,
    SECRET_FILE_MISSING,
    SECRET_FILE_PRESENT,
    SECRET_FILE_OTHER_MODE, /* present, no link of either kind, and its mode is not 0600 */
    SECRET_FILE_END
} secret_file_t;

typedef struct start_facts {
    home_survey_t home;
    secret_file_t secret;
    bool has_peers, as_etcd;
    bool own_secret;    /* a single member without DRAX_KEY keeps a file in its data directory */
    bool open, etcd_ca; /* the settings */
    bool exposed; /* other machines could reach a port; looked up only without a secret file */

    /* Only the process that has read etcd's flags knows these (as_etcd.h). */
    bool existing, tls;    /* as in etcd_start_t */
    bool peer_ports_wider; /* other machines reach the peer ports, but not the client URLs */
} start_facts_t;

typedef enum {
    DIRECTORY_USE,
    DIRECTORY_NEST,      /* nest.h */
    DIRECTORY_TAKE_OVER, /* takeover.h */
    DIRECTORY_REFUSE     /* home_survey_check gives the reason */
} directory_step_t;

typedef enum {
    SECRET_UNUSED,
    SECRET_LOAD,
    SECRET_RESET_MODE, /* and load it even if that fails, because no peer port is open */
    SECRET_CREATE,
    SECRET_REFUSE_NOT_GIVEN,
    SECRET_REFUSE_MISSING
} secret_step_t;

/* For the file of keyed.h. */
typedef enum { KEYED_KEEP, KEYED_SET, KEYED_CLEAR } keyed_step_t;

/* Who gets in on Drax's own ports. */
typedef enum {
    ACCESS_ANYBODY, /* who can reach them */
    ACCESS_SECURED,
    /* They are secured from the start. Only the log tells whether the node is its cluster's only
     * member, and may enable authentication. If not, it stops (actors/life/security.h). */
    ACCESS_SECURING,
    ACCESS_REFUSE_EXPOSED,
    ACCESS_REFUSE_CA /* they would be open beside an etcd port that demands certificates */
} access_step_t;

/* For `addr` and `raft_addr`, which are the peer ports in the place of etcd. */
typedef enum {
    PORTS_OPEN,
    PORTS_OPEN_TO_ALL,  /* with a warning */
    PORTS_OPEN_IF_FREE, /* so that a single member can grow; it also starts without them */
    PORTS_CLOSED,
    PORTS_CLOSED_UNSECURED, /* with a warning, because DRAX_KEY asks for them */
    PORTS_REFUSE_NO_CLUSTER,
    PORTS_REFUSE_NO_SECRET,
    PORTS_REFUSE_TLS,
    PORTS_REFUSE_WIDER
} ports_step_t;

/* If any step is a refusal, none of the steps is carried out. */
typedef struct start_plan {
    directory_step_t directory;
    secret_step_t secret;
    keyed_step_t keyed;
    access_step_t access;
    ports_step_t ports;
} start_plan_t;

start_plan_t start_plan(const start_facts_t *facts);

#endif
